//! State machine data in a RocksDB database without a write-ahead log.

mod bottommost;
mod buffer;
mod early;
mod estimate;
mod filter;
mod garbage;
mod growth;
mod ingest;
mod pacing;
mod partitioning;
mod prefetched;
mod recent;
mod references;
mod removals;
mod settings;
mod staging;
mod view;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use keys::Timestamp;
use rocksdb::{
    BottommostLevelCompaction, CompactOptions, FlushOptions, Options, ReadOptions, ReadTier, WriteBatch,
    WriteOptions,
};
use storage::engine::{Batch, Cursor, Engine, EngineError, Estimate, IngestEntry, Span, View};
use storage::garbage::Dropped;
use storage::key::filter_prefix;

use self::bottommost::Bottommost;
use self::buffer::Buffer;
use self::early::EarlyCompactions;
use self::filter::Filtering;
use self::garbage::{Collection, is_short};
use self::growth::Growth;
use self::pacing::Pacing;
use self::partitioning::Partitioning;
use self::recent::Recent;
use super::database::Database;
use super::levels::Gauge;
use crate::disk::{Cause, Failed, free_bytes};

pub use settings::EngineSettings;
pub use view::{RocksCursor, RocksView};

/// The folder of the staging areas, within that of the engine.
pub const STAGED: &str = "staged";

/// State machine data on a disk; implements [`Engine`]. All ranges share one column family, so that a flush takes
/// whole batches, in order.
#[derive(Clone)]
pub struct RocksEngine {
    shared: Arc<Shared>,
}

struct Shared {
    database: Arc<Database>,
    settings: EngineSettings,
    options: Options,
    /// Options for writes without a write-ahead log. What a crash loses is applied again from the Raft log.
    unlogged: WriteOptions,
    /// The folder for files to ingest, on the same file system.
    incoming: PathBuf,
    /// The number of the next such file.
    files: AtomicU64,
    /// The folder for staging areas, on the same file system.
    staged: PathBuf,
    /// Whether that file system has hard links.
    has_hard_links: bool,
    bottommost: Bottommost,
    collection: Collection,
    early: EarlyCompactions,
    filtering: Filtering,
    growth: Growth,
    pacing: Pacing,
    partitioning: Partitioning,
    buffer: Buffer,
    recent: Recent,
    /// The sequence number at the last call of [`Engine::keep_up`].
    kept_up_at: AtomicU64,
    /// Whether the memtable was nearly full after the last write, and has not been flushed since.
    wants_flush: AtomicBool,
    failed: Failed<EngineError>,
}

impl RocksEngine {
    /// Opens the engine in the folder `path`, or creates it.
    ///
    /// # Errors
    /// The process must exit.
    pub fn open(path: &Path, settings: &EngineSettings) -> Result<Self, EngineError> {
        let opened = settings.options().and_then(|options| {
            let (filtering, mut filtered) = (Filtering::default(), options.clone());
            filtering.set(&mut filtered);
            let mut database = Database::open(path, filtered, settings.pieces())?;
            if settings.is_throttled {
                // The budget of memory relies on this not growing with the memtables.
                database.slack_bytes = settings.pieces().last_memtable();
            }
            Self::new(path, settings, options, database, filtering, ingest::has_hard_links)
        });
        opened.map_err(|cause| cause.of_engine("open"))
    }

    /// Creates the engine of the open `database` in the folder `path`. `has_hard_links` gets the folder for files to
    /// ingest.
    fn new(
        path: &Path,
        settings: &EngineSettings,
        options: Options,
        database: Database,
        filtering: Filtering,
        has_hard_links: impl FnOnce(&Path) -> bool,
    ) -> Result<Self, Cause> {
        let (incoming, staged) = (path.join("incoming"), path.join(STAGED));
        ingest::empty(&incoming)?;
        staging::clean_up(&staged)?;
        let mut unlogged = WriteOptions::default();
        unlogged.disable_wal(true);
        let database = Arc::new(database);
        let shared = Shared {
            bottommost: Bottommost::default(),
            early: EarlyCompactions::new(Arc::clone(&database), settings.pieces(), settings.reserve_bytes),
            filtering,
            growth: Growth::new(settings.pieces(), settings.max_scale, settings.reserve_bytes),
            pacing: Pacing::new(settings.pieces(), settings.reserve_bytes),
            kept_up_at: AtomicU64::new(database.db.latest_sequence_number()),
            database,
            settings: settings.clone(),
            options,
            unlogged,
            has_hard_links: has_hard_links(&incoming),
            incoming,
            files: AtomicU64::new(0),
            staged,
            collection: Collection::new(settings.pieces(), settings.reserve_bytes),
            partitioning: Partitioning::new(settings.cache_bytes),
            buffer: Buffer::default(),
            recent: Recent::default(),
            wants_flush: AtomicBool::new(false),
            failed: Failed::default(),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Returns whether the volume has hard links. Without them, staged data are copied when they are adopted.
    #[must_use]
    pub fn has_hard_links(&self) -> bool {
        self.shared.has_hard_links
    }

    /// Returns the metrics of the database.
    #[must_use]
    pub fn gauge(&self) -> Gauge {
        Gauge(Arc::clone(&self.shared.database))
    }

    /// Makes a change on disk, after all writes so far.
    fn change<T>(
        &self,
        action: &'static str,
        change: impl FnOnce(&Shared) -> Result<T, Cause>,
    ) -> Result<T, EngineError> {
        self.shared.drain()?;
        self.shared.change(action, change)
    }
}

impl Shared {
    /// Changes the database. Reads share no view meanwhile.
    fn change<T>(
        &self,
        action: &'static str,
        change: impl FnOnce(&Self) -> Result<T, Cause>,
    ) -> Result<T, EngineError> {
        self.attempt(action, |_| self.recent.during(|| change(self)))
    }

    /// Runs something that writes to the database. After a failure, all further attempts are refused.
    fn attempt<T>(
        &self,
        action: &'static str,
        work: impl FnOnce(&Self) -> Result<T, Cause>,
    ) -> Result<T, EngineError> {
        self.failed.check()?;
        self.failed.keep(work(self).map_err(|cause| cause.of_engine(action)))
    }

    /// Writes what is in the buffer to the database.
    fn drain(&self) -> Result<(), EngineError> {
        self.buffer.drain(|changes| self.write_through(changes))
    }

    fn write_through(&self, changes: WriteBatch) -> Result<(), EngineError> {
        self.change("write", |_| {
            self.database.write(changes, &self.unlogged)?;
            let is_nearly_full = match self.growth.flush_bytes() {
                Some(bytes) => self.database.memtable_bytes()? >= bytes,
                None => false,
            };
            self.wants_flush.store(is_nearly_full, Ordering::Relaxed);
            Ok(())
        })
    }

    /// Returns a view of the database, without what is in the buffer.
    fn undrained_view(&self) -> RocksView {
        self.recent.view(|| RocksView::new(Arc::clone(&self.database)))
    }

    /// Returns a view that has all changes to the user key of this version.
    fn view_of(&self, version: &[u8]) -> Result<RocksView, EngineError> {
        self.buffer.drain_for(filter_prefix(version), |changes| self.write_through(changes))?;
        Ok(self.undrained_view())
    }

    fn flush(&self) -> Result<(), Cause> {
        let Database { db, .. } = &*self.database;
        // Changes that are written in the meantime may or may not be durable.
        let sequence = db.latest_sequence_number();
        let mut wait = FlushOptions::default();
        wait.set_wait(true);
        db.flush_opt(&wait)?;
        self.wants_flush.store(false, Ordering::Relaxed);
        self.database.mark(sequence)
    }

    /// Merges the tables that have entries in `spans` into the oldest level.
    fn compact(&self, spans: &[Span]) -> Result<(), Cause> {
        let options = compact_options(false);
        for span in spans {
            pacing::at_full_speed(|| {
                self.database.db.compact_range_opt(Some(&span.start), Some(&span.end), &options)
            });
        }
        self.database.check_background()
    }
}

/// Returns the options for moving tables into the oldest level. While that `is_exclusive`, RocksDB's own compactions wait.
fn compact_options(is_exclusive: bool) -> CompactOptions {
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(is_exclusive);
    // By default, that level would be rewritten once more for the filter.
    options.set_bottommost_level_compaction(BottommostLevelCompaction::Skip);
    options
}

fn is_empty(view: &RocksView, span: &Span) -> Result<bool, EngineError> {
    let mut cursor = view.cursor(span);
    cursor.seek(&span.start)?;
    Ok(cursor.entry().is_none())
}

impl Engine for RocksEngine {
    type View = RocksView;

    fn write(&self, batch: Batch) -> Result<(), EngineError> {
        self.shared.failed.check()?;
        self.shared.buffer.add(batch, |changes| self.shared.write_through(changes))
    }

    fn view(&self) -> RocksView {
        match self.shared.drain() {
            Ok(()) => self.shared.undrained_view(),
            Err(error) => self.shared.undrained_view().failing(error),
        }
    }

    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.shared.view_of(&version)?.seek_version(version, found)
    }

    fn prefetch_version(&self, version: Vec<u8>) -> Result<(), EngineError> {
        self.shared.view_of(&version)?.prefetch_version(&version)
    }

    fn flush(&self) -> Result<(), EngineError> {
        self.shared.drain()?;
        // A flush takes long and changes no data, so reads go on sharing a view meanwhile.
        let flushed = self.shared.attempt("flush", Shared::flush);
        self.shared.recent.forget();
        flushed
    }

    fn flush_scale(&self) -> f64 {
        self.shared.growth.scale()
    }

    fn wants_flush(&self) -> bool {
        self.shared.wants_flush.load(Ordering::Relaxed)
    }

    fn keep_up(&self) -> Result<(), EngineError> {
        self.change("maintain its files", |shared| {
            let free = free_bytes(&shared.incoming)?;
            shared.collection.look(&shared.database, free)?;
            shared.filtering.look(&shared.database, shared.settings.pieces())?;
            shared.growth.look(&shared.database, free)?;
            shared.partitioning.look(&shared.database)?;
            let (now, sequence) = (Instant::now(), shared.database.db.latest_sequence_number());
            let changes = sequence.saturating_sub(shared.kept_up_at.swap(sequence, Ordering::Relaxed));
            let is_short = is_short(free, shared.settings.reserve_bytes);
            shared.bottommost.look(&shared.database, now, changes, is_short)?;
            let operations = changes + shared.recent.take_reads();
            shared.pacing.look(&shared.database, now, free, shared.growth.scale(), operations)?;
            shared.early.look(now, free)
        })
    }

    fn set_gc_threshold(&self, span: Span, threshold: Timestamp) -> Result<(), EngineError> {
        self.shared.drain()?;
        let sequence = self.shared.database.db.latest_sequence_number();
        self.shared.filtering.collector.set_threshold(span, threshold, sequence);
        Ok(())
    }

    fn take_dropped(&self, span: &Span) -> Vec<Dropped> {
        self.shared.filtering.collector.take_dropped(span)
    }

    fn read_persisted(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.shared.failed.check()?;
        let mut persisted = ReadOptions::default();
        persisted.set_read_tier(ReadTier::Persisted);
        let found = self.shared.database.db.get_pinned_opt(key, &persisted);
        let found = found.map_err(|error| Cause::from(error).of_engine("read"))?;
        Ok(found.map(|value| Bytes::copy_from_slice(&value)))
    }

    fn remove(&self, spans: &[Span]) -> Result<(), EngineError> {
        let view = self.view();
        // Compacting even an empty span rewrites the youngest level, and all that it overlaps in the next one.
        let (mut changes, mut used) = (WriteBatch::default(), Vec::new());
        for span in spans.iter().filter(|span| !span.is_empty()) {
            if !is_empty(&view, span)? {
                changes.delete_range(&span.start, &span.end);
                used.push(span.clone());
            }
        }
        drop(view);
        self.change("remove a span", |shared| {
            shared.database.write(changes, &shared.unlogged)?;
            shared.bottommost.removed(&shared.database);
            shared.flush()?;
            // Otherwise all files ingested there would go into the youngest level, above the removal, and writes are
            // refused when that level has too many files.
            shared.compact(&used)?;
            // No compaction reports old data any more, unless a view has kept them: see `Bottommost::removed`.
            shared.filtering.collector.forget(spans);
            Ok(())
        })
    }

    fn ingest(
        &self,
        spans: &[Span],
        entries: &mut dyn Iterator<Item = IngestEntry>,
    ) -> Result<(), EngineError> {
        ingest::ingest(self, spans, entries)
    }

    fn staging(&self, name: &str) -> Result<Self, EngineError> {
        staging::open(self, name)
    }

    fn stagings(&self) -> Result<Vec<String>, EngineError> {
        staging::names(&self.shared.staged)
            .map_err(|error| Cause::from(error).of_engine("list staging areas"))
    }

    fn discard_staging(&self, name: &str) -> Result<(), EngineError> {
        staging::discard(self, name)
    }

    fn adopt(&self, spans: &[Span], staging: &Self) -> Result<(), EngineError> {
        staging::adopt(self, spans, staging)
    }

    fn release(&self, end: &[u8]) -> Result<(), EngineError> {
        staging::release(self, end)
    }

    fn estimate(&self, spans: &[Span]) -> Result<Estimate, EngineError> {
        self.shared.drain()?;
        estimate::of(&self.shared, spans).map_err(|cause| cause.of_engine("estimate sizes"))
    }
}
