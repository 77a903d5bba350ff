//! Staged commits: a transaction of any size stores its locks and changes as *intents*, and one ordinary write decides
//! it. `docs/internals/transactions.md` explains the protocol.
//!
//! ```text
//! open      a put with a TTL creates the record of the owner
//! stage     each range checks a page of keys, and logs their intents
//! decide    a write replaces the record, on the condition of its version
//! resolve   each range reads the record, and turns the intents into versions at its timestamp
//! ```

mod codec;
mod holders;
mod key_set;

pub use holders::{Holder, Holders};
pub use key_set::KeySet;

use bytes::Bytes;
use keys::{Bounds, Timestamp};

use super::effects::Change;
use super::request::Versioned;
use super::transaction::Access;
use crate::mutant::{Mutant, planted};

/// A transaction that stages its changes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LockOwner {
    /// The key of its record.
    pub record: Bytes,
    /// The version that the record has while the transaction is open.
    pub opened: Timestamp,
}

impl LockOwner {
    /// Returns a copy that does not keep the message in memory in which it arrived.
    pub(crate) fn detached(&self) -> Self {
        Self { record: Bytes::copy_from_slice(&self.record), opened: self.opened }
    }
}

/// What the record of an owner says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The owner does not commit at or below this timestamp.
    Open(Timestamp),
    /// It is committed.
    Committed {
        /// The version of its changes.
        at: Timestamp,
        /// The attempt whose changes count.
        attempt: u32,
    },
    /// At this timestamp it was aborted, or had no committed change left to resolve.
    Missing(Timestamp),
}

impl Verdict {
    /// Judges the owner that was `opened` by its record in the state at `read_at`.
    pub(crate) fn of(opened: Timestamp, read_at: Timestamp, record: Option<&Versioned>) -> Self {
        match record {
            _ if read_at < opened && !planted(Mutant::OldAnswerEndsOwner) => Self::Open(read_at),
            Some(record) if record.version == opened => Self::Open(read_at),
            Some(Versioned { value, version, .. }) if *version > opened => {
                // A value that names no attempt commits nothing, in every range alike.
                value.first_chunk().map_or(Self::Missing(read_at), |attempt| Self::Committed {
                    at: *version,
                    attempt: u32::from_be_bytes(*attempt),
                })
            }
            _ => Self::Missing(read_at),
        }
    }

    /// Returns a timestamp at which the owner had ended, unless it is open.
    pub(crate) fn ended_at(self) -> Option<Timestamp> {
        match self {
            Self::Open(_) => None,
            Self::Committed { at, .. } | Self::Missing(at) => Some(at),
        }
    }

    /// Returns whether a read at this timestamp may ignore the owner's intents. That the record is missing does not
    /// prove it: a replica that is behind may still have intents that were committed.
    pub(crate) fn allows_read_at(self, timestamp: Timestamp) -> bool {
        match self {
            Self::Open(through) => timestamp <= through,
            Self::Committed { at, .. } => timestamp < at,
            Self::Missing(_) => false,
        }
    }
}

/// The strength of a lock. These are the row modes of PostgreSQL, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Mode {
    /// Others may not delete the key.
    KeyShare,
    /// Others may not change the key.
    Share,
    /// The mode of a put.
    NoKeyUpdate,
    /// The mode of a delete.
    Update,
}

impl Mode {
    /// Returns whether two owners cannot have these modes on the same key.
    #[must_use]
    pub fn conflicts_with(self, other: Mode) -> bool {
        match self {
            Mode::KeyShare => other == Mode::Update,
            Mode::Share => other >= Mode::NoKeyUpdate,
            Mode::NoKeyUpdate => other >= Mode::Share,
            Mode::Update => true,
        }
    }
}

/// What an owner does with a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Intent {
    /// It only locks the key.
    Lock(Mode),
    /// It sets the key when it commits.
    Put(Bytes),
    /// It deletes the key when it commits.
    Delete,
}

impl Intent {
    /// Returns the lock that comes with it.
    #[must_use]
    pub fn mode(&self) -> Mode {
        match self {
            Intent::Lock(mode) => *mode,
            Intent::Put(_) => Mode::NoKeyUpdate,
            Intent::Delete => Mode::Update,
        }
    }

    /// Returns the value of a put.
    #[must_use]
    pub fn value(&self) -> Option<&Bytes> {
        if let Intent::Put(value) = self { Some(value) } else { None }
    }

    pub(crate) fn value_bytes(&self) -> usize {
        self.value().map_or(0, Bytes::len)
    }

    pub(crate) fn is_change(&self) -> bool {
        !matches!(self, Intent::Lock(_))
    }
}

/// What must be true of a key when it is locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Check {
    /// Nothing.
    None,
    /// It was neither set nor deleted after [`Stage::since`].
    Unchanged,
    /// It has a value.
    Exists,
    /// It has no value.
    Absent,
}

/// A key to lock.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StagedKey {
    /// The key.
    pub key: Bytes,
    /// Its check. The key is locked even if that fails.
    pub check: Check,
    /// Its intent.
    pub intent: Intent,
}

/// The request to take locks, on either keys or spans. A range takes some at the front.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stage {
    /// The transaction.
    pub owner: LockOwner,
    /// The SQL session whose [row locks](super::row_lock) are not in its way.
    pub session: Option<u64>,
    /// A higher attempt replaces the owner's intent on a key.
    pub attempt: u32,
    /// The timestamp at which the keys were read.
    pub since: Timestamp,
    /// Whether its puts may use a part of the disk reserve.
    pub frees_space: bool,
    /// The keys, in ascending order.
    pub keys: Vec<StagedKey>,
    /// The spans to lock in [`Mode::Share`], in ascending order and without overlaps.
    pub spans: Vec<Bounds>,
}

impl Stage {
    /// Returns the key whose range serves it.
    #[must_use]
    pub fn first_key(&self) -> &[u8] {
        let first =
            self.keys.first().map(|staged| &staged.key).or(self.spans.first().map(|span| &span.start));
        first.map_or(&[][..], |key| key)
    }

    /// Returns the length of its keys, values and bounds.
    pub(crate) fn content_bytes(&self) -> usize {
        let keys = self.keys.iter().map(|staged| staged.key.len() + staged.intent.value_bytes());
        keys.chain(self.spans.iter().map(|span| span.start.len() + span.end.len())).sum()
    }

    /// Returns about how many bytes it takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        self.owner.record.len()
            + self.content_bytes()
            + size_of_val(&self.keys[..])
            + size_of_val(&self.spans[..])
    }

    /// Returns its keys as the locks of two-phase commit see them.
    pub(crate) fn accesses(&self) -> impl Iterator<Item = Access> {
        let keys = self.keys.iter().map(|StagedKey { key, intent, .. }| intent.mode().access(key));
        keys.chain(self.spans.iter().map(|span| Access { keys: span.into(), is_exclusive: false }))
    }
}

/// The effects of a [`Stage`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Staged {
    /// The id of the [`Holder`], which the entry creates if necessary.
    pub holder: Timestamp,
    /// The transaction.
    pub owner: LockOwner,
    /// The attempt that the intents belong to.
    pub attempt: u32,
    /// The intents, by strictly rising keys.
    pub intents: Vec<NewIntent>,
    /// The spans that are locked.
    pub spans: Vec<Bounds>,
}

/// An intent that an entry stores.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewIntent {
    /// The key.
    pub key: Bytes,
    /// The intent.
    pub intent: Intent,
    /// Whether the check of the key has failed.
    pub has_conflict: bool,
    /// If it replaces an intent: the length of the value in that one, for the size of the range.
    pub replaces: Option<usize>,
}

/// The effects of resolving some intents of an owner that has ended. Its spans are released, too.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ResolvedIntents {
    /// The id of the [`Holder`].
    pub holder: Timestamp,
    /// The version of the changes.
    pub version: Timestamp,
    /// The intents that become versions, by strictly rising keys.
    pub changes: Vec<Change>,
    /// The keys of the other intents that are removed, each with the length of its value.
    pub discarded: Vec<(Bytes, usize)>,
    /// The new [extents](Holder::extents), if they change. Without any, the holder ends.
    pub left: Option<KeySet>,
}

/// Returns the lowest key after this one.
pub(crate) fn behind(key: &[u8]) -> Bytes {
    storage::table::behind(key).into()
}
