//! Shows what a destination holds.

use backup::storage::Storage;
use backup::{Backup, Branch, Catalog, Time};
use indicatif::HumanBytes;
use serde_json::Value;

use super::Stored;
use crate::destination::warn_of_unreadable;
use crate::failure::Failure;
use crate::output::{Format, Object, print};

/// How many of the newest intervals a summary has, so that it stays short.
const INTERVALS: usize = 16;

/// Describes a backup.
pub fn describe(backup: &Backup) -> (Object, String) {
    let kind = if backup.after.is_some() { "changes" } else { "base" };
    let Backup { id, rows, stored_bytes: bytes, etcd_revision: revision, .. } = backup;
    let time = Time(backup.wall_millis);
    let etcd = revision.map(|revision| format!(", etcd revision {revision}")).unwrap_or_default();
    let object = Object::default()
        .with("kind", kind)
        .with("layer", id.as_str())
        .with("cluster_id", backup.cluster_id.as_str())
        .with("time", time.to_string())
        .timestamp("timestamp", backup.timestamp)
        .with("rows", *rows)
        .with("stored_bytes", *bytes)
        .with("etcd_revision", *revision);
    (object, format!("{kind} {id} at {time}, rows: {rows}, {}{etcd}", HumanBytes(*bytes)))
}

fn verified(base: &Backup) -> Option<Time> {
    base.verification
        .as_ref()
        .filter(|_| base.damage.is_none())
        .map(|verification| Time(verification.wall_millis))
}

/// Sums up what can be restored of a cluster.
pub fn restorable(catalog: &Catalog, cluster: Option<&str>) -> (Object, String) {
    let branches = catalog.branches_of(cluster);
    let intervals: Vec<_> = branches.iter().flat_map(Branch::intervals).collect();
    let newest = &intervals[intervals.len().saturating_sub(INTERVALS)..];
    let interval = |(from, to): &(Time, Time)| {
        Object::default().with("from", from.to_string()).with("to", to.to_string())
    };
    let latest = catalog.latest(cluster);
    // Not the highest time, which may be from a wrong clock.
    let verified =
        branches.iter().flat_map(|branch| &branch.bases).rev().find_map(|base| verified(base.backup));
    let object = Object::default()
        .with("restorable", Value::from_iter(newest.iter().map(interval)))
        .with("ambiguous", latest.is_err() && !branches.is_empty())
        .with("verified", verified.map(|time| time.to_string()));
    let text = match latest.map(|(branch, chain)| (chain.damage(), branch.intervals().pop())) {
        Ok((Some(damage), _)) => format!("warning: the latest state cannot be restored, because {damage}"),
        Ok((None, Some((from, to)))) => format!("restorable from {from} to {to}"),
        Ok((None, None)) => "nothing can be restored".to_owned(),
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
        let (count, bytes) = (branch.changes().count(), branch.changes().map(|of| of.stored_bytes).sum());
        if !format.json {
            print(format, Object::default(), || {
                format!("{branch}\n  incremental backups: {count}, {}", HumanBytes(bytes))
            })?;
        }
        for base in &branch.bases {
            let ((object, text), verified) = (describe(base.backup), verified(base.backup));
            let note = verified.map(|time| format!(", verified {time}")).unwrap_or_default();
            let note = base.backup.damage.as_ref().map_or(note, |damage| format!(", but {damage}"));
            let object = object.with("damage", base.backup.damage.clone());
            print(format, object.with("verified", verified.map(|time| time.to_string())), || {
                format!("  {text}{note}")
            })?;
        }
    }
    Ok(restorable(&catalog, cluster))
}
