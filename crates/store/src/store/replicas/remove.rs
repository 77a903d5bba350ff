//! Removes the replicas that the directory shows to be removed or merged.

use raft::RangeId;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::state::Verdict;
use crate::mutant::{Mutant, planted};
use crate::range::RangeKind;
use crate::replica::{Now, delete_checkpoint};
use crate::store::Store;
use crate::store::disk::mirror;

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(crate) fn is_review_due(&self) -> bool {
        !self.outbox.ranges.described.is_empty() || self.replicas.has_unreviewed()
    }

    /// Compares the replicas with the news in the directory.
    pub(crate) fn review(&mut self, now: Now) {
        let described = std::mem::take(&mut self.outbox.ranges.described);
        self.replicas.described(&described);
        // The parent of a range waits for its description.
        for parent in described.into_iter().filter_map(|range| self.replicas.left_of(range)) {
            self.scheduler.mark(parent);
        }
        let me = self.membership.node();
        for range in self.replicas.take_unreviewed() {
            if !RangeKind::initial(range).is_placed() {
                continue;
            }
            if self.replicas.get(range).is_some() && !self.membership.has_lost_disk() {
                match self.replicas.review(range, me) {
                    Verdict::Keep => self.scheduler.mark(range),
                    Verdict::Postpone => {}
                    Verdict::Remove => self.remove_replica(now, range),
                }
            }
            self.replicas.check_missing(range, me);
        }
    }

    /// Removes the frozen replicas whose keys another one has taken over.
    pub(crate) fn remove_absorbed(&mut self, now: Now) {
        for range in self.replicas.absorbed() {
            self.remove_replica(now, range);
        }
    }

    /// Takes a replica out of service, and begins to remove it.
    pub(crate) fn remove_replica(&mut self, now: Now, range: RangeId) {
        self.visit(now, range, |replica, context, out| replica.retire(context, out));
        let Some(id) = self.replicas.remove(range) else { return };
        self.counters.removed_replicas += 1;
        let engine = self.disk.engine();
        let noted = delete_checkpoint(&engine.view(), range)
            .and_then(|batch| engine.write(batch))
            .and_then(|()| mirror::write_removed(engine, range, id));
        self.fail(noted.map_err(Into::into));
        self.disk.hurry_flush();
        if planted(Mutant::MarkedBeforeFlush) {
            self.replicas.flush_begun();
            self.replicas.mark_removed(self.disk.next_batch(), &mut self.outbox.log.items);
        }
    }
}
