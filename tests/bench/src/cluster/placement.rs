//! Watches the replicas of a KvCluster move, and takes a member away.

use std::time::{Duration, Instant};

use proto::admin::v1::Placement;

use super::{Cluster, Setup, ours, too_slow};
use crate::error::BenchError;

/// Time limit for moves.
const MOVES: Duration = Duration::from_secs(600);
/// Polling interval, long enough not to disturb a load.
const LOOK: Duration = Duration::from_millis(100);

impl Cluster {
    /// Waits until the last plan covers this many members, and all ranges have their copies.
    ///
    /// # Errors
    /// Fails if a server exits or this takes too long.
    pub async fn repaired(&mut self, members: usize) -> Result<Placement, BenchError> {
        let holds = |plan: &Placement| plan.nodes.len() == members && plan.short_of_copies == 0;
        self.until_planned("the ranges did not get their copies", holds).await
    }

    /// Waits until the replicas are spread over this many members, and none moves.
    ///
    /// # Errors
    /// Fails if a server exits or this takes too long.
    pub async fn placed(&mut self, members: usize) -> Result<Placement, BenchError> {
        let Setup { ranges, replication, .. } = self.setup;
        self.until_planned("the ranges did not come to rest", |plan| {
            let replicas = || plan.nodes.iter().map(|share| share.replicas as usize);
            replicas().filter(|count| *count > 0).count() == members
                && replicas().sum::<usize>() == ranges * replication.unwrap_or(plan.replication) as usize
                && plan.moving == 0
                && plan.moves.is_empty()
        })
        .await
    }

    /// Kills the server at index `lost`, and tells the one at `leader` that it is gone. The later servers move up.
    ///
    /// # Errors
    /// Fails if the leader refuses.
    pub async fn lose(&mut self, lost: usize, leader: usize) -> Result<(), BenchError> {
        let leader = self.servers[leader].plan.peer.clone();
        self.servers.remove(lost).kill().await;
        ours::remove_gone(&leader, lost as u64 + 1, self.administrator()).await
    }

    async fn until_planned(
        &mut self,
        what: &str,
        holds: impl Fn(&Placement) -> bool,
    ) -> Result<Placement, BenchError> {
        let (start, mut leader, mut last) = (Instant::now(), 0, None);
        while start.elapsed() < MOVES {
            match ours::node_status(&self.servers[leader].plan.peer, self.administrator())
                .await
                .and_then(|status| status.placement)
            {
                Some(plan) if holds(&plan) => return Ok(plan),
                Some(plan) => last = Some(plan),
                None => leader = (leader + 1) % self.servers.len(),
            }
            self.alive()?;
            if last.is_some() || leader == 0 {
                tokio::time::sleep(LOOK).await;
            }
        }
        Err(too_slow(what, MOVES, &format!("; the last plan: {last:?}")))
    }
}
