//! Shows what a place holds.

use backup::storage::Storage;
use backup::{At, Branch, Catalog, Choice, Layer, Time};
use indicatif::HumanBytes;
use proto::backup::v1::{File, Manifest};
use serde_json::Value;

use super::Stored;
use super::place::warn_of_unreadable;
use crate::failure::Failure;
use crate::output::{Format, Object, print};

/// How many of the newest intervals a summary has, so that it stays short.
const INTERVALS: usize = 16;

fn sum(layer: &Manifest, of: impl Fn(&File) -> u64) -> u64 {
    let etcd = layer.etcd.iter().flat_map(|etcd| etcd.keys.iter().chain(&etcd.leases));
    layer.spans.iter().chain(etcd).flat_map(|span| &span.files).map(of).sum()
}

/// Describes a layer.
pub fn layer(layer: &Manifest) -> (Object, String) {
    let kind = if layer.after.is_some() { "changes" } else { "base" };
    let (rows, bytes, time) =
        (sum(layer, |of| of.rows), sum(layer, |of| of.stored_bytes), Time(layer.wall_millis));
    let revision = layer.etcd.as_ref().map(|etcd| etcd.revision);
    let etcd = revision.map(|revision| format!(", etcd revision {revision}")).unwrap_or_default();
    let object = Object::default()
        .with("kind", kind)
        .with("layer", layer.layer.as_str())
        .with("cluster_id", layer.cluster_id.as_str())
        .with("time", time.to_string())
        .timestamp("timestamp", layer.timestamp)
        .with("rows", rows)
        .with("stored_bytes", bytes)
        .with("etcd_revision", revision);
    (object, format!("{kind} {} at {time}, rows: {rows}, {}{etcd}", layer.layer, HumanBytes(bytes)))
}

fn verified(base: &Layer) -> Option<Time> {
    base.verification.as_ref().map(|verification| Time(verification.wall_millis))
}

/// Sums up what can be restored of a cluster.
pub fn restorable(catalog: &Catalog, cluster: Option<&str>) -> (Object, String) {
    let branches = catalog.branches_of(cluster);
    let intervals: Vec<_> = branches.iter().filter_map(Branch::interval).collect();
    let newest = &intervals[intervals.len().saturating_sub(INTERVALS)..];
    let interval = |(from, to): &(Time, Time)| {
        Object::default().with("from", from.to_string()).with("to", to.to_string())
    };
    let latest = catalog.choose(&Choice { at: At::Latest, cluster: cluster.map(str::to_owned), layer: None });
    let verified =
        branches.iter().flat_map(|branch| &branch.bases).filter_map(|base| verified(base.layer)).max();
    let object = Object::default()
        .with("restorable", Value::from_iter(newest.iter().map(interval)))
        .with("ambiguous", latest.is_err() && !branches.is_empty())
        .with("verified", verified.map(|time| time.to_string()));
    let text = match latest.map(|(branch, _)| branch.interval()) {
        Ok(Some((from, to))) => format!("restorable from {from} to {to}"),
        Ok(None) => "nothing can be restored".to_owned(),
        Err(error) => format!("warning: {error}"),
    };
    (object, text)
}

pub(super) async fn run(
    storage: &Storage,
    stored: &Stored,
    format: Format,
) -> Result<(Object, String), Failure> {
    let (catalog, cluster) = (storage.catalog(None).await?, stored.cluster.as_deref());
    let branches = catalog.branches_of(cluster);
    if branches.is_empty() {
        return Err(catalog.lacks(cluster).into());
    }
    warn_of_unreadable(&catalog);
    for branch in branches {
        let (count, bytes) =
            (branch.changes().count(), branch.changes().map(|of| sum(of, |file| file.stored_bytes)).sum());
        if !format.json {
            print(format, Object::default(), || {
                format!("{branch}\n  layers of changes: {count}, {}", HumanBytes(bytes))
            })?;
        }
        for base in &branch.bases {
            let ((object, text), verified) = (layer(&base.layer.manifest), verified(base.layer));
            let note = verified.map(|time| format!(", verified {time}")).unwrap_or_default();
            print(format, object.with("verified", verified.map(|time| time.to_string())), || {
                format!("  {text}{note}")
            })?;
        }
    }
    Ok(restorable(&catalog, cluster))
}
