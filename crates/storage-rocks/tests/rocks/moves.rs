//! Ranges come and go on a small disk, which is more than half full.

use std::collections::BTreeSet;
use std::ops::Range;
use std::thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use storage::engine::{Batch, Engine, Span, View};
use storage_rocks::RocksEngine;
use storage_rocks::disk::free_bytes;

use crate::rocks::files::Rng;
use crate::rocks::full::Disk;
use crate::rocks::small::{DISK, TIMEOUT, open, reserve, value};

const RANGES: u8 = 40;
/// The number of ranges that the node holds when it is at its fullest.
const HELD: usize = 16;
const RANGE_BYTES: usize = 7 << 20;

struct Member {
    engine: RocksEngine,
    disk: Disk,
    rng: Rng,
    held: BTreeSet<u8>,
    value_bytes: usize,
}

/// The spans of ranges follow the keys of their state, as on a node.
fn span(ranges: Range<u8>) -> [Span; 1] {
    [Span { start: vec![1, ranges.start], end: vec![1, ranges.end] }]
}

fn key(range: u8, number: usize) -> Vec<u8> {
    [&[1, range][..], &number.to_be_bytes()].concat()
}

impl Member {
    fn entries(&self, range: u8) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> + use<> {
        let bytes = self.value_bytes;
        (0..RANGE_BYTES / bytes).map(move |at| (key(range, at), value(at as u64 + u64::from(range), bytes)))
    }

    /// Waits until `bytes` are free for clients and ranges.
    fn wait_for_room(&self, bytes: u64) {
        self.wait_for("room", |free, kept| free.saturating_sub(kept) >= bytes);
    }

    /// Does the maintenance of a node until something holds for the free space, and for the part of it that is kept for a
    /// large compaction.
    fn wait_for(&self, what: &str, holds: impl Fn(u64, u64) -> bool) {
        let begun = Instant::now();
        loop {
            self.engine.keep_up().expect("the maintenance should succeed");
            let kept = self.engine.gauge().look_for_space().expect("the maintenance should succeed");
            let free = free_bytes(self.disk.path()).expect("the free space should be known");
            if holds(free, kept) {
                return;
            }
            let (held, levels) = (self.held.len(), self.engine.gauge().levels());
            assert!(
                begun.elapsed() < TIMEOUT,
                "no {what}: {held} ranges, {free} free, {kept} kept: {levels:?}"
            );
            // RocksDB does not report when a compaction finishes.
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Writes a little before and after the ranges, so that the flushed table reaches across all of them.
    fn serve(&mut self) {
        let mut batch = Batch::default();
        for &range in &self.held {
            batch.put(vec![0, range], value(self.rng.number(), 100));
        }
        batch.put(key(RANGES, self.rng.below(100)), value(self.rng.number(), 100));
        self.engine.write(batch).expect("there should be room");
        self.engine.flush().expect("there should be room");
    }

    fn receive(&mut self) {
        let lacking: Vec<_> = (0..RANGES).filter(|range| !self.held.contains(range)).collect();
        let range = lacking[self.rng.below(lacking.len())];
        self.adopt(range..range + 1);
        self.serve();
    }

    /// Takes several ranges in one piece. Soon afterwards, no compaction needs more than its part of the reserve.
    fn adopt(&mut self, ranges: Range<u8>) {
        self.wait_for_room(reserve() + (ranges.len() * RANGE_BYTES) as u64);
        let (area, spans) = (self.engine.staging("1").expect("it should open"), span(ranges.clone()));
        let entries = ranges.clone().flat_map(|range| self.entries(range));
        let mut entries = entries.map(|(key, value)| Ok((Bytes::from(key), Bytes::from(value))));
        area.ingest(&spans, &mut entries).expect("there should be room");
        self.engine.adopt(&spans, &area).expect("there should be room");
        drop(area);
        self.engine.discard_staging("1").expect("the deletion should succeed");
        self.held.extend(ranges);
        self.wait_for("compactions of the planned size", |_, kept| kept == 0);
    }

    /// Removes a range while another one is being sent, whose view keeps everything.
    fn give_away(&mut self) {
        let range = *self.held.iter().nth(self.rng.below(self.held.len())).expect("there are ranges");
        let view = self.engine.view();
        self.engine.remove(&span(range..range + 1)).expect("there should be room");
        self.held.remove(&range);
        self.serve();
        drop(view);
    }

    fn check(&self) {
        let view = self.engine.view();
        for range in 0..RANGES {
            for (key, value) in self.entries(range).step_by(50) {
                let found = view.get(&key).expect("the read should succeed");
                assert!(found.as_deref() == self.held.contains(&range).then_some(&value[..]), "{key:?}");
            }
        }
    }
}

fn fills_and_drains(value_bytes: usize) {
    let Some(disk) = Disk::new(&format!("size={DISK}")) else { return };
    let (engine, rng) = (open(&disk), Rng(value_bytes as u64));
    let mut member = Member { engine, disk, rng, held: BTreeSet::new(), value_bytes };
    for left in [HELD / 2, HELD - 2, 0, HELD / 2, 1] {
        while member.held.len() < HELD {
            member.receive();
        }
        member.wait_for_room(reserve());
        member.check();
        while member.held.len() > left {
            member.give_away();
        }
        // Some garbage may stay while there is plenty of space.
        member.wait_for_room(reserve().max(DISK.saturating_sub(((left + 2) * RANGE_BYTES * 3 / 2) as u64)));
    }
    member.check();
}

#[test]
fn small_values() {
    fills_and_drains(1_000);
}

#[test]
fn large_values() {
    fills_and_drains(118 << 10);
}

#[test]
fn a_large_range_does_not_end_up_below_a_single_table() {
    let Some(disk) = Disk::new(&format!("size={DISK}")) else { return };
    let engine = open(&disk);
    let mut member = Member { engine, disk, rng: Rng(1), held: BTreeSet::new(), value_bytes: 1_000 };
    member.adopt(0..2);
    // These flushes are merged into one table, which reaches across the missing ranges.
    for number in 0..12 {
        let mut batch = Batch::default();
        [2, RANGES].into_iter().for_each(|range| batch.put(key(range, RANGE_BYTES), vec![number]));
        member.engine.write(batch).expect("there should be room");
        member.engine.flush().expect("there should be room");
    }
    member.wait_for("merge", |_, _| member.engine.gauge().levels().youngest_files == 0);
    member.adopt(3..12);
    member.check();
}
