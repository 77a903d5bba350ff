//! The share of a user range in the node's budgets for logs and recent changes. Busy user ranges share one budget and the others a second
//! one, so that many idle ranges take nothing from a busy one.

use crate::range::RangeKind;
use crate::replica::{Compaction, Context, Replica};

impl Replica {
    /// Returns how many ranges share a budget with this one, including itself.
    fn sharers<L, E>(&self, context: &Context<'_, L, E>) -> usize {
        match self.state.kind() {
            RangeKind::Unsplit | RangeKind::System => 1,
            RangeKind::User if self.quiescence.is_busy(context.now.time, context.settings) => {
                context.busy.max(1)
            }
            RangeKind::User => context.user_ranges.max(1),
        }
    }

    /// Keeps the entries in memory within the share of this range.
    pub(in crate::replica) fn share_cache<L, E>(&mut self, context: &Context<'_, L, E>) {
        match self.state.kind() {
            RangeKind::Unsplit | RangeKind::System => {}
            RangeKind::User => {
                let share = context.settings.raft.cache_bytes / self.sharers(context);
                self.group.limit_cache(if self.quiescence.is_quiescent() { 0 } else { share });
            }
        }
    }

    /// Keeps the recent changes within the share of this range. Without a write for so long, it needs none.
    pub(in crate::replica) fn limit_recent_changes<L, E>(&mut self, context: &Context<'_, L, E>) {
        let is_busy = self.quiescence.is_busy(context.now.time, context.settings);
        self.recent.limit(if is_busy { context.settings.recent_bytes / self.sharers(context) } else { 0 });
    }

    /// Returns the limits for the log on disk.
    pub(in crate::replica) fn log_share<L, E>(&self, context: &Context<'_, L, E>) -> Compaction {
        let (whole, parts) = (context.settings.compaction, self.sharers(context));
        Compaction {
            bytes: whole.bytes.div_ceil(parts),
            entries: whole.entries.div_ceil(parts as u64),
            tail_bytes: whole.tail_bytes.div_ceil(parts),
            tail_entries: whole.tail_entries.div_ceil(parts as u64),
        }
    }
}
