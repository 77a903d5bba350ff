//! Keeps the snapshots that are in use from getting too old.
//!
//! A gateway has at most one hold, for its oldest snapshot, because a cluster allows only a hundred. A hold stops garbage
//! collection everywhere, so a snapshot is given up at a certain age, and when the disks are full.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::keys;
use sql_types::{Result, SqlState};

use super::Database;
use crate::mutant::{Mutant, planted};
use crate::{Condition, Write, lock};

/// A round lasts for [`Limits::silence`](crate::Limits::silence). Most snapshots are done with before this many rounds,
/// which are far less than the shortest retention.
const DUE_ROUNDS: u32 = 3;
/// How many rounds a hold lasts.
const HOLD_ROUNDS: u32 = 12;
/// After how many rounds it is replaced.
const RENEWAL_ROUNDS: u32 = 4;

#[derive(Default)]
pub(super) struct Snapshots {
    /// By their timestamps.
    used: Mutex<BTreeMap<u64, Use>>,
    hold: AsyncMutex<Option<Hold>>,
}

impl Snapshots {
    /// Returns the oldest snapshot that is still kept, if any of those needs a hold by now.
    fn to_hold(&self) -> Option<u64> {
        let all = lock(&self.used);
        let mut kept = all.iter().filter(|(_, used)| !used.is_given_up);
        let (oldest, _) = kept.clone().next()?;
        kept.any(|(_, used)| used.rounds >= DUE_ROUNDS).then_some(*oldest)
    }
}

#[derive(Default)]
struct Use {
    users: usize,
    rounds: u32,
    is_given_up: bool,
}

struct Hold {
    id: u64,
    timestamp: u64,
    rounds: u32,
}

/// A timestamp that the gateway tries to keep readable until this is dropped.
pub struct Snapshot {
    database: Database,
    timestamp: u64,
}

impl Snapshot {
    /// Returns the timestamp.
    #[must_use]
    pub fn timestamp(&self) -> u64 {
        self.timestamp
    }

    /// Returns whether the gateway has stopped keeping it.
    pub(crate) fn is_given_up(&self) -> bool {
        lock(&self.database.0.snapshots.used).get(&self.timestamp).is_some_and(|used| used.is_given_up)
    }
}

impl Drop for Snapshot {
    fn drop(&mut self) {
        let mut all = lock(&self.database.0.snapshots.used);
        let Some(used) = all.get_mut(&self.timestamp) else { return };
        used.users -= 1;
        if used.users == 0 {
            all.remove(&self.timestamp);
        }
    }
}

impl Database {
    /// Notes that a fresh timestamp is in use.
    pub(crate) fn snapshot(&self, timestamp: u64) -> Snapshot {
        let mut all = lock(&self.0.snapshots.used);
        let used = all.entry(timestamp).or_default();
        // While nobody writes, new transactions get the timestamp of an old one, and have a right to their own time.
        *used = Use { users: used.users + 1, rounds: used.rounds.min(DUE_ROUNDS), is_given_up: false };
        Snapshot { database: self.clone(), timestamp }
    }

    /// Notes that a timestamp is in use which may be old already, and holds it at once.
    pub async fn old_snapshot(&self, timestamp: u64) -> Result<Snapshot> {
        let snapshot = self.snapshot(timestamp);
        lock(&self.0.snapshots.used).entry(timestamp).and_modify(|used| used.rounds = DUE_ROUNDS);
        self.renew_hold(0).await.map(|()| snapshot)
    }

    /// Lets some rounds pass for the hold, and replaces it if it is getting old or is not for the oldest snapshot.
    async fn renew_hold(&self, rounds: u32) -> Result<()> {
        let (store, Snapshots { used, hold }) = (self.store(), &self.0.snapshots);
        let mut hold = hold.lock().await;
        hold.iter_mut().for_each(|hold| hold.rounds = hold.rounds.saturating_add(rounds));
        let new = loop {
            let Some(timestamp) = self.0.snapshots.to_hold() else { break None };
            if hold.as_ref().is_some_and(|hold| hold.timestamp <= timestamp && hold.rounds < RENEWAL_ROUNDS) {
                return Ok(());
            }
            if self.are_disks_full().await {
                lock(used).values_mut().for_each(|used| used.is_given_up |= used.rounds >= DUE_ROUNDS);
                break None;
            }
            if let Some(old) = hold.take_if(|_| planted(Mutant::HoldIsReleasedFirst)) {
                store.release_hold(old.id).await?;
            }
            match store.hold(timestamp, self.limits().silence * HOLD_ROUNDS).await {
                Err(error) if error.state.is_conflict() => {
                    lock(used).entry(timestamp).and_modify(|used| used.is_given_up = true);
                }
                id => break Some(Hold { id: id?, timestamp, rounds: 0 }),
            }
        };
        match std::mem::replace(&mut *hold, new) {
            Some(old) => store.release_hold(old.id).await,
            None => Ok(()),
        }
    }

    /// Asks with a write whose conditions cannot both hold.
    async fn are_disks_full(&self) -> bool {
        let key = Bytes::from_static(keys::OWNERS);
        let conditions = vec![Condition::Exists(key.clone()), Condition::Is(key.clone(), None)];
        let write = Write { conditions, changes: vec![(key, Some(Bytes::new()))], ..Write::default() };
        self.store().write(write).await.is_err_and(|error| error.state == SqlState::DISK_FULL)
    }
}

pub(super) async fn watch(database: &Database) {
    loop {
        let limits = database.limits();
        database.store().sleep(limits.silence).await;
        for used in lock(&database.0.snapshots.used).values_mut() {
            used.rounds = used.rounds.saturating_add(1);
            let age = limits.silence.checked_mul(used.rounds - 1).unwrap_or(Duration::MAX);
            used.is_given_up |= age >= limits.snapshot_age;
        }
        // The next round tries again, long before the hold ends.
        let _ = database.renew_hold(1).await;
    }
}
