//! Metrics of a node's threads.

use std::fmt;

use super::page::{Labels, Page};
use crate::store_loop::{Counters, Handle};

/// The name, the help text and the value of a metric.
type Value = (&'static str, &'static str, fn(&Counters) -> f64);

const RISING: [Value; 11] = [
    ("loop_turns", "Iterations of the store loop", |of| of.turns.get() as f64),
    ("loop_shared_steps", "Steps of the store loop that several threads shared", |of| {
        of.shared_steps.get() as f64
    }),
    ("loop_requests", "Client requests received by the store", |of| of.requests.get() as f64),
    ("loop_refused_requests", "Client requests refused because too many were waiting", |of| {
        of.refused_requests.get() as f64
    }),
    ("loop_prefetches", "Keys and scans read ahead of the store loop", |of| of.prefetches.get() as f64),
    ("loop_envelopes_received", "Envelopes from peers received by the store", |of| {
        of.envelopes_received.get() as f64
    }),
    ("loop_envelopes_sent", "Envelopes handed to the transport", |of| of.envelopes_sent.get() as f64),
    ("log_batches", "Log batches created by the store", |of| of.log_batches.get() as f64),
    ("log_syncs", "Synced writes to the log", |of| of.log_syncs.get() as f64),
    ("engine_flushes", "Flushes of the data engine", |of| of.flushes.get() as f64),
    ("engine_flush_seconds", "Time spent on flushes of the data engine", |of| seconds(of.flush_nanos.get())),
];

const GAUGES: [Value; 9] = [
    ("inbox_foreground_requests", "Client requests waiting for the store", |of| {
        of.foreground_depth.get() as f64
    }),
    ("inbox_foreground_bytes", "Size of the client requests waiting for the store", |of| {
        of.foreground_bytes.get() as f64
    }),
    ("inbox_writes_under_way", "Client writes in progress", |of| of.writes_under_way.get() as f64),
    ("inbox_writes_limit", "Current limit on client writes in progress", |of| of.writes_limit.get() as f64),
    ("inbox_system_inputs", "Envelopes and calls waiting for the store", |of| of.system_depth.get() as f64),
    ("inbox_system_bytes", "Size of the envelopes and calls waiting for the store", |of| {
        of.system_bytes.get() as f64
    }),
    ("inbox_elastic_errands", "Snapshot calls waiting for the store", |of| of.elastic_depth.get() as f64),
    ("log_waiting_batches", "Log batches waiting for the log writer", |of| of.log_depth.get() as f64),
    ("log_segment_bytes", "Size of the records in the segments of the log", |of| {
        of.log_segment_bytes.get() as f64
    }),
];

fn seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}

pub(super) fn write(page: &mut Page<'_>, handle: &Handle) -> fmt::Result {
    for (name, help, value) in RISING {
        page.counters(name, help, [(Labels::new(), value(handle.counters()))])?;
    }
    for (name, help, value) in GAUGES {
        page.gauge(name, help, value(handle.counters()))?;
    }
    let syncs = [(Labels::new(), &handle.counters().log_sync_times)];
    page.histograms("log_sync_seconds", "Duration of synced writes to the log", syncs)
}
