//! The Raft logs of a node on its disk.
//!
//! The logs are in [`segments`]. Earlier releases kept them in a RocksDB database, and the first start copies such logs
//! into segments. Every log folder still has that database, with nothing in it but the number of the format, so that
//! programs which do not know segments refuse to start.
//!
//! ```text
//!   migration  copies the logs from the database into segments
//!   legacy     reads the database, and empties it
//!   segments   the logs
//!   identity   the encodings that both formats share
//! ```

mod identity;
mod legacy;
mod migration;
mod segments;

use std::path::Path;

use storage::log_store::{LogBatch, LogStore, LogStoreError};

use self::legacy::{Content, LegacyLog};
use self::segments::SegmentLog;
use crate::Gauge;
use crate::disk::Cause;

pub use segments::SegmentReader;

/// The largest size of a segment, in bytes. Space is only freed in whole segments, but each new one takes three syncs.
pub const MAX_SEGMENT: usize = 16 << 20;
/// The folder of the segments. It is inside the folder of the database, so that one rename replaces both.
const SEGMENTS: &str = "db/segments";

/// The sizes of the log's files and buffers, in bytes.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// A segment is full at this size.
    pub segment_bytes: usize,
    /// How much of the log becomes unneeded when the data engine flushes its largest memtable.
    pub flush_bytes: usize,
    /// The size of the memtable into which RocksDB replays the logs of an earlier release.
    pub memtable_bytes: usize,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self { segment_bytes: MAX_SEGMENT, flush_bytes: 0, memtable_bytes: 32 << 20 }
    }
}

/// The work of a log store that no batch asks for.
pub trait Upkeep {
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
    segments: SegmentLog,
    /// Empty. It stays open because its lock keeps other processes out of the folder.
    legacy: LegacyLog,
}

impl DiskLogStore {
    /// Opens the logs in the folder `path`, or creates them. Reads all of them, to detect damage now. Logs that an earlier
    /// release has left in RocksDB are migrated first.
    ///
    /// # Errors
    /// The process must exit.
    pub fn open(path: &Path, settings: &LogSettings) -> Result<Self, LogStoreError> {
        let folder = path.join(SEGMENTS);
        // With a new database, the segments would look like the remains of an interrupted migration, and be deleted.
        if folder.exists() && !folder.with_file_name("CURRENT").exists() {
            return Err(LogStoreError::Corruption {
                detail: format!("{} has lost its database", path.display()),
            });
        }
        let (mut legacy, content) = LegacyLog::open(path, settings.memtable_bytes)?;
        let segments = match content {
            Content::Retired => SegmentLog::open(&folder, settings).map_err(Cause::of_log)?,
            Content::Empty => migration::create(&mut legacy, &folder, settings)?,
            Content::Logs => migration::migrate(&mut legacy, &folder, settings)?,
        };
        Ok(Self { segments, legacy })
    }

    /// Returns the metrics of the database.
    #[must_use]
    pub fn gauge(&self) -> Gauge {
        self.legacy.gauge()
    }
}

impl LogStore for DiskLogStore {
    type Reader = SegmentReader;

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        self.segments.write(batch)
    }

    fn reader(&self) -> SegmentReader {
        self.segments.reader()
    }
}

impl Upkeep for DiskLogStore {
    fn tidy(&mut self) -> Result<bool, LogStoreError> {
        self.segments.tidy()
    }

    fn segment_bytes(&self) -> usize {
        self.segments.bytes()
    }
}
