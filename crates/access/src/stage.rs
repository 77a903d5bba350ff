//! Decides when members start and stop using TLS with each other.
//!
//! ```text
//!          ── all have a certificate ─►      ── all use TLS ─►
//!   Unused                              Used                   Only
//!          ◄─ all accept plain ────────      ◄────────────────
//! ```
//!
//! Neighbouring stages understand each other. So no member loses contact, however late it learns of a step.

use proto::admin::v1::{AccessMode, MemberTls, Policy, SecurityStatus, TlsMode};

use crate::mutant::{Mutant, planted};
use crate::rules::Rules;

/// Returns whether a policy requires TLS or enforces access. Both take effect only at the stage `Only`.
#[must_use]
pub fn is_closed(policy: &Policy) -> bool {
    policy.tls() == TlsMode::Required || policy.access() == AccessMode::Enforced
}

/// Returns the stage towards which the leader moves. Before `Only`, anybody can pose as a member, so a cluster goes there
/// whatever it asks of its clients.
#[must_use]
pub fn wanted(policy: &Policy) -> MemberTls {
    if policy.tls() == TlsMode::Off && !is_closed(policy) { MemberTls::Unused } else { MemberTls::Only }
}

/// Returns the next stage, or `None` if the wanted one is reached.
#[must_use]
pub fn next(rules: &Rules) -> Option<MemberTls> {
    match (rules.member_tls(), wanted(rules.policy())) {
        (present, wanted) if present == wanted => None,
        (MemberTls::Used, wanted) => Some(wanted),
        _ => Some(MemberTls::Used),
    }
}

/// Returns why a member holds up the next stage, as the rest of a sentence about it. `report` is its response over TLS.
#[must_use]
pub fn obstacle(rules: &Rules, report: Result<&SecurityStatus, &str>) -> Option<String> {
    if rules.member_tls() == MemberTls::Only || planted(Mutant::StageWithoutMembers) {
        return None;
    }
    match report {
        Err(why) => Some(format!("does not answer over TLS ({why})")),
        Ok(_) if rules.member_tls() == MemberTls::Unused => None,
        // It would still pass through earlier stages while it catches up.
        Ok(status) if status.policy_version < rules.version() => {
            Some("has not applied the policy yet".into())
        }
        Ok(status) if status.member_tls() == MemberTls::Only && next(rules) == Some(MemberTls::Unused) => {
            Some("requires TLS by its own settings".into())
        }
        Ok(_) => None,
    }
}
