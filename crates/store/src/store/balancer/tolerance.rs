//! The failures that the cluster survives, as its leader sees them.

use placement::{Member, Quorums};
use raft::{Change, ChangeError, NodeId, RangeId};
use storage::FIRST_RANGE;

use crate::command::directory::Description;
use crate::range::RangeKind;
use crate::replica::{Peers, Replica};
use crate::store::AdminError;
use crate::store::network::is_alive;

/// Refuses to give up nodes without which a range has no majority. If they are only switched off, they can still
/// save it, but not after their removal.
pub(crate) fn check_dispensable(
    system: &Replica,
    peers: &Peers,
    changes: &[Change],
) -> Result<(), AdminError> {
    let goes = |node| changes.contains(&Change::Remove { node });
    if !system.is_ready_to_lead() {
        return Err(ChangeError::TermNotCommitted.into());
    }
    // The core protects the system range, whose majority shrinks with the removal.
    let members = quorums(system, |node| is_alive(peers, node) && !goes(node));
    let is_affected = |of: &&Description| of.seats.iter().any(|seat| goes(seat.node));
    let affected: Vec<_> = system.state().directory().iter().filter(is_affected).collect();
    let mut ranges =
        Quorums { system: None, ranges: affected.iter().copied().map(voters).collect(), ..members };
    let mut needed = ranges.tolerance().needed;
    if !needed.keys().copied().any(goes) {
        // A range that lost its majority just after a promotion could not report that.
        let seats = |of: &Description| (of.range, of.seats.iter().map(|seat| seat.node).collect());
        ranges.ranges = affected.into_iter().map(seats).collect();
        needed = ranges.tolerance().needed;
    }
    match needed.into_iter().find(|(node, _)| goes(*node)) {
        Some((node, ranges)) => Err(AdminError::Needed { node, ranges }),
        None => Ok(()),
    }
}

pub(super) fn voters(of: &Description) -> (RangeId, Vec<NodeId>) {
    (of.range, of.nodes(true).collect())
}

/// Returns the members, and the voters of the first range. The caller adds the user ranges of a split cluster.
pub(super) fn quorums(first: &Replica, is_live: impl Fn(NodeId) -> bool) -> Quorums {
    let (configuration, state) = (first.configuration(), first.state());
    let member = |&node: &NodeId| {
        let zone = state.layout().sites.get(&node).map(|site| site.zone.clone()).unwrap_or_default();
        (node, Member { zone, is_live: is_live(node) })
    };
    let members = configuration.members.keys().map(member).collect();
    let voters: Vec<_> = configuration.voters().collect();
    match state.kind() {
        RangeKind::Unsplit | RangeKind::User => {
            Quorums { members, replication: voters.len(), system: None, ranges: vec![(FIRST_RANGE, voters)] }
        }
        RangeKind::System => {
            let replication = state.layout().replication_with(configuration);
            Quorums { members, replication, system: Some((FIRST_RANGE, voters)), ranges: Vec::new() }
        }
    }
}
