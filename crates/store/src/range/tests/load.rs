use std::fmt::Write;
use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::LogIndex;
use storage::engine::{Batch, Cursor, Engine, Span, View};
use storage::key::{Local, local, local_span};
use storage::memory::MemoryEngine;

use super::access::{own, set_policy};
use super::fixture::{Leader, RANGE, bytes, condition, load, numbered, operations, put, put_if};
use crate::command::effects::{Body, Ceiling, Change, Written};
use crate::command::intent::{Intent, LockOwner, NewIntent, Staged};
use crate::command::request::Test;
use crate::command::transaction::{Commit, Lock, Priority};
use crate::range::{Descriptor, FIRST_USER_RANGE, RangeState, StateError, apply};
use crate::types::codec::Malformed;
use crate::types::{ClusterVersion, Owner};

/// Returns a leader whose range has every kind of local state that the first release wrote.
fn full() -> Leader {
    let mut leader = Leader::new();
    let (one, two) = (leader.open_session(), leader.open_session());
    leader.done_by_first_release(numbered(operations([put("a", "1")]), one, 1, 1));
    leader.done_by_first_release(numbered(operations([put("b", "1")]), one, 2, 1));
    let failing = put_if([condition("a", Test::ValueIs(bytes("2")))], "c", "x");
    leader.done_by_first_release(numbered(failing, two, 7, 5));
    leader.open_session();
    let now = leader.state.applied().timestamp;
    let hold =
        leader.evaluate(|evaluator, clock| evaluator.hold(now, Duration::from_secs(1), None, clock)).unwrap();
    leader.accept(hold);
    leader.commit();
    assert!(leader.raise_gc_threshold(one));
    leader.commit();
    leader.physical(5_000);
    leader.done_by_first_release(numbered(operations([put("a", "2")]), one, 3, 2));
    leader.expire_sessions(Timestamp::from_millis(5_000));
    leader.commit();
    let failing = put_if([condition("a", Test::ValueIs(bytes("1")))], "c", "x");
    leader.done_by_first_release(numbered(failing, one, 4, 2));
    leader
}

#[test]
fn applied_state_is_loaded() {
    let leader = full();
    let state = &leader.state;
    assert_eq!(load(&leader.engine).unwrap(), *state);
    assert_eq!((state.sessions().len(), state.holds().len()), (1, 1));
    assert!(state.session_floor() > Timestamp::ZERO && state.gc_threshold() > Timestamp::ZERO);
    let kept: Vec<u64> = state.sessions().values().flat_map(|session| session.writes.clone()).collect();
    assert_eq!(kept, [2, 3, 4]);
}

/// The keys and values of range-local state, which are the format on disk: as written by the first release, and with
/// the additions of later cluster versions.
const STORED: &str = include_str!("local_state.txt");
const STORED_2: &str = include_str!("local_state_2.txt");
const STORED_3: &str = include_str!("local_state_3.txt");
const STORED_4: &str = include_str!("local_state_4.txt");
const STORED_5: &str = include_str!("local_state_5.txt");
const STORED_13: &str = include_str!("local_state_13.txt");

#[test]
fn the_format_of_range_local_state_never_changes() {
    assert_eq!(stored(&full().engine), STORED);
    let mut newest = full();
    newest.accept_body(Body::SetClusterVersion { version: ClusterVersion::SETTLES });
    newest.commit();
    let session = newest.open_session();
    newest.done(numbered(operations([put("a", "3")]), session, 1, 1));
    let failing = put_if([condition("a", Test::Absent)], "a", "4");
    newest.done(numbered(failing, session, 2, 1));
    newest.settle(session, 3).unwrap();
    newest.commit();
    assert_eq!(load(&newest.engine).unwrap(), newest.state);
    assert_eq!(stored(&newest.engine), STORED_2);
    newest.accept_body(Body::SetClusterVersion { version: ClusterVersion::ACCESS });
    newest.commit();
    own(&mut newest, Some(Owner::named("certificate:CN=app")));
    set_policy(&mut newest, Timestamp::ZERO).unwrap();
    newest.commit();
    assert_eq!(load(&newest.engine).unwrap(), newest.state);
    assert_eq!(stored(&newest.engine), STORED_3);
}

#[test]
fn the_format_of_both_halves_of_a_split_never_changes() {
    let mut leader = full();
    leader.accept_body(Body::SetClusterVersion { version: ClusterVersion(4) });
    leader.commit();
    let ceiling = Ceiling { timestamp: Timestamp(77), next_range: raft::RangeId(9) };
    leader.accept_body(Body::Ceiling(ceiling));
    leader.commit();
    let members = raft::Configuration::bootstrap([(raft::NodeId(1), raft::DiskId(2))]);
    let split = leader
        .evaluate(|evaluator, clock| evaluator.split(&bytes("m"), FIRST_USER_RANGE, &members, true, clock));
    let last = leader.state.applied().position;
    let entry = raft::Entry {
        index: last.index.next(),
        term: last.term,
        payload: raft::Payload::Command(split.unwrap().unwrap().entry),
    };
    let mut applied = apply(&mut leader.state, &[entry]).unwrap();
    let mut child = *applied.child.unwrap();
    let created = leader.state.finish_split(&mut child, &leader.engine.view(), &mut applied.batch).unwrap();
    applied.batch.changes.extend(created.changes);
    leader.engine.write(applied.batch).unwrap();
    // Older user ranges have this record, which is skipped.
    let mut older = Batch::default();
    older.put(local(FIRST_USER_RANGE, Local::Followed), vec![1, 0]);
    leader.engine.write(older).unwrap();
    assert_eq!(load(&leader.engine), Ok(leader.state));
    assert_eq!(RangeState::load(&leader.engine.view(), FIRST_USER_RANGE, ClusterVersion::NEWEST), Ok(child));
    assert_eq!(stored(&leader.engine), STORED_4);
}

#[test]
fn the_format_of_conflicts_locks_and_commits_never_changes() {
    let mut leader = Leader::new();
    leader.accept_body(Body::SetClusterVersion { version: ClusterVersion(5) });
    leader.commit();
    let since = leader.open_session();
    let written_at = leader.put("a", "1");
    leader.done(numbered(
        put_if([condition("a", Test::Unchanged { since, end: None })], "a", "2"),
        since,
        1,
        1,
    ));
    let part = put_if([condition("b", Test::Unchanged { since, end: Some(bytes("c")) })], "d", "3");
    let (transaction, anchor, priority) = (Timestamp(7), bytes("z"), Priority { age: since, id: 9 });
    let changes = vec![Change::new(bytes("d"), Some(bytes("3")))];
    leader.accept_body(Body::Lock(
        Lock { transaction, anchor, priority, written_at, accesses: part.accesses().collect(), changes }
            .into(),
    ));
    let parts = vec![Bounds { start: bytes("m"), end: Bytes::new() }];
    let commit = Commit { transaction: Timestamp(8), anchor: bytes("e"), timestamp: written_at, parts };
    leader
        .accept_body(Body::Commit(Written { changes: Vec::new(), deleted: 0, record: None }, commit.into()));
    leader.commit();
    assert_eq!(load(&leader.engine), Ok(leader.state));
    assert_eq!(stored(&leader.engine), STORED_5);
}

/// Stages a put and a span, and returns the id of their holder.
pub(super) fn stage(leader: &mut Leader) -> Timestamp {
    leader.accept_body(Body::SetClusterVersion { version: ClusterVersion::INTENTS });
    leader.commit();
    let (opened, holder) = (leader.put("r", "open"), leader.overlay.timestamp().next());
    let put =
        NewIntent { key: bytes("a"), intent: Intent::Put(bytes("1")), has_conflict: true, replaces: None };
    let (owner, spans) =
        (LockOwner { record: bytes("r"), opened }, vec![Bounds { start: bytes("k"), end: bytes("m") }]);
    leader.accept_body(Body::Stage(Staged { holder, owner, attempt: 2, intents: vec![put], spans }.into()));
    leader.commit();
    holder
}

#[test]
fn the_format_of_holders_never_changes() {
    let mut leader = Leader::new();
    stage(&mut leader);
    assert_eq!(load(&leader.engine), Ok(leader.state));
    assert_eq!(stored(&leader.engine), STORED_13);
}

fn stored(engine: &MemoryEngine) -> String {
    let view = engine.view();
    let span = Span { start: local_span(RANGE).start, end: local_span(FIRST_USER_RANGE).end };
    let mut cursor = view.cursor(&span);
    cursor.seek(&span.start).unwrap();
    let mut stored = String::new();
    while let Some((key, value)) = cursor.entry() {
        for (part, end) in [(key, ' '), (value, '\n')] {
            part.iter().for_each(|byte| write!(stored, "{byte:02x}").unwrap());
            stored.push(end);
        }
        cursor.next().unwrap();
    }
    stored
}

#[test]
fn an_empty_engine_loads_as_the_initial_state() {
    let state = load(&MemoryEngine::default()).unwrap();
    assert_eq!(state.applied(), Default::default());
    assert_eq!(*state.descriptor(), Descriptor::whole());
    assert_eq!(state.cluster_version(), ClusterVersion::FIRST);
}

#[test]
fn ranges_on_the_same_engine_are_separate() {
    let leader = full();
    let other =
        RangeState::load(&leader.engine.view(), raft::RangeId(RANGE.0 + 1), ClusterVersion(2)).unwrap();
    assert_eq!(other.applied(), Default::default());
    assert!(other.sessions().is_empty());
}

#[test]
fn state_from_a_newer_version_is_refused() {
    let mut leader = full();
    let version = ClusterVersion::NEWEST;
    let raise = leader.evaluate(|evaluator, clock| evaluator.set_cluster_version(version, clock)).unwrap();
    leader.accept(raise.unwrap());
    leader.commit();
    let supported = ClusterVersion(1);
    let refused = RangeState::load(&leader.engine.view(), RANGE, supported);
    assert_eq!(refused, Err(StateError::NewerClusterVersion { found: version, supported }));

    for what in [Local::Applied, Local::GcThreshold, Local::Descriptor, Local::SessionFloor] {
        assert_eq!(with(what, &[9]), StateError::NewerFormat { what, found: 9 });
    }
}

fn with(what: Local, value: &[u8]) -> StateError {
    let engine = full().engine;
    let mut batch = Batch::default();
    batch.put(local(RANGE, what), Bytes::copy_from_slice(value));
    engine.write(batch).unwrap();
    load(&engine).unwrap_err()
}

#[test]
fn damaged_state_is_refused() {
    let pieces = [
        Local::Applied,
        Local::Descriptor,
        Local::ClusterVersion,
        Local::GcThreshold,
        Local::SessionFloor,
        Local::Session(Timestamp(1)),
        Local::Hold(1),
        Local::Term(LogIndex(1)),
    ];
    for what in pieces {
        assert_eq!(with(what, &[]), StateError::Local { what, cause: Malformed::Truncated });
        assert_eq!(with(what, &[1]), StateError::Local { what, cause: Malformed::Truncated });
        let long = [&[1][..], &[1; 100]].concat();
        assert!(matches!(with(what, &long), StateError::Local { .. }), "{what:?}");
    }
    let orphan = Local::SessionWrite(Timestamp(1), 1);
    assert!(matches!(with(orphan, &[1]), StateError::Local { cause: Malformed::NotCanonical { .. }, .. }));
}
