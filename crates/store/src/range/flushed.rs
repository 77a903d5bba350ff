//! The applied position of a range, in a view and on the disk.

use raft::RangeId;
use storage::engine::{Engine, View};
use storage::key::{Local, local};

use super::StateError;
use super::state::{Applied, codec};

/// Returns the durable applied position, which remains after a crash. This replica no longer needs the log before it.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn flushed_applied<E: Engine>(engine: &E, range: RangeId) -> Result<Applied, StateError> {
    match engine.read_persisted(&local(range, Local::Applied))? {
        Some(value) => codec::decode_applied(&value),
        None => Ok(Applied::default()),
    }
}

/// Returns the applied position in a view.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn applied_in<V: View>(view: &V, range: RangeId) -> Result<Applied, StateError> {
    match view.get(&local(range, Local::Applied))? {
        Some(value) => codec::decode_applied(&value),
        None => Ok(Applied::default()),
    }
}
