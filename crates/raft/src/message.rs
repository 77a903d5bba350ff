//! The messages between replicas. Every reply echoes the boot of the replica that it answers.

use std::time::Duration;

use crate::entry::{Entry, SnapshotMeta};
use crate::identity::{Boot, DiskId, Header};
use crate::reads::Confirmation;
use crate::types::{
    CampaignId, LogIndex, LogPosition, MAX_NUMBER, RangeId, ReadId, ReplicaId, Round, SnapshotId, Term,
};

/// A message from one replica to another of the same range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Message {
    /// The range of both replicas.
    pub range: RangeId,
    /// The sending replica.
    pub from: ReplicaId,
    /// The receiving replica.
    pub to: ReplicaId,
    /// The sender's term. For a pre-vote, the term that the sender would campaign in.
    pub term: Term,
    /// The content.
    pub body: Body,
}

/// A batch of messages from one node to another, for any number of ranges.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Envelope {
    /// The sender and the receiver.
    pub header: Header,
    /// The messages, in the order in which they were sent.
    pub messages: Vec<Message>,
}

/// The content of a message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Body {
    /// Asks whether the receiver would vote for the sender (dissertation §9.6).
    PreVote(VoteRequest),
    /// The reply to a `PreVote`.
    PreVoteReply(VoteReply),
    /// Asks for the receiver's vote (§3.4).
    Vote(VoteRequest),
    /// The reply to a `Vote`.
    VoteReply(VoteReply),
    /// Sends entries, or none as a probe (§3.5).
    Append(Append),
    /// Confirms that everything up to an index is durable.
    AppendAck(AppendAck),
    /// Rejects an append, because the entry before its first one does not match.
    AppendReject(AppendReject),
    /// Announces that the leader still leads, asks for a promise and confirms reads (§6.4).
    Heartbeat(Heartbeat),
    /// The reply to a `Heartbeat`.
    HeartbeatAck(HeartbeatAck),
    /// Announces a new commit index. There is no reply.
    Commit(Commit),
    /// Tells the receiver to campaign at once (§3.10).
    TimeoutNow(TimeoutNow),
    /// Offers a snapshot that the receiver can fetch (§5).
    SnapshotOffer(SnapshotOffer),
    /// Reports that a snapshot is installed, or that it is not installed yet.
    SnapshotReply(SnapshotReply),
    /// Asks the leader for a read index (§6.4).
    ReadRequest(ReadRequest),
    /// The reply to a `ReadRequest`.
    ReadReply(ReadReply),
    /// Tells the receiver that its disk lost data that it had acknowledged.
    LostDisk(LostDisk),
}

/// The content of a `PreVote` or `Vote`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoteRequest {
    /// The campaign, echoed by the reply.
    pub campaign: CampaignId,
    /// The position of the candidate's last entry.
    pub last: LogPosition,
    /// Whether the leader asked for this campaign. If so, promises to that leader do not count (§4.2.3).
    pub forced: bool,
}

/// The reply to a `PreVote` or `Vote`. The message of a granted pre-vote has the term that was asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VoteReply {
    /// The boot that sent the request.
    pub to_boot: Boot,
    /// The campaign that the request belongs to.
    pub campaign: CampaignId,
    /// Whether the vote was granted.
    pub granted: bool,
}

/// The content of an `Append`: entries that follow `prev`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Append {
    /// The position of the entry before the first one.
    pub prev: LogPosition,
    /// The entries, which are consecutive.
    pub entries: Vec<Entry>,
    /// The leader's commit index. Zero marks a question: see [`Append::question`].
    pub commit: LogIndex,
}

impl Append {
    /// Returns an append that only asks about `place`, an entry that the receiver may lack. If it does, its
    /// reject names the last entry that it knows to be committed.
    #[must_use]
    pub fn question(place: LogPosition) -> Self {
        Self { prev: place, entries: Vec::new(), commit: LogIndex::ZERO }
    }

    /// Returns whether this is such a question.
    #[must_use]
    pub fn is_question(&self) -> bool {
        self.entries.is_empty() && self.commit == LogIndex::ZERO
    }
}

/// Confirms that the follower's log is durable and matches the leader's up to `matched`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AppendAck {
    /// The boot that sent the append.
    pub to_boot: Boot,
    /// The last matching index.
    pub matched: LogIndex,
}

/// Reports that the follower has no entry at `rejected`, or one with another term.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AppendReject {
    /// The boot that sent the append.
    pub to_boot: Boot,
    /// The index of the append's `prev`.
    pub rejected: LogIndex,
    /// The follower's best guess of a common entry.
    pub hint: LogPosition,
}

/// The content of a `Heartbeat`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Heartbeat {
    /// The round, echoed by the ack.
    pub round: Round,
    /// The commit index, but at most what this receiver is known to hold.
    pub commit: LogIndex,
    /// How long the receiver is asked not to support any other candidate. Zero if reads do not use leases.
    pub promise: Duration,
    /// Whether the receiver should report what was durable when its boot began.
    pub ask_start: bool,
    /// Whether the receiver may lack a snapshot, or more than `caught_up_entries` committed entries. Used for display
    /// only.
    pub behind: bool,
}

/// The reply to a `Heartbeat`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeartbeatAck {
    /// The boot that sent the heartbeat.
    pub to_boot: Boot,
    /// The round of the heartbeat.
    pub round: Round,
    /// The duration of the promise, which starts at the receipt of the heartbeat.
    pub promised: Duration,
    /// What was durable when this boot began, if the leader asked.
    pub start: Option<BootStart>,
}

/// What was durable when a boot began. The leader compares it with what earlier boots acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BootStart {
    /// The durable term.
    pub term: Term,
    /// The position of the last durable entry.
    pub last: LogPosition,
}

/// The commit index, sent when it has advanced and nothing else carries it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Commit {
    /// The commit index, but at most what this receiver is known to hold.
    pub commit: LogIndex,
}

/// Tells the receiver to campaign in the next term.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeoutNow;

/// A snapshot that the sender has and the receiver needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotOffer {
    /// The sender's id for the snapshot.
    pub id: SnapshotId,
    /// What the snapshot covers.
    pub meta: SnapshotMeta,
}

/// The reply to an offer that was needed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SnapshotReply {
    /// The boot that sent the offer.
    pub to_boot: Boot,
    /// The id of the snapshot.
    pub id: SnapshotId,
    /// The last index that the snapshot covers.
    pub index: LogIndex,
    /// Whether the snapshot is installed. If not, the receiver is still fetching or installing this one or
    /// another.
    pub installed: bool,
}

/// A request for a read index, for a batch of a follower's reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadRequest {
    /// The id of the request, echoed by the reply.
    pub id: ReadId,
}

impl ReadRequest {
    /// The bit of the id that asks the leader not to use its lease. It is part of the id because leaders of version
    /// 0.2.0 refuse a message with another field, but echo any id.
    const WITHOUT_LEASE: u64 = 1 << 62;

    /// Creates a request. With [`Confirmation::Round`], the leader must not answer from its lease.
    pub(crate) fn new(id: ReadId, confirmation: Confirmation) -> Self {
        match confirmation {
            Confirmation::Lease => Self { id },
            Confirmation::Round => Self { id: ReadId(id.0 | Self::WITHOUT_LEASE) },
        }
    }

    pub(crate) fn confirmation(self) -> Confirmation {
        if self.id.0 & Self::WITHOUT_LEASE == 0 { Confirmation::Lease } else { Confirmation::Round }
    }
}

/// The reply to a `ReadRequest`: the index that the follower must have applied before it serves the reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadReply {
    /// The boot that sent the request.
    pub to_boot: Boot,
    /// The id of the request.
    pub id: ReadId,
    /// The read index, or `None` if the leader cannot give one now, or not to this follower.
    pub index: Option<LogIndex>,
}

/// Tells the receiver that its disk holds less than an earlier boot acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostDisk {
    /// The disk that lost data. Other disks ignore the message.
    pub disk: DiskId,
    /// The boot that runs from this disk. Other boots ignore the message.
    pub boot: Boot,
}

impl Body {
    /// Returns the boot that a reply answers, or `None` if the message is not a reply.
    pub(crate) fn to_boot(&self) -> Option<Boot> {
        match self {
            Body::PreVoteReply(reply) | Body::VoteReply(reply) => Some(reply.to_boot),
            Body::AppendAck(ack) => Some(ack.to_boot),
            Body::AppendReject(reject) => Some(reject.to_boot),
            Body::HeartbeatAck(ack) => Some(ack.to_boot),
            Body::SnapshotReply(reply) => Some(reply.to_boot),
            Body::ReadReply(reply) => Some(reply.to_boot),
            Body::PreVote(_)
            | Body::Vote(_)
            | Body::Append(_)
            | Body::Heartbeat(_)
            | Body::Commit(_)
            | Body::TimeoutNow(_)
            | Body::SnapshotOffer(_)
            | Body::ReadRequest(_)
            | Body::LostDisk(_) => None,
        }
    }
}

/// Returns whether the numbers and the structure of a message from another node are within limits.
pub(crate) fn is_sound(message: &Message) -> bool {
    let small = |position: &LogPosition| position.index.0 < MAX_NUMBER && position.term.0 < MAX_NUMBER;
    if message.term.0 >= MAX_NUMBER {
        return false;
    }
    match &message.body {
        Body::PreVote(request) | Body::Vote(request) => small(&request.last),
        Body::Append(append) => {
            let mut previous = append.prev;
            small(&append.prev)
                && append.commit.0 < MAX_NUMBER
                && append.entries.iter().all(|entry| {
                    let follows = entry.index == previous.index.next() && entry.term >= previous.term;
                    previous = entry.position();
                    follows && entry.term <= message.term && entry.is_sound()
                })
        }
        Body::SnapshotOffer(offer) => {
            let meta = &offer.meta;
            small(&meta.last)
                && meta.last.term <= message.term
                && meta.configuration_at.index <= meta.last.index
                && meta.configuration_at.term <= meta.last.term
                && meta.configuration.is_sound()
        }
        Body::AppendAck(ack) => ack.matched.0 < MAX_NUMBER,
        Body::AppendReject(reject) => reject.rejected.0 < MAX_NUMBER && small(&reject.hint),
        Body::Heartbeat(heartbeat) => heartbeat.commit.0 < MAX_NUMBER,
        Body::HeartbeatAck(ack) => ack.start.is_none_or(|start| small(&start.last)),
        Body::Commit(commit) => commit.commit.0 < MAX_NUMBER,
        Body::SnapshotReply(reply) => reply.index.0 < MAX_NUMBER,
        Body::ReadReply(reply) => reply.index.is_none_or(|index| index.0 < MAX_NUMBER),
        Body::PreVoteReply(_)
        | Body::VoteReply(_)
        | Body::TimeoutNow(_)
        | Body::ReadRequest(_)
        | Body::LostDisk(_) => true,
    }
}
