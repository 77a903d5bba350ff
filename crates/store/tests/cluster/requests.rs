//! Tests of reads and writes, and of their responses.

use std::time::Duration;

use bytes::Bytes;
use raft::RoleKind;
use storage::FIRST_RANGE;
use store::store::{AdminRequest, Alone};

use store::command::request::{
    Attempt, Condition, Consistency, Operation, Query, Read, Request, RequestError, Response, Scan, Test,
    Token, Write, WriteOutcome,
};

use keys::Timestamp;

use crate::cluster::node;
use crate::cluster::ranges::{bytes, numbered};
use crate::cluster::world::World;
use crate::cluster::{get, isolate, put, value, written};

#[test]
fn three_nodes_write_and_read() {
    let mut world = World::new(1, 3);
    world.bootstrap(3);
    let first = written(world.done(put("k", "1")));
    let second = written(world.done(put("k", "2")));
    assert!(second > first);
    for at in 0..3 {
        let (now, found) = value(world.answer(at, get("k", Consistency::Linearizable)));
        assert!(now >= second);
        assert_eq!(found, Some(Bytes::from("2")), "node {at}");
        let found = value(world.answer(at, get("k", Consistency::Snapshot(first))));
        assert_eq!(found, (first, Some(Bytes::from("1"))));
        let stale = world.answer(at, get("k", Consistency::Stale(Duration::from_secs(1))));
        assert_eq!(value(stale).1, Some(Bytes::from("2")));
        let scan =
            Scan { start: Bytes::new(), end: Bytes::new(), reverse: false, limit: 0, keys_only: false };
        let read = Read { query: Query::Scan(scan), consistency: Consistency::Linearizable };
        match world.answer(at, Request::Read(read)) {
            Ok(Response::Page { page, .. }) => assert_eq!(page.rows.len(), 1),
            response => panic!("{response:?}"),
        }
    }
    world.settle();
}

#[test]
fn reads_slightly_ahead_wait_and_reads_far_ahead_are_refused() {
    let mut world = World::new(2, 3);
    world.bootstrap(3);
    let first = written(world.done(put("k", "1")));
    let leader = world.leader().unwrap();
    let ahead = Timestamp(first.0 + Timestamp::from_millis(2_000).0);
    let found = value(world.answer(leader, get("k", Consistency::Snapshot(ahead))));
    assert_eq!(found, (ahead, Some(Bytes::from("1"))));
    assert!(written(world.done(put("k", "2"))) > ahead, "later writes do not change an earlier read");
    let far = Timestamp(ahead.0 + Timestamp::from_millis(60_000).0);
    let refused = world.answer(leader, get("k", Consistency::Snapshot(far)));
    assert!(matches!(refused, Err(RequestError::InTheFuture { .. })), "{refused:?}");
    let follower = (0..3).find(|at| *at != leader).unwrap();
    let refused = world.answer(follower, get("k", Consistency::Snapshot(far)));
    assert!(matches!(refused, Err(RequestError::NotLeader { leader: Some(_) })), "{refused:?}");
}

#[test]
fn the_response_bytes_of_one_output_are_bounded() {
    let mut world = World::new(12, 3);
    world.bootstrap(3);
    let long = "x".repeat(100_000);
    let at = written(world.done(put("k", &long)));
    let (leader, limit) = (world.leader().unwrap(), node::settings().response_bytes);
    let now = world.now(leader);
    let store = world.nodes[leader].store.as_mut().unwrap();
    for token in 0..300 {
        let consistency = [Consistency::Linearizable, Consistency::Snapshot(at)][token as usize % 2];
        store.request(now, Token(1_000 + token), get("k", consistency));
    }
    let mut answered = Vec::new();
    while let Some(output) = store.poll_output(now, &mut Alone) {
        let mut bytes = 0;
        for (token, response) in output.responses {
            bytes += value(response).1.unwrap().len();
            answered.push(token.0);
        }
        assert!(bytes < limit + long.len(), "{bytes} bytes in one output");
    }
    answered.sort_unstable();
    assert!(answered.into_iter().eq(1_000..1_300), "each request is answered once");
}

#[test]
fn waiting_values_of_failed_conditions_are_bounded() {
    let mut world = World::new(19, 1);
    world.bootstrap(1);
    world.done(put("k", &"v".repeat(1_000)));
    let Request::Write(write) = put("k", "2") else { panic!() };
    let conditions = vec![Condition { key: Bytes::from("k"), test: Test::Absent }];
    let failing = Request::Write(Write { conditions, ..write });
    let now = world.now(0);
    let store = world.nodes[0].store.as_mut().unwrap();
    // The limit is eight outputs of 200 bytes each.
    for token in 1_000..1_010 {
        store.request(now, Token(token), failing.clone());
    }
    world.pump(0);
    let answers = world.responses.iter().filter(|(token, _)| token.0 >= 1_000).map(|(_, answer)| answer);
    let (answered, busy): (Vec<_>, Vec<_>) = answers.partition(|answer| answer.is_ok());
    assert!(busy.iter().all(|answer| matches!(answer, Err(RequestError::Busy { .. }))), "{busy:?}");
    assert_eq!((answered.len(), busy.len()), (1, 9));
}

/// A delete must read large values to find out whether they exist, so it does that in steps.
#[test]
fn a_delete_range_over_large_values_does_not_block_other_requests() {
    let mut world = World::new(13, 3);
    world.bootstrap(3);
    let long = "x".repeat(500_000);
    (0..20).for_each(|number| drop(world.done(put(&format!("k{number}"), &long))));
    let leader = world.leader().unwrap();
    let last = |world: &World| world.status(leader).unwrap().raft.last.index;
    let before = last(&world);
    let operations = vec![Operation::DeleteRange { start: Bytes::from("k"), end: Bytes::from("l") }];
    let removal = world.request(leader, Request::Write(Write { operations, ..Write::default() }));
    assert_eq!(last(&world), before, "the delete is not evaluated yet");
    world.request(leader, put("k", "meanwhile"));
    assert_eq!(last(&world), before.next(), "other writes are");
    let answer = |world: &World| world.responses.iter().find(|(token, _)| *token == removal).cloned();
    while answer(&world).is_none() {
        world.pass(1_000);
    }
    match answer(&world) {
        Some((_, Ok(Response::Write(WriteOutcome::Written { deleted, .. })))) => assert_eq!(deleted, 21),
        other => panic!("{other:?}"),
    }
    world.settle();
}

#[test]
fn a_response_that_depends_on_a_write_in_flight_waits_for_it() {
    let mut world = World::new(8, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    isolate(&mut world, leader);
    let in_flight = world.request(leader, put("k", "2"));
    let (key, value) = (Bytes::from("k"), Bytes::from("3"));
    let condition = Condition { key: key.clone(), test: Test::ValueIs(Bytes::from("1")) };
    let write = Write {
        conditions: vec![condition],
        operations: vec![Operation::Put { key, value }],
        ..Write::default()
    };
    let failing = world.request(leader, Request::Write(write));
    world.pass_millis(50);
    assert!(world.responses.iter().all(|(token, _)| *token != in_flight && *token != failing));
    // The leader is deposed, and the next leader replaces the entry in flight.
    world.pass_millis(1_000);
    let found = |world: &World, wanted| {
        world.responses.iter().find(|(token, _)| *token == wanted).map(|(_, answer)| answer.clone())
    };
    let refused = found(&world, failing);
    let is_refused = matches!(refused, Some(Err(RequestError::NotLeader { .. } | RequestError::NoLeader)));
    assert!(is_refused, "{refused:?}");
    assert_eq!(found(&world, in_flight), Some(Err(RequestError::OutcomeUnknown)));
    world.settle();
    assert_eq!(self::value(world.answer(leader, get("k", Consistency::Linearizable))).1, Some("1".into()));
}

#[test]
fn a_refusal_based_on_an_old_state_is_not_sent() {
    let mut world = World::new(15, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    let leader = world.leader().unwrap();
    isolate(&mut world, leader);
    // The lease has expired, but the leader has not stepped down yet.
    world.pass_millis(190);
    assert_eq!(world.leader(), Some(leader));
    let attempt = Attempt { session: Timestamp(1), number: 1, acknowledged_below: 0 };
    let (key, value) = (Bytes::from("k"), Bytes::from("2"));
    let operations = vec![Operation::Put { key, value }];
    let write = Write { operations, attempt: Some(attempt), ..Write::default() };
    let refused = world.answer(leader, Request::Write(write.clone()));
    assert!(matches!(refused, Err(RequestError::NotLeader { .. } | RequestError::NoLeader)), "{refused:?}");
    world.cut.clear();
    world.settle();
    let leader = world.leader().unwrap();
    let refused = world.answer(leader, Request::Write(write));
    assert!(
        matches!(refused, Err(RequestError::SessionExpired { .. })),
        "the session never existed: {refused:?}"
    );
}

#[test]
fn a_replaced_proposal_is_reported_as_not_done() {
    let mut replaced = 0;
    for seed in 0..20 {
        let mut world = World::new(seed, 3);
        world.bootstrap(3);
        world.done(put("k", "1"));
        let leader = world.leader().unwrap();
        isolate(&mut world, leader);
        // If the next leader is elected soon, the request is still waiting when the old leader hears of it.
        world.pass_millis(150);
        let lost = world.request(leader, put("k", "2"));
        while world.leader() == Some(leader) || world.leader().is_none() {
            world.pass(1_000);
        }
        world.cut.clear();
        world.pass_millis(1_000);
        let answer =
            world.responses.iter().find(|(token, _)| *token == lost).map(|(_, answer)| answer.clone());
        match answer {
            Some(Err(RequestError::NotLeader { leader: Some(_) })) => replaced += 1,
            answer => assert_eq!(answer, Some(Err(RequestError::OutcomeUnknown)), "seed {seed}"),
        }
        let found = value(world.answer(leader, get("k", Consistency::Linearizable)));
        assert_eq!(found.1, Some("1".into()), "seed {seed}");
    }
    assert!(replaced > 5, "{replaced}");
}

#[test]
fn a_node_knows_the_policy_after_a_crash_without_a_leader() {
    let mut world = World::new(1, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.pass_millis(2_000);
    let content = Bytes::from("rules");
    world.done(Request::SetPolicy { replaces: Timestamp::ZERO, content: content.clone() });
    world.pass_millis(200);
    (0..3).for_each(|at| world.crash(at));
    for at in 0..3 {
        world.start(at);
        assert_eq!(world.nodes[at].store.as_ref().unwrap().policy().unwrap().content, content);
    }
}

#[test]
fn settling_with_a_key_of_another_range_does_not_deny_a_write() {
    let mut world = World::split_at(["h"]);
    let session = world.open_session();
    let settle = |number, key| Request::Settle {
        attempt: Attempt { session, number, acknowledged_below: 0 },
        key: bytes(key),
    };
    let Ok(Response::Write(outcome)) = world.routed(numbered(&["z"], session, 1)) else {
        panic!("not written")
    };
    assert!(matches!(world.routed(settle(1, "a")), Err(RequestError::Invalid { .. })));
    for key in ["z", "y"] {
        assert_eq!(world.routed(settle(1, key)), Ok(Response::Settled(Some(outcome.clone()))));
    }
    for key in ["a", "z"] {
        assert_eq!(world.routed(settle(2, key)), Ok(Response::Settled(None)));
    }
}

#[test]
fn a_read_that_meets_one_lock_after_another_waits_only_once() {
    let mut world = World::split_at(["h", "p", "x"]);
    written(world.routed(put("z", "old")).unwrap());
    let (session, other, old) = (world.open_session(), world.open_session(), world.leader().unwrap());
    world.until("quiescence", World::is_quiescent);
    let ranges: Vec<_> = world.ranges(old).iter().map(|of| of.range).collect();
    // Two writes get stuck with locks on "q" and "r". Then the ranges of their anchors lose their leader.
    world.mute(ranges[3]);
    world.request(old, numbered(&["a", "q", "y"], session, 1));
    world.request(old, numbered(&["k", "r", "z"], other, 1));
    world.until("the locks", |world| (0..3).all(|at| world.ranges(at)[2].locks == 2));
    world.mute(ranges[0]);
    world.mute(ranges[1]);
    world.crash(old);
    let leads = |world: &World| (0..3).find(|at| *at != old && world.ranges(*at)[2].serves_writes);
    world.until("new leaders", |world| leads(world).is_some() && world.leader().is_some());

    let scan = Scan { start: bytes("q"), end: bytes("s"), reverse: false, limit: 0, keys_only: false };
    let read = Read { query: Query::Scan(scan), consistency: Consistency::Linearizable };
    let token = world.request(leads(&world).unwrap(), Request::Read(read));
    world.pass_millis(100);
    world.muted.retain(|(range, _)| *range != ranges[1]);
    // The limit is three election timeouts of 200 ms.
    world.pass_millis(560);
    assert_eq!(world.ranges(leads(&world).unwrap())[2].locks, 1);
    assert!(world.responses.iter().any(|(of, response)| *of == token && response.is_err()));
}

#[test]
fn writes_wait_through_a_transfer_instead_of_backing_off() {
    let mut world = World::new(4, 3);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let old = world.leader().unwrap();
    let new = (old + 1) % 3;
    world.admin(old, AdminRequest::Transfer { range: FIRST_RANGE, to: World::node_id(new) });
    let at_old = world.request(old, put("k", "2"));
    while world.status(new).unwrap().raft.role != RoleKind::Leader {
        world.pass(10);
    }
    written(world.answer(new, put("k", "3")).unwrap());
    let (_, refused) = world.responses.iter().find(|(token, _)| *token == at_old).unwrap();
    assert!(matches!(refused, Err(RequestError::NoLeader | RequestError::NotLeader { .. })), "{refused:?}");
}

#[test]
fn a_stalled_transfer_holds_up_a_bounded_amount_of_writes_and_no_reads() {
    let mut world = World::new(5, 3);
    // Otherwise the throttle would hold back most of the writes.
    world.restart_with(|settings| settings.sync_bytes = usize::MAX);
    world.bootstrap(3);
    world.done(put("k", "1"));
    world.settle();
    let leader = world.leader().unwrap();
    let to = (leader + 1) % 3;
    isolate(&mut world, to);
    world.admin(leader, AdminRequest::Transfer { range: FIRST_RANGE, to: World::node_id(to) });
    let large = put("k", &"x".repeat(1 << 20));
    let tokens: Vec<_> = (0..100).map(|_| world.request(leader, large.clone())).collect();
    assert!(matches!(world.answer(leader, Request::Begin), Ok(Response::Begun(_))));
    let waiting =
        tokens.iter().filter(|token| world.responses.iter().all(|(answered, _)| answered != *token));
    assert_eq!(waiting.count(), node::settings().raft.uncommitted_bytes >> 20);
}
