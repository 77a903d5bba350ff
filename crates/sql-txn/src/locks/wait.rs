//! Waiting for a lock. The store answers after each *round* with who is in the way, and keeps the place in the queue.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, select};
use futures_util::lock::MutexGuard;
use sql_spill::Workspace;
use sql_types::{Result, error};

use super::Locker;
use super::deadlock::{Detector, Verdict};
use crate::{Owner, Store};

/// The first round, the rounds while a deadlock is suspected, and the longest round, as fractions of
/// [`Limits::silence`](crate::Limits::silence).
const ROUNDS: (u32, u32, u32) = (50, 100, 10);
/// The first pause between two reads of the record of a staged commit, likewise.
const FIRST_PAUSE: u32 = 1_000;
/// After this fraction, a wait is published even if its own `deadlock_timeout` is longer.
const PUBLISHED: u32 = 5;

/// How long a session waits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timeouts {
    /// `lock_timeout`.
    pub lock: Option<Duration>,
    /// `deadlock_timeout`.
    pub deadlock: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self { lock: None, deadlock: Duration::from_secs(1) }
    }
}

/// Who a session waits for.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Blocked {
    /// The key, unless it waits for a staged commit.
    pub key: Option<Bytes>,
    pub sessions: Vec<u64>,
    pub is_only_behind: bool,
}

/// One wait of a session.
pub(crate) struct Waiter<'a> {
    locker: &'a Locker,
    workspace: &'a Workspace,
    timeouts: Timeouts,
    /// The length of the last round, and of all that have ended.
    round: Duration,
    waited: Duration,
    /// It is there once the first round has ended.
    begun: Option<Box<Begun<'a>>>,
}

struct Begun<'a> {
    _turn: MutexGuard<'a, ()>,
    lock_timeout: Option<BoxFuture<'a, ()>>,
    detector: Detector,
}

impl<'a> Waiter<'a> {
    pub fn new(locker: &'a Locker, workspace: &'a Workspace, timeouts: Timeouts) -> Self {
        Self { locker, workspace, timeouts, round: Duration::ZERO, waited: Duration::ZERO, begun: None }
    }

    fn store(&self) -> &'a dyn Store {
        self.locker.0.database.store()
    }

    /// Returns how long the next round is to last.
    pub(super) fn round(&mut self) -> Duration {
        let silence = self.store().limits().silence;
        let (first, suspicious, longest) = (silence / ROUNDS.0, silence / ROUNDS.1, silence / ROUNDS.2);
        self.round = match &self.begun {
            // The timeout only begins once the key is known to be locked.
            None if self.timeouts.lock.is_some_and(|timeout| timeout < 2 * first) => Duration::ZERO,
            None => first,
            Some(begun) if begun.detector.suspects() => suspicious,
            Some(_) if self.waited < self.timeouts.deadlock => {
                longest.min(self.timeouts.deadlock - self.waited)
            }
            Some(_) => longest,
        };
        self.round
    }

    /// The same for a request that only wants to know who is in the way.
    pub(super) fn brief_round(&mut self) -> Duration {
        self.round =
            if self.begun.is_some() { self.store().limits().silence / ROUNDS.1 } else { Duration::ZERO };
        self.round
    }

    /// Makes a call, or fails with `55P03` once `lock_timeout` has passed.
    pub(super) async fn within_timeout<T>(&mut self, call: impl Future<Output = Result<T>>) -> Result<T> {
        let Some(timeout) = self.begun.as_mut().and_then(|begun| begun.lock_timeout.as_mut()) else {
            return call.await;
        };
        match select(pin!(call), timeout).await {
            Either::Left((result, _)) => result,
            Either::Right(_) => Err(error!(LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")),
        }
    }

    /// Ends a round that has found the way blocked at a timestamp. Fails with `40P01` if the session has to end a deadlock.
    /// Returns whether it can end one by going ahead in the queue.
    pub(super) async fn go_on(&mut self, blocked: Blocked, timestamp: u64) -> Result<bool> {
        self.workspace.check_interrupt()?;
        self.waited += self.round;
        let (locker, store) = (self.locker, self.store());
        let begun = match &mut self.begun {
            Some(begun) => begun,
            None => self.begun.insert(Box::new(Begun {
                _turn: locker.0.waiting.lock().await,
                lock_timeout: self
                    .timeouts
                    .lock
                    .map(|timeout| store.sleep(timeout.saturating_sub(self.waited))),
                detector: Detector::new(locker),
            })),
        };
        locker.state().blocked = Some(blocked.clone());
        if self.waited < self.timeouts.deadlock.min(store.limits().silence / PUBLISHED) {
            return Ok(false);
        }
        let is_due = self.waited >= self.timeouts.deadlock;
        // After a failure of the store, the next round looks again.
        match begun.detector.look(&blocked, is_due.then_some(timestamp), self.waited).await {
            Ok(Verdict::Victim(error)) => Err(error),
            verdict => Ok(matches!(verdict, Ok(Verdict::Overtake))),
        }
    }

    /// Waits until a staged commit has been decided or aborted.
    pub async fn await_owner(&mut self, owner: &Owner) -> Result<()> {
        let (database, store) = (&self.locker.0.database, self.store());
        let mut pause = store.limits().silence / FIRST_PAUSE;
        loop {
            let read = async {
                store.sleep(pause).await;
                database.open_owner(owner).await
            };
            let Some(open) = self.within_timeout(read).await? else { return Ok(()) };
            (self.round, pause) = (pause, (pause * 2).min(store.limits().silence / ROUNDS.0));
            self.go_on(Blocked { key: None, sessions: vec![open.session], is_only_behind: false }, open.seen)
                .await?;
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        if self.begun.is_some() {
            self.locker.state().blocked = None;
        }
    }
}

/// Returns the result of some work, unless that takes longer than this.
pub(super) async fn within<T>(
    store: &dyn Store,
    timeout: Duration,
    work: impl Future<Output = T>,
) -> Option<T> {
    match select(pin!(work), store.sleep(timeout)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}
