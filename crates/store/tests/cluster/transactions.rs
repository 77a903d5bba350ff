//! Transactions. The simulator checks their safety under faults; these tests show who waits, and for how long.

use std::sync::Arc;
use std::time::Duration;

use keys::Timestamp;
use store::command::request::{
    self, Condition, Consistency, Operation, Query, Read, Request, RequestError, Response, Scan, Test, Token,
    Write, WriteOutcome,
};
use store::command::transaction::{Access, Keys, Priority};
use store::mutant::Mutant;

use crate::cluster::ranges::{bytes, numbered, split};
use crate::cluster::world::World;
use crate::cluster::{catches, delete, get, put, value, written};

/// One range, and one for each of the keys that the tests use.
const LAYOUTS: [&[&str]; 2] = [&[], &["h", "p"]];

/// Returns the commit of a transaction that has read keys and spans such as "a..c", and sets keys to "new".
fn commit(priority: Priority, since: Timestamp, reads: &[&str], writes: &[&str]) -> Request {
    let read = |keys: &&str| {
        let (key, end) =
            keys.split_once("..").map_or((*keys, None), |(start, end)| (start, Some(bytes(end))));
        Condition { key: bytes(key), test: Test::Unchanged { since, end } }
    };
    let operations =
        writes.iter().map(|key| Operation::Put { key: bytes(key), value: bytes("new") }).collect();
    Request::Write(Write {
        conditions: reads.iter().map(read).collect(),
        operations,
        priority: Some(priority),
        ..Write::default()
    })
}

fn claim(priority: Priority, key: &str) -> Request {
    Request::Claim {
        priority,
        access: Access { keys: Keys { start: bytes(key), end: None }, is_exclusive: true },
    }
}

/// How a transaction gets its turn at a key.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Turn {
    Claimed,
    /// It is claimed while an older transaction has it.
    Awaited,
    /// It is kept after a conflict.
    Kept,
    KeptAndClaimed,
}

impl World {
    fn begin(&mut self, id: u64) -> Priority {
        let follower = (self.leader().unwrap() + 1) % 3;
        let Ok(Response::Begun(age)) = self.answer(follower, Request::Begin) else { panic!("not begun") };
        Priority { age, id }
    }

    /// Sends a request to the node with the clock, which leads all ranges as long as there are few.
    pub fn submit(&mut self, request: Request) -> Token {
        self.request(self.leader().unwrap(), request)
    }

    pub fn response(&self, token: Token) -> Option<request::Result<Response>> {
        self.responses.iter().find(|(of, _)| *of == token).map(|(_, response)| response.clone())
    }

    pub fn wait_for(&mut self, token: Token) -> request::Result<Response> {
        self.until("a response", |world| world.response(token).is_some());
        self.response(token).unwrap()
    }

    /// Gives a transaction its turn at "z", and returns whether a younger write still waits for it after some time.
    fn turn_lasts(&mut self, own: Priority, turn: Turn, millis: usize) -> bool {
        let release = |priority| Request::ReleaseClaims { priority, key: bytes("z") };
        let older = Priority { id: 0, ..own };
        if matches!(turn, Turn::Kept | Turn::KeptAndClaimed) {
            written(self.routed(put("z", "first")).unwrap());
            let Request::Write(write) = commit(own, own.age, &["z"], &["z"]) else { unreachable!() };
            let response = self.routed(Request::Write(Write { claims_on_conflict: true, ..write }));
            assert!(matches!(response, Ok(Response::Write(WriteOutcome::Conflict { .. }))), "{response:?}");
        }
        if turn == Turn::Awaited {
            self.routed(claim(older, "z")).unwrap();
            let claimed = self.submit(claim(own, "z"));
            self.pass_millis(50);
            self.routed(release(older)).unwrap();
            self.wait_for(claimed).unwrap();
        } else if turn != Turn::Kept {
            self.routed(claim(own, "z")).unwrap();
        }
        let younger = self.submit(put("z", "younger"));
        self.pass_millis(millis);
        let waits = self.response(younger).is_none();
        self.routed(release(own)).unwrap();
        written(self.wait_for(younger).unwrap());
        waits
    }

    fn has_no_transactions(&self) -> bool {
        let running = (0..3).filter(|at| self.nodes[*at].store.is_some());
        running.flat_map(|at| self.ranges(at)).all(|range| range.locks + range.commits == 0)
    }

    /// Starts a write of "a", "k" and "z" that gets stuck with a lock on "k".
    fn stuck_write(&mut self) -> Token {
        written(self.routed(put("z", "old")).unwrap());
        let priority = self.begin(1);
        self.mute(self.ranges(self.leader().unwrap())[2].range);
        let token = self.submit(commit(priority, priority.age, &[], &["a", "k", "z"]));
        self.until("the lock", |world| (0..3).all(|at| world.ranges(at)[1].locks == 1));
        token
    }
}

#[test]
fn a_conflict_names_the_key_that_was_added_or_deleted() {
    for layout in LAYOUTS {
        let mut world = World::split_at(layout);
        for (change, read) in [(put("q", "1"), "b..y"), (delete("q"), "q")] {
            let own = world.begin(1);
            let changed = written(world.routed(change).unwrap());
            let response = world.routed(commit(own, own.age, &["z", read], &["a"]));
            let Ok(Response::Write(WriteOutcome::Conflict { index, key, version, .. })) = response else {
                panic!("{response:?}")
            };
            assert_eq!((index, key, version), (1, bytes("q"), changed));
            written(world.routed(commit(own, changed, &["z", read], &["a"])).unwrap());
        }
    }
}

#[test]
fn all_keys_get_one_version_and_nothing_is_left_behind() {
    let mut world = World::split_at(LAYOUTS[1]);
    let (session, keys) = (world.open_session(), ["k", "a", "z"]);
    // Some clients build each attempt anew from an unordered map.
    let attempts = [keys, keys, ["z", "k", "a"]].map(|keys| world.submit(numbered(&keys, session, 1)));
    let versions = attempts.map(|token| written(world.wait_for(token).unwrap()));
    assert_eq!(versions, [versions[0]; 3]);
    for key in keys {
        let mut at = |timestamp| value(world.routed(get(key, Consistency::Snapshot(timestamp)))).1;
        assert_eq!((at(Timestamp(versions[0].0 - 1)), at(versions[0])), (None, Some(bytes("v"))));
    }
    world.until("quiescence", |world| world.has_no_transactions() && world.is_quiescent());
}

#[test]
fn limits_hold_across_ranges() {
    for layout in LAYOUTS {
        let mut world = World::split_with(layout, |settings| {
            (settings.limits.delete_range_keys, settings.limits.looked_at) = (4, 5)
        });
        let own = world.begin(1);
        let now = written(
            world
                .routed(commit(own, own.age, &[], &["a", "b", "k", "l", "q", "u", "v", "w", "x", "y"]))
                .unwrap(),
        );
        world.until("the versions", World::has_no_transactions);
        let is_too_large = |response, about| matches!(response, Err(RequestError::TooLarge { what, .. }) if what.contains(about));
        assert!(is_too_large(world.routed(commit(own, now, &["q.."], &["a"])), "that were read"));
        written(world.routed(commit(own, now, &["u.."], &["a"])).unwrap());
        assert!(matches!(
            world.routed(commit(own, Timestamp::MAX, &["z"], &["a"])),
            Err(RequestError::InTheFuture { .. })
        ));
        assert!(matches!(
            world.routed(commit(own, now, &["z..k"], &["a"])),
            Err(RequestError::Invalid { .. })
        ));
        let delete_below = |end| {
            Request::Write(Write {
                operations: vec![Operation::DeleteRange { start: bytes(""), end: bytes(end) }],
                ..Write::default()
            })
        };
        assert!(is_too_large(world.routed(delete_below("r")), "deletes"));
        assert!(matches!(
            world.routed(delete_below("q")),
            Ok(Response::Write(WriteOutcome::Written { deleted: 4, .. }))
        ));
    }
}

#[test]
fn deleted_keys_do_not_count_against_the_limits() {
    let delete_range = |start, end| {
        let operations = vec![Operation::DeleteRange { start: bytes(start), end: bytes(end) }];
        Request::Write(Write { operations, ..Write::default() })
    };
    for layout in LAYOUTS {
        let mut world = World::split_with(layout, |settings| {
            (settings.limits.looked_at, settings.sweep_versions) = (5, 3)
        });
        let own = world.begin(1);
        let jobs: Vec<_> = (10..50).map(|number| format!("q{number}")).collect();
        let jobs: Vec<_> = jobs.iter().map(String::as_str).collect();
        written(world.routed(commit(own, own.age, &[], &jobs)).unwrap());
        let mut now = Timestamp::ZERO;
        for job in &jobs[..39] {
            now = written(world.routed(delete(job)).unwrap());
        }
        // The range of the queue decides, or only votes.
        for result in ["r", "a"] {
            written(world.routed(commit(own, now, &["q..q5"], &[result])).unwrap());
        }
        let taken = written(world.routed(delete("q49")).unwrap());
        let late = world.routed(commit(own, now, &["q..q5"], &["a"]));
        assert!(
            matches!(&late, Ok(Response::Write(WriteOutcome::Conflict { version, .. })) if *version == taken),
            "{late:?}"
        );
        written(world.routed(put("q50", "job")).unwrap());
        let cleared = world.routed(delete_range("q", "r"));
        assert!(
            matches!(cleared, Ok(Response::Write(WriteOutcome::Written { deleted: 1, .. }))),
            "{cleared:?}"
        );
    }
}

#[test]
fn a_commit_does_not_pass_deleted_keys_without_end() {
    let mut world = World::split_with(LAYOUTS[0], |settings| {
        (settings.limits.looked_at, settings.sweep_versions) = (1, 3)
    });
    let (own, mut now) = (world.begin(1), Timestamp::ZERO);
    for job in (10..50).map(|number| format!("q{number}")) {
        written(world.routed(put(&job, "job")).unwrap());
        now = written(world.routed(delete(&job)).unwrap());
    }
    let leader = world.leader().unwrap();
    let refused = world.answer(leader, commit(own, now, &["q..q5"; 20], &["r"]));
    assert!(
        matches!(refused, Err(RequestError::Busy { what, .. }) if what.contains("deleted keys")),
        "{refused:?}"
    );
}

#[test]
fn a_claim_holds_up_younger_writes_until_it_is_used_released_or_expired() {
    for layout in LAYOUTS {
        let mut world = World::split_at(layout);
        for end in 0..3 {
            let (older, own) = (world.begin(1), world.begin(2));
            world.routed(claim(own, "z")).unwrap();
            let since = written(world.routed(commit(older, older.age, &[], &["z"])).unwrap());
            let younger = world.submit(put("z", "younger"));
            world.pass_millis(50);
            assert_eq!(value(world.routed(get("z", Consistency::Linearizable))).1, Some(bytes("new")));
            match end {
                0 => assert!(written(world.routed(commit(own, since, &["z"], &["a", "z"])).unwrap()) > since),
                1 => assert_eq!(
                    world.routed(Request::ReleaseClaims { priority: own, key: bytes("z") }),
                    Ok(Response::Done)
                ),
                _ => world.pass_millis(170),
            }
            world.pass_millis(30);
            written(world.response(younger).unwrap().unwrap());
        }
    }
}

#[test]
fn a_transaction_that_has_outlasted_its_claim_gets_twice_the_time() {
    catches(Mutant::ClaimNotExtended, || {
        for turn in [Turn::Claimed, Turn::Awaited, Turn::KeptAndClaimed] {
            let mut world = World::split_at(LAYOUTS[1]);
            let (slow, other) = (world.begin(1), world.begin(2));
            // A claim lasts 200 ms at first.
            for (millis, lasts) in [(300, false), (450, false), (450, false), (300, true)] {
                assert_eq!(world.turn_lasts(slow, turn, millis), lasts, "{turn:?} for {millis} ms");
            }
            // Neither the claims of another transaction count, nor those that a conflict has left.
            assert!(!world.turn_lasts(other, Turn::Kept, 100));
            assert!(!world.turn_lasts(other, turn, 300), "{turn:?}");
        }
    });
}

#[test]
fn claims_last_longer_at_a_distance() {
    // Each lasts 200 ms or one heartbeat, and some round trips.
    for (turn, near_millis) in [(Turn::Claimed, 250), (Turn::Awaited, 250), (Turn::Kept, 60)] {
        for round_trip in [0, 20].map(Duration::from_millis) {
            let mut world = World::split_with(LAYOUTS[1], |settings| settings.round_trip = round_trip);
            let (own, other) = (world.begin(1), world.begin(2));
            assert_eq!(world.turn_lasts(own, turn, near_millis), !round_trip.is_zero(), "{turn:?}");
            assert!(!world.turn_lasts(other, turn, 500), "{turn:?}");
        }
    }
}

#[test]
fn writes_that_lock_in_opposite_orders_all_get_through() {
    let mut world = World::split_at(LAYOUTS[1]);
    let (session, orders) = (world.open_session(), [["a", "k", "z"], ["k", "z", "a"], ["z", "a", "k"]]);
    let tokens: Vec<_> = (0..18)
        .map(|n| {
            world.submit(commit(Priority { age: session, id: 99 - n as u64 }, session, &[], &orders[n % 3]))
        })
        .collect();
    for token in tokens {
        written(world.wait_for(token).unwrap());
    }
}

#[test]
fn a_range_without_a_majority_holds_up_no_read_and_frees_the_keys_in_time() {
    let mut world = World::split_at(LAYOUTS[1]);
    let stuck = world.stuck_write();
    assert_eq!(value(world.routed(get("k", Consistency::Latest))).1, None);
    written(world.routed(put("l", "1")).unwrap());
    assert_eq!(world.response(stuck), None);
    assert!(matches!(world.wait_for(stuck), Err(RequestError::Busy { .. })));
    written(world.routed(put("k", "1")).unwrap());
}

#[test]
fn a_range_takes_no_locks_while_its_node_is_congested() {
    catches(Mutant::CongestedTakesLocks, || {
        let mut world = World::split_at(LAYOUTS[1]);
        let (leader, priority) = (world.leader().unwrap(), world.begin(1));
        let congest = |world: &mut World, percent| {
            world.nodes[leader].store.as_mut().unwrap().set_congestion_percent(percent)
        };
        congest(&mut world, 10);
        let token = world.submit(commit(priority, priority.age, &[], &["a", "k", "z"]));
        // The throttle has admitted the write, as that of another node would.
        congest(&mut world, 100);
        world.pass_millis(100);
        assert_eq!((world.response(token), world.ranges(leader)[1].locks), (None, 0));
        congest(&mut world, 0);
        written(world.wait_for(token).unwrap());
    });
}

#[test]
fn a_lock_survives_a_split() {
    let mut world = World::split_at(LAYOUTS[1]);
    let stuck = world.stuck_write();
    world.routed(split("j")).unwrap();
    world.muted.clear();
    let version = written(world.wait_for(stuck).unwrap());
    assert_eq!(value(world.routed(get("k", Consistency::Snapshot(version)))).1, Some(bytes("new")));
}

#[test]
fn the_locks_of_a_dead_coordinator_are_cleared_without_a_request() {
    let mut world = World::split_at(LAYOUTS[1]);
    world.stuck_write();
    world.crash(world.leader().unwrap());
    world.muted.clear();
    world.until("the cleanup", World::has_no_transactions);
    assert_eq!(value(world.routed(get("k", Consistency::Latest))).1, None);
}

#[test]
fn writes_that_wait_leave_room_for_the_others() {
    let mut world = World::split_with(LAYOUTS[1], |settings| settings.waiting = 40);
    world.stuck_write();
    for _ in 0..50 {
        world.submit(put("k", "waits"));
    }
    written(world.routed(put("l", "1")).unwrap());
}

#[test]
fn a_write_is_reported_once_if_it_waits_for_a_transaction_in_any_range() {
    catches(Mutant::BlockedPartUnreported, || {
        for (layout, claimed) in
            LAYOUTS.into_iter().flat_map(|layout| [(layout, &["a"][..]), (layout, &["k", "z"])])
        {
            let mut world = World::split_at(layout);
            let (older, own) = (world.begin(1), world.begin(2));
            for key in claimed {
                world.routed(claim(older, key)).unwrap();
            }
            let write = world.submit(commit(own, own.age, &[], &["a", "k", "z"]));
            written(world.routed(put("b", "passes")).unwrap());
            written(world.wait_for(write).unwrap());
            assert_eq!(world.blocked, [write], "{layout:?} {claimed:?}");
        }
    });
}

#[test]
fn a_write_that_waits_for_a_slow_range_is_not_reported() {
    let mut world = World::split_at(LAYOUTS[1]);
    let (stuck, behind) = (world.stuck_write(), world.submit(put("k", "waits")));
    world.wait_for(stuck).unwrap_err();
    assert_eq!(world.blocked, [behind]);
}

/// The client only listens to its last attempt, and the claims of a conflict hold up others until it has heard.
#[test]
fn a_repeated_commit_is_answered_with_the_first_attempt() {
    for pause_millis in [20, 30, 40] {
        let mut world = World::split_at(LAYOUTS[1]);
        let (session, older, own) = (world.open_session(), world.begin(1), world.begin(2));
        world.routed(claim(older, "z")).unwrap();
        let Request::Write(write) = numbered(&["a", "z"], session, 1) else { unreachable!() };
        let attempts =
            [0; 2].map(|_| world.submit(Request::Write(Write { priority: Some(own), ..write.clone() })));
        world.pass_millis(pause_millis);
        world.submit(Request::ReleaseClaims { priority: older, key: bytes("z") });
        let first = world.wait_for(attempts[0]);
        world.pass_millis(5);
        assert_eq!(world.response(attempts[1]), Some(first), "{pause_millis}");
    }
}

#[test]
fn claims_in_a_loop_do_not_starve_a_write() {
    for is_repeated in [false, true] {
        let mut world = World::split_at(LAYOUTS[0]);
        let mut own = world.begin(0);
        world.routed(claim(own, "a")).unwrap();
        let write = world.submit(put("a", "1"));
        for id in 1..=15 {
            world.pass_millis(40);
            if !is_repeated {
                own = world.begin(id);
            }
            world.submit(claim(own, "a"));
        }
        written(world.wait_for(write).unwrap());
    }
}

#[test]
fn large_writes_that_wait_leave_room_for_reads() {
    let mut world = World::split_with(LAYOUTS[1], |settings| {
        Arc::make_mut(&mut settings.raft).uncommitted_bytes = settings.raft.entry_bytes;
    });
    world.stuck_write();
    for _ in 0..5 {
        world.submit(put("k", &"x".repeat(1 << 20)));
    }
    world.pass_millis(10);
    assert_eq!(value(world.routed(get("k", Consistency::Linearizable))).1, None);
}

#[test]
fn a_part_that_is_too_large_for_a_prescan_is_not_tested_either() {
    let mut world = World::split_with(["middle"], |settings| settings.limits.request_bytes = 10);
    let own = world.begin(1);
    written(world.routed(put("b", "1")).unwrap());
    // The split key ends both spans. A test of them would find the conflict.
    let response = world.routed(commit(own, own.age, &["a..", "b.."], &["a"]));
    assert!(matches!(response, Err(RequestError::TooLarge { .. })), "{response:?}");
}

#[test]
fn only_so_many_transactions_can_claim_spans() {
    let mut world = World::split_at(LAYOUTS[0]);
    let age = world.begin(0).age;
    let access = Access { keys: Keys { start: bytes("a"), end: Some(bytes("b")) }, is_exclusive: false };
    let claims =
        (0..1_025).map(|id| Request::Claim { priority: Priority { age, id }, access: access.clone() });
    let tokens: Vec<_> = claims.map(|claim| world.submit(claim)).collect();
    assert!(matches!(world.wait_for(tokens[1_024]), Err(RequestError::Busy { .. })));
    world.wait_for(tokens[1_023]).unwrap();
    world.routed(claim(Priority { age, id: 2_000 }, "c")).unwrap();
}

#[test]
fn a_conflict_can_keep_the_turn_of_a_transaction() {
    for layout in LAYOUTS {
        for (key, claims_on_conflict) in [("a", true), ("z", true), ("z", false)] {
            let mut world = World::split_at(layout);
            let own = world.begin(1);
            let changed = written(world.routed(put(key, "first")).unwrap());
            let attempt = |since| {
                let Request::Write(write) = commit(own, since, &[key], &["a", "z"]) else { unreachable!() };
                Request::Write(Write { claims_on_conflict, ..write })
            };
            assert!(matches!(
                world.routed(attempt(own.age)),
                Ok(Response::Write(WriteOutcome::Conflict { .. }))
            ));
            let younger = world.submit(put(key, "younger"));
            world.pass_millis(12);
            assert_eq!(world.response(younger).is_none(), claims_on_conflict);
            if claims_on_conflict {
                let committed = written(world.routed(attempt(changed)).unwrap());
                world.pass_millis(30);
                assert!(written(world.response(younger).unwrap().unwrap()) > committed);
            }
        }
    }
}

#[test]
fn a_commit_that_is_abandoned_holds_up_nobody_for_long() {
    for (layout, is_released) in LAYOUTS.into_iter().flat_map(|layout| [(layout, false), (layout, true)]) {
        let mut world = World::split_at(layout);
        let (older, own) = (world.begin(1), world.begin(2));
        world.routed(claim(older, "z")).unwrap();
        let Request::Write(write) = commit(own, own.age, &["z"], &["a", "z"]) else { unreachable!() };
        let abandoned = world.submit(Request::Write(Write { claims_on_conflict: true, ..write }));
        world.pass_millis(10);
        for key in ["a", "z"].into_iter().filter(|_| is_released) {
            world.routed(Request::ReleaseClaims { priority: own, key: bytes(key) }).unwrap();
        }
        world.submit(commit(older, older.age, &[], &["z"]));
        assert!(matches!(world.wait_for(abandoned), Ok(Response::Write(WriteOutcome::Conflict { .. }))));
        let younger = world.submit(put("z", "younger"));
        world.pass_millis(if is_released { 12 } else { 70 });
        written(world.response(younger).unwrap().unwrap());
    }
}

#[test]
fn a_stale_page_does_not_pass_a_lock_on_a_later_page() {
    let mut world = World::split_at(LAYOUTS[1]);
    written(world.routed(put("i", "1")).unwrap());
    written(world.routed(put("j", "1")).unwrap());
    world.stuck_write();
    let present = world.begin(2).age;
    let scan = Scan { start: bytes("i"), end: bytes("l"), reverse: false, limit: 1, keys_only: false };
    let read = Read { query: Query::Scan(scan), consistency: Consistency::Stale(Duration::from_secs(1)) };
    let response = world.routed(Request::Read(read));
    assert!(matches!(response, Ok(Response::Page { timestamp, .. }) if timestamp > present), "{response:?}");
}
