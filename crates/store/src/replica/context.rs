//! The inputs that a replica needs for every call, and the outputs that it collects.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use keys::Timestamp;
use raft::{
    ChangeResult, LogIndex, LogRead, NodeId, Outgoing, RangeId, SnapshotFetch, SnapshotId, SnapshotMeta,
    Target, Time, WriteSeq,
};
use storage::engine::Span;
use storage::log_store::LogItem;

use super::KeyOwners;
use super::peers::{Now, Peers};
use super::settings::Settings;
use super::sweeping::SweepPriority;
use super::{Replica, SplitChild};
use crate::command::control::ControlMessage;
use crate::command::directory::Description;
use crate::command::effects::SessionUse;
use crate::command::request::{self, Call, Reply, RequestError, Token};
use crate::command::transaction::{Message, TransactionCounters};
use crate::snapshot::pace::Urgency;
use crate::types::ClusterVersion;

/// The environment of a replica.
#[derive(Debug)]
pub struct Context<'a, L, E> {
    /// The current time.
    pub now: Now,
    /// Reads the logs.
    pub log: &'a L,
    /// When the logs last completed a sync.
    pub synced_at: Time,
    /// Stores the data.
    pub engine: &'a E,
    /// Limits and intervals.
    pub settings: &'a Settings,
    /// Reports of other nodes.
    pub peers: &'a Peers,
    /// For a user range: this node's replica of the system range.
    pub system: Option<&'a Replica>,
    /// The last timestamp of the last block from the oracle. Every write that this node has yet to propose gets a
    /// higher one.
    pub issued: Timestamp,
    /// How many user ranges this node has. They share its budgets.
    pub user_ranges: usize,
    /// How many of them have had writes lately.
    pub busy: usize,
    /// The memory that their leases take.
    pub lease_bytes: usize,
    /// The keys and the ids of the replicas on this node.
    pub(crate) key_owners: &'a KeyOwners,
}

impl<L, E> Context<'_, L, E> {
    /// Returns about how many user ranges the cluster has.
    pub(super) fn ranges(&self) -> usize {
        self.system.map_or(0, |system| system.state().directory().len()).max(self.user_ranges)
    }
}

/// Everything that replicas want to be done since the last output was taken.
#[derive(Debug, Default)]
pub struct Outbox {
    /// Messages to send.
    pub messages: Vec<Outgoing>,
    /// Items for the next log batch.
    pub items: Vec<LogItem>,
    /// The writes of the core that these items complete.
    pub writes: Vec<(RangeId, WriteSeq)>,
    /// Replies to clients.
    pub replies: Vec<(Token, request::Result<Reply>)>,
    /// Writes of clients that wait for other transactions.
    pub(crate) blocked: Vec<Token>,
    /// The size of the replies' keys and values, plus an equivalent for the work of finding them.
    pub(crate) reply_bytes: ReplyBytes,
    /// Results of membership changes.
    pub changes: Vec<(Token, ChangeResult)>,
    /// Events for the [snapshot worker](crate::snapshot_worker).
    pub snapshots: Vec<SnapshotEvent>,
    /// Reads of the log for followers that are behind and that no write depends on.
    pub patient_reads: Vec<(RangeId, LogRead)>,
    /// How many entries were applied.
    pub applied_entries: usize,
    /// How many bytes were applied.
    pub applied_bytes: usize,
    /// How many keys sweeps have removed from the engine.
    pub(crate) removals: usize,
    /// The [effort](crate::range::effort) of reading the versions that were applied.
    pub(crate) applied_effort: usize,
    /// Whether one of them replaced the policy, or changed the members of a cluster that has one.
    pub access_changed: bool,
    /// Control messages to send.
    pub(crate) control_messages: Vec<(Target, ControlMessage)>,
    /// Requests that have to be routed again.
    pub(crate) returned: Vec<Call>,
    /// Ranges that need timestamps.
    pub(crate) asking: Vec<RangeId>,
    /// Ranges that may have garbage to remove, or are being scanned for their size.
    pub(crate) sweeps: Vec<(RangeId, SweepPriority)>,
    /// The children of the splits that were applied.
    pub(crate) split_children: Vec<SplitChild>,
    /// The right halves of the merges that were applied.
    pub(crate) absorbed: Vec<RangeId>,
    /// What the directory should say about the ranges that this node leads.
    pub(crate) descriptions: Vec<Description>,
    /// The ranges about which the copy of the directory has news.
    pub(crate) described: Vec<RangeId>,
    /// What the system range should learn about sessions.
    pub(crate) session_uses: Vec<SessionUse>,
    /// Messages for the leaders of other ranges.
    pub(crate) steps: Vec<Message>,
    /// Keys at which ranges should be split.
    pub(crate) splits: Vec<Bytes>,
    /// Counts since the start, which are kept when an output is taken.
    pub(crate) transactions: TransactionCounters,
}

/// A count that all parts of an output share.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReplyBytes(Arc<AtomicUsize>);

impl ReplyBytes {
    pub(crate) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Returns whether another read may begin. So each thread can exceed the limit by one reply.
    pub(crate) fn has_room(&self, settings: &Settings) -> bool {
        self.0.load(Ordering::Relaxed) < settings.answer_bytes
    }
}

impl Outbox {
    /// Returns an empty part of the same output, for another thread.
    pub(crate) fn part(&self) -> Self {
        Self { reply_bytes: self.reply_bytes.clone(), ..Self::default() }
    }

    /// Takes everything that belongs into one output.
    pub(crate) fn take(&mut self) -> Self {
        let mut taken = std::mem::take(self);
        (self.transactions, self.described) = (taken.transactions, std::mem::take(&mut taken.described));
        keep_capacity(&mut taken.messages, &mut self.messages);
        keep_capacity(&mut taken.items, &mut self.items);
        keep_capacity(&mut taken.writes, &mut self.writes);
        keep_capacity(&mut taken.replies, &mut self.replies);
        taken
    }

    /// Takes over what a [part](Outbox::part) has collected.
    pub(crate) fn append(&mut self, part: Self) {
        // Names every field, so that a new one cannot be forgotten.
        let Self {
            messages,
            items,
            writes,
            replies,
            blocked,
            changes,
            snapshots,
            patient_reads,
            control_messages,
            returned,
            asking,
            sweeps,
            split_children,
            absorbed,
            descriptions,
            described,
            session_uses,
            steps,
            splits,
            reply_bytes: _,
            applied_entries,
            applied_bytes,
            removals,
            applied_effort,
            access_changed,
            transactions,
        } = part;
        self.messages.extend(messages);
        self.items.extend(items);
        self.writes.extend(writes);
        self.replies.extend(replies);
        self.blocked.extend(blocked);
        self.changes.extend(changes);
        self.snapshots.extend(snapshots);
        self.patient_reads.extend(patient_reads);
        self.control_messages.extend(control_messages);
        self.returned.extend(returned);
        self.asking.extend(asking);
        self.sweeps.extend(sweeps);
        self.split_children.extend(split_children);
        self.absorbed.extend(absorbed);
        self.descriptions.extend(descriptions);
        self.described.extend(described);
        self.session_uses.extend(session_uses);
        self.steps.extend(steps);
        self.splits.extend(splits);
        self.applied_entries += applied_entries;
        self.applied_bytes += applied_bytes;
        self.removals += removals;
        self.applied_effort += applied_effort;
        self.access_changed |= access_changed;
        self.transactions += transactions;
    }

    pub(crate) fn reply(&mut self, token: Token, reply: Reply) {
        self.reply_bytes.add(reply.size());
        self.replies.push((token, Ok(reply)));
    }

    pub(crate) fn refuse(&mut self, token: Token, error: RequestError) {
        self.replies.push((token, Err(error)));
    }
}

/// Gives the memory of a `taken` list to the `next` one, which would otherwise grow step by step again.
fn keep_capacity<T>(taken: &mut Vec<T>, next: &mut Vec<T>) {
    /// The memory of longer lists is not kept, because they are rare.
    const LONGEST: usize = 1_024;
    if taken.capacity() <= LONGEST {
        std::mem::swap(taken, next);
        taken.append(next);
    }
}

/// An event for the [snapshot worker](crate::snapshot_worker), which transfers snapshots.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SnapshotEvent {
    /// A follower needs a snapshot of this replica. Repeated until one is offered.
    Wanted {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
        /// The index after which the log begins. A snapshot below it does not help.
        base: LogIndex,
        /// The newest cluster version that the follower supports.
        supported: ClusterVersion,
        /// How fast it has to be.
        urgency: Urgency,
    },
    /// A snapshot that was wanted is no longer optional.
    Needed {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
    },
    /// A follower no longer needs a snapshot, because it has caught up or is no longer a member.
    Unwanted {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
    },
    /// The snapshots that were made of a range must no longer be offered.
    Obsolete {
        /// The range.
        range: RangeId,
    },
    /// The response to [`StoreCall::Cover`](crate::store::StoreCall::Cover). The log after `meta` is kept until a
    /// snapshot of it is offered, up to the limit of a transfer.
    Covers {
        /// The range.
        range: RangeId,
        /// The index in the call.
        index: LogIndex,
        /// What a snapshot at `index` covers. `None` if this is unknown: take another view.
        meta: Option<SnapshotMeta>,
        /// The size of the range's versions, if the replica has counted it.
        bytes: Option<u64>,
    },
    /// Fetch a snapshot, then report that it was received or that it failed.
    Fetch {
        /// The range.
        range: RangeId,
        /// The snapshot, and the node to fetch it from.
        fetch: SnapshotFetch,
    },
    /// A leader offers a snapshot, which may not be the one that is being fetched. Repeated with every heartbeat.
    Offered {
        /// The range.
        range: RangeId,
        /// The snapshot.
        id: SnapshotId,
    },
    /// Replace the data of the range with the received snapshot. This replica serves no requests until the snapshot is
    /// ingested.
    Install {
        /// The range.
        range: RangeId,
        /// What the snapshot covers.
        meta: SnapshotMeta,
    },
    /// The received snapshot is not needed, because the replica has caught up in another way.
    Unneeded {
        /// The range.
        range: RangeId,
    },
    /// The intent to install is durable, so the data may be replaced.
    IntentDurable {
        /// The range.
        range: RangeId,
    },
    /// The log has been reset to the snapshot and the intent cleared, both durably. The received files are no longer
    /// needed.
    Installed {
        /// The range.
        range: RangeId,
    },
    /// The log was cut. A snapshot below `base` no longer helps any follower.
    LogCut {
        /// The range.
        range: RangeId,
        /// The index after which the log begins.
        base: LogIndex,
        /// The index of its last entry.
        last: LogIndex,
    },
    /// Remove data that no replica has any more. Answered by [`StoreCall::Cleared`](crate::store::StoreCall::Cleared).
    Clear {
        /// The ranges whose replicas were removed. Their state and their snapshots go.
        ranges: Vec<RangeId>,
        /// The user keys that go.
        keys: Vec<Span>,
    },
}
