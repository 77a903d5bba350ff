//! Checks nodes that are about to become members. The right disk must be at the address where the others will look
//! for it, and it must be free to join. Only the node itself can tell for sure, so it is asked.

use std::net::IpAddr;

use proto::admin::v1::{FirstVoter, NodeState, NodeStatusResponse, SecurityStatus};
use raft::{NodeId, RoleKind};
use store::store::NodeStatus;
use tonic::Status;

use super::ask::status_at;
use super::errors;
use crate::hex;
use crate::transport::AddressBook;

/// A node that is named in a call.
pub(super) struct Candidate<'a> {
    pub(super) node: NodeId,
    pub(super) disk_id: &'a str,
    /// The address in the call, or empty.
    pub(super) peer_address: &'a str,
}

/// Where other nodes will look for a node. `configured`: the address comes from the configuration, which takes
/// precedence over what the node advertises.
struct PeerAddress {
    address: String,
    configured: bool,
}

impl Candidate<'_> {
    fn peer_address(&self, book: &AddressBook) -> Option<PeerAddress> {
        if let Some(address) = book.configured(self.node) {
            return Some(PeerAddress { address, configured: true });
        }
        let said = Some(self.peer_address.to_owned()).filter(|said| !said.is_empty());
        said.or_else(|| book.peer(self.node)).map(|address| PeerAddress { address, configured: false })
    }

    /// Returns the status of the node. `None` if its address is unknown, or only valid on another machine.
    async fn ask(&self, book: &AddressBook) -> Result<Option<NodeStatusResponse>, Unfit> {
        let Some(PeerAddress { address, configured }) = self.peer_address(book) else { return Ok(None) };
        // `--admin-endpoint 127.0.0.1:7401,n2:7401` contains an address that is only valid on one machine. The node
        // itself tells the others where it is.
        let is_elsewhere = !configured && is_loopback(&address);
        let node = self.node;
        match status_at(&address, book).await {
            Ok(status) if status.disk_id == self.disk_id => {
                check_certificate(node.0, status.security.as_ref())?;
                if !configured && status.peer_address != address {
                    self.check_advertised(&status.peer_address, book).await?;
                }
                Ok(Some(status))
            }
            // If this node has a loopback address too, both are on one machine.
            Ok(_) if is_elsewhere && is_loopback(&book.mine().peer) => Err(taken(node, &address)),
            _ if is_elsewhere => Ok(None),
            Ok(_) if configured => Err(misplaced(node.0, &address)),
            Ok(_) => Err(taken(node, &address)),
            Err(why) => {
                Err(Unfit::Silent(format!("node {node} does not answer this node at {address}: {why}")))
            }
        }
    }

    /// Checks the address that the node advertises. Its peers will use it, and could never reach the node at the
    /// address of another one.
    async fn check_advertised(&self, said: &str, book: &AddressBook) -> Result<(), Unfit> {
        if said.is_empty() {
            return Ok(());
        }
        match status_at(said, book).await {
            Ok(other) if other.disk_id != self.disk_id => Err(Unfit::Wrong(format!(
                "node {} advertises {said}, but another node is there: correct its peer_advertise",
                self.node
            ))),
            // Peers also reach it at the address that it connects from.
            _ => Ok(()),
        }
    }
}

fn taken(node: NodeId, address: &str) -> Unfit {
    Unfit::Wrong(format!(
        "the disk at {address} is not that of node {node}: if node {node} advertises this address, correct its \
         peer_advertise"
    ))
}

/// Checks that the other members would accept the certificate of a node under this id, if it has one.
fn check_certificate(node: u64, security: Option<&SecurityStatus>) -> Result<(), Unfit> {
    match security.map_or(0, |security| security.certified_node) {
        certified if certified == 0 || certified == node => Ok(()),
        certified => Err(Unfit::Wrong(format!(
            "the new node {node} has the certificate of node {certified}: give it one from `kvctl certs --member {node}`"
        ))),
    }
}

fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
}

/// Why a node cannot become a member.
enum Unfit {
    /// This will not change on its own.
    Wrong(String),
    /// The node does not answer.
    Silent(String),
    /// The node is busy with something else.
    Busy(String),
}

impl From<Unfit> for Status {
    fn from(unfit: Unfit) -> Self {
        match unfit {
            Unfit::Wrong(why) => errors::impossible(why),
            Unfit::Silent(why) | Unfit::Busy(why) => errors::not_now(why),
        }
    }
}

/// Checks whether a node can be added by `leader`. The store checks nodes that are already members. A node that does
/// not answer is accepted, because it may be about to start: its name may not resolve yet.
pub(super) async fn check_learner(
    candidate: Candidate<'_>,
    leader: &NodeStatus,
    book: &AddressBook,
) -> Result<(), Status> {
    let replica = leader.first.as_ref().filter(|replica| replica.raft.role == RoleKind::Leader);
    let Some((replica, (cluster, _))) = replica.zip(leader.identity.member) else { return Ok(()) };
    let members = &replica.raft.configuration.members;
    if members.contains_key(&candidate.node) {
        return Ok(());
    }
    let status = match candidate.ask(book).await {
        Ok(Some(status)) => status,
        Ok(None) => return Ok(()),
        Err(Unfit::Silent(why)) => {
            tracing::warn!(why, "adding a node that does not answer");
            return Ok(());
        }
        Err(unfit) => return Err(unfit.into()),
    };
    let gate = book.guard().gate();
    if status.security.as_ref().is_some_and(|security| security.access_enforced)
        && !gate.rules.is_set()
        && !gate.enforces()
    {
        return Err(errors::not_now(
            "the new node serves nothing without a policy, and this cluster has none: apply one, or delete the file \
             access-enforced on that node",
        ));
    }
    let cluster_id = hex::write(cluster.0);
    // A former leader may have contacted the node before its addition was committed. Its id is then still reserved.
    let is_awaited =
        status.node == candidate.node.0 && replica.raft.configuration.reserved == Some(candidate.node);
    let is_ours =
        status.cluster_id == cluster_id && (is_awaited || members.contains_key(&NodeId(status.node)));
    if status.cluster_id.is_empty() || is_ours {
        return check_health(&status).map_err(Status::from);
    }
    Err(belongs_elsewhere(&status, &cluster_id).into())
}

fn check_health(status: &NodeStatusResponse) -> Result<(), Unfit> {
    match status.state() {
        NodeState::LostDisk | NodeState::Corruption => {
            Err(Unfit::Wrong(format!("the disk of the new node is damaged: {}", status.fault)))
        }
        _ => Ok(()),
    }
}

fn belongs_elsewhere(status: &NodeStatusResponse, cluster_id: &str) -> Unfit {
    let NodeStatusResponse { node, cluster_id: other, peer_address, .. } = status;
    let again = "stop it, delete its data folder, and start it";
    Unfit::Wrong(if other == cluster_id || status.removed {
        format!(
            "the disk at {peer_address} was node {node} of cluster {other}, which has removed it. Neither the disk \
             nor the id can join again: {again} as a new node"
        )
    } else {
        format!(
            "the disk at {peer_address} is node {node} of another cluster, {other}. If its data are no longer \
             needed, {again} as a new node"
        )
    })
}

/// Checks whether a cluster can start on the empty disk of this node, `mine`, and on those of `voters`. None of them
/// may have started another cluster, nor may any other node that the configuration lists.
pub(super) async fn check_first_voters(
    cluster_id: &str,
    voters: &[FirstVoter],
    mine: &str,
    book: &AddressBook,
) -> Result<(), Status> {
    let others = voters.iter().filter(|voter| voter.disk_id != mine);
    let asked = others.map(|voter| ask_first_voter(voter, cluster_id, voters, book));
    let is_asked = |node: &u64| voters.iter().any(|voter| voter.node == *node && voter.disk_id != mine);
    let strangers = book.named().iter().filter(|(node, _)| !is_asked(node));
    let my_id = voters.iter().find(|voter| voter.disk_id == mine).map(|voter| voter.node);
    if let Some(node) = my_id {
        check_certificate(node, Some(&book.guard().status(&book.guard().gate())))?;
        if voters.len() > 1 && book.configured(NodeId(node)).is_none() {
            let me = Candidate { node: NodeId(node), disk_id: mine, peer_address: "" };
            me.check_advertised(&book.mine().peer, book).await?;
        }
    }
    let strangers =
        strangers.map(|(node, address)| ask_stranger(*node, address, my_id == Some(*node), mine, book));
    let (asked, strangers) =
        tokio::join!(futures_util::future::join_all(asked), futures_util::future::join_all(strangers));
    let found: Result<Vec<()>, Unfit> = asked.into_iter().chain(strangers).collect();
    found.map(drop).map_err(Status::from)
}

async fn ask_first_voter(
    voter: &FirstVoter,
    cluster_id: &str,
    voters: &[FirstVoter],
    book: &AddressBook,
) -> Result<(), Unfit> {
    let FirstVoter { node, disk_id, peer_address } = voter;
    match (Candidate { node: NodeId(*node), disk_id, peer_address }).ask(book).await? {
        Some(status) => check_first_voter(&status, cluster_id, voters),
        None => Ok(()),
    }
}

/// Asks a node that is listed in the configuration but not in the call, or that is listed with the id that this node
/// is to get.
async fn ask_stranger(
    node: u64,
    address: &str,
    is_my_id: bool,
    my_disk: &str,
    book: &AddressBook,
) -> Result<(), Unfit> {
    let status = match status_at(address, book).await {
        Ok(status) if status.disk_id != my_disk => status,
        _ => return Ok(()),
    };
    check_stranger(&status, address, &book.mine().peer)?;
    if is_my_id { Err(misplaced(node, address)) } else { Ok(()) }
}

fn misplaced(node: u64, address: &str) -> Unfit {
    Unfit::Wrong(format!(
        "peer_addresses of this node lead to a different disk for node {node}, at {address}: list the nodes there in \
         the order of their ids"
    ))
}

fn check_first_voter(
    status: &NodeStatusResponse,
    cluster_id: &str,
    voters: &[FirstVoter],
) -> Result<(), Unfit> {
    check_health(status)?;
    check_nothing_else_begins(status, cluster_id)?;
    if status.cluster_id.is_empty() {
        return Ok(());
    }
    if status.cluster_id != cluster_id || status.removed {
        return Err(belongs_elsewhere(status, cluster_id));
    }
    // Earlier versions do not report the first voters, but report the members, and since when they have been the
    // members.
    let is_first = status.configuration_at.is_some_and(|at| at.index == 1);
    let members = status.members.iter().map(|member| (member.node, member.disk_id.as_str()));
    let mut first: Vec<_> =
        status.first_voters.iter().map(|voter| (voter.node, voter.disk_id.as_str())).collect();
    if first.is_empty() && is_first {
        first = members.collect();
    }
    let mut asked: Vec<_> = voters.iter().map(|voter| (voter.node, voter.disk_id.as_str())).collect();
    asked.sort_unstable();
    first.sort_unstable();
    // The node may have its id but no data yet.
    if first == asked || first.is_empty() && status.members.is_empty() {
        return Ok(());
    }
    Err(Unfit::Wrong(format!(
        "cluster {cluster_id} is already running, and began on other disks: add this node with `kvctl admin add`"
    )))
}

fn check_nothing_else_begins(status: &NodeStatusResponse, cluster_id: &str) -> Result<(), Unfit> {
    if status.begins.is_empty() || status.begins == cluster_id {
        return Ok(());
    }
    let (at, other) = (&status.peer_address, &status.begins);
    Err(Unfit::Busy(format!("the node at {at} is about to start another cluster, {other}: try again")))
}

fn check_stranger(status: &NodeStatusResponse, address: &str, mine: &str) -> Result<(), Unfit> {
    check_nothing_else_begins(status, "")?;
    if status.cluster_id.is_empty() || status.removed {
        return Ok(());
    }
    let (node, cluster) = (status.node, &status.cluster_id);
    Err(Unfit::Wrong(format!(
        "peer_addresses lists {address}, which is already node {node} of cluster {cluster}: add this node to that \
         cluster with `kvctl admin add {mine} --admin-endpoint {address}`"
    )))
}
