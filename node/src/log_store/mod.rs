//! The Raft logs of a node on its disk.
//!
//! Releases keep them in RocksDB, and so does this program for as long as the cluster could go back to a release. Then
//! it moves them to [`segments`], for good. The database stays behind with nothing but the number of the new format, so
//! that older programs refuse to start.

mod migration;
mod reader;
mod segments;

use std::io;
use std::path::{Path, PathBuf};
use std::time::Instant;

use storage::log_store::{LogBatch, LogStore, LogStoreError};
use store::types::ClusterVersion;

use self::segments::SegmentLog;
use crate::disk::{Cause, Failed, delete, free_bytes, is_mount_point};
use crate::rocks::{Gauge, MEMTABLES, RocksLogStore};

pub use reader::DiskLogReader;

/// The largest size of a segment, in bytes. Space is only freed in whole segments, but each new one takes three syncs.
pub(crate) const MAX_SEGMENT: usize = 16 << 20;
/// The first cluster version that no release supports.
const SEGMENTS_FROM: ClusterVersion = ClusterVersion::MANY_MEMBERS;
/// The folder of the segments. It is inside that of the database, so that one rename replaces both.
const SEGMENTS: &str = "db/segments";
/// Writes wait for the migration, on all members at once. So a database that is larger than this, in bytes, waits for the
/// next start.
const LIVE_MIGRATION: u64 = 16 << 20;

/// The sizes of the log's files and buffers.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// A segment is full at this size.
    pub segment_bytes: usize,
    /// How much of the log one flush of the largest memtable makes unneeded.
    pub flush_bytes: usize,
    /// The size of each of up to four memtables, while the logs are in RocksDB. Entries that are deleted while they
    /// are in a memtable are never written again.
    pub memtable_bytes: usize,
    /// The size of RocksDB's block cache. It is small, because the consensus core caches recent entries itself.
    pub cache_bytes: usize,
    /// The free space that a migration must leave on the volume of the data.
    pub reserve_bytes: u64,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self {
            segment_bytes: MAX_SEGMENT,
            flush_bytes: 0,
            memtable_bytes: 32 << 20,
            cache_bytes: 4 << 20,
            reserve_bytes: 0,
        }
    }
}

/// Whether others wait for the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    /// The store does not run yet.
    Starting,
    /// It does.
    Running,
}

/// The work of a log store that no batch asks for. Every error is fatal.
pub trait Upkeep {
    /// Changes to the newest format that a cluster of this version allows. The logs stay the same for every reader.
    ///
    /// # Errors
    /// The process must exit.
    fn upgrade(&mut self, version: ClusterVersion, phase: Phase) -> Result<(), LogStoreError>;

    /// Frees some space, as writes also do. Returns whether there may be more.
    ///
    /// # Errors
    /// The process must exit.
    fn tidy(&mut self) -> Result<bool, LogStoreError>;

    /// Returns the size of the records in all segments, whether they are still needed or not.
    fn segment_bytes(&self) -> usize;
}

/// The logs of a node on a disk; implements [`LogStore`].
pub struct DiskLogStore {
    rocks: RocksLogStore,
    /// `None` while the logs are in RocksDB.
    segments: Option<SegmentLog>,
    reader: DiskLogReader,
    path: PathBuf,
    settings: LogSettings,
    /// Whether the migration waits for the next start.
    is_postponed: bool,
    /// Runs after the migration.
    when_moved: Option<Box<dyn FnOnce() + Send>>,
    failed: Failed<LogStoreError>,
}

impl DiskLogStore {
    /// Opens the logs in the folder `path`, or creates them. Reads all of them, to detect damage now.
    ///
    /// # Errors
    /// The process must exit.
    pub fn open(path: &Path, settings: &LogSettings) -> Result<Self, LogStoreError> {
        let folder = path.join(SEGMENTS);
        // A new database would take the segments for those of an interrupted migration.
        if folder.exists() && !folder.with_file_name("CURRENT").exists() {
            return Err(LogStoreError::Corruption {
                detail: format!("{} has lost its database", path.display()),
            });
        }
        let rocks = RocksLogStore::open(path, settings.memtable_bytes, settings.cache_bytes)?;
        let reader = DiskLogReader::new(rocks.reader());
        let segments = if rocks.was_retired() {
            let segments = SegmentLog::open(&folder, settings).map_err(Cause::of_log)?;
            reader.switch_to(segments.reader());
            Some(segments)
        } else {
            discard_unfinished(&folder)?;
            None
        };
        let (path, settings, failed) = (path.to_owned(), settings.clone(), Failed::default());
        Ok(Self { rocks, segments, reader, path, settings, is_postponed: false, when_moved: None, failed })
    }

    /// Runs `then` as soon as the logs are in segments, which may be now.
    pub fn when_in_segments(&mut self, then: impl FnOnce() + Send + 'static) {
        if self.segments.is_some() { then() } else { self.when_moved = Some(Box::new(then)) }
    }

    /// Returns the metrics of the database.
    #[must_use]
    pub fn gauge(&self) -> Gauge {
        self.rocks.gauge()
    }

    fn migrate(&mut self, phase: Phase) -> Result<(), LogStoreError> {
        let (begun, levels) = (Instant::now(), self.gauge().levels());
        let bytes = levels.table_bytes + levels.memtable_bytes;
        let free_bytes = free_bytes(&self.path).map_err(io_error)?;
        let is_quick = phase == Phase::Starting || bytes <= LIVE_MIGRATION;
        let fits = free_bytes >= self.reserve_bytes()?.saturating_add(bytes);
        let copied = if is_quick && fits { self.copy()? } else { None };
        let Some(segments) = copied else {
            tracing::info!(
                bytes,
                free_bytes,
                "the log moves to segments at a later start, if there is room then"
            );
            self.is_postponed = true;
            return Ok(());
        };
        // Readers must have left the database before it is emptied.
        self.reader.switch_to(segments.reader());
        self.rocks.retire()?;
        self.segments = Some(segments);
        if let Some(then) = self.when_moved.take() {
            then();
        }
        tracing::info!(seconds = begun.elapsed().as_secs_f64(), "the log has moved to segments");
        Ok(())
    }

    /// Returns the free space that a migration must leave.
    fn reserve_bytes(&self) -> Result<u64, LogStoreError> {
        let LogSettings { reserve_bytes, memtable_bytes, segment_bytes, .. } = self.settings;
        // After a crash, the database flushes its memtables before the unfinished copy is deleted.
        let own_bytes = (MEMTABLES * memtable_bytes + segment_bytes) as u64;
        let has_own_volume = is_mount_point(&self.path).map_err(io_error)?;
        Ok(if has_own_volume { reserve_bytes.min(own_bytes) } else { reserve_bytes })
    }

    /// Copies the logs into new segments, unless that fills the disk.
    fn copy(&self) -> Result<Option<SegmentLog>, LogStoreError> {
        let folder = self.path.join(SEGMENTS);
        let created = SegmentLog::create(&folder, &self.settings).map_err(Cause::of_log);
        let copied = created.and_then(|mut segments| {
            migration::copy(&self.rocks.reader(), &mut segments)?;
            // Otherwise damage to the last batch of the copy could pass for a torn write.
            segments.sync_mark().map_err(Cause::of_log)?;
            Ok(segments)
        });
        match copied {
            Err(LogStoreError::NoSpace) => discard_unfinished(&folder).map(|()| None),
            copied => copied.map(Some),
        }
    }
}

/// Deletes what an interrupted migration has left.
fn discard_unfinished(folder: &Path) -> Result<(), LogStoreError> {
    delete(folder).map(drop).map_err(io_error)
}

fn io_error(error: io::Error) -> LogStoreError {
    Cause::from(error).of_log()
}

impl LogStore for DiskLogStore {
    type Reader = DiskLogReader;

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        self.failed.check()?;
        match &mut self.segments {
            Some(segments) => segments.write(batch),
            None => self.rocks.write(batch),
        }
    }

    fn reader(&self) -> DiskLogReader {
        self.reader.clone()
    }
}

impl Upkeep for DiskLogStore {
    fn upgrade(&mut self, version: ClusterVersion, phase: Phase) -> Result<(), LogStoreError> {
        self.failed.check()?;
        let is_due = self.segments.is_none() && version >= SEGMENTS_FROM && !self.is_postponed;
        let migrated = if is_due { self.migrate(phase) } else { Ok(()) };
        self.failed.keep(migrated)
    }

    fn tidy(&mut self) -> Result<bool, LogStoreError> {
        self.segments.as_mut().map_or(Ok(false), SegmentLog::tidy)
    }

    fn segment_bytes(&self) -> usize {
        self.segments.as_ref().map_or(0, SegmentLog::bytes)
    }
}
