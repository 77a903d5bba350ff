//! Converts the status of a node to its protobuf type.

use proto::admin::v1::{
    FirstVoter, LogPosition, Member, MemberProgress, MemberRole, NodeState, NodeStatusResponse,
};
use raft::{Configuration, DiskId, FollowerState, FollowerStatus, LogIndex, NodeId, RoleKind};
use recovery_disk::layout;
use store::replica::{ExitCode, ReplicaStatus};
use store::store::NodeStatus;

use super::errors::position;
use super::{bookmarks, placement, tolerance};
use crate::health::{OVERRULED, Readiness};
use crate::hex;
use crate::process::{Termination, exit_number};
use crate::store_loop::{SnapshotSummary, now};
use crate::transport::AddressBook;

/// Returns the status of a running node. `snapshots` may be up to a second old.
pub fn response(
    status: &NodeStatus,
    readiness: &Readiness,
    addresses: &AddressBook,
    begins: String,
    snapshots: &SnapshotSummary,
) -> NodeStatusResponse {
    let (cluster_id, node) = match status.identity.member {
        Some((cluster, node)) => (hex::write(cluster.0), node.0),
        None => (String::new(), 0),
    };
    let mine = addresses.mine();
    let mut response = NodeStatusResponse {
        cluster_id,
        node,
        disk_id: hex::write(status.identity.disk.0),
        boot_counter: status.boot.counter,
        boot_nonce: status.boot.nonce,
        ready: readiness.ready,
        not_ready_reason: readiness.message.clone(),
        free_bytes: status.free_bytes,
        reserve_bytes: status.reserve_bytes,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        peer_address: mine.peer.clone(),
        client_address: mine.client.clone(),
        first_voters: status.first_voters.iter().flatten().map(first_voter).collect(),
        removed: status.removed,
        begins,
        ranges: Some(placement::counts(status.ranges)),
        layout: status.shown_layout().as_ref().map(layout::describe),
        placement: status.placement.as_deref().map(placement::describe),
        tolerance: status.tolerance.as_deref().map(tolerance::describe),
        rules: status.rules.iter().map(placement::rule).collect(),
        bookmarks: status.bookmarks.iter().map(bookmarks::describe).collect(),
        origin: recovery_disk::origin(&status.origin),
        security: Some(addresses.guard().status(&addresses.guard().gate())),
        clock_millis: Some(now().wall_millis),
        ..NodeStatusResponse::default()
    };
    response.set_state(NodeState::Waiting);
    if let Some(replica) = &status.first {
        add_replica(&mut response, replica, addresses);
    }
    response.snapshot_failure = snapshots.failure();
    let arrived = snapshots.arrived(response.receiving_snapshot, status.ranges);
    response.receiving_snapshot |= arrived.is_some();
    let arrived = arrived.unwrap_or_default();
    (response.snapshot_bytes, response.snapshot_expected_bytes) = (arrived.bytes, arrived.expected);
    response
}

fn first_voter((node, disk): (&NodeId, &DiskId)) -> FirstVoter {
    FirstVoter { node: node.0, disk_id: hex::write(disk.0), peer_address: String::new() }
}

/// Returns the status of a node with a damaged disk, which opened no data.
pub fn damaged(damage: &Termination, peer_address: String) -> NodeStatusResponse {
    let is_lost = damage.exit_code == exit_number(ExitCode::LostDisk);
    let mut response = NodeStatusResponse {
        node: damage.node.unwrap_or(0),
        disk_id: damage.disk.clone().unwrap_or_default(),
        not_ready_reason: format!("{}: replace this node", damage.reason),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        fault: damage.message.clone(),
        superseded_by: damage.superseded_by.clone().unwrap_or_default(),
        peer_address,
        ..NodeStatusResponse::default()
    };
    response.set_state(if is_lost { NodeState::LostDisk } else { NodeState::Corruption });
    response
}

/// Returns the status of a halted node, from that of its old store.
pub fn halted(status: &NodeStatus, readiness: &Readiness, addresses: &AddressBook) -> NodeStatusResponse {
    let mut response = response(status, readiness, addresses, String::new(), &SnapshotSummary::default());
    response.set_state(NodeState::Halted);
    // It has the split keys, which members may not see.
    response.layout = None;
    response.rules.clear();
    response
}

fn add_replica(response: &mut NodeStatusResponse, replica: &ReplicaStatus, addresses: &AddressBook) {
    let raft = &replica.raft;
    response.set_state(state(raft.role, &raft.configuration, raft.node));
    if raft.role == RoleKind::LostDisk {
        let fault = if raft.overruled { OVERRULED } else { "the disk lost acknowledged data" };
        fault.clone_into(&mut response.fault);
    }
    response.term = raft.term.0;
    response.leader = raft.leader.map_or(0, |leader| leader.0);
    response.commit_index = raft.commit.0;
    response.applied_index = replica.applied.position.index.0;
    response.last_index = raft.last.index.0;
    response.members = members(replica, addresses);
    response.configuration_at = Some(position(raft.configuration_at));
    response.configuration_committed = raft.configuration_at.index <= raft.commit;
    response.reserved = raft.configuration.reserved.map_or(0, |reserved| reserved.0);
    response.receiving_snapshot = raft.receiving_snapshot;
    if raft.role == RoleKind::Leader
        && let Some((_, offset)) = replica.clocks.iter().find(|(node, _)| *node == raft.node)
    {
        response.clock_millis = response.clock_millis.map(|own| own.saturating_sub_signed(*offset));
    }
    response.skewed_clocks = ids(&replica.skewed);
    response.short_of_space = ids(&replica.short_of_space);
    response.catch_up_stalled = ids(&replica.catch_up_stalled);
    response.cluster_version = replica.cluster_version.0;
}

fn ids(nodes: &[NodeId]) -> Vec<u64> {
    nodes.iter().map(|node| node.0).collect()
}

fn state(role: RoleKind, configuration: &Configuration, me: NodeId) -> NodeState {
    match role {
        RoleKind::LostDisk => NodeState::LostDisk,
        RoleKind::Leader => NodeState::Leader,
        RoleKind::PreCandidate | RoleKind::Candidate => NodeState::Candidate,
        RoleKind::Follower if configuration.is_voter(me) => NodeState::Follower,
        RoleKind::Follower => NodeState::Learner,
    }
}

fn members(replica: &ReplicaStatus, addresses: &AddressBook) -> Vec<Member> {
    let raft = &replica.raft;
    let member = |(node, member): (&NodeId, &raft::Member)| {
        let role = match member.role {
            raft::MemberRole::Voter => MemberRole::Voter,
            raft::MemberRole::Learner => MemberRole::Learner,
        };
        let follower = raft.followers.iter().find(|follower| follower.node == *node);
        let own = (raft.role == RoleKind::Leader && *node == raft.node).then_some(MemberProgress {
            matched: raft.persisted.0,
            silent_millis: 0,
            caught_up: true,
            receives_snapshot: false,
            lag_entries: raft.last.index.0.saturating_sub(raft.persisted.0),
            answers: true,
            held_back: false,
        });
        let mine = addresses.mine();
        let (peer, client) = if *node == raft.node {
            (mine.peer.clone(), mine.client.clone())
        } else {
            (addresses.peer(*node).unwrap_or_default(), addresses.client(*node).unwrap_or_default())
        };
        Member {
            node: node.0,
            disk_id: hex::write(member.disk.0),
            role: role.into(),
            peer_address: peer,
            client_address: client,
            progress: follower.map(|follower| progress(follower, raft.last.index)).or(own),
        }
    };
    raft.configuration.members.iter().map(member).collect()
}

fn progress(follower: &FollowerStatus, last: LogIndex) -> MemberProgress {
    MemberProgress {
        matched: follower.matched.0,
        silent_millis: u64::try_from(follower.silent_for.as_millis()).unwrap_or(u64::MAX),
        caught_up: follower.caught_up,
        receives_snapshot: follower.state == FollowerState::Snapshot,
        lag_entries: last.0.saturating_sub(follower.matched.0),
        answers: follower.answers,
        held_back: follower.held_back,
    }
}

/// Returns the voters that have not answered the leader for an election timeout.
pub fn silent(replica: &ReplicaStatus) -> Vec<NodeId> {
    let silent = replica.raft.followers.iter().filter(|follower| !follower.answers);
    silent.map(|follower| follower.node).filter(|node| replica.raft.configuration.is_voter(*node)).collect()
}

/// Returns the best successor of the leader: the voter with the most entries, preferably one that has caught up. The
/// core brings it up to date before it hands over, and refuses a voter that does not answer.
pub fn most_caught_up(replica: &ReplicaStatus) -> Option<NodeId> {
    let raft = &replica.raft;
    let voters = raft.followers.iter().filter(|follower| raft.configuration.is_voter(follower.node));
    voters.max_by_key(|follower| (follower.caught_up, follower.matched)).map(|best| best.node)
}

/// Converts a position in the log from its protobuf type. A missing one becomes the position before the first entry.
pub fn read_position(at: Option<LogPosition>) -> raft::LogPosition {
    let LogPosition { index, term } = at.unwrap_or_default();
    raft::LogPosition::new(LogIndex(index), raft::Term(term))
}
