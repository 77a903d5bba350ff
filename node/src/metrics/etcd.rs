//! Metrics of etcd's API.

use std::fmt;

use store::replica::ReplicaStatus;

use super::page::{Labels, Page};
use crate::etcd::Shared;

pub(super) fn write_watches(page: &mut Page<'_>, etcd: &Shared) -> fmt::Result {
    let (streams, status) = etcd.watches();
    page.gauge("etcd_watch_streams", "Open streams of etcd's watches", streams as f64)?;
    page.gauge("etcd_watches", "Open watches on those streams", status.watches as f64)?;
    page.counters(
        "etcd_watch_events",
        "Events read for those watches",
        [(Labels::new(), status.events as f64)],
    )
}

pub(super) fn write_keyspace(page: &mut Page<'_>, first: &ReplicaStatus) -> fmt::Result {
    let revisions = first.etcd_revisions;
    page.gauge(
        "etcd_revision",
        "Revision of etcd's keys that this node has applied",
        revisions.current as f64,
    )?;
    page.gauge(
        "etcd_compacted_revision",
        "Revision of the last compaction",
        revisions.compacted.max(0) as f64,
    )?;
    page.gauge("etcd_leases", "Leases of etcd's API", first.etcd_leases as f64)
}
