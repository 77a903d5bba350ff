//! The RocksDB database in which earlier releases kept the logs of all ranges. They synced its write-ahead log with each
//! batch. This program only reads the logs, and then deletes them.

mod key;
mod reader;
mod record;

use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use rocksdb::{
    BlockBasedOptions, BottommostLevelCompaction, Cache, CompactOptions, DBRecoveryMode, Options, WriteBatch,
    WriteOptions,
};
use storage::log_store::LogStoreError;

use self::reader::LegacyReader;
use crate::database::{self, Database};
use crate::disk::Cause;
use crate::levels::Gauge;
use crate::pieces::Pieces;

/// The format of a database whose logs have moved to segments. A database with logs has format 1.
const RETIRED: u32 = 2;
/// A retired database with more bytes in its tables than this still has to be compacted.
const RETIRED_BYTES: u64 = 64 << 10;
/// The size of the block cache, in bytes. It is small, because the logs are only read in order.
const CACHE_BYTES: usize = 1 << 20;

fn options(pieces: Pieces) -> Result<Options, Cause> {
    let mut options = database::options(pieces)?;
    // An incomplete record at the end of the newest write-ahead log was never reported as durable. Any other
    // damage is an error. The mark detects damage that only looks like an incomplete record.
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    // The older write-ahead logs must exist in full length.
    options.set_track_and_verify_wals_in_manifest(true);
    // Old records after the end of a recycled file could not be distinguished from damage.
    options.set_recycle_log_file_num(0);
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&Cache::new_lru_cache(CACHE_BYTES));
    options.set_block_based_table_factory(&tables);
    options.set_compression_type(rocksdb::DBCompressionType::None);
    Ok(options)
}

/// What the database has when it is opened.
pub(super) enum Content {
    /// Nothing, because it is new.
    Empty,
    /// The logs.
    Logs,
    /// Only the record that says that the logs are in segments.
    Retired,
}

/// The open database.
pub(super) struct LegacyLog {
    database: Arc<Database>,
    /// The thread that frees the space of a retired database.
    shrinking: Option<JoinHandle<()>>,
}

impl LegacyLog {
    /// Opens the database in the folder `path`, or creates it.
    pub(super) fn open(path: &Path, memtable_bytes: usize) -> Result<(Self, Content), LogStoreError> {
        let pieces = Pieces::new(memtable_bytes, memtable_bytes);
        let opened = options(pieces).and_then(|options| Database::open(path, options, pieces));
        let mut log = Self { database: Arc::new(opened.map_err(Cause::of_log)?), shrinking: None };
        let content = match log.reader().format()? {
            None => Content::Empty,
            Some(..RETIRED) => Content::Logs,
            Some(RETIRED) => {
                if log.gauge().levels().table_bytes > RETIRED_BYTES {
                    log.shrink();
                }
                Content::Retired
            }
            Some(found) => return Err(LogStoreError::NewerFormat { found, supported: RETIRED }),
        };
        Ok((log, content))
    }

    pub(super) fn reader(&self) -> LegacyReader<'_> {
        LegacyReader::new(&self.database)
    }

    /// Deletes the logs, and records in the same write that the segments are valid.
    pub(super) fn retire(&mut self) -> Result<(), LogStoreError> {
        let (mut changes, mut synced) = (WriteBatch::default(), WriteOptions::default());
        changes.put(key::FORMAT, record::seal(&key::FORMAT, &RETIRED.to_le_bytes()));
        changes.delete_range(key::IDENTITY, key::END);
        synced.set_sync(true);
        let database = &self.database;
        database.write(changes, &synced).map_err(Cause::of_log)?;
        // Without the mark, damage to that write would bring back the old logs.
        database.mark(database.db.latest_sequence_number()).map_err(Cause::of_log)?;
        database.sync_mark().map_err(Cause::of_log)?;
        self.shrink();
        Ok(())
    }

    /// Frees the memory and the space of the deleted logs in the background. If that fails, the next start tries again.
    fn shrink(&mut self) {
        let database = Arc::clone(&self.database);
        let compact = move || {
            let mut all = CompactOptions::default();
            all.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
            database.db.compact_range_opt(None::<&[u8]>, None::<&[u8]>, &all);
        };
        self.shrinking = thread::Builder::new().name("log-shrink".into()).spawn(compact).ok();
    }

    /// Returns the metrics of the database.
    pub(super) fn gauge(&self) -> Gauge {
        Gauge(Arc::clone(&self.database))
    }
}

impl Drop for LegacyLog {
    fn drop(&mut self) {
        // The database stays locked until the thread has ended.
        let _ = self.shrinking.take().map(JoinHandle::join);
    }
}
