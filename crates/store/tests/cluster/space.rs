//! Tests of nodes that are short of disk space.

use std::time::Duration;

use bytes::Bytes;
use raft::Term;
use store::command::request::{self, Consistency, Operation, Request, RequestError, Response, Write};
use store::mutant::Mutant;

use crate::cluster::ranges::bytes;
use crate::cluster::world::World;
use crate::cluster::{catches, delete, get, put, value, written};

#[test]
fn writes_are_refused_without_a_quorum_that_has_space() {
    let mut world = World::new(4, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    let followers: Vec<_> = (0..3).filter(|at| *at != leader).collect();
    for at in &followers {
        world.nodes[*at].store.as_mut().unwrap().set_free_bytes(0);
    }
    world.pass_millis(100);
    let refused = world.answer(leader, put("k", "2"));
    let nodes: Vec<_> = followers.iter().map(|at| World::node_id(*at)).collect();
    assert_eq!(refused, Err(RequestError::DiskReserve { nodes }));
    world.done(delete("k"));
    world.nodes[followers[0]].store.as_mut().unwrap().set_free_bytes(1 << 40);
    world.pass_millis(100);
    written(world.done(put("k", "3")));
}

#[test]
fn nodes_without_a_recent_report_are_not_short_of_space() {
    let mut world = World::new(22, 5);
    world.bootstrap(5);
    world.done(put("k", "1"));
    world.settle();
    let short = |world: &World| [0, 1, 2, 3, 4].map(|at| world.status(at).unwrap().short_of_space);
    assert_eq!(short(&world), [const { Vec::new() }; 5]);
    // The leader is paused, and only reads the reports of the others after it has answered its own clients.
    let leader = world.leader().unwrap();
    world.time = world.time + Duration::from_secs(2);
    assert_eq!(short(&world), [const { Vec::new() }; 5]);
    let token = world.request(leader, put("k", "2"));
    assert!(!world.responses.iter().any(|(of, _)| *of == token), "{:?}", world.responses);
}

#[test]
fn a_follower_short_of_space_gets_entries_while_another_is_down() {
    let mut world = World::new(20, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    let [short, down] = [1, 2].map(|next| (leader + next) % 3);
    world.nodes[short].store.as_mut().unwrap().set_free_bytes(0);
    world.crash(down);
    world.pass_millis(5_000);
    world.done(delete("k"));
}

#[test]
fn a_follower_short_of_space_redirects_readers_to_the_leader() {
    let mut world = World::new(21, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    let short = (leader + 1) % 3;
    let has_free = |world: &mut World, bytes| {
        world.nodes[short].store.as_mut().unwrap().set_free_bytes(bytes);
        world.pass_millis(100);
    };
    has_free(&mut world, 0);
    world.done(put("k", "2"));
    let refused = world.answer(short, get("k", Consistency::Linearizable));
    assert_eq!(refused, Err(RequestError::NotLeader { leader: Some(World::node_id(leader)) }));
    has_free(&mut world, 1 << 40);
    let found = value(world.answer(short, get("k", Consistency::Linearizable)));
    assert_eq!(found.1, Some(Bytes::from("2")));
}

#[test]
fn a_leader_short_of_space_hands_over_to_a_follower_with_space() {
    let mut world = World::new(18, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    let Term(term) = world.status(leader).unwrap().raft.term;
    world.nodes[leader].store.as_mut().unwrap().set_free_bytes(0);
    world.pass_millis(2_000);
    assert!(world.leader().is_some_and(|next| next != leader));
    written(world.done(put("k", "2")));
    assert_eq!(world.status(leader).unwrap().raft.term, Term(term + 1), "there was one election");
}

/// A reserve whose eighth, the overdraft, is 80 kB.
const RESERVE: u64 = 640_000;

impl World {
    /// Returns a cluster that is split at these keys, and whose nodes are all below their reserve.
    pub fn without_space(splits: &[&str]) -> Self {
        let mut world = World::split_with(splits, |settings| settings.reserve_bytes = RESERVE);
        world.set_free_bytes(RESERVE);
        world
    }

    fn set_free_bytes(&mut self, bytes: u64) {
        self.nodes.iter_mut().for_each(|node| node.store.as_mut().unwrap().set_free_bytes(bytes));
        self.pass_millis(500);
    }

    /// Sets keys to values of a size, with the promise to free space.
    fn put_to_free(&mut self, keys: &[&str], size: usize) -> request::Result<Response> {
        let put = |key: &&str| Operation::Put { key: bytes(key), value: vec![0; size].into() };
        let operations = keys.iter().map(put).collect();
        self.routed(Request::Write(Write { operations, frees_space: true, ..Write::default() }))
    }

    /// Returns how many such writes of 10 kB are accepted, up to 20.
    fn use_overdraft(&mut self) -> usize {
        (0..20).take_while(|_| self.put_to_free(&["k"], 10_000).is_ok()).count()
    }
}

#[test]
fn writes_that_free_space_are_accepted_in_all_their_ranges() {
    catches(Mutant::PartCannotFreeSpace, || {
        for splits in [&[][..], &["h", "p"]] {
            let mut world = World::without_space(splits);
            written(world.put_to_free(&["a", "k", "z"], 100).unwrap());
            assert!(matches!(world.routed(put("k", "1")), Err(RequestError::DiskReserve { .. })));
        }
    });
}

#[test]
fn the_overdraft_is_limited_and_keeps_room_for_small_writes() {
    catches(Mutant::OverdraftUnlimited, || {
        let mut world = World::without_space(&[]);
        assert_eq!(world.use_overdraft(), 4);
        assert!(matches!(world.put_to_free(&["k"], 10_000), Err(RequestError::DiskReserve { .. })));
        written(world.put_to_free(&["k"], 100).unwrap());
    });
}

#[test]
fn the_overdraft_comes_back_only_with_the_space() {
    catches(Mutant::OverdraftIgnoresLoss, || {
        let mut world = World::without_space(&[]);
        world.use_overdraft();
        for (free_bytes, accepted) in [(RESERVE - 50_000, 0), (RESERVE, 4)] {
            world.set_free_bytes(free_bytes);
            (0..6_100).for_each(|_| world.pass(10_000));
            assert_eq!(world.use_overdraft(), accepted);
        }
        // The next shortage begins with all of it.
        world.set_free_bytes(2 * RESERVE);
        world.set_free_bytes(0);
        assert_eq!(world.use_overdraft(), 4);
    });
}
