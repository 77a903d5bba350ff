//! Row locks: the locks that SQL statements take one by one, and wait for. `docs/internals/locks.md` explains them.
//!
//! ```text
//! Lock    the leader grants keys in its memory, and returns their newest values
//! log     once a grant is a heartbeat old, and before a handover or a split, it is logged for the next leader
//! Held    a condition of the commit: the grant has not been lost. The commit then ends it
//! Unlock  ends grants without a commit. Those that nobody renews end by themselves
//! ```

mod codec;

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;

use super::intent::Mode;
use super::transaction::{Access, Keys};

/// Who takes row locks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Locker {
    /// The SQL session. Its locks never get in each other's way.
    pub session: u64,
    /// Groups the locks of the session that are released together.
    pub number: u64,
}

/// Names one uninterrupted holding of a lock. A lock that is lost and taken again has another one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Grant(pub u64);

/// What a request does about a key that others have locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IfLocked {
    /// It queues, and waits for at most this long. A request that soon follows keeps the place.
    Wait(Duration),
    /// It goes on with the next key.
    Skip,
    /// It ends there.
    Stop,
}

/// Which keys a request locks. It passes over the others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Takes {
    /// All of them.
    All,
    /// Those that have a value.
    Present,
    /// Those that have none. It waits for a key that is locked in [`Mode::Update`], which may be about to lose its value.
    Absent,
    /// Those that have a value which is no later than [`LockRows::since`].
    Unchanged,
}

/// What a leader says about a lock that it is asked to renew.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Renewal {
    /// It is held.
    Held,
    /// It is held, and others wait for it.
    Wanted,
    /// It has ended.
    Lost,
}

/// The request to take row locks. A range takes some of the keys at the front.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockRows {
    /// Who takes them.
    pub locker: Locker,
    /// The keys, in the order in which they are to be locked.
    pub keys: Vec<(Bytes, Mode)>,
    /// What to do about the locks of others.
    pub if_locked: IfLocked,
    /// It ends once so many keys are locked.
    pub most: usize,
    /// Which keys are locked.
    pub takes: Takes,
    /// Whether it also waits behind the earlier requests that it conflicts with, unless its session holds the key already.
    pub is_fair: bool,
    /// The response leaves out the values that were written at or before this timestamp.
    pub since: Timestamp,
    /// Whether the locks are logged before the response, so that no crash loses them.
    pub is_durable: bool,
}

impl LockRows {
    /// Returns the key whose range serves it.
    #[must_use]
    pub fn first_key(&self) -> &[u8] {
        self.keys.first().map_or(&[][..], |(key, _)| key)
    }

    /// Returns about how many bytes it takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        self.keys.iter().map(|(key, _)| key.len()).sum::<usize>() + size_of_val(&self.keys[..])
    }
}

impl Mode {
    /// Returns a lock in this mode as two-phase commit sees it.
    pub(crate) fn access(self, key: &Bytes) -> Access {
        Access { keys: Keys { start: key.clone(), end: None }, is_exclusive: self > Mode::Share }
    }
}

/// The response to [`LockRows`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LockedRows {
    /// A timestamp that can be read. It shows the commits of all who held the keys before.
    pub timestamp: Timestamp,
    /// The results for the first keys of the request.
    pub rows: Vec<LockedRow>,
    /// The sessions whose locks are in the way of the next key, if that is why the request has ended there.
    pub blockers: Vec<u64>,
    /// Whether those hold no such lock, and are only ahead in the queue.
    pub is_only_behind: bool,
    /// Whether the only blocker that is named waits for the session's own lock on that key. A fair request then does not wait.
    pub is_deadlock: bool,
}

/// What has become of one key.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LockedRow {
    /// Its lock, unless the key was passed over.
    pub grant: Option<Grant>,
    /// When its value was written, or [`Timestamp::ZERO`] if it has none.
    pub version: Timestamp,
    /// That value, if it is later than [`LockRows::since`] and the key was not skipped.
    pub value: Option<Bytes>,
}

/// The request to end the locks of a session in one range, and to leave its queues.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnlockRows {
    /// The session.
    pub session: u64,
    /// The [numbers](Locker::number) of the locks.
    pub numbers: Range<u64>,
    /// A key of the range.
    pub key: Bytes,
}

/// A row lock, as it is logged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RowLock {
    /// Its name.
    pub grant: Grant,
    /// The key.
    pub key: Bytes,
    /// Its holder.
    pub locker: Locker,
    /// Its mode.
    pub mode: Mode,
    /// The transaction that has last prepared a commit under it in this range. It ends if that commits.
    pub ends_with: Option<Timestamp>,
}

/// The effects of logging row locks, or their end. They change no version, so they take no timestamp of their own.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LoggedLocks {
    /// The locks that are new or have changed.
    pub held: Vec<RowLock>,
    /// Those that end.
    pub ended: Vec<Grant>,
}
