//! Consistent views, based on RocksDB's snapshots.

use std::sync::Arc;

use bytes::Bytes;
use rocksdb::{DBRawIterator, ReadOptions, Snapshot};
use rocksdb_ext::point_lookup;
use self_cell::self_cell;
use storage::engine::{Cursor, EngineError, Span, View};

use super::prefetched::{Prefetched, Seek};
use crate::database::Database;
use crate::disk::Cause;

/// A consistent view of a [`RocksEngine`](super::RocksEngine). While it exists, compactions keep everything that it
/// shows, apart from garbage.
#[derive(Clone)]
pub struct RocksView {
    pinned: Arc<Pinned>,
    /// `None` in a view that is read in passing. Its cursors do not fill the cache, and it may last for long.
    prefetched: Option<Arc<Prefetched>>,
    /// Why the view lacks a write. All reads fail with this, instead of returning outdated values.
    failure: Option<Arc<EngineError>>,
}

self_cell!(
    /// A snapshot, and the database that it belongs to.
    struct Pinned {
        owner: Arc<Database>,

        #[covariant]
        dependent: Snapshot,
    }
);

impl RocksView {
    pub(super) fn new(database: Arc<Database>) -> Self {
        let pinned = Arc::new(Pinned::new(database, |database| database.db.snapshot()));
        Self { pinned, prefetched: Some(Arc::default()), failure: None }
    }

    /// Implements [`Engine::prefetch_version`](storage::engine::Engine::prefetch_version).
    pub(super) fn prefetch_version(&self, version: &[u8]) -> Result<(), EngineError> {
        let Some(prefetched) = &self.prefetched else { return Ok(()) };
        let found = self.search(version, |key, value| Seek::new(version, Some((key, value))))?;
        if let Some(seek) = found.unwrap_or_else(|| Seek::new(version, None)) {
            prefetched.keep(seek);
        }
        Ok(())
    }

    /// Makes all reads fail, because the view lacks a write.
    pub(super) fn failing(self, error: EngineError) -> Self {
        Self { failure: Some(Arc::new(error)), ..self }
    }

    fn check(&self) -> Result<(), EngineError> {
        self.failure.as_deref().map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Implements [`View::seek_version`], without what was prefetched.
    fn search<T>(
        &self,
        version: &[u8],
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        let snapshot = self.pinned.borrow_dependent();
        point_lookup::seek(&self.pinned.borrow_owner().db, snapshot, version, found).or_else(|found| {
            let mut options = read_options();
            // Only finds versions of the same user key, and skips the tables without any.
            options.set_prefix_same_as_start(true);
            let mut iterator = snapshot.raw_iterator_opt(options);
            iterator.seek(version);
            check(&iterator)?;
            Ok(iterator.item().map(|(key, value)| found(key, value)))
        })
    }
}

fn read_options() -> ReadOptions {
    let mut options = ReadOptions::default();
    // This is the default, but everything relies on it.
    options.set_verify_checksums(true);
    // Dropping a cursor does not wait until files are deleted.
    options.set_background_purge_on_iterator_cleanup(true);
    options
}

impl View for RocksView {
    type Cursor<'a> = RocksCursor<'a>;

    fn in_passing(self) -> Self {
        Self { prefetched: None, ..self }
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.check()?;
        let found = self.pinned.borrow_dependent().get_pinned_opt(key, read_options());
        let found = found.map_err(|error| Cause::from(error).of_engine("read"))?;
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.check()?;
        match self.prefetched.as_ref().and_then(|prefetched| prefetched.take(&version)) {
            Some(seek) => Ok(seek.found.map(|(key, value)| found(&key, &value))),
            None => self.search(&version, found),
        }
    }

    fn cursor(&self, span: &Span) -> RocksCursor<'_> {
        // RocksDB does not accept an upper bound below the lower one.
        let within = (!span.is_empty()).then(|| {
            let mut options = read_options();
            options.set_total_order_seek(true);
            // Reads of single keys always fill the cache, or each of them could read a whole filter again.
            options.fill_cache(self.prefetched.is_some());
            options.set_iterate_lower_bound(&span.start[..]);
            options.set_iterate_upper_bound(&span.end[..]);
            self.pinned.borrow_dependent().raw_iterator_opt(options)
        });
        RocksCursor { view: self, within }
    }
}

/// An iterator is invalid if there is no such entry, or because of an error.
fn check(iterator: &DBRawIterator<'_>) -> Result<(), EngineError> {
    if iterator.valid() {
        return Ok(());
    }
    iterator.status().map_err(|error| Cause::from(error).of_engine("read"))
}

/// A position in a [`RocksView`].
pub struct RocksCursor<'a> {
    view: &'a RocksView,
    /// `None` if the span is empty.
    within: Option<DBRawIterator<'a>>,
}

impl RocksCursor<'_> {
    fn go(&mut self, go: impl FnOnce(&mut DBRawIterator<'_>)) -> Result<(), EngineError> {
        self.view.check()?;
        let Some(iterator) = &mut self.within else { return Ok(()) };
        go(iterator);
        check(iterator)
    }
}

impl Cursor for RocksCursor<'_> {
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.go(|iterator| iterator.seek(key))
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.go(|iterator| {
            iterator.seek_for_prev(key);
            if iterator.key() == Some(key) {
                iterator.prev();
            }
        })
    }

    fn next(&mut self) -> Result<(), EngineError> {
        self.go(|iterator| iterator.next())
    }

    fn prev(&mut self) -> Result<(), EngineError> {
        self.go(|iterator| iterator.prev())
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.within.as_ref()?.item()
    }
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;
    use storage::engine::{Batch, Engine};
    use storage::key::version;
    use tempfile::TempDir;

    use crate::{EngineSettings, RocksEngine};

    #[test]
    fn a_key_is_not_sought_again_after_its_prefetch() {
        let (folder, mut batch) = (TempDir::new().unwrap(), Batch::default());
        let engine = RocksEngine::open(folder.path(), &EngineSettings::default()).unwrap();
        batch.put(version(b"small", Timestamp(5)), "value");
        batch.put(version(b"large", Timestamp(5)), vec![7; 64 << 10]);
        engine.write(batch).unwrap();
        let prefetched = engine.view().prefetched.unwrap();
        let is_sought_again = |(key, at): (&str, u64)| {
            let (newest, wanted) =
                (version(key.as_bytes(), Timestamp::MAX), version(key.as_bytes(), Timestamp(at)));
            engine.prefetch_version(newest.clone()).unwrap();
            // Marks what was kept, which a search would not find.
            if let Some(mut seek) = prefetched.take(&newest) {
                seek.found.get_or_insert((version(key.as_bytes(), Timestamp(0)), Vec::new())).1 =
                    "kept".into();
                prefetched.keep(seek);
            }
            engine.seek_version(wanted, |_, value| value == b"kept").unwrap() != Some(true)
        };
        assert_eq!([("small", 9), ("small", 5), ("absent", 9)].map(is_sought_again), [false; 3]);
        assert_eq!([("small", 4), ("large", 9)].map(is_sought_again), [true; 2]);
    }
}
