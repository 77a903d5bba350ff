//! Changes the layout of a cluster, and waits until its replicas have moved.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use proto::admin::v1::{DrainNodeRequest, Placement, Range, SetLayoutRequest};

use crate::Cluster;
use crate::process::wait_within;

/// Time limit for moves. Each needs a snapshot, and on a busy machine those only get what the load leaves.
pub(crate) const MOVES: Duration = Duration::from_secs(120);
/// A cluster does not announce the end of its moves, so it has to be polled.
pub(crate) const POLL: Duration = Duration::from_millis(100);

/// The number of replicas on each member.
pub type Shares = BTreeMap<u64, u32>;

impl Cluster {
    /// Sets how many copies each range should have. It returns once the leader no longer reports an earlier plan, which
    /// [`Cluster::wait_placed`] would take for the result.
    ///
    /// # Panics
    /// Panics if this takes too long.
    pub async fn set_replication(&self, copies: u32) {
        let request = SetLayoutRequest { replication: Some(copies), ..SetLayoutRequest::default() };
        self.ask_all("the layout is set", async |mut node| node.set_layout(request.clone()).await).await;
        wait_within(MOVES, "the leader drops its earlier plan", async || {
            self.leader()
                .await
                .placement
                .is_none_or(|placement| placement.replication == copies)
                .then_some(())
        })
        .await;
    }

    /// Leaves one copy of each of three ranges, each on a node of its own, and returns these ranges.
    ///
    /// # Panics
    /// Panics if this takes too long.
    pub async fn place_one_range_on_each_node(&self) -> Vec<Range> {
        self.set_replication(1).await;
        self.wait_placed("each node has one range", 3, |shares| shares.values().all(|of| *of == 1)).await;
        wait_within(MOVES, "the list of ranges shows the last move", async || {
            let ranges = self.node(self.leader().await.node).list_ranges().await?;
            let nodes = BTreeSet::from_iter(ranges.iter().flat_map(|range| &range.voters)).len();
            (nodes == 3 && ranges.iter().all(|range| range.voters.len() == 1)).then_some(ranges)
        })
        .await
    }

    /// Starts to move all ranges off a member.
    pub async fn drain(&self, node: u64) {
        let request = DrainNodeRequest { node, cancel: false };
        self.ask_all("the drain begins", async |mut node| node.drain_node(request).await).await;
    }

    /// Waits until there are `ranges` ranges with all their copies, none of them moves, and the shares are `wanted`.
    ///
    /// # Panics
    /// Panics with the last plan and all ranges if this takes too long.
    pub async fn wait_placed(&self, what: &str, ranges: u32, wanted: impl Fn(&Shares) -> bool) -> Shares {
        let begun = Instant::now();
        loop {
            let leader = self.leader().await;
            let shares = leader.placement.as_ref().and_then(|placement| at_rest(placement, ranges));
            if let Some(shares) = shares.filter(&wanted) {
                return shares;
            }
            if begun.elapsed() > MOVES {
                let listed = self.node(leader.node).list_ranges().await.unwrap_or_default();
                let listed: String = listed.iter().map(|range| format!("\n{range:?}")).collect();
                let (seconds, layout, placement) = (MOVES.as_secs(), leader.layout, leader.placement);
                panic!("{what}: not within {seconds} s\n{layout:?}\n{placement:?}{listed}");
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

fn at_rest(placement: &Placement, ranges: u32) -> Option<Shares> {
    let Placement { replication, short_of_copies, moving, blocked, moves, nodes, .. } = placement;
    let shares: Shares = nodes.iter().map(|share| (share.node, share.replicas)).collect();
    let has_all_copies = *short_of_copies == 0 && shares.values().sum::<u32>() == ranges * replication;
    (has_all_copies && moving + blocked == 0 && moves.is_empty()).then_some(shares)
}
