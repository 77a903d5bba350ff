//! Nodes whose rules are missing or old.

use std::time::Duration;

use access::{Audience, CONFIRMED_FOR, Caller, Gate, Origin, Port, Presets, Refusal, Roster};
use proto::admin::v1::{AccessMode, MemberTls, Policy, TlsMode, Verb};

use crate::{APP, START, app, enforced, gate, grant};

fn admit(gate: &Gate, caller: &Caller, audience: Audience, now: Duration) -> Result<(), Refusal> {
    gate.admit(&Origin::Secure(caller.clone()), caller, audience, now).map(drop)
}

#[test]
pub(crate) fn keys_are_served_only_by_recent_rules() {
    let keys = |gate: &Gate, now| admit(gate, &app(), Audience::Clients, now);
    let mut new = Gate::default();
    assert_eq!(keys(&new, START), Ok(()), "without a certificate, there are no rules to miss");
    new.standing.is_certified = true;
    assert_eq!(keys(&new, START), Err(Refusal::RulesUnknown));
    let closed = gate(1, enforced(Vec::new()), MemberTls::Only);
    assert_eq!(keys(&closed, CONFIRMED_FOR / 2), Ok(()));
    assert_eq!(keys(&closed, CONFIRMED_FOR), Err(Refusal::RulesUnknown));
    assert_eq!(admit(&closed, &Caller::Operator, Audience::Administrators, CONFIRMED_FOR), Ok(()));
    assert_eq!(keys(&gate(1, Policy::default(), MemberTls::Used), CONFIRMED_FOR), Ok(()));
}

#[test]
fn presets_count_until_a_confirmed_policy_is_in_effect() {
    let is_closed = |mut gate: Gate, confirmed| {
        gate.standing.presets = Presets { tls_required: false, access_enforced: true };
        gate.standing.confirmed = confirmed;
        gate.enforces() && !gate.accepts_plain(Port::Peer)
    };
    assert!(is_closed(Gate::default(), Some(START)));
    for stage in [MemberTls::Unused, MemberTls::Used, MemberTls::Only] {
        assert!(is_closed(gate(1, enforced(Vec::new()), stage), Some(START)));
    }
    let open = gate(1, Policy::default(), MemberTls::Used);
    assert!(is_closed(open.clone(), None), "a new member passes through old policies");
    assert!(!is_closed(open, Some(START)));
}

#[test]
pub(crate) fn only_members_known_to_be_removed_are_refused() {
    let mut gate = gate(1, enforced(Vec::new()), MemberTls::Only);
    gate.standing.roster = Roster { index: 9, nodes: [1, 3].into(), next_node: 4 };
    let admitted = [1, 2, 3, 4].map(|node| admit(&gate, &Caller::Member(node), Audience::Members, START));
    assert_eq!(admitted, [Ok(()), Err(Refusal::Removed(2)), Ok(()), Ok(())]);
}

#[test]
fn presets_that_were_left_behind_do_not_stop_a_node_while_a_mode_waits() {
    let mut waiting = gate(2, enforced(Vec::new()), MemberTls::Used);
    waiting.standing.presets.access_enforced = true;
    assert!(waiting.knows_rules(START));
    waiting.standing.has_known_policy = gate(1, Policy::default(), MemberTls::Used).has_known_policy();
    assert!(!waiting.enforces());
}

#[test]
fn a_member_that_starts_without_its_certificate_stays_closed() {
    let mut gate = gate(1, enforced(Vec::new()), MemberTls::Only);
    gate.standing = access::Standing { started_closed: true, ..Default::default() };
    assert!(!gate.accepts_plain(Port::Peer) && !gate.knows_rules(START));
}

#[test]
pub(crate) fn no_stranger_administers_in_any_mode() {
    let stranger = Caller::named("serviceaccount:other/default").unwrap();
    for tls in [TlsMode::Unspecified, TlsMode::Off, TlsMode::Permissive, TlsMode::Required] {
        for access in [AccessMode::Unspecified, AccessMode::Open, AccessMode::Report, AccessMode::Enforced] {
            for stage in [MemberTls::Unused, MemberTls::Used, MemberTls::Only] {
                let grants = vec![grant(APP, Verb::Admin, [""])];
                let gate = gate(
                    1,
                    Policy { tls: tls.into(), access: access.into(), grants, ..Policy::default() },
                    stage,
                );
                let administers =
                    |caller: &Caller| admit(&gate, caller, Audience::Administrators, START).is_ok();
                let callers =
                    [Caller::Anonymous, stranger.clone(), Caller::Member(2), app(), Caller::Operator];
                assert_eq!(
                    callers.each_ref().map(administers),
                    [false, false, false, true, true],
                    "{gate:?}"
                );
                let plain = Origin::Plain(Port::Peer);
                assert!(gate.admit(&plain, &Caller::Anonymous, Audience::Administrators, START).is_err());
            }
        }
    }
}

#[test]
pub(crate) fn no_stranger_claims_an_empty_node() {
    let mut empty = Gate::default();
    (empty.standing.is_certified, empty.standing.started_unclaimed) = (true, true);
    let plain = empty.admit(&Origin::Plain(Port::Peer), &Caller::Anonymous, Audience::Members, START);
    assert_eq!(plain, Err(Refusal::Plain));
    assert!(empty.accepts_plain(Port::Client));
    let mut off = gate(1, Policy { tls: TlsMode::Off.into(), ..Policy::default() }, MemberTls::Unused);
    off.standing.started_unclaimed = true;
    assert!(off.accepts_plain(Port::Peer), "the policy decides once it is known");
}
