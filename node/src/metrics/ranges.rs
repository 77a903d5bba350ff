//! Metrics that count the ranges of a node, and its use of their common clock.

use std::fmt;

use store::store::NodeStatus;

use super::page::{Labels, Page};

pub(super) fn write(page: &mut Page<'_>, status: &NodeStatus) -> fmt::Result {
    let NodeStatus { ranges, counters, .. } = status;
    let levels = [
        ("ranges", "Ranges with keys that this node has a replica of", ranges.total),
        ("ranges_led", "Ranges that this node leads, 0 until the first split", ranges.led),
        ("ranges_resting", "Ranges that are idle and send no heartbeats", ranges.resting),
        (
            "ranges_leaderless",
            "Ranges of which this node knows no leader, 0 until the first split",
            ranges.leaderless,
        ),
        (
            "ranges_behind",
            "Ranges whose replica here has no data yet or lags behind, 0 until the first split",
            ranges.behind,
        ),
        ("ranges_adapting", "Ranges whose members still differ from those of the cluster", ranges.adapting),
    ];
    levels.into_iter().try_for_each(|(name, help, value)| page.gauge(name, help, value as f64))?;
    let events = [
        ("range_splits", "Splits applied on this node", counters.splits),
        (
            "clock_questions",
            "Requests for timestamps to the leader of the system range",
            counters.clock_questions,
        ),
        ("clock_timeouts", "Requests for timestamps that got no answer in time", counters.clock_timeouts),
    ];
    events
        .into_iter()
        .try_for_each(|(name, help, value)| page.counters(name, help, [(Labels::new(), value as f64)]))
}
