//! Queries the nodes for their state.

use std::collections::BTreeMap;
use std::time::Instant;

use futures_util::future::join_all;
use operator_plan::{
    ClusterId, DiskId, Layout, LeaderView, MemberView, NodeId, Origin, Placement, Position, Ranges, Report,
    ReportedState, Restored, Role, Site, StatusResponse, Tolerance,
};
use proto::admin::v1::{self as pb, MemberRole, NodeState, NodeStatusResponse, RangeCounts};

use super::objects::pod_ip;
use super::{MemberObservation, regions};
use crate::admin::{AdminError, STATUS_TIMEOUT};
use crate::api::KvCluster;
use crate::objects::names;
use crate::security::Dialer;

/// Queries every pod that has an address. Returns the nodes that did not answer in time.
pub async fn ask(
    cluster: &KvCluster,
    members: &mut BTreeMap<NodeId, MemberObservation>,
    dialer: &Dialer,
) -> Vec<NodeId> {
    let silent = join_all(members.iter_mut().map(async |(node, observation)| {
        let response = status(observation, dialer).await?.map_err(|error| error.to_string());
        match response.and_then(|status| own(status, &names::peer_address(cluster, node.0))) {
            Ok(status) => {
                observation.status = Some(status);
                None
            }
            Err(why) => {
                tracing::debug!(%node, why, "no report");
                let refused = observation.refused_handshake.as_ref();
                observation.silence =
                    Some(refused.map_or(why, |why| format!("the TLS handshake fails: {why}")));
                Some(*node)
            }
        }
    }));
    silent.await.into_iter().flatten().collect()
}

/// Queries a node, and finds out whether TLS is the reason if it turns the operator away. `None` if it cannot be queried.
async fn status(
    observation: &mut MemberObservation,
    dialer: &Dialer,
) -> Option<Result<NodeStatusResponse, AdminError>> {
    if dialer.is_locked_out() && observation.runs() {
        observation.refused_handshake = Some("the operator has no certificate".to_owned());
    }
    let began = Instant::now();
    let response = observation.node.clone()?.status().await;
    // A node that is silent must not delay the pass any further.
    if response.is_ok() || began.elapsed() >= STATUS_TIMEOUT {
        return Some(response);
    }
    let plain = observation.pod.as_deref().and_then(pod_ip).and_then(|ip| dialer.plain(ip));
    if let Some(plain) = plain
        && let Ok(status) = plain.clone().status().await
    {
        observation.node = Some(plain);
        return Some(Ok(status));
    }
    if observation.runs() {
        observation.refused_handshake = observation.node.as_ref()?.refused_handshake().await;
    }
    Some(response)
}

/// Returns the status if it comes from the member at `address`.
fn own(status: NodeStatusResponse, address: &str) -> Result<NodeStatusResponse, String> {
    if operator_plan::is_from(&status.peer_address, address) {
        Ok(status)
    } else {
        Err(format!("{} answers at the address of its pod", status.peer_address))
    }
}

/// Converts the status of a node.
pub fn response(status: &NodeStatusResponse) -> StatusResponse {
    let leads = status.state() == NodeState::Leader;
    StatusResponse { report: report(status), leads: leads.then(|| view(status)) }
}

/// Returns the share of the data that a node has copied, if it is copying any and knows their size.
pub(super) fn copied_percent(status: &NodeStatusResponse) -> Option<u64> {
    status.snapshot_bytes.saturating_mul(100).checked_div(status.snapshot_expected_bytes)
}

fn report(status: &NodeStatusResponse) -> Report {
    Report {
        cluster_id: some(&status.cluster_id).map(ClusterId),
        node: (status.node > 0).then_some(NodeId(status.node)),
        disk: some(&status.disk_id).map(DiskId),
        boot: status.boot_counter,
        state: match status.state() {
            NodeState::Halted => ReportedState::Halted,
            NodeState::LostDisk => ReportedState::LostDisk,
            NodeState::Corruption => ReportedState::Corruption,
            NodeState::Waiting | NodeState::Unspecified => ReportedState::Waiting,
            NodeState::Follower | NodeState::Candidate | NodeState::Leader | NodeState::Learner => {
                ReportedState::Member
            }
        },
        fault: status.fault.clone(),
        below_reserve: status.free_bytes < status.reserve_bytes,
        ranges: ranges(status),
        origin: status.origin.clone().map(|reported| origin(reported, status)),
    }
}

fn origin(origin: pb::Origin, status: &NodeStatusResponse) -> Origin {
    let pb::Origin { cluster_id, layer, timestamp, superseded, assessment, .. } = origin;
    let voters = status.members.iter().filter(|member| member.role() == MemberRole::Voter);
    Origin {
        restored: superseded.is_empty().then_some(Restored {
            source: ClusterId(cluster_id),
            layer,
            timestamp,
        }),
        superseded: superseded.into_iter().map(ClusterId).collect(),
        hash: assessment,
        voters: voters.map(|member| NodeId(member.node)).collect(),
        keeps_former_state: status.keeps_former_state,
    }
}

fn ranges(status: &NodeStatusResponse) -> Option<Ranges> {
    let RangeCounts { split, total, replicas, leaderless, behind, .. } = status.ranges?;
    let [total, replicas, leaderless, behind] = [total, replicas, leaderless, behind].map(u64::from);
    split.then_some(Ranges { total, replicas, leaderless, behind })
}

fn layout(layout: &pb::Layout) -> Layout {
    let site =
        |site: &pb::Site| (NodeId(site.node), Site { zone: site.zone.clone(), host: site.host.clone() });
    Layout {
        replication: (layout.replication > 0).then_some(layout.replication),
        merges: layout.merges,
        split_keys: layout.split_keys.iter().map(|key| key.to_vec()).collect(),
        sites: layout.sites.iter().map(site).collect(),
        draining: ids(&layout.draining),
        decommissioning: ids(&layout.leaving),
    }
}

fn placement(placement: &pb::Placement) -> Placement {
    Placement {
        replication: placement.replication,
        short_of_copies: placement.short_of_copies.into(),
        unavailable: placement.unavailable.into(),
        blocked: placement.blocked.into(),
        is_moving: !placement.moves.is_empty(),
        replicas: placement.nodes.iter().map(|share| (NodeId(share.node), share.replicas.into())).collect(),
    }
}

fn tolerance(tolerance: &pb::FaultTolerance) -> Tolerance {
    Tolerance {
        needed: tolerance.needed.iter().map(|member| NodeId(member.node)).collect(),
        needed_zones: tolerance.needed_zones.clone(),
    }
}

fn view(status: &NodeStatusResponse) -> LeaderView {
    let at = status.configuration_at.unwrap_or_default();
    let members = status.members.iter().map(|member| {
        let progress = member.progress.unwrap_or_default();
        MemberView {
            node: NodeId(member.node),
            disk: DiskId(member.disk_id.clone()),
            role: if member.role() == MemberRole::Voter { Role::Voter } else { Role::Learner },
            matched: progress.matched,
            silent_millis: progress.silent_millis,
            answers: progress.answers,
            caught_up: progress.caught_up,
        }
    });
    LeaderView {
        leader: NodeId(status.node),
        term: status.term,
        members: members.collect(),
        configuration_at: Position { index: at.index, term: at.term },
        committed: status.configuration_committed,
        reserved: (status.reserved > 0).then_some(NodeId(status.reserved)),
        catch_up_stalled: ids(&status.catch_up_stalled),
        short_of_space: ids(&status.short_of_space),
        skewed_clocks: ids(&status.skewed_clocks),
        ranges: ranges(status),
        layout: status.layout.as_ref().map(layout),
        regions: regions::of(status),
        placement: status.placement.as_ref().map(placement),
        tolerance: status.tolerance.as_ref().map(tolerance),
    }
}

fn ids(nodes: &[u64]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

fn some(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_disk_is_one_without_cluster() {
        let mut status = NodeStatusResponse { disk_id: "d".to_owned(), ..NodeStatusResponse::default() };
        status.set_state(NodeState::Waiting);
        let report = report(&status);
        assert_eq!((report.cluster_id, report.node, report.state), (None, None, ReportedState::Waiting));
        assert_eq!(report.disk, Some(DiskId("d".to_owned())));
    }

    #[test]
    fn what_is_unknown_is_not_below_the_reserve() {
        assert!(!report(&NodeStatusResponse::default()).below_reserve);
        let status = NodeStatusResponse { free_bytes: 1, reserve_bytes: 2, ..NodeStatusResponse::default() };
        assert!(report(&status).below_reserve);
    }
}
