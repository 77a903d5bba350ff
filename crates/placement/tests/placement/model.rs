//! A cluster that carries out moves, with disks that fill.

#![expect(clippy::expect_used, reason = "clippy regards only the test functions themselves as tests")]

use std::collections::{BTreeMap, BTreeSet};

use placement::{Cluster, Duty, Health, Move, MoveStep, Node, Plan, Range, Reason, plan};
use raft::{NodeId, RangeId};

pub const MIB: u64 = 1 << 20;
/// The size of a range, unless a test says otherwise.
pub const SIZE: u64 = 100 * MIB;

pub struct Model {
    pub cluster: Cluster,
    /// The nodes whose spare bytes follow their replicas, with the size of their disks.
    pub disks: BTreeMap<NodeId, u64>,
    /// How many times smaller a range is on a disk.
    pub compression: u64,
    /// The learners that were added so far.
    pub copies: usize,
}

impl Model {
    /// Returns nodes 1 to `nodes` with endless disks, and no ranges.
    pub fn new(nodes: u64) -> Self {
        let cluster = Cluster {
            nodes: vec![],
            ranges: vec![],
            rules: vec![],
            replication: 3,
            transfers: 2,
            least_bytes: MIB,
            least_load: 100,
        };
        let mut model = Self { cluster, disks: BTreeMap::new(), compression: 1, copies: 0 };
        (1..=nodes).for_each(|id| model.add_node(id, ""));
        model
    }

    /// Returns a node for each letter, in the zone of that name.
    pub fn zoned(zones: &str) -> Self {
        let mut model = Self::new(0);
        (1..).zip(zones.chars()).for_each(|(id, zone)| model.add_node(id, &zone.to_string()));
        model
    }

    pub fn add_node(&mut self, id: u64, zone: &str) {
        self.cluster.nodes.push(Node {
            id: NodeId(id),
            region: String::new(),
            zone: zone.to_owned(),
            host: String::new(),
            health: Health::Live,
            duty: Duty::Serves,
            spare_bytes: u64::MAX,
            capacity_bytes: u64::MAX,
        });
    }

    /// Adds ranges, which their voters lead in turn.
    pub fn with(mut self, count: usize, voters: &[u64]) -> Self {
        for _ in 0..count {
            let at = self.cluster.ranges.len();
            self.cluster.ranges.push(Range {
                id: RangeId(at as u64 + 1),
                voters: voters.iter().copied().map(NodeId).collect(),
                learners: vec![],
                are_learners_fed: true,
                rule: None,
                leader: NodeId(voters[at % voters.len()]),
                bytes: SIZE,
                stored_bytes: SIZE,
                load: 0,
                is_held: false,
                joins_previous: false,
            });
        }
        self
    }

    pub fn node(&mut self, id: u64) -> &mut Node {
        self.cluster.nodes.iter_mut().find(|node| node.id.0 == id).expect("the node exists")
    }

    /// Gives a node a disk of this size, and reports all of it as free.
    pub fn limit(&mut self, id: u64, bytes: u64) {
        let node = self.node(id);
        (node.spare_bytes, node.capacity_bytes) = (bytes, bytes);
    }

    pub fn lose(&mut self, id: u64) {
        self.cluster.nodes.retain(|node| node.id.0 != id);
    }

    pub fn range(&mut self, at: usize) -> &mut Range {
        &mut self.cluster.ranges[at]
    }

    pub fn voters(&self, at: usize) -> Vec<u64> {
        let mut voters: Vec<_> = self.cluster.ranges[at].voters.iter().map(|id| id.0).collect();
        voters.sort_unstable();
        voters
    }

    /// Returns the number of voters on each node.
    pub fn counts(&self) -> Vec<u64> {
        self.sums(|_| 1)
    }

    pub fn sums(&self, amount: impl Fn(&Range) -> u64) -> Vec<u64> {
        let mut sums = BTreeMap::new();
        for range in &self.cluster.ranges {
            range.voters.iter().for_each(|voter| *sums.entry(voter).or_default() += amount(range));
        }
        self.cluster.nodes.iter().map(|node| sums.get(&node.id).copied().unwrap_or(0)).collect()
    }

    pub fn report_space(&mut self) {
        self.cluster.ranges.iter_mut().for_each(|range| range.stored_bytes = range.bytes / self.compression);
        let used = self.sums(|range| range.stored_bytes);
        for (node, used) in self.cluster.nodes.iter_mut().zip(used) {
            if let Some(disk) = self.disks.get(&node.id) {
                (node.spare_bytes, node.capacity_bytes) = (disk.saturating_sub(used), *disk);
            }
        }
    }

    pub fn plan(&mut self) -> Plan {
        self.report_space();
        plan(&self.cluster)
    }

    pub fn steps(&mut self) -> Vec<(MoveStep, Reason)> {
        self.plan().moves.iter().map(|next| (next.step, next.reason)).collect()
    }

    pub fn position(&self, id: RangeId) -> Option<usize> {
        self.cluster.ranges.binary_search_by_key(&id, |range| range.id).ok()
    }

    pub fn apply(&mut self, next: Move) {
        let at = self.position(next.range).expect("the range exists");
        let range = &mut self.cluster.ranges[at];
        match next.step {
            MoveStep::Add(id) => {
                assert!(!range.voters.contains(&id) && !range.learners.contains(&id), "{next:?}");
                range.learners.push(id);
                self.copies += 1;
            }
            MoveStep::Promote(id) => {
                assert!(range.learners.contains(&id), "{next:?}");
                range.learners.retain(|&learner| learner != id);
                range.voters.push(id);
            }
            MoveStep::Remove(id) => {
                assert!(range.voters.contains(&id) || range.learners.contains(&id), "{next:?}");
                range.learners.retain(|&learner| learner != id);
                range.voters.retain(|&voter| voter != id);
                if range.leader == id {
                    range.leader = range.voters[at % range.voters.len()];
                }
            }
            MoveStep::Merge(id) => {
                assert_eq!(self.voters(at), self.voters(at + 1));
                let right = self.cluster.ranges.remove(at + 1);
                assert_eq!(right.id, id);
                let sorted = |range: &Range| BTreeSet::from_iter(range.learners.clone());
                assert_eq!(sorted(&right), sorted(self.range(at)));
                self.range(at).bytes += right.bytes;
                self.range(at).load += right.load;
            }
        }
    }

    /// Carries out plans until there is nothing to do, and returns all their moves.
    pub fn settle(&mut self) -> Vec<Move> {
        let mut moves = Vec::new();
        for _ in 0..2_000 {
            let plan = self.plan();
            if plan.moves.is_empty() {
                assert_eq!((plan.moving, plan.bytes_to_copy), (0, 0));
                return moves;
            }
            plan.moves.iter().for_each(|&next| self.apply(next));
            moves.extend(plan.moves);
        }
        panic!("it does not come to rest: {:?}", self.plan());
    }

    pub fn settle_steps(&mut self) -> Vec<(MoveStep, Reason)> {
        self.settle().iter().map(|next| (next.step, next.reason)).collect()
    }
}

pub fn add(id: u64) -> MoveStep {
    MoveStep::Add(NodeId(id))
}

pub fn promote(id: u64) -> MoveStep {
    MoveStep::Promote(NodeId(id))
}

pub fn remove(id: u64) -> MoveStep {
    MoveStep::Remove(NodeId(id))
}

/// Returns the three steps that move a replica.
pub fn replace(old: u64, new: u64, reason: Reason) -> [(MoveStep, Reason); 3] {
    [(add(new), reason), (promote(new), reason), (remove(old), reason)]
}
