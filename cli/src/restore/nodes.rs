//! Restores a backup into empty nodes, which then form a new cluster.

use admin_client::Dialer;
use backup::storage::Storage;
use backup::{At, Chain, Choice, Piece, Time};
use bytes::Bytes;
use indicatif::{HumanBytes, ProgressBar};
use proto::admin::v1::{self as pb, FoundingPlan, KeySpan, NodeState, Origin, PlannedRange};
use proto::backup::v1::File;
use recovery::Keys;
use recovery::plan::{self, is_recovery};
use recovery::restore::Source;

use super::load::load;
use super::{RestoreArgs, policy, state};
use crate::admin::bootstrap::peer_address;
use crate::connection::Connection;
use crate::failure::Failure;
use crate::output::{Object, progress, tell};
use crate::recovery_group::{
    RecoveryGroup, RecoveryNode, beginning, left_halted, stored_plan, wait_until_serving,
};
use crate::values;

pub(super) async fn restore(
    args: &RestoreArgs,
    storage: &Storage,
    connection: &Connection,
) -> Result<(Object, String), Failure> {
    let (dialer, mut nodes) = (connection.admin_dialer()?, Vec::new());
    for endpoint in &args.endpoints.list {
        nodes.push(RecoveryNode::reach(endpoint, &dialer).await?);
    }
    let stored = stored_plan(&mut nodes).await?;
    if stored.as_ref().is_some_and(is_recovery) {
        return Err(Failure::Refused(
            "these nodes are halted for a recovery: complete it, or cancel it".to_owned(),
        ));
    }
    let begun = stored.as_ref().map_or_else(|| restored_origin(&nodes), |plan| plan.origin.clone());
    if begun.is_none() {
        check_empty(&nodes)?;
    }
    let whole_catalog = storage.catalog(None).await?;
    let mut catalog = args.leave_out(whole_catalog.clone());
    let another = || {
        let advice = "repeat that command, or undo it with `kvctl recover cancel`";
        Failure::Refused(format!("these nodes are restoring another state, or with other options: {advice}"))
    };
    let chain = match args.chain(storage, &mut catalog, begun.as_ref().map(choice)).await {
        Err(Failure::Usage(_)) if stored.is_some() => return Err(another()),
        chosen => chosen?,
    };
    let own = origin(&chain);
    if begun.as_ref().is_some_and(|of| (&of.cluster_id, of.timestamp) != (&own.cluster_id, own.timestamp)) {
        stored.as_ref().map_or_else(|| check_empty(&nodes), |_| Ok(()))?;
        return Err(another());
    }
    let policy = args.policy.choose(storage, &whole_catalog, &chain, &nodes).await?;
    let mut group = match stored {
        Some(plan) => {
            let ids = values::node_ids(&args.nodes)?;
            if !policy::is_planned(policy.as_ref(), &plan)
                || plan.etcd_revision == 0 && chain.etcd_revision() > 0
                || ids.iter().any(|id| plan.founders.iter().all(|of| of.node != *id))
            {
                return Err(another());
            }
            RecoveryGroup::resume(plan, &mut nodes, &dialer, args.clock_above).await?
        }
        None if begun.is_some() => {
            wait_until_serving(&mut nodes).await?;
            return Ok(result(&nodes[0].status.cluster_id, &chain, "was already restored from"));
        }
        None => {
            let beginning = beginning(&nodes, args.clock_above)?;
            let of_cluster = catalog.backups.iter().filter(|of| of.cluster_id == own.cluster_id);
            // Clients may have used a cluster that was restored from the same backup before.
            let revisions = catalog.backups.iter().filter_map(|backup| backup.etcd_revision);
            let uses_etcd = of_cluster.clone().any(|backup| backup.etcd_revision.is_some());
            let etcd_revision = revisions.max().filter(|_| uses_etcd).unwrap_or(0);
            let highest_timestamp = of_cluster.map(|backup| backup.timestamp).fold(chain.timestamp, u64::max);
            let policy = policy::stored(policy, &nodes)?;
            let source =
                Source { highest_timestamp, etcd_revision, policy, ..source(&chain, &KeySpan::default()) };
            let plan = recovery::restore::plan(&beginning, source, members(&nodes, &args.nodes)?);
            let plan = plan.map_err(|error| Failure::Usage(error.to_string()))?;
            let group = RecoveryGroup::of(plan, &mut nodes, &dialer).await?;
            check_space(&group, &chain)?;
            group
        }
    };
    let progress = progress("{spinner} {bytes} of {total_bytes} loaded, {bytes_per_sec}, {elapsed}");
    let pieces = [chain.pieces(&KeySpan::default()), chain.etcd_pieces()];
    progress.set_length(pieces.iter().flatten().map(|piece| piece.file.row_bytes).sum());
    let opened =
        load_and_open(&mut group, storage, &chain, &KeySpan::default(), &progress, left_halted).await;
    progress.finish_and_clear();
    opened?;
    if chain.etcd_timestamp() < chain.timestamp {
        tell(format!(
            "warning: the etcd keyspace was restored as of {}, because an import has replaced its later history",
            Time::of(chain.etcd_timestamp())
        ));
    }
    if let Some(advice) = args.policy.advice(&group.plan, &chain) {
        tell(advice);
    }
    if group.plan.layout.as_ref().is_some_and(|layout| !layout.rules.is_empty()) {
        tell(
            "the rules were restored, but the new members have no regions: set them with `kvctl ranges layout --region`",
        );
    }
    Ok(result(&group.plan.cluster_id, &chain, "was restored from"))
}

/// Restores some keys into one empty node. The etcd keyspace goes with the first keys.
pub async fn restore_trial(
    endpoint: &str,
    dialer: &Dialer,
    storage: &Storage,
    chain: &Chain,
    keys: &KeySpan,
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let mut nodes = vec![RecoveryNode::reach(endpoint, dialer).await?];
    check_empty(&nodes)?;
    let source = Source { policy: policy::of_trial(&nodes)?, ..source(chain, keys) };
    // The cluster of a trial is thrown away, so no node has to confirm its time.
    let plan = recovery::restore::plan(&beginning(&[], None)?, source, members(&nodes, &[])?);
    let mut group =
        RecoveryGroup::of(plan.map_err(|error| Failure::Usage(error.to_string()))?, &mut nodes, dialer)
            .await?;
    check_space(&group, chain)?;
    // Nobody goes on with a trial, so its failures need no advice.
    load_and_open(&mut group, storage, chain, keys, progress, |failure| failure).await
}

/// Loads and opens the nodes. `advise` is applied to the failures that leave them halted.
async fn load_and_open(
    group: &mut RecoveryGroup,
    storage: &Storage,
    chain: &Chain,
    keys: &KeySpan,
    progress: &ProgressBar,
    advise: fn(Failure) -> Failure,
) -> Result<(), Failure> {
    if !group.is_opening() {
        let (pieces, etcd) = (chain.pieces(keys), etcd_pieces(&group.plan, chain));
        storage.check_files(&pieces).await?;
        storage.check_files(&etcd).await?;
        group.begin().await.map_err(advise)?;
        load(group, storage, &pieces, &etcd, progress).await.map_err(advise)?;
    }
    group.open().await.map_err(advise)
}

fn etcd_pieces<'a>(plan: &FoundingPlan, chain: &'a Chain) -> Vec<Piece<'a>> {
    if plan.etcd_revision > 0 { chain.etcd_pieces() } else { Vec::new() }
}

fn result(cluster_id: &str, chain: &Chain, what: &str) -> (Object, String) {
    let Origin { cluster_id: source, layer: backup, timestamp, .. } = origin(chain);
    let object = Object::default()
        .with("cluster_id", cluster_id)
        .with("source_cluster_id", source)
        .with("layer", backup);
    (object.timestamp("timestamp", timestamp), format!("cluster {cluster_id} {what} {}", state(chain)))
}

fn origin(chain: &Chain) -> Origin {
    let (cluster_id, backup) = (chain.base.cluster_id.clone(), chain.end_id().to_owned());
    Origin { cluster_id, layer: backup, timestamp: chain.timestamp, ..Origin::default() }
}

fn choice(origin: &Origin) -> Choice {
    Choice { at: At::Timestamp(origin.timestamp), cluster: None, layer: Some(origin.layer.clone()) }
}

/// Returns the origin of the nodes, if they all run in one cluster that a restore has created.
fn restored_origin(nodes: &[RecoveryNode]) -> Option<Origin> {
    let first = &nodes.first()?.status;
    let are_together =
        nodes.iter().all(|node| node.status.cluster_id == first.cluster_id && !node.is_halted());
    first.origin.clone().filter(|origin| are_together && origin.superseded.is_empty())
}

fn check_empty(nodes: &[RecoveryNode]) -> Result<(), Failure> {
    for (at, RecoveryNode { endpoint, status, .. }) in nodes.iter().enumerate() {
        if !status.cluster_id.is_empty() || !matches!(status.state(), NodeState::Waiting | NodeState::Halted)
        {
            return Err(Failure::Refused(format!(
                "{endpoint} has data, and a restore needs empty nodes. To restore keys into a cluster that runs, use --prefix"
            )));
        }
        if let Some(other) = nodes[..at].iter().find(|other| other.status.disk_id == status.disk_id) {
            return Err(Failure::Usage(format!(
                "{} and {endpoint} have the same disk id: they are the same node, or their data folders are copies",
                other.endpoint
            )));
        }
    }
    Ok(())
}

/// Returns the nodes with their ids, in the order of these.
fn members(nodes: &[RecoveryNode], ids: &[String]) -> Result<Vec<pb::Founder>, Failure> {
    let ids = values::node_ids(ids)?;
    if !ids.is_empty() && ids.len() != nodes.len() {
        return Err(Failure::Usage(format!("--nodes has {} ids for {} endpoints", ids.len(), nodes.len())));
    }
    let member = |(at, RecoveryNode { endpoint, status, .. }): (usize, &RecoveryNode)| {
        let certified =
            status.security.as_ref().map(|security| security.certified_node).filter(|node| *node > 0);
        pb::Founder {
            node: ids.get(at).copied().or(certified).unwrap_or(at as u64 + 1),
            disk_id: status.disk_id.clone(),
            peer_address: peer_address(endpoint, status),
            ..pb::Founder::default()
        }
    };
    let mut members: Vec<_> = nodes.iter().enumerate().map(member).collect();
    members.sort_by_key(|member| member.node);
    match members.windows(2).find(|pair| pair[0].node == pair[1].node) {
        Some(pair) => Err(Failure::Usage(format!(
            "two nodes would get the id {}: check --nodes and their certificates",
            pair[0].node
        ))),
        None => Ok(members),
    }
}

/// Returns about how much of a node's disk the rows of a file take. Nodes compress less than backups do.
fn disk_bytes(file: &File) -> u64 {
    file.row_bytes.min(2 * file.stored_bytes)
}

/// Returns what a chain has of some keys. The ranges are those of the time of its base.
fn source(chain: &Chain, keys: &KeySpan) -> Source {
    let later = chain.base.split_keys.iter().filter(|split| keys.contains(&split.key));
    let later = later.map(|split| PlannedRange {
        start: split.key.clone(),
        pinned: split.pinned,
        ..Default::default()
    });
    let mut ranges: Vec<_> = [PlannedRange::default()].into_iter().chain(later).collect();
    let (mut changed, count) = (0, ranges.len() as u64);
    for piece in chain.pieces(keys) {
        match piece.backup.after {
            Some(_) => changed += disk_bytes(piece.file),
            None => {
                let after = ranges.partition_point(|range| range.start <= piece.span.start);
                ranges[after - 1].bytes += disk_bytes(piece.file);
            }
        }
    }
    ranges.iter_mut().for_each(|range| range.bytes += changed / count);
    let layout = chain.last().layout.clone().unwrap_or_default();
    let etcd_revision = if keys.start.is_empty() { chain.etcd_revision() } else { 0 };
    Source {
        origin: origin(chain),
        highest_timestamp: chain.timestamp,
        etcd_revision,
        ranges,
        layout,
        policy: Bytes::new(),
    }
}

fn check_space(RecoveryGroup { plan, nodes, .. }: &RecoveryGroup, chain: &Chain) -> Result<(), Failure> {
    // Every node gets the etcd keyspace, and has it twice while it builds the tables.
    let etcd: u64 = etcd_pieces(plan, chain).iter().map(|piece| 2 * disk_bytes(piece.file)).sum();
    let needed = |plan: &FoundingPlan, node| {
        plan::ranges(plan)
            .filter(|(_, range)| range.voters.contains(&node))
            .map(|(_, range)| range.bytes)
            .sum::<u64>()
    };
    for (member, RecoveryNode { endpoint, status, .. }) in plan.founders.iter().zip(nodes) {
        let (needed, spare) =
            (etcd + needed(plan, member.node), status.free_bytes.saturating_sub(status.reserve_bytes));
        if needed > spare {
            let (needed, spare) = (HumanBytes(needed), HumanBytes(spare));
            return Err(Failure::Refused(format!(
                "{endpoint} needs about {needed}, but has {spare} to spare: use larger disks, or more nodes"
            )));
        }
    }
    Ok(())
}
