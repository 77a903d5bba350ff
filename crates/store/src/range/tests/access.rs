//! Tests of the policy, and of owners.

use std::time::Duration;

use keys::Timestamp;

use super::fixture::*;
use crate::command::request::{Attempt, Request, RequestError};
use crate::range::RangeError;
use crate::types::Owner;

/// Proposes a policy, and returns its version.
pub(super) fn set_policy(leader: &mut Leader, replaces: Timestamp) -> Result<Timestamp, RangeError> {
    let proposal =
        leader.evaluate(|evaluator, clock| evaluator.set_policy(replaces, bytes("rules"), clock))?;
    let version = proposal.effects.timestamp;
    leader.accept(proposal);
    Ok(version)
}

/// Proposes a session and a hold, and returns their ids.
pub(super) fn own(leader: &mut Leader, owner: Option<Owner>) -> (Timestamp, u64) {
    let open = leader.evaluate(|evaluator, clock| evaluator.open_session(owner, clock)).unwrap();
    let session = open.effects.timestamp;
    leader.accept(open);
    let hold =
        leader.evaluate(|evaluator, clock| evaluator.hold(session, Duration::from_secs(1), owner, clock));
    let hold = hold.unwrap();
    let id = hold.effects.timestamp.0;
    leader.accept(hold);
    (session, id)
}

#[test]
fn a_policy_replaces_only_the_version_that_it_names() {
    let mut leader = Leader::new();
    leader.upgrade();
    let first = set_policy(&mut leader, Timestamp::ZERO).unwrap();
    for stage in ["in flight", "applied"] {
        assert_eq!(
            set_policy(&mut leader, Timestamp::ZERO),
            Err(RequestError::PolicyChanged.into()),
            "{stage}"
        );
        leader.commit();
    }
    let second = set_policy(&mut leader, first).unwrap();
    leader.commit();
    assert_eq!(load(&leader.engine).unwrap().policy().version, second);
}

#[test]
fn sessions_and_holds_are_only_for_their_owners() {
    let owners = [None, Some(Owner::named("ann")), Some(Owner::named("bob"))];
    for owner in owners {
        let mut leader = Leader::new();
        leader.upgrade();
        let (session, id) = own(&mut leader, owner);
        let requests = [
            Request::Write(numbered(operations([put("a", "1")]), session, 1, 1)),
            Request::Settle {
                attempt: Attempt { session, number: 1, acknowledged_below: 1 },
                key: "k".into(),
            },
            Request::CloseSession { session },
            Request::ReleaseHold { id },
        ];
        for stage in ["in flight", "applied"] {
            for (request, caller) in
                requests.iter().flat_map(|request| owners.map(|caller| (request, caller)))
            {
                let checked = leader.evaluate(|evaluator, _| evaluator.check_owner(caller, request));
                assert_eq!(checked.is_ok(), caller == owner, "{stage}: {request:?}");
            }
            leader.commit();
        }
    }
}
