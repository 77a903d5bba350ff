//! The leader of the anchor's range coordinates a write over several ranges. It evaluates the write twice: first to see
//! whether the others have to be asked, and then with their votes. Until the second time, it has logged nothing, and
//! aborts the transaction by forgetting it.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::Time;
use storage::engine::Engine;

use super::waiting::{Obstacle, TIMED_OUT};
use super::{AT_ONCE, Silence, Transactions};
use crate::command::effects::Body;
use crate::command::request::{Call, Request, RequestError, Token};
use crate::command::transaction::{Message, Part, Priority, TxnStep, Vote};
use crate::mutant::{Mutant, planted};
use crate::range::{Evaluated, Prescan, RangeError, Voted};
use crate::replica::requests::Refused;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// The limit for the parts that are sent again in one round, in bytes. They share their way with heartbeats.
const REPEATED_BYTES: usize = 2 << 20;
/// The limit for the extra bytes of all undecided transactions.
const EXTRA_BYTES: usize = 8 << 20;

/// An undecided transaction.
#[derive(Debug)]
pub(super) struct Coordination {
    /// `None` once the votes are in, while the write is on its way to the decision.
    pub(super) call: Option<Call>,
    token: Token,
    anchor: Bytes,
    pub(super) priority: Priority,
    deadline: Time,
    /// How many more bytes the parts take than the write, whose spans are repeated for each range.
    extra_bytes: usize,
    unasked: BTreeMap<Bounds, Part>,
    /// The parts that have yet to vote, by the start of their range.
    asked: BTreeMap<Bytes, Part>,
    voted: Voted,
    silence: Silence,
}

impl Coordination {
    fn send(&self, to: &Bytes, step: TxnStep, out: &mut Outbox) {
        out.router.steps.push(Message {
            transaction: self.voted.transaction,
            from: self.anchor.clone(),
            to: to.clone(),
            step,
        });
    }

    fn ask_more(&mut self, out: &mut Outbox) {
        while self.asked.len() < AT_ONCE
            && let Some((bounds, part)) = self.unasked.pop_first()
        {
            self.send(&bounds.start, TxnStep::Prepare(self.priority, part.write.clone()), out);
            self.asked.insert(bounds.start.clone(), part);
            self.voted.parts.push(bounds);
        }
    }

    /// Tells the ranges once. One that misses it asks.
    fn abort(self, out: &mut Outbox) -> Option<Call> {
        self.voted.parts.iter().for_each(|bounds| self.send(&bounds.start, TxnStep::Resolve(None), out));
        self.call
    }
}

impl Transactions {
    /// Aborts a transaction, and has its write begin another one with the same priority.
    pub(super) fn restart(&mut self, transaction: Timestamp, out: &mut Outbox) {
        if let Some(coordination) = self.undecided.remove(&transaction) {
            out.transactions.restarts += 1;
            let call = coordination.abort(out);
            out.router.returned.extend(call);
        }
    }

    pub(super) fn count_vote<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        transaction: Timestamp,
        from: &Bytes,
        vote: Vote,
        out: &mut Outbox,
    ) {
        let Some(coordination) = self.undecided.get_mut(&transaction) else { return };
        let Some(part) = coordination.asked.remove(from) else { return };
        let vote = match vote {
            Vote::Refused(RequestError::SpansRanges { .. }) => {
                out.transactions.restarts += 1;
                if let Some(call) = self.undecided.remove(&transaction).and_then(|of| of.abort(out)) {
                    self.wait(context, Obstacle::Round, call, out);
                }
                return;
            }
            Vote::Failed(failure) => Vote::Failed(part.in_whole(failure)),
            vote => vote,
        };
        let all = &mut coordination.voted.vote;
        *all = all.clone().and(vote);
        // Checked early, so that a huge DeleteRange does not lock the keys of all ranges first.
        if let (Vote::Ready { deleted }, Some(write)) =
            (&*all, coordination.call.as_ref().and_then(|call| call.request.write()))
            && !coordination.unasked.is_empty()
            && let Err(RangeError::Refused(error)) = write.check_deleted(*deleted, &context.settings.limits)
        {
            *all = Vote::Refused(error);
        }
        if all.is_final() || planted(Mutant::CommitsOnFirstVote) {
            coordination.asked.clear();
        } else {
            coordination.ask_more(out);
        }
        if coordination.asked.is_empty() {
            out.router.returned.extend(coordination.call.take());
        }
    }

    pub(super) fn told_blocked(&mut self, transaction: Timestamp, out: &mut Outbox) {
        if let Some(call) = self.undecided.get_mut(&transaction).and_then(|of| of.call.as_mut()) {
            call.report_blocked(out);
        }
    }

    pub(super) fn tend_undecided(&mut self, now: Time, out: &mut Outbox) {
        for (_, late) in self.undecided.extract_if(.., |_, of| of.deadline <= now).collect::<Vec<_>>() {
            if let Some(call) = late.abort(out) {
                self.give_up(&call, TIMED_OUT, out);
            }
        }
        self.attempts.retain(|_, transaction| self.undecided.contains_key(transaction));
        let mut repeated = 0;
        for coordination in self.undecided.values_mut() {
            if repeated < REPEATED_BYTES && coordination.silence.repeats() {
                for (to, part) in &coordination.asked {
                    repeated += part.write.size();
                    coordination.send(to, TxnStep::Prepare(coordination.priority, part.write.clone()), out);
                }
            }
        }
    }
}

impl Replica {
    /// Returns whether a request is a write that this range has to coordinate.
    pub(in crate::replica) fn coordinates<L, E>(
        &self,
        context: &Context<'_, L, E>,
        request: &Request,
    ) -> bool {
        context.system.is_some()
            && matches!(request, Request::Write(write) if self.state.descriptor().crossed_by(write).is_some())
            && !planted(Mutant::SpanningWriteExecuted)
    }

    /// Begins or decides the transaction of a write that has got the timestamp `granted`.
    pub(in crate::replica) fn coordinate<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        granted: Timestamp,
        prescan: Option<&Prescan>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Request::Write(write) = &call.request else { return Ok(()) };
        let coordination = call.voted_in.and_then(|id| self.transactions()?.undecided.remove(&id));
        let voted = coordination.as_ref().map(|of| of.voted.clone());
        let decided =
            self.evaluate(context, |evaluator, clock| evaluator.decide(write, voted, prescan, clock))?;
        let Some(decided) = decided.transpose() else {
            self.ask_for_votes(context, call, granted, out);
            return Ok(());
        };
        let next_try = self.end_claims(write.priority, write);
        if decided.as_ref().is_ok_and(Evaluated::is_conflict) {
            self.claim_for(context, next_try);
        }
        let commits =
            matches!(&decided, Ok(Evaluated::Propose(of)) if matches!(of.effects.body, Body::Commit(..)));
        let concluded =
            decided.and_then(|decided| self.conclude(context, call.token, write.into(), decided, out));
        if let Some((own, coordination)) = self.transactions().zip(coordination) {
            if commits && concluded.is_ok() {
                own.committing.insert(coordination.voted.transaction);
            } else {
                coordination.abort(out);
            }
        }
        match concluded {
            Ok(()) if commits => self.end_with_commit(context, write.into())?,
            Ok(()) => {}
            Err(refused) => self.refuse(context, call.token, refused, out),
        }
        Ok(())
    }

    fn ask_for_votes<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        mut call: Call,
        transaction: Timestamp,
        out: &mut Outbox,
    ) {
        self.wake(context);
        let (here, token, deadline) = (self.state.descriptor().bounds(), call.token, call.deadline(context));
        let (Some(own), Request::Write(write)) = (self.transactions(), &mut call.request) else { return };
        // Attempts at the same write would only abort each other.
        let attempt = write.attempt.map(|attempt| (attempt.session, attempt.number));
        if let Some(&other) = attempt.and_then(|attempt| own.attempts.get(&attempt))
            && own.undecided.contains_key(&other)
        {
            return own.wait(context, Obstacle::Attempt(other), call, out);
        }
        let bounds_at = |key: &[u8]| {
            if here.contains(key) {
                Some(here.clone())
            } else {
                context.system?.state().directory().bounds_at(key).filter(|of| of.start != here.start)
            }
        };
        let mut unasked = match Part::all(write, bounds_at) {
            Ok(_) if deadline <= context.now.time => return own.give_up(&call, TIMED_OUT, out),
            Ok(parts) => parts,
            // The directory has yet to show a split.
            Err(RequestError::NoLeader) => return own.wait(context, Obstacle::Round, call, out),
            Err(error) => return own.give_up(&call, error, out),
        };
        let extra_bytes =
            unasked.values().map(|part| part.write.size()).sum::<usize>().saturating_sub(write.size());
        if extra_bytes > EXTRA_BYTES {
            let what = "the size of the spans, counted once for each further range,";
            return own.give_up(
                &call,
                RequestError::TooLarge { what, size: extra_bytes, limit: EXTRA_BYTES },
                out,
            );
        }
        if extra_bytes > 0 && own.undecided.values().map(|of| of.extra_bytes).sum::<usize>() >= EXTRA_BYTES {
            let what = "too many writes with spans over many ranges are in progress";
            return own.give_up(&call, RequestError::Busy { what, delay_millis: SHORT_MILLIS }, out);
        }
        let priority = *write.priority.get_or_insert(Priority { age: transaction, id: token.0 });
        // The decision tests these keys again, so a claim is enough for them.
        let accesses: Vec<_> = unasked.remove(&here).unwrap_or_default().write.accesses().collect();
        own.claims.add(context, priority, &accesses);
        let mut coordination = Coordination {
            anchor: Bytes::copy_from_slice(write.first_key()),
            call: Some(Call { voted_in: Some(transaction), ..call }),
            token,
            priority,
            deadline,
            extra_bytes,
            unasked,
            asked: BTreeMap::new(),
            voted: Voted { transaction, parts: Vec::new(), vote: Vote::Ready { deleted: 0 } },
            silence: Silence::default(),
        };
        coordination.ask_more(out);
        if coordination.asked.is_empty() {
            // All spans in other ranges are empty.
            out.router.returned.extend(coordination.call.take());
        }
        own.attempts.extend(attempt.zip(Some(transaction)));
        own.undecided.insert(transaction, coordination);
    }

    /// Aborts the transactions whose writes were refused on their way to the decision.
    pub(crate) fn abort_refused(&mut self, is_refused: impl Fn(Token) -> bool, out: &mut Outbox) {
        let Some(own) = self.transactions() else { return };
        for (_, refused) in own
            .undecided
            .extract_if(.., |_, of| of.call.is_none() && is_refused(of.token))
            .collect::<Vec<_>>()
        {
            own.release(refused.priority);
            refused.abort(out);
        }
    }

    /// Returns what became of a transaction that is anchored here.
    pub(super) fn answer_inquiry<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        transaction: Timestamp,
        aborts: bool,
        out: &mut Outbox,
    ) -> Result<Result<TxnStep, Refused>, StoreFault> {
        let is_undecided = self.transactions().is_some_and(|own| own.undecided.contains_key(&transaction));
        if aborts
            && is_undecided
            && let Some(own) = self.transactions()
        {
            if !planted(Mutant::AbortedCommits) {
                own.restart(transaction, out);
            }
            return Ok(Ok(TxnStep::Resolve(None)));
        }
        let answer = self.evaluate(context, |evaluator, clock| {
            if is_undecided {
                // The decision is a later job, with a higher timestamp.
                return Ok((TxnStep::Undecided(clock.0), None));
            }
            let committed = evaluator.overlay.committed(evaluator.state, transaction);
            // A newer leader may have begun the transaction. If this entry commits, there was none.
            let needs_proof = committed.is_none() && !planted(Mutant::AbortedByDeposed);
            Ok((
                TxnStep::Resolve(committed),
                needs_proof.then(|| evaluator.propose(Body::Tick, clock)).transpose()?,
            ))
        })?;
        Ok(answer.and_then(|(step, proof)| self.propose(context, proof, None).map(|()| step)))
    }
}
