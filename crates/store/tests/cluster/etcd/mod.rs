//! What the simulator's clients of the etcd keyspace do not do, or cannot time. An election timeout is 200 ms here.

mod garbage;
mod imports;
mod leases;
mod reads;
mod tombstones;
mod watches;

use std::time::Duration;

use storage::memory::MemoryView;
use store::command::etcd::{
    Answer, Command, Delete, Error, KeyRange, KeyValue, Operation, Put, Range, Response, Revision,
};
use store::command::request::{self, Request, RequestError};
use store::mutant::Mutant;
use store::range::SkippingView;
use store::range::etcd::Reader;
use store::replica::Settings;

use crate::cluster::catches;
use crate::cluster::node::id;
use crate::cluster::ranges::bytes;
use crate::cluster::world::World;

const SWEEP_DELAY_MILLIS: usize = 100;

fn cluster() -> World {
    cluster_with(|_| {})
}

fn cluster_with(change: impl Fn(&mut Settings)) -> World {
    World::split_with([""; 0], |settings| {
        settings.etcd_sweep_delay = Duration::from_millis(SWEEP_DELAY_MILLIS as u64);
        change(settings);
    })
}

fn request(command: Command) -> Request {
    Request::Etcd(Box::new(command))
}

fn outcome(response: request::Result<request::Response>) -> Result<Response, Error> {
    match response {
        Ok(request::Response::Etcd(outcome)) => *outcome,
        response => panic!("{response:?}"),
    }
}

fn put(key: &str, value: &str) -> Command {
    put_on(0, key, value)
}

fn put_on(lease: i64, key: &str, value: &str) -> Command {
    let put = Put { key: bytes(key), value: Some(bytes(value)), lease: Some(lease), with_previous: false };
    Command::Txn(Operation::Put(put).into())
}

fn delete(keys: KeyRange) -> Command {
    Command::Txn(Operation::Delete(Delete { keys, with_previous: false }).into())
}

fn grant(id: i64) -> Command {
    Command::Grant { id, ttl: 2 }
}

fn only(key: &str) -> KeyRange {
    KeyRange { key: bytes(key), ..KeyRange::default() }
}

fn all_at(revision: Revision) -> Range {
    Range { keys: KeyRange::all(), revision, ..Range::default() }
}

impl World {
    fn etcd(&mut self, command: Command) -> Result<Response, Error> {
        outcome(self.routed(request(command)))
    }

    /// Returns the revision after a command that has to succeed.
    fn run(&mut self, command: Command) -> Revision {
        self.etcd(command).unwrap().revision
    }

    /// Returns a reader of the leader's copy.
    fn reader(&self) -> Reader<SkippingView<MemoryView>> {
        self.nodes[self.leader().unwrap()].store.as_ref().unwrap().etcd_reader().unwrap()
    }

    fn etcd_keys(&self) -> Vec<KeyValue> {
        self.reader().range(&all_at(0), usize::MAX, None).unwrap().kvs
    }

    fn etcd_leases(&mut self) -> Vec<i64> {
        let Answer::Leases(ids) = self.etcd(Command::Leases).unwrap().answer else { panic!("no list") };
        ids
    }

    /// Compacts, and leaves time for the sweep.
    fn compact_and_sweep(&mut self, revision: Revision) {
        self.run(Command::Compact(revision));
        self.pass_millis(5 * SWEEP_DELAY_MILLIS);
    }
}

#[test]
fn a_follower_of_the_system_range_takes_no_commands_of_etcd_while_its_engine_is_overrun() {
    catches(Mutant::OverrunTakesEtcd, || {
        let mut world = World::split_at(["m"]);
        world.settle();
        let leader = world.leader().unwrap();
        let follower = (leader + 1) % 3;
        let mut keeps_up = |percent, are_flushes_behind, request| {
            let store = world.nodes[follower].store.as_mut().unwrap();
            store.set_congestion_percent(percent);
            store.set_flushes_behind(are_flushes_behind);
            assert!(world.routed(request).is_ok());
            let last = world.status(leader).unwrap().raft.last;
            world.pass_millis(1_000);
            let of = world.status(follower).unwrap().raft;
            assert_eq!((of.term, of.leader), (last.term, Some(id(leader))));
            of.last.index >= last.index
        };
        assert!(keeps_up(100, false, request(put("k", "1"))));
        for (percent, are_flushes_behind) in [(150, false), (0, true)] {
            assert!(keeps_up(percent, are_flushes_behind, Request::OpenSession));
            assert!(!keeps_up(percent, are_flushes_behind, request(put("k", "2"))));
            assert!(keeps_up(100, false, request(put("k", "3"))));
        }
    });
}

#[test]
fn full_disks_refuse_only_what_takes_space() {
    let mut world = cluster();
    for command in [grant(1), put_on(1, "leased", "v"), put("k", "v")] {
        world.run(command);
    }
    world.nodes.iter_mut().for_each(|node| node.store.as_mut().unwrap().set_free_bytes(0));
    world.pass_millis(100);
    for command in [put("k", "w"), grant(2)] {
        assert!(matches!(world.routed(request(command)), Err(RequestError::DiskReserve { .. })));
    }
    let freeing = [Command::KeepAlive(1), delete(only("k")), Command::Revoke(1)];
    assert_eq!(freeing.map(|command| world.run(command)), [3, 4, 5]);
    world.compact_and_sweep(5);
    assert_eq!(world.reader().revisions().threshold, 4);
}
