//! Tests of whole nodes in one process, with in-memory engines and logs.

mod bookmarks;
mod catching_up;
mod changes;
mod clocks;
mod cluster_identity;
mod congestion;
mod cost;
mod damage;
mod etcd;
mod garbage;
mod lease_checkpoints;
mod leases;
mod links;
mod members;
mod node;
mod placement;
mod random;
mod ranges;
mod regions;
mod requests;
mod restores;
mod row_locks;
mod scale;
mod snapshots;
mod space;
mod staging;
mod suspicion;
mod timestamps;
mod tombstones;
mod transactions;
mod versions;
mod watches;
mod workers;
mod world;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, View};
use storage::key::user_span;
use store::command::request::{
    self, Consistency, Operation, Query, Read, Request, Response, Write, WriteOutcome,
};
use store::mutant::{Mutant, Planted};

use world::World;

fn put(key: &str, value: &str) -> Request {
    let (key, value) = (Bytes::copy_from_slice(key.as_bytes()), Bytes::copy_from_slice(value.as_bytes()));
    Request::Write(Write { operations: vec![Operation::Put { key, value }], ..Write::default() })
}

fn delete(key: &str) -> Request {
    let key = Bytes::copy_from_slice(key.as_bytes());
    Request::Write(Write { operations: vec![Operation::Delete { key }], ..Write::default() })
}

fn get(key: &str, consistency: Consistency) -> Request {
    let query = Query::Get { key: Bytes::copy_from_slice(key.as_bytes()) };
    Request::Read(Read { query, consistency })
}

fn written(response: Response) -> Timestamp {
    match response {
        Response::Write(WriteOutcome::Written { timestamp, .. }) => timestamp,
        response => panic!("{response:?}"),
    }
}

fn value(response: request::Result<Response>) -> (Timestamp, Option<Bytes>) {
    match response {
        Ok(Response::Value { timestamp, found }) => (timestamp, found.map(|found| found.value)),
        response => panic!("{response:?}"),
    }
}

/// Returns how many versions of user keys a view has.
fn count_versions(view: &impl View) -> usize {
    let span = user_span(b"", b"");
    let (mut cursor, mut count) = (view.cursor(&span), 0);
    cursor.seek(&span.start).unwrap();
    while cursor.entry().is_some() {
        count += 1;
        cursor.next().unwrap();
    }
    count
}

/// Runs a scenario, and checks that it fails with the bug that it is about.
fn catches(mutant: Mutant, scenario: fn()) {
    scenario();
    let _planted = Planted::new(Some(mutant));
    assert!(std::panic::catch_unwind(scenario).is_err(), "{mutant:?} is not caught");
}

/// Disconnects a node from all others.
fn isolate(world: &mut World, node: usize) {
    for other in (0..world.nodes.len()).filter(|other| *other != node) {
        world.cut.extend([(node, other), (other, node)]);
    }
}
