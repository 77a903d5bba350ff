//! Converts the counts of ranges and the plan for their places to their protobuf types.

use bytes::Bytes;
use proto::admin::v1 as pb;
use proto::admin::v1::{range_move, rule_status};
use store::store::{Move, MoveStep, PlacementStatus, RangeCounts, Reason, RuleState, RuleStatus};

/// The maximum number of moves in a status.
const MAX_MOVES: usize = 256;

pub(super) fn count(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

pub(super) fn counts(ranges: RangeCounts) -> pb::RangeCounts {
    pb::RangeCounts {
        split: ranges.is_split,
        total: count(ranges.total),
        replicas: count(ranges.replicas),
        led: count(ranges.led),
        resting: count(ranges.quiescent),
        leaderless: count(ranges.leaderless),
        behind: count(ranges.behind),
    }
}

pub(super) fn describe(placement: &PlacementStatus) -> pb::Placement {
    let PlacementStatus { replication, plan, time_left, nodes } = placement;
    let nodes = nodes.iter().map(|(node, share)| pb::NodeShare {
        node: node.0,
        replicas: count(share.replicas),
        led: count(share.led),
        bytes: share.bytes,
    });
    pb::Placement {
        replication: count(*replication),
        short_of_copies: count(plan.short_of_copies),
        unavailable: count(plan.unavailable),
        moving: count(plan.moving),
        blocked: count(plan.blocked),
        bytes_to_copy: plan.bytes_to_copy,
        seconds_left: time_left.map(|left| left.as_secs()),
        moves: plan.moves.iter().take(MAX_MOVES).map(range_move).collect(),
        nodes: nodes.collect(),
    }
}

pub(super) fn rule((prefix, status): (&Bytes, &RuleStatus)) -> pb::RuleStatus {
    let state = match status.state {
        RuleState::Met => rule_status::State::Met,
        RuleState::MovingLeaders | RuleState::MovingCopies | RuleState::Splitting => {
            rule_status::State::Moving
        }
        RuleState::Unmet(_) => rule_status::State::Unmet,
    };
    pb::RuleStatus {
        prefix: prefix.clone(),
        state: state.into(),
        reason: status.state.to_string(),
        needed_regions: status.needed_regions.iter().cloned().collect(),
    }
}

fn range_move(next: &Move) -> pb::RangeMove {
    let (step, node) = match next.step {
        MoveStep::Add(node) => (range_move::Step::Add, node.0),
        MoveStep::Promote(node) => (range_move::Step::Promote, node.0),
        MoveStep::Remove(node) => (range_move::Step::Remove, node.0),
        MoveStep::Merge(_) => (range_move::Step::Merge, 0),
    };
    let reason = match next.reason {
        Reason::Repair => range_move::Reason::Repair,
        Reason::Drain => range_move::Reason::Drain,
        Reason::Surplus => range_move::Reason::Surplus,
        Reason::Rule => range_move::Reason::Rule,
        Reason::Spread => range_move::Reason::Spread,
        Reason::Space => range_move::Reason::Space,
        Reason::Load => range_move::Reason::Load,
        Reason::Merge => range_move::Reason::Merge,
    };
    pb::RangeMove { range: next.range.0, step: step.into(), node, reason: reason.into() }
}
