//! Decoded effects.

use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Configuration, LogIndex, RangeId};
use storage::Ttl;

use crate::command::bookmark::Bookmark;
use crate::command::directory::Description;
use crate::command::etcd;
use crate::command::intent::{ResolvedIntents, Staged};
use crate::command::layout::Layout;
use crate::command::request::WriteOutcome;
use crate::command::row_lock::LoggedLocks;
use crate::command::transaction::{Commit, Lock};
use crate::types::{ClusterVersion, Owner};

/// The effects of one command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Effects {
    /// The epoch of the range's descriptor when the command was evaluated.
    pub epoch: u64,
    /// The time of the command, above the timestamps of all earlier entries.
    pub timestamp: Timestamp,
    /// The changes.
    pub body: Body,
    /// In a user range, the first key of a write with a record. The record goes where this key goes.
    pub anchor: Option<Bytes>,
}

/// The changes of an entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Body {
    /// No change. The entry only advances the timestamp.
    Tick,
    /// A write whose conditions held.
    Written(Written),
    /// A write whose conditions did not hold. It changes no keys, but a retry must get the same outcome.
    ConditionFailed(ConditionFailed),
    /// A session's write that was not done and never will be: no later attempt may be executed.
    GivenUp(Record),
    /// Opens a session, whose id is the timestamp of the entry.
    OpenSession {
        /// Who opened it, if that caller has a name.
        owner: Option<Owner>,
    },
    /// Closes a session, and forgets its writes.
    CloseSession {
        /// The session.
        session: Timestamp,
    },
    /// Ends idle sessions.
    ExpireSessions {
        /// Every session that was last active before this ends.
        floor: Timestamp,
    },
    /// Allows old versions to be dropped.
    GcThreshold {
        /// Versions that are shadowed at this timestamp may be dropped.
        threshold: Timestamp,
    },
    /// Keeps versions for a client, independently of the retention time.
    Hold {
        /// The id that releases the hold.
        id: u64,
        /// Everything that can be read at this timestamp is kept.
        timestamp: Timestamp,
        /// `id` plus the duration of the hold. The leader measures the duration by elapsed time, and then releases the
        /// hold.
        expires: Timestamp,
        /// Who placed it, if that caller has a name.
        owner: Option<Owner>,
    },
    /// Releases a hold.
    ReleaseHold {
        /// The hold.
        id: u64,
    },
    /// Allows the effects of a newer version to be proposed.
    SetClusterVersion {
        /// The version, which all members support.
        version: ClusterVersion,
    },
    /// Replaces the policy of the cluster. Its version is the timestamp of the entry.
    SetPolicy {
        /// The policy.
        content: Bytes,
    },
    /// Gives the upper part of the keys to a new range.
    Split(Split),
    /// Raises the ceiling of the timestamp oracle. Only in the system range.
    Ceiling(Ceiling),
    /// Records that sessions have written to user ranges. Only in the system range.
    SessionsUsed(Vec<SessionUse>),
    /// Drops the records of sessions about which the system range knows all that matters. Only in user ranges.
    ForgetSessions(Vec<Timestamp>),
    /// No change. It is no longer proposed, but older logs have it.
    Followed {
        /// An index in the log of the system range.
        index: LogIndex,
    },
    /// Updates the directory. Only in the system range.
    Described(Vec<Description>),
    /// Replaces the layout. Only in the first range.
    SetLayout(Arc<Layout>),
    /// Forbids or allows merging a user range into the range before it.
    Pin(bool),
    /// Takes a step of a merge. Only in user ranges.
    Merge(MergeStep),
    /// A session's write that depends on keys which have changed since they were read.
    Conflict(Conflict),
    /// Locks the part of a transaction that lies in this range.
    Lock(Arc<Lock>),
    /// Commits a transaction over several ranges, and writes the part in the range of its anchor.
    Commit(Written, Box<Commit>),
    /// Removes a lock.
    Resolve {
        /// The id of its transaction.
        transaction: Timestamp,
        /// The version that the changes of the lock get. `None` discards them.
        committed: Option<Timestamp>,
    },
    /// Drops the records of transactions that have no locks left.
    ForgetCommits(Vec<Timestamp>),
    /// Renews the leases on these keys. It changes nothing but the timers of the replicas.
    KeepAlive(Vec<Bytes>),
    /// Sets a bookmark, and places its hold. Only in the first range.
    Bookmark {
        /// The bookmark.
        bookmark: Box<Bookmark>,
        /// As for [`Body::Hold`].
        expires: Timestamp,
    },
    /// Raises the barrier, unless it is higher already. Only in the first range.
    Barrier(u64),
    /// Changes the etcd keyspace. Only in the first range.
    Etcd(Box<etcd::Update>),
    /// Stores intents, or locks spans.
    Stage(Box<Staged>),
    /// Turns intents into versions, or discards them.
    ResolveIntents(Box<ResolvedIntents>),
    /// Stores row locks for the next leader, or removes them.
    RowLocks(LoggedLocks),
}

/// A key that has changed since it was read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Conflict {
    /// Identifies the write, so that a retry gets the same outcome. Always has a fingerprint.
    pub record: Record,
    /// The index of the condition, from 0.
    pub index: u32,
    /// When the key changed.
    pub version: Timestamp,
    /// The key.
    pub key: Bytes,
}

/// The split of a range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Split {
    /// The first key of the child.
    pub key: Bytes,
    /// The new range.
    pub child: RangeId,
    /// Its members, which are those of the parent.
    pub configuration: Arc<Configuration>,
    /// Whether a command has asked for it, so that it is not merged again.
    pub is_pinned: bool,
}

/// A step of merging two neighbours. The epoch of the left one identifies the attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MergeStep {
    /// In the left range: it keeps its bounds and members until `Commit` or `Abort`.
    Begin {
        /// The range after it.
        right: RangeId,
    },
    /// In the right range: it serves nothing from here on, unless it thaws.
    Freeze {
        /// The range before it.
        left: RangeId,
        /// The epoch of that range.
        epoch: u64,
    },
    /// In the left range: it takes over the keys.
    Commit {
        /// The range that ends.
        right: RangeId,
    },
    /// In the left range: the attempt is over.
    Abort,
    /// In the right range: it serves again.
    Thaw,
}

/// What the leaders of the system range may have handed out so far.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ceiling {
    /// The highest timestamp.
    pub timestamp: Timestamp,
    /// The range id after the highest one.
    pub next_range: RangeId,
}

/// What a user range knows about a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionUse {
    /// The session.
    pub session: Timestamp,
    /// The timestamp of its last recorded write.
    pub last_active: Timestamp,
    /// The client has received the outcome of every write with a lower number.
    pub acknowledged_below: u64,
}

/// The changes of a write.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Written {
    /// The changes, by strictly rising keys.
    pub changes: Vec<Change>,
    /// How many existing keys are deleted, for the outcome.
    pub deleted: u64,
    /// Identifies the write, so that a retry gets the same outcome.
    pub record: Option<Record>,
}

/// A new version of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Change {
    /// The user key.
    pub key: Bytes,
    /// Its value; `None` deletes the key.
    pub value: Option<Bytes>,
    /// The TTL of the lease that begins with the value, if one does.
    pub ttl: Option<Ttl>,
}

impl Change {
    /// Returns a change that begins no lease.
    #[must_use]
    pub fn new(key: Bytes, value: Option<Bytes>) -> Self {
        Self { key, value, ttl: None }
    }
}

/// A condition that did not hold in the state directly before the entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConditionFailed {
    /// Identifies the write, so that a retry gets the same outcome.
    pub record: Record,
    /// The index of the first condition that did not hold, from 0.
    pub index: u32,
    /// The version of its key; [`Timestamp::ZERO`] if the key has no value.
    pub version: Timestamp,
    /// The value of its key.
    pub value: Option<Bytes>,
}

/// Identifies the session's write that an outcome belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Record {
    /// The session.
    pub session: Timestamp,
    /// The number of the write.
    pub number: u64,
    /// The client has received the outcome of every write with a lower number, so their records are deleted.
    pub acknowledged_below: u64,
    /// The fingerprint of the request. `None` for a write that was given up, and before [`ClusterVersion::SETTLES`].
    pub request: Option<Fingerprint>,
}

/// Distinguishes the requests of a session. A client that uses one number for two different requests has a bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Fingerprint(pub u32);

impl Body {
    /// Returns whether this is a split or a step of a merge. Nothing is proposed after one until it is applied.
    #[must_use]
    pub fn is_reshaping(&self) -> bool {
        matches!(self, Body::Split(_) | Body::Merge(_))
    }

    /// Returns whether its entry has a timestamp of its own. Otherwise it repeats that of the entry before it, so a leader can
    /// propose it at once, without the oracle.
    #[must_use]
    pub fn takes_timestamp(&self) -> bool {
        !matches!(self, Body::RowLocks(_))
    }

    /// Returns the changes that it makes or locks.
    pub(super) fn changes(&self) -> &[Change] {
        match self {
            Body::Written(written) | Body::Commit(written, _) => &written.changes,
            Body::Lock(lock) => &lock.changes,
            _ => &[],
        }
    }

    pub(super) fn changes_mut(&mut self) -> &mut [Change] {
        match self {
            Body::Written(written) | Body::Commit(written, _) => &mut written.changes,
            Body::Lock(lock) => &mut Arc::make_mut(lock).changes,
            _ => &mut [],
        }
    }

    pub(crate) fn has_ttls(&self) -> bool {
        self.changes().iter().any(|change| change.ttl.is_some())
    }
}

impl Effects {
    /// Returns whether they may follow an entry with this timestamp.
    pub(crate) fn may_follow(&self, previous: Timestamp) -> bool {
        if self.body.takes_timestamp() { self.timestamp > previous } else { self.timestamp == previous }
    }

    /// Returns the record of the session's write whose outcome these effects determine.
    #[must_use]
    pub fn record(&self) -> Option<&Record> {
        match &self.body {
            Body::Written(written) | Body::Commit(written, _) => written.record.as_ref(),
            Body::ConditionFailed(failed) => Some(&failed.record),
            Body::GivenUp(record) | Body::Conflict(Conflict { record, .. }) => Some(record),
            _ => None,
        }
    }

    /// Returns the outcome for the client, which is the same for every attempt. `None` if this is not a write, or if
    /// the write was given up.
    #[must_use]
    pub fn outcome(&self) -> Option<WriteOutcome> {
        let timestamp = self.timestamp;
        match &self.body {
            Body::Written(written) | Body::Commit(written, _) => {
                Some(WriteOutcome::Written { timestamp, deleted: written.deleted })
            }
            Body::Conflict(Conflict { index, version, key, .. }) => {
                Some(WriteOutcome::Conflict { timestamp, index: *index, key: key.clone(), version: *version })
            }
            Body::ConditionFailed(ConditionFailed { index, version, value, .. }) => {
                let (index, version, value) = (*index, *version, value.clone());
                Some(WriteOutcome::ConditionFailed { timestamp, index, version, value })
            }
            _ => None,
        }
    }
}
