//! A RocksDB database with its mark in a folder: what the data engine and the log of earlier releases have in common.

use std::path::Path;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rocksdb::{DB, Env, Options, WriteBatch, WriteOptions};

use super::pieces::{Pieces, WAITING_MEMTABLES};
use super::space::Space;
use super::tables::{Catalog, Tables};
use super::{chunks, tail};
use crate::disk::{Cause, Mark, create_folder, free_bytes, sync_folder};

/// Values from this size on, including their overhead, are stored in separate files, so that compactions do not
/// rewrite them. Reading such a value takes an access to one more file.
pub(crate) const LARGE_VALUE: u64 = 4 << 10;
/// How often to check whether there is room in memory again, because RocksDB does not report when a flush finishes.
const LOOK_AGAIN: Duration = Duration::from_millis(1);

/// A database, and the mark of how far it was reported durable.
pub(crate) struct Database {
    pub(crate) db: DB,
    mark: Mark,
    catalog: Catalog,
    /// Writers take turns. Otherwise several could find room for one batch.
    writing: Mutex<()>,
    /// How many bytes may be written while the flushes are behind, before the writer has to wait for them.
    pub(crate) slack_bytes: usize,
    /// `None` if the database never flushes or compacts.
    background: Option<Background>,
}

/// What flushes and compactions need.
struct Background {
    space: Space,
    /// The size of the replaced files that were still there at the last look.
    replaced_bytes: AtomicU64,
    _threads: Threads,
}

impl Database {
    /// Opens the database in `path`, or creates it if there is none. Fails if it contains less than its mark says.
    /// `options` must come from [`options`] for the same `pieces`.
    pub(crate) fn open(path: &Path, options: Options, pieces: Pieces) -> Result<Self, Cause> {
        let (space, replaced_bytes) = (Space::new(pieces), AtomicU64::new(0));
        let background = Background { space, replaced_bytes, _threads: Threads::for_another()? };
        let database = Self::open_with(path, options, Some(background))?;
        database.look_for_space()?;
        Ok(database)
    }

    /// Like [`Database::open`], but for a database without writes. It never compacts, so its files stay as they are.
    pub(crate) fn open_idle(path: &Path, options: Options) -> Result<Self, Cause> {
        Self::open_with(path, options, None)
    }

    fn open_with(path: &Path, mut options: Options, background: Option<Background>) -> Result<Self, Cause> {
        create_folder(path)?;
        let (mark, durable) = Mark::open(&path.join("mark"))?;
        let files = path.join("db");
        match (durable, files.join("CURRENT").try_exists()?) {
            (Some(durable), true) => tail::cut_torn_writes(&files, durable)?,
            (Some(1..), false) => return Err(lost(path, "its database")),
            (None, true) => return Err(lost(path, "its mark")),
            (Some(0), false) => options.create_if_missing(true),
            (None, false) => {
                // The mark is created before the database, so a database without a mark has lost it.
                mark.set(0)?;
                mark.sync()?;
                sync_folder(path)?;
                options.create_if_missing(true);
            }
        }
        if background.is_some() {
            // The mark keeps its value, and already has its space on a full disk.
            chunks::set(&mut options, || mark.set(durable.unwrap_or(0)).and_then(|()| mark.sync()))?;
        }
        let db = DB::open(&options, &files)?;
        let found = db.latest_sequence_number();
        if durable.is_some_and(|durable| found < durable) {
            return Err(lost(path, &format!("changes from {} on", found + 1)));
        }
        mark.set(found)?;
        mark.sync()?;
        Ok(Self {
            db,
            mark,
            catalog: Catalog::default(),
            writing: Mutex::new(()),
            slack_bytes: 0,
            background,
        })
    }

    /// Returns whether the database ever flushes or compacts.
    pub(crate) fn compacts(&self) -> bool {
        self.background.is_some()
    }

    /// See [`Space::look`]. This also deletes replaced files that were being read when their compaction finished.
    /// RocksDB itself deletes them after the next flush or compaction, but without free space there may be none.
    pub(crate) fn look_for_space(&self) -> Result<u64, Cause> {
        let Some(Background { space, replaced_bytes, .. }) = &self.background else { return Ok(0) };
        let found = self.property("rocksdb.obsolete-sst-files-size")?;
        if found > 0 && replaced_bytes.swap(found, Ordering::Relaxed) == found {
            // Nothing has finished since the last look. This reads the whole folder, so busy nodes should not do it.
            self.db.enable_file_deletions()?;
        }
        space.look(&self.db, &*self.tables()?, free_bytes(self.db.path())?)
    }

    /// Returns whether there was room for compactions at the last look.
    pub(crate) fn has_room_to_compact(&self) -> bool {
        self.background.as_ref().is_some_and(|background| background.space.compacts())
    }

    /// Returns the current tables.
    pub(crate) fn tables(&self) -> Result<Arc<Tables>, Cause> {
        self.catalog.tables(&self.db)
    }

    /// Writes a batch once there is room for it in memory.
    pub(crate) fn write(&self, changes: WriteBatch, options: &WriteOptions) -> Result<(), Cause> {
        let _turn = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        self.wait_for_room()?;
        Ok(self.db.write_opt(changes, options)?)
    }

    /// RocksDB itself would wait inside the write, and forever if the disk is full. As soon as some space is free, it
    /// recovers by flushing, but the flush waits for the write before it, and that write waits for the recovery.
    fn wait_for_room(&self) -> Result<(), Cause> {
        while self.are_memtables_full()? || self.property("rocksdb.is-write-stopped")? > 0 {
            self.check_background()?;
            thread::sleep(LOOK_AGAIN);
        }
        Ok(())
    }

    fn are_memtables_full(&self) -> Result<bool, Cause> {
        Ok(match self.waiting_memtables()?.checked_sub(WAITING_MEMTABLES as u64) {
            None => false,
            Some(0) => self.memtable_bytes()? >= self.slack_bytes as u64,
            Some(1..) => true,
        })
    }

    /// Returns a sequence number that no snapshot is older than, now or later.
    pub(crate) fn oldest_snapshot(&self) -> Result<u64, Cause> {
        let latest = self.db.latest_sequence_number();
        let oldest = self.property("rocksdb.oldest-snapshot-sequence")?;
        Ok(if oldest == 0 { latest } else { oldest })
    }

    /// Returns the size of the memtable that is being written.
    pub(crate) fn memtable_bytes(&self) -> Result<u64, Cause> {
        self.property("rocksdb.cur-size-active-mem-table")
    }

    /// Returns how many memtables wait to be flushed.
    pub(crate) fn waiting_memtables(&self) -> Result<u64, Cause> {
        self.property("rocksdb.num-immutable-mem-table")
    }

    /// Returns a numeric property of RocksDB, or zero if there is none with this name.
    pub(crate) fn property(&self, name: &str) -> Result<u64, Cause> {
        Ok(self.db.property_int_value(name)?.unwrap_or_default())
    }

    /// Fails if RocksDB has failed in the background. RocksDB itself would recover from a full disk and accept writes
    /// again, but after a failed write nobody knows what is on the disk.
    pub(crate) fn check_background(&self) -> Result<(), Cause> {
        match self.property("rocksdb.background-errors")? {
            0 => Ok(()),
            1.. => Err(self.why_stopped()),
        }
    }

    /// Marks everything up to `sequence` as durable, unless RocksDB has failed in the background.
    pub(crate) fn mark(&self, sequence: u64) -> Result<(), Cause> {
        self.check_background()?;
        Ok(self.mark.set(sequence)?)
    }

    /// Makes the mark itself durable.
    pub(crate) fn sync_mark(&self) -> Result<(), Cause> {
        Ok(self.mark.sync()?)
    }

    /// Returns why the database stopped, which it reports to writers. The batch for that is empty.
    fn why_stopped(&self) -> Cause {
        let mut unlogged = WriteOptions::default();
        unlogged.disable_wal(true);
        match self.db.write_opt(WriteBatch::default(), &unlogged) {
            Err(error) => error.into(),
            Ok(()) => Cause::Io(
                "a compaction in the background failed; the disk was full, or RocksDB's LOG file has the reason".into(),
            ),
        }
    }
}

fn lost(path: &Path, what: &str) -> Cause {
    Cause::Corruption(format!("{} has lost {what}", path.display()))
}

/// All RocksDB databases of a process share its background threads. There is one for flushes and one for compactions
/// per database, so that the log does not wait for compactions of the data.
struct Threads;

static DATABASES: AtomicI32 = AtomicI32::new(0);

impl Threads {
    fn for_another() -> Result<Self, Cause> {
        let databases = DATABASES.fetch_add(1, Ordering::Relaxed) + 1;
        let threads = Self;
        let mut shared = Env::new()?;
        shared.set_high_priority_background_threads(databases);
        shared.set_low_priority_background_threads(databases);
        Ok(threads)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        // Unneeded threads sleep until another database is opened.
        DATABASES.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Returns the options that both databases share.
pub(crate) fn options(pieces: Pieces) -> Result<Options, Cause> {
    // These can only be set by name, because the C interface lacks them. Nothing is retried in the background.
    // Closing the database makes nothing durable, so a shutdown is the same as a crash.
    let by_name = "max_bgerror_resume_count=0;avoid_flush_during_shutdown=true";
    let mut options = Options::default().get_options_from_string(by_name)?;
    pieces.set(&mut options);
    // Disabled until it is known that there is room for compactions.
    options.set_disable_auto_compactions(true);
    // Verifies data on reads and writes, and stops accepting writes after a failure.
    options.set_paranoid_checks(true);
    // There is only one writer at a time, so nothing has to be coordinated.
    options.set_allow_concurrent_memtable_write(false);
    options.set_enable_write_thread_adaptive_yield(false);
    // One flush and one compaction at a time, because there are few cores and the store needs them.
    options.set_max_background_jobs(2);
    // The kernel writes back gradually, so that syncing a whole file does not delay syncs of the log. This is for
    // the files of snapshots: flushes and compactions have their `chunks`.
    options.set_bytes_per_sync(1 << 20);
    // The kernel reads ahead where a scan or a snapshot reads a file in order. Without this, every large value that is not
    // cached costs a separate access to the disk.
    options.set_advise_random_on_open(false);
    // Obsolete files are deleted in the background, not by readers.
    options.set_avoid_unnecessary_blocking_io(true);
    // No compactions because of age, and no statistics in the background.
    options.set_ttl(0);
    options.set_periodic_compaction_seconds(0);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_enable_blob_files(true);
    options.set_min_blob_size(LARGE_VALUE);
    // Limits the size of RocksDB's own LOG file.
    options.set_max_log_file_size(8 << 20);
    options.set_keep_log_file_num(3);
    // The manifest grows with every flush, by default to 1 GiB, and a start reads all of it into memory. RocksDB raises
    // this limit to six times what the current files need.
    options.set_max_manifest_file_size(1 << 20);
    // For a moment there are two manifests, and the disk may be nearly full.
    options.set_manifest_preallocation_size(256 << 10);
    Ok(options)
}
