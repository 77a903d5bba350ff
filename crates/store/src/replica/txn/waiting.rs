//! Requests that wait for other transactions, by wound-wait: a younger one waits for an older one, and an older one has
//! a younger one aborted, so nobody waits in a circle. A request that has waited starts over, and gets a new timestamp.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use raft::Time;
use storage::engine::Engine;

use super::Transactions;
use crate::command::request::{Call, Request, RequestError, Write};
use crate::command::row_lock::Grant;
use crate::command::transaction::{Access, Keys, Message, Priority, TxnStep, merged};
use crate::mutant::{Mutant, planted};
use crate::range::Tick;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// How long a request waits in all, in election timeouts. That is enough for another range to replace its leader.
pub(super) const TIMEOUT_ELECTIONS: u32 = 3;
/// Waiters get one part in so many of the budget for requests. Those that they wait for need some of it, too.
const SHARE: usize = 4;

pub(super) const TIMED_OUT: RequestError = RequestError::Busy {
    what: "the request has waited too long for other transactions, or for a range that does not answer",
    delay_millis: SHORT_MILLIS,
};

/// What a request waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Obstacle {
    /// The lock of this transaction, until its removal is proposed.
    Lock(Timestamp),
    /// For a read: the same lock, until its removal is applied or the anchor has answered.
    Outcome(Timestamp),
    /// The claims of this transaction.
    Claim(Priority),
    /// The decision of this transaction, which is another attempt at the same write.
    Attempt(Timestamp),
    /// A read of the record of the owner with this number, which shows whether it is open at a timestamp.
    Verdict(u64, Timestamp),
    /// The next entry that resolves intents of the owner with this number.
    Resolution(u64),
    /// The row locks that are in the way of this place in a queue.
    Row(Grant),
    /// The next round, by which this node may have learned of a split.
    Round,
}

/// The waiting requests.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    by_obstacle: BTreeMap<Obstacle, Vec<Call>>,
    count: usize,
    bytes: usize,
}

impl Call {
    /// Returns when the request stops waiting.
    pub(super) fn deadline<L, E>(&mut self, context: &Context<'_, L, E>) -> Time {
        *self
            .until
            .get_or_insert(context.now.time + TIMEOUT_ELECTIONS * context.settings.raft.election_timeout)
    }

    pub(in crate::replica) fn priority(&self) -> Option<Priority> {
        match &self.request {
            Request::Write(write) => write.priority,
            Request::Claim { priority, .. } => Some(*priority),
            Request::Stage(stage) => Some(stage.priority(self.token)),
            Request::LockRows(_) => self.turn,
            Request::TxnStep(message) => match message.step {
                TxnStep::Prepare(priority, _) => Some(priority),
                _ => None,
            },
            _ => None,
        }
    }

    /// Tells the sender of a write that it waits for another transaction, unless that has been done.
    pub(super) fn report_blocked(&mut self, out: &mut Outbox) {
        if self.request.write().is_none() || std::mem::replace(&mut self.is_blocked, true) {
            return;
        }
        match &self.request {
            Request::TxnStep(_) if planted(Mutant::BlockedPartUnreported) => {}
            Request::TxnStep(part) => {
                let (from, to) = (part.to.clone(), part.from.clone());
                out.router.steps.push(Message {
                    transaction: part.transaction,
                    from,
                    to,
                    step: TxnStep::Blocked,
                });
            }
            _ => out.clients.blocked.push(self.token),
        }
    }

    /// Returns the transaction that it is a step of.
    pub(super) fn transaction(&self) -> Option<Timestamp> {
        if let Request::TxnStep(message) = &self.request { Some(message.transaction) } else { self.voted_in }
    }
}

impl Waiters {
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn priorities(&self) -> impl Iterator<Item = Priority> {
        self.by_obstacle.values().flatten().filter_map(Call::priority)
    }

    pub(super) fn calls_mut(&mut self) -> impl Iterator<Item = &mut Call> {
        self.by_obstacle.values_mut().flatten()
    }

    /// Routes the requests again whose obstacle is gone, the oldest first.
    pub(super) fn wake(&mut self, is_gone: impl Fn(Obstacle) -> bool, out: &mut Outbox) {
        out.router.returned.extend(self.take_all(is_gone));
    }

    /// Removes the requests whose obstacle is gone, the oldest first.
    pub(super) fn take_all(&mut self, is_gone: impl Fn(Obstacle) -> bool) -> Vec<Call> {
        let mut woken = Vec::new();
        for (_, mut calls) in self.by_obstacle.extract_if(.., |obstacle, _| is_gone(*obstacle)) {
            calls.sort_by_key(Call::priority);
            woken.append(&mut calls);
        }
        self.released(woken)
    }

    /// Removes some of the requests that wait for an obstacle.
    pub(super) fn take(&mut self, obstacle: Obstacle, is_meant: impl Fn(&Call) -> bool) -> Vec<Call> {
        let waiting = self.by_obstacle.remove(&obstacle).unwrap_or_default();
        let (calls, others): (Vec<_>, Vec<_>) = waiting.into_iter().partition(is_meant);
        if !others.is_empty() {
            self.by_obstacle.insert(obstacle, others);
        }
        self.released(calls)
    }

    pub(super) fn remove(&mut self, is_meant: impl Fn(&Call) -> bool) -> Vec<Call> {
        let mut removed = Vec::new();
        self.by_obstacle.retain(|_, calls| {
            removed.extend(calls.extract_if(.., |call| is_meant(call)));
            !calls.is_empty()
        });
        self.released(removed)
    }

    /// Frees the room of requests that no longer wait, and returns them.
    fn released(&mut self, calls: Vec<Call>) -> Vec<Call> {
        self.count -= calls.len();
        self.bytes -= calls.iter().map(|call| call.request.size()).sum::<usize>();
        calls
    }
}

impl Transactions {
    pub(super) fn wait<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        obstacle: Obstacle,
        mut call: Call,
        out: &mut Outbox,
    ) {
        if call.deadline(context) <= context.now.time {
            return self.give_up(&call, TIMED_OUT, out);
        }
        let bytes = call.request.size();
        if self.waiters.count * SHARE >= context.settings.waiting
            || bytes > 0 && self.waiters.bytes * SHARE >= context.settings.raft.uncommitted_bytes
        {
            let what = "too many requests are waiting for other transactions";
            return self.give_up(&call, RequestError::Busy { what, delay_millis: SHORT_MILLIS }, out);
        }
        out.transactions.waits += 1;
        self.waiters.count += 1;
        self.waiters.bytes += bytes;
        self.waiters.by_obstacle.entry(obstacle).or_default().push(call);
    }

    /// Refuses a request, and frees the keys that were reserved for it.
    pub(super) fn give_up(&mut self, call: &Call, error: RequestError, out: &mut Outbox) {
        if let Some(priority) = call.priority() {
            self.release(priority);
        }
        out.transactions.timeouts +=
            u64::from(error == TIMED_OUT && !matches!(call.request, Request::TxnStep(_)));
        out.refuse(call.token, error);
    }

    pub(super) fn tend_waiters(&mut self, now: Time, out: &mut Outbox) {
        for call in self.waiters.remove(|call| call.until <= Some(now)) {
            match call.request {
                // Its response names who is in the way.
                Request::LockRows(_) => out.router.returned.push(call),
                _ => self.give_up(&call, TIMED_OUT, out),
            }
        }
        self.waiters.wake(|obstacle| obstacle == Obstacle::Round, out);
        // Most waits are over before a round sees them, and then cost no message.
        self.waiters.calls_mut().for_each(|call| call.report_blocked(out));
    }
}

impl Replica {
    /// Returns a write, a stage, a claim or a request for row locks if no other transaction is in its way. Otherwise it waits.
    pub(in crate::replica) fn take_turn<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        mut call: Call,
        out: &mut Outbox,
    ) -> Option<Call> {
        let Some(leadership) = &mut self.leadership else { return Some(call) };
        let (Some(overlay), own) = (&leadership.overlay, &mut leadership.transactions) else {
            return Some(call);
        };
        if overlay.locks().is_empty() && own.claims.is_empty() && own.wanted.is_empty() {
            return Some(call);
        }
        let bounds = self.state.descriptor().bounds();
        let age = leadership.timestamps.granted().unwrap_or(overlay.timestamp().next());
        let accesses = match (&call.request, call.request.write()) {
            (_, Some(write)) => merged(write.accesses().filter_map(|access| access.within(&bounds))),
            (Request::Claim { access, .. }, _) => access.within(&bounds).into_iter().collect(),
            (Request::Stage(stage), _) if !planted(Mutant::StagePassesLocks) => {
                merged(stage.accesses().filter_map(|access| access.within(&bounds)))
            }
            (Request::LockRows(request), _) if !planted(Mutant::GrantPassesPrepared) => {
                let first = Vec::from_iter(request.keys.first().map(|(key, mode)| mode.access(key)));
                let prepared = first
                    .iter()
                    .find_map(|access| Some(overlay.locks().colliding(access).next()?.transaction));
                let Some(prepared) = prepared else {
                    call.turn.take().into_iter().for_each(|priority| own.release(priority));
                    return Some(call);
                };
                // Otherwise the parts of a steady stream of children would overlap for ever on the key of their parent.
                own.wanted.add(context, *call.turn.get_or_insert(Priority { age, id: call.token.0 }), &first);
                own.wait(context, Obstacle::Lock(prepared), call, out);
                return None;
            }
            _ => return Some(call),
        };
        let (priority, transaction) =
            (call.priority().unwrap_or(Priority { age, id: call.token.0 }), call.transaction());

        // A duplicate that has its lock must not wait for those who wait for that lock.
        let has_lock = transaction.is_some_and(|id| overlay.locks().get(id).is_some());
        let is_step = matches!(call.request, Request::TxnStep(_));
        let wanted = is_step.then(|| own.wanted.ahead_of(priority, &accesses)).flatten();
        // A stage takes real locks, so it needs no turn.
        let heeds_claims = !has_lock && !matches!(call.request, Request::Stage(_));
        // Whoever has claimed a key that the write has locked would only wait for the write in turn.
        let locked =
            BTreeSet::from_iter(call.request.write().into_iter().flat_map(Write::held).map(|(key, _)| key));
        let unlocked = accesses
            .iter()
            .filter(|access| access.keys.end.is_some() || !locked.contains(&access.keys.start));
        let mut obstacle =
            own.claims.ahead_of(priority, unlocked).max(wanted).filter(|_| heeds_claims).map(Obstacle::Claim);
        if obstacle.is_none() && !planted(Mutant::WriteIgnoresLocks) {
            let locks = accesses.iter().flat_map(|access| overlay.locks().colliding(access));
            for lock in locks.filter(|lock| Some(lock.transaction) != transaction) {
                obstacle = Some(Obstacle::Lock(lock.transaction));
                if (priority, transaction.unwrap_or(Timestamp::MAX)) < (lock.priority, lock.transaction) {
                    own.inquire(&self.state, lock, true, out);
                }
            }
        }
        let Some(obstacle) = obstacle else { return Some(call) };

        if let Request::Write(write) = &mut call.request {
            write.priority = Some(priority);
        }
        if matches!(call.request, Request::Claim { .. }) {
            own.claims.add(context, priority, &accesses);
        } else if matches!(obstacle, Obstacle::Lock(_)) {
            own.wanted.add(context, priority, &accesses);
        }
        own.wait(context, obstacle, call, out);
        None
    }

    /// Returns a request unless a lock may change its key. Otherwise it waits, without getting in anybody's way.
    pub(in crate::replica) fn wait_for_writers<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        key: &Bytes,
        out: &mut Outbox,
    ) -> Option<Call> {
        let access = Access { keys: Keys { start: key.clone(), end: None }, is_exclusive: false };
        let writer =
            self.overlay().and_then(|overlay| Some(overlay.locks().colliding(&access).next()?.transaction));
        let Some(writer) = writer.filter(|_| !planted(Mutant::KeepAliveIgnoresLocks)) else {
            return Some(call);
        };
        self.transactions()?.wait(context, Obstacle::Lock(writer), call, out);
        None
    }

    /// Returns those of the keys that an expiry may delete now. For the others, it takes its turn like a write: younger
    /// transactions lose their locks on them, and get no new ones.
    pub(in crate::replica) fn take_turn_to_expire<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        mut keys: Vec<Bytes>,
        out: &mut Outbox,
    ) -> Vec<Bytes> {
        let Some(leadership) = &mut self.leadership else { return keys };
        let (Some(overlay), own) = (&leadership.overlay, &mut leadership.transactions) else { return keys };
        let age = leadership.timestamps.granted().unwrap_or(overlay.timestamp().next());
        let priority = own.expiry.take().unwrap_or(Priority { age, id: 0 });
        own.release(priority);
        let mut locked = Vec::new();
        keys.retain(|key| {
            let access = Access { keys: Keys { start: key.clone(), end: None }, is_exclusive: true };
            let mut locks = overlay.locks().colliding(&access).peekable();
            if locks.peek().is_none() || planted(Mutant::ExpiryIgnoresLocks) {
                return true;
            }
            for lock in locks.filter(|lock| priority < lock.priority) {
                own.inquire(&self.state, lock, true, out);
            }
            locked.push(access);
            false
        });
        own.expiry = (!locked.is_empty()).then_some(priority);
        own.wanted.add(context, priority, &locked);
        keys
    }

    /// Advances the log of the first range past the age of a request that has begun to wait. Transactions begin at its
    /// applied timestamp, so all that follow would otherwise be older.
    pub(in crate::replica) fn pass_age<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        self.propose_unasked(context, |evaluator, clock| {
            Ok(match evaluator.tick(evaluator.overlay.timestamp().next().next(), clock)? {
                Tick::Propose(proposal) => Some(proposal),
                Tick::InFlight(_) => None,
            })
        })
    }

    /// Routes the requests again whose obstacle is gone.
    pub(in crate::replica) fn wake_waiters(&mut self, out: &mut Outbox) {
        let Some(leadership) = self.leadership.as_mut().filter(|of| !of.transactions.waiters.is_empty())
        else {
            return;
        };
        let (Some(overlay), own) = (&leadership.overlay, &mut leadership.transactions) else { return };
        let is_gone = |obstacle| match obstacle {
            Obstacle::Lock(transaction) => overlay.locks().get(transaction).is_none(),
            Obstacle::Outcome(transaction) => self.state.locks().get(transaction).is_none(),
            Obstacle::Claim(owner) => !own.claims.has(owner) && !own.wanted.has(owner),
            Obstacle::Attempt(transaction) => !own.undecided.contains_key(&transaction),
            Obstacle::Row(place) => !overlay.row_locks.is_queued(place),
            Obstacle::Verdict(..) | Obstacle::Resolution(_) | Obstacle::Round => false,
        };
        own.waiters.wake(is_gone, out);
    }
}
