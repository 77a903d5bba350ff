use keys::Timestamp;
use raft::Term;
use storage::engine::Engine;

use super::fixture::{Leader, bytes, condition, load, numbered, operations, put, put_if, timestamp};
use crate::command::effects::Body;
use crate::command::request::{RequestError, Test, Write};
use crate::range::{Evaluated, Overlay, RangeError};

fn write(session: Timestamp, number: u64, acknowledged_below: u64) -> Write {
    numbered(operations([put("k", &number.to_string())]), session, number, acknowledged_below)
}

#[test]
fn a_write_is_executed_once() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    let outcome = leader.done(write(session, 1, 1));
    leader.put("k", "another");
    let applied = leader.state.applied().position.index;
    assert_eq!(leader.answer(write(session, 1, 1)), (outcome.clone(), applied));
    // The same after a restart.
    leader.engine.flush().unwrap();
    leader.engine.crash(&mut |_| 0);
    leader.state = load(&leader.engine).unwrap();
    assert_eq!(leader.answer(write(session, 1, 1)).0, outcome);
    assert_eq!(leader.value("k"), Some(bytes("another")));
}

#[test]
fn a_retry_waits_for_the_attempt_in_flight() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    let index = leader.propose(write(session, 1, 1));
    leader.propose(write(session, 2, 1));
    let (outcome, on) = leader.answer(write(session, 1, 1));
    assert_eq!(on, index);
    assert_eq!(leader.commit()[0].outcome, Some(outcome));
}

#[test]
fn a_retry_executes_a_write_that_was_lost_with_its_leader() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    leader.propose(write(session, 1, 1));
    leader.log.pop();
    leader.overlay = Overlay::begin(Term(1), &leader.state).unwrap();
    leader.done(write(session, 1, 1));
    assert_eq!(leader.value("k"), Some(bytes("1")));
}

#[test]
fn a_recorded_outcome_takes_precedence_over_validation() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    let outcome = leader.done(write(session, 1, 1));
    leader.limits.value_bytes = 0;
    assert_eq!(leader.answer(write(session, 1, 1)).0, outcome);
}

#[test]
fn acknowledged_numbers_are_refused() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    leader.done(write(session, 1, 1));
    leader.done(write(session, 4, 1));
    // First in flight, then applied.
    leader.propose(write(session, 5, 3));
    for _ in 0..2 {
        for number in [1, 2] {
            let refused = leader.refused(write(session, number, 1));
            assert_eq!(refused, RequestError::AlreadyAcknowledged { session, number });
        }
        leader.answer(write(session, 4, 1));
        leader.commit();
    }
    let kept: Vec<u64> = leader.state.sessions()[&session].writes.iter().copied().collect();
    assert_eq!(kept, [4, 5]);
    // A lower floor that arrives late has no effect.
    leader.done(write(session, 3, 0));
    assert_eq!(leader.state.sessions()[&session].acknowledged_below, 3);
    assert_eq!(load(&leader.engine).unwrap(), leader.state);
}

#[test]
fn impossible_numbers_are_invalid() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    for (number, acknowledged_below) in [(0, 0), (1, 2)] {
        let refused = leader.refused(write(session, number, acknowledged_below));
        assert!(matches!(refused, RequestError::Invalid { .. }));
    }
}

#[test]
fn unacknowledged_writes_are_limited() {
    let mut leader = Leader::new();
    leader.limits.session_writes = 3;
    let session = leader.open_session();
    leader.done(write(session, 1, 1));
    leader.done(write(session, 2, 1));
    leader.propose(write(session, 3, 1));
    let refused = leader.refused(write(session, 4, 1));
    assert!(matches!(refused, RequestError::TooLarge { size: 4, limit: 3, .. }));
    leader.answer(write(session, 3, 1));
    // Acknowledging one write makes room for another.
    leader.propose(write(session, 4, 2));
    assert!(matches!(leader.refused(write(session, 5, 2)), RequestError::TooLarge { .. }));
    leader.commit();
    assert!(matches!(leader.refused(write(session, 5, 2)), RequestError::TooLarge { .. }));
}

#[test]
fn an_expired_session_is_refused_and_leaves_nothing_behind() {
    let mut leader = Leader::new();
    let (idle, active) = (leader.open_session(), leader.open_session());
    leader.done(write(idle, 1, 1));
    leader.physical(2_000);
    let floor = timestamp(&leader.done(write(active, 1, 1)));
    leader.expire_sessions(floor);
    // First in flight, then applied, then after a restart.
    for _ in 0..3 {
        for number in [1, 2] {
            let refused = leader.refused(write(idle, number, 1));
            assert_eq!(refused, RequestError::SessionExpired { session: idle });
        }
        leader.answer(write(active, 1, 1));
        leader.commit();
        leader.state = load(&leader.engine).unwrap();
    }
    assert_eq!(leader.state.sessions().len(), 1);
    assert_eq!(leader.state.session_floor(), floor);
    assert!(leader.evaluate(|evaluator, clock| evaluator.expire_sessions(floor, clock)).unwrap().is_none());
    leader.accept_body(Body::ExpireSessions { floor: idle });
    leader.commit();
    assert_eq!(leader.state.session_floor(), floor);
    // A session that never existed here, for example because another cluster used to be at this address.
    let unknown = floor.next();
    assert_eq!(leader.refused(write(unknown, 1, 1)), RequestError::SessionExpired { session: unknown });
}

#[test]
fn a_write_in_flight_keeps_its_session_alive() {
    let mut leader = Leader::new();
    let (idle, active) = (leader.open_session(), leader.open_session());
    leader.physical(2_000);
    leader.propose(write(active, 1, 1));
    let floor = leader.overlay.timestamp();
    leader.expire_sessions(floor);
    leader.propose(write(active, 2, 1));
    assert!(matches!(leader.refused(write(idle, 1, 1)), RequestError::SessionExpired { .. }));
    leader.commit();
    assert_eq!(leader.state.sessions().keys().copied().collect::<Vec<_>>(), [active]);
}

#[test]
fn an_expiry_never_affects_later_sessions() {
    let mut leader = Leader::new();
    leader.open_session();
    leader.put("k", "later");
    leader.expire_sessions(Timestamp::MAX);
    leader.commit();
    assert!(leader.state.session_floor() <= leader.state.applied().timestamp);
    let session = leader.open_session();
    leader.done(write(session, 1, 1));
}

/// Returns an upgraded leader with this limit of sessions.
fn full(sessions: usize) -> Leader {
    let mut leader = Leader::new();
    leader.limits.sessions = sessions;
    leader.upgrade();
    leader
}

/// Opens a session in the same way as a replica does.
fn open(leader: &mut Leader) -> Timestamp {
    let room = leader.evaluate(|evaluator, clock| evaluator.make_room_for_session(clock)).unwrap();
    room.map(|proposal| leader.accept(proposal));
    let proposal = leader.evaluate(|evaluator, clock| evaluator.open_session(None, clock)).unwrap();
    leader.accept(proposal);
    leader.overlay.timestamp()
}

#[test]
fn a_client_that_keeps_opening_sessions_does_not_harm_others() {
    let mut leader = full(10);
    let (working, idle) = (open(&mut leader), open(&mut leader));
    for number in 1..=8 {
        leader.done(write(working, number, number));
        leader.done(write(idle, number, number));
    }
    // A command that is called repeatedly opens a new session each time. Some are applied, others still in flight.
    let mut last = Timestamp::ZERO;
    for call in 0..50 {
        last = open(&mut leader);
        leader.propose(write(last, 1, 1));
        if call % 3 == 0 {
            leader.commit();
        }
    }
    leader.done(write(idle, 9, 9));
    leader.done(write(working, 9, 9));
    assert_eq!(leader.state.sessions().len(), 10);
    leader.answer(write(last, 1, 1));
    assert_eq!(load(&leader.engine).unwrap(), leader.state);
}

#[test]
fn a_flood_of_sessions_spares_those_in_use() {
    for flood_writes in [0, 1, 5] {
        let mut leader = full(12);
        // Other programs have left half of the table behind.
        for _ in 0..6 {
            let left = open(&mut leader);
            leader.done(write(left, 100, 100));
        }
        leader.physical(100_000);
        let used = open(&mut leader);
        leader.done(write(used, 1, 1));
        for (number, millis) in (2..).zip([100_000, 105_000, 150_000]) {
            leader.physical(millis);
            for _ in 0..30 {
                let flooding = open(&mut leader);
                for number in 1..=flood_writes {
                    leader.done(write(flooding, number, number));
                }
            }
            leader.done(write(used, number, number));
        }
        let new = open(&mut leader);
        for _ in 0..2 {
            open(&mut leader);
        }
        leader.done(write(new, 1, 1));
        assert_eq!(leader.state.sessions().len(), 12);
    }
}

#[test]
fn a_session_that_has_written_outlasts_those_that_never_did() {
    let mut leader = full(8);
    let flood = |leader: &mut Leader| (0..30).map(|_| open(leader)).count();
    flood(&mut leader);
    let used = open(&mut leader);
    leader.done(write(used, 1, 1));
    flood(&mut leader);
    leader.done(write(used, 2, 2));
}

#[test]
fn a_closed_session_leaves_nothing_behind() {
    let mut leader = full(10);
    let (closed, other) = (leader.open_session(), leader.open_session());
    leader.done(write(closed, 1, 1));
    leader.done(write(other, 1, 1));
    leader.propose(write(closed, 2, 1));
    assert!(leader.close_session(closed));
    // First in flight, then applied, then after a restart.
    for _ in 0..3 {
        for number in [1, 2, 3] {
            let refused = leader.refused(write(closed, number, 1));
            assert_eq!(refused, RequestError::SessionExpired { session: closed });
        }
        assert!(!leader.close_session(closed), "it is already closed");
        leader.answer(write(other, 1, 1));
        leader.commit();
        leader.state = load(&leader.engine).unwrap();
    }
    // Writes that were in the log before the end of the session took effect.
    assert_eq!(leader.value("k"), Some(bytes("2")));
    assert!(leader.state.sessions().keys().eq(&[other]));
    assert!(!leader.close_session(Timestamp(1)), "it was never open");
}

#[test]
fn a_write_that_was_given_up_is_never_executed() {
    let mut leader = full(10);
    let session = leader.open_session();
    leader.put("k", "before");
    assert!(matches!(leader.settle(session, 1), Ok(Evaluated::Propose(_))));
    // First in flight, then applied, then after a restart.
    for _ in 0..3 {
        let refused = leader.refused(write(session, 1, 1));
        assert_eq!(refused, RequestError::GivenUp { session, number: 1 });
        assert!(matches!(leader.settle(session, 1), Ok(Evaluated::Response { outcome: None, .. })));
        leader.commit();
        leader.state = load(&leader.engine).unwrap();
    }
    assert_eq!(leader.value("k"), Some(bytes("before")));
    // Other writes of the session are still executed.
    leader.done(write(session, 2, 2));
}

#[test]
fn settling_a_completed_write_returns_its_outcome() {
    let mut leader = full(10);
    let session = leader.open_session();
    let index = leader.propose(write(session, 1, 1));
    let Ok(Evaluated::Response { outcome, depends }) = leader.settle(session, 1) else { panic!("not found") };
    assert_eq!(depends.on, index, "the outcome may still be lost");
    assert_eq!(leader.commit()[0].outcome, outcome);
    assert!(
        matches!(leader.settle(session, 1), Ok(Evaluated::Response { outcome: again, .. }) if again == outcome)
    );
    // The same applies to a failed condition.
    let failing = put_if([condition("k", Test::Absent)], "k", "x");
    let failed = leader.done(numbered(failing, session, 2, 1));
    let settled = leader.settle(session, 2);
    assert!(matches!(settled, Ok(Evaluated::Response { outcome: Some(outcome), .. }) if outcome == failed));
}

#[test]
fn a_write_without_a_record_cannot_be_settled() {
    let mut leader = full(10);
    let session = leader.open_session();
    leader.done(write(session, 3, 3));
    let refused = |leader: &mut Leader, session, number| match leader.settle(session, number) {
        Err(RangeError::Refused(error)) => error,
        other => panic!("{other:?}"),
    };
    let acknowledged = RequestError::AlreadyAcknowledged { session, number: 2 };
    assert_eq!(refused(&mut leader, session, 2), acknowledged);
    assert!(matches!(refused(&mut leader, session, 0), RequestError::Invalid { .. }));
    leader.close_session(session);
    assert_eq!(refused(&mut leader, session, 3), RequestError::SessionExpired { session });
}

#[test]
fn reusing_a_number_for_another_request_is_invalid() {
    let mut leader = full(10);
    let session = leader.open_session();
    let first = numbered(operations([put("a", "1"), put("b", "2")]), session, 1, 1);
    leader.propose(first);
    let other = numbered(operations([put("a", "1")]), session, 1, 1);
    // A retry that was built anew from an unordered map.
    let turned = numbered(operations([put("b", "2"), put("a", "1")]), session, 1, 1);
    for _ in 0..2 {
        assert!(matches!(leader.refused(other.clone()), RequestError::Invalid { .. }));
        leader.answer(turned.clone());
        leader.commit();
        leader.state = load(&leader.engine).unwrap();
    }
}

#[test]
fn a_record_of_the_first_release_matches_any_request_with_its_number() {
    let mut leader = Leader::new();
    let session = leader.open_session();
    let old = numbered(operations([put("k", "1")]), session, 1, 1);
    leader.done_by_first_release(old.clone());
    leader.upgrade();
    assert!(matches!(leader.settle(session, 1), Ok(Evaluated::Response { outcome: Some(_), .. })));
    leader.answer(old);
    leader.answer(numbered(operations([put("k", "2")]), session, 1, 1));
}
