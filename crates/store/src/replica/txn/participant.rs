//! Writes and resolves the locks of a range, and asks their anchors about those that are in the way or stay too long.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use raft::Time;
use storage::engine::Engine;

use super::waiting::Obstacle;
use super::{Silence, Transactions};
use crate::command::effects::Body;
use crate::command::request::{Call, Consistency, Query, Read, RequestError, Response, Scan, Token, Write};
use crate::command::transaction::{Access, Keys, Lock, Message, Priority, TxnStep, Vote};
use crate::mutant::{Mutant, planted};
use crate::range::{Overlay, Prescan, RangeState};
use crate::replica::leadership::Leadership;
use crate::replica::requests::Refused;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// What is known about a lock.
#[derive(Debug, Default)]
pub(super) struct LockProbe {
    /// Its transaction does not commit at or below this timestamp.
    undecided_at: Timestamp,
    /// Whether an inquiry is under way.
    is_asked: bool,
    /// The first round that found it unanswered.
    unanswered_since: Option<Time>,
    /// Whether an older transaction waits for it.
    aborts: bool,
    /// Whether it has stayed for more than a round.
    is_left: bool,
    silence: Silence,
}

impl LockProbe {
    /// Returns for how long the anchor has owed an answer. It is called once per round.
    pub(super) fn unanswered_for(&mut self, now: Time) -> Duration {
        if self.is_asked { now.since(*self.unanswered_since.get_or_insert(now)) } else { Duration::ZERO }
    }

    fn ask(&mut self, state: &RangeState, lock: &Lock, out: &mut Outbox) {
        self.is_asked = true;
        let (from, to) = (state.descriptor().start.clone(), lock.anchor.clone());
        out.router.steps.push(Message {
            transaction: lock.transaction,
            from,
            to,
            step: TxnStep::Inquire { aborts: self.aborts },
        });
    }
}

impl Transactions {
    /// Asks about a lock, unless the same question is under way.
    pub(super) fn inquire(&mut self, state: &RangeState, lock: &Lock, aborts: bool, out: &mut Outbox) {
        let probe = self.probes.entry(lock.transaction).or_default();
        if !probe.is_asked || aborts && !probe.aborts {
            probe.aborts |= aborts;
            probe.ask(state, lock, out);
        }
    }

    pub(super) fn told_undecided(&mut self, transaction: Timestamp, at: Timestamp, out: &mut Outbox) {
        let Some(probe) = self.probes.get_mut(&transaction) else { return };
        let at = if planted(Mutant::UndecidedForGood) { Timestamp::MAX } else { at };
        (probe.undecided_at, probe.is_asked) = (probe.undecided_at.max(at), false);
        probe.unanswered_since = None;
        self.waiters.wake(|obstacle| obstacle == Obstacle::Outcome(transaction), out);
    }

    pub(super) fn tend_locks(&mut self, state: &RangeState, overlay: &Overlay, out: &mut Outbox) {
        let gone = self.probes.extract_if(.., |transaction, _| overlay.locks().get(*transaction).is_none());
        out.transactions.locks_cleared += gone.filter(|(_, probe)| probe.is_left).count() as u64;
        for lock in overlay.locks().iter() {
            let probe = self.probes.entry(lock.transaction).or_default();
            if probe.silence.repeats() && !planted(Mutant::LeftLocksStay) {
                out.transactions.locks_left += u64::from(!std::mem::replace(&mut probe.is_left, true));
                probe.ask(state, lock, out);
            }
        }
    }
}

impl Replica {
    /// Locks the part of a write, and returns the vote.
    pub(super) fn prepare<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        message: &Message,
        priority: Priority,
        part: &Write,
        prescan: Option<&Prescan>,
    ) -> Result<Result<TxnStep, Refused>, StoreFault> {
        let next_try = self.end_claims(Some(priority), part);
        let prepared = self.evaluate(context, |evaluator, clock| {
            evaluator.prepare(message, priority, part, prescan, clock)
        })?;
        Ok(prepared.and_then(|(vote, lock)| {
            if matches!(&vote, Vote::Failed(failure) if failure.is_conflict()) {
                self.claim_for(context, next_try);
            }
            if let Some(lock) = lock.as_ref().filter(|_| part.has_puts()) {
                self.take_space(context, part.overdraft_bytes())?;
                self.check_lease_memory(context, &lock.effects.body)?;
            }
            // The oldest always gets its lock, because the others may be waiting for it elsewhere.
            if let (Some(Body::Lock(new)), Some(locks)) =
                (lock.as_ref().map(|of| &of.effects.body), self.overlay().map(Overlay::locks))
                && locks.is_full_for(&new.accesses, context.settings.raft.uncommitted_bytes)
                && locks.iter().any(|lock| lock.priority <= priority)
            {
                return Err(
                    RequestError::Busy { what: "too much is locked", delay_millis: SHORT_MILLIS }.into()
                );
            }
            self.propose(context, lock, None)?;
            self.end_with_transaction(message.transaction, part);
            Ok(TxnStep::Vote(vote))
        }))
    }

    /// Resolves the lock of a transaction. Only a commit needs an answer.
    pub(super) fn resolve<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        transaction: Timestamp,
        committed: Option<Timestamp>,
        out: &mut Outbox,
    ) -> Result<Result<Option<TxnStep>, Refused>, StoreFault> {
        if let Some(own) = self.transactions().filter(|_| committed.is_none()) {
            for call in own.waiters.remove(|call| call.transaction() == Some(transaction)) {
                let what = "the transaction was aborted";
                own.give_up(&call, RequestError::Busy { what, delay_millis: SHORT_MILLIS }, out);
            }
        }
        let entry =
            self.evaluate(context, |evaluator, clock| evaluator.resolve(transaction, committed, clock))?;
        let answer = committed.map(|_| TxnStep::Resolved(self.state.descriptor().end.clone()));
        let part = self.overlay().and_then(|overlay| overlay.locks().get(transaction));
        let ending = part
            .filter(|_| committed.is_some() || planted(Mutant::AbortEndsRowLocks))
            .map(|part| self.ending_with(part));
        let resolved = entry.and_then(|entry| self.propose(context, entry, None));
        if let Some(ending) = ending.filter(|_| resolved.is_ok()) {
            self.end_with_commit(context, ending)?;
        }
        Ok(resolved.map(|()| answer))
    }

    /// Returns the locks that may hide changes which the response to a read has to show. Locks in flight do not count:
    /// their transactions have yet to ask for a timestamp.
    pub(in crate::replica) fn locks_over(
        &self,
        query: &Query,
        consistency: Consistency,
        response: &Response,
    ) -> Vec<Arc<Lock>> {
        if self.state.locks().is_empty() {
            return Vec::new();
        }
        let at = match consistency {
            Consistency::Snapshot(_) if planted(Mutant::ReadIgnoresLocks) => Timestamp::ZERO,
            Consistency::Snapshot(at) => at,
            _ if planted(Mutant::GetIgnoresLocks) => Timestamp::ZERO,
            _ => Timestamp::MAX,
        };
        let probe = |lock: &Lock| self.leadership.as_ref()?.transactions.probes.get(&lock.transaction);
        let may_hide = |lock: &&Arc<Lock>| {
            lock.written_at < at && probe(lock).is_none_or(|probe| probe.undecided_at < at)
        };
        // The next pages are read at the timestamp of the first, so that must be right for the whole span.
        let resume = match (response, consistency) {
            (Response::Page { page, .. }, Consistency::Snapshot(_)) => page.resume.as_ref(),
            _ => None,
        };
        let access = Access { keys: shown(query, resume), is_exclusive: false };
        self.state.locks().colliding(&access).filter(may_hide).cloned().collect()
    }

    /// Repeats a read once more is known about these locks. Only the leader asks about them.
    pub(in crate::replica) fn read_after<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        locks: &[Arc<Lock>],
        token: Token,
        Read { query, consistency }: Read,
        out: &mut Outbox,
    ) {
        if !matches!(consistency, Consistency::Snapshot(_)) {
            // At a fixed timestamp, later locks cannot hold it up again.
            return out.router.returned.push(Call::read(token, query, Consistency::Linearizable));
        }
        let (Some(Leadership { overlay: Some(overlay), transactions, .. }), Some(last)) =
            (&mut self.leadership, locks.last())
        else {
            self.wake(context);
            return out.refuse(token, self.not_ready());
        };
        for lock in locks.iter().filter(|lock| overlay.locks().get(lock.transaction).is_some()) {
            transactions.inquire(&self.state, lock, false, out);
        }
        transactions.wait(
            context,
            Obstacle::Outcome(last.transaction),
            Call::read(token, query, consistency),
            out,
        );
    }
}

/// Returns the keys of a query, up to where it resumes.
pub(super) fn shown(query: &Query, resume: Option<&Bytes>) -> Keys {
    let (start, end) = match query {
        Query::Get { key } => (key, None),
        Query::Scan(Scan { start, end, reverse: true, .. }) => (resume.unwrap_or(start), Some(end)),
        Query::Scan(Scan { start, end, .. }) => (start, Some(resume.unwrap_or(end))),
        Query::Changes(changes) => (&changes.keys.start, Some(&changes.keys.end)),
    };
    Keys { start: start.clone(), end: end.cloned() }
}
