//! Garbage collection: how the replicated threshold rises, and which versions may be dropped below it.
//!
//! The threshold is what TiKV calls the GC safe point. A hold keeps it back, like a service safe point there, or a
//! protected timestamp in CockroachDB.
//!
//! A version is garbage if a newer one at or below the threshold shadows it, because every read at the threshold or
//! above sees the newer one. A tombstone is garbage once it no longer shadows anything. Versions are dropped according
//! to the threshold of the last *flush*: they stay gone after a crash, and the replica must then still know that they
//! cannot be read. The engine's [compactions](storage::garbage) drop most of them, and sweeps the rest.

mod ages;
mod sweep;

pub use ages::Ages;
pub use sweep::{Sweep, gc_batch, is_garbage};

use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use raft::{RangeId, Time};
use storage::engine::{Engine, View};
use storage::key::{Local, local};

use crate::mutant::{Mutant, planted};
use crate::range::state::codec;
use crate::range::{RangeState, StateError};

/// The shortest retention time, whatever is configured and however low the disk space is.
pub const LEAST_RETENTION: Duration = Duration::from_secs(60);

/// Returns the threshold that a leader aims for: the highest timestamp that has been readable for `retention`.
#[must_use]
pub fn wanted_threshold(ages: &Ages, now: Time, retention: Duration) -> Option<Timestamp> {
    let retention =
        if planted(Mutant::RetentionIgnored) { retention / 60 } else { retention.max(LEAST_RETENTION) };
    ages.older_than(now, retention)
}

/// Returns the flushed threshold, up to which versions may be dropped.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn flushed_threshold<E: Engine>(engine: &E, range: RangeId) -> Result<Timestamp, StateError> {
    decode_threshold(engine.read_persisted(&local(range, Local::GcThreshold))?)
}

/// Returns the threshold that compactions may use for the keys of a range, if any. Unlike the removals of a sweep, what
/// they drop does not wait for earlier writes to be durable, and also disappears from views.
pub(crate) fn compaction_threshold<E: Engine>(
    engine: &E,
    state: &RangeState,
) -> Result<Option<Timestamp>, StateError> {
    let range = state.range();
    let stored = engine.read_persisted(&local(range, Local::Descriptor))?;
    let flushed = codec::decode_descriptor_or_whole(range, stored)?;
    // A crash could undo a merge, and bring back the right half with a lower threshold.
    if flushed.epoch != state.descriptor().epoch && !planted(Mutant::DropsBeforeMergeFlushed) {
        return Ok(None);
    }
    let threshold = if planted(Mutant::DropsBeforeFlush) {
        state.gc_threshold()
    } else {
        flushed_threshold(engine, range)?
    };
    // An old lock or intent can still become a version below the threshold, and shadow one that a view needs.
    let locks = state.locks().iter().filter(|_| !planted(Mutant::DropsBelowLock));
    let holders = state.holders().iter().filter(|of| of.has_changes() && !planted(Mutant::DropsBelowIntents));
    let lowest = locks.map(|lock| lock.written_at).chain(holders.map(|holder| holder.id));
    Ok(Some(lowest.fold(threshold, Timestamp::min)))
}

/// Returns the threshold in a view.
pub(crate) fn threshold_in<V: View>(view: &V, range: RangeId) -> Result<Timestamp, StateError> {
    decode_threshold(view.get(&local(range, Local::GcThreshold))?)
}

fn decode_threshold(stored: Option<Bytes>) -> Result<Timestamp, StateError> {
    stored.map_or(Ok(Timestamp::ZERO), |value| codec::decode_timestamp(Local::GcThreshold, &value))
}

#[cfg(test)]
mod tests {
    use storage::engine::Batch;
    use storage::memory::MemoryEngine;

    use super::*;
    use crate::command::transaction::{Lock, Priority};
    use crate::mutant::Planted;
    use crate::range::state::Descriptor;
    use crate::types::ClusterVersion;

    const RANGE: RangeId = RangeId(2);

    fn write(engine: &MemoryEngine, what: Local, value: Bytes) {
        let mut batch = Batch::default();
        batch.put(local(RANGE, what), value);
        engine.write(batch).unwrap();
    }

    fn set_bounds(engine: &MemoryEngine, epoch: u64, end: &'static str) {
        let descriptor = Descriptor { epoch, end: end.into(), ..Descriptor::whole() };
        write(engine, Local::Descriptor, codec::encode_descriptor(&descriptor));
    }

    /// Returns an engine that has flushed a range with a threshold of 9.
    fn engine() -> MemoryEngine {
        let engine = MemoryEngine::default();
        set_bounds(&engine, 5, "m");
        write(&engine, Local::GcThreshold, codec::encode_timestamp(Timestamp(9)));
        engine.flush().unwrap();
        engine
    }

    /// Returns the threshold for compactions, without and with a planted bug.
    fn thresholds(engine: &MemoryEngine, mutant: Mutant) -> [Option<u64>; 2] {
        let state = RangeState::load(&engine.view(), RANGE, ClusterVersion::NEWEST).unwrap();
        [None, Some(mutant)].map(|mutant| {
            let _planted = Planted::new(mutant);
            compaction_threshold(engine, &state).unwrap().map(|threshold| threshold.0)
        })
    }

    #[test]
    fn compactions_wait_until_a_merge_is_flushed() {
        let engine = engine();
        set_bounds(&engine, 6, "z");
        assert_eq!(thresholds(&engine, Mutant::DropsBeforeMergeFlushed), [None, Some(9)]);
        engine.flush().unwrap();
        assert_eq!(thresholds(&engine, Mutant::DropsBeforeMergeFlushed), [Some(9); 2]);
    }

    #[test]
    fn compactions_stay_below_the_commit_of_a_lock() {
        let (engine, transaction, written_at) = (engine(), Timestamp(3), Timestamp(4));
        let (priority, (anchor, accesses, changes)) =
            (Priority { age: transaction, id: 1 }, Default::default());
        let lock = Lock { transaction, anchor, priority, written_at, accesses, changes };
        write(&engine, Local::Lock(transaction), codec::encode_lock(&lock));
        assert_eq!(thresholds(&engine, Mutant::DropsBelowLock), [Some(4), Some(9)]);
    }
}
