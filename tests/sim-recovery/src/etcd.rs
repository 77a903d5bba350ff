//! Copies the etcd keyspace as `kvctl` does, and compares the result with what the old cluster has applied.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use proto::admin::v1::FoundingPlan;
use proto::backup::v1::Row;
use recovery_disk::etcd;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use store::command::effects::Body;
use store::command::etcd::{KeyRange, KeyValue, NO_LEASE, REVISION_JUMP};
use store::range::etcd::Reader;
use store::range::state_hash;

use crate::drill::{Drill, failed};
use sim::kit::Violation;
use sim::nodes::check::ensure;
use sim::nodes::host::Disk;
use sim::nodes::monitor::Monitor;

fn rows(disk: &Disk) -> Result<Vec<Row>, Violation> {
    let (mut rows, mut next) = (Vec::new(), Some(Bytes::new()));
    while let Some(start) = next {
        let page = etcd::read(&disk.engine, start).map_err(failed)?;
        rows.extend(page.rows);
        next = page.resume;
    }
    Ok(rows)
}

/// Loads the rows of the source into all disks, which have adopted their data.
pub(crate) fn copy(plan: &FoundingPlan, source: &Disk, disks: &[Disk]) -> Result<(), Violation> {
    let rows = rows(source)?;
    disks.iter().try_for_each(|disk| etcd::load(&disk.engine, plan, &rows).map_err(failed))
}

/// Returns how many keys were compared.
pub(crate) fn check(monitor: &Monitor, Drill { assessment, disks, .. }: &Drill) -> Result<u64, Violation> {
    let hashes = disks.iter().map(|disk| state_hash(&disk.engine.view(), FIRST_RANGE));
    let hashes = hashes.collect::<Result<BTreeSet<_>, _>>().map_err(failed)?;
    ensure(hashes.len() == 1, "all members begin with the same first range", || format!("{assessment:#?}"))?;

    let (kept, mut applied, mut expected) = (assessment.cluster.etcd_revision.max(1), 1, BTreeMap::new());
    for effects in monitor.model.commands.values() {
        let Body::Etcd(update) = &effects.body else { continue };
        applied = update.revisions.current;
        for change in update.changes.iter().filter(|_| applied <= kept) {
            expected.insert(change.key.clone(), change.put.clone());
        }
    }
    let detail = || format!("revision {kept} of {applied}: {assessment:#?}");
    ensure(
        kept >= applied || !assessment.is_cluster_intact,
        "an intact etcd keyspace has every write",
        detail,
    )?;

    let reader = Reader::open(disks[0].engine.view()).map_err(failed)?;
    let current = reader.revisions().current;
    ensure(kept == 1 || current >= kept + REVISION_JUMP, "the revision of the etcd keyspace jumps", detail)?;
    let (found, _) =
        reader.chunk(&KeyRange::all(), current, false, (usize::MAX, usize::MAX)).map_err(failed)?;
    let leases = reader.leases().map_err(failed)?;
    let leased = found.iter().filter(|kv| kv.metadata.lease != NO_LEASE).count();
    ensure(
        leased == leases.iter().map(|lease| lease.keys).sum(),
        "recovered leases have their keys",
        detail,
    )?;
    // The end of a log may have entries that were overwritten, or that nobody has applied yet.
    if !assessment.is_cluster_intact || kept > applied {
        return Ok(0);
    }
    let expected = expected
        .into_iter()
        .filter_map(|(key, put)| put.map(|(metadata, value)| KeyValue { key, value, metadata }));
    ensure(expected.eq(found.iter().cloned()), "the etcd keys are those of the recovered revision", detail)?;
    Ok(found.len() as u64)
}
