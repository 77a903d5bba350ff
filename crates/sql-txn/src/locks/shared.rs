//! The weak table locks that a gateway holds for all its sessions, so that statements need not ask the store for them.
//!
//! The gateway asks often whether somebody waits for one. It then gives each present user a lock of its own, and releases
//! the shared one. New users queue behind the waiter.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{join_all, try_join_all};
use sql_catalog::RowMode;
use sql_types::Result;

use super::locker::Inner;
use super::{Channel, Chore, Kind, Locker, Release, Waiter, Wish, channel, renew};
use crate::mutant::{Mutant, planted};
use crate::{Database, OnLocked, Renewal, lock};

/// How many rounds there are in one [`Limits::silence`](crate::Limits::silence).
const ROUNDS: u32 = 50;
/// A lock that nobody has used for so many rounds is released.
const IDLE_ROUNDS: u32 = 10;

pub(super) struct SharedLocks {
    by_key: Mutex<BTreeMap<Bytes, Shared>>,
    /// Tells the rounds that there is a first lock.
    alarm: Channel<()>,
}

struct Shared {
    number: u64,
    /// `None` while it is asked for.
    grant: Option<u64>,
    /// The sessions that use it, each with the number of that use.
    users: BTreeMap<u64, (Weak<Inner>, u64)>,
    /// Whether it takes no more users.
    is_closed: bool,
    /// A version of the catalog that was cached before the store last vouched for it.
    version: u64,
    idle_rounds: u32,
}

impl Default for SharedLocks {
    fn default() -> Self {
        Self { by_key: Mutex::default(), alarm: channel() }
    }
}

impl SharedLocks {
    pub fn leave(&self, key: &[u8], session: u64) {
        if let Some(shared) = lock(&self.by_key).get_mut(key) {
            shared.users.remove(&session);
        }
    }
}

/// Returns the session in whose name a gateway holds locks. No client has its process id.
fn own_session(database: &Database) -> u64 {
    (database.gateway() ^ database.gateway() >> 32) & u64::from(u32::MAX)
}

fn release(database: &Database, key: &Bytes, number: u64) -> Release {
    Release { session: own_session(database), numbers: number..number + 1, keys: vec![key.clone()] }
}

impl Locker {
    /// Returns whether it has a weak table lock, of its own or shared.
    pub(crate) fn uses(&self, key: &[u8]) -> bool {
        let is_shared = self.state().uses.contains_key(key);
        is_shared || self.holding(key, Kind::Table, RowMode::Share).is_some()
    }

    /// Begins to use the gateway's lock, if it has one. Returns the version at which that was last vouched for.
    pub(crate) fn join(&self, key: &Bytes, number: u64) -> Option<u64> {
        let mut all = lock(&self.0.database.locks().shared.by_key);
        let shared = all.get_mut(key).filter(|shared| shared.grant.is_some() && !shared.is_closed)?;
        shared.users.insert(self.session(), (Arc::downgrade(&self.0), number));
        shared.idle_rounds = 0;
        self.state().uses.insert(key.clone(), number);
        Some(shared.version)
    }

    /// Takes a weak table lock: for the whole gateway, or else for this session, which then queues. Afterwards the cached
    /// catalog has the changes of all who held the table before.
    pub(crate) async fn share(&self, key: &Bytes, number: u64, waiter: Waiter<'_>) -> Result<u64> {
        let (database, version) = (&self.0.database, self.0.database.latest_catalog().version());
        let SharedLocks { by_key, alarm } = &database.locks().shared;
        let own = {
            let mut all = lock(by_key);
            if all.is_empty() {
                let _ = alarm.0.unbounded_send(());
            }
            let number = database.unique_number() & u64::MAX >> 1;
            let new = Shared {
                number,
                grant: None,
                users: BTreeMap::new(),
                is_closed: false,
                version,
                idle_rounds: 0,
            };
            Some(all.entry(key.clone()).or_insert(new))
                .filter(|shared| !shared.is_closed)
                .map(|shared| shared.number)
        };
        let keys = std::slice::from_ref(key);
        if let Some(own) = own
            && let request = Wish::new(own, Kind::Table, RowMode::Share).request(
                own_session(database),
                keys,
                OnLocked::Stop,
            )
            && let Ok(locked) = database.store().lock(request).await?
            && let Some(grant) = locked.rows.first().and_then(|row| row.grant)
        {
            database.catalogs().catch_up_with(locked.moment).await?;
            match lock(by_key).get_mut(key).filter(|shared| shared.number == own) {
                Some(shared) => drop(shared.grant.get_or_insert(grant)),
                None => database.locks().later(Chore::Release(release(database, key, own))),
            }
            if let Some(version) = self.join(key, number) {
                return Ok(version);
            }
        }
        if let Some(locked) = self.take(keys, Wish::new(number, Kind::Table, RowMode::Share), waiter).await? {
            database.catalogs().catch_up_with(locked.moment).await?;
        }
        Ok(version)
    }

    /// Asks the store about the shared locks that it uses, and notes those that are lost.
    pub(crate) async fn renew_shared(&self) -> Result<()> {
        let used = Vec::from_iter(self.state().uses.keys().cloned());
        renew_some(&self.0.database, |key| used.contains(key)).await
    }

    /// Replaces its use of a shared lock, which the gateway still holds, by a lock of its own.
    async fn take_over(self, key: &Bytes, number: u64) -> Result<()> {
        let (database, wish) =
            (&self.0.database, Wish { is_fair: false, ..Wish::new(number, Kind::Table, RowMode::Share) });
        let request = wish.request(self.session(), std::slice::from_ref(key), OnLocked::Stop);
        let grant = database.store().lock(request).await?.ok().and_then(|locked| locked.rows.first()?.grant);
        let mut state = self.state();
        if state.uses.get(key) == Some(&number) {
            state.uses.remove(key);
            state.add(key, wish.holding(grant, None));
            state.lost.extend(grant.is_none().then_some(number));
        } else if !state.held.get(key).is_some_and(|all| all.iter().any(|own| own.number == number)) {
            let (session, numbers, keys) = (self.session(), number..number + 1, vec![key.clone()]);
            database.locks().later(Chore::Release(Release { session, numbers, keys }));
        }
        Ok(())
    }
}

impl Database {
    /// Releases the gateway's lock on a key, if it has one.
    pub(crate) async fn hand_back(&self, key: &Bytes) -> Result<()> {
        let by_key = &self.locks().shared.by_key;
        let close = |shared: &mut Shared| {
            shared.is_closed = true;
            (shared.number, shared.grant, Vec::from_iter(shared.users.values().cloned()))
        };
        let Some((number, grant, users)) = lock(by_key).get_mut(key).map(close) else { return Ok(()) };
        let users = users.into_iter().filter(|_| !planted(Mutant::SharedLockEndsUnderUsers));
        let users =
            Vec::from_iter(users.filter_map(|(user, number)| Some((Locker(user.upgrade()?), number))));
        if let Some(grant) = grant.filter(|_| !users.is_empty()) {
            try_join_all(Vec::from_iter(
                users.iter().map(|(user, number)| user.clone().take_over(key, *number)),
            ))
            .await?;
            // Their new locks only go on from the shared one if that has lasted until now.
            if renew(self.store(), &[(key.clone(), grant)]).await? == [Renewal::Lost]
                && lock(by_key).get(key).is_some_and(|shared| shared.number == number)
            {
                users.iter().for_each(|(user, number)| user.lose(key, *number));
            }
        }
        lock(by_key).retain(|_, shared| shared.number != number);
        release(self, key, number).send(self.store()).await
    }
}

impl Locker {
    /// Notes that a shared lock is lost, unless the session is done with it.
    fn lose(&self, key: &Bytes, number: u64) {
        let mut state = self.state();
        let is_own = state.held.get(key).is_some_and(|all| all.iter().any(|own| own.number == number));
        if is_own || state.uses.get(key) == Some(&number) {
            state.lost.insert(number);
        }
    }
}

/// Renews some of the shared locks. Those that are wanted or lost take no more users.
async fn renew_some(database: &Database, is_meant: impl Fn(&Bytes) -> bool) -> Result<()> {
    let (by_key, version) = (&database.locks().shared.by_key, database.latest_catalog().version());
    let meant = |all: &BTreeMap<Bytes, Shared>| {
        Vec::from_iter(
            all.iter()
                .filter(|(key, _)| is_meant(key))
                .filter_map(|(key, of)| Some((key.clone(), of.grant?))),
        )
    };
    let locks = meant(&lock(by_key));
    for ((key, grant), renewal) in locks.iter().zip(renew(database.store(), &locks).await?) {
        let mut all = lock(by_key);
        let Some(shared) = all.get_mut(key).filter(|shared| shared.grant == Some(*grant)) else { continue };
        shared.is_closed |= renewal != Renewal::Held;
        if renewal != Renewal::Lost {
            shared.version = shared.version.max(version);
            continue;
        }
        let users = Vec::from_iter(shared.users.values().cloned());
        drop(all);
        for (user, number) in users {
            user.upgrade().into_iter().for_each(|user| Locker(user).lose(key, number));
        }
    }
    Ok(())
}

pub(super) async fn watch(database: &Database) {
    let SharedLocks { by_key, alarm } = &database.locks().shared;
    let mut alarms = alarm.1.lock().await;
    while alarms.next().await.is_some() {
        while !lock(by_key).is_empty() {
            database.store().sleep(database.limits().silence / ROUNDS).await;
            // The next round repeats what fails.
            let _ = renew_some(database, |_| true).await;
            let mut ending = Vec::new();
            for (key, shared) in lock(by_key).iter_mut() {
                shared.idle_rounds = if shared.users.is_empty() { shared.idle_rounds + 1 } else { 0 };
                ending.extend((shared.is_closed || shared.idle_rounds > IDLE_ROUNDS).then(|| key.clone()));
            }
            join_all(Vec::from_iter(ending.iter().map(|key| database.hand_back(key)))).await;
        }
    }
}
