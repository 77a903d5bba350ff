//! Hands out committed entries to be applied.

use crate::entry::Entry;
use crate::mutant::Mutant;
use crate::output::{LogRead, ReadPurpose};
use crate::raft::Raft;
use crate::types::{LogIndex, Time};

impl Raft {
    /// Reports that the state machine has applied everything up to `index`.
    pub fn applied(&mut self, now: Time, index: LogIndex) {
        self.advance(now);
        assert!(index <= self.handed, "an entry was applied that was never handed out");
        self.applied = self.applied.max(index);
    }

    /// Returns the last index that may be applied: committed *and* locally durable.
    fn appliable(&self) -> LogIndex {
        if self.planted(Mutant::ApplyBeforeDurable) {
            return self.commit;
        }
        self.commit.min(self.durability.persisted())
    }

    pub(crate) fn hand_out_committed(&mut self) {
        let limit = self.appliable();
        if self.handed >= limit || self.reading_apply || self.inbound.is_installing() {
            return;
        }
        // At most two batches are handed out at a time, to bound what waits for a slow state machine.
        if self.applied < self.handed_before {
            return;
        }
        let first = self.handed.next();
        match self.log.cached(first, limit, self.settings.apply_bytes) {
            Some(entries) => self.hand_out(entries),
            None => {
                self.reading_apply = true;
                self.counters.log_reads += 1;
                let max_bytes = self.settings.apply_bytes;
                self.out.add().log_reads.push(LogRead {
                    purpose: ReadPurpose::Apply,
                    first,
                    last: limit,
                    max_bytes,
                });
            }
        }
    }

    /// Hands out entries that were read from the log, from `first` on.
    pub(crate) fn hand_out_read_back(&mut self, first: LogIndex, entries: Vec<Entry>) {
        self.reading_apply = false;
        // Do not apply them to a state machine that is being replaced.
        let wanted =
            first == self.handed.next() && first > self.log.base().index && !self.inbound.is_installing();
        let limit = self.appliable();
        if wanted {
            self.hand_out(entries.into_iter().filter(|entry| entry.index <= limit).collect());
        }
    }

    fn hand_out(&mut self, entries: Vec<Entry>) {
        if entries.is_empty() {
            return;
        }
        self.handed_before = self.handed;
        for entry in &entries {
            assert_eq!(entry.index, self.handed.next(), "entries are applied in order");
            self.handed = entry.index;
        }
        match &mut self.out.add().apply {
            apply if apply.is_empty() => *apply = entries,
            apply => apply.extend(entries),
        }
    }
}
