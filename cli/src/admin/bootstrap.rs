//! Creates a cluster.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use admin_client::{Dialer, Node, PAUSE};
use proto::admin::v1::{BootstrapRequest, FirstVoter, NodeState, NodeStatusResponse};
use tokio::time::sleep;
use tonic::Code;

use crate::failure::{Failure, change_failure};
use crate::output::{Format, Object, print};
use crate::retry::while_unavailable;

/// A node and its status.
struct Candidate {
    endpoint: String,
    node: Node,
    status: NodeStatusResponse,
}

/// Creates a cluster with the nodes at the endpoints as its voters, numbered from 1 in this order. Returns when one of
/// them leads.
pub async fn bootstrap(endpoints: &[String], dialer: &Dialer, format: Format) -> Result<(), Failure> {
    let begun = Instant::now();
    let (cluster_id, mut candidates) = loop {
        let mut candidates = look(endpoints, dialer).await?;
        let request = plan(&candidates)?;
        match begin(&mut candidates, &request).await {
            Ok(()) => break (request.cluster_id, candidates),
            // The same command may run on several machines at once. One of them is first, and the others try again.
            Err(Refused { again, .. })
                if begun.elapsed() < dialer.timeout
                    && (again || others_began(endpoints, dialer, &request).await) =>
            {
                sleep(pause()).await;
            }
            Err(Refused { failure, .. }) => return Err(failure),
        }
    };
    let leads = while_unavailable(dialer.timeout, async || leads(&mut candidates).await).await;
    leads.map_err(|failure| {
        let what = format!("cluster {cluster_id} was created, but has no leader yet");
        Failure::Unknown(format!("{what}: {failure}. `kvctl admin status` shows what each node knows"))
    })?;
    let object = Object::default().with("cluster_id", cluster_id.as_str()).with("voters", endpoints.len());
    print(format, object, || format!("cluster {cluster_id} started, voters: {}", endpoints.len()))?;
    Ok(())
}

async fn look(endpoints: &[String], dialer: &Dialer) -> Result<Vec<Candidate>, Failure> {
    let mut candidates = Vec::new();
    for endpoint in endpoints {
        let (node, status) = Node::reach(endpoint, dialer).await?;
        candidates.push(Candidate { endpoint: endpoint.clone(), node, status });
    }
    Ok(candidates)
}

/// Prepares the request for all nodes. Refuses to create a second cluster if some of them already belong to one that
/// started on other disks.
fn plan(candidates: &[Candidate]) -> Result<BootstrapRequest, Failure> {
    let mut disks = BTreeMap::new();
    for Candidate { endpoint, status, .. } in candidates {
        if let Some(other) = disks.insert(&status.disk_id, endpoint) {
            return Err(Failure::Usage(format!(
                "{other} and {endpoint} have the same disk id: they are the same node, or their data folders are \
                 copies. Each node needs its own data folder, which must be empty when it first starts"
            )));
        }
    }
    if let Some(Candidate { endpoint, status, .. }) = candidates.iter().find(|of| of.status.removed) {
        return Err(super::belongs(endpoint, status, status));
    }
    let Some(member) = candidates.iter().find(|of| !of.status.cluster_id.is_empty()) else {
        return Ok(BootstrapRequest {
            cluster_id: backup::random_id(),
            voters: voters(candidates, |at, _| at),
        });
    };
    let cluster_id = &member.status.cluster_id;
    if let Some(other) =
        candidates.iter().find(|of| !of.status.cluster_id.is_empty() && of.status.cluster_id != *cluster_id)
    {
        return Err(Failure::Refused(format!(
            "{} belongs to cluster {cluster_id}, but {} belongs to cluster {}: keep one of them, delete the data \
             folders of the other's nodes, and add these nodes with `kvctl admin add`",
            member.endpoint, other.endpoint, other.status.cluster_id
        )));
    }
    let first = first_voters(&member.status);
    let is_first = |of: &Candidate| first.values().any(|disk| *disk == of.status.disk_id);
    if first.is_empty() && member.status.members.is_empty() {
        // An earlier call was interrupted: the node has the id of the cluster, but no data yet.
        return Ok(BootstrapRequest {
            cluster_id: cluster_id.clone(),
            voters: voters(candidates, |at, _| at),
        });
    }
    if first.len() == candidates.len() && candidates.iter().all(is_first) {
        let id_of = |_, disk: &str| first.iter().find(|(_, of)| *of == disk).map_or(0, |(node, _)| *node);
        return Ok(BootstrapRequest { cluster_id: cluster_id.clone(), voters: voters(candidates, id_of) });
    }
    let empty = candidates.iter().filter(|of| of.status.cluster_id.is_empty());
    let commands: Vec<_> = empty
        .map(|of| format!("`kvctl admin add {} --admin-endpoint {}`", of.endpoint, member.endpoint))
        .collect();
    let what = format!("{} already belongs to cluster {cluster_id}", member.endpoint);
    Err(Failure::Refused(if commands.is_empty() {
        format!("{what}; `kvctl admin status` shows its members")
    } else {
        format!("{what}; to add other nodes to it, use {}", commands.join(" and "))
    }))
}

/// Returns the disks of the voters that a cluster started with, by node id. Nodes of earlier versions only report them
/// while the members have not changed.
fn first_voters(status: &NodeStatusResponse) -> BTreeMap<u64, String> {
    if !status.first_voters.is_empty() {
        return status.first_voters.iter().map(|voter| (voter.node, voter.disk_id.clone())).collect();
    }
    if status.configuration_at.is_some_and(|at| at.index == 1) {
        return status.members.iter().map(|member| (member.node, member.disk_id.clone())).collect();
    }
    BTreeMap::new()
}

fn voters(candidates: &[Candidate], id: impl Fn(u64, &str) -> u64) -> Vec<FirstVoter> {
    let voter = |(at, Candidate { endpoint, status, .. }): (u64, &Candidate)| FirstVoter {
        node: id(at, &status.disk_id),
        disk_id: status.disk_id.clone(),
        peer_address: if candidates.len() == 1 { String::new() } else { peer_address(endpoint, status) },
    };
    (1..).zip(candidates).map(voter).collect()
}

/// Returns the address at which the other nodes reach this one. A loopback address would lead each of them to itself.
pub fn peer_address(endpoint: &str, status: &NodeStatusResponse) -> String {
    let is_local =
        endpoint.starts_with("127.") || endpoint.starts_with("localhost:") || endpoint.starts_with("[::1]");
    if is_local && !status.peer_address.is_empty() { &status.peer_address } else { endpoint }.to_owned()
}

struct Refused {
    failure: Failure,
    /// Whether nothing was changed and a retry may succeed.
    again: bool,
}

/// Sends the request to all nodes. Those that already belong to a cluster come first, because they know whether it is
/// the same one.
#[expect(clippy::result_large_err, reason = "a copy costs nothing next to a call to a node")]
async fn begin(candidates: &mut [Candidate], request: &BootstrapRequest) -> Result<(), Refused> {
    let mut nodes: Vec<_> = candidates.iter_mut().collect();
    nodes.sort_by_key(|of| of.status.cluster_id.is_empty());
    for (of, begun) in nodes.into_iter().zip(0..) {
        let Err(status) = of.node.admin.bootstrap(request.clone()).await else { continue };
        let again = status.code() == Code::Unavailable;
        let failure = change_failure(status);
        let failure = match begun {
            0 => failure,
            _ => {
                Failure::Unknown(format!("{failure}; {begun} nodes have joined already: repeat the command"))
            }
        };
        return Err(Refused { failure, again });
    }
    Ok(())
}

/// Returns true if a node now belongs to another cluster than the requested one, or is about to create one.
async fn others_began(endpoints: &[String], dialer: &Dialer, request: &BootstrapRequest) -> bool {
    let Ok(candidates) = look(endpoints, dialer).await else { return false };
    let is_other = |id: &String| !id.is_empty() && *id != request.cluster_id;
    candidates.iter().any(|of| is_other(&of.status.cluster_id) || is_other(&of.status.begins))
}

async fn leads(candidates: &mut [Candidate]) -> Result<(), Failure> {
    let mut why = "no node answers".to_owned();
    for Candidate { endpoint, node, .. } in candidates {
        match node.status().await {
            Ok(status) if status.state() == NodeState::Leader && status.ready => return Ok(()),
            Ok(status) => why = format!("{endpoint} is not ready: {}", status.not_ready_reason),
            Err(error) => why = Failure::from(error).to_string(),
        }
    }
    Err(Failure::Unavailable(why))
}

/// Returns a random pause, so that commands that collided do not collide again.
fn pause() -> Duration {
    PAUSE + PAUSE * u32::from(rand::random::<u8>()) / 64
}
