//! Checks the commands in entries of the log for damage.

use raft::{Entry, Payload, RangeId};
use storage::log_store::LogStoreError;

use super::verify;

/// Returns whether the command in an entry is undamaged, which the log's own checksum does not prove: it may have been
/// damaged before it was written.
pub(crate) fn is_intact(entry: &Entry) -> bool {
    match &entry.payload {
        Payload::Command(command) => verify(command).is_ok(),
        Payload::Noop | Payload::Configuration(_) => true,
    }
}

/// Like [`is_intact`], for an entry that was read from the log of `range`.
pub(crate) fn check_intact(range: RangeId, entry: &Entry) -> Result<(), LogStoreError> {
    if is_intact(entry) {
        return Ok(());
    }
    let detail = format!("range {range}: the checksum of entry {} does not match", entry.index);
    Err(LogStoreError::Corruption { detail })
}
