//! What to explore: an initial state, the inputs that may happen, and how often.

use raft::{Change, Configuration, DiskId, Entry, HardState, LogIndex, MemberRole, NodeId, Payload, Term};

/// A limited input. Each kind happens at most a certain number of times in a schedule, over all nodes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cost {
    /// A node campaigns.
    Campaign,
    /// A command is proposed.
    Proposal,
    /// A membership change is proposed.
    Change,
    /// A node crashes, loses an arbitrary suffix of its unsynced writes, and restarts.
    Crash,
    /// A leader's heartbeat is due.
    Heartbeat,
    /// A node hears nothing for an election timeout.
    Silence,
    /// A leader transfers its leadership.
    Transfer,
    /// A linearizable read is requested.
    Read,
}

impl Cost {
    /// All kinds of limited inputs.
    pub const ALL: [Cost; 8] = [
        Cost::Campaign,
        Cost::Proposal,
        Cost::Change,
        Cost::Crash,
        Cost::Heartbeat,
        Cost::Silence,
        Cost::Transfer,
        Cost::Read,
    ];
}

/// The initial state of the nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Start {
    /// Only the first configuration, in term 1.
    Fresh,
    /// Figure 8 (b) of the paper, with three nodes: node 1 led term 2, node 3 led term 3, and neither
    /// replicated its no-op. All nodes know of term 3.
    Figure8,
}

/// A bounded model that can be explored completely.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Model {
    /// The name, as printed.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// Number of voters: the nodes 1 to `voters`.
    pub voters: u8,
    /// Number of learners, which are the nodes after the voters.
    pub learners: u8,
    /// The initial state of the nodes.
    pub start: Start,
    /// How often each kind of input may happen.
    pub limits: Vec<(Cost, u8)>,
    /// The membership changes that may be proposed.
    pub changes: Vec<Change>,
    /// Whether pre-votes are exchanged. Otherwise, every campaign counts as pre-elected.
    pub pre_vote: bool,
    /// Whether heartbeats arrive. Otherwise, all of them are lost.
    pub heartbeats: bool,
    /// Maximum number of writes in flight on a node. When there is one more, the oldest completes. With 0,
    /// every write completes immediately.
    pub writes_under_way: usize,
    /// Whether each append carries a single entry.
    pub short_appends: bool,
    /// Whether followers receive reads as well, not only leaders.
    pub follower_reads: bool,
}

impl Model {
    /// Returns how often an input may happen.
    #[must_use]
    pub fn limit(&self, cost: Cost) -> u8 {
        self.limits.iter().find(|(of, _)| *of == cost).map_or(0, |(_, limit)| *limit)
    }

    /// Returns the number of nodes.
    #[must_use]
    pub fn nodes(&self) -> usize {
        usize::from(self.voters + self.learners)
    }

    /// Returns the first configuration.
    #[must_use]
    pub fn configuration(&self) -> Configuration {
        let all = (1..=self.voters + self.learners).map(|n| (NodeId(u64::from(n)), disk_of(n)));
        let mut configuration = Configuration::bootstrap(all);
        for (node, member) in &mut configuration.members {
            if node.0 > u64::from(self.voters) {
                member.role = MemberRole::Learner;
            }
        }
        configuration
    }

    /// Returns what the disk of node `n` holds at the start. Nodes are numbered from 1.
    #[must_use]
    pub fn disk(&self, n: u8) -> (HardState, Vec<Entry>) {
        let (hard_state, first) = raft::bootstrap(self.configuration());
        let noop = |term| Entry { index: LogIndex(2), term: Term(term), payload: Payload::Noop };
        let voted = |term, node| HardState { term: Term(term), vote: Some(NodeId(node)), ..hard_state };
        match (self.start, n) {
            (Start::Fresh, _) => (hard_state, vec![first]),
            (Start::Figure8, 1) => (HardState { term: Term(3), ..hard_state }, vec![first, noop(2)]),
            (Start::Figure8, 3) => (voted(3, 3), vec![first, noop(3)]),
            (Start::Figure8, _) => (voted(3, 3), vec![first]),
        }
    }

    /// Returns the highest term at the start.
    #[must_use]
    pub fn first_term(&self) -> u8 {
        match self.start {
            Start::Fresh => 1,
            Start::Figure8 => 3,
        }
    }

    /// Returns the highest term that can be reached. Each campaign, each transfer and each removal of a
    /// leader can start a new term.
    #[must_use]
    pub fn last_term(&self) -> u8 {
        let begun = [Cost::Campaign, Cost::Transfer, Cost::Change].map(|cost| self.limit(cost));
        self.first_term() + begun.iter().sum::<u8>()
    }

    /// Returns whether the voters are interchangeable at the start. If so, it is enough to let node 1
    /// campaign first, because every other schedule is one of these with the nodes exchanged. The core uses
    /// ids only to tell nodes apart, with one exception: a leader that was demoted or removed hands over to
    /// the highest of several equal voters.
    #[must_use]
    pub fn is_symmetric(&self) -> bool {
        let picks_by_id = |change: &Change| matches!(change, Change::Demote { .. } | Change::Remove { .. });
        self.start == Start::Fresh && !self.changes.iter().any(picks_by_id)
    }
}

/// Returns the disk id of node `n`.
#[must_use]
pub fn disk_of(n: u8) -> DiskId {
    DiskId(0xd0 + u128::from(n))
}
