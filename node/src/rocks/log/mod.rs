//! The logs of all ranges in a RocksDB database. Its write-ahead log is synced with each batch.

mod batch;
mod key;
mod reader;
mod record;

use std::path::Path;
use std::sync::Arc;

use rocksdb::{BlockBasedOptions, Cache, DBRecoveryMode, Options, WriteBatch, WriteOptions};
use store::storage::log_store::{LogBatch, LogReader, LogShape, LogStore, LogStoreError};

use super::database::{self, Database};
use super::failure::{Cause, Failed};
use super::levels::Gauge;
use super::pieces::Pieces;

pub use reader::RocksLogReader;

/// The version of keys and records. Older versions can be read, newer ones are refused.
const FORMAT: u32 = 1;

/// Limits on the memory that the log uses.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// The size of each of up to four memtables. Entries that are deleted while they are in a memtable are never
    /// written again.
    pub memtable_bytes: usize,
    /// The size of the block cache. It is small, because the consensus core caches recent entries itself.
    pub cache_bytes: usize,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self { memtable_bytes: 32 << 20, cache_bytes: 4 << 20 }
    }
}

impl LogSettings {
    /// Returns the sizes. Most entries do not live long, so tables are no larger than memtables.
    fn pieces(&self) -> Pieces {
        Pieces::new(self.memtable_bytes, self.memtable_bytes)
    }

    fn options(&self) -> Result<Options, Cause> {
        // Each range appends to its entries and rewrites its hard state, so the memtable remembers both places.
        let hints =
            format!("memtable_insert_with_hint_prefix_extractor=rocksdb.CappedPrefix.{}", key::PREFIX);
        let mut options = database::options(self.pieces())?.get_options_from_string(hints)?;
        // An incomplete record at the end of the newest write-ahead log was never reported as durable. Any other
        // damage is an error. The mark detects damage that only looks like an incomplete record.
        options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
        // The older write-ahead logs must exist in full length.
        options.set_track_and_verify_wals_in_manifest(true);
        // Old records after the end of a recycled file could not be distinguished from damage.
        options.set_recycle_log_file_num(0);
        // Most entries of the older memtable are deleted by the time that the next one is full.
        options.set_min_write_buffer_number_to_merge(2);
        let mut tables = BlockBasedOptions::default();
        tables.set_block_cache(&Cache::new_lru_cache(self.cache_bytes));
        options.set_block_based_table_factory(&tables);
        // Most entries are deleted before they reach a lower level, so compression is not worth it. All reads are
        // scans, so filters are not needed.
        options.set_compression_type(rocksdb::DBCompressionType::None);
        Ok(options)
    }
}

/// The logs of a node on a disk; implements [`LogStore`].
pub struct RocksLogStore {
    database: Arc<Database>,
    synced: WriteOptions,
    shape: LogShape,
    failed: Failed<LogStoreError>,
}

impl RocksLogStore {
    /// Opens the logs in the folder `path`, or creates them. Reads all of them, to detect damage now.
    ///
    /// # Errors
    /// The process must exit.
    pub fn open(path: &Path, settings: &LogSettings) -> Result<Self, LogStoreError> {
        let opened = settings.options().and_then(|options| Database::open(path, options, settings.pieces()));
        let database = Arc::new(opened.map_err(Cause::of_log)?);
        let mut synced = WriteOptions::default();
        synced.set_sync(true);
        let (shape, failed) = (LogShape::default(), Failed::default());
        let mut store = Self { database, synced, shape, failed };
        let reader = store.reader();
        match reader.format()? {
            None => {
                let mut format = WriteBatch::default();
                format.put(key::FORMAT, record::seal(&key::FORMAT, &FORMAT.to_le_bytes()));
                store.persist(format)?;
            }
            Some(found) if found > FORMAT => {
                return Err(LogStoreError::NewerFormat { found, supported: FORMAT });
            }
            Some(_) => {
                store.shape = LogShape::new(reader.identity()?, reader.first_voters()?, &reader.replicas()?);
            }
        }
        Ok(store)
    }

    /// Returns the metrics of the database.
    #[must_use]
    pub fn gauge(&self) -> Gauge {
        Gauge(Arc::clone(&self.database))
    }

    fn persist(&self, changes: WriteBatch) -> Result<(), LogStoreError> {
        let written = self.database.write(changes, &self.synced);
        let marked = written.and_then(|()| self.database.mark(self.database.db.latest_sequence_number()));
        self.failed.keep(marked.map_err(Cause::of_log))
    }
}

impl LogStore for RocksLogStore {
    type Reader = RocksLogReader;

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        self.failed.check()?;
        let before = batch::logs(batch, &self.shape);
        self.shape.admit(batch)?;
        self.persist(batch::changes(batch, before))
    }

    fn reader(&self) -> RocksLogReader {
        RocksLogReader::new(Arc::clone(&self.database))
    }
}
