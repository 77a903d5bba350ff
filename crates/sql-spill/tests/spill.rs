//! Each collection against a plain one, with limits so small that it spills all the time.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use sql_spill::{Disk, File, Limits, MemoryDisk, Position, Queue, Scratch, Sorter, Tape, Tree, Workspace};
use sql_types::{Budget, SqlState};

fn workspace(disk: impl Disk + 'static, memory: usize, limits: Limits) -> Workspace {
    Workspace { budget: Budget::new(memory), scratch: Scratch::new(disk, limits), host: None }
}

/// Runs a test with many seeds, and checks that it frees all memory and scratch space.
fn with_seeds(test: impl Fn(&mut StdRng, &Workspace)) {
    let mut written = 0;
    for seed in 0..60 {
        let random = &mut StdRng::seed_from_u64(seed);
        let limits = Limits {
            bytes: u64::MAX,
            buffer_bytes: [0, 600, 3000, usize::MAX][random.random_range(0..4)],
            block_bytes: random.random_range(1..200),
            fan_in: random.random_range(2..5),
        };
        let workspace = workspace(MemoryDisk, 64 << 20, limits);
        test(random, &workspace);
        assert_eq!((workspace.budget.used(), workspace.scratch.used()), (0, 0), "seed {seed}");
        written += workspace.scratch.written();
    }
    assert!(written > 0);
}

/// Returns one of few strings, many of which begin with others.
fn key(random: &mut StdRng) -> Bytes {
    (0..random.random_range(0..4)).map(|_| random.random_range(0..3)).collect()
}

fn value(random: &mut StdRng) -> Option<Bytes> {
    let longest = if random.random_bool(0.1) { 300 } else { 8 };
    random.random_bool(0.8).then(|| (0..random.random_range(0..longest)).map(|_| random.random()).collect())
}

#[test]
fn a_sorter_keeps_the_order_of_ties() {
    with_seeds(|random, workspace| {
        let mut entries =
            Vec::from_iter((0..random.random_range(0..150)).map(|at| (key(random), at, value(random))));
        let [sorted, searched] = [(); 2].map(|()| {
            let mut sorter = Sorter::new(workspace.clone());
            entries
                .iter()
                .for_each(|(key, stamp, value)| sorter.push(key, *stamp, value.as_deref()).unwrap());
            sorter
        });
        entries.sort_by(|a, b| a.0.cmp(&b.0));
        let mut sorted = sorted.finish().unwrap();
        for (key, stamp, value) in &entries {
            assert_eq!(sorted.key(), Some(&key[..]));
            assert_eq!(sorted.pop(), Ok(Some((*stamp, value.clone()))));
        }
        assert_eq!(sorted.pop(), Ok(None));
        let mut cursor = searched.into_run().unwrap().cursor(&workspace.budget);
        for sought in (0..30).map(|_| key(random)) {
            cursor.seek(&sought).unwrap();
            let found = cursor
                .key()
                .map(|key| (Bytes::copy_from_slice(key), cursor.stamp(), cursor.value().unwrap()));
            assert_eq!(found.as_ref(), entries.iter().find(|(key, ..)| *key >= sought));
        }
    });
}

#[test]
fn tapes_and_queues_can_be_read_while_they_grow() {
    with_seeds(|random, workspace| {
        let (mut tape, mut queue) = (Tape::new(workspace.clone()), Queue::new(workspace.clone()));
        let (mut all, mut waiting, mut position) = (Vec::new(), VecDeque::new(), Position::default());
        for _ in 0..300 {
            if random.random_bool(0.55) {
                let item = value(random).unwrap_or_default();
                tape.push(item.clone()).and(queue.push(item.clone())).unwrap();
                all.push(item.clone());
                waiting.push_back(item);
                continue;
            }
            if random.random_bool(0.1) {
                position = Position::at(random.random_range(0..=tape.len()));
            }
            let expected = all.get(position.number() as usize).cloned();
            assert_eq!(tape.read(&mut position), Ok(expected));
            assert_eq!(queue.pop(), Ok(waiting.pop_front()));
            assert_eq!(queue.len(), waiting.len() as u64);
        }
    });
}

#[test]
fn a_tree_shows_each_mark_its_changes() {
    with_seeds(|random, workspace| {
        let (mut tree, mut log, mut now) =
            (Tree::new(workspace.clone()), Vec::<(u64, Bytes, Option<Bytes>)>::new(), 1);
        for _ in 0..300 {
            let (from, sought) = (random.random_range(0..=now), key(random));
            let seen = log.iter().filter(|(mark, ..)| *mark <= from);
            let seen = BTreeMap::from_iter(seen.map(|(_, key, change)| (key.clone(), change.clone())));
            match random.random_range(0..20) {
                0..9 => {
                    let change = value(random);
                    tree.set(sought.clone(), change.clone(), now).unwrap();
                    log.push((now, sought, change));
                }
                9..12 => now += 1,
                12 => {
                    let mark = now - random.random_range(1..=now.min(4));
                    tree.roll_back_to(mark, now);
                    log.retain(|(made, ..)| *made <= mark);
                    now += 1;
                }
                13..17 => {
                    assert_eq!(tree.get(&sought, from), Ok(seen.get(&sought).cloned()));
                    let has_changed = log.iter().any(|(mark, key, _)| *mark >= from && *key == sought);
                    assert_eq!(tree.has_changed_since(&sought, from), Ok(has_changed));
                }
                _ => {
                    let (mut start, mut end, reverse) = (sought, key(random), random.random());
                    let mut expected =
                        Vec::from_iter(seen.into_iter().filter(|(key, _)| (&start..&end).contains(&key)));
                    if reverse {
                        expected.reverse();
                    }
                    let mut found = Vec::new();
                    loop {
                        let page = tree
                            .page(&start[..]..&end[..], reverse, from, random.random_range(1..9))
                            .unwrap();
                        found.extend(page.changes);
                        match page.next {
                            Some(next) if reverse => end = [&next[..], &[0]].concat().into(),
                            Some(next) => start = next,
                            None => break,
                        }
                    }
                    assert_eq!(found, expected);
                }
            }
            assert_eq!(tree.is_empty(), log.is_empty());
        }
    });
}

#[test]
fn a_rollback_frees_the_scratch_space_that_ran_out() {
    let workspace = workspace(MemoryDisk, 1 << 20, Limits::new(2 << 20));
    let (mut tree, row) = (Tree::new(workspace.clone()), Some(Bytes::from(vec![7; 1000])));
    tree.set("kept".into(), row.clone(), 1).unwrap();
    let error =
        (0_u32..).find_map(|number| tree.set(number.to_be_bytes().to_vec().into(), row.clone(), 2).err());
    assert_eq!(error.unwrap().state, SqlState::CONFIGURATION_LIMIT_EXCEEDED);
    tree.roll_back_to(1, 2);
    assert!(workspace.scratch.used() < 512 << 10);
    let page = tree.page(&b""[..]..&b"z"[..], false, u64::MAX, usize::MAX).unwrap();
    assert_eq!(page.changes, [("kept".into(), row)]);
}

/// Counts reads, and flips a bit in each if it `damages`.
struct Watched<T> {
    inner: T,
    reads: Arc<AtomicUsize>,
    damages: bool,
}

impl Disk for Watched<MemoryDisk> {
    fn create(&self) -> io::Result<Box<dyn File>> {
        Ok(Box::new(Watched {
            inner: self.inner.create()?,
            reads: self.reads.clone(),
            damages: self.damages,
        }))
    }
}

impl File for Watched<Box<dyn File>> {
    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.inner.write(offset, bytes)
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.reads.fetch_add(1, Relaxed);
        self.inner.read(offset, buffer).map(|()| buffer[0] ^= u8::from(self.damages))
    }
}

#[test]
fn a_damaged_file_is_noticed() {
    let disk = Watched { inner: MemoryDisk, reads: Arc::default(), damages: true };
    let mut queue = Queue::new(workspace(disk, 1 << 20, Limits { buffer_bytes: 0, ..Limits::new(1 << 20) }));
    queue.push(Bytes::from("row")).unwrap();
    assert_eq!(queue.pop().unwrap_err().state, SqlState::IO_ERROR);
}

#[test]
fn looking_for_new_keys_hardly_reads() {
    let reads = Arc::new(AtomicUsize::new(0));
    let disk = Watched { inner: MemoryDisk, reads: reads.clone(), damages: false };
    let workspace = workspace(disk, 2 << 20, Limits::new(u64::MAX));
    let (mut tree, random) = (Tree::new(workspace.clone()), &mut StdRng::seed_from_u64(1));
    for _ in 0..30_000 {
        let key = Bytes::from(random.random::<u64>().to_be_bytes().to_vec());
        assert_eq!(tree.get(&key, 1), Ok(None));
        tree.set(key, None, 1).unwrap();
    }
    assert!(workspace.scratch.used() > 0 && reads.load(Relaxed) < 6_000, "{reads:?} reads");
}
