//! The ranges of a cluster that has been split.
//!
//! The operator changes only the members of the system range. The ranges that hold the keys follow by themselves, but
//! later: until then, a voter in the leader's list may have no vote there, and a learner may still have one.

use crate::action::{Action, Change};
use crate::canary::{Canary, planted};
use crate::conditions::DEADLINE_MILLIS;
use crate::ids::NodeId;
use crate::members::{Members, voters_of};
use crate::observed::{MemberView, Observed, Role};

/// Time after which ranges without a leader no longer count as holding an election, in milliseconds.
const ELECTION_MILLIS: u64 = 10_000;

/// What a node reports about its replicas of the ranges that hold keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ranges {
    /// All of these replicas.
    pub total: u64,
    /// Those that know no leader.
    pub leaderless: u64,
    /// Those that have no data yet, or are far behind their leader.
    pub behind: u64,
    /// Those whose members differ from the members of the system range.
    pub adapting: u64,
    /// Whether every key belongs to one of them.
    pub has_all_keys: bool,
}

impl Ranges {
    pub(crate) fn is_caught_up(self) -> bool {
        self.has_all_keys && self.behind == 0
    }

    /// Returns how many of the replicas have caught up.
    pub(crate) fn copied(self) -> u64 {
        self.total.saturating_sub(self.behind)
    }

    /// Whether every range is known to have the members of the system range.
    pub(crate) fn have_followed(self) -> bool {
        self.has_all_keys && self.adapting == 0
    }

    /// Whether every range is also known to have a leader.
    pub(crate) fn are_steady(self) -> bool {
        self.have_followed() && self.leaderless == 0
    }
}

/// The ranges of a cluster, for its status. A cluster that has not been split has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RangeSummary {
    /// The ranges that hold keys.
    pub total: u64,
    /// Those without a leader.
    pub leaderless: u64,
    /// Those with fewer caught-up voters than the spec asks for. Nodes report only counts, so there may be more if
    /// several voters are behind.
    pub short_of_copies: u64,
    /// Those that have yet to follow a change of members.
    pub adapting: u64,
}

impl Observed {
    /// Returns the leader's report. It is the one that belongs to the list of members. `None` if there is no leader, or
    /// if the cluster has not been split.
    pub(crate) fn ranges(&self) -> Option<Ranges> {
        self.leader.as_ref()?.ranges
    }

    /// Returns for how many ranges a member reports no caught-up replica. `None` if the cluster has not been split, or
    /// if there is no report.
    pub(crate) fn lacking_ranges(&self, node: NodeId) -> Option<u64> {
        let total = self.ranges()?.total;
        Some(match self.report(node)?.ranges {
            Some(own) if own.is_caught_up() => 0,
            own => total.saturating_sub(own.map_or(0, Ranges::copied)).max(1),
        })
    }

    /// Whether a member reports that it has not caught up in every range.
    pub(crate) fn lacks_ranges(&self, node: NodeId) -> bool {
        self.lacking_ranges(node).is_some_and(|lacking| lacking > 0)
    }

    /// Returns the share of the ranges that a member has copied, in per cent, while it lacks some.
    pub(crate) fn copied_ranges_percent(&self, node: NodeId) -> Option<u64> {
        let (total, lacking) = (self.ranges()?.total, self.lacking_ranges(node).filter(|count| *count > 0)?);
        total.saturating_sub(lacking).saturating_mul(100).checked_div(total)
    }

    /// Whether ranges may have other voters than the leader's list.
    pub(crate) fn are_ranges_adapting(&self) -> bool {
        self.ranges().is_some_and(|ranges| !ranges.have_followed()) && !planted(Canary::AdaptingIgnored)
    }

    /// Returns how many ranges have no leader.
    pub(crate) fn leaderless_ranges(&self) -> u64 {
        let members = self.leader.iter().flat_map(|view| &view.members);
        leaderless(self.ranges(), members, |node| self.report(node)?.ranges)
    }

    /// Whether ranges have been without a leader for longer than an election takes.
    pub(crate) fn are_ranges_down(&self) -> bool {
        self.remembered.leaderless_ranges_millis >= ELECTION_MILLIS
    }
}

/// Returns the lowest count of ranges without a leader among the members that have all ranges. A member that is cut
/// off, or has just started, misses leaders that exist.
pub(crate) fn leaderless<'a>(
    of_leader: Option<Ranges>,
    members: impl Iterator<Item = &'a MemberView>,
    report: impl Fn(NodeId) -> Option<Ranges>,
) -> u64 {
    let Some(of_leader) = of_leader else { return 0 };
    let reports = members.filter(|member| member.answers).filter_map(|member| report(member.node));
    let complete = reports.filter(|own| own.has_all_keys && own.total >= of_leader.total);
    complete.map(|own| own.leaderless).fold(of_leader.leaderless, u64::min)
}

/// Returns what the ranges have yet to do, as a clause for messages. `None` if nothing.
pub(crate) fn awaited(observed: &Observed) -> Option<&'static str> {
    if observed.leaderless_ranges() > 0 {
        return Some("every range has a leader");
    }
    observed.are_ranges_adapting().then_some("every range has followed the last change of members")
}

/// Returns what must happen before more voters are added. While a voter is unwell, the ranges may be unable to follow,
/// and new voters may be the cure.
pub(crate) fn before_growth(observed: &Observed, members: &Members<'_>) -> Option<&'static str> {
    let mut voters = members.iter().filter(|member| member.role == Role::Voter);
    awaited(observed).filter(|_| voters.all(|voter| voter.answers && voter.caught_up))
}

/// Returns what must happen before a voter is restarted. The ranges may need the new template to get any further, so a
/// voter that is behind does not wait, and others do not wait for ever while every member answers.
pub(crate) fn before_restart(
    observed: &Observed,
    members: &Members<'_>,
    node: NodeId,
) -> Option<&'static str> {
    let is_overdue =
        observed.remembered.doing_millis >= DEADLINE_MILLIS && members.iter().all(|member| member.answers);
    awaited(observed).filter(|_| !is_overdue && !observed.lacks_ranges(node))
}

/// Whether the leader is likely to refuse this action for now. It removes a member in two steps: it demotes the member
/// at once, and removes the learner when every range has followed.
pub(crate) fn delay(observed: &Observed, members: &Members<'_>, action: &Action) -> bool {
    let Action::ChangeMembers { changes, .. } = action else { return false };
    let Some(Change::Remove(node)) = changes.first() else { return false };
    members.get(*node).is_some_and(|member| member.role == Role::Learner)
        && observed.ranges().is_some_and(|ranges| !ranges.are_steady() || !ranges.is_caught_up())
        && !planted(Canary::RemovalStarves)
}

/// Counts the ranges. `None` without a leader.
pub(crate) fn summary(observed: &Observed, members: &Members<'_>) -> Option<RangeSummary> {
    let ranges = members.view?.ranges;
    let total = ranges.map_or(1, |ranges| ranges.total);
    let lacking = |voter: &MemberView| match observed.lacking_ranges(voter.node) {
        Some(lacking) if voter.answers => lacking,
        None if voter.caught_up => 0,
        _ => total,
    };
    let mut lacking: Vec<u64> =
        members.iter().filter(|member| member.role == Role::Voter).map(lacking).collect();
    lacking.sort_unstable();
    Some(RangeSummary {
        total,
        leaderless: observed.leaderless_ranges(),
        short_of_copies: lacking.get(voters_of(observed.spec.replicas) - 1).copied().unwrap_or(total),
        adapting: ranges.map_or(0, |ranges| ranges.adapting),
    })
}
