//! Row locks. The simulator checks their safety under faults; these tests show who waits for whom, and that nothing but a
//! crash loses a lock.

use std::time::Duration;

use keys::Timestamp;
use store::command::intent::Mode;
use store::command::layout::LayoutChange;
use store::command::request::{
    self, Condition, Held, Operation, Request, RequestError, Response, Test, Write, WriteOutcome,
};
use store::command::row_lock::{Grant, IfLocked, LockRows, LockedRows, Locker, Renewal, Takes, UnlockRows};
use store::mutant::Mutant;
use store::types::ClusterVersion;

use crate::cluster::placement::cluster;
use crate::cluster::ranges::{bytes, split};
use crate::cluster::staging::puts;
use crate::cluster::world::World;
use crate::cluster::{catches, delete, put};

/// The keys "a", "k" and "r" are in three ranges.
const SPLITS: [&str; 2] = ["h", "p"];
const LAYOUTS: [&[&str]; 2] = [&[], &SPLITS];
const MODES: [Mode; 4] = [Mode::KeyShare, Mode::Share, Mode::NoKeyUpdate, Mode::Update];
const WAIT: IfLocked = IfLocked::Wait(Duration::from_secs(1));

fn asking(session: u64, keys: &[&str], mode: Mode, if_locked: IfLocked) -> LockRows {
    LockRows {
        locker: Locker { session, number: 1 },
        keys: keys.iter().map(|key| (bytes(key), mode)).collect(),
        if_locked,
        most: usize::MAX,
        takes: Takes::All,
        is_fair: false,
        since: Timestamp::ZERO,
        is_durable: false,
    }
}

fn locked(response: request::Result<Response>) -> LockedRows {
    let Ok(Response::Locked(locked)) = response else { panic!("{response:?}") };
    locked
}

/// Returns the write that sets keys under locks in the strongest mode.
fn commit(locks: &[(&str, Grant)], keys: &[&str]) -> Request {
    let test = |grant| Test::Held(Held { grant, mode: Mode::Update, stays: false });
    Request::Write(Write {
        conditions: locks
            .iter()
            .map(|(key, grant)| Condition { key: bytes(key), test: test(*grant) })
            .collect(),
        operations: keys.iter().map(|key| Operation::Put { key: bytes(key), value: bytes("new") }).collect(),
        ..Write::default()
    })
}

fn unlock(session: u64, key: &str) -> Request {
    Request::UnlockRows(UnlockRows { session, numbers: 1..2, key: bytes(key) })
}

impl World {
    fn lock(&mut self, request: LockRows) -> LockedRows {
        locked(self.routed(Request::LockRows(request.into())))
    }

    fn try_lock(&mut self, session: u64, key: &str, mode: Mode) -> Option<Grant> {
        self.lock(asking(session, &[key], mode, IfLocked::Stop)).rows.first().and_then(|row| row.grant)
    }

    fn grant(&mut self, session: u64, key: &str) -> Grant {
        self.try_lock(session, key, Mode::Update).unwrap()
    }

    fn commits(&mut self, locks: &[(&str, Grant)], keys: &[&str]) -> bool {
        matches!(self.routed(commit(locks, keys)), Ok(Response::Write(WriteOutcome::Written { .. })))
    }
}

#[test]
fn modes_conflict_as_in_postgresql() {
    let mut world = World::split_at(SPLITS);
    let mut granted = Vec::new();
    for (held, wanted) in MODES.into_iter().flat_map(|held| MODES.map(|wanted| (held, wanted))) {
        world.try_lock(1, "k", held).unwrap();
        granted.push(u8::from(world.try_lock(2, "k", wanted).is_some()));
        world.routed(unlock(2, "k")).unwrap();
        world.try_lock(1, "k", wanted).expect("a session never blocks itself");
        world.routed(unlock(1, "k")).unwrap();
    }
    assert_eq!(granted, [1, 1, 1, 0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]);
}

#[test]
fn writes_are_refused_by_the_locks_in_their_way() {
    catches(Mutant::ExistsPassesRowLocks, || {
        for splits in LAYOUTS {
            let mut world = World::split_at(splits);
            world.routed(put("k", "v")).unwrap();
            let child = Request::Write(Write {
                conditions: vec![Condition { key: bytes("k"), test: Test::Exists }],
                operations: vec![Operation::Put { key: bytes("a"), value: bytes("child") }],
                ..Write::default()
            });
            let refused = |mode| Err(RequestError::RowLocked { key: bytes("k"), mode });
            for mode in MODES {
                world.try_lock(1, "k", mode).unwrap();
                assert_eq!(world.routed(delete("k")), refused(Mode::Update));
                assert_eq!(world.routed(put("k", "v")) == refused(Mode::NoKeyUpdate), mode > Mode::KeyShare);
                assert_eq!(world.routed(child.clone()) == refused(Mode::KeyShare), mode == Mode::Update);
                world.routed(unlock(1, "k")).unwrap();
            }
        }
    });
}

#[test]
fn waiters_take_turns_and_get_the_row_of_their_predecessor() {
    for splits in LAYOUTS {
        let mut world = World::split_at(splits);
        let mut grant = world.grant(1, "k");
        let waiters = [2, 3, 4].map(|session| {
            let token = world.submit(Request::LockRows(asking(session, &["k"], Mode::Update, WAIT).into()));
            world.pass_millis(5);
            token
        });
        for (turn, waiter) in waiters.iter().enumerate() {
            assert!(waiters[turn..].iter().all(|later| world.response(*later).is_none()));
            // The lock's range is not the anchor.
            assert!(world.commits(&[("k", grant)], &["a", "k"]));
            let row = locked(world.wait_for(*waiter)).rows.remove(0);
            assert_eq!(row.value.unwrap(), "new");
            grant = row.grant.unwrap();
        }
    }
}

#[test]
fn a_waiter_learns_its_blockers_and_keeps_its_place() {
    let mut world = World::split_at(SPLITS);
    world.grant(1, "k");
    let brief = asking(2, &["k"], Mode::Update, IfLocked::Wait(Duration::from_millis(5)));
    let blocked = world.lock(brief.clone());
    assert_eq!((blocked.rows, blocked.blockers), (vec![], vec![1]));
    world.routed(unlock(1, "k")).unwrap();
    assert_eq!(world.try_lock(3, "k", Mode::Update), None);
    assert!(world.lock(brief).rows[0].grant.is_some());
}

#[test]
fn only_a_fair_request_waits_behind_another() {
    let mut world = World::split_at(SPLITS);
    let grant = world.try_lock(1, "k", Mode::Share).unwrap();
    world.lock(asking(2, &["k"], Mode::Update, IfLocked::Wait(Duration::ZERO)));
    assert_eq!(
        world.routed(Request::RenewLocks(vec![(bytes("k"), grant)])),
        Ok(Response::Renewed(vec![Renewal::Wanted]))
    );
    let shared = asking(3, &["k"], Mode::Share, IfLocked::Wait(Duration::ZERO));
    let behind = world.lock(LockRows { is_fair: true, ..shared.clone() });
    assert_eq!((behind.blockers, behind.is_only_behind), (vec![2], true));
    assert!(world.lock(shared).rows[0].grant.is_some());
}

#[test]
fn the_second_of_two_upgrades_does_not_wait() {
    let mut world = World::split_at(SPLITS);
    let upgrade = |session| LockRows {
        is_fair: true,
        ..asking(session, &["k"], Mode::Update, IfLocked::Wait(Duration::ZERO))
    };
    for session in [1, 2] {
        world.try_lock(session, "k", Mode::Share).unwrap();
    }
    let outcomes = [3, 1, 2, 1].map(|session| world.lock(upgrade(session)));
    assert_eq!(outcomes.each_ref().map(|locked| locked.is_deadlock), [false, false, true, false]);
    assert_eq!(outcomes[2].blockers, [1]);
}

#[test]
fn the_locks_of_all_ranges_share_the_memory_of_a_node() {
    let mut world = World::split_with(SPLITS, |settings| settings.limits.row_lock_bytes = 10_000);
    let mut fill = |prefix: &str| {
        let mut is_granted = |number: &u32| {
            let request = asking(1, &[&format!("{prefix}{number}")], Mode::Update, IfLocked::Stop);
            world.routed(Request::LockRows(request.into())).is_ok()
        };
        (0..1_000).take_while(&mut is_granted).count()
    };
    let counts = ["a", "k", "r"].map(&mut fill);
    assert!(counts[0] > 5 && counts[1] > 5 && counts[2] == 1, "{counts:?}");
    world.routed(unlock(1, "a")).unwrap();
    world.grant(2, "s");
}

#[test]
fn an_insert_locks_no_key_that_exists_and_waits_for_its_deletion() {
    let mut world = World::split_at(SPLITS);
    world.routed(put("k", "v")).unwrap();
    let insert = LockRows { takes: Takes::Absent, ..asking(2, &["k"], Mode::NoKeyUpdate, WAIT) };
    let row = world.lock(insert.clone()).rows.remove(0);
    assert_eq!((row.grant, row.value), (None, Some(bytes("v"))));
    let grant = world.grant(1, "k");
    let waiter = world.submit(Request::LockRows(insert.into()));
    world.pass_millis(5);
    let Request::Write(write) = commit(&[("k", grant)], &[]) else { panic!() };
    world
        .routed(Request::Write(Write { operations: vec![Operation::Delete { key: bytes("k") }], ..write }))
        .unwrap();
    assert!(locked(world.wait_for(waiter)).rows[0].grant.is_some());
}

#[test]
fn skipping_takes_no_more_than_is_wanted_and_nothing_absent() {
    let mut world = World::split_at(SPLITS);
    for key in ["i", "k", "l"] {
        world.routed(put(key, "job")).unwrap();
    }
    world.grant(1, "i");
    let asked = asking(2, &["i", "j", "k", "l"], Mode::Update, IfLocked::Skip);
    let rows = world.lock(LockRows { most: 1, takes: Takes::Present, ..asked }).rows;
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.grant.is_some())), [false, false, true]);
    assert!(["j", "l"].iter().all(|key| world.try_lock(3, key, Mode::Update).is_some()));
}

#[test]
fn a_request_can_pass_over_the_keys_that_have_changed() {
    let mut world = World::split_at(SPLITS);
    world.routed(put("k", "job")).unwrap();
    let since = world.lock(asking(1, &["j"], Mode::Update, WAIT)).timestamp;
    world.routed(put("i", "job")).unwrap();
    let asked = asking(2, &["i", "j", "k"], Mode::Update, IfLocked::Skip);
    let rows = world.lock(LockRows { takes: Takes::Unchanged, since, ..asked }).rows;
    assert_eq!(Vec::from_iter(rows.iter().map(|row| row.grant.is_some())), [false, false, true]);
}

#[test]
fn a_grant_shows_no_write_that_may_be_lost() {
    catches(Mutant::GrantShowsWriteInFlight, || {
        let mut world = World::split_at(SPLITS);
        let (range, leader) = (world.range_with("k").range, world.leader_with("k"));
        world.routed(put("k", "old")).unwrap();
        world.mute(range);
        world.request(leader, put("k", "new"));
        world.pass_millis(1);
        let token = world.request(leader, Request::LockRows(asking(1, &["k"], Mode::Update, WAIT).into()));
        world.pass_millis(1);
        assert!(world.response(token).is_none());
    });
}

#[test]
fn a_lock_lasts_while_it_is_renewed_and_then_fails_its_commit() {
    let mut world = World::split_with(SPLITS, |settings| settings.lock_lifetime = Duration::from_millis(300));
    let grant = world.grant(1, "k");
    let renew = Request::RenewLocks(vec![(bytes("k"), grant), (bytes("r"), grant)]);
    for _ in 0..5 {
        world.pass_millis(200);
        assert_eq!(world.routed(renew.clone()), Ok(Response::Renewed(vec![Renewal::Held])));
    }
    world.pass_millis(400);
    assert_eq!(world.routed(renew), Ok(Response::Renewed(vec![Renewal::Lost])));
    assert_ne!(world.grant(1, "k"), grant);
    assert!(!world.commits(&[("k", grant)], &["k"]));
}

#[test]
fn a_handover_keeps_the_youngest_lock() {
    catches(Mutant::HandoverLosesRowLocks, || {
        let mut world = World::split_at(SPLITS);
        let (range, from) = (world.range_with("k").range, world.leader_with("k"));
        let grant = world.grant(1, "k");
        world.transfer(range, from, (from + 1) % 3);
        assert_eq!(world.try_lock(2, "k", Mode::Update), None);
        assert!(world.commits(&[("k", grant)], &["k"]));
        world.grant(2, "k");
    });
}

#[test]
fn a_split_keeps_the_youngest_locks() {
    for mutant in [Mutant::SplitLosesRowLocks, Mutant::ChildForgetsRowLocks] {
        catches(mutant, || {
            for splits in LAYOUTS {
                let mut world = World::split_at(splits);
                let locks = [("i", world.grant(1, "i")), ("k", world.grant(1, "k"))];
                world.routed(split("j")).unwrap();
                assert!(world.commits(&locks, &["i"]));
                world.grant(2, "k");
            }
        });
    }
}

#[test]
fn a_durable_lock_outlives_its_leader() {
    catches(Mutant::DurableLockUnlogged, || {
        let mut world = World::split_at(SPLITS);
        let request = LockRows { is_durable: true, ..asking(1, &["k"], Mode::Update, WAIT) };
        let grant = world.lock(request).rows[0].grant.unwrap();
        let leader = world.leader_with("k");
        world.crash(leader);
        world.start(leader);
        world.pass_millis(1_000);
        assert!(world.commits(&[("k", grant)], &["k"]));
    });
}

#[test]
fn a_prepared_part_stands_in_for_a_lock_that_a_crash_has_lost() {
    catches(Mutant::PreparedLockIsShared, || {
        let mut world = World::split_at(SPLITS);
        let (anchor, from) = (world.leader_with("a"), world.leader_with("k"));
        let (range, holder) = (world.range_with("k").range, (anchor + 1) % 3);
        if from != holder {
            world.transfer(range, from, holder);
        }
        // The third part cannot be prepared, so the commit stays undecided.
        let third = world.range_with("r").range;
        let grant = world.grant(1, "k");
        world.muted.extend((0..3).map(|node| (third, node)));
        world.submit(commit(&[("k", grant)], &["a", "r"]));
        world.pass_millis(10);
        world.crash(holder);
        world.start(holder);
        let leads = |world: &World, node| {
            world.replica_status(node, range).is_some_and(|status| status.serves_writes)
        };
        world.until("a new leader", |world| (0..3).any(|node| leads(world, node)));
        let shared = asking(2, &["k"], Mode::Share, IfLocked::Stop);
        let leader = (0..3).find(|node| leads(&world, *node)).unwrap();
        let waiter = world.request(leader, Request::LockRows(shared.into()));
        world.pass_millis(30);
        assert!(world.response(waiter).is_none_or(|response| locked(response).rows.is_empty()));
    });
}

#[test]
fn a_commit_that_fails_elsewhere_keeps_its_locks() {
    catches(Mutant::AbortEndsRowLocks, || {
        let mut world = World::split_at(SPLITS);
        let grant = world.grant(1, "k");
        assert!(!world.commits(&[("k", grant), ("r", grant)], &["a"]));
        world.pass_millis(100);
        assert!(world.commits(&[("k", grant)], &["a"]));
    });
}

#[test]
fn a_leader_without_a_lease_vouches_for_nothing() {
    catches(Mutant::RenewsUnconfirmed, || {
        let mut world = World::split_at(SPLITS);
        let grant = world.grant(1, "k");
        let (range, leader) = (world.range_with("k").range, world.leader_with("k"));
        world.mute(range);
        // It steps down only after an election timeout, and its lease ends before that.
        while world.replica_status(leader, range).unwrap().serves_writes {
            let token = world.request(leader, Request::RenewLocks(vec![(bytes("k"), grant)]));
            world.pass_millis(1);
            if world.response(token).is_none() {
                return;
            }
        }
        panic!("it has vouched until it stepped down");
    });
}

#[test]
fn stages_and_row_locks_keep_each_other_out() {
    let mut world = World::split_at(SPLITS);
    let owner = world.open_owner("r");
    world.grant(1, "k");
    let stage = puts(&owner, &["k", "l"], "staged");
    assert_eq!(
        world.stage(stage.clone()),
        Err(RequestError::RowLocked { key: bytes("k"), mode: Mode::NoKeyUpdate })
    );
    world.stage(store::command::intent::Stage { session: Some(1), ..stage }).unwrap();
    let asked = asking(2, &["l"], Mode::Update, WAIT);
    assert_eq!(
        world.routed(Request::LockRows(asked.clone().into())),
        Err(RequestError::LockedBy { owner: owner.clone() })
    );
    world.decide(&owner, 1);
    assert_eq!(world.lock(asked).rows[0].value, Some(bytes("staged")));
}

#[test]
fn a_range_with_row_locks_is_not_merged() {
    catches(Mutant::FreezesWithRowLocks, || {
        let mut world = cluster(3, |settings| settings.merge_after = Duration::from_millis(300));
        let (grant, ranges) = (world.grant(1, "d"), world.listed().len());
        world.lay_out(LayoutChange::Set {
            replication: None,
            merges: Some(true),
            split_keys: None,
            sites: None,
        });
        world.routed(Request::Unpin { key: bytes("d") }).unwrap();
        world.pass_millis(2_000);
        assert_eq!(world.listed().len(), ranges);
        assert!(world.commits(&[("d", grant)], &["d"]));
        world.until("the merge", |world| world.listed().len() < ranges);
    });
}

#[test]
fn a_stream_of_children_does_not_keep_their_parent_from_being_locked() {
    let mut world = World::split_at(SPLITS);
    world.routed(put("k", "parent")).unwrap();
    let mut waiter = None;
    for number in 0..400 {
        world.submit(Request::Write(Write {
            conditions: vec![Condition { key: bytes("k"), test: Test::Exists }],
            operations: vec![Operation::Put { key: bytes(&format!("a{number}")), value: bytes("child") }],
            ..Write::default()
        }));
        if number == 50 {
            waiter = Some(world.submit(Request::LockRows(asking(1, &["k"], Mode::NoKeyUpdate, WAIT).into())));
        }
        world.pass_millis(1);
    }
    assert!(world.response(waiter.unwrap()).is_some());
}

#[test]
fn an_unlock_does_not_overtake_its_request() {
    let mut world = World::split_at(SPLITS);
    let request = world.submit(Request::LockRows(asking(1, &["k"], Mode::Update, WAIT).into()));
    world.routed(unlock(1, "k")).unwrap();
    let _ = world.wait_for(request);
    assert!(world.try_lock(2, "k", Mode::Update).is_some());
}

#[test]
fn no_lock_is_tested_before_the_upgrade_of_all_nodes() {
    let old = ClusterVersion(ClusterVersion::INTENTS.0 - 1);
    let mut world = World::split_with(SPLITS, |settings| settings.supported = old);
    let refusal = RequestError::NeedsUpgrade { needed: ClusterVersion::INTENTS, present: old };
    assert_eq!(world.routed(commit(&[("k", Grant(1))], &["a"])), Err(refusal));
}
