//! Compares the tree with an ordered set of the standard library.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rocksdb_ext::btree::mutant::{Mutant, Planted};
use rocksdb_ext::btree::{Cursor, Entry, Position, Tree};

/// Enough for four levels.
const ENTRIES: u64 = 30_000;
const SHAPES: u64 = 6;

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Owned(Vec<u8>, Reverse<u64>);

impl Entry for &Owned {
    fn position(&self) -> Position<'_> {
        (&self.0, self.1)
    }
}

/// Returns the key with some number, in one of several shapes.
fn key(shape: u64, number: u64, rng: &mut StdRng) -> Vec<u8> {
    match shape % SHAPES {
        0 => number.to_be_bytes().to_vec(),
        1 => format!("/registry/pods/default/{:09}", ENTRIES - number).into_bytes(),
        // Keys that are empty, that begin with each other, and that end like the padding of a head.
        2 => (0..rng.random_range(0..20)).map(|_| [0, 0, 0, 1, 255][rng.random_range(0..5)]).collect(),
        3 => vec![b'h'; rng.random_range(9..12)],
        4 => format!("{}/{}/{}", rng.random_range(0..5), "long".repeat(10), rng.random::<u16>()).into_bytes(),
        _ => key(rng.random_range(0..SHAPES - 1), number, rng),
    }
}

fn entries(shape: u64, rng: &mut StdRng) -> Vec<Owned> {
    (0..ENTRIES).map(|number| Owned(key(shape, number, rng), Reverse(number))).collect()
}

fn scan<'a>(tree: &Tree<&'a Owned>, is_forward: bool) -> Vec<&'a Owned> {
    let (mut cursor, mut found) = (Cursor::new(tree), Vec::new());
    if is_forward {
        cursor.seek_to_first()
    } else {
        cursor.seek_to_last()
    }
    while let Some(entry) = cursor.entry().filter(|_| found.len() as u64 <= ENTRIES) {
        found.push(entry);
        if is_forward { cursor.next() } else { cursor.prev() }
    }
    if !is_forward {
        found.reverse();
    }
    found
}

fn check(seed: u64) -> Result<(), String> {
    let mut rng = StdRng::seed_from_u64(seed);
    let (entries, absent) = (entries(seed, &mut rng), entries(SHAPES - 1, &mut rng));
    let (tree, mut model) = (Tree::default(), BTreeSet::<&Owned>::new());
    let mut cursor = Cursor::new(&tree);
    for (count, entry) in entries.iter().enumerate() {
        let target = &[&entries, &absent][rng.random_range(0..2)][rng.random_range(0..=count)];
        let mut expected = if rng.random() {
            cursor.seek(target.position());
            model.range::<&Owned, _>(target..).next().copied()
        } else {
            cursor.seek_for_prev(target.position());
            model.range::<&Owned, _>(..=target).next_back().copied()
        };
        for _ in 0..4 {
            if cursor.entry() != expected {
                return Err(format!("seed {seed}: {:?} near {target:?} is not {expected:?}", cursor.entry()));
            }
            expected = if rng.random() {
                cursor.next();
                expected.and_then(|at| model.range::<&Owned, _>((Excluded(at), Unbounded)).next().copied())
            } else {
                cursor.prev();
                expected.and_then(|at| model.range::<&Owned, _>(..at).next_back().copied())
            };
        }
        tree.insert(entry);
        model.insert(entry);
    }
    let all = Vec::from_iter(model);
    if scan(&tree, true) == all && scan(&tree, false) == all {
        Ok(())
    } else {
        Err(format!("seed {seed}: a scan differs"))
    }
}

#[test]
fn the_tree_is_an_ordered_set() {
    (0..2 * SHAPES).try_for_each(check).unwrap();
}

#[test]
fn every_planted_bug_is_caught() {
    for mutant in Mutant::ALL {
        let _planted = Planted::new(Some(*mutant));
        println!("{mutant:?}: {}", (0..SHAPES).try_for_each(check).expect_err(mutant.name()));
    }
}

#[test]
fn a_scan_beside_inserts_is_in_order_and_has_all_earlier_entries() {
    let entries = entries(SHAPES - 1, &mut StdRng::seed_from_u64(0));
    let (tree, inserted) = (Tree::default(), AtomicUsize::new(0));
    let check = |is_forward| {
        let mut before = 0;
        while before < entries.len() {
            before = inserted.load(Ordering::Acquire);
            let found = scan(&tree, is_forward);
            assert!(found.is_sorted_by(|one, next| one < next));
            assert_eq!(
                found.iter().filter(|Owned(_, Reverse(number))| *number < before as u64).count(),
                before
            );
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| check(true));
        scope.spawn(|| check(false));
        for entry in &entries {
            tree.insert(entry);
            inserted.fetch_add(1, Ordering::Release);
        }
    });
}

#[test]
fn a_cursor_goes_on_after_its_leaf_was_split() {
    let entries = entries(2, &mut StdRng::seed_from_u64(0));
    let (earlier, later) = entries.split_at(1_000);
    for is_forward in [true, false] {
        let (tree, mut later, mut found) = (Tree::default(), later.iter(), Vec::new());
        earlier.iter().for_each(|entry| _ = tree.insert(entry));
        let mut cursor = Cursor::new(&tree);
        if is_forward {
            cursor.seek_to_first()
        } else {
            cursor.seek_to_last()
        }
        while let Some(entry) = cursor.entry() {
            found.push(entry);
            later.by_ref().take(50).for_each(|entry| _ = tree.insert(entry));
            if is_forward { cursor.next() } else { cursor.prev() }
        }
        assert!(found.is_sorted_by(|one, next| if is_forward { one < next } else { one > next }));
        assert_eq!(found.iter().filter(|Owned(_, Reverse(number))| *number < 1_000).count(), 1_000);
    }
}

#[test]
fn an_entry_takes_between_16_and_40_bytes() {
    for shape in 0..SHAPES {
        let (entries, tree) = (entries(shape, &mut StdRng::seed_from_u64(0)), Tree::default());
        let bytes = entries.iter().fold(0, |_, entry| tree.insert(entry));
        assert!((16..=40).contains(&(bytes / entries.len())), "shape {shape}: {bytes}");
    }
}
