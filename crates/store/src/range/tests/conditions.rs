use keys::Timestamp;
use raft::{LogIndex, Term};

use super::fixture::{Leader, bytes, condition, delete, numbered, operations, put, put_if, timestamp};
use crate::command::request::{Test, Write, WriteOutcome};
use crate::range::Overlay;

fn checked(leader: &mut Leader, test: Test) -> Option<(Timestamp, Option<bytes::Bytes>)> {
    match leader.try_write(put_if([condition("k", test)], "other", "x")).unwrap() {
        crate::range::Evaluated::Propose(_) => None,
        crate::range::Evaluated::Response { outcome, .. } => match outcome {
            WriteOutcome::ConditionFailed { index: 0, version, value, .. } => Some((version, value)),
            other => panic!("{other:?}"),
        },
    }
}

#[test]
fn every_test_works_with_and_without_a_value() {
    let mut leader = Leader::new();
    for in_flight in [false, true] {
        let absent = Some((Timestamp::ZERO, None));
        assert_eq!(checked(&mut leader, Test::Absent), None);
        assert_eq!(checked(&mut leader, Test::VersionIs(Timestamp::ZERO)), None);
        assert_eq!(checked(&mut leader, Test::Exists), absent);
        assert_eq!(checked(&mut leader, Test::ValueIs(bytes(""))), absent);
        assert_eq!(checked(&mut leader, Test::VersionIs(Timestamp(1))), absent);
        leader.propose(operations([put("k", "v")]));
        let version = leader.overlay.timestamp();
        if !in_flight {
            leader.commit();
        }
        let found = Some((version, Some(bytes("v"))));
        assert_eq!(checked(&mut leader, Test::Exists), None);
        assert_eq!(checked(&mut leader, Test::ValueIs(bytes("v"))), None);
        assert_eq!(checked(&mut leader, Test::VersionIs(version)), None);
        assert_eq!(checked(&mut leader, Test::Absent), found);
        assert_eq!(checked(&mut leader, Test::ValueIs(bytes("w"))), found);
        assert_eq!(checked(&mut leader, Test::VersionIs(Timestamp::ZERO)), found);
        leader.propose(operations([delete("k")]));
        if !in_flight {
            leader.commit();
        }
    }
}

#[test]
fn the_first_failed_condition_is_reported() {
    let mut leader = Leader::new();
    let version = leader.put("a", "1");
    let conditions = [
        condition("a", Test::Exists),
        condition("a", Test::ValueIs(bytes("2"))),
        condition("b", Test::Exists),
    ];
    let (outcome, _) = leader.answer(put_if(conditions, "c", "x"));
    let value = Some(bytes("1"));
    assert_eq!(outcome, WriteOutcome::ConditionFailed { timestamp: version, index: 1, version, value });
}

#[test]
fn a_failed_condition_waits_for_the_entries_it_depends_on() {
    let mut leader = Leader::new();
    let applied = leader.state.applied();
    let on_applied = leader.answer(put_if([condition("k", Test::Exists)], "k", "x"));
    assert_eq!(on_applied.1, applied.position.index);
    assert_eq!(timestamp(&on_applied.0), applied.timestamp);

    let holds = leader.propose(operations([put("a", "1")]));
    let holds_at = leader.overlay.timestamp();
    let unrelated = leader.propose(operations([put("b", "1")]));
    // A condition that holds counts as well. Entries that were not looked at may be lost.
    let conditions = [condition("a", Test::Exists), condition("c", Test::Exists)];
    let (outcome, on) = leader.answer(put_if(conditions, "k", "x"));
    assert_eq!((on, timestamp(&outcome)), (holds, holds_at));
    let (_, on) = leader.answer(put_if([condition("b", Test::Absent)], "k", "x"));
    assert_eq!(on, unrelated);
    let (_, on) = leader.answer(put_if([condition("c", Test::Exists)], "k", "x"));
    assert_eq!(on, applied.position.index);
}

#[test]
fn effects_in_flight_count_until_the_leadership_ends() {
    let mut leader = Leader::new();
    leader.propose(put_if([condition("k", Test::Absent)], "k", "1"));
    leader.propose(put_if([condition("k", Test::ValueIs(bytes("1")))], "k", "2"));
    leader.answer(put_if([condition("k", Test::Absent)], "k", "3"));
    // A new leader is elected, and the entries are lost.
    leader.log.truncate(1);
    leader.term = Term(2);
    assert!(Overlay::begin(Term(2), &leader.state).is_none(), "the first entry of the term is not applied");
    let noop = raft::Entry { index: LogIndex(2), term: Term(2), payload: raft::Payload::Noop };
    leader.log.push(noop);
    leader.commit();
    leader.overlay = Overlay::begin(Term(2), &leader.state).unwrap();
    leader.done(put_if([condition("k", Test::Absent)], "k", "3"));
    assert_eq!(leader.value("k"), Some(bytes("3")));
}

#[test]
fn a_failed_condition_in_a_session_is_recorded() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    let write = numbered(put_if([condition("k", Test::Exists)], "k", "x"), session, 1, 1);
    let outcome = leader.done(write.clone());
    assert!(matches!(outcome, WriteOutcome::ConditionFailed { index: 0, .. }));
    // A late attempt gets the same outcome, although the condition would hold now.
    leader.put("k", "y");
    assert_eq!(leader.answer(write).0, outcome);
    assert_eq!(leader.value("k"), Some(bytes("y")));
    // Without a session, nothing is recorded.
    let (outcome, _) =
        leader.answer(Write { attempt: None, ..put_if([condition("q", Test::Exists)], "k", "x") });
    assert!(matches!(outcome, WriteOutcome::ConditionFailed { .. }));
}
