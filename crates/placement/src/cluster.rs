//! The input of a plan.

use raft::{NodeId, RangeId};

use crate::Rule;

/// Everything that a plan depends on.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cluster {
    /// The members of the cluster, by id.
    pub nodes: Vec<Node>,
    /// The ranges, in the order of their keys.
    pub ranges: Vec<Range>,
    /// The rules that ranges refer to.
    pub rules: Vec<Rule>,
    /// How many voters each range should have. Odd.
    pub replication: usize,
    /// How many replicas a node may receive at the same time.
    pub transfers: usize,
    /// What an empty range counts for, in bytes, so that small ranges are spread by their number.
    pub least_bytes: u64,
    /// Differences in load below this many requests per second are not worth a move.
    pub least_load: u64,
}

/// A member of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Node {
    /// Its id.
    pub id: NodeId,
    /// Its region. Empty if unknown.
    pub region: String,
    /// Its zone within that region. Empty if unknown.
    pub zone: String,
    /// Its machine. Empty if unknown, which counts as a machine of its own.
    pub host: String,
    /// Whether it answers.
    pub health: Health,
    /// Whether it is meant to have replicas.
    pub duty: Duty,
    /// Its free space above the reserve, as last reported.
    pub spare_bytes: u64,
    /// The same if it had no data. Its share goes by this, because the free space changes with logs and garbage.
    pub capacity_bytes: u64,
}

/// Whether a node answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Health {
    /// It does.
    Live,
    /// It does not, but may be back soon. It keeps its replicas, and gets no new ones.
    Silent,
    /// It has been silent for so long that its replicas are replaced.
    Dead,
}

/// Whether a node is meant to have replicas.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Duty {
    /// It is.
    Serves,
    /// It gives up each replica once another node has taken it.
    Drains,
    /// The same, but if too few nodes remain for all copies, it gives them up without a successor.
    Leaves,
}

/// A range, with its committed members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Range {
    /// Its id.
    pub id: RangeId,
    /// Its voters. Those that are not among the nodes are gone for good.
    pub voters: Vec<NodeId>,
    /// The replicas that are being copied, and the readers.
    pub learners: Vec<NodeId>,
    /// Whether all of them are known to have their copy.
    pub are_learners_fed: bool,
    /// The index of its rule, if it has one.
    pub rule: Option<usize>,
    /// Its last known leader, which sends the copies.
    pub leader: NodeId,
    /// Its size before compression, by which space is balanced.
    pub bytes: u64,
    /// The room that it needs on a disk. This is only roughly known.
    pub stored_bytes: u64,
    /// Its requests per second.
    pub load: u64,
    /// Whether it cannot take a step right now.
    pub is_held: bool,
    /// Whether it should be merged into the range before it. That one is then not marked itself.
    pub joins_previous: bool,
}
