//! Decides when followers learn of commits.

use crate::types::LogIndex;

/// Followers learn of quiet commands once this many bytes of them are committed. Applying has a fixed cost for each
/// batch, and so does writing the commit index.
const BATCH_BYTES: usize = 8 << 10;

/// The commit index that a leader's appends carry. It catches up with the real one at every heartbeat.
#[derive(Clone, Debug)]
pub(crate) struct CommitNotice {
    index: LogIndex,
    /// The size of the committed entries after `index`.
    withheld_bytes: usize,
}

impl CommitNotice {
    pub(crate) fn new(commit: LogIndex) -> Self {
        Self { index: commit, withheld_bytes: 0 }
    }

    /// Notes that entries of this size were committed.
    pub(crate) fn committed(&mut self, bytes: usize) {
        self.withheld_bytes += bytes;
    }

    /// Returns the index for the next appends. Nothing is withheld until it has reached `awaited`.
    pub(crate) fn index(&mut self, commit: LogIndex, awaited: LogIndex) -> LogIndex {
        if self.index < awaited || self.withheld_bytes >= BATCH_BYTES {
            *self = Self::new(commit);
        }
        self.index
    }
}
