//! Generates operations on random keys. Every system gets the same key space and the same operations.

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Bytes, BytesMut};
use clap::ValueEnum;
use rand::rngs::SmallRng;
use rand::{Rng, RngExt, SeedableRng};
use serde::Serialize;

use crate::bank::{Balance, Transfer};
use crate::journal::Journal;

/// Rows per scan.
pub const SCAN_ROWS: u32 = 100;
/// The maximum number of keys whose versions are remembered, for conditional writes.
const MAX_VERSIONS: usize = 1 << 24;

/// A mix of operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// Writes to random keys.
    Put,
    /// Writes to a single key.
    PutHot,
    /// Linearizable reads of random keys.
    Get,
    /// The same, but they ask for the timestamp of the state that they read.
    GetTimestamp,
    /// Linearizable reads of keys that do not exist, between those that do.
    GetAbsent,
    /// Linearizable scans of 100 rows, starting at a random key.
    Scan,
    /// Writes to random keys, on condition that the version is still the last one seen.
    Cas,
    /// 95 % reads, 5 % writes.
    Mix95,
    /// Half reads, half writes.
    Mix50,
}

/// A request.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Sets a key.
    Put(Bytes, Bytes),
    /// Sets several keys atomically.
    PutMany(Vec<(Bytes, Bytes)>),
    /// Reads a key.
    Get(Bytes),
    /// Reads a key, and asks for the timestamp of the state.
    GetTimestamp(Bytes),
    /// Reads up to the given number of rows, starting at a key.
    Scan(Bytes, u32),
    /// Sets a key if it has the given version.
    Cas(Bytes, Bytes, u64),
    /// Reads an account at a snapshot, or at a new one.
    Balance(Bytes, Option<u64>),
    /// Sets two accounts if they have not changed since they were read.
    Commit(Box<Transfer>),
    /// Renews the lease that a key has under the given version.
    KeepAlive(Bytes, u64),
}

/// The answer to a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The write was executed and created this version.
    Written(u64),
    /// The number of rows that were read.
    Rows(usize),
    /// The condition did not hold because the key has this version.
    Other(u64),
    /// What an account holds.
    Balance(Balance),
    /// An account has changed since it was read.
    Conflict,
    /// Whether a lease was renewed.
    Alive(bool),
}

/// The key space of a system, with the last version seen of each key.
#[derive(Debug)]
pub struct Keys {
    count: usize,
    /// Of the first [`MAX_VERSIONS`] keys.
    versions: Vec<AtomicU64>,
    ranges: usize,
    /// The writes to these keys.
    pub journal: Journal,
}

impl Keys {
    /// Creates a space of `count` keys that have not been written yet.
    #[must_use]
    pub fn new(count: usize) -> Self {
        let versions = (0..count.min(MAX_VERSIONS)).map(|_| AtomicU64::new(0)).collect();
        Keys { count, versions, ranges: 1, journal: Journal::default() }
    }

    /// Divides the keys into ranges of equal size, with at least one key each.
    #[must_use]
    pub fn in_ranges(self, ranges: usize) -> Self {
        Keys { ranges: ranges.min(self.count()).max(1), ..self }
    }

    /// Returns the number of ranges.
    #[must_use]
    pub fn ranges(&self) -> usize {
        self.ranges
    }

    /// Returns the position of the range that has the key with this number.
    #[must_use]
    pub fn range_of(&self, number: usize) -> usize {
        number * self.ranges / self.count().max(1)
    }

    /// Returns the number of the first key of the range at this position.
    #[must_use]
    pub fn start_of(&self, range: usize) -> usize {
        (range * self.count()).div_ceil(self.ranges)
    }

    /// Returns how many keys sort before `bound`, which need not be one of them.
    #[must_use]
    pub fn below(&self, bound: &[u8]) -> usize {
        let (mut low, mut high) = (0, self.count);
        while low < high {
            let middle = low.midpoint(high);
            (low, high) = if key(middle) < bound { (middle + 1, high) } else { (low, middle) };
        }
        low
    }

    /// Returns the number of keys.
    #[must_use]
    pub fn count(&self) -> usize {
        self.count
    }

    /// Remembers the version of a key, unless a newer one was seen before.
    pub fn saw(&self, number: usize, version: u64) {
        if let Some(known) = self.versions.get(number) {
            known.fetch_max(version, Ordering::Relaxed);
        }
    }

    fn version(&self, number: usize) -> u64 {
        self.versions.get(number).map_or(0, |known| known.load(Ordering::Relaxed))
    }
}

/// Returns the key with this number. Keys have 16 bytes and sort like their numbers.
#[must_use]
pub fn key(number: usize) -> Bytes {
    let mut name = [b'0'; 16];
    name[..4].copy_from_slice(b"key-");
    let mut rest = number;
    for digit in name[4..].iter_mut().rev() {
        *digit = b'0' + u8::try_from(rest % 10).unwrap_or(0);
        rest /= 10;
    }
    Bytes::copy_from_slice(&name)
}

/// Returns the number of a key that [`key`] has made.
#[must_use]
pub fn number(key: &[u8]) -> Option<usize> {
    str::from_utf8(key.strip_prefix(b"key-")?).ok()?.parse().ok()
}

/// A source of values, each of which is a slice of one random block. Values differ, do not compress, and need no copy.
/// The block is large, because values that overlap compress if they are stored next to each other.
#[derive(Clone, Debug)]
pub struct Values {
    pool: Bytes,
    bytes: usize,
}

/// Number of offsets in the block at which a value can start.
const WINDOWS: usize = 16 << 20;

impl Values {
    /// Creates a source of values of `bytes` random bytes.
    #[must_use]
    pub fn new(bytes: usize, seed: u64) -> Self {
        let mut pool = BytesMut::zeroed(bytes + WINDOWS);
        SmallRng::seed_from_u64(seed).fill_bytes(&mut pool);
        Values { pool: pool.freeze(), bytes }
    }
}

/// Generates the operations of a client.
#[derive(Debug)]
pub struct Source {
    workload: Workload,
    random: SmallRng,
    values: Values,
}

impl Source {
    /// Creates a generator for `workload` that takes its values from `values`.
    #[must_use]
    pub fn new(workload: Workload, values: Values, seed: u64) -> Self {
        Source { workload, random: SmallRng::seed_from_u64(seed), values }
    }

    /// Returns a random number below `count`.
    pub fn below(&mut self, count: usize) -> usize {
        self.random.random_range(0..count.max(1))
    }

    /// Returns the next operation and the number of its key.
    pub fn next(&mut self, keys: &Keys) -> (usize, Operation) {
        let number = match self.workload {
            Workload::PutHot => 0,
            Workload::Scan => self.below(keys.count().saturating_sub(SCAN_ROWS as usize)),
            _ => self.below(keys.count()),
        };
        let operation = match self.workload {
            Workload::Put | Workload::PutHot => Operation::Put(key(number), self.value()),
            Workload::Get => Operation::Get(key(number)),
            Workload::GetAbsent => Operation::Get([&key(number)[..], b"+"].concat().into()),
            Workload::GetTimestamp => Operation::GetTimestamp(key(number)),
            Workload::Scan => {
                // A page ends with its range.
                let left = keys.start_of(keys.range_of(number) + 1) - number;
                Operation::Scan(key(number), SCAN_ROWS.min(u32::try_from(left).unwrap_or(u32::MAX)))
            }
            Workload::Cas => Operation::Cas(key(number), self.value(), keys.version(number)),
            Workload::Mix95 => self.mixed(number, 95),
            Workload::Mix50 => self.mixed(number, 50),
        };
        (number, operation)
    }

    /// Returns one operation that writes the keys with these numbers.
    pub fn many(&mut self, numbers: impl Iterator<Item = usize>) -> Operation {
        Operation::PutMany(numbers.map(|number| (key(number), self.value())).collect())
    }

    fn mixed(&mut self, number: usize, reads_percent: u32) -> Operation {
        if self.random.random_range(0..100) < reads_percent {
            Operation::Get(key(number))
        } else {
            Operation::Put(key(number), self.value())
        }
    }

    fn value(&mut self) -> Bytes {
        let start = self.below(WINDOWS);
        self.values.pool.slice(start..start + self.values.bytes)
    }
}

/// Returns the end of the key space (exclusive).
#[must_use]
pub fn end() -> Bytes {
    Bytes::from_static(b"key.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bound_divides_the_keys() {
        let bounds: [&[u8]; 5] = [b"", &key(42), b"key-00000000005", b"key-000000000042+", &end()];
        assert_eq!(bounds.map(|bound| Keys::new(100).below(bound)), [0, 42, 50, 43, 100]);
    }

    #[test]
    fn keys_sort_like_their_numbers_and_before_the_end() {
        assert_eq!(key(42), Bytes::from_static(b"key-000000000042"));
        assert_eq!((number(&key(42)), number(&end())), (Some(42), None));
        assert!(key(9) < key(10) && key(99_999) < key(100_000) && key(usize::MAX) < end());
    }

    #[test]
    fn every_key_lies_within_the_bounds_of_its_range() {
        for ranges in [1, 7, 64, 100, 500] {
            let keys = Keys::new(100).in_ranges(ranges);
            for number in 0..100 {
                let range = keys.range_of(number);
                assert!((keys.start_of(range)..keys.start_of(range + 1)).contains(&number));
            }
            assert_eq!(keys.range_of(99), ranges.min(100) - 1);
        }
    }

    #[test]
    fn mixed_workloads_have_the_right_share_of_reads() {
        let keys = Keys::new(1000);
        for (workload, share) in [(Workload::Mix95, 0.95), (Workload::Mix50, 0.5)] {
            let mut source = Source::new(workload, Values::new(16, 1), 1);
            let reads = (0..20_000).filter(|_| matches!(source.next(&keys).1, Operation::Get(_))).count();
            assert!((reads as f64 / 20_000.0 - share).abs() < 0.02, "{workload:?}: {reads}");
        }
    }

    #[test]
    fn conditions_use_the_last_seen_version() {
        let keys = Keys::new(1);
        keys.saw(0, 7);
        keys.saw(0, 5);
        let mut source = Source::new(Workload::Cas, Values::new(300, 1), 1);
        let (_, Operation::Cas(_, value, version)) = source.next(&keys) else {
            panic!("not a conditional write")
        };
        assert_eq!((value.len(), version), (300, 7));
    }

    #[test]
    fn scans_start_early_enough_to_find_all_their_rows() {
        let keys = Keys::new(150);
        let mut source = Source::new(Workload::Scan, Values::new(16, 1), 1);
        assert!((0..1000).all(|_| source.next(&keys).0 < 50));
    }

    #[test]
    fn neighbouring_values_hardly_ever_overlap() {
        let mut source = Source::new(Workload::Put, Values::new(4096, 1), 1);
        let starts: Vec<_> = (0..1000).map(|_| source.value().as_ptr() as usize).collect();
        let overlap = |pair: &&[usize]| pair[0].abs_diff(pair[1]) < 4096;
        assert!(starts.windows(2).filter(overlap).count() < 10);
    }

    #[test]
    fn the_hot_workload_writes_different_values_to_one_key() {
        let keys = Keys::new(1000);
        let mut source = Source::new(Workload::PutHot, Values::new(64, 1), 1);
        let mut next = || match source.next(&keys).1 {
            Operation::Put(key, value) => (key, value),
            other => panic!("{other:?}"),
        };
        let (first, second) = (next(), next());
        assert_eq!(first.0, second.0);
        assert_ne!(first.1, second.1);
    }
}
