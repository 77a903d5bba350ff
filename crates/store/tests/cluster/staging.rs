//! Staged commits. The simulator checks their safety under faults; these tests show who waits for whom, and have the
//! schedules that it rarely finds.

use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::RangeId;
use store::command::intent::{Check, Intent, LockOwner, Mode, Stage, StagedKey};
use store::command::layout::LayoutChange;
use store::command::request::{
    self, Changes, Condition, Consistency, LeaseId, Operation, Query, Read, Request, RequestError, Response,
    Scan, Test, Write, WriteOutcome,
};
use store::mutant::Mutant;
use store::store::AdminRequest;
use store::types::ClusterVersion;

use crate::cluster::leases::put_with_ttl;
use crate::cluster::node::id;
use crate::cluster::placement::cluster;
use crate::cluster::ranges::{bytes, numbered};
use crate::cluster::timestamps::{FAR, with_local_rule};
use crate::cluster::world::World;
use crate::cluster::{catches, delete, get, put, value, written};

/// The keys "a", "k" and the record "r" are in three ranges.
const SPLITS: [&str; 2] = ["h", "p"];
const LAYOUTS: [&[&str]; 2] = [&[], &SPLITS];

fn span(start: &str, end: &str) -> Bounds {
    Bounds { start: bytes(start), end: bytes(end) }
}

fn one(owner: &LockOwner, key: &str, check: Check, intent: Intent) -> Stage {
    let keys = vec![StagedKey { key: bytes(key), check, intent }];
    Stage {
        owner: owner.clone(),
        session: None,
        attempt: 1,
        since: owner.opened,
        frees_space: false,
        keys,
        spans: Vec::new(),
    }
}

/// Returns a stage that sets keys, unless they have changed since the owner was opened.
pub fn puts(owner: &LockOwner, keys: &[impl AsRef<str>], value: &str) -> Stage {
    let keys = keys
        .iter()
        .flat_map(|key| one(owner, key.as_ref(), Check::Unchanged, Intent::Put(bytes(value))).keys);
    Stage { keys: keys.collect(), ..spans(owner, &[]) }
}

fn spans(owner: &LockOwner, spans: &[Bounds]) -> Stage {
    Stage { keys: Vec::new(), spans: spans.to_vec(), ..one(owner, "", Check::None, Intent::Delete) }
}

/// Returns the write that replaces the record of an open owner.
fn replace_record(owner: &LockOwner, value: &[u8]) -> Request {
    let key = || owner.record.clone();
    Request::Write(Write {
        conditions: vec![Condition { key: key(), test: Test::VersionIs(owner.opened) }],
        operations: vec![Operation::Put { key: key(), value: Bytes::copy_from_slice(value) }],
        ..Write::default()
    })
}

fn decision(owner: &LockOwner, attempt: u32) -> Request {
    replace_record(owner, &attempt.to_be_bytes())
}

fn resolve(owner: &LockOwner, keys: Bounds) -> Request {
    Request::Resolve { owner: owner.clone(), keys }
}

fn locked_by<T>(owner: &LockOwner) -> request::Result<T> {
    Err(RequestError::LockedBy { owner: owner.clone() })
}

pub fn numbers(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}{number:03}")).collect()
}

impl World {
    pub fn open_owner(&mut self, record: &str) -> LockOwner {
        LockOwner {
            record: bytes(record),
            opened: written(self.routed(put_with_ttl(record, 60_000)).unwrap()),
        }
    }

    /// Takes all locks of a stage. Returns the last timestamp, and whether a check has failed.
    pub fn stage(&mut self, mut stage: Stage) -> request::Result<(Timestamp, bool)> {
        let mut any_conflict = false;
        loop {
            let response = self.routed(Request::Stage(stage.clone().into()))?;
            let Response::Staged { timestamp, has_conflict, resume } = response else {
                panic!("{response:?}")
            };
            any_conflict |= has_conflict;
            let Some(resume) = resume else { return Ok((timestamp, any_conflict)) };
            stage.keys.retain(|staged| staged.key >= resume);
            let rest = Bounds { start: resume, end: Bytes::new() };
            stage.spans = stage.spans.iter().filter_map(|span| span.intersection(&rest)).collect();
        }
    }

    pub fn decide(&mut self, owner: &LockOwner, attempt: u32) -> Timestamp {
        written(self.routed(decision(owner, attempt)).unwrap())
    }

    fn resolve_all(&mut self, owner: &LockOwner) {
        let mut next = Some(Bytes::new());
        while let Some(start) = next {
            let response = self.routed(resolve(owner, Bounds { start, end: Bytes::new() }));
            let Ok(Response::Resolved { resume }) = response else { panic!("{response:?}") };
            next = resume;
        }
    }

    fn read(&mut self, key: &str) -> Option<Bytes> {
        value(self.routed(get(key, Consistency::Linearizable))).1
    }

    /// Returns the values of the keys below the record, in the order of the scan.
    fn scan_values(&mut self, reverse: bool, mut consistency: Consistency) -> Vec<Bytes> {
        let mut scan = Scan { start: bytes("a"), end: bytes("q"), reverse, limit: 0, keys_only: false };
        let mut values = Vec::new();
        loop {
            let response = self.routed(Request::Read(Read { query: Query::Scan(scan.clone()), consistency }));
            let Ok(Response::Page { timestamp, page }) = response else { panic!("{response:?}") };
            values.extend(page.rows.into_iter().map(|row| row.value));
            let Some(resume) = page.resume else { return values };
            *(if reverse { &mut scan.end } else { &mut scan.start }) = resume;
            consistency = Consistency::Snapshot(timestamp);
        }
    }

    fn has_no_intents(&self) -> bool {
        let running = (0..self.nodes.len()).filter(|at| self.nodes[*at].store.is_some());
        running.flat_map(|at| self.ranges(at)).all(|range| range.holders == 0)
    }

    /// Lets a node lead the range with a key, and returns that range.
    fn lead(&mut self, key: &str, at: usize) -> RangeId {
        self.pass_millis(100);
        let range = self.range_with(key).range;
        self.transfer(range, self.leader_with(key), at);
        range
    }

    pub fn transfer(&mut self, range: RangeId, from: usize, to: usize) {
        self.administer(from, AdminRequest::Transfer { range, to: id(to) }).unwrap();
        self.until("the transfer", |world| world.replica_status(to, range).unwrap().serves_writes);
        self.pass_millis(50);
    }

    /// Returns the node with the clock, and the two others.
    fn roles(&self) -> [usize; 3] {
        [0, 1, 2].map(|next| (self.leader().unwrap() + next) % 3)
    }
}

#[test]
fn readers_pass_an_open_owner_and_see_its_commit_at_one_timestamp() {
    for (splits, reverse) in LAYOUTS.into_iter().flat_map(|splits| [(splits, false), (splits, true)]) {
        let mut world = World::split_with(splits, |settings| settings.limits.page_keys = 2);
        let keys = [numbers("a", 20), numbers("k", 20)].concat();
        keys.iter().step_by(2).for_each(|key| drop(world.routed(put(key, "old")).unwrap()));
        let owner = world.open_owner("r");
        assert!(!world.stage(puts(&owner, &keys, "new")).unwrap().1);
        assert_eq!(world.scan_values(reverse, Consistency::Linearizable), ["old"; 20]);
        assert_eq!(world.routed(resolve(&owner, span("", ""))), locked_by(&owner));

        let decided = world.decide(&owner, 1);
        assert_eq!(world.scan_values(reverse, Consistency::Snapshot(decided.previous())), ["old"; 20]);
        assert_eq!(world.scan_values(reverse, Consistency::Snapshot(decided)), ["new"; 40]);
        world.resolve_all(&owner);
        world.until("the followers", World::has_no_intents);
        assert_eq!(world.scan_values(reverse, Consistency::Snapshot(decided.previous())), ["old"; 20]);
    }
}

#[test]
fn locks_conflict_by_their_modes_and_only_on_their_keys() {
    let intents =
        || [Intent::Lock(Mode::KeyShare), Intent::Lock(Mode::Share), Intent::Put(bytes("v")), Intent::Delete];
    let conflicts =
        ["...x", "..xx", ".xxx", "xxxx"].map(|row| row.chars().map(|mark| mark == 'x').collect::<Vec<_>>());
    for splits in LAYOUTS {
        let mut world = World::split_at(splits);
        let [first, second] = ["r", "s"].map(|record| world.open_owner(record));
        for (held, conflicts) in intents().into_iter().zip(&conflicts) {
            let keys = numbers(&format!("a{:?}", held.mode()), 6);
            for key in &keys {
                world.routed(put(key, "old")).unwrap();
                world.stage(one(&first, key, Check::None, held.clone())).unwrap();
            }
            let mut results: Vec<_> = (intents().into_iter().zip(&keys))
                .map(|(wanted, key)| world.stage(one(&second, key, Check::None, wanted)).map(drop))
                .collect();
            results.extend([put(&keys[4], "v"), delete(&keys[5])].map(|write| world.routed(write).map(drop)));
            let expected = conflicts
                .iter()
                .chain(&conflicts[2..])
                .map(|is| if *is { locked_by(&first) } else { Ok(()) });
            assert_eq!(results, expected.collect::<Vec<_>>(), "{held:?}");
            written(world.routed(put(&format!("{}-", keys[0]), "between")).unwrap());
        }
    }
}

#[test]
fn a_span_keeps_out_new_keys_and_writes_over_several_ranges() {
    let mut world = World::split_at(SPLITS);
    let (owner, session) = (world.open_owner("r"), world.open_session());
    let (timestamp, _) = world.stage(spans(&owner, &[span("c", "m")])).unwrap();
    assert_eq!(world.routed(put("k", "v")), locked_by(&owner));
    assert_eq!(world.routed(numbered(&["a", "k"], session, 1)), locked_by(&owner));
    assert_eq!(world.read("a"), None);
    // The owner can validate the span, and stage its own changes there.
    world.stage(puts(&owner, &["d"], "new")).unwrap();
    let changes =
        Changes { keys: span("c", "h"), after: owner.opened, keys_only: true, wait: Duration::ZERO };
    let response = world.routed(changes.request(Some(timestamp)));
    assert!(matches!(&response, Ok(Response::Changes(page)) if page.closed == timestamp), "{response:?}");

    world.routed(delete("r")).unwrap();
    written(world.routed(numbered(&["a", "k"], session, 2)).unwrap());
    assert_eq!(world.read("d"), None);
}

#[test]
fn a_conflict_leaves_the_locks_for_the_next_attempt() {
    catches(Mutant::ConflictForgotten, || {
        let mut world = World::split_at(SPLITS);
        let owner = world.open_owner("r");
        world.routed(put("a", "other")).unwrap();
        let first = puts(&owner, &["a", "b", "k"], "first");
        let (since, has_conflict) = world.stage(first.clone()).unwrap();
        assert!(has_conflict && world.stage(first.clone()).unwrap().1);
        assert_eq!(world.routed(put("a", "again")), locked_by(&owner));

        let second = Stage { attempt: 2, since, ..puts(&owner, &["a", "k"], "second") };
        assert!(!world.stage(second.clone()).unwrap().1);
        world.stage(first).unwrap();
        world.decide(&owner, 2);
        assert_eq!(
            ["a", "b", "k"].map(|key| world.read(key)),
            [Some(bytes("second")), None, Some(bytes("second"))]
        );

        // A late duplicate does not undo a later write.
        world.routed(put("k", "later")).unwrap();
        world.resolve_all(&owner);
        world.stage(second).unwrap();
        assert_eq!(world.read("k").unwrap(), "later");
    });
}

#[test]
fn leaders_end_the_locks_of_an_owner_whose_client_is_gone() {
    for splits in LAYOUTS {
        let mut world = World::split_with(splits, |settings| settings.limits.page_keys = 2);
        let expiring = LockOwner {
            record: bytes("r"),
            opened: written(world.routed(put_with_ttl("r", 2_000)).unwrap()),
        };
        let [committed, malformed] = ["s", "t"].map(|record| world.open_owner(record));
        for (owner, prefix) in [(&expiring, "a"), (&committed, "k"), (&malformed, "m")] {
            world.stage(puts(owner, &numbers(prefix, 30), prefix)).unwrap();
        }
        world.decide(&committed, 1);
        written(world.routed(replace_record(&malformed, &[0, 0, 1])).unwrap());
        world.until("the end of the locks", |world| {
            world.has_no_intents() && (splits.is_empty() || world.is_quiescent())
        });
        assert_eq!(world.scan_values(false, Consistency::Linearizable), ["k"; 30]);
        let late = world.routed(decision(&expiring, 1));
        assert!(matches!(late, Ok(Response::Write(WriteOutcome::ConditionFailed { .. }))), "{late:?}");
    }
}

#[test]
fn intents_split_their_range_and_survive_snapshots_and_restarts() {
    let mut world = World::split_with(["p"], |settings| settings.split_bytes = 10_000);
    let ([clock, behind, _], owner, value) = (world.roles(), world.open_owner("r"), "v".repeat(200));
    world.crash(behind);
    for key in numbers("a", 150) {
        world.stage(puts(&owner, &[key], &value)).unwrap();
    }
    world.until("the splits", |world| world.ranges(clock).len() > 4);
    world.start(behind);
    let holders = |world: &World, at| Vec::from_iter(world.ranges(at).iter().map(|range| range.holders));
    world.until("the snapshots", |world| holders(world, behind) == holders(world, clock));
    assert!(world.installed > 0);
    world.pass_millis(1_000);
    world.restart_with(|_| {});
    world.settle();
    world.pass_millis(1_000);
    world.lead("a000", behind);
    world.decide(&owner, 1);
    assert_eq!(world.scan_values(false, Consistency::Linearizable), vec![bytes(&value); 150]);
}

#[test]
fn a_range_with_intents_is_not_merged() {
    catches(Mutant::FreezesWithIntents, || {
        let mut world = cluster(3, |settings| settings.merge_after = Duration::from_millis(300));
        let (owner, ranges) = (world.open_owner("r"), world.listed().len());
        world.stage(puts(&owner, &["d"], "new")).unwrap();
        world.lay_out(LayoutChange::Set {
            replication: None,
            merges: Some(true),
            split_keys: None,
            sites: None,
        });
        world.routed(Request::Unpin { key: bytes("d") }).unwrap();
        world.pass_millis(2_000);
        assert_eq!(world.listed().len(), ranges);
        world.decide(&owner, 1);
        world.until("the merge", |world| world.listed().len() < ranges);
        assert_eq!(world.read("d").unwrap(), "new");
    });
}

#[test]
fn a_poll_does_not_move_past_a_commit_that_is_not_resolved_yet() {
    catches(Mutant::PollPassesIntents, || {
        let mut world = World::split_at(SPLITS);
        let owner = world.open_owner("r");
        let changes = Changes {
            keys: span("a", "c"),
            after: owner.opened,
            keys_only: true,
            wait: Duration::from_secs(10),
        };
        let poll = world.submit(changes.request(None));
        world.stage(puts(&owner, &["a"], "new")).unwrap();
        let decided = world.decide(&owner, 1);
        world.routed(put("d", "other")).unwrap();
        let Ok(Response::Changes(page)) = world.wait_for(poll) else { panic!("no page") };
        assert_eq!(Vec::from_iter(page.events.iter().map(|event| event.version)), [decided]);
    });
}

#[test]
fn only_a_quorum_proves_that_an_owner_is_open() {
    catches(Mutant::RecordReadUnconfirmed, || {
        let mut world = World::split_at(SPLITS);
        let owner = world.open_owner("r");
        // Afterwards the leader of the record has no lease.
        world.until("rest", World::is_quiescent);
        world.pass_millis(500);
        world.mute(world.range_with("r").range);
        world.stage(puts(&owner, &["a"], "new")).unwrap();
        let read = world.submit(get("a", Consistency::Linearizable));
        world.pass_millis(50);
        assert_eq!(world.response(read), None);
        world.muted.clear();
        assert_eq!(value(world.wait_for(read)).1, None);
    });
}

#[test]
fn a_replica_that_has_not_seen_the_record_does_not_end_its_owner() {
    catches(Mutant::OldAnswerEndsOwner, || {
        let mut world = World::split_at(SPLITS);
        let [clock, other, _] = world.roles();
        let range = world.lead("r", other);
        world.routed(put("s", "older")).unwrap();
        world.pass_millis(30);
        world.muted.insert((range, clock));
        let owner = world.open_owner("r");
        world.stage(puts(&owner, &["a"], "new")).unwrap();
        world.pass_millis(100);
        world.muted.clear();
        world.decide(&owner, 1);
        assert_eq!(world.read("a").unwrap(), "new");
    });
}

#[test]
fn a_timestamp_from_before_the_decision_resolves_nothing() {
    catches(Mutant::ResolvedBeforeDecision, || {
        let mut world = World::split_at(SPLITS);
        let [clock, slow, other] = world.roles();
        world.lead("a", slow);
        world.lead("r", other);
        let owner = world.open_owner("r");
        world.stage(puts(&owner, &["a"], "staged")).unwrap();
        // Both requests get timestamps from before the decision, which arrive after the news of it.
        world.distances.insert((clock, slow), 80_000);
        world.slow.insert(slow, world.time + Duration::from_secs(1));
        world.request(slow, resolve(&owner, span("a", "b")));
        let write = world.request(slow, put("a", "later"));
        world.slow.clear();
        world.pass_millis(10);
        let decided = written(world.answer(other, decision(&owner, 1)).unwrap());
        assert!(written(world.wait_for(write).unwrap()) > decided);
    });
}

#[test]
fn only_a_quorum_proves_that_no_intent_is_left() {
    catches(Mutant::ResolvedWithoutProof, || {
        let mut world = World::split_at(SPLITS);
        let owner = world.open_owner("r");
        world.decide(&owner, 1);
        world.mute(world.range_with("a").range);
        let token = world.submit(resolve(&owner, span("a", "b")));
        world.pass_millis(50);
        assert_eq!(world.response(token), None);
        world.muted.clear();
        assert_eq!(world.wait_for(token), Ok(Response::Resolved { resume: None }));
    });
}

#[test]
fn a_decision_under_a_local_rule_is_later_than_its_intents() {
    catches(Mutant::DecisionTakesPrefetched, || {
        let mut world = with_local_rule();
        let owner = world.open_owner("c");
        world.distances.insert((0, FAR), 60_000);
        let (staged, _) = world.stage(puts(&owner, &["a1"], "new")).unwrap();
        assert!(written(world.answer(FAR, decision(&owner, 1)).unwrap()) > staged);
    });
}

#[test]
fn a_locked_key_outlasts_its_ttl() {
    catches(Mutant::ExpiryIgnoresIntents, || {
        let mut world = World::split_at(SPLITS);
        let owner = world.open_owner("r");
        world.routed(put_with_ttl("a", 2_000)).unwrap();
        world.stage(one(&owner, "a", Check::Exists, Intent::Lock(Mode::KeyShare))).unwrap();
        world.pass_millis(2_500);
        assert!(world.read("a").is_some());
        world.routed(delete("r")).unwrap();
        world.pass_millis(500);
        assert_eq!(world.read("a"), None);
    });
}

#[test]
fn a_committed_change_ends_a_lease_before_it_is_resolved() {
    catches(Mutant::KeepAliveIgnoresIntents, || {
        let mut world = World::split_at(SPLITS);
        let lease =
            LeaseId { key: bytes("a"), version: written(world.routed(put_with_ttl("a", 2_000)).unwrap()) };
        let owner = world.open_owner("r");
        world.stage(puts(&owner, &["a"], "new")).unwrap();
        world.decide(&owner, 1);
        assert!(!world.is_alive(&lease));
    });
}

#[test]
fn a_full_disk_takes_only_the_stages_that_free_space() {
    catches(Mutant::StageIgnoresReserve, || {
        let mut world = World::without_space(&SPLITS);
        let Request::Write(open) = put_with_ttl("r", 60_000) else { unreachable!() };
        let freeing = |write| Request::Write(Write { frees_space: true, ..write });
        let owner = LockOwner { record: bytes("r"), opened: written(world.routed(freeing(open)).unwrap()) };
        let lock = one(&owner, "a", Check::None, Intent::Lock(Mode::Share));
        for stage in [puts(&owner, &["a"], "new"), lock, spans(&owner, &[span("a", "b")])] {
            let refused = world.stage(stage);
            assert!(matches!(refused, Err(RequestError::DiskReserve { .. })), "{refused:?}");
        }
        let Request::Write(old) = put("b", "old") else { unreachable!() };
        written(world.routed(freeing(old)).unwrap());
        world.stage(one(&owner, "b", Check::None, Intent::Delete)).unwrap();
        world.stage(Stage { frees_space: true, ..puts(&owner, &["k"], "new") }).unwrap();
        let Request::Write(decision) = decision(&owner, 1) else { unreachable!() };
        written(world.routed(freeing(decision)).unwrap());
        world.resolve_all(&owner);
        assert_eq!(world.read("k").unwrap(), "new");
    });
}

#[test]
fn only_the_oldest_owner_may_add_spans_to_a_range_that_has_too_many() {
    let mut world = World::split_at(SPLITS);
    let owners = Vec::from_iter(numbers("r", 6).iter().map(|record| world.open_owner(record)));
    // Each call locks 3 MB of bounds.
    let wide = |call: usize| {
        let bound = |number: usize, fill: &str| format!("a{call}{number:03}{}", fill.repeat(3_000));
        Vec::from_iter((0..500).map(|number| span(&bound(number, "0"), &bound(number, "1"))))
    };
    for (call, owner) in
        owners.iter().map(|owner| (0, owner)).chain(owners[1..].iter().map(|owner| (1, owner)))
    {
        world.stage(spans(owner, &wide(call))).unwrap();
    }
    world.stage(spans(&owners[0], &wide(1))).unwrap();
    let refused = world.stage(spans(&owners[1], &[span("b", "c")]));
    assert!(matches!(refused, Err(RequestError::Busy { .. })), "{refused:?}");
    world.stage(spans(&owners[0], &[span("b", "c")])).unwrap();
}

#[test]
fn staging_waits_for_the_upgrade_of_all_nodes() {
    let old = ClusterVersion(ClusterVersion::INTENTS.0 - 1);
    let mut world = World::split_with(SPLITS, |settings| settings.supported = old);
    let owner = world.open_owner("r");
    let refusal = RequestError::NeedsUpgrade { needed: ClusterVersion::INTENTS, present: old };
    assert_eq!(world.stage(puts(&owner, &["a"], "new")), Err(refusal));
    world.restart_with(|settings| settings.supported = ClusterVersion::NEWEST);
    world.settle();
    world.pass_millis(1_000);
    world.stage(puts(&owner, &["a"], "new")).unwrap();
}

#[test]
fn what_could_not_be_committed_is_not_staged() {
    let mut world = World::split_with(SPLITS, |settings| settings.limits.value_bytes = 10);
    let owner = world.open_owner("r");
    let invalid = [
        spans(&owner, &[]),
        Stage { spans: vec![span("b", "c")], ..puts(&owner, &["a"], "v") },
        puts(&owner, &["b", "a"], "v"),
        puts(&owner, &["a", "a"], "v"),
        puts(&owner, &["r"], "v"),
        puts(&LockOwner { opened: Timestamp::ZERO, ..owner.clone() }, &["a"], "v"),
        spans(&owner, &[span("b", "a")]),
        spans(&owner, &[span("a", "c"), span("b", "d")]),
        spans(&owner, &[span("a", "")]),
    ];
    for stage in invalid {
        assert!(matches!(world.stage(stage.clone()), Err(RequestError::Invalid { .. })), "{stage:?}");
    }
    let many: Vec<_> = (1_000..2_025).map(|at| span(&format!("a{at}"), &format!("a{at}-"))).collect();
    for stage in [
        puts(&owner, &["a"], "more than ten bytes"),
        puts(&owner, &["k".repeat(5_000)], "v"),
        spans(&owner, &many),
    ] {
        assert!(matches!(world.stage(stage), Err(RequestError::TooLarge { .. })));
    }
    assert!(world.has_no_intents());
}
