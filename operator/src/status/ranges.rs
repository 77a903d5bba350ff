//! The ranges in the status.

use std::collections::BTreeSet;

use planner::RangeSummary;
use proto::admin::v1::range_move::Reason;
use proto::admin::v1::{Placement, RangeMove};

use crate::api::RangesStatus;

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
    Some(RangesStatus {
        replication: Some(placement.replication),
        unavailable: Some(placement.unavailable.into()),
        moving: Some(placement.moving.into()),
        moving_for: reasons.into_iter().filter_map(name).map(str::to_owned).collect(),
        blocked: Some(placement.blocked.into()),
        seconds_left: placement.seconds_left,
        ..known
    })
}

/// Returns `None` for a reason that only a newer node knows.
fn name(reason: Reason) -> Option<&'static str> {
    Some(match reason {
        Reason::Unspecified => return None,
        Reason::Repair => "repair",
        Reason::Drain => "drain",
        Reason::Surplus => "surplus",
        Reason::Spread => "spread",
        Reason::Space => "space",
        Reason::Load => "load",
        Reason::Merge => "merge",
    })
}
