//! Nodes whose compactions are behind.

use std::time::Duration;

use store::command::request::{Consistency, Request, RequestError};

use crate::cluster::node::id;
use crate::cluster::world::World;
use crate::cluster::{get, put, value, written};

fn cluster() -> (World, usize) {
    let mut world = World::new(3, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let leader = world.leader().unwrap();
    (world, leader)
}

fn congest(world: &mut World, at: usize, percent: u32) {
    world.nodes[at].store.as_mut().unwrap().set_congestion_percent(percent);
}

#[test]
fn writes_are_delayed_and_then_refused_while_reads_and_heartbeats_go_on() {
    let (mut world, leader) = cluster();
    let term = world.status(leader).unwrap().raft.term;
    congest(&mut world, leader, 50);
    let begun = world.time;
    assert!(world.answer(leader, put("k", "2")).is_ok());
    assert!((200..230).contains(&world.time.since(begun).as_millis()));

    congest(&mut world, leader, 100);
    let begun = world.time;
    assert!(matches!(world.answer(leader, put("k", "3")), Err(RequestError::Busy { .. })));
    assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("2".into()));
    assert!(world.time.since(begun) < Duration::from_millis(10));
    world.pass_millis(2_000);
    congest(&mut world, leader, 0);
    assert!(world.answer(leader, put("k", "4")).is_ok());
    assert_eq!(world.status(leader).unwrap().raft.term, term);
}

#[test]
fn a_follower_takes_no_commands_until_its_compactions_have_caught_up() {
    let (mut world, leader) = cluster();
    let follower = (leader + 1) % 3;
    let before = world.status(follower).unwrap().raft;
    congest(&mut world, follower, 100);
    world.done(put("k", "2"));
    world.pass_millis(2_000);
    let after = world.status(follower).unwrap().raft;
    assert_eq!((after.last, after.term, after.leader), (before.last, before.term, before.leader));
    congest(&mut world, follower, 0);
    world.settle();
}

#[test]
fn a_follower_that_takes_no_commands_sends_reads_to_the_leader() {
    let (mut world, leader) = cluster();
    let follower = (leader + 1) % 3;
    congest(&mut world, follower, 100);
    let timestamp = written(world.done(put("k", "2")));
    let begun = world.time;
    let reads = [Consistency::Linearizable, Consistency::Snapshot(timestamp)].map(|level| get("k", level));
    for request in reads.into_iter().chain([Request::Begin]) {
        assert_eq!(
            world.answer(follower, request),
            Err(RequestError::NotLeader { leader: Some(id(leader)) })
        );
    }
    assert!(world.time.since(begun) < Duration::from_millis(10));
}

#[test]
fn congested_followers_let_a_new_leader_serve_reads() {
    let (mut world, leader) = cluster();
    (0..3).filter(|at| *at != leader).for_each(|at| congest(&mut world, at, 100));
    world.request(leader, put("k", "2"));
    world.pass_millis(50);
    world.crash(leader);
    world.start(leader);
    world.until("a leader", |world| world.leader().is_some());
    let leader = world.leader().unwrap();
    assert!(world.answer(leader, get("k", Consistency::Linearizable)).is_ok());
}

#[test]
fn delayed_writes_are_not_overtaken() {
    let (mut world, leader) = cluster();
    congest(&mut world, leader, 90);
    world.request(leader, put("k", "2"));
    congest(&mut world, leader, 0);
    assert!(world.answer(leader, put("k", "3")).is_ok());
    world.pass_millis(1_000);
    assert_eq!(value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("3".into()));
}
