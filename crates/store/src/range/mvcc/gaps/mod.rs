//! Gaps are spans in which all keys are deleted. Deleted keys stay for the whole retention time, and a queue or a lock
//! leaves one with every use. Without gaps, each scan would pass them all again.
//!
//! ```text
//!   view    skips the gaps in scans
//!   runs    finds the longest run of deleted keys that a scan has passed
//!   survey  reads such a run again in the current state, which yields new gaps
//! ```
//!
//! A scan may have an old view, or run on another thread, so a run is only a hint. Gaps are a cache in the memory of one
//! replica. They have engine keys, and so also serve the index of the etcd keyspace.

mod runs;
mod survey;
mod view;

pub use view::GapView;

use std::cmp::Reverse;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::canary::{Canary, planted};
use crate::storage::engine::{Batch, Change, Span, View};
use crate::storage::key::etcd::INDEX_PREFIX;
use crate::storage::key::{DecodeError, after_versions, filter_prefix, split_version};
use crate::types::Timestamp;

/// The memory for the gaps of a replica, in bytes. It holds about 120 with short keys.
const MAX_BYTES: usize = 16 << 10;
/// How much of it may go to gaps that could be merged.
const TOUCHING_BYTES: usize = MAX_BYTES / 4;

/// A span in which the newest version of each key is a tombstone. It has all versions of a key, or none.
#[derive(Clone, Debug)]
struct Gap {
    start: Bytes,
    end: Bytes,
    /// None of the tombstones is newer. Reads below this may still see values.
    deleted: Timestamp,
    /// The number of the last survey that came by.
    surveyed: u64,
}

impl Gap {
    fn size(&self) -> usize {
        size_of::<Self>() + self.start.len() + self.end.len()
    }

    /// The longer the common prefix of the bounds, the fewer keys fit between them.
    fn narrowness(&self) -> usize {
        self.start.iter().zip(&self.end).take_while(|(start, end)| start == end).count()
    }
}

/// The known gaps of a replica, at its applied position.
#[derive(Debug)]
pub struct Gaps {
    /// In order, and without overlaps. Views keep the list of their time.
    known: Arc<Vec<Gap>>,
    hint: Arc<Hint>,
    surveys: u64,
}

/// Where scans leave a run for the next survey.
#[derive(Debug)]
struct Hint {
    /// Shorter runs are not worth it.
    least_keys: usize,
    run: Mutex<Option<Span>>,
}

impl Hint {
    fn run(&self) -> MutexGuard<'_, Option<Span>> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Gaps {
    /// Begins without any gaps. It will look for them where scans pass at least `least_keys` deleted keys in a row.
    #[must_use]
    pub fn new(least_keys: usize) -> Self {
        Self { known: Arc::default(), hint: Arc::new(Hint { least_keys, run: Mutex::default() }), surveys: 0 }
    }

    /// Makes a view of the applied state skip these gaps.
    pub(crate) fn view<V: View>(&self, view: V) -> GapView<V> {
        GapView { view, gaps: Arc::clone(&self.known), hint: Arc::clone(&self.hint) }
    }

    /// Takes the keys that a batch writes out of the gaps. Removals of garbage change no gap.
    pub(crate) fn applied(&mut self, batch: &Batch) {
        if self.known.is_empty() || planted(Canary::GapHidesWrite) {
            return;
        }
        for change in &batch.changes {
            if let Change::Put { key, .. } = change
                && let Some(index) = containing(&self.known, key)
            {
                self.cut(index, filter_prefix(key));
            }
        }
    }

    fn cut(&mut self, index: usize, prefix: &[u8]) {
        let gap = self.known[index].clone();
        let halves =
            [Gap { end: Bytes::copy_from_slice(prefix), ..gap.clone() }, Gap { start: after(prefix), ..gap }];
        let halves = halves.into_iter().filter(|half| half.start < half.end);
        Arc::make_mut(&mut self.known).splice(index..=index, halves);
        self.shrink();
    }

    /// Merges and drops gaps until they fit into their memory.
    fn shrink(&mut self) {
        let known = Arc::make_mut(&mut self.known);
        // The newest gaps of a queue stay apart, because transactions in progress can only use the older ones.
        while touching(known).map(|index| known[index].size()).sum::<usize>() > TOUCHING_BYTES
            && let Some(index) =
                touching(known).min_by_key(|at| known[*at].deleted.max(known[at + 1].deleted))
        {
            let upper = known.remove(index + 1);
            let lower = &mut known[index];
            lower.end = upper.end;
            lower.deleted = lower.deleted.max(upper.deleted);
            lower.surveyed = lower.surveyed.max(upper.surveyed);
        }
        // A series of puts leaves narrow gaps between them, which have no deleted keys at all.
        let worth = |gap: &Gap| (gap.surveyed, Reverse(gap.narrowness()));
        while known.iter().map(Gap::size).sum::<usize>() > MAX_BYTES
            && let Some(index) = (0..known.len()).min_by_key(|index| worth(&known[*index]))
        {
            known.remove(index);
        }
    }
}

/// Returns the index of the gap that contains a key.
fn containing(gaps: &[Gap], key: &[u8]) -> Option<usize> {
    let index = gaps.partition_point(|gap| *gap.end <= *key);
    gaps.get(index).filter(|gap| *gap.start <= *key).map(|_| index)
}

/// Returns the indexes of the gaps that end where the next one starts.
fn touching(gaps: &[Gap]) -> impl Iterator<Item = usize> {
    (1..gaps.len()).filter(|next| gaps[next - 1].end == gaps[*next].start).map(|next| next - 1)
}

/// Returns the indexes of the gaps that overlap a span.
fn overlapping(gaps: &[Gap], span: &Span) -> std::ops::Range<usize> {
    let first = gaps.partition_point(|gap| gap.end <= span.start);
    first..first + gaps[first..].partition_point(|gap| gap.start < span.end)
}

/// Like [`split_version`], but also for the index of the etcd keyspace.
fn split(key: &[u8]) -> Result<(&[u8], Timestamp), DecodeError> {
    let (_, version) = split_version(key.strip_prefix(&INDEX_PREFIX).unwrap_or(key))?;
    Ok((filter_prefix(key), version))
}

/// Returns the bound above all versions with this prefix.
fn after(prefix: &[u8]) -> Bytes {
    let mut bound = Vec::with_capacity(prefix.len());
    after_versions(prefix, &mut bound);
    bound.into()
}
