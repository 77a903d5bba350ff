//! Finds the members that certificates may keep from answering their leader, so that they are not replaced for it.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use operator_plan::NodeId;
use proto::admin::v1::SecurityStatus;

use super::MemberObservation;
use crate::clock;
use crate::memory::Memory;
use crate::security::Stored;

/// Peers close their connections shortly before a certificate expires, by their own clocks.
const MARGIN_SECONDS: i64 = 30;

pub(super) fn note(
    members: &BTreeMap<NodeId, MemberObservation>,
    stored: Option<&Stored>,
    memory: &mut Memory,
) {
    let now = Timestamp::now().as_second();
    // The operator's own connection may be older than the trouble, so a response proves nothing.
    let is_doubtful = |own: &SecurityStatus| {
        !own.certificate_problem.is_empty()
            || own.member_certificate.as_ref().is_some_and(|used| used.expires <= now + MARGIN_SECONDS)
            || members
                .values()
                .filter_map(MemberObservation::security)
                .any(|other| other.authorities != own.authorities)
    };
    let is_first_look = !std::mem::replace(&mut memory.has_looked, true);
    for (node, observation) in members {
        if observation.refused_handshake.is_some()
            || stored.is_none_or(|stored| stored.lacks_certificate(*node))
            || observation.security().is_some_and(is_doubtful)
        {
            memory.passes.cut_off(*node, clock::now());
        } else if is_first_look && let Some(issued) = stored.and_then(|stored| stored.issued(*node)) {
            // An earlier operator may have ended such trouble with this certificate.
            let age = Duration::from_secs(u64::try_from(now - issued).unwrap_or_default());
            memory.passes.cut_off(*node, clock::now().saturating_sub(age));
        }
    }
}
