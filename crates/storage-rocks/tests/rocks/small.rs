//! Fills a small disk up to its reserve, again and again. RocksDB's background work must always have room.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use storage::engine::{Batch, Engine, View};
use storage_rocks::disk::free_bytes;
use storage_rocks::{EngineSettings, Pieces, RocksEngine};

use crate::rocks::files::Rng;
use crate::rocks::full::Disk;

pub const DISK: u64 = 224 << 20;
const MEMTABLE: usize = 2 << 20;
const TABLE: usize = 2 << 20;
/// The size of writes that are accepted before the lack of space is noticed.
const IN_FLIGHT: usize = 4 << 20;
/// An hour of clients that write 1 MiB/s.
const WORK: u64 = 3_600 << 20;
/// How long removals may take to free space.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the reserve of a node, without the part for its log.
pub fn reserve() -> u64 {
    let pieces = Pieces::new(MEMTABLE, TABLE);
    (2 * (pieces.compaction() + pieces.table()) + pieces.flush() + 2 * IN_FLIGHT) as u64
}

/// An engine, and what it should contain: for each key, the seed of its value.
struct Member {
    engine: RocksEngine,
    disk: Disk,
    rng: Rng,
    keys: Vec<Option<u64>>,
    size: usize,
    unflushed: usize,
    /// The number of bytes written so far.
    written: u64,
}

pub fn open(disk: &Disk) -> RocksEngine {
    let settings = EngineSettings {
        memtable_bytes: MEMTABLE,
        cache_bytes: 8 << 20,
        table_bytes: TABLE,
        reserve_bytes: reserve(),
        ..EngineSettings::default()
    };
    RocksEngine::open(disk.path(), &settings).expect("it should open")
}

/// Returns bytes that cannot be compressed.
pub fn value(seed: u64, size: usize) -> Vec<u8> {
    let mut rng = Rng(seed);
    let mut value: Vec<u8> = (0..size.div_ceil(8)).flat_map(|_| rng.number().to_le_bytes()).collect();
    value.truncate(size);
    value
}

/// Clients that read all the time. Files that a compaction has replaced stay on the disk while they are read, and
/// RocksDB often deletes them only after the next compaction.
struct Readers {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<()>,
}

impl Readers {
    fn begin(member: &Member) -> Self {
        let (engine, keys, stop) = (member.engine.clone(), member.keys.len(), Arc::<AtomicBool>::default());
        let stopped = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut rng = Rng(1);
            while !stopped.load(Ordering::Relaxed) {
                for _ in 0..100 {
                    engine.view().get(&rng.below(keys).to_be_bytes()).expect("the read should succeed");
                }
                // Reading part of the time is enough to meet the end of many compactions.
                thread::sleep(Duration::from_millis(3));
            }
        });
        Self { stop, thread }
    }

    fn end(self) {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().expect("the reads should succeed");
    }
}

impl Member {
    fn new(size: usize) -> Option<Self> {
        let disk = Disk::new(&format!("size={DISK}"))?;
        let (engine, rng) = (open(&disk), Rng(size as u64));
        // Twice as many keys as fit.
        let keys = vec![None; 2 * DISK as usize / size];
        Some(Self { disk, engine, rng, keys, size, unflushed: 0, written: 0 })
    }

    /// Does the regular maintenance of a node. Returns whether clients may write.
    fn look(&mut self) -> bool {
        let free = free_bytes(self.disk.path()).expect("the free space should be known");
        self.engine.keep_up().expect("the maintenance should succeed");
        let more = self.engine.gauge().look_for_space().expect("the maintenance should succeed");
        free.saturating_sub(more) > reserve()
    }

    fn write(&mut self, batch: Batch, bytes: usize) {
        self.engine.write(batch).expect("there should be room");
        self.unflushed += bytes;
        self.written += bytes as u64;
        if self.unflushed >= MEMTABLE {
            self.engine.flush().expect("there should be room");
            self.unflushed = 0;
        }
    }

    /// Writes about as much as may be in flight, to new and existing keys.
    fn put(&mut self) {
        for _ in 0..(IN_FLIGHT / self.size).max(1) {
            let (key, seed) = (self.rng.below(self.keys.len()), self.rng.number());
            let mut batch = Batch::default();
            batch.put(key.to_be_bytes().to_vec(), value(seed, self.size));
            self.write(batch, self.size);
            self.keys[key] = Some(seed);
        }
    }

    /// Deletes about one in `part` keys.
    fn delete(&mut self, part: usize) {
        for key in 0..self.keys.len() {
            if self.keys[key].is_some() && self.rng.below(part) == 0 {
                let mut batch = Batch::default();
                batch.delete(key.to_be_bytes().to_vec());
                self.write(batch, 100);
                self.keys[key] = None;
            }
        }
        self.engine.flush().expect("there should be room");
    }

    fn restarted(self) -> Self {
        let Self { disk, engine, .. } = self;
        engine.flush().expect("there should be room");
        drop(engine);
        let engine = open(&disk);
        Self { disk, engine, unflushed: 0, ..self }
    }

    fn check(&self) {
        let view = self.engine.view();
        for (key, seed) in self.keys.iter().enumerate().step_by(17) {
            let found = view.get(&key.to_be_bytes()).expect("the read should succeed");
            assert!(found.as_deref() == seed.map(|seed| value(seed, self.size)).as_deref(), "key {key}");
        }
    }
}

fn fills_again_and_again(size: usize) {
    let Some(mut member) = Member::new(size) else { return };
    let (mut round, work) = (0, if testing::at_full_length() { WORK } else { WORK / 4 });
    while member.written < work {
        let readers = Readers::begin(&member);
        while member.look() {
            member.put();
        }
        member.check();
        // Some rounds remove few keys, others many.
        member.delete(2 + 3 * (round % 2));
        let begun = Instant::now();
        while !member.look() {
            let levels = member.engine.gauge().levels();
            assert!(begun.elapsed() < TIMEOUT, "{size} bytes, round {round}: no space was freed: {levels:?}");
            thread::sleep(Duration::from_millis(20));
        }
        member.check();
        readers.end();
        member = member.restarted();
        round += 1;
    }
}

#[test]
fn small_values() {
    fills_again_and_again(1_000);
}

#[test]
fn values_just_below_the_size_for_separate_files() {
    fills_again_and_again(4_000);
}

#[test]
fn large_values() {
    fills_again_and_again(64 << 10);
}

#[test]
fn the_largest_values() {
    fills_again_and_again(1 << 20);
}
