//! The storage engine for state machine data: one ordered key space for all ranges of a node, without a write-ahead
//! log of its own.
//!
//! The Raft log serves as the engine's write-ahead log. A batch is visible immediately, and becomes durable with the
//! next flush, together with everything written before it. A crash leaves a prefix of the batches: at least those
//! covered by the last completed flush, and never part of a batch.

use std::fmt::Debug;

use bytes::Bytes;
use keys::Timestamp;
use thiserror::Error;

use super::garbage::Dropped;
use super::key::{after_versions, filter_prefix};

/// Changes that are applied atomically and in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Batch {
    /// The changes; a later one overrides an earlier one for the same key.
    pub changes: Vec<Change>,
}

/// A single change in a batch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// Sets a key.
    Put {
        /// The engine key.
        key: Vec<u8>,
        /// The new value.
        value: Bytes,
    },
    /// Removes a key. Removing a missing key is not an error.
    Delete {
        /// The engine key.
        key: Vec<u8>,
    },
}

impl Change {
    /// Returns the key that is put or deleted.
    #[must_use]
    pub fn key(&self) -> &[u8] {
        let (Change::Put { key, .. } | Change::Delete { key }) = self;
        key
    }

    /// Returns the size of the key and the value.
    #[must_use]
    pub fn size(&self) -> usize {
        match self {
            Change::Put { key, value } => key.len() + value.len(),
            Change::Delete { key } => key.len(),
        }
    }
}

impl Batch {
    /// Adds a [`Change::Put`].
    pub fn put(&mut self, key: Vec<u8>, value: impl Into<Bytes>) {
        self.changes.push(Change::Put { key, value: value.into() });
    }

    /// Adds a [`Change::Delete`].
    pub fn delete(&mut self, key: Vec<u8>) {
        self.changes.push(Change::Delete { key });
    }

    /// Returns whether the batch has no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }
}

/// The keys from `start` (inclusive) to `end` (exclusive).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Span {
    /// Start key (inclusive).
    pub start: Vec<u8>,
    /// End key (exclusive).
    pub end: Vec<u8>,
}

impl Span {
    /// Returns whether `key` lies in the span.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.start.as_slice() <= key && key < self.end.as_slice()
    }

    /// Returns whether the span covers no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.start >= self.end
    }

    /// Returns whether the spans are sorted by key and do not overlap.
    #[must_use]
    pub fn are_ordered(spans: &[Span]) -> bool {
        spans.is_sorted_by(|one, next| one.end <= next.start)
    }
}

/// The next entry to ingest, or the error that ended the input.
pub type IngestEntry = Result<(Bytes, Bytes), EngineError>;

/// An engine failure. Every one of them stops the process; nothing is retried. Whether the data being made durable at
/// the time survived is only known after the next start.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum EngineError {
    /// The device or the file system returned an error.
    #[error("the data engine cannot {action}: {detail}; stopping this process, check the disk")]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The error reported by the system.
        detail: String,
    },
    /// The disk is full.
    #[error("the disk is full: the data engine cannot {action}; free space or grow the volume")]
    NoSpace {
        /// The operation that failed.
        action: &'static str,
    },
    /// A checksum or an encoding is wrong.
    #[error("the data are damaged: {detail}; replace this node, its peers have good copies")]
    Corruption {
        /// What is damaged, and where.
        detail: String,
    },
    /// The call violates the engine's contract, which is a bug. Nothing was changed.
    #[error("the data engine rejected a call: {detail}; this is a bug, please report it")]
    Refused {
        /// The rule that was violated.
        detail: String,
    },
}

/// Storage for state machine data. This is a handle: clones refer to the same engine. Only one thread writes, while
/// other threads may run the slow operations: flushing, removing spans, ingesting and reading a view.
pub trait Engine: Clone {
    /// A consistent view of the data at the time it was created.
    type View: View;

    /// Applies a batch. It is visible to every view created afterwards, and durable with the next flush that starts
    /// after this call.
    ///
    /// If it puts a version of a key that already has a newer one, [`View::seek_version`] must not be used before that
    /// flush, because it may stop at what was written last.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn write(&self, batch: Batch) -> Result<(), EngineError>;

    /// Returns a view of the current state. Later changes do not show in it.
    fn view(&self) -> Self::View;

    /// Like [`View::seek_version`] in a new view, but cheaper: only the writes to this user key have to show.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.view().seek_version(version, found)
    }

    /// Prepares for a call of `seek_version` with this version, or with an older one of the same user key, so that it
    /// returns quickly. Any thread may call this.
    ///
    /// # Errors
    /// That call will meet the same error.
    fn prefetch_version(&self, version: Vec<u8>) -> Result<(), EngineError> {
        self.seek_version(version, |_, _| ()).map(drop)
    }

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn flush(&self) -> Result<(), EngineError>;

    /// Returns how many times the usual amount should be written between two flushes. It is at least 1.
    fn flush_scale(&self) -> f64;

    /// Returns whether the engine is about to flush by itself. The store's counts would not start again, so its own flush
    /// would soon follow and write a tiny file.
    fn wants_flush(&self) -> bool;

    /// Reclaims the space of removed data where possible. Call this about once a second, in parallel with everything
    /// else.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn keep_up(&self) -> Result<(), EngineError> {
        Ok(())
    }

    /// Allows compactions to drop the versions in `span` that a newer one at or below `threshold` shadows. They can do
    /// so at any time, so the threshold must be durable for the whole span. This ends when a part of the span is
    /// removed, or gets another threshold. Views that exist already lose nothing because of it, unless they show all
    /// writes so far.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn set_gc_threshold(&self, _span: Span, _threshold: Timestamp) -> Result<(), EngineError> {
        Ok(())
    }

    /// Returns what compactions have dropped in `span` since the last call. This can include versions that were deleted
    /// before, and a few that lie just above the span.
    fn take_dropped(&self, _span: &Span) -> Vec<Dropped> {
        Vec::new()
    }

    /// Returns the durable value of a key, ignoring any later writes that are not durable yet. Everything written
    /// before that value is durable as well, whether through [`Engine::flush`] or because the engine flushed on its
    /// own.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn read_persisted(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError>;

    /// Atomically removes everything in the spans. When this returns, the removal is durable, and so is everything
    /// written before it.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn remove(&self, spans: &[Span]) -> Result<(), EngineError>;

    /// Atomically adds entries, which arrive in key order. When this returns, they are durable, and so is everything
    /// written before them. The spans must be in order, must be empty, and must cover every entry. If they do not, or
    /// if `entries` yields an error, nothing is added.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn ingest(
        &self,
        spans: &[Span],
        entries: &mut dyn Iterator<Item = IngestEntry>,
    ) -> Result<(), EngineError>;

    /// Opens a staging area, or creates an empty one. This is an engine of its own on the same disk, for data that will
    /// replace some of this engine's as a whole. It only supports views, [`Engine::ingest`] and [`Engine::adopt`], and
    /// stays until it is discarded. The caller must not open it twice at the same time. Names consist of `0` to `9`,
    /// `a` to `f` and `-`.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn staging(&self, name: &str) -> Result<Self, EngineError>;

    /// Returns the names of all staging areas, sorted.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn stagings(&self) -> Result<Vec<String>, EngineError>;

    /// Deletes a staging area, if there is one with this name. Its handles and views must be gone.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn discard_staging(&self, name: &str) -> Result<(), EngineError>;

    /// Like [`Engine::ingest`] with all entries of a staging area, which remain there as well. Copies nothing if the
    /// disk can share the files, so damage may not be detected until an entry is read. A large area is added in steps,
    /// so a crash may leave a part of it.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn adopt(&self, spans: &[Span], staging: &Self) -> Result<(), EngineError>;

    /// Tells a staging area that its entries before `end` are no longer needed. Some or all of them disappear, and their
    /// space becomes free.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn release(&self, end: &[u8]) -> Result<(), EngineError>;

    /// Estimates the size of the entries in `spans`, without reading them.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn estimate(&self, spans: &[Span]) -> Result<Estimate, EngineError>;
}

/// The approximate size of some entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Estimate {
    /// The size of their keys and values.
    pub content_bytes: u64,
    /// What they take on the disk, where they may be compressed.
    pub stored_bytes: u64,
}

impl Estimate {
    /// Returns what the entries take on the disk if their keys and values really have `content_bytes`.
    #[must_use]
    pub fn stored_bytes_of(self, content_bytes: u64) -> u64 {
        let product = u128::from(content_bytes) * u128::from(self.stored_bytes);
        let scaled = product.checked_div(self.content_bytes.into());
        // The engine may only know how well all of its data compress, and these may do worse.
        let least = self.stored_bytes.min(content_bytes);
        scaled.and_then(|scaled| u64::try_from(scaled).ok()).unwrap_or(content_bytes).max(least)
    }
}

/// A consistent view of an engine. Cloning it is cheap, and it stays valid for as long as it is held. Only the garbage
/// below the [thresholds](Engine::set_gc_threshold) of its time can disappear from it.
pub trait View: Clone + 'static {
    /// An iterator over the entries of the view.
    type Cursor<'a>: Cursor
    where
        Self: 'a;

    /// Returns the same view for a single pass over a lot of data: its cursors do not evict what other readers use
    /// often from the cache.
    #[must_use]
    fn in_passing(self) -> Self {
        self
    }

    /// Returns the value of a key.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError>;

    /// Passes the key and the value of the first entry at or after `version` to `found`, if it is a version of the same
    /// user key. `version` must be the [key of a version](super::key::version). An engine can answer this from filters.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        let mut end = Vec::new();
        after_versions(filter_prefix(&version), &mut end);
        let span = Span { start: version, end };
        let mut cursor = self.cursor(&span);
        cursor.seek(&span.start)?;
        Ok(cursor.entry().map(|(key, value)| found(key, value)))
    }

    /// Returns a cursor that sees only the entries in `span`. It has no position until the first seek.
    fn cursor(&self, span: &Span) -> Self::Cursor<'_>;

    /// The same for a scan of versions. It may leave out the keys whose newest version is a tombstone at or below `at`.
    /// The span must have all versions of a key, or none.
    fn cursor_at(&self, span: &Span, _at: Timestamp) -> Self::Cursor<'_> {
        self.cursor(span)
    }
}

/// How many unwanted versions of a key a cursor skips one by one before it seeks past the rest.
pub const STEPS_BEFORE_SEEK: usize = 8;

/// A position among the entries, in key order.
pub trait Cursor {
    /// Moves to the first entry at or after `key`.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError>;

    /// Moves to the last entry before `key`.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError>;

    /// Moves to the next entry. After the last entry, the cursor has no position; without a position, this does
    /// nothing.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn next(&mut self) -> Result<(), EngineError>;

    /// Moves to the previous entry. Before the first entry, the cursor has no position; without a position, this does
    /// nothing.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    fn prev(&mut self) -> Result<(), EngineError>;

    /// Returns the current entry, or `None` without a position.
    fn entry(&self) -> Option<(&[u8], &[u8])>;
}

#[cfg(test)]
mod tests {
    use super::Estimate;

    #[test]
    fn data_that_compress_worse_than_the_others_count_with_what_they_take() {
        let fifth = Estimate { content_bytes: 2_500, stored_bytes: 500 };
        assert_eq!([400, 600, 5_000].map(|bytes| fifth.stored_bytes_of(bytes)), [400, 500, 1_000]);
        assert_eq!(Estimate { content_bytes: 0, stored_bytes: 0 }.stored_bytes_of(7), 7);
    }
}
