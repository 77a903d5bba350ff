//! Metrics that count ranges, their moves, and the node's use of the timestamp oracle.

use std::fmt;

use store::store::{NodeStatus, Plan};

use super::page::{Labels, Page};

pub(super) fn write(page: &mut Page<'_>, status: &NodeStatus) -> fmt::Result {
    let NodeStatus { ranges, counters, .. } = status;
    let levels = [
        ("cluster_ranges", "Ranges with keys in the cluster", ranges.total),
        ("ranges", "Ranges with keys that this node has a replica of", ranges.replicas),
        ("ranges_led", "Ranges that this node leads, 0 until the first split", ranges.led),
        ("ranges_resting", "Replicas here that are idle and send no heartbeats", ranges.quiescent),
        (
            "ranges_leaderless",
            "Ranges in which this node votes and knows no leader, 0 until the first split",
            ranges.leaderless,
        ),
        (
            "ranges_behind",
            "Ranges in which this node votes but has no data yet or lags behind, 0 until the first split",
            ranges.behind,
        ),
        ("draining", "1 if this node is being drained or removed", is_draining(status).into()),
    ];
    levels.into_iter().try_for_each(|(name, help, value)| page.gauge(name, help, value as f64))?;
    write_placement(page, status)?;
    let events = [
        ("range_splits", "Splits applied on this node", counters.splits),
        ("range_merges", "Merges applied on this node", counters.merges),
        ("replicas_removed", "Replicas that this node has deleted", counters.removed_replicas),
        (
            "clock_questions",
            "Requests for timestamps to the leader of the system range",
            counters.timestamp_requests,
        ),
        ("clock_timeouts", "Requests for timestamps that got no answer in time", counters.timestamp_timeouts),
        ("local_writes", "Writes that took a prefetched timestamp", counters.local_writes),
    ];
    events
        .into_iter()
        .try_for_each(|(name, help, value)| page.counters(name, help, [(Labels::new(), value as f64)]))
}

fn is_draining(status: &NodeStatus) -> bool {
    let member = status.identity.member.zip(status.layout.as_ref());
    member.is_some_and(|((_, me), layout)| layout.drains.contains_key(&me))
}

/// Writes the figures of the leader's plan. They are 0 on other nodes.
fn write_placement(page: &mut Page<'_>, status: &NodeStatus) -> fmt::Result {
    let (placement, none) = (status.placement.as_deref(), Plan::default());
    let plan = placement.map_or(&none, |placement| &placement.plan);
    let time_left = placement.and_then(|placement| placement.time_left).unwrap_or_default();
    let levels = [
        ("ranges_short_of_copies", "Ranges with too few live voters", plan.short_of_copies as f64),
        ("ranges_unavailable", "Ranges without a live majority", plan.unavailable as f64),
        ("ranges_moving", "Ranges that have to move, now or later", plan.moving as f64),
        ("ranges_blocked", "Ranges that have to move, but that no node can take", plan.blocked as f64),
        ("placement_bytes_to_copy", "Data to copy until all moves are done", plan.bytes_to_copy as f64),
        ("placement_seconds_left", "Time that this takes, 0 if unknown", time_left.as_secs_f64()),
    ];
    levels
        .into_iter()
        .try_for_each(|(name, help, value)| page.gauge(name, &format!("{help}, on the leader"), value))
}
