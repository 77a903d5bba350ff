//! The ranges of a cluster that has been split.
//!
//! The operator changes only the members of the system range, whose leader places the ranges that hold the keys. Any
//! member may vote in those, even a learner.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::conditions::{Condition, DEADLINE_MILLIS, Kind, join, unknown, when};
use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::observed::{LeaderView, MemberView, Observed, Role};

/// Time after which an election, a split or a move no longer explains why a range has no leader or a replica is behind,
/// in milliseconds.
pub(crate) const PASSING_MILLIS: u64 = 10_000;

/// What a node reports about the ranges that hold keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ranges {
    /// The ranges of the cluster.
    pub total: u64,
    /// Those of which the node has a replica.
    pub replicas: u64,
    /// Those in which it votes, but knows no leader.
    pub leaderless: u64,
    /// Those in which it votes, but has no data yet or is far behind.
    pub behind: u64,
}

impl Ranges {
    pub(crate) fn is_caught_up(self) -> bool {
        self.behind == 0
    }
}

/// The places of the ranges, according to the leader's last plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// The number of copies that the plan aims for.
    pub replication: u32,
    /// The ranges with fewer live voters than that.
    pub short_of_copies: u64,
    /// The ranges without a live majority.
    pub unavailable: u64,
    /// The ranges that have to move for a repair or a drain, but that no member can take.
    pub blocked: u64,
    /// Whether any range is taking a step.
    pub is_moving: bool,
    /// The number of replicas on each member.
    pub replicas: BTreeMap<NodeId, u64>,
}

impl Placement {
    fn replicas_on(&self, node: NodeId) -> u64 {
        self.replicas.get(&node).copied().unwrap_or_default()
    }
}

/// The ranges of a cluster, for its status. A cluster that has not been split has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeSummary {
    /// The ranges that hold keys.
    pub total: u64,
    /// Those without a leader, at least.
    pub leaderless: u64,
    /// Those with fewer live voters than they should have. `None` until a new leader has made its first plan.
    pub short_of_copies: Option<u64>,
}

impl Observed {
    /// Whether the leader reports that the cluster has been split.
    pub(crate) fn is_split(&self) -> bool {
        self.leader.as_ref().is_some_and(|view| view.ranges.is_some())
    }

    pub(crate) fn placement(&self) -> Option<&Placement> {
        self.leader.as_ref()?.placement.as_ref()
    }

    /// Whether a member may have replicas of ranges that hold keys.
    pub(crate) fn holds_ranges(&self, node: NodeId) -> bool {
        self.is_split() && self.placement().is_none_or(|placement| placement.replicas_on(node) > 0)
    }

    /// Whether a member reports that it has not caught up in every range in which it votes.
    pub(crate) fn lacks_ranges(&self, node: NodeId) -> bool {
        self.is_split() && self.report(node).is_some_and(|own| !own.ranges.is_some_and(Ranges::is_caught_up))
    }

    /// Whether it has done so for longer than a split or a move explains.
    pub(crate) fn keeps_lacking_ranges(&self, node: NodeId) -> bool {
        self.lacks_ranges(node) && self.remembered.lagging.contains(&node)
    }

    /// Returns the share of its ranges in which a member has caught up, in per cent, while it lacks some.
    pub(crate) fn copied_ranges_percent(&self, node: NodeId) -> Option<u64> {
        let Ranges { replicas, behind, .. } = self.report(node)?.ranges.filter(|own| !own.is_caught_up())?;
        replicas.saturating_sub(behind).saturating_mul(100).checked_div(replicas)
    }

    /// Returns how many ranges have no leader.
    fn leaderless_ranges(&self) -> u64 {
        self.leader.as_ref().map_or(0, |view| leaderless(view, |node| self.report(node)?.ranges))
    }

    /// Whether ranges have been without a leader for longer than an election takes.
    pub(crate) fn are_ranges_down(&self) -> bool {
        self.remembered.leaderless_ranges_millis >= PASSING_MILLIS
    }
}

/// Returns a lower bound for the number of ranges without a leader. A member that is cut off, or has just started,
/// misses leaders that exist. So a count is only believed if as many members reach it as make a majority of a range.
pub(crate) fn leaderless(view: &LeaderView, report: impl Fn(NodeId) -> Option<Ranges>) -> u64 {
    let Some(placement) = &view.placement else { return 0 };
    let reports =
        view.members.iter().filter(|member| member.answers).filter_map(|member| report(member.node));
    let mut counts: Vec<u64> = reports.map(|own| own.leaderless).collect();
    counts.sort_unstable_by_key(|count| Reverse(*count));
    counts.get(placement.replication as usize / 2).copied().unwrap_or_default().max(placement.unavailable)
}

/// Returns a measure of the copying that the operator waits for. If it falls, the wait is making progress.
pub(crate) fn backlog(view: &LeaderView, report: impl Fn(NodeId) -> Option<Ranges>) -> u64 {
    let Some(placement) = &view.placement else { return 0 };
    let decommissioning = view.layout.iter().flat_map(|layout| &layout.decommissioning);
    let behind = view.members.iter().filter_map(|member| report(member.node)).map(|own| own.behind);
    let replicas = decommissioning.map(|node| placement.replicas_on(*node));
    replicas.chain(behind).fold(placement.short_of_copies, u64::saturating_add)
}

/// Returns what the ranges have yet to do, as a clause for messages. `None` if nothing. Moves that only balance the
/// members, merges, and the elections that come with them do not count.
pub(crate) fn awaited(observed: &Observed, members: &Members<'_>) -> Option<&'static str> {
    if !observed.is_split() {
        return None;
    }
    let wanted = members.layout().and_then(|layout| layout.replication);
    let is_current = |placement: &&Placement| wanted.is_none_or(|copies| copies == placement.replication);
    let Some(placement) = observed.placement().filter(is_current) else {
        return Some("the leader has planned the places of the ranges");
    };
    if placement.unavailable > 0 || observed.are_ranges_down() {
        return Some("every range has a leader");
    }
    (placement.short_of_copies > 0).then_some("every range has all its copies")
}

/// Returns what must happen before the ranges can do without any one member. Waiting does not help if they only lack
/// copies on members that do not exist yet.
pub(crate) fn before_disruption(observed: &Observed, members: &Members<'_>) -> Option<&'static str> {
    let lacks_only_members = observed.placement().is_some_and(|placement| {
        members.len() < placement.replication as usize && !placement.is_moving && placement.unavailable == 0
    });
    let is_whole = lacks_only_members && members.iter().all(|member| member.answers);
    awaited(observed, members).filter(|_| !is_whole)
}

/// Returns what must happen before a member is restarted, given that all `others` answer. The ranges may need the new
/// template to get any further, so this wait ends once they have made no progress for a long time.
pub(crate) fn before_restart(
    observed: &Observed,
    members: &Members<'_>,
    others: &[&MemberView],
) -> Option<&'static str> {
    if observed.remembered.doing_millis >= DEADLINE_MILLIS {
        return None;
    }
    if observed.leaderless_ranges() > 0 {
        return Some("every range has a leader");
    }
    let is_behind = |other: &&MemberView| observed.is_split() && !other.caught_up;
    before_disruption(observed, members)
        .or(others.iter().any(is_behind).then_some("the other members have caught up in their ranges"))
}

/// Counts the ranges. `None` without a leader.
pub(crate) fn summary(observed: &Observed, members: &Members<'_>) -> Option<RangeSummary> {
    let Some(ranges) = members.view?.ranges else {
        let copies = members.iter().filter(|member| member.role == Role::Voter && member.caught_up).count();
        let is_short = copies < voters_of(observed.spec.replicas);
        return Some(RangeSummary { total: 1, leaderless: 0, short_of_copies: Some(is_short.into()) });
    };
    Some(RangeSummary {
        total: ranges.total,
        leaderless: observed.leaderless_ranges(),
        short_of_copies: observed.placement().map(|placement| placement.short_of_copies),
    })
}

/// Holds if ranges have nowhere to go, and no new member is on its way.
pub(crate) fn blocked(observed: &Observed, members: &Members<'_>) -> Condition {
    if members.view.is_none() {
        return unknown(Kind::RangesBlocked);
    }
    let holds = observed.placement().is_some_and(|placement| placement.blocked > 0) && !members.lacks_one();
    let holding = |nodes: Option<&Vec<NodeId>>| -> Vec<NodeId> {
        nodes.into_iter().flatten().copied().filter(|node| observed.holds_ranges(*node)).collect()
    };
    let decommissioning = holding(members.layout().map(|layout| &layout.decommissioning));
    let drained = members.layout().map(|layout| &layout.draining);
    let (reason, what) = match (decommissioning.as_slice(), holding(drained).as_slice()) {
        ([], []) => ("RepairBlocked", "the missing copies of some ranges".to_owned()),
        ([], nodes) => ("DrainBlocked", format!("some ranges of member {}", join(nodes))),
        (nodes, _) => ("RemovalBlocked", format!("some ranges of member {}", join(nodes))),
    };
    let otherwise = match drained.is_some_and(|nodes| !nodes.is_empty()) {
        true => ", or cancel the drain with kvctl",
        false => "",
    };
    when(Kind::RangesBlocked, holds, reason, "NotBlocked", || {
        format!(
            "no member can take {what}: bring back members that are down, raise spec.storage.size, or raise \
             spec.replicas with a fixed spec.replication{otherwise}"
        )
    })
}
