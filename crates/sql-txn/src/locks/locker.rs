//! The locks of one session.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{replace, take};
use std::ops::Range;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use futures_util::future::{join_all, select};
use futures_util::lock::Mutex as AsyncMutex;
use sql_catalog::{IfLocked, RowMode, TableMode};
use sql_types::{Oid, Result};

use super::advisory::Counts;
use super::deadlock::deadlock;
use super::wait::{Blocked, Waiter};
use super::{Chore, RENEWALS, Release, renew};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Database, Held, LockRequest, Locked, OnLocked, Renewal, Takes, lock};

/// An attempt of a transaction has so many numbers for its locks, one for each mark.
const ATTEMPT_NUMBERS: u64 = 1 << 32;
/// The numbers from here on are for locks that are released one by one.
const FIRST_SINGLE: u64 = 1 << 63;

/// Multiplying by this lets all bits of a number affect its upper half.
const SPREAD: u64 = 0x9e37_79b9_7f4a_7c15;

/// The locks of one session. Clones share them.
#[derive(Clone)]
pub struct Locker(pub(super) Arc<Inner>);

pub(super) struct Inner {
    pub database: Database,
    /// Its process id, followed by 32 bits that tell it from other sessions that have had that.
    pub session: u64,
    state: Mutex<State>,
    /// A session waits for one thing at a time, as deadlock detection assumes.
    pub waiting: AsyncMutex<()>,
    /// Ends the session once it may have lost an advisory lock that outlasts its transactions.
    terminate: Box<dyn Fn() + Send + Sync>,
}

#[derive(Default)]
pub(super) struct State {
    pub held: BTreeMap<Bytes, Vec<Holding>>,
    /// The [weight] of the row locks among those.
    rows: usize,
    /// The shared locks of the gateway that it uses, each with a number as if it were its own.
    pub uses: BTreeMap<Bytes, u64>,
    /// The modes of the table locks that it has asked for in its own name, which their keys do not tell.
    pub tables: Vec<TableLock>,
    /// The numbers of the locks that are known to be lost.
    pub lost: BTreeSet<u64>,
    due: Vec<Release>,
    attempts: u64,
    singles: u64,
    /// How many rounds in a row have failed to renew its locks.
    failures: u32,
    pub blocked: Option<Blocked>,
    pub counts: Counts,
}

pub(super) struct TableLock {
    number: u64,
    pub id: Oid,
    pub mode: TableMode,
    pub is_granted: bool,
}

/// What a lock is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    /// A row, or an advisory lock of a transaction. The commit tests it, and ends it.
    Row,
    /// A table. The commit does not test it, which would involve another range.
    Table,
    /// An advisory lock of the session, which each commit tests.
    Session,
}

#[derive(Clone, Copy)]
pub(crate) struct Holding {
    pub number: u64,
    pub mode: RowMode,
    pub kind: Kind,
    /// `None` while the store has not answered. It may then have the lock, or a place in the queue.
    pub grant: Option<u64>,
    /// When the key got the value that it had when it was locked, if it had one.
    pub written: Option<u64>,
    /// Whether a round of renewals has seen it. Most locks end before they need one.
    is_old: bool,
}

/// What a session wants to lock.
#[derive(Clone, Copy)]
pub(crate) struct Wish {
    pub number: u64,
    pub kind: Kind,
    pub mode: RowMode,
    pub if_locked: IfLocked,
    pub takes: Takes,
    pub most: usize,
    pub since: u64,
    pub is_fair: bool,
}

impl Wish {
    /// Returns the wish to wait for all keys, without their values.
    pub fn new(number: u64, kind: Kind, mode: RowMode) -> Self {
        let (if_locked, takes, is_fair) = (IfLocked::Wait, Takes::All, kind != Kind::Row);
        Self { number, kind, mode, if_locked, takes, most: usize::MAX, since: u64::MAX, is_fair }
    }

    pub(super) fn request(&self, session: u64, keys: &[Bytes], on_locked: OnLocked) -> LockRequest {
        let Self { number, kind, mode, takes, most, since, is_fair, .. } = *self;
        let (keys, is_durable) =
            (keys.iter().map(|key| (key.clone(), mode)).collect(), kind == Kind::Session);
        LockRequest { session, number, keys, on_locked, takes, most, since, is_fair, is_durable }
    }

    pub(super) fn holding(&self, grant: Option<u64>, written: Option<u64>) -> Holding {
        Holding { number: self.number, mode: self.mode, kind: self.kind, grant, written, is_old: false }
    }
}

/// A lock that a write has had to queue for. It is released when this is dropped.
pub(crate) struct Turn {
    locker: Locker,
    pub number: u64,
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.locker.release(self.number..self.number + 1);
    }
}

/// Returns how many locks one on a key counts as. All must fit into the conditions of one write.
fn weight(key: &[u8]) -> usize {
    1 + key.len() / 256
}

impl State {
    pub fn add(&mut self, key: &[u8], holding: Holding) {
        if !self.held.contains_key(key) {
            // A key may be a slice of a large response, which it would keep in memory.
            self.held.insert(Bytes::copy_from_slice(key), Vec::new());
        }
        let Some(all) = self.held.get_mut(key) else { return };
        if !all
            .iter()
            .any(|own| (own.number, own.mode, own.grant) == (holding.number, holding.mode, holding.grant))
        {
            self.rows += usize::from(holding.kind == Kind::Row) * weight(key);
            all.push(holding);
        }
    }

    /// Removes locks, and returns their keys.
    fn remove(&mut self, is_meant: impl Fn(&Holding) -> bool) -> Vec<Bytes> {
        let mut keys = Vec::new();
        self.held.retain(|key, all| {
            let before = all.len();
            self.rows -= all.extract_if(.., |own| is_meant(own)).filter(|own| own.kind == Kind::Row).count()
                * weight(key);
            keys.extend((all.len() < before).then(|| key.clone()));
            !all.is_empty()
        });
        keys
    }

    /// Notes that the store has answered for a key, and keeps no place for it.
    fn answered(&mut self, key: &[u8], wish: &Wish) {
        let Some(all) = self.held.get_mut(key) else { return };
        let asked =
            all.extract_if(.., |own| (own.number, own.mode, own.grant) == (wish.number, wish.mode, None));
        self.rows -= asked.filter(|own| own.kind == Kind::Row).count() * weight(key);
        if all.is_empty() {
            self.held.remove(key);
        }
    }

    fn granted(&self) -> impl Iterator<Item = (&Bytes, &Holding, u64)> {
        self.held.iter().flat_map(|(key, all)| all.iter().filter_map(move |own| Some((key, own, own.grant?))))
    }
}

impl Locker {
    /// Returns the locker of a new session.
    pub fn new(database: &Database, process_id: u32, terminate: impl Fn() + Send + Sync + 'static) -> Self {
        let session =
            u64::from(process_id.max(1)) << 32 | database.unique_number().wrapping_mul(SPREAD) >> 32;
        let (state, waiting) = Default::default();
        let inner = Arc::new(Inner {
            database: database.clone(),
            session,
            state,
            waiting,
            terminate: Box::new(terminate),
        });
        lock(&database.locks().lockers).insert(session, Arc::downgrade(&inner));
        Self(inner)
    }

    pub(crate) fn session(&self) -> u64 {
        self.0.session
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }

    /// Returns the numbers for the locks of an attempt. They are above those of all earlier ones.
    pub(crate) fn next_numbers(&self) -> Range<u64> {
        let mut state = self.state();
        state.attempts += 1;
        state.attempts * ATTEMPT_NUMBERS..(state.attempts + 1) * ATTEMPT_NUMBERS
    }

    pub(super) fn single_number(&self) -> u64 {
        let mut state = self.state();
        state.singles += 1;
        FIRST_SINGLE + state.singles
    }

    /// Returns how many row locks it has.
    pub(crate) fn row_count(&self) -> usize {
        self.state().rows
    }

    /// Returns whether it has a lock of its own with such a number.
    pub(crate) fn holds_any(&self, is_own: impl Fn(u64) -> bool) -> bool {
        self.state().granted().any(|(_, own, _)| is_own(own.number))
    }

    /// Returns a lock of a kind that it has on a key, in this mode or a stronger one.
    pub(crate) fn holding(&self, key: &[u8], kind: Kind, mode: RowMode) -> Option<Holding> {
        let is_enough = |own: &&Holding| {
            own.kind == kind && own.mode >= mode && own.grant.is_some() && own.number < FIRST_SINGLE
        };
        self.state().held.get(key)?.iter().find(is_enough).copied()
    }

    /// Locks the first keys, and at least one. Returns `None` if the wish is not to wait, and the first key is locked.
    pub(crate) async fn take(
        &self,
        keys: &[Bytes],
        mut wish: Wish,
        mut waiter: Waiter<'_>,
    ) -> Result<Option<Locked>> {
        let store = self.0.database.store();
        self.state().add(&keys[0], wish.holding(None, None));
        loop {
            let on_locked = match wish.if_locked {
                IfLocked::Wait => OnLocked::Wait(waiter.round()),
                // A gateway that only keeps a table's lock for later gives it up once a request is queued.
                IfLocked::Fail if wish.kind == Kind::Table => OnLocked::Wait(waiter.brief_round()),
                IfLocked::Fail => OnLocked::Stop,
                IfLocked::Skip => OnLocked::Skip,
            };
            let locked =
                match waiter.within_timeout(store.lock(wish.request(self.session(), keys, on_locked))).await?
                {
                    Ok(locked) => locked,
                    Err(_) if wish.if_locked != IfLocked::Wait => return Ok(None),
                    Err(owner) => {
                        waiter.await_owner(&owner).await?;
                        continue;
                    }
                };
            if !locked.rows.is_empty() {
                let mut state = self.state();
                for (key, row) in keys.iter().zip(&locked.rows).filter(|(_, row)| row.grant.is_some()) {
                    state.add(key, wish.holding(row.grant, row.written));
                }
                state.answered(&keys[0], &wish);
                return Ok(Some(locked));
            }
            if wish.if_locked == IfLocked::Fail && locked.blockers.iter().any(|session| session >> 32 != 0) {
                return Ok(None);
            }
            if locked.is_deadlock {
                return Err(deadlock([self.session()].into_iter().chain(locked.blockers)));
            }
            let blocked = Blocked {
                key: Some(keys[0].clone()),
                sessions: locked.blockers,
                is_only_behind: locked.is_only_behind,
            };
            wish.is_fair &= !waiter.go_on(blocked, locked.moment.timestamp).await?;
        }
    }

    /// Notes that it asks for a table, or has got it.
    pub(crate) fn note_table(&self, number: u64, id: Oid, mode: TableMode, is_granted: bool) {
        let tables = &mut self.state().tables;
        tables.pop_if(|last| !last.is_granted);
        tables.push(TableLock { number, id, mode, is_granted });
    }

    /// Queues for a key whose lock has stopped a write.
    pub(crate) async fn await_turn(&self, key: Bytes, mode: RowMode, waiter: Waiter<'_>) -> Result<Turn> {
        self.settle().await;
        let turn = Turn { locker: self.clone(), number: self.single_number() };
        self.take(&[key], Wish::new(turn.number, Kind::Row, mode), waiter).await.map(|_| turn)
    }

    /// Returns the conditions that the row locks for which `is_own` holds, and those of the session, have not been lost.
    pub(crate) fn conditions(&self, is_own: impl Fn(u64) -> bool) -> Vec<Condition> {
        let state = self.state();
        let tested = state.granted().filter(|(_, own, _)| match own.kind {
            Kind::Row => is_own(own.number),
            Kind::Table => false,
            Kind::Session => !planted(Mutant::CommitIgnoresSessionLocks),
        });
        let held = |own: &Holding, grant| Held { grant, mode: own.mode, stays: own.kind == Kind::Session };
        tested.map(|(key, own, grant)| Condition::Held(key.clone(), held(own, grant))).collect()
    }

    /// Returns how many conditions a commit may need for its locks, and the bytes of their keys.
    pub(crate) fn volume(&self) -> (usize, usize) {
        let state = self.state();
        let tested = state.granted().filter(|(_, own, _)| own.kind != Kind::Table);
        tested.fold((0, 0), |(count, bytes), (key, ..)| (count + 1, bytes + key.len()))
    }

    /// Forgets the row locks that a commit has ended.
    pub(crate) fn committed(&self, is_own: impl Fn(u64) -> bool) {
        self.state().remove(|own| own.kind == Kind::Row && own.grant.is_some() && is_own(own.number));
    }

    /// Gives up the locks with these numbers. Others can have them after [`Locker::settle`].
    pub(crate) fn release(&self, numbers: Range<u64>) {
        let mut state = self.state();
        let keys = state.remove(|own| numbers.contains(&own.number));
        let uses = Vec::from_iter(state.uses.extract_if(.., |_, number| numbers.contains(number)));
        state.tables.retain(|table| !numbers.contains(&table.number));
        state.lost.retain(|number| !numbers.contains(number));
        if !keys.is_empty() {
            state.due.push(Release { session: self.session(), numbers, keys });
        }
        drop(state);
        uses.iter().for_each(|(key, _)| self.0.database.locks().shared.leave(key, self.session()));
    }

    /// Returns whether [`Locker::settle`] has anything to do.
    #[must_use]
    pub fn has_releases(&self) -> bool {
        !self.state().due.is_empty()
    }

    /// Waits until the store has ended the locks that were given up. If it does not answer soon, they expire there.
    pub async fn settle(&self) {
        let (store, due) = (self.0.database.store(), take(&mut self.state().due));
        if !due.is_empty() {
            let sent = join_all(due.into_iter().map(|release| release.send(store)));
            select(pin!(sent), store.sleep(store.limits().silence)).await;
        }
    }

    /// Returns whether a lock with such a number is known to be lost.
    pub(crate) fn has_lost(&self, is_own: impl Fn(u64) -> bool) -> bool {
        self.state().lost.iter().any(|number| is_own(*number)) && !planted(Mutant::LostLockIsForgiven)
    }

    /// Asks the store about the locks that pass a test, and notes those that are lost.
    pub(crate) async fn renew(&self, is_meant: impl Fn(&Holding) -> bool) -> Result<()> {
        let meant = |state: &State| {
            Vec::from_iter(
                state
                    .granted()
                    .filter(|(_, own, _)| is_meant(own))
                    .map(|(key, _, grant)| (key.clone(), grant)),
            )
        };
        let locks = meant(&self.state());
        let renewals = renew(self.0.database.store(), &locks).await?;
        let mut state = self.state();
        let mut ends_session = false;
        for ((key, grant), _) in locks.iter().zip(renewals).filter(|(_, renewal)| *renewal == Renewal::Lost) {
            // It may have been released meanwhile.
            if let Some(own) =
                state.held.get(key).into_iter().flatten().find(|own| own.grant == Some(*grant)).copied()
            {
                state.lost.insert(own.number);
                ends_session |= own.kind == Kind::Session;
            }
        }
        drop(state);
        if ends_session {
            (self.0.terminate)();
        }
        Ok(())
    }

    /// Does a round of renewals.
    pub(super) async fn keep_alive(self) {
        let mut is_due = false;
        self.state().held.values_mut().flatten().for_each(|own| is_due |= replace(&mut own.is_old, true));
        let store = self.0.database.store();
        // A call that hangs must not keep the session from learning that its locks may have expired.
        let timeout = store.limits().silence / RENEWALS;
        let is_renewed =
            !is_due || super::wait::within(store, timeout, self.renew(|_| true)).await == Some(Ok(()));
        let mut state = self.state();
        state.failures = if is_renewed { 0 } else { state.failures + 1 };
        let may_have_expired =
            state.failures >= RENEWALS && state.granted().any(|(_, own, _)| own.kind == Kind::Session);
        drop(state);
        if may_have_expired {
            (self.0.terminate)();
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        let (locks, state) = (self.database.locks(), take(&mut *lock(&self.state)));
        lock(&locks.lockers).remove(&self.session);
        let all =
            Release { session: self.session, numbers: 0..u64::MAX, keys: state.held.into_keys().collect() };
        for release in state.due.into_iter().chain([all]).filter(|release| !release.keys.is_empty()) {
            locks.later(Chore::Release(release));
        }
    }
}
