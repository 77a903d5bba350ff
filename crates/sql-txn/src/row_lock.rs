//! What the gateway asks of the store for row locks.

use std::time::Duration;

use bytes::Bytes;
use sql_catalog::RowMode;

use crate::{Moment, Owner};

/// The request to lock keys. The store takes some at the front, and waits only for the first.
#[derive(Clone, Debug)]
pub struct LockRequest {
    /// Who asks. The locks of one session never get in each other's way.
    pub session: u64,
    /// Groups the locks that are released together. The same number, key and mode give the same grant again.
    pub number: u64,
    /// The keys, in the order in which to lock them.
    pub keys: Vec<(Bytes, RowMode)>,
    /// What to do about the locks of others.
    pub on_locked: OnLocked,
    /// Which keys to lock.
    pub takes: Takes,
    /// It ends once so many keys are locked.
    pub most: usize,
    /// The response leaves out the values that were written at or before this timestamp.
    pub since: u64,
    /// Whether it also waits behind earlier requests.
    pub is_fair: bool,
    /// Whether no crash of a node may lose the locks.
    pub is_durable: bool,
}

/// What a request does about a key that another session has locked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OnLocked {
    /// It queues, and waits for about this long. A request that soon follows keeps the place.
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
    /// Those that have none. It waits for a key that is locked for its deletion.
    Absent,
    /// Those that have a value which is no later than [`LockRequest::since`].
    Unchanged,
}

/// The response to a [`LockRequest`].
#[derive(Clone, Debug)]
pub struct Locked {
    /// The results for the first keys.
    pub rows: Vec<LockedRow>,
    /// The sessions that are in the way of the next key, if that is why the request has ended there.
    pub blockers: Vec<u64>,
    /// Whether those are only ahead in the queue.
    pub is_only_behind: bool,
    /// Whether the only blocker that is named waits for the session's own lock on that key. A fair request then does not wait.
    pub is_deadlock: bool,
    /// A moment that shows the commits of all who held the keys before.
    pub moment: Moment,
}

/// What has become of one key.
#[derive(Clone, Debug, Default)]
pub struct LockedRow {
    /// The name of this holding of its lock, unless the key was passed over.
    pub grant: Option<u64>,
    /// The timestamp of the write that has set its value, if it has one.
    pub written: Option<u64>,
    /// That value, if it is later than [`LockRequest::since`] and the key was not skipped.
    pub value: Option<Bytes>,
}

/// What the store says about a lock that it is asked to renew.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Renewal {
    /// It is held.
    Held,
    /// It is held, and others wait for it.
    Wanted,
    /// It has ended.
    Lost,
}

/// A row lock that a write commits under.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Held {
    /// Its grant.
    pub grant: u64,
    /// Its mode.
    pub mode: RowMode,
    /// Whether it outlasts the write.
    pub stays: bool,
}

/// What is in the way of a write or a stage.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// The staged lock of an open transaction.
    Owner(Owner),
    /// Another session's lock on this key, which is needed in this mode.
    Row(Bytes, RowMode),
}
