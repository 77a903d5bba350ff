//! Sweeps, which remove garbage. Unlike a compaction filter, a sweep sees all levels of the engine, so it may drop
//! tombstones.

use keys::Timestamp;
use storage::engine::{Batch, Cursor, STEPS_BEFORE_SEEK, Span, View};
use storage::key::{decode_value, seek_version, split_version};

use crate::mutant::{Mutant, planted};
use crate::range::{StateError, effort};

/// Returns whether a pass over the versions of a key, from new to old, may drop `version`.
///
/// `newer` is the next newer version of the same key that this pass has seen, whether it was dropped or not: if a
/// tombstone is dropped, everything that it shadows must be dropped in the same pass. `older_versions_possible` means
/// that an older version may exist somewhere that this pass does not reach. Without the tombstone, that version would
/// come back to life.
#[must_use]
pub fn is_garbage(
    newer: Option<Timestamp>,
    version: Timestamp,
    is_tombstone: bool,
    flushed_threshold: Timestamp,
    older_versions_possible: bool,
) -> bool {
    if newer.is_some_and(|newer| newer <= flushed_threshold) {
        return true;
    }
    version <= flushed_threshold && is_tombstone && !older_versions_possible
}

/// The result of one step of a sweep.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Sweep {
    /// The removals, to be written atomically.
    pub batch: Batch,
    /// The size of the key and the value that each of them removes.
    pub sizes: Vec<u64>,
    /// Where the next step starts. `None` if the sweep is complete.
    pub next: Option<Vec<u8>>,
    /// The cost of the step, in units of versions with small values.
    pub effort: usize,
    /// The part of it for the versions that are removed.
    pub removed: usize,
}

/// Examines the versions of user keys in `span`, starting at `from`, until about `budget` versions were examined. Large
/// values count as several versions. The batch must be written before the next step.
///
/// The removals stay correct whatever is written meanwhile, because a new version is the newest of its key.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn gc_batch<V: View>(
    view: &V,
    span: &Span,
    from: &[u8],
    flushed_threshold: Timestamp,
    budget: usize,
) -> Result<Sweep, StateError> {
    let mut cursor = view.cursor(span);
    cursor.seek(from)?;
    let mut batch = Batch::default();
    let budget = budget.max(1);
    let (mut looked_at, mut removed, mut sizes) = (0, 0, Vec::new());
    let (mut prefix, mut target) = (Vec::new(), Vec::new());
    while let Some((key, _)) = cursor.entry() {
        prefix.clear();
        prefix.extend(split_version(key)?.0);
        if looked_at >= budget {
            return Ok(Sweep { batch, sizes, next: Some(prefix), effort: looked_at, removed });
        }
        let mut newer = None;
        let mut tombstone = None;
        let mut steps = 0;
        while let Some((key, stored)) = cursor.entry() {
            let (found, version) = split_version(key)?;
            if found != prefix {
                break;
            }
            looked_at += effort(stored.len());
            let size = (key.len() + stored.len()) as u64;
            let is_tombstone = decode_value(stored)?.is_none();
            // Older versions are still ahead. Whether all of them are dropped is known only at the end of the key.
            let older_possible = !planted(Mutant::GarbageResurrects);
            if is_garbage(newer, version, is_tombstone, flushed_threshold, older_possible) {
                batch.delete(key.to_vec());
                removed += effort(stored.len());
                sizes.push(size);
                // The next step reads the newest versions of this key again. If they are large, they use up its budget,
                // and it would remove less than writers add.
                if looked_at >= budget && 2 * removed >= budget {
                    // If there is a tombstone above, it stays until everything that it shadows is gone.
                    return Ok(Sweep { batch, sizes, next: Some(prefix), effort: looked_at, removed });
                }
            } else if is_garbage(newer, version, is_tombstone, flushed_threshold, false) {
                tombstone = Some((key.to_vec(), size));
            }
            newer = Some(version);
            steps += 1;
            if version > flushed_threshold && steps == STEPS_BEFORE_SEEK {
                seek_version(&prefix, flushed_threshold, &mut target);
                cursor.seek(&target)?;
            } else {
                cursor.next()?;
            }
        }
        if let Some((tombstone, size)) = tombstone {
            batch.delete(tombstone);
            removed += effort(0);
            sizes.push(size);
        }
    }
    Ok(Sweep { batch, sizes, next: None, effort: looked_at, removed })
}
