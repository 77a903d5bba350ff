//! Spreads compactions out while clients are busy. RocksDB runs them in long bursts at full speed, which leave clients
//! little of the disk and the CPU.
//!
//! RocksDB's rate limiter does not help: its rate cannot be changed later, and it also holds back flushes, which the
//! store waits for. Instead, the thread of a compaction pauses when it asks for the prefix of a key. The only other
//! callback for each key is the [filter](super::filter), which not all compactions have.

use std::cell::Cell;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use super::garbage::is_short;
use crate::database::Database;
use crate::disk::Cause;
use crate::pieces::{MERGED_FILES, Pieces, SPARE_FILES};
use crate::space::needed_bytes;

/// A compaction pauses after this many keys, which is a few milliseconds of work.
const KEYS: u32 = 4_096;
/// It asks for the prefix of each key twice: for the Bloom filter, and for the table's least suffix.
const CALLS: u32 = 2 * KEYS;
/// The longest pause. The time since the one before may have been spent between two compactions.
const LONGEST_PAUSE: Duration = Duration::from_millis(50);
/// Compactions work for at least this share of the time.
const LEAST_SHARE: f64 = 0.25;
/// They no longer pause if the bytes that wait to be compacted would fill this many tables.
const BACKLOG_TABLES: u64 = 128;
/// The same goes for this many files in the youngest level, well before writers are slowed down.
const BACKLOG_FILES: u64 = MERGED_FILES + SPARE_FILES / 2;
/// A database below this size, in tables, is compacted at full speed. Pauses keep about four tables of replaced data on
/// the disk, which should stay a small part of it.
const SMALL_TABLES: u64 = 40;
/// With fewer changes and reads than this since the last look, there are no clients to pause for. Those of sweeps and
/// snapshots count too.
const BUSY_OPERATIONS: u64 = 100;
/// How long a share is valid. The next look can be late, because its thread also waits for flushes.
const VALID: Duration = Duration::from_secs(3);

/// The callback has no state of its own. Besides, the threads belong to the process, and not to a database.
static PACE: Mutex<Pace> = Mutex::new(Pace { share: None, waiters: 0 });

thread_local! {
    /// The prefixes that this thread has asked for since its last pause.
    static SEEN: Cell<u32> = const { Cell::new(0) };
    /// When that pause ended.
    static RESUMED: Cell<Option<Instant>> = const { Cell::new(None) };
    static IS_COMPACTING: bool =
        fs::read("/proc/thread-self/comm").is_ok_and(|name| name == b"rocksdb:low\n");
}

#[derive(Clone, Copy)]
struct Pace {
    /// The share of the time in which compactions work, and when it expires.
    share: Option<(f64, Instant)>,
    /// The number of threads that wait for a compaction.
    waiters: usize,
}

impl Pace {
    fn lock() -> MutexGuard<'static, Self> {
        PACE.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn pause(self, now: Instant, worked: Duration) -> Duration {
        let share = self.share.filter(|(_, expires)| now < *expires && self.waiters == 0);
        share.map_or(Duration::ZERO, |(share, _)| worked.mul_f64(1.0 / share - 1.0).min(LONGEST_PAUSE))
    }

    /// Pauses this thread for the work since its last pause.
    fn keep(self, now: Instant) {
        thread::sleep(self.pause(now, now.duration_since(RESUMED.get().unwrap_or(now))));
        RESUMED.set(Some(Instant::now()));
    }
}

/// Counts a key whose prefix RocksDB asks for, and pauses now and then if that is for a compaction.
pub(super) fn count_key() {
    SEEN.set((SEEN.get() + 1) % CALLS);
    if SEEN.get() == 0 && IS_COMPACTING.with(|is| *is) {
        let pace = *Pace::lock();
        pace.keep(Instant::now());
    }
}

/// Lets no compaction pause while this thread `waits` for one, which may have to wait for others.
pub(super) fn at_full_speed(waits: impl FnOnce()) {
    Pace::lock().waiters += 1;
    waits();
    Pace::lock().waiters -= 1;
}

/// Sets the pace of compactions.
pub(super) struct Pacing {
    pieces: Pieces,
    /// Space is short if less than about this much is free.
    reserve: u64,
}

impl Pacing {
    pub(super) fn new(pieces: Pieces, reserve: u64) -> Self {
        Self { pieces, reserve }
    }

    /// Must be called about once a second, with the number of changes and reads since the last call.
    pub(super) fn look(
        &self,
        database: &Database,
        now: Instant,
        free: u64,
        scale: f64,
        operations: u64,
    ) -> Result<(), Cause> {
        let (tables, table_bytes) = (database.tables()?, self.pieces.table() as u64);
        let spare = free.saturating_sub(needed_bytes(self.pieces, &tables));
        let load = Load {
            operations,
            youngest_files: database.property("rocksdb.num-files-at-level0")?,
            backlog_tables: database.property("rocksdb.estimate-pending-compaction-bytes")? / table_bytes,
            scale,
            size_tables: tables.bytes() / table_bytes,
            is_short: is_short(spare, self.reserve),
        };
        Pace::lock().share = Some((load.share(), now + VALID));
        Ok(())
    }
}

/// What decides how much of the time compactions work.
#[derive(Clone, Copy)]
struct Load {
    operations: u64,
    youngest_files: u64,
    backlog_tables: u64,
    /// How far the young levels have [grown](super::growth). Their usual backlog grows with them.
    scale: f64,
    size_tables: u64,
    /// Whether the disk is short of space.
    is_short: bool,
}

impl Load {
    /// The share grows with the backlog, so it settles where compactions just keep up.
    fn share(self) -> f64 {
        if self.is_short || self.size_tables < SMALL_TABLES || self.operations < BUSY_OPERATIONS {
            return 1.0;
        }
        let youngest =
            self.youngest_files.saturating_sub(MERGED_FILES) as f64 / (BACKLOG_FILES - MERGED_FILES) as f64;
        let backlog = self.backlog_tables as f64 / self.scale / BACKLOG_TABLES as f64;
        youngest.max(backlog).clamp(LEAST_SHARE, 1.0)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use keys::Timestamp;
    use rocksdb::WriteBatch;
    use storage::engine::{Engine, Span};
    use storage::key::version;
    use tempfile::TempDir;

    use super::*;
    use crate::pieces::congestion_percent;
    use crate::{EngineSettings, RocksEngine};

    const BUSY: Load = Load {
        operations: 10_000,
        youngest_files: 0,
        backlog_tables: 0,
        scale: 1.0,
        size_tables: 1_000,
        is_short: false,
    };

    #[test]
    fn compactions_speed_up_with_their_backlog() {
        let shares = [0, 64, 128, 1_000].map(|backlog_tables| Load { backlog_tables, ..BUSY }.share());
        assert_eq!(shares, [LEAST_SHARE, 0.5, 1.0, 1.0]);
        assert_eq!(Load { backlog_tables: 128, scale: 2.0, ..BUSY }.share(), 0.5);
    }

    #[test]
    fn compactions_do_not_pause_if_that_helps_no_client() {
        let youngest_files = (0..).find(|files| congestion_percent(files + 1) > 0).unwrap();
        assert_eq!(
            [Load { youngest_files, ..BUSY }, Load { operations: 5, ..BUSY }].map(Load::share),
            [1.0; 2]
        );
    }

    #[test]
    fn compactions_pause_for_readers_too() {
        let folder = TempDir::new().unwrap();
        let settings =
            EngineSettings { memtable_bytes: 2 << 20, table_bytes: 2 << 20, ..EngineSettings::default() };
        let engine = RocksEngine::open(folder.path(), &settings).unwrap();
        let mut value = vec![0; 3 << 10];
        let mut entries = (0..SMALL_TABLES << 10).map(|key| {
            rand::fill(&mut value[..]);
            Ok((key.to_be_bytes().to_vec().into(), value.clone().into()))
        });
        engine.ingest(&[Span { start: vec![0], end: vec![1] }], &mut entries).unwrap();
        engine.keep_up().unwrap();
        let share_after = |reads| {
            (0..reads).for_each(|_| drop(engine.view()));
            engine.keep_up().unwrap();
            Pace::lock().share.unwrap().0
        };
        assert_eq!([BUSY_OPERATIONS, 5].map(share_after), [LEAST_SHARE, 1.0]);
    }

    #[test]
    fn compactions_do_not_pause_if_the_space_that_they_free_matters() {
        assert_eq!(
            [Load { is_short: true, ..BUSY }, Load { size_tables: 30, ..BUSY }].map(Load::share),
            [1.0; 2]
        );
    }

    #[test]
    fn a_pause_follows_the_work_unless_the_share_is_old_or_somebody_waits() {
        let (now, millis) = (Instant::now(), Duration::from_millis);
        let pace = Pace { share: Some((0.25, now + VALID)), waiters: 0 };
        assert_eq!(pace.pause(now, millis(4)), millis(12));
        assert_eq!(pace.pause(now, millis(60_000)), LONGEST_PAUSE);
        assert_eq!(pace.pause(now + VALID, millis(4)), Duration::ZERO);
        assert_eq!(Pace { waiters: 1, ..pace }.pause(now, millis(4)), Duration::ZERO);
    }

    #[test]
    fn a_thread_sleeps_for_the_work_since_its_last_pause() {
        let (begun, worked) = (Instant::now(), Duration::from_millis(10));
        RESUMED.set(Some(begun));
        Pace { share: Some((0.25, begun + VALID)), waiters: 0 }.keep(begun + worked);
        assert!(RESUMED.get() >= Some(begun + 3 * worked));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn only_compactions_pause() {
        let folder = TempDir::new().unwrap();
        let options = EngineSettings::default().options().unwrap();
        let Database { db, .. } = &Database::open_idle(folder.path(), options).unwrap();
        // Whoever wants to pause gets stuck.
        let pace = Pace::lock();
        for at in [1, 2] {
            let mut batch = WriteBatch::default();
            (0..4 * KEYS).for_each(|key| batch.put(version(&key.to_be_bytes(), Timestamp(at)), []));
            db.write(batch).unwrap();
            db.flush().unwrap();
        }
        let (done, compacted) = mpsc::channel();
        thread::scope(|scope| {
            scope.spawn(|| {
                db.compact_range(None::<&[u8]>, None::<&[u8]>);
                done.send(()).unwrap();
            });
            let early = compacted.recv_timeout(Duration::from_millis(500));
            drop(pace);
            assert!(early.is_err(), "the compaction has not paused");
        });
    }
}
