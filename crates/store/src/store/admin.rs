//! Administrative requests to a node.

use placement::RangeSample;
use raft::{
    Change, ChangeError, ChangeResult, ClusterId, DiskId, LogPosition, NodeId, RangeId, TransferError,
};
use thiserror::Error;

/// An administrative request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AdminRequest {
    /// Bootstraps a cluster on this empty disk, which must be one of the first voters. With several voters, each of
    /// them receives the same request.
    Bootstrap {
        /// A random id for the new cluster.
        cluster: ClusterId,
        /// The first voters and their disks, including this one.
        voters: Vec<(NodeId, DiskId)>,
    },
    /// Changes the members of a range, one change at a time.
    Change {
        /// The range.
        range: RangeId,
        /// The log position of the committed configuration that the changes are based on.
        planned_on: LogPosition,
        /// The changes.
        changes: Vec<Change>,
    },
    /// Like `Change` for the first range, but the members that it removes are gone for certain, and leave at once.
    ChangeWithGone {
        /// The log position of the committed configuration that the changes are based on.
        planned_on: LogPosition,
        /// The changes.
        changes: Vec<Change>,
    },
    /// Like `ChangeWithGone`, but they leave even if a range has no majority without them.
    ChangeAcceptingLoss {
        /// The log position of the committed configuration that the changes are based on.
        planned_on: LogPosition,
        /// The changes.
        changes: Vec<Change>,
    },
    /// Transfers the leadership of a range.
    Transfer {
        /// The range.
        range: RangeId,
        /// The next leader.
        to: NodeId,
    },
    /// Gives the leadership of all user ranges away, and takes none, because the process is stopping.
    Resign,
}

/// A response to an administrative request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AdminResponse {
    /// The cluster has been bootstrapped on this node.
    Bootstrapped,
    /// The outcome of a membership change.
    Changed(ChangeResult),
    /// The transfer has started; its progress shows in the status.
    TransferStarted,
}

/// The reason why a request was not carried out.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum AdminError {
    /// The change was rejected.
    #[error(transparent)]
    Change(#[from] ChangeError),
    /// The transfer was rejected.
    #[error(transparent)]
    Transfer(#[from] TransferError),
    /// This node has no replica of the range.
    #[error("range {range} has no replica on this node")]
    NoReplica {
        /// The requested range.
        range: RangeId,
    },
    /// Only the members of the first range can be changed.
    #[error("the cluster places range {range} by itself: drain a node or change the replication instead")]
    Placed {
        /// The requested range.
        range: RangeId,
    },
    /// The nodes to be removed are learners now, but may still have replicas of user ranges.
    #[error(
        "the node no longer votes in the cluster, but {ranges} ranges have yet to leave it: repeat the removal, and check `kvctl ranges` if this goes on"
    )]
    RangesBehind {
        /// How many ranges.
        ranges: usize,
    },
    /// Some ranges have no majority without a node that is said to be gone.
    #[error(
        "without node {node}, there is no majority in {ranges}. A removed node can never return, so these data may be \
         lost for good: first bring back the nodes that are only down"
    )]
    Needed {
        /// The node.
        node: NodeId,
        /// The ranges.
        ranges: RangeSample,
    },
    /// This disk is already a member of a cluster.
    #[error("this disk is already node {node} of cluster {:032x}: a disk never changes its cluster", cluster.0)]
    Member {
        /// Its cluster.
        cluster: ClusterId,
        /// Its node.
        node: NodeId,
    },
    /// The cluster of this disk already exists, and the request names more or fewer voters than it was bootstrapped
    /// with.
    #[error(
        "cluster {:032x} already exists with {}, and cannot be bootstrapped again: add more nodes with \
         `kvctl admin add`",
        cluster.0, names(voters)
    )]
    Begun {
        /// The cluster.
        cluster: ClusterId,
        /// Its first voters, or its current members if the first voters are no longer known.
        voters: Vec<NodeId>,
    },
    /// The request names a different disk for a node than the one the cluster knows.
    #[error(
        "node {node} of cluster {:032x} has a different disk: if that disk is lost, remove the node with \
         `kvctl admin remove {node}` and add the new disk with `kvctl admin add`",
        cluster.0
    )]
    OtherDisk {
        /// The cluster.
        cluster: ClusterId,
        /// The node.
        node: NodeId,
    },
    /// The cluster has removed this node.
    #[error(
        "this disk was node {node} of cluster {:032x}, which has removed it; neither id can be used again. \
         Keep its data while that cluster has unavailable ranges. To reuse this machine, stop the node, delete its \
         data folder, and start it as a new node",
        cluster.0
    )]
    Removed {
        /// The cluster that removed it.
        cluster: ClusterId,
        /// Its former node id.
        node: NodeId,
    },
    /// This disk is in the process of becoming a member.
    #[error("this disk is becoming a member: check its status and try again")]
    BecomingMember,
    /// The requested voters are invalid.
    #[error("{what}")]
    Voters {
        /// What is wrong with them.
        what: &'static str,
    },
}

/// Formats ids as in "node 1" and "nodes 1, 2, 3".
fn names(nodes: &[NodeId]) -> String {
    let ids: Vec<_> = nodes.iter().map(|node| node.0.to_string()).collect();
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}
