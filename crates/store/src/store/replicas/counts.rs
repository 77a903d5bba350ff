//! Counts of the user ranges.

use crate::replica::Standing;

/// The user ranges as one node sees them. Until the cluster is split there is one, which only `total` and `replicas` count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct RangeCounts {
    /// Whether the first range has become the system range.
    pub is_split: bool,
    /// The ranges of the cluster.
    pub total: usize,
    /// Those that have a replica here.
    pub replicas: usize,
    /// Those that this node leads.
    pub led: usize,
    /// The replicas that are quiesced, and send no heartbeats.
    pub quiescent: usize,
    /// Those that have had writes lately.
    pub busy: usize,
    /// The voting replicas that know no leader.
    pub leaderless: usize,
    /// The ranges in which this node has a vote, but lacks data or has heard from no leader since the start.
    pub behind: usize,
    /// The memory that the leases of the replicas take.
    pub lease_bytes: usize,
    /// The same for their row locks.
    pub row_lock_bytes: usize,
    /// The size of their requests that are parked or wait for a timestamp.
    pub waiting_bytes: usize,
}

impl RangeCounts {
    /// Returns whether this node has a current copy of every range that counts on it.
    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        self.behind == 0
    }

    pub(super) fn add(&mut self, standing: Standing) {
        self.including(standing).for_each(|count| *count += 1);
        self.lease_bytes += standing.lease_bytes;
        self.row_lock_bytes += standing.row_lock_bytes;
        self.waiting_bytes += standing.waiting_bytes;
    }

    pub(super) fn subtract(&mut self, standing: Standing) {
        self.including(standing).for_each(|count| *count -= 1);
        self.lease_bytes -= standing.lease_bytes;
        self.row_lock_bytes -= standing.row_lock_bytes;
        self.waiting_bytes -= standing.waiting_bytes;
    }

    /// Returns the counts that include a range.
    fn including(&mut self, standing: Standing) -> impl Iterator<Item = &mut usize> {
        let counts = [
            (&mut self.replicas, true),
            (&mut self.led, standing.leads),
            (&mut self.busy, standing.is_busy),
            (&mut self.quiescent, standing.is_quiescent),
            (&mut self.leaderless, standing.is_leaderless),
            (&mut self.behind, standing.is_behind),
        ];
        counts.into_iter().filter_map(|(count, includes)| includes.then_some(count))
    }
}
