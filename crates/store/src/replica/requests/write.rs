//! Requests on the leader. They are evaluated, proposed once, and answered when their entry is applied. If nothing has
//! to be proposed, the response waits until it is safe.

use std::sync::Arc;

use bytes::Bytes;
use raft::{LogIndex, LogPosition};
use storage::engine::Engine;

use super::prescans::Prescanning;
use super::proposals::Awaits;
use super::read_queue::{HeldResponse, Waiting};
use crate::command::control::TimestampBlock;
use crate::command::effects::{Body, Effects};
use crate::command::request::{
    Attempt, Call, Request, RequestError, Requester, Response, Token, Write, WriteOutcome,
};
use crate::mutant::{Mutant, planted};
use crate::range::{Evaluated, Evaluator, FIRST_USER_RANGE, Prescan, Proposal, RangeError};
use crate::replica::error::{not_proposed, refusal};
use crate::replica::oracle::Job;
use crate::replica::reshape::RESHAPING;
use crate::replica::txn::Ending;
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};
use crate::types::Earliest;

/// Why nothing was proposed.
#[derive(Clone, Debug)]
pub(in crate::replica) enum Refused {
    /// The refusal does not depend on the state, and is sent at once.
    AtOnce(RequestError),
    /// The refusal depends on the state as this leader knows it. Another node may lead by now, and effects in flight
    /// may be lost, so the refusal has to wait.
    ByState(RequestError),
}

impl From<RequestError> for Refused {
    fn from(error: RequestError) -> Self {
        Refused::AtOnce(error)
    }
}

/// Converts an error of the evaluation.
pub(super) fn refused(error: RangeError) -> Result<Refused, StoreFault> {
    Ok(match refusal(error)? {
        error @ RequestError::Busy { .. } => Refused::AtOnce(error),
        error => Refused::ByState(error),
    })
}

/// What has to be known about a write after its evaluation.
#[derive(Clone, Copy, Debug)]
pub(in crate::replica) struct Traits {
    has_puts: bool,
    /// See [`Write::overdraft_bytes`].
    overdraft_bytes: Option<usize>,
    has_reads: bool,
    /// Whether its transaction has read again since its first try.
    is_repeat: bool,
}

impl From<&Write> for Traits {
    fn from(write: &Write) -> Self {
        let snapshot = write.snapshots().min();
        let is_repeat = write.priority.is_some_and(|priority| Some(priority.age) < snapshot);
        let (has_puts, overdraft_bytes) = (write.has_puts(), write.overdraft_bytes());
        Self { has_puts, overdraft_bytes, has_reads: snapshot.is_some(), is_repeat }
    }
}

impl Replica {
    /// Handles a request. The response follows in `out`, now or later.
    pub(crate) fn request<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.follow_role(context, out);
        if call.request.is_keep_alive() {
            self.keep_alive_arrived(context, &call);
        }
        let Some(call) = self.let_through(context, call, out) else { return Ok(()) };
        if let Some(leadership) = self.leadership.as_mut().filter(|_| call.until.is_none()) {
            leadership.describing.count_request();
            leadership.load_splitter.count(&call.request, &context.settings.limits);
        }
        let token = call.token;
        let refused = match call.request {
            Request::Read(read) => return self.read(context, token, read, out),
            ref request if request.is_keep_alive() => return self.queue_keep_alive(context, call, out),
            Request::Claim { ref access, .. } => {
                match self.evaluate(context, |evaluator, _| evaluator.check_keys(&access.keys))? {
                    Ok(()) => return self.schedule(context, call, out),
                    refused => refused,
                }
            }
            Request::Stage(ref stage) => {
                match self.evaluate(context, |evaluator, _| evaluator.check_stage(stage))? {
                    Ok(()) => return self.schedule(context, call, out),
                    refused => refused,
                }
            }
            Request::Resolve { ref owner, ref keys } => {
                match self.evaluate(context, |evaluator, _| evaluator.check_resolve(owner, keys))? {
                    Ok(()) => return self.schedule(context, call, out),
                    refused => refused,
                }
            }
            Request::LockRows(ref request) => {
                let keys = request.keys.iter().map(|(key, _)| key);
                match self.evaluate(context, |evaluator, _| evaluator.check_locked_keys(keys))? {
                    Ok(()) => return self.schedule(context, call, out),
                    refused => refused,
                }
            }
            // It needs no timestamp. Neither does `UnlockRows`, but that must not overtake a request for the same locks.
            Request::RenewLocks(_) => return self.execute(context, call, None, out),
            ref request => {
                let Some(write) = request.write() else { return self.schedule(context, call, out) };
                match self.evaluate(context, |evaluator, _| Ok(evaluator.prescan(write)))? {
                    Ok(Some(prescan)) => {
                        self.prescan(context, Prescanning { call, prescan, passed: 0 }, out)?
                    }
                    Ok(None) => return self.schedule(context, call, out),
                    Err(refused) => Err(refused),
                }
            }
        };
        if let Err(refused) = refused {
            self.refuse(context, token, refused, out);
        }
        Ok(())
    }

    /// Executes a request as soon as it has a timestamp. The first range makes its own.
    pub(super) fn schedule<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if self.state.kind().uses_oracle() {
            self.queue(Job::Call(call), out);
            return Ok(());
        }
        self.execute(context, call, None, out)
    }

    /// Evaluates a request, and proposes the result. A user range has a `block` for it.
    pub(in crate::replica) fn execute<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        block: Option<TimestampBlock>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let prescan = self.pending.prescans.take_finished(call.token);
        let Some(call) = self.let_through(context, call, out) else { return Ok(()) };
        if prescan.as_ref().is_some_and(|prescan| prescan.epoch() != self.state.descriptor().epoch) {
            out.router.returned.push(call);
            return Ok(());
        }
        let (token, Requester { owner, confined }) = (call.token, call.by);
        if confined
            && call.request.is_write()
            && let Err(refused) =
                self.evaluate(context, |evaluator, _| evaluator.check_owner(owner, &call.request))?
        {
            self.refuse(context, token, refused, out);
            return Ok(());
        }
        let needs_age = call.priority().is_none() && call.until.is_none() && !self.state.kind().uses_oracle();
        let Some(call) = self.take_turn(context, call, out) else {
            return if needs_age { self.pass_age(context) } else { Ok(()) };
        };
        let Some(call) = self.pass_intents(context, call, out)? else { return Ok(()) };
        let Some(call) = self.pass_row_locks(context, call, out)? else { return Ok(()) };
        if let Some(block) = block.filter(|_| self.coordinates(context, &call.request)) {
            return self.coordinate(context, call, block.timestamp, prescan.as_ref(), out);
        }
        let refused = match call.request {
            Request::Read(read) => {
                return match block {
                    Some(block) => self.read_granted(context, token, read, block.timestamp, out),
                    None => self.read(context, token, read, out),
                };
            }
            Request::KeepAlive(_) => return self.queue_keep_alive(context, call, out),
            Request::Etcd(command) => self.run_etcd(context, token, call.by, *command, out)?,
            Request::Begin if planted(Mutant::BeginsInThePast) => {
                out.respond(token, Response::Begun(self.state.applied().timestamp));
                Ok(())
            }
            Request::Begin => self.confirm(context, Waiting::Begin(token)).map_err(Refused::AtOnce),
            Request::Claim { priority, access } => self.claim(context, token, priority, &access)?,
            Request::ReleaseClaims { priority, .. } => {
                self.release_claims(token, priority, out);
                Ok(())
            }
            Request::TxnStep(message) => self.take_step(context, token, &message, prescan.as_ref(), out)?,
            Request::Stage(stage) => self.stage(context, token, &stage, out)?,
            Request::Resolve { owner, keys } => self.resolve_span(context, token, &owner, keys, out)?,
            Request::LockRows(_) => self.lock_rows(context, call, out)?,
            Request::RenewLocks(locks) => self
                .evaluate(context, |evaluator, _| {
                    evaluator.check_locked_keys(locks.iter().map(|(key, _)| key))
                })?
                .and_then(|()| self.renew_locks(context, token, &locks, out)),
            Request::UnlockRows(request) => self.unlock_rows(context, token, request, out)?,
            Request::CatchUp => self.confirm(context, Waiting::CatchUp(token)).map_err(Refused::AtOnce),
            Request::Write(write) => self.write(context, token, write, prescan.as_ref(), out)?,
            Request::Settle { attempt, key } => self.settle(context, token, &attempt, &key)?,
            Request::Split { key } => {
                self.split(context, token, key, block.map_or(FIRST_USER_RANGE, |block| block.range), out)?
            }
            Request::Unpin { key } => self
                .evaluate(context, |evaluator, clock| evaluator.pin(&key, false, clock))?
                .and_then(|proposal| self.propose_or_answer(context, token, proposal)),
            Request::ChangeLayout(change) => {
                let members = Arc::clone(self.group.configuration());
                self.evaluate(context, |evaluator, clock| evaluator.change_layout(change, &members, clock))?
                    .and_then(|proposal| self.propose_or_answer(context, token, proposal))
            }
            Request::OpenSession => {
                // The log holds both entries in this order, or the second one is lost as well.
                let room =
                    self.evaluate(context, |evaluator, clock| evaluator.make_room_for_session(clock))?;
                match room.and_then(|proposal| self.propose(context, proposal, None)) {
                    Ok(()) => self
                        .evaluate(context, |evaluator, clock| evaluator.open_session(owner, clock).map(Some))?
                        .and_then(|proposal| self.propose(context, proposal, Some(Awaits::Session(token)))),
                    Err(refused) => Err(refused),
                }
            }
            Request::CloseSession { session } => {
                let proposal =
                    self.evaluate(context, |evaluator, clock| evaluator.close_session(session, clock))?;
                proposal.and_then(|proposal| self.propose_or_answer(context, token, proposal))
            }
            Request::Hold { timestamp, duration } => self
                .evaluate(context, |evaluator, clock| {
                    evaluator.hold(timestamp, duration, owner, clock).map(Some)
                })?
                .and_then(|proposal| self.propose(context, proposal, Some(Awaits::Hold(token)))),
            Request::SetBookmark { replaces, bookmark } => self
                .evaluate(context, |evaluator, clock| {
                    evaluator.set_bookmark(replaces, *bookmark, clock).map(Some)
                })?
                .and_then(|proposal| self.propose(context, proposal, Some(Awaits::Hold(token)))),
            Request::SetPolicy { replaces, content } => self
                .evaluate(context, |evaluator, clock| {
                    evaluator.set_policy(replaces, content, clock).map(Some)
                })?
                .and_then(|proposal| self.propose(context, proposal, Some(Awaits::Done(token)))),
            Request::RaiseBarrier(barrier) => self
                .evaluate(context, |evaluator, clock| evaluator.raise_barrier(barrier, clock))?
                .and_then(|proposal| {
                    if planted(Mutant::BarrierAnsweredEarly) {
                        return self
                            .propose(context, proposal, None)
                            .map(|()| out.respond(token, Response::Done));
                    }
                    self.propose_or_answer(context, token, proposal)
                }),
            Request::ReleaseHold { id } => {
                let proposal =
                    self.evaluate(context, |evaluator, clock| evaluator.release_hold(id, clock))?;
                proposal.and_then(|proposal| self.propose_or_answer(context, token, proposal))
            }
        };
        if let Err(refused) = refused {
            self.refuse(context, token, refused, out);
        }
        Ok(())
    }

    /// Refuses a request. A refusal that depends on the state waits like every other response that shows state.
    pub(in crate::replica) fn refuse<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        refused: Refused,
        out: &mut Outbox,
    ) {
        let refused = match refused {
            Refused::AtOnce(error) => Err(error),
            Refused::ByState(error) => {
                let on = self.group.raft().last_position().index;
                self.confirm(context, Waiting::Response(HeldResponse { token, response: Err(error), on }))
            }
        };
        if let Err(error) = refused {
            out.refuse(token, error);
        }
    }

    fn write<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        write: Write,
        prescan: Option<&Prescan>,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (traits, ending) = (Traits::from(&write), Ending::from(&write));
        let next_try = self.end_claims(write.priority, &write);
        let evaluated =
            self.evaluate(context, |evaluator, clock| evaluator.prescanned_write(write, prescan, clock))?;
        if evaluated.as_ref().is_ok_and(Evaluated::is_conflict) {
            self.claim_for(context, next_try);
        }
        let commits =
            matches!(&evaluated, Ok(Evaluated::Propose(of)) if matches!(of.effects.body, Body::Written(_)));
        let concluded = evaluated.and_then(|evaluated| self.conclude(context, token, traits, evaluated, out));
        if commits && concluded.is_ok() {
            self.end_with_commit(context, ending)?;
        }
        Ok(concluded)
    }

    /// Proposes the result of a write, or responds with it once that is safe.
    pub(in crate::replica) fn conclude<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        traits: Traits,
        evaluated: Evaluated,
        out: &mut Outbox,
    ) -> Result<(), Refused> {
        let counters = &mut out.transactions;
        counters.repeats += u64::from(traits.is_repeat);
        match evaluated {
            Evaluated::Propose(proposal) => {
                let body = &proposal.effects.body;
                if traits.has_puts || matches!(body, Body::ConditionFailed(failed) if failed.value.is_some())
                {
                    let stored = |put_bytes| match body {
                        Body::ConditionFailed(failed) => failed.value.as_ref().map_or(0, Bytes::len),
                        Body::Conflict(_) => 0,
                        _ => put_bytes,
                    };
                    self.take_space(context, traits.overdraft_bytes.map(stored))?;
                    self.check_lease_memory(context, body)?;
                }
                let counter = match body {
                    Body::Written(_) if traits.has_reads => Some(&mut counters.commits_in_one_range),
                    Body::Commit(..) => Some(&mut counters.commits_across_ranges),
                    Body::Conflict(_) => Some(&mut counters.conflicts),
                    _ => None,
                };
                self.propose(context, Some(proposal), Some(Awaits::Write(token)))?;
                counter.into_iter().for_each(|counter| *counter += 1);
            }
            Evaluated::Response { outcome, depends } => {
                counters.conflicts += u64::from(matches!(outcome, WriteOutcome::Conflict { .. }));
                let is_early =
                    planted(Mutant::ConditionBeforeApplied) || planted(Mutant::ConditionOnUncommitted);
                let on = if is_early { LogIndex::ZERO } else { depends.on };
                let response = HeldResponse { token, response: Ok(Response::Write(outcome)), on };
                if planted(Mutant::ConditionOnUncommitted) || planted(Mutant::ConditionWithoutConfirmation) {
                    self.respond_when_applied(response, out);
                } else {
                    self.confirm(context, Waiting::Response(response))?;
                }
            }
        }
        Ok(())
    }

    fn settle<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        attempt: &Attempt,
        first_key: &[u8],
    ) -> Result<Result<(), Refused>, StoreFault> {
        let evaluated =
            self.evaluate(context, |evaluator, clock| evaluator.settle(attempt, first_key, clock))?;
        Ok(evaluated.and_then(|evaluated| match evaluated {
            Evaluated::Propose(proposal) => {
                self.propose(context, Some(proposal), Some(Awaits::GivenUp(token)))
            }
            Evaluated::Response { outcome, depends } => {
                let response =
                    HeldResponse { token, response: Ok(Response::Settled(outcome)), on: depends.on };
                Ok(self.confirm(context, Waiting::Response(response))?)
            }
        }))
    }

    /// Refuses writes that need space if too few voters have space to spare. Deletes are not checked.
    pub(in crate::replica) fn check_space<L, E>(
        &self,
        context: &Context<'_, L, E>,
    ) -> Result<(), RequestError> {
        let window = context.settings.raft.election_timeout;
        match context.peers.short_of_space(context.now, self.group.configuration(), window) {
            Some(nodes) => Err(RequestError::DiskReserve { nodes }),
            None => Ok(()),
        }
    }

    /// Like [`Replica::check_space`], but a write that frees space may take `overdraft_bytes` from the reserve.
    pub(in crate::replica) fn take_space<L, E>(
        &self,
        context: &Context<'_, L, E>,
        overdraft_bytes: Option<usize>,
    ) -> Result<(), RequestError> {
        let leaders = || context.system.map_or(1, |system| system.group.configuration().members.len().max(1));
        match (self.check_space(context), overdraft_bytes) {
            (Err(_), Some(bytes)) if context.peers.overdraft.take(bytes, leaders()) => Ok(()),
            (checked, _) => checked,
        }
    }

    /// Evaluates a request on the applied state and the effects in flight. Refuses it if this replica is not ready.
    pub(in crate::replica) fn evaluate<L, E: Engine, T>(
        &mut self,
        context: &Context<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<T, RangeError>,
    ) -> Result<Result<T, Refused>, StoreFault> {
        if self.is_frozen() {
            return Ok(Err(RESHAPING.into()));
        }
        self.evaluate_even_frozen(context, call)
    }

    pub(in crate::replica) fn evaluate_even_frozen<L, E: Engine, T>(
        &mut self,
        context: &Context<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<T, RangeError>,
    ) -> Result<Result<T, Refused>, StoreFault> {
        if self.is_reshaping() {
            return Ok(Err(RESHAPING.into()));
        }
        let Self { state, leadership, group, tombstone_spans, .. } = self;
        let (overlay, mut clock) =
            match leadership.as_mut().and_then(|of| of.ready(context, group.configuration())) {
                Some(ready) => ready,
                None => return Ok(Err(self.not_ready().into())),
            };
        let (engine, limits) = (context.engine, &context.settings.limits);
        let system = context.system.filter(|_| !state.kind().holds_cluster_state()).map(Replica::state);
        Ok(match call(&Evaluator { state, overlay, engine, tombstone_spans, limits, system }, &mut clock) {
            Ok(evaluated) => Ok(evaluated),
            Err(error) => Err(refused(error)?),
        })
    }

    /// Proposes the result of an evaluation, if there is one. Nothing else may be evaluated until the log has accepted
    /// it. If the log refuses it, it has no effect.
    pub(in crate::replica) fn propose<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        proposal: Option<Proposal>,
        awaits: Option<Awaits>,
    ) -> Result<(), Refused> {
        let Some(Proposal { effects, entry }) = proposal else { return Ok(()) };
        if awaits.is_some() && self.pending.proposals.len() >= context.settings.waiting {
            let what = "too many writes are waiting";
            return Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into());
        }
        let granted = self.leadership.as_ref().and_then(|leadership| leadership.timestamps.granted());
        assert!(
            !self.state.kind().uses_oracle()
                || granted == Some(effects.timestamp)
                || !effects.body.takes_timestamp(),
            "a user range takes its timestamps from the oracle"
        );
        self.wake(context);
        // The leader of a user range serves its fresh reads, but every replica has its part in a split or a merge.
        let is_quiet = self.state.kind().uses_oracle() && !effects.body.is_reshaping();
        let position = self.group.propose(context.now.time, entry, is_quiet).map_err(not_proposed)?;
        self.accept(position, effects);
        if let Some(awaits) = awaits {
            self.pending.proposals.add(position, awaits);
        }
        Ok(())
    }

    fn accept(&mut self, position: LogPosition, effects: Effects) {
        if let Some(overlay) = self.leadership.as_mut().and_then(|leadership| leadership.overlay.as_mut()) {
            overlay.accept(&self.state, position, effects);
        }
    }

    /// Proposes an entry, or responds without one if there is nothing to propose: the requested state already exists,
    /// or will exist once everything in flight is applied.
    pub(in crate::replica) fn propose_or_answer<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        proposal: Option<Proposal>,
    ) -> Result<(), Refused> {
        if proposal.is_some() {
            return self.propose(context, proposal, Some(Awaits::Done(token)));
        }
        let on = self.group.raft().last_position().index;
        Ok(self
            .confirm(context, Waiting::Response(HeldResponse { token, response: Ok(Response::Done), on }))?)
    }
}
