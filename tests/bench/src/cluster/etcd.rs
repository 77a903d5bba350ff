//! A cluster of etcd members.

use std::path::Path;
use std::sync::Arc;

use etcd_proto::etcdserverpb::StatusRequest;
use etcd_proto::etcdserverpb::maintenance_client::MaintenanceClient;
use prost::Message;

use super::server::{Plan, Server};
use super::{Setup, Status};
use crate::error::BenchError;
use crate::link::{Wire, channel};

/// The name and the addresses of a member.
struct Member {
    name: String,
    client: String,
    peer: String,
    /// For metrics. The port for clients opens only when a learner has caught up, or seconds later.
    http: String,
}

impl Member {
    fn new(name: String, ports: &[u16]) -> Self {
        let at = |port: u16| format!("127.0.0.1:{port}");
        Member { name, client: at(ports[0]), peer: at(ports[1]), http: at(ports[2]) }
    }
}

/// Returns how to start each member of a new cluster.
pub(super) fn plans(setup: &Setup, folder: &Path, ports: &[u16]) -> Vec<Plan> {
    let members: Vec<_> = ports
        .as_chunks::<3>()
        .0
        .iter()
        .enumerate()
        .map(|(number, ports)| Member::new(format!("etcd-{}", number + 1), ports))
        .collect();
    let everyone: Vec<_> = members.iter().map(|member| at_peer(setup, &member.name, &member.peer)).collect();
    members.into_iter().map(|member| plan(setup, folder, member, &everyone, "new")).collect()
}

/// Returns how to start a member that was added to the cluster of `servers`, with three `ports`.
pub(super) fn learner(setup: &Setup, folder: &Path, ports: &[u16], servers: &[Server]) -> Plan {
    let member = Member::new("etcd-learner".to_owned(), ports);
    let everyone: Vec<_> = servers
        .iter()
        .map(|server| at_peer(setup, &server.plan.name, &server.plan.peer))
        .chain([at_peer(setup, &member.name, &member.peer)])
        .collect();
    plan(setup, folder, member, &everyone, "existing")
}

fn scheme(has_tls: bool) -> &'static str {
    if has_tls { "https" } else { "http" }
}

fn at_peer(setup: &Setup, name: &str, peer: &str) -> String {
    let scheme = scheme(setup.tls.is_some());
    format!("{name}={scheme}://{peer}")
}

/// Uses etcd's defaults, except for a quota and a compaction mode that keep a benchmark from filling the database, and
/// `setup.etcd_arguments`.
fn plan(setup: &Setup, folder: &Path, member: Member, everyone: &[String], state: &str) -> Plan {
    let Member { name, client, peer, http } = member;
    let data = folder.join(&name);
    let scheme = scheme(setup.tls.is_some());
    // etcd does not tell its members apart by their certificates.
    let certificates = setup.tls.iter().map(|tls| tls.of(0)).flat_map(|files| {
        let files = [("cert", &files.certificate), ("key", &files.key), ("trusted-ca", &files.authority)];
        ["", "peer-"]
            .into_iter()
            .flat_map(move |port| files.map(|(name, file)| format!("--{port}{name}-file={}", file.display())))
    });
    let arguments = [
        format!("--name={name}"),
        format!("--data-dir={}", data.display()),
        format!("--listen-client-urls={scheme}://{client}"),
        format!("--advertise-client-urls={scheme}://{client}"),
        format!("--listen-metrics-urls=http://{http}"),
        format!("--listen-peer-urls={scheme}://{peer}"),
        format!("--initial-advertise-peer-urls={scheme}://{peer}"),
        format!("--initial-cluster={}", everyone.join(",")),
        format!("--initial-cluster-state={state}"),
        "--log-level=error".to_owned(),
        "--heartbeat-interval=100".to_owned(),
        "--election-timeout=1000".to_owned(),
        "--quota-backend-bytes=8589934592".to_owned(),
        "--auto-compaction-mode=revision".to_owned(),
        "--auto-compaction-retention=1000".to_owned(),
    ];
    Plan {
        program: setup.etcd.clone(),
        arguments: arguments
            .into_iter()
            .chain(certificates)
            .chain(setup.etcd_arguments.iter().cloned())
            .collect(),
        data,
        log: folder.join(format!("{name}.log")),
        name,
        http,
        client,
        peer,
        delay: setup.sync_delay.map(|delay| (slow_disk::Calls::Syncs, delay)),
    }
}

/// Returns the status of the member at `address`, or `None` if it does not answer.
pub(super) async fn status(address: &str, tls: Option<&Arc<tls::Client>>) -> Option<Status> {
    let mut client = MaintenanceClient::new(channel(address, tls).ok()?);
    let reply = client.status(StatusRequest {}).await.ok()?.into_inner();
    let node = reply.header?.member_id;
    Some(Status { node, leader: reply.leader, term: reply.raft_term, ready: reply.leader != 0 })
}

// The crate etcd-proto has only what a node serves, so it lacks these two.
#[derive(Message)]
struct MoveLeaderRequest {
    #[prost(uint64, tag = "1")]
    target: u64,
}

#[derive(Message)]
struct MemberAddRequest {
    #[prost(string, repeated, tag = "1")]
    peer_urls: Vec<String>,
    #[prost(bool, tag = "2")]
    is_learner: bool,
}

/// Makes the leader at `address` hand over to the member with the id `target`.
pub(super) async fn move_leader(address: &str, target: u64) -> Result<(), BenchError> {
    let (wire, request) = (Wire::new(address, None)?, MoveLeaderRequest { target });
    let moved = wire.call("/etcdserverpb.Maintenance/MoveLeader", &request).await;
    moved.map_err(|kind| BenchError::Call { what: "MoveLeader".to_owned(), reason: kind.to_owned() })
}

/// Adds a learner with the peer address `peer` to the cluster of the member at `address`. The learner must not run yet.
pub(super) async fn add_learner(
    address: &str,
    tls: Option<&Arc<tls::Client>>,
    peer: &str,
) -> Result<(), BenchError> {
    let request =
        MemberAddRequest { peer_urls: vec![format!("{}://{peer}", scheme(tls.is_some()))], is_learner: true };
    let added = Wire::new(address, tls)?.call("/etcdserverpb.Cluster/MemberAdd", &request).await;
    added.map_err(|kind| BenchError::Call { what: "MemberAdd".to_owned(), reason: kind.to_owned() })
}
