//! Compacts the log, and describes what a snapshot of the state machine covers (§5). The caller decides when
//! to do either.

use crate::entry::SnapshotMeta;
use crate::error::CompactError;
use crate::raft::Raft;
use crate::types::LogIndex;

impl Raft {
    /// Drops the log up to `upto`, which the state machine must already hold durably. The log after a
    /// snapshot that is being transferred to a follower is kept, up to a limit. Returns the index up to which
    /// the log was dropped.
    ///
    /// # Errors
    /// Returns an error if the index is not applied or has already been compacted.
    pub fn compact(&mut self, upto: LogIndex) -> Result<LogIndex, CompactError> {
        self.check_applied(upto)?;
        let upto = upto.min(self.pinned_by_transfers()).min(self.durability.persisted());
        if upto > self.log.base().index && !self.inbound.is_installing() {
            self.log.compact(upto);
            self.durability.log_changed();
        }
        Ok(self.log.base().index)
    }

    /// Returns what a snapshot of the state machine at the applied index `index` covers.
    ///
    /// # Errors
    /// Returns an error if the index is not applied or has been compacted.
    pub fn snapshot_meta(&self, index: LogIndex) -> Result<SnapshotMeta, CompactError> {
        self.check_applied(index)?;
        let first = self.log.base().index;
        self.log.meta(index).ok_or(CompactError::Compacted { index, first })
    }

    fn check_applied(&self, index: LogIndex) -> Result<(), CompactError> {
        let (applied, first) = (self.applied, self.log.base().index);
        if index > applied {
            return Err(CompactError::NotApplied { index, applied });
        }
        if index < first {
            return Err(CompactError::Compacted { index, first });
        }
        Ok(())
    }
}
