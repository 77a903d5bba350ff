//! Keeps the voters of the system range apart: evenly over the regions of the spec, then in different zones, then on
//! different machines. Kubernetes decides on which machines members run, the operator which of them vote, and the leader
//! where the other ranges are.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::action::{Action, Change};
use crate::conditions::{Condition, Kind, Truth, unknown, when};
use crate::ids::NodeId;
use crate::layout::Site;
use crate::members::{Members, voters_of};
use crate::mutant::{Mutant, planted};
use crate::observed::{MemberView, Observed, Role};
use crate::plan::Step;

/// How many of some other members share the region of a member, its zone and its machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowding {
    /// That number, and then the place of the region in the spec. A region that is not in the spec is the worst.
    region: (usize, usize),
    zone: usize,
    host: usize,
}

impl Observed {
    /// Returns where a member runs. One whose machine is not known at the moment stays where it was.
    pub(crate) fn site(&self, node: NodeId) -> Option<&Site> {
        let seen = self.objects.get(&node).and_then(|objects| objects.site.as_ref());
        seen.or_else(|| self.leader.as_ref()?.layout.as_ref()?.sites.get(&node))
    }

    /// Returns how close a member is to the others `among` these. Those that are being replaced do not count.
    pub(crate) fn crowding(&self, node: NodeId, among: &[&MemberView]) -> Crowding {
        let region_of = |node| self.region(node).filter(|_| !planted(Mutant::VotersIgnoreRegions));
        let others = among.iter().filter(|other| other.node != node && !self.is_leaving(other.node));
        // Zones of different regions may have the same name.
        let others = others.filter(|other| region_of(other.node) == region_of(node));
        let place = self.spec.regions.iter().position(|region| Some(region) == region_of(node));
        let region = place.map_or((usize::MAX, 0), |place| (others.clone().count(), place));
        let Some(own) = self.site(node) else { return Crowding { region, ..Crowding::default() } };
        let sites = others.filter_map(|other| self.site(other.node));
        Crowding {
            region,
            zone: sites.clone().filter(|site| site.zone == own.zone).count(),
            host: sites.filter(|site| site.host == own.host).count(),
        }
    }
}

/// Gives the vote of a member to a learner that is further from the other voters. The leader only gives up its vote
/// for a better region, and last: another voter shares its zone or its machine if it is crowded.
pub(crate) fn step(observed: &Observed, members: &Members<'_>) -> Step {
    let Some(view) = members.changeable().filter(|_| !planted(Mutant::VotersStayCrowded)) else {
        return Step::Done;
    };
    let voters = members.staying_voters();
    let are_complete = voters.len() >= voters_of(observed.spec.replicas) && voters.len() % 2 == 1;
    let are_located = voters.iter().all(|voter| observed.site(voter.node).is_some());
    if !are_complete || !are_located || members.leaving().next().is_some() {
        return Step::Done;
    }
    let learners = || {
        let staying = members.staying().filter(|member| !members.is_draining(member.node));
        staying.filter(|member| member.role == Role::Learner && observed.site(member.node).is_some())
    };
    let swaps = voters.iter().flat_map(|old| {
        let others: Vec<&MemberView> =
            voters.iter().copied().filter(|other| other.node != old.node).collect();
        let before = observed.crowding(old.node, &others);
        learners().filter_map(move |new| {
            let after = observed.crowding(new.node, &others);
            let leads = old.node == view.leader;
            let is_better = if leads { after.region < before.region } else { after < before };
            is_better.then_some(((!members.is_well(new), leads, Reverse(before), after), old.node, new))
        })
    });
    let Some((_, old, new)) = swaps.min_by_key(|(rank, old, _)| (*rank, Reverse(*old))) else {
        return Step::Done;
    };
    let why = format!("member {} takes the vote of member {old}, to spread the voters", new.node);
    if let Some(awaited) = voters.iter().copied().chain([new]).find(|member| !members.is_well(member)) {
        return Step::Wait(format!("{why}: waiting for member {} to catch up", awaited.node));
    }
    let changes = vec![Change::Promote(new.node), Change::Demote(old)];
    Step::Act(Action::ChangeMembers { planned_on: view.configuration_at, changes, gone: false }, why)
}

/// Holds if the loss of one of several zones would leave a range without a majority. While members are down or being
/// changed, that is to be expected, and says nothing about where they run.
pub(crate) fn condition(observed: &Observed, members: &Members<'_>, doing: &[String]) -> Condition {
    let kind = Kind::ZoneHoldsMajority;
    let Some(view) = members.view else { return unknown(kind) };
    let zones = match &view.tolerance {
        Some(tolerance) => tolerance.needed_zones.clone(),
        None => needed_by_system_range(observed, members),
    };
    let holds = !zones.is_empty() && !planted(Mutant::ZoneUnreported);
    if holds && !doing.is_empty() {
        let message = "members are down or being changed".to_owned();
        return Condition { kind, status: Truth::Unknown, reason: "Changing", message };
    }
    when(kind, holds, "ZoneNeeded", "NoZoneNeeded", || {
        format!(
            "the loss of zone {} would stop the cluster or some of its ranges: spread the members evenly over at least \
             three zones",
            zones.join(" or ")
        )
    })
}

/// Returns the zones with at least half of the voters, if the members are in several zones.
fn needed_by_system_range(observed: &Observed, members: &Members<'_>) -> Vec<String> {
    let zone = |member: &MemberView| Some(&observed.site(member.node)?.zone).filter(|zone| !zone.is_empty());
    let zones: BTreeSet<&String> = members.iter().filter_map(zone).collect();
    let voters_in = |name| {
        members.iter().filter(|member| member.role == Role::Voter && zone(member) == Some(name)).count()
    };
    let needed =
        zones.iter().copied().filter(|name| zones.len() > 1 && voters_in(*name) * 2 >= members.voters());
    needed.cloned().collect()
}
