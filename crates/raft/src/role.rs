//! The roles of a replica.

use crate::commit_notice::CommitNotice;
use crate::election::Campaign;
use crate::identity::{Boot, Target};
use crate::lease::Rounds;
use crate::membership::ChangeCall;
use crate::progress::Progress;
use crate::reads::{ForwardedReads, LeaderReads};
use crate::transfer::Transfer;
use crate::types::{LogIndex, NodeId, ReplicaId, Round, Time};

/// The role of a replica, with all state that ends with the role.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// Follows a leader or waits for one.
    Follower(Follower),
    /// Asks whether it would be elected (§9.6).
    PreCandidate(Campaign),
    /// Asks for votes (§3.4).
    Candidate(Campaign),
    /// Leads.
    Leader(Box<Leader>),
    /// No longer participates, because its disk lost acknowledged data or the others replaced entries that it
    /// holds.
    LostDisk,
}

/// The state of a follower.
#[derive(Clone, Debug, Default)]
pub(crate) struct Follower {
    /// The leader of the current term, once heard from.
    pub(crate) leader: Option<ReplyTo>,
    /// The time at which the leader was last heard from.
    pub(crate) heard_at: Option<Time>,
    /// Whether the leader was reported to be down since then.
    pub(crate) suspects_leader: bool,
    /// Whether this replica is behind, as the leader last said.
    pub(crate) behind: Option<bool>,
    pub(crate) reads: ForwardedReads,
}

/// The state of a leader.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Leader {
    pub(crate) heartbeat_due: Time,
    /// All other members of the configuration in force, by node.
    pub(crate) progress: Vec<Progress>,
    pub(crate) elected_at: Time,
    /// Whether there may be something to send to a follower.
    pub(crate) replicate_due: bool,
    /// Whether the leader is a voter in the configuration in force, and so counts itself.
    pub(crate) votes: bool,
    /// Whether `TimeoutNow` was sent, which ends the lease for the rest of the term (§6.4.1).
    pub(crate) timeout_now_sent: bool,
    pub(crate) transfer: Option<Transfer>,
    pub(crate) reads: LeaderReads,
    pub(crate) rounds: Rounds,
    /// The index of the leader's first entry, the no-op.
    pub(crate) term_start: LogIndex,
    /// Followers are told at once when entries up to here are committed.
    pub(crate) awaited: LogIndex,
    pub(crate) notice: CommitNotice,
    /// An entry that another replica has applied, and the latest round when the leader was told.
    pub(crate) applied_elsewhere: Option<(Round, LogIndex)>,
    /// The size of this term's uncommitted entries in bytes.
    pub(crate) uncommitted_bytes: usize,
    pub(crate) change: Option<ChangeCall>,
}

/// Where to send a reply.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplyTo {
    pub(crate) target: Target,
    pub(crate) replica: ReplicaId,
    pub(crate) boot: Boot,
}

impl Leader {
    /// Reads the fields that a round of heartbeats uses.
    pub(crate) fn warm(&self) -> u64 {
        self.heartbeat_due.as_nanos() ^ self.elected_at.as_nanos() ^ self.rounds.latest().0
    }

    pub(crate) fn progress_of(&mut self, node: NodeId) -> Option<&mut Progress> {
        self.progress.iter_mut().find(|p| p.node == node)
    }
}
