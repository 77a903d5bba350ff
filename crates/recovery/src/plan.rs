//! What the plans of restores and recoveries have in common.

use keys::Timestamp;
use proto::admin::v1::{FoundingPlan, KeySpan, PlannedRange};
use thiserror::Error;

use crate::mutant::{Mutant, planted};

/// How far the clock opens above the old cluster's, in milliseconds. That may have run on unseen.
const CLOCK_MARGIN: u64 = 60_000;
/// How far ahead of the present the clock may be told to open, in milliseconds: a year.
const FURTHEST_OPENING: u64 = 366 * 24 * 3_600_000;

/// What is chosen for a new cluster, wherever its data come from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Beginning {
    /// Its id, 32 random hexadecimal digits.
    pub cluster_id: String,
    /// The present, in milliseconds since 1970.
    pub wall_millis: u64,
    /// A timestamp that the old cluster may have handed out.
    pub clock_above: u64,
}

/// Why there is no valid plan.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum InvalidPlan {
    /// The plan contradicts itself.
    #[error("the plan is invalid: {0}")]
    Malformed(&'static str),
    /// The clock never goes back, so such a mistake could not be undone.
    #[error(
        "the clock would open at timestamp {0}, more than a year from now: check --clock-above and the clocks"
    )]
    FarFuture(u64),
}

impl Beginning {
    /// Returns the first timestamp of the new cluster. `shown` is the highest one in its source.
    pub(crate) fn opening(&self, shown: u64) -> u64 {
        let above = Timestamp(shown.max(self.clock_above)).millis() + CLOCK_MARGIN;
        let above = if planted(Mutant::ClockOpensLow) { 0 } else { above };
        Timestamp::last_of_millis(self.wall_millis.max(above)).0
    }
}

/// Returns the ranges of a plan with their keys.
pub fn ranges(plan: &FoundingPlan) -> impl Iterator<Item = (KeySpan, &PlannedRange)> {
    plan.ranges.iter().enumerate().map(|(at, range)| {
        let end = plan.ranges.get(at + 1).map(|next| next.start.clone()).unwrap_or_default();
        (KeySpan { start: range.start.clone(), end }, range)
    })
}

/// Returns the nodes that get a key.
#[must_use]
pub fn voters_at<'a>(plan: &'a FoundingPlan, key: &[u8]) -> &'a [u64] {
    let after = plan.ranges.partition_point(|range| *range.start <= *key);
    plan.ranges[..after].last().map_or(&[], |range| &range.voters)
}

/// Returns whether the data of a plan come from surviving disks, and not from a backup.
#[must_use]
pub fn is_recovery(plan: &FoundingPlan) -> bool {
    plan.origin.as_ref().is_some_and(|origin| !origin.superseded.is_empty())
}

/// Checks a plan.
///
/// # Errors
/// Returns the first problem.
pub fn check(plan: &FoundingPlan) -> Result<(), InvalidPlan> {
    let FoundingPlan { founders, ranges, origin: Some(origin), .. } = plan else {
        return Err(InvalidPlan::Malformed("it has no origin"));
    };
    let is_member = |node: &u64| founders.binary_search_by_key(node, |member| member.node).is_ok();
    let has_voters = |range: &PlannedRange| {
        !range.voters.is_empty() && range.voters.is_sorted_by(u64::lt) && range.voters.iter().all(is_member)
    };
    let problem = if !founders.is_sorted_by(|one, next| one.node < next.node) {
        "its members are not in the order of their ids"
    } else if !founders.iter().all(|member| (1..plan.next_node).contains(&member.node)) {
        "a member has an id that was not assigned"
    } else if !founders.iter().any(|member| member.voter) {
        "no member votes"
    } else if ranges.first().is_none_or(|first| !first.start.is_empty()) {
        "its ranges do not begin at the first key"
    } else if !ranges.is_sorted_by(|one, next| one.start < next.start && *next.start != [0]) {
        "its ranges are not in the order of their keys"
    } else if !ranges.iter().all(has_voters) {
        "the voters of a range are not members, in the order of their ids"
    } else if Timestamp(plan.opening).millis() > origin.wall_millis.saturating_add(FURTHEST_OPENING) {
        return Err(InvalidPlan::FarFuture(plan.opening));
    } else {
        return Ok(());
    };
    Err(InvalidPlan::Malformed(problem))
}
