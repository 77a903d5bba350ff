//! The ranges in the status.

use std::collections::BTreeSet;

use operator_plan::RangeSummary;
use proto::admin::v1::range_move::Reason;
use proto::admin::v1::{Placement, RangeMove};

use crate::api::RangesStatus;

/// The reasons for moves, the most urgent first. Newer nodes may know more.
const REASONS: [(Reason, &str); 8] = [
    (Reason::Repair, "repair"),
    (Reason::Drain, "drain"),
    (Reason::Surplus, "surplus"),
    (Reason::Rule, "rule"),
    (Reason::Spread, "spread"),
    (Reason::Space, "space"),
    (Reason::Load, "load"),
    (Reason::Merge, "merge"),
];

/// Returns the status of the ranges. Without a leader, their number stays as it was, and their health is unknown.
pub(super) fn figures(
    summary: Option<RangeSummary>,
    placement: Option<&Placement>,
    before: Option<&RangesStatus>,
) -> Option<RangesStatus> {
    let Some(RangeSummary { total, leaderless, short_of_copies }) = summary else {
        return Some(RangesStatus { total: before?.total, ..RangesStatus::default() });
    };
    let known =
        RangesStatus { total, leaderless: Some(leaderless), short_of_copies, ..RangesStatus::default() };
    let Some(placement) = placement else { return Some(known) };
    let reasons: BTreeSet<Reason> = placement.moves.iter().map(RangeMove::reason).collect();
    let named = REASONS.into_iter().filter(|(reason, _)| reasons.contains(reason));
    Some(RangesStatus {
        replication: Some(placement.replication),
        unavailable: Some(placement.unavailable.into()),
        moving: Some(placement.moving.into()),
        moving_for: named.map(|(_, name)| name.to_owned()).collect(),
        blocked: Some(placement.blocked.into()),
        seconds_left: placement.seconds_left,
        ..known
    })
}
