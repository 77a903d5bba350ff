//! What a range knows about itself. All of it is stored in the engine, and what evaluation needs often is also kept in
//! memory. The outcomes of sessions' writes are only in the engine, because they may contain values.

pub(super) mod codec;
mod load;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Configuration, LogIndex, LogPosition, RangeId, SnapshotMeta, Term};
use storage::Ttl;
use storage::engine::Span;
use storage::key::user_span;

use super::etcd::EtcdState;
use super::{FIRST_USER_RANGE, RangeKind};
use crate::command::bookmark::Bookmark;
use crate::command::directory::Directory;
use crate::command::effects::{Ceiling, Effects, Fingerprint};
use crate::command::intent::Holders;
use crate::command::layout::Layout;
use crate::command::request::WriteOutcome;
use crate::command::row_lock::{Grant, RowLock};
use crate::command::transaction::{Commit, Locks};
use crate::types::{ClusterVersion, Owner};

/// The applied position of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Applied {
    /// The last applied entry.
    pub position: LogPosition,
    /// The timestamp of the last applied command, which is "now" for reads.
    pub timestamp: Timestamp,
    /// The timestamp of the last applied command that changed keys.
    pub last_write: Timestamp,
}

/// The definition of a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Descriptor {
    /// The purpose of the range.
    pub kind: RangeKind,
    /// The epoch, which rises with every change of the descriptor.
    pub epoch: u64,
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
}

impl Descriptor {
    /// Returns the descriptor of the range that every cluster begins with, which contains all keys.
    #[must_use]
    pub fn whole() -> Self {
        Self { kind: RangeKind::Unsplit, epoch: 1, start: Bytes::new(), end: Bytes::new() }
    }
}

/// The split that created a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SplitOrigin {
    /// The range that was split.
    pub parent: RangeId,
    /// The position of the split in its log.
    pub at: LogPosition,
    /// The first members.
    pub configuration: Arc<Configuration>,
}

impl SplitOrigin {
    /// Returns what the log of the child begins after. It continues the indexes and terms of the parent, so a log with
    /// this base proves that the split was committed.
    #[must_use]
    pub fn base(&self) -> SnapshotMeta {
        SnapshotMeta {
            last: self.at,
            configuration: Arc::clone(&self.configuration),
            configuration_at: self.at,
        }
    }
}

/// The part of a range in a merge.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Merging {
    /// It is about to take over the range after it.
    Left {
        /// That range.
        right: RangeId,
        /// The index of the entry that began the merge.
        at: LogIndex,
    },
    /// It is frozen.
    Right {
        /// The range before it.
        left: RangeId,
        /// The epoch of that range.
        epoch: u64,
        /// The index of the entry that froze this one.
        at: LogIndex,
    },
}

/// An open session, or what a user range knows about one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Session {
    /// The timestamp of its last recorded write, or of its opening.
    pub last_active: Timestamp,
    /// The client has received the outcome of every write with a lower number, so their records are gone.
    pub acknowledged_below: u64,
    /// The numbers of the writes whose outcomes are kept.
    pub writes: BTreeSet<u64>,
    /// Who opened it.
    pub owner: Option<Owner>,
}

impl Session {
    /// Returns the highest number that was used.
    #[must_use]
    pub fn last_number(&self) -> u64 {
        self.writes.last().copied().unwrap_or(0).max(self.acknowledged_below.saturating_sub(1))
    }
}

/// The record of a session's write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recorded {
    /// The outcome. `None` if the write was given up, so that no attempt is executed any more.
    pub outcome: Option<WriteOutcome>,
    /// The fingerprint of the request, if known.
    pub request: Option<Fingerprint>,
    /// The first key of the write. `None` if it was recorded before the first split.
    pub anchor: Option<Bytes>,
}

impl Recorded {
    /// Returns what is recorded for effects that have a record.
    pub(super) fn of(effects: &Effects) -> Self {
        let request = effects.record().and_then(|record| record.request);
        Self { outcome: effects.outcome(), request, anchor: effects.anchor.clone() }
    }
}

/// A hold, which protects versions from garbage collection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hold {
    /// Everything that can be read at this timestamp is kept.
    pub timestamp: Timestamp,
    /// The id of the hold plus its duration. No clock has to reach this timestamp, see [`Hold::duration`].
    pub expires: Timestamp,
    /// Who placed it.
    pub owner: Option<Owner>,
}

impl Hold {
    /// Returns the duration of the hold with this `id` in elapsed time. Clocks that jump can neither end a hold early
    /// nor extend it forever.
    #[must_use]
    pub fn duration(&self, id: u64) -> Duration {
        Duration::from_millis(self.expires.millis().saturating_sub(Timestamp(id).millis()))
    }
}

/// A key that was put with a TTL, and has not changed since.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Lease {
    /// The version of the key.
    pub version: Timestamp,
    /// How long it lives without a keep-alive.
    pub ttl: Ttl,
}

/// Which connections are encrypted, and who may do what. The store only replicates it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Policy {
    /// When it was set; [`Timestamp::ZERO`] if it never was.
    pub version: Timestamp,
    /// The encoded policy.
    pub content: Bytes,
}

/// What a range knows about itself at its applied position.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RangeState {
    pub(super) range: RangeId,
    /// The newest cluster version that this program supports.
    pub(super) supported: ClusterVersion,
    pub(super) applied: Applied,
    pub(super) descriptor: Descriptor,
    pub(super) cluster_version: ClusterVersion,
    pub(super) gc_threshold: Timestamp,
    pub(super) session_floor: Timestamp,
    pub(super) policy: Policy,
    pub(super) barrier: u64,
    pub(super) ceiling: Ceiling,
    pub(super) origin: Option<SplitOrigin>,
    pub(super) is_pinned: bool,
    pub(super) merging: Option<Merging>,
    /// `None` until it is first changed.
    pub(super) layout: Option<Arc<Layout>>,
    pub(super) directory: Directory,
    pub(super) sessions: BTreeMap<Timestamp, Session>,
    pub(super) holds: BTreeMap<u64, Hold>,
    pub(super) bookmarks: BTreeMap<u64, Bookmark>,
    pub(super) cluster_origin: Bytes,
    pub(super) terms: BTreeMap<LogIndex, Term>,
    pub(super) locks: Locks,
    pub(super) commits: BTreeMap<Timestamp, Commit>,
    pub(super) holders: Holders,
    pub(super) row_locks: BTreeMap<Grant, RowLock>,
    pub(super) leases: BTreeMap<Bytes, Lease>,
    pub(super) lease_bytes: usize,
    pub(super) etcd: EtcdState,
}

impl RangeState {
    /// Returns the state before the first entry, which is the same on every replica.
    pub(crate) fn empty(range: RangeId, supported: ClusterVersion) -> Self {
        Self {
            range,
            supported,
            applied: Applied::default(),
            descriptor: Descriptor { kind: RangeKind::initial(range), ..Descriptor::whole() },
            cluster_version: ClusterVersion::FIRST,
            gc_threshold: Timestamp::ZERO,
            session_floor: Timestamp::ZERO,
            policy: Policy::default(),
            barrier: 0,
            ceiling: Ceiling { timestamp: Timestamp::ZERO, next_range: RangeId(FIRST_USER_RANGE.0 + 1) },
            origin: None,
            is_pinned: false,
            merging: None,
            layout: None,
            directory: Directory::default(),
            sessions: BTreeMap::new(),
            holds: BTreeMap::new(),
            bookmarks: BTreeMap::new(),
            cluster_origin: Bytes::new(),
            terms: BTreeMap::new(),
            locks: Locks::default(),
            commits: BTreeMap::new(),
            holders: Holders::default(),
            row_locks: BTreeMap::new(),
            leases: BTreeMap::new(),
            lease_bytes: 0,
            etcd: EtcdState::default(),
        }
    }

    /// Implements a planted bug: forgets all writes of sessions.
    pub(crate) fn forget_records(&mut self) {
        self.sessions.values_mut().for_each(|session| session.writes.clear());
    }

    /// Returns the id of the range.
    #[must_use]
    pub fn range(&self) -> RangeId {
        self.range
    }

    /// Returns the kind of the range.
    #[must_use]
    pub fn kind(&self) -> RangeKind {
        self.descriptor.kind
    }

    /// Returns whether there is any state. A user range gets it from the split or from a snapshot.
    #[must_use]
    pub fn is_initialized(&self) -> bool {
        match self.kind() {
            RangeKind::Unsplit | RangeKind::System => true,
            RangeKind::User => self.origin.is_some(),
        }
    }

    /// Returns the split that created this range.
    #[must_use]
    pub fn origin(&self) -> Option<&SplitOrigin> {
        self.origin.as_ref()
    }

    /// Returns the ceiling of the oracle.
    #[must_use]
    pub fn ceiling(&self) -> Ceiling {
        self.ceiling
    }

    /// Returns whether a command has cut the range at its start.
    #[must_use]
    pub fn is_pinned(&self) -> bool {
        self.is_pinned
    }

    /// Returns the merge that the range takes part in.
    #[must_use]
    pub fn merging(&self) -> Option<Merging> {
        self.merging
    }

    /// Returns whether the range serves nothing, because the one before it may have taken over its keys.
    #[must_use]
    pub fn is_frozen(&self) -> bool {
        matches!(self.merging, Some(Merging::Right { .. }))
    }

    /// Returns the layout of the cluster, if this is the first range.
    #[must_use]
    pub fn layout(&self) -> &Arc<Layout> {
        static DEFAULT: LazyLock<Arc<Layout>> = LazyLock::new(Arc::default);
        self.layout.as_ref().unwrap_or(&DEFAULT)
    }

    /// Returns the directory, if this is the system range.
    #[must_use]
    pub fn directory(&self) -> &Directory {
        &self.directory
    }

    /// Returns the applied position.
    #[must_use]
    pub fn applied(&self) -> Applied {
        self.applied
    }

    /// Returns the definition of the range.
    #[must_use]
    pub fn descriptor(&self) -> &Descriptor {
        &self.descriptor
    }

    /// Returns where the engine keeps the versions of the range.
    pub(crate) fn span(&self) -> Span {
        user_span(&self.descriptor.start, &self.descriptor.end)
    }

    /// Returns the cluster version, which determines the effects that may be proposed.
    #[must_use]
    pub fn cluster_version(&self) -> ClusterVersion {
        self.cluster_version
    }

    /// Returns the oldest timestamp that can be read.
    #[must_use]
    pub fn gc_threshold(&self) -> Timestamp {
        self.gc_threshold
    }

    /// Returns the session floor. Sessions that were opened before it and are not listed have expired.
    #[must_use]
    pub fn session_floor(&self) -> Timestamp {
        self.session_floor
    }

    /// Returns the policy of the cluster.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Returns the barrier, if this is the first range.
    #[must_use]
    pub fn barrier(&self) -> u64 {
        self.barrier
    }

    /// Returns the open sessions, oldest first.
    #[must_use]
    pub fn sessions(&self) -> &BTreeMap<Timestamp, Session> {
        &self.sessions
    }

    /// Returns the first entry of each term, as far back as they are remembered.
    pub fn terms(&self) -> impl Iterator<Item = LogPosition> {
        self.terms.iter().map(|(first, term)| LogPosition::new(*first, *term))
    }

    /// Returns the locks of transactions.
    #[must_use]
    pub fn locks(&self) -> &Locks {
        &self.locks
    }

    /// Returns the committed transactions that may still have locks in other ranges, by id.
    #[must_use]
    pub fn commits(&self) -> &BTreeMap<Timestamp, Commit> {
        &self.commits
    }

    /// Returns the transactions that have staged locks.
    #[must_use]
    pub fn holders(&self) -> &Holders {
        &self.holders
    }

    /// Returns the leases by key.
    #[must_use]
    pub fn leases(&self) -> &BTreeMap<Bytes, Lease> {
        &self.leases
    }

    /// Returns the revisions and the leases of the etcd keyspace, if this is the first range.
    #[must_use]
    pub fn etcd(&self) -> &EtcdState {
        &self.etcd
    }

    /// Returns the bookmarks, by the id of their hold.
    #[must_use]
    pub fn bookmarks(&self) -> &BTreeMap<u64, Bookmark> {
        &self.bookmarks
    }

    /// Returns where the cluster got its first data, if this is the first range. Empty if it began without any.
    #[must_use]
    pub fn cluster_origin(&self) -> &Bytes {
        &self.cluster_origin
    }

    /// Returns the holds by id. This includes holds whose duration is over until the leader releases them.
    #[must_use]
    pub fn holds(&self) -> &BTreeMap<u64, Hold> {
        &self.holds
    }
}
