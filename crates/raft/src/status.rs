//! The visible state of a replica, for metrics, administration and tests.

use std::sync::Arc;
use std::time::Duration;

use crate::configuration::Configuration;
use crate::progress::Progress;
use crate::raft::Raft;
use crate::role::Role;
use crate::types::{LogIndex, LogPosition, NodeId, Term, Time};

/// A copy of a replica's visible state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Status {
    /// The replica's node.
    pub node: NodeId,
    /// The current role.
    pub role: RoleKind,
    /// The current term.
    pub term: Term,
    /// The node that it voted for in the current term.
    pub vote: Option<NodeId>,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// Whether that leader has been silent for so long that a voter would have campaigned, and so forgotten it. This
    /// proves nothing while the group is quiescent.
    pub leader_is_silent: bool,
    /// The last index known to be committed.
    pub commit: LogIndex,
    /// The last index reported as applied.
    pub applied: LogIndex,
    /// The last index that is durable locally.
    pub persisted: LogIndex,
    /// The position that the log starts after.
    pub base: LogPosition,
    /// The position of the last entry.
    pub last: LogPosition,
    /// The configuration in force, committed or not.
    pub configuration: Arc<Configuration>,
    /// The position of the entry that holds it.
    pub configuration_at: LogPosition,
    /// The configuration as of the commit index, and its position.
    pub committed_configuration: (LogPosition, Arc<Configuration>),
    /// Leader only: the followers.
    pub followers: Vec<FollowerStatus>,
    /// Leader only: whether the lease would serve a read now.
    pub lease: bool,
    /// Leader only: the size of uncommitted proposals in bytes.
    pub uncommitted_bytes: usize,
    /// Leader only: the target of a leadership transfer in progress.
    pub transfer_to: Option<NodeId>,
    /// Whether a snapshot is being fetched or installed.
    pub receiving_snapshot: bool,
    /// In the role `LostDisk`: whether a majority replaced entries that this replica knows to be committed.
    pub overruled: bool,
    /// Whether more than `caught_up_entries` committed entries or a snapshot are missing here, as the leader of this
    /// term last said. `None` if it has not said yet.
    pub behind: Option<bool>,
}

/// The part of a [`Status`] that is cheap enough to look at after every message.
#[derive(Clone, Copy, Debug)]
pub struct Outline<'a> {
    /// The current role.
    pub role: RoleKind,
    /// The current term.
    pub term: Term,
    /// The leader, if known.
    pub leader: Option<NodeId>,
    /// The configuration in force, and its position.
    pub configuration: &'a (LogPosition, Arc<Configuration>),
    /// The configuration as of the commit index, and its position.
    pub committed_configuration: &'a (LogPosition, Arc<Configuration>),
    /// See [`Status::behind`].
    pub behind: Option<bool>,
}

/// The role of a replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum RoleKind {
    /// Follows a leader or waits for one.
    Follower,
    /// Asks whether it would be elected.
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads.
    Leader,
    /// No longer participates, because its disk lost acknowledged data or the others replaced entries that it
    /// holds.
    LostDisk,
}

/// What a leader knows about a follower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerStatus {
    /// The follower.
    pub node: NodeId,
    /// The last index up to which the follower's log is durable and matches the leader's.
    pub matched: LogIndex,
    /// The next entry to send.
    pub next: LogIndex,
    /// How many entries the leader has lately appended during one round trip to it. They do not count as lag.
    pub in_transit: u64,
    /// How entries are sent to it.
    pub state: FollowerState,
    /// The time since its last message, or since the leader was elected if it has sent none in this term.
    pub silent_for: Duration,
    /// Whether it was heard from within an election timeout.
    pub answers: bool,
    /// Whether it could be promoted or take over leadership: it responds, and for an election timeout it has lacked at
    /// most `caught_up_entries`, and no snapshot.
    pub caught_up: bool,
    /// Whether it is sent no entries, because it is short of disk space.
    pub held_back: bool,
}

/// How entries are sent to a follower.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FollowerState {
    /// One append at a time, until a common entry is found.
    Probe,
    /// As many appends as the window allows.
    Replicate,
    /// As a snapshot.
    Snapshot,
}

/// Event counters for metrics. They are never reset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counters {
    /// Messages dropped because they were not addressed to this replica, or the sender is not who the
    /// configuration says it is.
    pub identity_drops: u64,
    /// Messages dropped because they were malformed or impossible.
    pub bad_messages: u64,
    /// Replies dropped because they answered another boot, campaign or round.
    pub stale_replies: u64,
    /// Appends dropped because too much was waiting for the disk.
    pub overload_drops: u64,
    /// Campaigns started, pre-votes included.
    pub campaigns: u64,
    /// Elections won.
    pub elections_won: u64,
    /// Times that this replica stepped down because no quorum responded.
    pub quorum_lost: u64,
    /// Times that this replica stepped down because its own disk stalled.
    pub disk_stalls: u64,
    /// Times that this node had not run, and gave the others extra time.
    pub slept: u64,
    /// Reads confirmed by the lease.
    pub lease_reads: u64,
    /// Reads confirmed by a round of heartbeats.
    pub index_reads: u64,
    /// Reads that needed a round of heartbeats because `TimeoutNow` was sent in this term.
    pub reads_after_transfer: u64,
    /// Entries truncated.
    pub truncated: u64,
    /// Configurations rolled back.
    pub configuration_rollbacks: u64,
    /// Snapshots installed.
    pub snapshots_installed: u64,
    /// Offered snapshots that were not needed.
    pub snapshots_refused: u64,
    /// Snapshot transfers given up because the log kept for them grew too large.
    pub snapshots_overtaken: u64,
    /// `TimeoutNow` messages sent.
    pub transfers_sent: u64,
    /// Leaders found to have other entries where this replica knows what is committed.
    pub disputes: u64,
    /// Messages that told a peer that its disk lost data.
    pub lost_disks: u64,
    /// Requests to read entries back from disk.
    pub log_reads: u64,
    /// Clock jumps reported, each of which voids the lease.
    pub clock_jumps: u64,
}

impl Raft {
    /// Returns the event counters since the start.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Returns the part of the [status](Raft::status) that rarely changes, without copying anything large.
    #[must_use]
    pub fn outline(&self) -> Outline<'_> {
        let (role, behind) = match &self.role {
            Role::Follower(follower) => (RoleKind::Follower, follower.behind),
            Role::PreCandidate(_) => (RoleKind::PreCandidate, None),
            Role::Candidate(_) => (RoleKind::Candidate, None),
            Role::Leader(_) => (RoleKind::Leader, Some(false)),
            Role::LostDisk => (RoleKind::LostDisk, None),
        };
        Outline {
            role,
            term: self.term(),
            leader: self.known_leader(),
            configuration: self.log.configuration(),
            committed_configuration: self.log.configuration_as_of(self.commit),
            behind,
        }
    }

    /// Returns a copy of the visible state. `now` decides whether the lease holds.
    #[must_use]
    pub fn status(&self, now: Time) -> Status {
        let Outline { role, term, leader, configuration, committed_configuration, behind } = self.outline();
        let (configuration_at, configuration) = configuration.clone();
        let mut status = Status {
            node: self.me.peer.node,
            role,
            term,
            vote: self.hard_state.vote,
            leader,
            leader_is_silent: false,
            commit: self.commit,
            applied: self.applied,
            persisted: self.durability.persisted(),
            base: self.log.base(),
            last: self.log.last(),
            configuration,
            configuration_at,
            committed_configuration: committed_configuration.clone(),
            followers: Vec::new(),
            lease: false,
            uncommitted_bytes: 0,
            transfer_to: None,
            receiving_snapshot: !self.inbound.is_idle(),
            overruled: self.hard_state.overruled,
            behind,
        };
        match &self.role {
            Role::Follower(follower) => {
                let longest_timeout = 2 * self.settings.election_timeout;
                status.leader_is_silent =
                    follower.heard_at.is_some_and(|at| now.since(at) >= longest_timeout);
            }
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => {}
            Role::Leader(leader) => {
                status.lease = self.lease_holds_at(now);
                status.uncommitted_bytes = leader.uncommitted_bytes;
                status.transfer_to = leader.transfer.as_ref().map(|transfer| transfer.to);
                status.followers =
                    leader.progress.iter().map(|p| self.follower_status(p, now, leader.elected_at)).collect();
            }
        }
        status
    }

    fn follower_status(&self, progress: &Progress, now: Time, elected_at: Time) -> FollowerStatus {
        let behind = self.settings.caught_up_entries;
        let window = self.settings.election_timeout;
        let answers = progress.answered_within(now, window);
        FollowerStatus {
            node: progress.node,
            matched: progress.matched,
            next: progress.next,
            in_transit: progress.transit.entries,
            state: progress.state(),
            silent_for: now.since(progress.heard_at.unwrap_or(elected_at)),
            answers,
            caught_up: answers && progress.is_caught_up(now, &self.log, behind, window),
            held_back: progress.held_back,
        }
    }
}
