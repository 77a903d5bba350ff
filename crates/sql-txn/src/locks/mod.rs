//! The locks that a gateway holds in the store. `docs/internals/locks.md` explains them.
//!
//! ```text
//!   locker     the locks of one session: taking, testing and releasing them
//!   wait       waiting for a lock, with its timeout
//!   deadlock   finds cycles among the waits of all gateways
//!   shared     the weak table locks that the gateway holds for all its sessions
//!   advisory   the advisory locks that outlast transactions
//!   listing    what `pg_locks` shows
//! ```

mod advisory;
mod deadlock;
mod listing;
mod locker;
mod shared;
mod wait;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, Weak};

use bytes::Bytes;
use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use futures_util::StreamExt;
use futures_util::future::{join_all, join3};
use futures_util::lock::Mutex as AsyncMutex;
use sql_types::{Error, Result};

pub use listing::Listed;
pub use locker::Locker;
pub(crate) use locker::{Kind, Turn, Wish};
use shared::SharedLocks;
pub use wait::Timeouts;
pub(crate) use wait::Waiter;

use crate::{Condition, Database, Renewal, Store, Write, conflict, lock};

/// How often locks are renewed in one [`Limits::silence`](crate::Limits::silence). The store keeps them for two.
const RENEWALS: u32 = 3;
/// The most locks in one call to renew them.
const PAGE_LOCKS: usize = 1_000;

/// What the sessions of a gateway share.
pub(crate) struct Locks {
    lockers: Mutex<BTreeMap<u64, Weak<locker::Inner>>>,
    shared: SharedLocks,
    chores: Channel<Chore>,
}

type Channel<T> = (UnboundedSender<T>, AsyncMutex<UnboundedReceiver<T>>);

fn channel<T>() -> Channel<T> {
    let (sender, receiver) = unbounded();
    (sender, AsyncMutex::new(receiver))
}

impl Default for Locks {
    fn default() -> Self {
        Self { lockers: Mutex::default(), shared: SharedLocks::default(), chores: channel() }
    }
}

impl Locks {
    fn later(&self, chore: Chore) {
        // The receiver lives as long as the sender.
        let _ = self.chores.0.unbounded_send(chore);
    }
}

/// Tidying that nobody waits for. If it fails, the store ends the locks and the entries by itself.
enum Chore {
    Release(Release),
    /// Deleting the entry of a wait, which was written at this timestamp.
    Unpublish(Bytes, u64),
}

/// Locks that are to be released.
struct Release {
    session: u64,
    numbers: Range<u64>,
    /// Their keys, in ascending order.
    keys: Vec<Bytes>,
}

impl Release {
    /// Makes one call for each range.
    async fn send(self, store: &dyn Store) -> Result<()> {
        let mut keys = &self.keys[..];
        while let [first, rest @ ..] = keys {
            let resume = store.unlock(self.session, self.numbers.clone(), first.clone()).await?;
            keys = resume.map_or(&[], |resume| &rest[rest.partition_point(|key| *key < resume)..]);
        }
        Ok(())
    }
}

/// Renews locks, each given by its key and its grant.
async fn renew(store: &dyn Store, locks: &[(Bytes, u64)]) -> Result<Vec<Renewal>> {
    let (mut renewals, most) = (Vec::with_capacity(locks.len()), PAGE_LOCKS.min(store.limits().operations));
    while renewals.len() < locks.len() {
        let page = store.renew(locks[renewals.len()..].iter().take(most).cloned().collect()).await?;
        if page.is_empty() {
            return Err(Error::internal("the store has renewed no lock"));
        }
        renewals.extend(page);
    }
    Ok(renewals)
}

/// Returns the error `40001` for a transaction that has lost a lock.
pub(crate) fn lost() -> Error {
    conflict()
        .with_detail("The transaction has lost a lock, because a node has failed or could not be reached.")
}

pub(crate) async fn watch(database: &Database) {
    join3(do_chores(database), renew_all(database), shared::watch(database)).await;
}

async fn do_chores(database: &Database) {
    let (store, mut chores) = (database.store(), database.locks().chores.1.lock().await);
    let work = async |chore| match chore {
        Chore::Release(release) => drop(release.send(store).await),
        Chore::Unpublish(key, written) => {
            let is_same = Condition::Written(key.clone(), Some(written));
            drop(store.write(Write::freeing_space(vec![is_same], vec![(key, None)])).await);
        }
    };
    chores.by_ref().for_each_concurrent(None, work).await;
}

async fn renew_all(database: &Database) {
    loop {
        database.store().sleep(database.limits().silence / RENEWALS).await;
        let lockers = Vec::from_iter(lock(&database.locks().lockers).values().filter_map(Weak::upgrade));
        join_all(lockers.into_iter().map(|inner| Locker(inner).keep_alive())).await;
    }
}
