//! Garbage collection: how the replicated threshold rises, and which versions may be dropped below it.
//!
//! The threshold is what TiKV calls the GC safe point. A hold keeps it back, like a service safe point there, or a
//! protected timestamp in CockroachDB.
//!
//! A version is garbage if a newer one at or below the threshold shadows it, because every read at the threshold or
//! above sees the newer one. A tombstone is garbage once it no longer shadows anything. Versions are dropped according
//! to the threshold of the last *flush*: they stay gone after a crash, and the replica must then still know that they
//! cannot be read.

mod ages;
mod sweep;

pub use ages::Ages;
pub use sweep::{Sweep, gc_batch, is_garbage};

use std::time::Duration;

use raft::{RangeId, Time};

use crate::canary::{Canary, planted};
use crate::range::StateError;
use crate::range::state::codec;
use crate::storage::engine::Engine;
use crate::storage::key::{Local, local};
use crate::types::Timestamp;

/// The shortest retention time, whatever is configured and however low the disk space is.
pub const LEAST_RETENTION: Duration = Duration::from_secs(60);

/// Returns the threshold that a leader aims for: the highest timestamp that has been readable for `retention`.
#[must_use]
pub fn wanted_threshold(ages: &Ages, now: Time, retention: Duration) -> Option<Timestamp> {
    let retention =
        if planted(Canary::RetentionIgnored) { retention / 60 } else { retention.max(LEAST_RETENTION) };
    ages.older_than(now, retention)
}

/// Returns the flushed threshold, up to which versions may be dropped.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn flushed_threshold<E: Engine>(engine: &E, range: RangeId) -> Result<Timestamp, StateError> {
    let what = Local::GcThreshold;
    match engine.read_persisted(&local(range, what))? {
        Some(value) => codec::decode_timestamp(what, &value),
        None => Ok(Timestamp::ZERO),
    }
}
