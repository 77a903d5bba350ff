//! The logs of all ranges in a RocksDB database, as the releases keep them. Its write-ahead log is synced with each batch.

mod batch;
mod key;
mod reader;
pub(crate) mod record;

use std::path::Path;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use rocksdb::{
    BlockBasedOptions, BottommostLevelCompaction, Cache, CompactOptions, DBRecoveryMode, Options, WriteBatch,
    WriteOptions,
};
use storage::log_store::{LogBatch, LogReader, LogShape, LogStore, LogStoreError};

use super::database::{self, Database};
use super::levels::Gauge;
use super::pieces::Pieces;
use crate::disk::{Cause, Failed};

pub(crate) use reader::RocksLogReader;

/// The format of a database that holds the logs.
const FORMAT: u32 = 1;
/// The format of one that holds nothing else, because the logs have moved to segments. Newer ones are refused.
const RETIRED: u32 = 2;
/// A retired database with more bytes in its tables than this still has to be compacted.
const RETIRED_BYTES: u64 = 64 << 10;

fn options(pieces: Pieces, cache_bytes: usize) -> Result<Options, Cause> {
    // Each range appends to its entries and rewrites its hard state, so the memtable remembers both places.
    let hints = format!("memtable_insert_with_hint_prefix_extractor=rocksdb.CappedPrefix.{}", key::PREFIX);
    let mut options = database::options(pieces)?.get_options_from_string(hints)?;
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
    tables.set_block_cache(&Cache::new_lru_cache(cache_bytes));
    options.set_block_based_table_factory(&tables);
    // Most entries are deleted before they reach a lower level, so compression is not worth it. All reads are
    // scans, so filters are not needed.
    options.set_compression_type(rocksdb::DBCompressionType::None);
    Ok(options)
}

/// The logs of a node in RocksDB; implements [`LogStore`].
pub(crate) struct RocksLogStore {
    database: Arc<Database>,
    synced: WriteOptions,
    shape: LogShape,
    was_retired: bool,
    /// The thread that frees the space of a retired database.
    shrinking: Option<JoinHandle<()>>,
    failed: Failed<LogStoreError>,
}

impl RocksLogStore {
    /// Opens the logs in the folder `path`, or creates them. Reads all of them, to detect damage now.
    pub(crate) fn open(
        path: &Path,
        memtable_bytes: usize,
        cache_bytes: usize,
    ) -> Result<Self, LogStoreError> {
        // Most entries do not live long, so tables are no larger than memtables.
        let pieces = Pieces::new(memtable_bytes, memtable_bytes);
        let opened = options(pieces, cache_bytes).and_then(|options| Database::open(path, options, pieces));
        let database = Arc::new(opened.map_err(Cause::of_log)?);
        let mut synced = WriteOptions::default();
        synced.set_sync(true);
        let (shape, failed) = (LogShape::default(), Failed::default());
        let mut store = Self { database, synced, shape, was_retired: false, shrinking: None, failed };
        let reader = store.reader();
        match reader.format()? {
            None => store.persist(format(FORMAT))?,
            Some(RETIRED) => {
                store.was_retired = true;
                if store.gauge().levels().table_bytes > RETIRED_BYTES {
                    store.shrink();
                }
            }
            Some(found) if found > RETIRED => {
                return Err(LogStoreError::NewerFormat { found, supported: RETIRED });
            }
            Some(_) => {
                store.shape = LogShape::new(reader.identity()?, reader.first_voters()?, &reader.replicas()?);
            }
        }
        Ok(store)
    }

    /// Returns whether the logs had moved elsewhere when the database was opened.
    pub(crate) fn was_retired(&self) -> bool {
        self.was_retired
    }

    /// Deletes the logs, and records in the same write that they have moved.
    pub(crate) fn retire(&mut self) -> Result<(), LogStoreError> {
        self.failed.check()?;
        let mut changes = format(RETIRED);
        changes.delete_range(key::IDENTITY, key::END);
        self.persist(changes)?;
        // Without the mark, damage to that write would bring back the old logs.
        self.failed.keep(self.database.sync_mark().map_err(Cause::of_log))?;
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
    pub(crate) fn gauge(&self) -> Gauge {
        Gauge(Arc::clone(&self.database))
    }

    fn persist(&self, changes: WriteBatch) -> Result<(), LogStoreError> {
        let written = self.database.write(changes, &self.synced);
        let marked = written.and_then(|()| self.database.mark(self.database.db.latest_sequence_number()));
        self.failed.keep(marked.map_err(Cause::of_log))
    }
}

impl Drop for RocksLogStore {
    fn drop(&mut self) {
        // The database stays locked until the thread has ended.
        let _ = self.shrinking.take().map(JoinHandle::join);
    }
}

/// Returns a batch that sets the format.
fn format(number: u32) -> WriteBatch {
    let mut changes = WriteBatch::default();
    changes.put(key::FORMAT, record::seal(&key::FORMAT, &number.to_le_bytes()));
    changes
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
