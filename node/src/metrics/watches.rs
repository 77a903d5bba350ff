//! Metrics of the watches that a node serves.

use std::fmt;

use store::watch::Status;

use super::page::{Labels, Page};

pub(super) fn write(page: &mut Page<'_>, status: &Status) -> fmt::Result {
    page.gauge("watches", "Open watches", status.watches as f64)?;
    page.gauge("watch_feeds", "Ranges that are polled for watches", status.feeds as f64)?;
    page.gauge(
        "watch_buffered_bytes",
        "Memory of events that are not sent yet",
        status.buffered_bytes as f64,
    )?;
    let lag = status.lag.as_secs_f64();
    page.gauge("watch_lag_seconds", "How long the slowest watch has owed its reader a checkpoint", lag)?;
    page.counters("watch_events", "Events sent to watches", [(Labels::new(), status.events as f64)])?;
    let help = "Times that a watch dropped events for lack of memory, to read them again later";
    page.counters("watch_overflows", help, [(Labels::new(), status.overflows as f64)])?;
    let failures = [("too_old", status.too_old), ("unavailable", status.unavailable)];
    let failures = failures.map(|(reason, count)| (vec![("reason", reason.to_owned())], count as f64));
    page.counters("watch_failures", "Watches that were ended because they could not go on", failures)
}
