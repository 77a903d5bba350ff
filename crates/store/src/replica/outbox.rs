//! The outputs that replicas collect, grouped by the part of the store that consumes them.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use raft::{ChangeResult, LogRead, Outgoing, RangeId, Target, WriteSeq};
use storage::log_store::LogItem;

use super::settings::Settings;
use super::sweeping::SweepPriority;
use super::{SnapshotEvent, SplitChild};
use crate::command::control::ControlMessage;
use crate::command::directory::Description;
use crate::command::effects::SessionUse;
use crate::command::request::{self, Call, RequestError, Response, Token};
use crate::command::transaction::{Message, TransactionCounters};

/// Everything that replicas want to be done since the last output was taken.
#[derive(Debug, Default)]
pub struct Outbox {
    pub(crate) network: ForNetwork,
    pub(crate) log: ForLog,
    pub(crate) clients: ForClients,
    pub(crate) applied: AppliedWork,
    pub(crate) router: ForRouter,
    pub(crate) scheduler: ForScheduler,
    pub(crate) ranges: RangeChanges,
    /// Events for the [snapshot worker](crate::snapshot_worker).
    pub(crate) snapshots: Vec<SnapshotEvent>,
    /// The ranges for which the oracle's client should request timestamps.
    pub(crate) need_timestamps: Vec<RangeId>,
    /// Counts since the start, which are kept when an output is taken.
    pub(crate) transactions: TransactionCounters,
}

impl Outbox {
    /// Returns an empty part of the same output, for another thread.
    pub(crate) fn part(&self) -> Self {
        let mut part = Self::default();
        part.clients.response_bytes = self.clients.response_bytes.clone();
        part
    }

    /// Takes everything that belongs into one output.
    pub(crate) fn take(&mut self) -> Self {
        let mut taken = std::mem::take(self);
        self.transactions = taken.transactions;
        self.ranges.described = std::mem::take(&mut taken.ranges.described);
        keep_capacity(&mut taken.network.messages, &mut self.network.messages);
        keep_capacity(&mut taken.log.items, &mut self.log.items);
        keep_capacity(&mut taken.log.writes, &mut self.log.writes);
        keep_capacity(&mut taken.clients.responses, &mut self.clients.responses);
        taken
    }

    /// Takes over what a [part](Outbox::part) has collected. This method and those of the groups name every field, so
    /// that a new field cannot be forgotten.
    pub(crate) fn append(&mut self, part: Self) {
        let Self {
            network,
            log,
            clients,
            applied,
            router,
            scheduler,
            ranges,
            snapshots,
            need_timestamps,
            transactions,
        } = part;
        self.network.append(network);
        self.log.append(log);
        self.clients.append(clients);
        self.applied.append(applied);
        self.router.append(router);
        self.scheduler.append(scheduler);
        self.ranges.append(ranges);
        self.snapshots.extend(snapshots);
        self.need_timestamps.extend(need_timestamps);
        self.transactions += transactions;
    }

    pub(crate) fn respond(&mut self, token: Token, response: Response) {
        self.clients.response_bytes.add(response.size());
        self.clients.responses.push((token, Ok(response)));
    }

    pub(crate) fn refuse(&mut self, token: Token, error: RequestError) {
        self.clients.responses.push((token, Err(error)));
    }
}

/// What is sent to other nodes.
#[derive(Debug, Default)]
pub(crate) struct ForNetwork {
    /// Raft messages.
    pub(crate) messages: Vec<Outgoing>,
    /// Messages outside of Raft.
    pub(crate) control_messages: Vec<(Target, ControlMessage)>,
}

impl ForNetwork {
    fn append(&mut self, Self { messages, control_messages }: Self) {
        self.messages.extend(messages);
        self.control_messages.extend(control_messages);
    }
}

/// What goes into the next log batch.
#[derive(Debug, Default)]
pub(crate) struct ForLog {
    /// The items of the batch.
    pub(crate) items: Vec<LogItem>,
    /// The writes of the Raft groups that these items complete.
    pub(crate) writes: Vec<(RangeId, WriteSeq)>,
}

impl ForLog {
    fn append(&mut self, Self { items, writes }: Self) {
        self.items.extend(items);
        self.writes.extend(writes);
    }
}

/// What clients and administrators are told.
#[derive(Debug, Default)]
pub(crate) struct ForClients {
    /// Responses to clients.
    pub(crate) responses: Vec<(Token, request::Result<Response>)>,
    /// The size of the responses' keys and values, plus an equivalent for the work of finding them.
    pub(crate) response_bytes: ResponseBytes,
    /// Writes that wait for other transactions.
    pub(crate) blocked: Vec<Token>,
    /// Results of membership changes.
    pub(crate) member_changes: Vec<(Token, ChangeResult)>,
}

impl ForClients {
    fn append(&mut self, Self { responses, response_bytes: _, blocked, member_changes }: Self) {
        self.responses.extend(responses);
        self.blocked.extend(blocked);
        self.member_changes.extend(member_changes);
    }
}

/// What was written to the engine. It decides when to flush and how fast to sweep.
#[derive(Debug, Default)]
pub(crate) struct AppliedWork {
    /// How many entries were applied.
    pub(crate) entries: usize,
    /// How many bytes were applied.
    pub(crate) bytes: usize,
    /// The [effort](crate::range::effort) of reading the versions that were applied.
    pub(crate) effort: usize,
    /// How many keys sweeps have removed from the engine.
    pub(crate) removals: usize,
    /// Whether an entry replaced the policy, or changed the members of a cluster that has a policy.
    pub(crate) access_changed: bool,
    /// Whether a replica has written a checkpoint of its leases, which only a flush makes durable.
    pub(crate) has_checkpoint: bool,
}

impl AppliedWork {
    fn append(&mut self, Self { entries, bytes, effort, removals, access_changed, has_checkpoint }: Self) {
        self.entries += entries;
        self.bytes += bytes;
        self.effort += effort;
        self.removals += removals;
        self.access_changed |= access_changed;
        self.has_checkpoint |= has_checkpoint;
    }
}

/// Requests that the store routes to a range.
#[derive(Debug, Default)]
pub(crate) struct ForRouter {
    /// Requests that have to be routed again.
    pub(crate) returned: Vec<Call>,
    /// Steps of transactions, for the leaders of other ranges.
    pub(crate) steps: Vec<Message>,
    /// Keys at which ranges should be split.
    pub(crate) splits: Vec<Bytes>,
}

impl ForRouter {
    fn append(&mut self, Self { returned, steps, splits }: Self) {
        self.returned.extend(returned);
        self.steps.extend(steps);
        self.splits.extend(splits);
    }
}

/// Background work that the store paces across all ranges.
#[derive(Debug, Default)]
pub(crate) struct ForScheduler {
    /// Reads of the log for followers that are behind and that no write depends on.
    pub(crate) catch_up_reads: Vec<(RangeId, LogRead)>,
    /// Ranges that may have garbage to remove, or are being scanned for their size.
    pub(crate) sweeps: Vec<(RangeId, SweepPriority)>,
    /// What the system range should learn about sessions.
    pub(crate) session_uses: Vec<SessionUse>,
}

impl ForScheduler {
    fn append(&mut self, Self { catch_up_reads, sweeps, session_uses }: Self) {
        self.catch_up_reads.extend(catch_up_reads);
        self.sweeps.extend(sweeps);
        self.session_uses.extend(session_uses);
    }
}

/// Changes to the set of ranges, for which the store creates, removes or reports replicas.
#[derive(Debug, Default)]
pub(crate) struct RangeChanges {
    /// The children of the splits that were applied.
    pub(crate) split_children: Vec<SplitChild>,
    /// The right halves of the merges that were applied.
    pub(crate) absorbed: Vec<RangeId>,
    /// What the directory should say about the ranges that this node leads.
    pub(crate) descriptions: Vec<Description>,
    /// The ranges about which the copy of the directory has news.
    pub(crate) described: Vec<RangeId>,
}

impl RangeChanges {
    fn append(&mut self, Self { split_children, absorbed, descriptions, described }: Self) {
        self.split_children.extend(split_children);
        self.absorbed.extend(absorbed);
        self.descriptions.extend(descriptions);
        self.described.extend(described);
    }
}

/// A count that all parts of an output share.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResponseBytes(Arc<AtomicUsize>);

impl ResponseBytes {
    pub(crate) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Returns whether another read may begin. So each thread can exceed the limit by one response.
    pub(crate) fn has_room(&self, settings: &Settings) -> bool {
        self.0.load(Ordering::Relaxed) < settings.response_bytes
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
