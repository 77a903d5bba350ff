//! The work of a plan that grows with the number of ranges. It takes up to a second, so it runs apart from the store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use placement::{Cluster, Node, Plan, Quorums, Range, RuleState, Tolerance};
use raft::{LogPosition, NodeId, Time};

use super::tolerance::voters;
use crate::command::directory::{Description, Directory};
use crate::command::layout::{Layout, bounds_of};
use crate::mutant::{Mutant, planted};

/// The most moves in a plan. The store goes through all of them, and the less urgent ones can wait for a later plan.
const MAX_MOVES: usize = 16_384;

/// What a plan is made from.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlanJob {
    pub(super) begun: Time,
    pub(super) basis: Basis,
    pub(super) directory: Directory,
    /// The input of the planner, except for the ranges.
    pub(super) cluster: Cluster,
    /// The members and the system range.
    pub(super) quorums: Quorums,
    /// Whether ranges may be merged.
    pub(super) merges: bool,
}

/// The result of a [`PlanJob`].
#[derive(Clone, Debug)]
pub struct Planned {
    pub(super) begun: Time,
    pub(super) basis: Basis,
    /// The directory that the plan was made from.
    pub(super) directory: Directory,
    pub(super) nodes: Vec<Node>,
    pub(super) replication: usize,
    pub(super) plan: Plan,
    pub(super) tolerance: Tolerance,
    pub(super) shares: BTreeMap<NodeId, NodeShare>,
}

/// What calls for a new plan when it changes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Basis {
    pub(super) routes_version: u64,
    pub(super) members_at: LogPosition,
    pub(super) layout: Arc<Layout>,
    /// The members that are silent, or that would fail together with another one.
    pub(super) unreliable: BTreeSet<NodeId>,
}

/// The ranges on one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NodeShare {
    /// Its replicas, including those that it is still copying.
    pub replicas: usize,
    /// Those that lead.
    pub led: usize,
    /// Their size on the disk.
    pub bytes: u64,
}

impl PlanJob {
    /// Makes the plan.
    #[must_use]
    pub fn run(self) -> Planned {
        let ranges = self.ranges();
        let Self { begun, basis, directory, cluster, quorums, .. } = self;
        // A child that is not described yet has the voters of its parent, which does not move until it is.
        let tolerance = Quorums { ranges: directory.iter().map(voters).collect(), ..quorums }.tolerance();
        let cluster = Cluster { ranges, ..cluster };
        let (mut plan, shares) = (placement::plan(&cluster), shares(&cluster));
        plan.moves.truncate(MAX_MOVES);
        for (prefix, status) in basis.layout.regions.rules().keys().zip(&mut plan.rules) {
            if directory.len() == 0 || bounds_of(prefix).any(|key| directory.starting_at(&key).is_none()) {
                status.state = status.state.clone().max(RuleState::Splitting);
            }
        }
        let Cluster { nodes, replication, .. } = cluster;
        Planned { begun, basis, directory, nodes, replication, plan, tolerance, shares }
    }

    fn ranges(&self) -> Vec<Range> {
        let (directory, layout) = (&self.directory, &self.basis.layout);
        let prefixes: Vec<_> = layout.regions.rules().keys().collect();
        let rule = |key| prefixes.binary_search(&layout.regions.rule_at(key)?.0).ok();
        // The range that the next one could be merged into.
        let mut left: Option<&Description> = None;
        let range = |of| {
            let of: &Description = of;
            let may_merge = self.merges && of.may_merge;
            let joins_previous = may_merge
                && !of.is_pinned
                && !layout.splits_at(&of.bounds.start)
                && left.is_some_and(|left| left.bounds.end == of.bounds.start);
            left = (may_merge && !joins_previous).then_some(of);
            Range {
                id: of.range,
                voters: of.nodes(true).collect(),
                learners: of.nodes(false).collect(),
                are_learners_fed: of.are_learners_fed,
                rule: rule(&of.bounds.start),
                leader: of.leader,
                bytes: of.bytes,
                stored_bytes: of.stored_bytes,
                load: of.load,
                // Until a majority of its child is initialized, the log of a range may hold the only other copy of it.
                is_held: !directory.has_next(of) && !planted(Mutant::MovesBeforeChildIsInitialized),
                joins_previous,
            }
        };
        directory.iter().map(range).collect()
    }
}

fn shares(cluster: &Cluster) -> BTreeMap<NodeId, NodeShare> {
    let mut shares: BTreeMap<_, _> =
        cluster.nodes.iter().map(|node| (node.id, NodeShare::default())).collect();
    for range in &cluster.ranges {
        for node in range.voters.iter().chain(&range.learners) {
            if let Some(share) = shares.get_mut(node) {
                share.replicas += 1;
                share.led += usize::from(*node == range.leader);
                share.bytes = share.bytes.saturating_add(range.stored_bytes);
            }
        }
    }
    shares
}
