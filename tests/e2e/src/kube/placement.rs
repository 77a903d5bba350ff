//! Where the replicas of a `KvCluster` are, according to `kvctl ranges`.

use std::time::{Duration, Instant};

use serde::Deserialize;
use tokio::time::sleep;

use super::command::CommandError;
use super::kv_cluster::KvCluster;

/// Time limit for the moves of one change.
const TIMEOUT: Duration = Duration::from_secs(300);
/// kubectl cannot wait for the output of a command.
const PAUSE: Duration = Duration::from_secs(1);

/// The ranges of a cluster that has been split, and the last plan of its leader.
#[derive(Debug)]
pub struct Placement {
    /// The ranges, in the order of their keys.
    pub ranges: Vec<Range>,
    /// What the plan says about all of them.
    pub summary: Summary,
}

/// A range whose first key is text.
#[derive(Debug, Deserialize)]
pub struct Range {
    /// Its first key.
    pub start: String,
    /// The node ids of its voters.
    pub voters: Vec<u64>,
    learners: Vec<u64>,
}

/// What a plan says about all ranges.
#[derive(Debug, Deserialize)]
pub struct Summary {
    /// What each member has.
    pub nodes: Vec<Share>,
    replication: usize,
    short_of_copies: usize,
    moving: usize,
    blocked: usize,
}

/// The ranges on one member.
#[derive(Debug, Deserialize)]
pub struct Share {
    /// The node id.
    pub node: u64,
    /// The number of its replicas.
    pub replicas: usize,
}

#[derive(Deserialize)]
struct LastLine {
    summary: Summary,
}

impl Placement {
    /// Waits until all ranges have their copies, none of them moves, and `wanted` holds. `what` describes that.
    ///
    /// # Errors
    /// Fails after five minutes, with the last output of kvctl.
    pub async fn wait(
        cluster: &KvCluster<'_>,
        what: &str,
        wanted: impl Fn(&Self) -> bool,
    ) -> Result<Self, CommandError> {
        let begun = Instant::now();
        loop {
            // This fails while the status names a leader whose pod is gone.
            let printed = cluster.kvctl(&["ranges", "--output", "json"]).await;
            let found = printed.as_deref().ok().and_then(Self::parse);
            if let Some(found) = found.filter(|found| found.is_at_rest() && wanted(found)) {
                return Ok(found);
            }
            if begun.elapsed() > TIMEOUT {
                let printed = printed.unwrap_or_else(|error| error.to_string());
                let message = format!("not within {} s:\n{printed}", TIMEOUT.as_secs());
                return Err(CommandError::Failed { command: what.to_owned(), message });
            }
            sleep(PAUSE).await;
        }
    }

    /// Returns the node ids of the members.
    #[must_use]
    pub fn members(&self) -> Vec<u64> {
        self.summary.nodes.iter().map(|share| share.node).collect()
    }

    /// Returns the node ids of the members that have replicas.
    #[must_use]
    pub fn holders(&self) -> Vec<u64> {
        self.summary.nodes.iter().filter(|share| share.replicas > 0).map(|share| share.node).collect()
    }

    fn parse(printed: &str) -> Option<Self> {
        let mut lines = printed.lines();
        let LastLine { summary } = serde_json::from_str(lines.next_back()?).ok()?;
        Some(Self { ranges: lines.map(serde_json::from_str).collect::<Result<_, _>>().ok()?, summary })
    }

    fn is_at_rest(&self) -> bool {
        let Summary { replication, short_of_copies, moving, blocked, .. } = self.summary;
        let holders = self.holders();
        short_of_copies + moving + blocked == 0
            && self.ranges.iter().all(|Range { voters, learners, .. }| {
                voters.len() == replication
                    && voters.iter().all(|node| holders.contains(node))
                    && learners.is_empty()
            })
    }
}
