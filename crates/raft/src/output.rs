//! The work that the core hands to its caller, which carries it out and reports completions.

use std::sync::Arc;

use crate::configuration::Configuration;
use crate::entry::{Entry, SnapshotMeta};
use crate::error::{ChangeError, ReadError};
use crate::identity::{Boot, Target};
use crate::message::Message;
use crate::types::{LogIndex, LogPosition, NodeId, SnapshotId, Term, WriteSeq};
use std::time::Duration;

/// Everything to be done since the last `take_output`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// Messages to send at once, even before `write` is durable. The core holds back whatever has to wait.
    pub messages: Vec<Outgoing>,
    /// The changes to write as one synced batch. Call `log_persisted` when it is durable.
    pub write: Option<LogWrite>,
    /// The entries to apply, in order. They are committed and locally durable, and handed out once per boot.
    /// Call `applied` when they are applied.
    pub apply: Vec<Entry>,
    /// Reads that may be served now, because everything that they have to reflect is applied.
    pub reads: Vec<ReadReady>,
    /// Reads that failed.
    pub failed_reads: Vec<(u64, ReadError)>,
    /// Entries to read from disk, because they are no longer in memory. Answer with `log_read`.
    pub log_reads: Vec<LogRead>,
    /// Followers that need a snapshot. Answer with `offer_snapshot`.
    pub snapshots_wanted: Vec<NodeId>,
    /// A snapshot to fetch from its sender. Then call `snapshot_received` or `snapshot_failed`.
    pub fetch: Option<SnapshotFetch>,
    /// A received snapshot to install into the state machine. Then call `snapshot_ingested`.
    pub install: Option<SnapshotMeta>,
    /// Calls to change the members that have ended.
    pub changes: Vec<ChangeResult>,
}

impl Output {
    /// Returns whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
            && self.write.is_none()
            && self.apply.is_empty()
            && self.reads.is_empty()
            && self.failed_reads.is_empty()
            && self.log_reads.is_empty()
            && self.snapshots_wanted.is_empty()
            && self.fetch.is_none()
            && self.install.is_none()
            && self.changes.is_empty()
    }
}

/// An output under construction. It takes no memory while it is empty, since there are many groups and most
/// inputs produce nothing to do.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gathered(Option<Box<Output>>);

impl Gathered {
    /// Returns the output, so that something can be added to it.
    pub(crate) fn add(&mut self) -> &mut Output {
        self.0.get_or_insert_default()
    }

    pub(crate) fn take(&mut self) -> Option<Box<Output>> {
        self.0.take().filter(|output| !output.is_empty())
    }
}

/// A message and its destination.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outgoing {
    /// The receiving node and its disk.
    pub to: Target,
    /// The message.
    pub message: Message,
}

/// The state that has to be durable in addition to the entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct HardState {
    /// The current term.
    pub term: Term,
    /// The node that this replica voted for in the current term.
    pub vote: Option<NodeId>,
    /// The longest promise of this boot, or of an earlier boot until that promise has expired.
    pub promise: Duration,
    /// The last index known to be committed, never beyond the entries of the same write.
    pub commit: LogIndex,
    /// Whether the replica has stopped participating, because its disk lost acknowledged data or because it
    /// was overruled.
    pub lost_disk: bool,
    /// Whether the replica was overruled: its disk lost nothing, but a majority replaced entries that it
    /// knows to be committed. Implies `lost_disk`.
    pub overruled: bool,
}

/// One atomic, synced write to the log. Writes become durable in the order of `seq`. The parts of a write
/// take effect in the order of the fields.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogWrite {
    /// The number to pass to `log_persisted`.
    pub seq: WriteSeq,
    /// The new hard state, if it changed.
    pub hard_state: Option<HardState>,
    /// The new start of the log, if it moved.
    pub base: Option<BaseWrite>,
    /// The index from which on all entries are deleted, before `entries` are added.
    pub truncate_from: Option<LogIndex>,
    /// The entries to add, which are consecutive.
    pub entries: Vec<Entry>,
}

/// A new start of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BaseWrite {
    /// The metadata of what precedes the log.
    pub meta: SnapshotMeta,
    /// Whether a snapshot was installed. If so, the same write deletes the whole old log and clears the
    /// intent to install.
    pub reset: bool,
}

/// A read that may be served.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReadReady {
    /// The caller's token.
    pub token: u64,
    /// The read index, which is already applied.
    pub index: LogIndex,
    /// Whether the lease confirmed the read, so that it took no round of heartbeats.
    pub by_lease: bool,
}

/// Why entries are read back from disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ReadPurpose {
    /// To apply them here.
    Apply,
    /// To send them to this follower.
    Send(NodeId),
}

/// A request to read entries from the log on disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogRead {
    /// Why the entries are needed.
    pub purpose: ReadPurpose,
    /// The first entry.
    pub first: LogIndex,
    /// The last entry.
    pub last: LogIndex,
    /// The maximum total size of the entries ([`Entry::size`]). At least one entry is read, whatever its
    /// size.
    pub max_bytes: usize,
}

/// A snapshot to fetch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SnapshotFetch {
    /// The node that has the snapshot.
    pub from: Target,
    /// The boot that offered it.
    pub boot: Boot,
    /// The sender's id for the snapshot.
    pub id: SnapshotId,
    /// What the snapshot covers.
    pub meta: SnapshotMeta,
}

/// The outcome of a call to change the members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangeResult {
    /// The caller's token.
    pub token: u64,
    /// The number of its changes that are known to be committed, including those that were already in place.
    pub committed: usize,
    /// Why the call ended before all its changes were committed, if it did.
    pub error: Option<ChangeError>,
    /// The committed configuration at the end of the call, and its position, on which the next call can be
    /// planned.
    pub configuration: Option<(LogPosition, Arc<Configuration>)>,
}
