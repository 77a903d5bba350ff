//! Scans over deleted keys. The simulator checks their results; these tests show their cost, and rare schedules.

use std::time::Duration;

use bytes::Bytes;
use store::command::request::{
    Condition, Consistency, Operation, Page, Query, Read, Request, Response, Scan, Test, Write, WriteOutcome,
};
use store::mutant::Mutant;
use store::replica::Settings;

use crate::cluster::ranges::{bytes, split};
use crate::cluster::world::World;
use crate::cluster::{catches, delete, isolate, put};

fn cluster(keys: &[&str]) -> World {
    World::split_with(keys, |settings: &mut Settings| {
        (settings.tombstone_span_keys, settings.merge_after) = (2, Duration::from_millis(300));
    })
}

fn scan(consistency: Consistency) -> Request {
    let scan = Scan { start: bytes("m"), end: Bytes::new(), reverse: false, limit: 1, keys_only: true };
    Request::Read(Read { query: Query::Scan(scan), consistency })
}

fn head(page: &Page) -> Option<&[u8]> {
    page.rows.first().map(|row| &row.key[..])
}

impl World {
    /// Returns the first key from `m` on, as the copy of a node has it.
    fn head_on(&mut self, at: usize) -> Option<Vec<u8>> {
        self.settle();
        match self.answer(at, scan(Consistency::Stale(Duration::from_secs(60)))) {
            Ok(Response::Page { page, .. }) => head(&page).map(<[u8]>::to_vec),
            response => panic!("{response:?}"),
        }
    }

    /// Gives a node a tombstone span from `m` to `z`.
    fn leave_tombstone_span(&mut self, at: usize) {
        for key in ["m", "n", "z"] {
            self.routed(put(key, "value")).and_then(|_| self.routed(delete(key))).unwrap();
        }
        assert_eq!(self.head_on(at), None);
    }
}

#[test]
fn a_queue_never_needs_more_than_a_page_or_a_few_steps_of_a_prescan() {
    // A prescan would be refused after 500 steps.
    let mut world = World::split_with(["m"], |settings| {
        (settings.tombstone_span_keys, settings.limits.looked_at) = (2, 4);
        (settings.sweep_versions, settings.retention) = (4, Duration::from_secs(600));
    });
    for number in 0..2_100 {
        let key = format!("q/{number:04}");
        world.routed(put(&key, "job")).unwrap();
        let Ok(Response::Page { timestamp, page }) = world.routed(scan(Consistency::Linearizable)) else {
            panic!("no page");
        };
        assert_eq!(head(&page), Some(key.as_bytes()));
        let test = Test::Unchanged { since: timestamp, end: Some(bytes(&key)) };
        let taken = world.routed(Request::Write(Write {
            conditions: vec![Condition { key: bytes("m"), test }],
            operations: vec![Operation::Delete { key: bytes(&key) }],
            ..Write::default()
        }));
        assert!(matches!(taken, Ok(Response::Write(WriteOutcome::Written { .. }))), "{key}: {taken:?}");
    }
}

#[test]
fn a_range_is_deleted_around_a_tombstone_span() {
    let mut world = cluster(&["m"]);
    let leader = world.leader().unwrap();
    world.leave_tombstone_span(leader);
    world.routed(put("p", "value")).and_then(|_| world.routed(put("zz", "value"))).unwrap();
    let operations = vec![Operation::DeleteRange { start: bytes("m"), end: Bytes::new() }];
    world.routed(Request::Write(Write { operations, ..Write::default() })).unwrap();
    assert_eq!(world.head_on(leader), None);
}

#[test]
fn a_snapshot_brings_keys_into_a_tombstone_span() {
    catches(Mutant::TombstoneSpansSurviveSnapshot, || {
        let mut world = cluster(&[]);
        let lagging = (world.leader().unwrap() + 1) % 3;
        world.leave_tombstone_span(lagging);
        isolate(&mut world, lagging);
        world.done(put("p", "value"));
        (0..300).for_each(|_| _ = world.done(put("a", "value")));
        world.cut.clear();
        world.until("the snapshot", |world| world.installed == 1);
        assert_eq!(world.head_on(lagging).unwrap(), b"p");
    });
}

#[test]
fn a_merge_brings_keys_back_into_a_tombstone_span() {
    catches(Mutant::TombstoneSpansSurviveMerge, || {
        let mut world = cluster(&["m"]);
        let leader = world.leader().unwrap();
        world.leave_tombstone_span(leader);
        world.routed(split("o")).and_then(|_| world.routed(put("p", "value"))).unwrap();
        world.routed(Request::Unpin { key: bytes("o") }).unwrap();
        world.until("the merge", |world| world.ranges(leader).len() == 2);
        assert_eq!(world.head_on(leader).unwrap(), b"p");
    });
}
