//! Metrics of the traffic between nodes, and between nodes and clients.

use std::fmt;

use storage::FIRST_RANGE;
use store::snapshot_worker::{Counters, RangeStatus};

use super::page::{Labels, Page};
use super::replica::by_range;
use crate::net::{MemoryBudgets, Occupancy};
use crate::store_loop::SnapshotSummary;
use crate::transport::TransportCounters;

/// The name, the help text and the value of a metric.
type Event = (&'static str, &'static str, fn(&TransportCounters) -> u64);
type SnapshotEvent = (&'static str, &'static str, fn(&Counters) -> u64);
type SnapshotState = (&'static str, &'static str, fn(&RangeStatus) -> u64);

const EVENTS: [Event; 8] = [
    ("transport_sent_envelopes", "Envelopes sent to peers", |of| of.sent.get()),
    ("transport_sent_bytes", "Size of the envelopes sent to peers", |of| of.sent_bytes.get()),
    ("transport_received_envelopes", "Envelopes received from peers", |of| of.received.get()),
    ("transport_received_bytes", "Size of the envelopes received from peers", |of| of.received_bytes.get()),
    ("transport_dropped_envelopes", "Envelopes dropped because their peer did not accept them", |of| {
        of.dropped.get()
    }),
    ("transport_reconnects", "Streams to peers that ended", |of| of.reconnects.get()),
    ("transport_refused_streams", "Streams and calls of peers refused", |of| of.refused.get()),
    ("transport_failed_fetches", "Failed requests for pieces of snapshots", |of| of.failed_fetches.get()),
];

const SNAPSHOT_EVENTS: [SnapshotEvent; 8] = [
    ("snapshot_exports", "Snapshots exported", |of| of.exported),
    ("snapshot_sent_bytes", "Size of the snapshot pieces sent to peers", |of| of.sent_bytes),
    ("snapshot_received_bytes", "Size of the snapshot pieces received", |of| of.received_bytes),
    ("snapshot_receipts", "Snapshots received in full", |of| of.received),
    ("snapshot_installs", "Snapshots installed", |of| of.installed),
    ("snapshot_failures", "Failed snapshot transfers", |of| of.failed),
    ("snapshot_no_space", "Snapshot transfers that failed for lack of disk space", |of| of.no_space),
    (
        "snapshot_dropped_requests",
        "Requests of peers for pieces, dropped because too many were waiting",
        |of| of.dropped_requests,
    ),
];

const SNAPSHOT_STATES: [SnapshotState; 5] = [
    ("snapshot_exporting", "1 if a snapshot is being exported", |of| of.exporting.into()),
    ("snapshot_fetching", "1 if a snapshot is being fetched", |of| of.fetching.into()),
    ("snapshot_installing", "1 if a snapshot is being installed", |of| of.installing.into()),
    (
        "snapshot_arrived_bytes",
        "Bytes that are already here of the snapshot being fetched or installed",
        |of| of.arrived.bytes,
    ),
    ("snapshot_expected_bytes", "Expected size of the snapshot being fetched or installed", |of| {
        of.arrived.expected
    }),
];

/// Writes the metrics of the transport. `handed` is the number of envelopes that it was given by the store.
pub(super) fn write(page: &mut Page<'_>, transport: &TransportCounters, handed: u64) -> fmt::Result {
    for (name, help, value) in EVENTS {
        page.counters(name, help, [(Labels::new(), value(transport) as f64)])?;
    }
    let waiting = handed.saturating_sub(transport.sent.get() + transport.dropped.get());
    page.gauge("transport_waiting_envelopes", "Envelopes waiting to be sent to peers", waiting as f64)
}

pub(super) fn write_connections(page: &mut Page<'_>, ports: &[Occupancy; 2]) -> fmt::Result {
    page.gauges("connections", "Open connections", by_port(ports.each_ref().map(|port| port.open() as f64)))?;
    let limits = by_port(ports.each_ref().map(|port| port.limit as f64));
    page.gauges("connections_limit", "The limit on open connections", limits)
}

/// Labels the values for the ports of clients and of peers.
pub(super) fn by_port([client, peer]: [f64; 2]) -> [(Labels, f64); 2] {
    [("client", client), ("peer", peer)].map(|(port, value)| (vec![("port", port.to_owned())], value))
}

pub(super) fn write_budgets(page: &mut Page<'_>, budgets: &MemoryBudgets) -> fmt::Result {
    let levels = [
        (
            "inbox_arriving_bytes",
            "Missing bytes of partially received requests",
            budgets.request_memory.bytes(),
        ),
        (
            "transport_forwarding_bytes",
            "Size of the requests waiting to be forwarded to the leader",
            budgets.forwarding.taken(),
        ),
        (
            "unread_answer_bytes",
            "Size of the answers that clients have not read",
            budgets.response_memory.bytes(),
        ),
    ];
    levels.into_iter().try_for_each(|(name, help, value)| page.gauge(name, help, value as f64))
}

pub(super) fn write_snapshots(page: &mut Page<'_>, snapshots: &SnapshotSummary) -> fmt::Result {
    for (name, help, value) in SNAPSHOT_EVENTS {
        page.counters(name, help, [(Labels::new(), value(&snapshots.counters) as f64)])?;
    }
    for (name, help, value) in SNAPSHOT_STATES {
        let sum = |is_first| {
            let ranges = snapshots.ranges.iter().filter(|of| (of.range == FIRST_RANGE) == is_first);
            ranges.map(|of| value(of) as f64).reduce(|sum, next| sum + next)
        };
        page.gauges(name, help, by_range(sum(true), sum(false)))?;
    }
    Ok(())
}
