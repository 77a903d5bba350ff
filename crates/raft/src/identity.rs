//! The identity of clusters, nodes, disks and replicas.

use std::fmt;

use crate::types::{NodeId, RangeId, ReplicaId};

/// The id of a cluster, chosen at random at bootstrap.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Hash)]
pub struct ClusterId(pub u128);

/// The id of a disk, chosen at random when a node first finds the disk empty.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct DiskId(pub u128);

impl fmt::Debug for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "d{:x}", self.0)
    }
}

/// One start of a node: a durable counter, and a nonce that tells apart two starts with the same counter,
/// which happen when a disk was copied or rolled back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct Boot {
    /// A durable counter, incremented at each start.
    pub counter: u64,
    /// A random number, drawn at each start.
    pub nonce: u64,
}

impl fmt::Debug for Boot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "b{}", self.counter)
    }
}

/// The sender of an envelope.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Peer {
    /// The sending node.
    pub node: NodeId,
    /// The sender's disk.
    pub disk: DiskId,
    /// The sender's current boot.
    pub boot: Boot,
}

/// The intended receiver of an envelope.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Target {
    /// The receiving node.
    pub node: NodeId,
    /// The receiver's disk. The same node with another disk is not the intended receiver.
    pub disk: DiskId,
}

/// The header of every envelope between two nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Header {
    /// The sender's cluster.
    pub cluster: ClusterId,
    /// The sender.
    pub from: Peer,
    /// The receiver.
    pub to: Target,
}

/// The identity of a replica, fixed for as long as the process runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Identity {
    /// The replica's cluster.
    pub cluster: ClusterId,
    /// The replica's node, disk and boot.
    pub peer: Peer,
    /// The range that the replica belongs to.
    pub range: RangeId,
    /// The replica's id within the range.
    pub replica: ReplicaId,
}
