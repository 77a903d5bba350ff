//! Compares lookups with a map, in a database with tiny tables and many levels.

use std::collections::BTreeMap;
use std::path::Path;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DB, DBCompressionType, Options, SliceTransform, Snapshot,
    SstFileWriter, WaitForCompactOptions, WriteBatch, WriteOptions,
};
use rocksdb_ext::point_lookup;
use rocksdb_ext::point_lookup::mutant::{Mutant, Planted};
use tempfile::TempDir;

const SEEDS: u64 = 8;
const STEPS: usize = 120;
const PREFIXES: u8 = 24;
/// Values from this size on are stored in separate files.
const LARGE_VALUE: usize = 100;
/// The least size that RocksDB accepts.
const MEMTABLE: usize = 64 << 10;

/// A prefix of one byte, and a suffix of two.
type Key = [u8; 3];
type Model = BTreeMap<Key, Vec<u8>>;

fn key(prefix: u8, version: u16) -> Key {
    let [high, low] = (!version).to_be_bytes();
    [prefix, high, low]
}

fn options(is_partitioned: bool, cache: &Cache) -> Options {
    let (mut options, mut tables) = (Options::default(), BlockBasedOptions::default());
    tables.set_block_cache(cache);
    tables.set_block_size(128);
    tables.set_bloom_filter(10.0, false);
    if is_partitioned {
        tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
        tables.set_partition_filters(true);
        tables.set_metadata_block_size(64);
    }
    options.set_block_based_table_factory(&tables);
    options.create_if_missing(true);
    options.set_compression_type(DBCompressionType::None);
    options.set_write_buffer_size(MEMTABLE);
    // Full memtables wait for each other.
    options.set_min_write_buffer_number_to_merge(3);
    options.set_max_write_buffer_number(8);
    options.set_memtable_prefix_bloom_ratio(0.02);
    options.set_target_file_size_base(3 << 10);
    options.set_max_bytes_for_level_base(8 << 10);
    options.set_max_bytes_for_level_multiplier(2.0);
    options.set_enable_blob_files(true);
    options.set_min_blob_size(LARGE_VALUE as u64);
    options
}

fn prefixes() -> SliceTransform {
    SliceTransform::create("first byte", |key| &key[..1], None)
}

fn with_lookups(mut options: Options) -> Options {
    point_lookup::install(&mut options, prefixes());
    options
}

/// Returns `None` if the lookup is left to an iterator.
fn seek(db: &DB, snapshot: &Snapshot<'_>, key: Key) -> Option<Option<(Vec<u8>, Vec<u8>)>> {
    point_lookup::seek(db, snapshot, &key, |key, value| (key.to_vec(), value.to_vec())).ok()
}

fn ingest(db: &DB, options: &Options, file: &Path, entries: &Model) {
    let mut table = SstFileWriter::create(options);
    table.open(file).unwrap();
    entries.iter().for_each(|(key, value)| table.put(key, value).unwrap());
    table.finish().unwrap();
    db.flush().unwrap();
    db.ingest_external_file(vec![file]).unwrap();
}

/// Makes the same random changes to a database and to its model.
struct Writer {
    random: StdRng,
    model: Model,
    /// The newest version so far.
    clock: u16,
}

impl Writer {
    fn prefix(&mut self) -> u8 {
        // A few have so many versions that they fill several tables.
        let prefixes = if self.random.random() { 3 } else { PREFIXES };
        2 * self.random.random_range(0..prefixes)
    }

    fn any_key(&mut self) -> Key {
        key(self.prefix(), self.random.random_range(0..=self.clock))
    }

    fn value(&mut self) -> Vec<u8> {
        (0..self.random.random_range(0..LARGE_VALUE + 20)).map(|_| self.random.random()).collect()
    }

    fn put(&mut self, batch: &mut WriteBatch, key: Key) {
        let value = self.value();
        batch.put(key, &value);
        self.model.insert(key, value);
    }

    fn put_new(&mut self, batch: &mut WriteBatch, count: usize) {
        for _ in 0..count {
            self.clock += 1;
            let key = key(self.prefix(), self.clock);
            self.put(batch, key);
        }
    }

    fn put_old(&mut self, batch: &mut WriteBatch, count: usize) {
        for _ in 0..count {
            let key = self.any_key();
            self.put(batch, key);
        }
    }

    fn ingest(&mut self, db: &DB, options: &Options, file: &Path) {
        let entries: Model = (0..5).map(|_| (self.any_key(), self.value())).collect();
        ingest(db, options, file, &entries);
        self.model.extend(entries);
    }

    fn step(&mut self, db: &DB, options: &Options, folder: &Path) {
        let (mut batch, mut flushes) = (WriteBatch::default(), false);
        match self.random.random_range(0..40) {
            0..14 => self.put_new(&mut batch, 25),
            14..22 => {
                for _ in 0..4 {
                    let from = self.any_key();
                    if let Some(key) = self.model.range(from..).next().map(|(key, _)| *key) {
                        batch.delete(key);
                        self.model.remove(&key);
                    }
                }
            }
            22..24 => {
                let (start, [_, high, low]) = (self.any_key(), self.any_key());
                let end = [start[0] + self.random.random_range(0..5), high, low].max(start);
                batch.delete_range(start, end);
                self.model.retain(|key, _| !(start..end).contains(key));
            }
            // Versions may only be out of order once they are in tables.
            24..27 => {
                self.put_old(&mut batch, 10);
                flushes = true;
            }
            27..29 => self.ingest(db, options, &folder.join("ingested")),
            // Fills the memtable.
            29..36 => batch.put(key(u8::MAX, 0), vec![0; 2 * MEMTABLE]),
            _ => flushes = true,
        }
        let mut unlogged = WriteOptions::default();
        unlogged.disable_wal(true);
        db.write_opt(batch, &unlogged).unwrap();
        if flushes {
            db.flush().unwrap();
        }
    }
}

/// Makes random changes, and after each one tries the same lookups with every mutant in `tallies`.
fn compare(seed: u64, tallies: &mut BTreeMap<Option<Mutant>, Tally>) {
    let (folder, cache) = (TempDir::new().unwrap(), Cache::new_lru_cache(1 << 20));
    let path = folder.path().join("db");
    let mut writer = Writer { random: StdRng::seed_from_u64(seed), model: Model::new(), clock: 0 };

    // The first table has a filter of whole keys. The second has one of prefixes, but no least suffix.
    let mut options = options(seed % 2 == 1, &cache);
    for _ in 0..2 {
        let (db, mut batch) = (DB::open(&options, &path).unwrap(), WriteBatch::default());
        writer.put_new(&mut batch, 100);
        db.write(batch).and_then(|()| db.flush()).unwrap();
        options.set_prefix_extractor(prefixes());
    }

    let options = with_lookups(options);
    let (db, mut snapshots) = (DB::open(&options, &path).unwrap(), Vec::new());
    let mut batch = WriteBatch::default();
    writer.put_old(&mut batch, 50);
    db.write(batch).and_then(|()| db.flush()).unwrap();
    for step in 0..STEPS {
        writer.step(&db, &options, folder.path());
        // With other seeds, lookups run beside flushes and compactions.
        if seed % 4 < 2 {
            db.wait_for_compact(&WaitForCompactOptions::default()).unwrap();
        }
        snapshots.push((db.snapshot(), writer.model.clone()));
        if snapshots.len() > 3 {
            snapshots.remove(writer.random.random_range(0..3));
        }
        for (snapshot, model) in &snapshots {
            for _ in 0..40 {
                let [prefix, high, low] = writer.any_key();
                let wanted = match writer.random.random_range(0..8) {
                    0 => [prefix + 1, high, low],
                    1..4 => key(prefix, u16::MAX),
                    _ => [prefix, high, low],
                };
                let next = model.range(wanted..).next().filter(|(key, _)| key[0] == wanted[0]);
                let expected = next.map(|(key, value)| (key.to_vec(), value.clone()));
                for (mutant, tally) in &mut *tallies {
                    let _planted = Planted::new(*mutant);
                    match seek(&db, snapshot, wanted) {
                        None => tally.undecided += 1,
                        Some(found) if found == expected => tally.right += 1,
                        Some(found) => {
                            assert!(mutant.is_some(), "seed {seed}, step {step}: {wanted:?} found {found:?}");
                            tally.wrong += 1;
                        }
                    }
                }
            }
        }
    }
}

#[derive(Default, Debug)]
struct Tally {
    right: usize,
    wrong: usize,
    undecided: usize,
}

#[test]
fn lookups_agree_with_a_map_unless_a_bug_is_planted() {
    let mutants = Mutant::ALL.iter().copied().map(Some).chain([None]);
    let mut tallies = mutants.map(|mutant| (mutant, Tally::default())).collect();
    (0..SEEDS).for_each(|seed| compare(seed, &mut tallies));
    tallies.iter().for_each(|(mutant, tally)| println!("{mutant:?}: {tally:?}"));
    let Tally { right, undecided, .. } = tallies[&None];
    assert!(right > 5 * undecided, "an iterator should be the exception");
    for mutant in Mutant::ALL {
        assert!(tallies[&Some(*mutant)].wrong > 0, "{mutant:?} was not caught");
    }
}

#[test]
fn a_lookup_reads_only_the_table_with_the_newest_version() {
    let (folder, cache) = (TempDir::new().unwrap(), Cache::new_lru_cache(1 << 20));
    let mut options = with_lookups(options(false, &cache));
    options.set_disable_auto_compactions(true);
    let db = DB::open(&options, folder.path()).unwrap();
    for version in 1..=5 {
        db.put(key(7, version), [0; LARGE_VALUE - 1]).and_then(|()| db.flush()).unwrap();
    }
    let read = |version| {
        let before = cache.get_usage();
        let found = seek(&db, &db.snapshot(), key(7, version)).flatten();
        assert_eq!(found.map(|(key, _)| key), Some(key(7, version).to_vec()));
        cache.get_usage() - before
    };
    // Each reads one block of the same size.
    let [newest, oldest] = [5, 1].map(read);
    assert!(newest > 0 && oldest > newest / 2 && newest > oldest / 2, "{newest} and {oldest} bytes");
}

#[test]
fn only_keys_in_a_removed_span_need_an_iterator() {
    let (folder, cache) = (TempDir::new().unwrap(), Cache::new_lru_cache(1 << 20));
    let (db, mut batch) =
        (DB::open(&with_lookups(options(false, &cache)), folder.path()).unwrap(), WriteBatch::default());
    (1..=4).for_each(|prefix| batch.put(key(prefix, 1), "value"));
    db.write(batch).unwrap();
    // This keeps what is removed.
    let (_before, mut batch) = (db.snapshot(), WriteBatch::default());
    batch.delete_range([2], [3]);
    batch.delete(key(4, 1));
    db.write(batch).unwrap();
    for _ in ["memtable", "table"] {
        let found =
            [1, 2, 3, 4].map(|prefix| seek(&db, &db.snapshot(), key(prefix, 9)).map(|found| found.is_some()));
        assert_eq!(found, [Some(true), None, Some(true), Some(false)]);
        db.flush().unwrap();
    }
}

#[test]
fn a_span_that_is_filled_again_needs_no_iterator() {
    let (folder, cache) = (TempDir::new().unwrap(), Cache::new_lru_cache(1 << 20));
    let options = with_lookups(options(false, &cache));
    let db = DB::open(&options, folder.path().join("db")).unwrap();
    db.put(key(1, 1), "old").unwrap();
    // This keeps what is removed.
    let (_before, mut batch) = (db.snapshot(), WriteBatch::default());
    batch.delete_range([1], [3]);
    batch.put(key(1, 1), "put");
    db.write(batch).unwrap();
    let expect = |value: &str| {
        let found = [1, 2].map(|prefix| seek(&db, &db.snapshot(), key(prefix, 9)));
        assert_eq!(found, [Some(Some((key(1, 1).into(), value.into()))), Some(None)]);
    };
    expect("put");
    db.flush().unwrap();
    expect("put");
    ingest(&db, &options, &folder.path().join("ingested"), &[(key(1, 1), "ingested".into())].into());
    expect("ingested");
}

#[test]
fn a_lookup_can_run_inside_another() {
    let (folder, cache) = (TempDir::new().unwrap(), Cache::new_lru_cache(1 << 20));
    let db = DB::open(&with_lookups(options(false, &cache)), folder.path()).unwrap();
    db.put(key(7, 1), "value").unwrap();
    let snapshot = db.snapshot();
    let values = point_lookup::seek(&db, &snapshot, &key(7, 9), |_, outer| {
        // The outer lookup still has the memtable.
        db.flush().unwrap();
        (seek(&db, &snapshot, key(7, 9)).flatten().map(|(_, inner)| inner), outer.to_vec())
    });
    assert_eq!(values.ok().flatten(), Some((Some("value".into()), "value".into())));
}
