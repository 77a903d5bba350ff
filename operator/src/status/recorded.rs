//! Converts what the planner records in the status for later passes.

use operator_plan::{ClusterId, DiskId, Kind, NodeId, Position, Recorded};

use crate::api::{Configuration, FirstMember, KvCluster, KvClusterStatus};

/// Returns what earlier passes recorded in the status of a cluster.
#[must_use]
pub fn recorded(cluster: &KvCluster) -> Recorded {
    let Some(status) = &cluster.status else { return Recorded::default() };
    let configuration = status.configuration.clone().unwrap_or_default();
    let mut conditions = status.conditions.iter();
    let available = conditions.find(|one| one.type_ == Kind::Available.name() && one.status == "True");
    Recorded {
        cluster_id: status.cluster_id.clone().map(ClusterId),
        first: status.first.as_ref().map(|first| (NodeId(first.node), DiskId(first.disk_id.clone()))),
        bootstrapped: status.bootstrapped,
        became_available: status.became_available,
        available_at: available.and_then(|available| available.observed_generation),
        voters: configuration.voters.into_iter().map(NodeId).collect(),
        configuration_at: Position { index: configuration.index, term: configuration.term },
        recovery: super::recovery::recorded(status),
    }
}

/// Adds the record to a status. The condition `Available` is written with the other conditions.
pub(super) fn record(status: &mut KvClusterStatus, recorded: &Recorded) {
    let Recorded { cluster_id, first, bootstrapped, became_available, voters, configuration_at, .. } =
        recorded;
    status.cluster_id = cluster_id.as_ref().map(|id| id.0.clone());
    status.first = first.as_ref().map(|(node, disk)| FirstMember { node: node.0, disk_id: disk.0.clone() });
    (status.bootstrapped, status.became_available) = (*bootstrapped, *became_available);
    let Position { index, term } = *configuration_at;
    let configuration = Configuration { index, term, voters: voters.iter().map(|node| node.0).collect() };
    if status.configuration.clone().unwrap_or_default() != configuration {
        status.configuration = Some(configuration);
    }
}
