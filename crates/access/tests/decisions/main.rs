//! Tests of all decisions, and proof that they catch the planted bugs.

#![allow(clippy::unwrap_used, reason = "a test may fail")]

mod keys;
mod policies;
mod stages;
mod standing;
mod tokens;

use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;

use access::mutant::{Mutant, Planted};
use access::{Caller, Gate, Rules, Standing};
use bytes::Bytes;
use proto::admin::v1::{AccessMode, Grant, MemberTls, Policy, StoredPolicy, Verb};

const APP: &str = "certificate:CN=app";
const START: Duration = Duration::ZERO;

fn app() -> Caller {
    Caller::named(APP).unwrap()
}

fn grant(subject: &str, verb: Verb, prefixes: impl IntoIterator<Item = impl Into<Bytes>>) -> Grant {
    let prefixes = prefixes.into_iter().map(Into::into).collect();
    Grant { name: "test".into(), subjects: vec![subject.into()], prefixes, verbs: vec![verb.into()] }
}

fn enforced(grants: Vec<Grant>) -> Policy {
    Policy { access: AccessMode::Enforced.into(), grants, ..Policy::default() }
}

/// Returns the gate of a member whose rules were confirmed at [`START`].
fn gate(version: u64, policy: Policy, stage: MemberTls) -> Gate {
    let rules = Rules::new(version, StoredPolicy { policy: Some(policy), member_tls: stage.into() });
    Gate {
        rules: Arc::new(rules),
        standing: Standing { is_certified: true, confirmed: Some(START), ..Standing::default() },
    }
}

#[test]
fn every_planted_bug_is_caught() {
    for mutant in Mutant::ALL {
        let test: fn() = match mutant {
            Mutant::ForwardedUnchecked
            | Mutant::PrefixAsText
            | Mutant::RangeEndsOutside
            | Mutant::ConditionUnchecked => keys::a_request_passes_exactly_if_all_its_keys_are_granted,
            Mutant::WatchOutlivesGrant => keys::a_watch_ends_with_the_right_to_any_of_its_keys,
            Mutant::NamelessIsAnonymous => keys::forwarded_requests_need_a_name_once_access_is_enforced,
            Mutant::ExpiredTokenCached | Mutant::WithdrawnKeyCached => {
                tokens::a_known_token_ends_like_a_new_one
            }
            Mutant::FormerIssuerStays => tokens::a_replaced_issuer_is_trusted_for_a_day,
            Mutant::WithdrawnKeyInherited => tokens::withdrawn_keys_and_removed_issuers_end_at_once,
            Mutant::AudienceIgnored | Mutant::PlainTokenAccepted => {
                tokens::wrong_tokens_are_refused_with_their_cause
            }
            Mutant::OldRulesStayInUse | Mutant::UnconfirmedRulesUsed => {
                standing::keys_are_served_only_by_recent_rules
            }
            Mutant::RemovedMemberAccepted => standing::only_members_known_to_be_removed_are_refused,
            Mutant::StrangerAdministers => standing::no_stranger_administers_in_any_mode,
            Mutant::StrangerClaims => standing::no_stranger_claims_an_empty_node,
            Mutant::StageWithoutMembers => stages::members_understand_each_other_through_all_changes,
        };
        let _planted = Planted::new(Some(*mutant));
        assert!(catch_unwind(test).is_err(), "{mutant:?} was not caught");
    }
}

/// Returns a runner that makes the same cases every time, so that a planted bug is always caught.
fn runner() -> proptest::test_runner::TestRunner {
    use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
    let config = Config { cases: 5_000, failure_persistence: None, ..Config::default() };
    TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::XorShift))
}
