//! The errors of local calls. Unless noted otherwise, a call that returns an error has changed nothing.

use std::time::Duration;

use thiserror::Error;

use crate::types::{LogIndex, LogPosition, NodeId};

/// Describes where the leader is.
fn the_leader(leader: Option<NodeId>) -> String {
    leader.map_or_else(|| "no leader is known".to_owned(), |node| format!("the leader is node {node}"))
}

/// Describes which node id is reserved.
fn the_reservation(reserved: Option<NodeId>) -> String {
    reserved.map_or_else(|| "no id is reserved".to_owned(), |node| format!("the reserved id is {node}"))
}

/// Why a proposal was refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ProposeError {
    /// Another node leads, or none is known.
    #[error("this node is not the leader; {}", the_leader(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Leadership is being transferred.
    #[error("leadership is being transferred to node {to}: try again after an election timeout")]
    Transferring {
        /// The target of the transfer.
        to: NodeId,
    },
    /// The budget for uncommitted proposals is used up.
    #[error("uncommitted proposals take {pending} of {budget} bytes: try again later")]
    Busy {
        /// The size of the uncommitted proposals in bytes.
        pending: usize,
        /// The budget in bytes.
        budget: usize,
    },
    /// The entry is too large.
    #[error("an entry of {size} bytes is over the limit of {limit} bytes")]
    TooLarge {
        /// The size of the entry in bytes.
        size: usize,
        /// The maximum size in bytes.
        limit: usize,
    },
    /// The disk lost data, so this replica no longer participates.
    #[error("this node's disk lost acknowledged data: the node no longer participates and must be replaced")]
    LostDisk,
}

/// Why a membership change was refused, or why a list of changes ended early.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ChangeError {
    /// Another node leads, or none is known.
    #[error("this node is not the leader; {}", the_leader(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Leadership ended before the change was known to be committed. It may or may not be committed later.
    #[error("leadership ended before the change was committed: check the members, then plan again")]
    LeadershipLost,
    /// Leadership is being transferred.
    #[error("leadership is being transferred to node {to}: try again after an election timeout")]
    Transferring {
        /// The target of the transfer.
        to: NodeId,
    },
    /// No entry of the leader's own term is committed yet.
    #[error("the new leader has not committed an entry of its own term yet: try again")]
    TermNotCommitted,
    /// Another change is in progress.
    #[error("another membership change is in progress: try again")]
    InProgress,
    /// The change was planned on another configuration.
    #[error("planned on the configuration at {planned}, but the committed one is at {committed}: plan again")]
    Fenced {
        /// The position that the caller named.
        planned: LogPosition,
        /// The position of the committed configuration.
        committed: LogPosition,
    },
    /// The list of changes is empty or too long.
    #[error("a call takes at least one change and at most {limit}")]
    BadList {
        /// The maximum number of changes in one call.
        limit: usize,
    },
    /// The new configuration would have no quorum that responds.
    #[error("no quorum: only {answering} of {voters} voters in the new configuration responded")]
    NoQuorum {
        /// The number of voters that responded after the change was requested, or recently if it was refused
        /// at once.
        answering: usize,
        /// The number of voters in the new configuration.
        voters: usize,
    },
    /// The learner is not caught up.
    #[error("learner {node} has to be caught up for {window:?} before it is promoted: try again later")]
    NotCaughtUp {
        /// The learner.
        node: NodeId,
        /// How long the learner has to be caught up.
        window: Duration,
    },
    /// The last voter can be neither removed nor demoted.
    #[error("node {node} is the last voter and can be neither removed nor demoted")]
    LastVoter {
        /// The voter.
        node: NodeId,
    },
    /// There is no such member.
    #[error("node {node} is not a member")]
    NotMember {
        /// The node id.
        node: NodeId,
    },
    /// The id was not reserved, was abandoned, or was used before.
    #[error("node id {node} is not reserved ({}): only a reserved id can be added", the_reservation(*reserved))]
    NotReserved {
        /// The node id.
        node: NodeId,
        /// The id that is reserved, if any.
        reserved: Option<NodeId>,
    },
    /// The member has another disk.
    #[error("node {node} is a member with another disk: a node id always belongs to the same disk")]
    OtherDisk {
        /// The node id.
        node: NodeId,
    },
    /// The disk belongs to another member.
    #[error("this disk belongs to node {node}: one disk cannot be two members")]
    DiskInUse {
        /// The member that the disk belongs to.
        node: NodeId,
    },
    /// The configuration is full.
    #[error("a group can have at most {limit} members")]
    TooManyMembers {
        /// The maximum number of members.
        limit: usize,
    },
    /// There are too many configurations in the log.
    #[error("the log holds {limit} configurations, the maximum: compact it first")]
    TooManyConfigurations {
        /// The maximum number of configurations.
        limit: usize,
    },
    /// The disk lost data, so this replica no longer participates.
    #[error("this node's disk lost acknowledged data: the node no longer participates and must be replaced")]
    LostDisk,
}

/// Why a read was refused at once or failed later.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum ReadError {
    /// No leader is known.
    #[error("no leader is known: try again after an election timeout")]
    NoLeader,
    /// Too many reads are waiting.
    #[error("{limit} reads are already waiting: try again later")]
    Busy {
        /// The maximum number of waiting reads.
        limit: usize,
    },
    /// The leader that was to confirm the read lost leadership or did not answer in time.
    #[error("the leader changed or did not answer in time: try again")]
    Aborted,
    /// The leader gives this replica no read index, or the entries that the read has to reflect were not
    /// applied here in time.
    #[error("this node cannot serve the read now: ask the leader")]
    NotHere,
    /// The disk lost data, so this replica no longer participates.
    #[error("this node's disk lost acknowledged data: the node no longer participates and must be replaced")]
    LostDisk,
}

/// Why a leadership transfer was refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum TransferError {
    /// Another node leads, or none is known.
    #[error("this node is not the leader; {}", the_leader(*leader))]
    NotLeader {
        /// The leader, if known.
        leader: Option<NodeId>,
    },
    /// Another transfer is in progress.
    #[error("leadership is already being transferred to node {to}")]
    Transferring {
        /// The target of that transfer.
        to: NodeId,
    },
    /// Only a voter can lead.
    #[error("node {node} is not a voter")]
    NotVoter {
        /// The target.
        node: NodeId,
    },
    /// The target does not respond.
    #[error("node {node} has not responded for an election timeout")]
    Silent {
        /// The target.
        node: NodeId,
    },
    /// A membership change is in progress.
    #[error("a membership change is in progress: try again")]
    ChangeInProgress,
}

/// Why the log cannot be compacted at an index, or a snapshot cannot be described there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
pub enum CompactError {
    /// The index is not applied yet.
    #[error("index {index} is above the applied index {applied}")]
    NotApplied {
        /// The requested index.
        index: LogIndex,
        /// The applied index.
        applied: LogIndex,
    },
    /// The index has already been compacted.
    #[error("index {index} is below the start of the log at {first}")]
    Compacted {
        /// The requested index.
        index: LogIndex,
        /// The start of the log.
        first: LogIndex,
    },
}

/// Why a replica cannot start from what the disk holds.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RestoreError {
    /// The log is damaged, for example by a gap or by terms that decrease.
    #[error(
        "the log is damaged at index {at}: {what}; replace this node with a new one, which copies its data from the others"
    )]
    DamagedLog {
        /// The index at which the damage was found.
        at: LogIndex,
        /// What is wrong.
        what: &'static str,
    },
    /// The state machine ends before the log starts.
    #[error("the state machine ends at index {applied}, but the log starts after {base}: the disk lost data")]
    DataBehindLog {
        /// The last index that the state machine has flushed.
        applied: LogIndex,
        /// The index that the log starts after.
        base: LogIndex,
    },
    /// The state machine holds entries beyond the end of the log.
    #[error("the state machine ends at index {applied}, but the log ends at {last}: the disk lost data")]
    LogBehindData {
        /// The last index that the state machine has flushed.
        applied: LogIndex,
        /// The index of the last entry.
        last: LogIndex,
    },
    /// The settings are invalid.
    #[error(transparent)]
    Settings(#[from] crate::settings::SettingsError),
}
