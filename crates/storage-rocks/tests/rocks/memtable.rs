//! A database whose memtables have the B+ tree gives the same answers as one with RocksDB's skip list.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rocksdb::{DB, DBRawIterator, Options};
use tempfile::TempDir;

const ROUNDS: usize = 12;
const WRITES: usize = 1_500;
const MOVES: usize = 1_500;

fn open(has_tree: bool) -> (DB, TempDir) {
    let (folder, mut options) = (TempDir::new().unwrap(), Options::default());
    options.create_if_missing(true);
    if has_tree {
        rocksdb_ext::memtable::install(&mut options);
    }
    (DB::open(&options, folder.path()).unwrap(), folder)
}

/// Returns keys that often repeat. RocksDB stores their lengths in one to three bytes.
fn key(rng: &mut StdRng) -> Vec<u8> {
    let shared = if rng.random_ratio(1, 100) { 16_374 } else { [0, 0, 7, 118][rng.random_range(0..4)] };
    let rest = (0..rng.random_range(0..5)).map(|_| [0, 1, b'k', 255][rng.random_range(0..4)]);
    std::iter::repeat_n(b'k', shared).chain(rest).collect()
}

fn write(databases: [&DB; 2], rng: &mut StdRng) {
    let (key, value) = (key(rng), rng.random_bool(0.7).then(|| rng.random::<[u8; 8]>()));
    for database in databases {
        value.map_or_else(|| database.delete(&key), |value| database.put(&key, value)).unwrap();
    }
}

fn go(iterator: &mut DBRawIterator<'_>, how: u8, key: &[u8]) {
    match how {
        0 => iterator.seek_to_first(),
        1 => iterator.seek_to_last(),
        2 => iterator.seek_for_prev(key),
        3..12 if iterator.valid() => iterator.next(),
        12..20 if iterator.valid() => iterator.prev(),
        _ => iterator.seek(key),
    }
    iterator.status().unwrap();
}

#[test]
fn snapshots_show_the_same_while_writes_and_flushes_go_on() {
    let ((tree, _folder), (list, _other), mut rng) = (open(true), open(false), StdRng::seed_from_u64(0));
    let databases = [&tree, &list];
    for round in 0..ROUNDS {
        (0..WRITES).for_each(|_| write(databases, &mut rng));
        let snapshots = databases.map(DB::snapshot);
        let mut iterators = snapshots.each_ref().map(|snapshot| snapshot.raw_iterator());
        for step in 0..MOVES {
            write(databases, &mut rng);
            if round % 4 == 3 && step == MOVES / 2 {
                databases.iter().for_each(|database| database.flush().unwrap());
            }
            let (how, key) = (rng.random_range(0..22), key(&mut rng));
            iterators.iter_mut().for_each(|iterator| go(iterator, how, &key));
            assert_eq!(iterators[0].item(), iterators[1].item(), "round {round}, step {step}");
            assert_eq!(snapshots[0].get(&key), snapshots[1].get(&key), "round {round}, step {step}");
            assert_eq!(tree.get(&key), list.get(&key), "round {round}, step {step}");
        }
    }
}

#[test]
fn the_tree_counts_towards_the_size_of_a_memtable() {
    const ENTRIES: u32 = 100_000;
    let (tree, _folder) = open(true);
    (0..ENTRIES).for_each(|number| tree.put(number.to_be_bytes(), []).unwrap());
    let bytes = tree.property_int_value("rocksdb.cur-size-active-mem-table").unwrap().unwrap();
    // An entry takes 16 bytes in the arena, and at least 16 in the tree.
    assert!(bytes >= u64::from(ENTRIES) * 32, "{bytes}");
}
