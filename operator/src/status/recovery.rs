//! Converts restores and recoveries between the status and the planner.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use operator_plan::{Accepted, ClusterId, NodeId, Offer, RecoveryRecord, Restored};

use crate::api::{AcceptedPlan, KvClusterStatus, RecoveryPlan, RecoveryStatus, RestoreStatus};

pub(super) fn recorded(status: &KvClusterStatus) -> RecoveryRecord {
    let RestoreStatus { nodes, found_no_backup, source_cluster_id, layer, timestamp, .. } =
        status.restore.clone().unwrap_or_default();
    let RecoveryStatus { applying, used_hash, .. } = status.recovery.clone().unwrap_or_default();
    let restored = || {
        Some(Restored {
            source: ClusterId(source_cluster_id?),
            layer: layer?,
            timestamp: timestamp?.parse().ok()?,
        })
    };
    RecoveryRecord {
        cluster_id: status.founded_cluster_id.clone().map(ClusterId),
        restores_into: nodes.into_iter().map(NodeId).collect(),
        found_no_backup,
        restored: restored(),
        applying: applying.map(|AcceptedPlan { hash, accept_empty, survivors }| Accepted {
            hash,
            accept_empty,
            survivors: survivors.into_iter().map(NodeId).collect(),
        }),
        spent: used_hash,
    }
}

/// Adds the record and the plan on offer to a status.
pub(super) fn record(status: &mut KvClusterStatus, recorded: &RecoveryRecord, offer: Option<&Offer>) {
    let RecoveryRecord { cluster_id, restores_into, found_no_backup, restored, applying, spent } =
        recorded.clone();
    let ids = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| node.0).collect();
    let mut restore =
        RestoreStatus { nodes: ids(restores_into), found_no_backup, ..RestoreStatus::default() };
    if let Some(Restored { source, layer, timestamp }) = restored {
        (restore.source_cluster_id, restore.layer) = (Some(source.0), Some(layer));
        restore.timestamp = Some(timestamp.to_string());
        restore.time =
            Timestamp::from_second(keys::Timestamp(timestamp).millis().cast_signed() / 1_000).ok().map(Time);
    }
    let recovery = RecoveryStatus {
        plan: offer.cloned().map(
            |Offer { hash, intact, possibly_behind, lost, doubtful, torn, latest_backup }| RecoveryPlan {
                hash,
                intact,
                possibly_behind,
                lost,
                doubtful,
                torn,
                latest_backup,
            },
        ),
        applying: applying.map(|Accepted { hash, accept_empty, survivors }| AcceptedPlan {
            hash,
            accept_empty,
            survivors: ids(survivors),
        }),
        used_hash: spent,
    };
    status.founded_cluster_id = cluster_id.map(|id| id.0);
    // An older custom resource definition has neither field.
    status.restore = Some(restore).filter(|restore| *restore != RestoreStatus::default());
    status.recovery = Some(recovery).filter(|recovery| *recovery != RecoveryStatus::default());
}
