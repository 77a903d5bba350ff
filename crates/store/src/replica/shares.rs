//! The share of a child in the node's budgets for logs. Busy children share one budget and the others a second one, so
//! that many idle ranges take nothing from a busy one.

use super::Replica;
use super::host::Host;
use super::settings::Compaction;

/// A range is busy for this many intervals of upkeep after a write.
const BUSY: u32 = 60;

impl Replica {
    pub(super) fn is_busy<L, E>(&self, host: &Host<'_, L, E>) -> bool {
        self.written_at.is_some_and(|at| host.now.time.since(at) < BUSY * host.settings.upkeep)
    }

    /// Returns how many ranges share a budget with this one, including itself.
    fn sharers<L, E>(&self, host: &Host<'_, L, E>) -> usize {
        let sharers = if self.is_busy(host) { host.busy } else { host.children };
        if self.state.is_child() { sharers.max(1) } else { 1 }
    }

    /// Keeps the entries in memory within the share of this range.
    pub(super) fn share_cache<L, E>(&mut self, host: &Host<'_, L, E>) {
        if self.state.is_child() {
            let share = host.settings.raft.cache_bytes / self.sharers(host);
            self.raft.limit_cache(if self.is_resting { 0 } else { share });
        }
    }

    /// Returns the limits for the log on disk.
    pub(super) fn log_share<L, E>(&self, host: &Host<'_, L, E>) -> Compaction {
        let (whole, parts) = (host.settings.compaction, self.sharers(host));
        Compaction {
            bytes: whole.bytes.div_ceil(parts),
            entries: whole.entries.div_ceil(parts as u64),
            tail_bytes: whole.tail_bytes.div_ceil(parts),
            tail_entries: whole.tail_entries.div_ceil(parts as u64),
        }
    }
}
