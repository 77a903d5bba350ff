//! The conditions that people and tools such as Flux, Argo CD and kstatus wait for.

use crate::conditions::{Condition, Kind, Truth, when};
use crate::members::Members;
use crate::mutant::{Mutant, planted};
use crate::observed::Observed;
use crate::security::HANDSHAKE_REFUSED;

/// Holds if the cluster matches its spec, so that the next change can begin. Unlike `Available`, it turns false as soon
/// as a member is missing, is being replaced or has lost its volume.
pub(crate) fn ready(
    observed: &Observed,
    members: &Members<'_>,
    doing: &[String],
    settled: bool,
) -> Condition {
    let is_said = settled || (planted(Mutant::ReadyWhileServing) && observed.recorded.became_available);
    let (reason, message) = match observed {
        _ if is_said => ("Complete", "all members are serving".to_owned()),
        _ if observed.spec.deleting => ("Deleting", "the KvCluster is being deleted".to_owned()),
        _ if observed.spec.paused => {
            ("Paused", "spec.paused is set: the operator makes no changes".to_owned())
        }
        _ if !observed.recorded.became_available => ("Starting", doing.join("; ")),
        _ if members.view.is_none() && observed.refused_handshake().is_some() => {
            (HANDSHAKE_REFUSED, doing.join("; "))
        }
        _ if members.view.is_none() => ("NoLeader", doing.join("; ")),
        _ => ("Changing", doing.join("; ")),
    };
    let status = if is_said { Truth::True } else { Truth::False };
    Condition { kind: Kind::Ready, status, reason, message }
}

/// Holds if the operator is working on something, or is waiting for something that can happen by itself.
pub(crate) fn reconciling(doing: &[String], stalled: &Condition) -> Condition {
    let holds = !doing.is_empty() && stalled.status != Truth::True;
    when(Kind::Reconciling, holds, "Working", "NotWorking", || doing.join("; "))
}

/// Holds if there is no progress until a person intervenes. The condition that causes it says what to do.
pub(crate) fn stalled(others: &[Condition]) -> Condition {
    let needs_person = |one: &&Condition| {
        one.status == Truth::True && (one.kind == Kind::DataLost || one.reason == "DecisionNeeded")
    };
    let blocking = others.iter().find(needs_person);
    let reason = blocking.map_or("", |blocking| blocking.reason);
    when(Kind::Stalled, blocking.is_some(), reason, "NotStalled", || {
        blocking.map(|blocking| blocking.message.clone()).unwrap_or_default()
    })
}
