//! A cluster of KvCluster nodes.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::change::Kind;
use proto::admin::v1::{
    AddLearnerRequest, BootstrapRequest, Change, ChangeMembersRequest, FirstVoter, LogPosition, MemberRole,
    MemberTls, NodeState, NodeStatusRequest, NodeStatusResponse, ReserveMemberRequest,
};
use tokio::process::Command;
use tonic::Code;
use tonic::transport::Channel;

use super::server::Plan;
use super::{POLL, START, Setup, Status};
use crate::error::BenchError;
use crate::link::channel;

/// Turns automatic splits off, so that a run has a fixed number of ranges. Leaves out the flags that the user has set,
/// and those that an older kv-node would refuse.
pub(super) async fn without_splits(setup: &Setup) -> Result<Setup, BenchError> {
    let help = Command::new(&setup.kv_node).args(["run", "--help"]).output().await;
    let help = help.map_err(BenchError::file(&setup.kv_node))?.stdout;
    let (help, mut setup) = (String::from_utf8_lossy(&help), setup.clone());
    for flag in ["--split-bytes", "--split-requests-per-second"] {
        if help.contains(flag) && !setup.node_arguments.iter().any(|given| given.starts_with(flag)) {
            setup.node_arguments.push(format!("{flag}=0"));
        }
    }
    Ok(setup)
}

/// Returns how to start each node: with the defaults, plus `setup.node_arguments`. `first` nodes exist already.
pub(super) fn plans(setup: &Setup, folder: &Path, ports: &[u16], first: usize) -> Vec<Plan> {
    let at = |port: u16| format!("127.0.0.1:{port}");
    let certificates =
        |number| setup.tls.as_ref().map(|tls| format!("--tls-dir={}", tls.of(first + number).path.display()));
    ports
        .as_chunks::<3>()
        .0
        .iter()
        .enumerate()
        .map(|(number, ports)| {
            let name = format!("kv-node-{}", number + 1);
            let (client, peer, http) = (at(ports[0]), at(ports[1]), at(ports[2]));
            let data = folder.join(&name);
            Plan {
                program: setup.kv_node.clone(),
                arguments: [
                    "run".to_owned(),
                    format!("--data-dir={}", data.display()),
                    format!("--client-listen={client}"),
                    format!("--peer-listen={peer}"),
                    format!("--http-listen={http}"),
                    "--log-level=error".to_owned(),
                ]
                .into_iter()
                .chain(certificates(number))
                .chain(setup.node_arguments.iter().cloned())
                .collect(),
                data,
                log: folder.join(format!("{name}.log")),
                name,
                client,
                peer,
                http,
                delay: setup.sync_delay.map(|delay| (slow_disk::Calls::Syncs, delay)),
            }
        })
        .collect()
}

/// The certificate of an administrator, if the nodes have certificates.
type Tls<'a> = Option<&'a Arc<tls::Client>>;

fn admin(address: &str, tls: Tls<'_>) -> Result<AdminClient<Channel>, BenchError> {
    Ok(AdminClient::new(channel(address, tls)?))
}

fn failed(what: &str) -> impl FnOnce(tonic::Status) -> BenchError {
    let what = what.to_owned();
    move |status| BenchError::Call { what, reason: status.to_string() }
}

/// Returns the full status of the node with the peer address `peer`, or `None` if it does not answer.
pub(super) async fn node_status(peer: &str, tls: Tls<'_>) -> Option<NodeStatusResponse> {
    Some(admin(peer, tls).ok()?.node_status(NodeStatusRequest {}).await.ok()?.into_inner())
}

/// Returns the status of the node with the peer address `peer`, or `None` if it does not answer.
pub(super) async fn status(peer: &str, tls: Tls<'_>) -> Option<Status> {
    let reply = node_status(peer, tls).await?;
    // Members with certificates change over to TLS shortly after they have started.
    let changes =
        reply.security.is_some_and(|of| of.certified_node > 0 && of.member_tls() != MemberTls::Only);
    Some(Status { node: reply.node, leader: reply.leader, term: reply.term, ready: reply.ready && !changes })
}

/// Bootstraps a cluster from the empty nodes with the peer addresses `peers`.
pub(super) async fn bootstrap(peers: &[String], tls: Tls<'_>) -> Result<(), BenchError> {
    let mut voters = Vec::new();
    for (node, peer) in (1..).zip(peers) {
        let reply = admin(peer, tls)?
            .node_status(NodeStatusRequest {})
            .await
            .map_err(failed("NodeStatus"))?
            .into_inner();
        voters.push(FirstVoter { node, disk_id: reply.disk_id, peer_address: peer.clone() });
    }
    let request = BootstrapRequest { cluster_id: format!("{:032x}", rand::random::<u128>()), voters };
    for peer in peers {
        // A node that the leader has reached first refuses until it has learnt the first voters.
        let mut node = admin(peer, tls)?;
        once_available(async || node.bootstrap(request.clone()).await).await.map_err(failed("Bootstrap"))?;
    }
    Ok(())
}

/// Repeats a call while the node is unavailable, for at most the time of a start.
async fn once_available<T>(mut call: impl AsyncFnMut() -> tonic::Result<T>) -> tonic::Result<T> {
    let start = Instant::now();
    loop {
        match call().await {
            Err(status) if status.code() == Code::Unavailable && start.elapsed() < START => {}
            answer => return answer,
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Adds the empty node `peer` to the cluster of `leader` as a learner. Returns its id. Both are peer addresses.
pub(super) async fn add_learner(leader: &str, peer: &str, tls: Tls<'_>) -> Result<u64, BenchError> {
    let fresh =
        admin(peer, tls)?.node_status(NodeStatusRequest {}).await.map_err(failed("NodeStatus"))?.into_inner();
    let mut leader = admin(leader, tls)?;
    let planned_on = leader
        .node_status(NodeStatusRequest {})
        .await
        .map_err(failed("NodeStatus"))?
        .into_inner()
        .configuration_at;
    // A new leader refuses until it has committed an entry, which takes a while at a distance.
    let reserve = async || leader.reserve_member(ReserveMemberRequest { planned_on, abandon: 0 }).await;
    let reserved = once_available(reserve).await.map_err(failed("ReserveMember"))?.into_inner();
    let request = AddLearnerRequest {
        planned_on: Some(reserved.configuration_at.unwrap_or(LogPosition::default())),
        node: reserved.node,
        disk_id: fresh.disk_id,
        boot_counter: fresh.boot_counter,
        peer_address: peer.to_owned(),
    };
    let reply = leader.add_learner(request).await.map_err(failed("AddLearner"))?.into_inner();
    if reply.committed == 0 {
        return Err(BenchError::Call { what: "AddLearner".to_owned(), reason: reply.error });
    }
    Ok(reserved.node)
}

/// Tells the node at the peer address `leader` that the member `node` is gone for good.
pub(super) async fn remove_gone(leader: &str, node: u64, tls: Tls<'_>) -> Result<(), BenchError> {
    let mut leader = admin(leader, tls)?;
    let status = leader.node_status(NodeStatusRequest {}).await.map_err(failed("NodeStatus"))?.into_inner();
    let changes = vec![Change { kind: Some(Kind::Remove(node)) }];
    let request = ChangeMembersRequest {
        planned_on: status.configuration_at,
        changes,
        gone: true,
        accept_data_loss: false,
    };
    let reply = leader.change_members(request).await.map_err(failed("ChangeMembers"))?.into_inner();
    if reply.committed == 0 {
        return Err(BenchError::Call { what: "ChangeMembers".to_owned(), reason: reply.error });
    }
    Ok(())
}

/// Returns whether the node at the peer address `leader` leads and reports the learner `node` as caught up.
pub(super) async fn caught_up(leader: &str, node: u64, tls: Tls<'_>) -> bool {
    node_status(leader, tls).await.is_some_and(|status| {
        status.state() == NodeState::Leader
            && status.members.iter().any(|member| {
                member.node == node
                    && member.role() == MemberRole::Learner
                    && member.progress.is_some_and(|progress| progress.caught_up)
            })
    })
}
