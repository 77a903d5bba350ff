//! Requests on the leader. They are evaluated, proposed once, and answered when their entry is applied. If nothing has
//! to be proposed, the reply waits until it is safe.

use std::sync::Arc;

use raft::{LogIndex, LogPosition};

use super::prescans::Prescanning;
use super::proposals::Awaits;
use super::read_queue::{HeldReply, Waiting};
use crate::canary::{Canary, planted};
use crate::command::control::Grant;
use crate::command::effects::{Body, Effects};
use crate::command::request::{
    Attempt, Call, Reply, Request, RequestError, Requester, Token, Write, WriteOutcome,
};
use crate::range::{Evaluated, Evaluator, FIRST_CHILD, Prescan, Proposal, RangeError};
use crate::replica::error::{not_proposed, refusal};
use crate::replica::oracle::Job;
use crate::replica::reshape::RESHAPING;
use crate::replica::{Gathered, Host, Replica, SHORT_MILLIS, StoreFault};
use crate::storage::engine::Engine;
use crate::types::Earliest;

/// Why nothing was proposed.
#[derive(Debug)]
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
    has_reads: bool,
    /// Whether its transaction has read again since its first try.
    is_repeat: bool,
}

impl From<&Write> for Traits {
    fn from(write: &Write) -> Self {
        let snapshot = write.snapshots().min();
        let is_repeat = write.priority.is_some_and(|priority| Some(priority.age) < snapshot);
        Self { has_puts: write.has_puts(), has_reads: snapshot.is_some(), is_repeat }
    }
}

impl Replica {
    /// Handles a request. The reply follows in `out`, now or later.
    pub(crate) fn request<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        call: Call,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        self.follow_role(host, out);
        let Some(call) = self.let_through(host, call, out) else { return Ok(()) };
        if let Some(leadership) = self.leadership.as_mut().filter(|_| call.until.is_none()) {
            leadership.describing.count_request();
            leadership.load_splitter.count(&call.request, &host.settings.limits);
        }
        let token = call.token;
        let refused = match call.request {
            Request::Read(read) => return self.read(host, token, read, out),
            Request::Claim { ref access, .. } => {
                match self.evaluate(host, |evaluator, _| evaluator.check_keys(&access.keys))? {
                    Ok(()) => return self.schedule(host, call, out),
                    refused => refused,
                }
            }
            ref request => {
                let Some(write) = request.write() else { return self.schedule(host, call, out) };
                match self.evaluate(host, |evaluator, _| Ok(evaluator.prescan(write)))? {
                    Ok(Some(prescan)) => self.prescan(host, Prescanning { call, prescan, passed: 0 }, out)?,
                    Ok(None) => return self.schedule(host, call, out),
                    Err(refused) => Err(refused),
                }
            }
        };
        if let Err(refused) = refused {
            self.refuse(host, token, refused, out);
        }
        Ok(())
    }

    /// Executes a request as soon as it has a timestamp. The first range makes its own.
    pub(super) fn schedule<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        call: Call,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        if self.state.kind().uses_oracle() {
            self.queue(Job::Call(call), out);
            return Ok(());
        }
        self.execute(host, call, None, out)
    }

    /// Evaluates a request, and proposes the result. A user range has a `grant` for it.
    pub(in crate::replica) fn execute<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        call: Call,
        grant: Option<Grant>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let prescan = self.pending.prescans.take_finished(call.token);
        let Some(call) = self.let_through(host, call, out) else { return Ok(()) };
        if prescan.as_ref().is_some_and(|prescan| prescan.epoch() != self.state.descriptor().epoch) {
            out.returned.push(call);
            return Ok(());
        }
        let (token, Requester { owner, confined }) = (call.token, call.by);
        if confined
            && call.request.is_write()
            && let Err(refused) =
                self.evaluate(host, |evaluator, _| evaluator.check_owner(owner, &call.request))?
        {
            self.refuse(host, token, refused, out);
            return Ok(());
        }
        let needs_age = call.priority().is_none() && call.until.is_none() && !self.state.kind().uses_oracle();
        let Some(call) = self.take_turn(host, call, out) else {
            return if needs_age { self.pass_age(host) } else { Ok(()) };
        };
        if let Some(grant) = grant.filter(|_| self.coordinates(host, &call.request)) {
            return self.coordinate(host, call, grant.timestamp, prescan.as_ref(), out);
        }
        let refused = match call.request {
            Request::Read(read) => {
                return match grant {
                    Some(grant) => self.read_granted(host, token, read, grant.timestamp, out),
                    None => self.read(host, token, read, out),
                };
            }
            Request::Begin if planted(Canary::BeginsInThePast) => {
                out.reply(token, Reply::Begun(self.state.applied().timestamp));
                Ok(())
            }
            Request::Begin => self.confirm(host, Waiting::Begin(token)).map_err(Refused::AtOnce),
            Request::Claim { priority, access } => self.claim(host, token, priority, &access)?,
            Request::ReleaseClaims { priority, .. } => {
                self.release_claims(token, priority, out);
                Ok(())
            }
            Request::Step(message) => self.take_step(host, token, &message, prescan.as_ref(), out)?,
            Request::CatchUp => self.confirm(host, Waiting::CatchUp(token)).map_err(Refused::AtOnce),
            Request::Write(write) => self.write(host, token, write, prescan.as_ref(), out)?,
            Request::Settle { attempt, key } => self.settle(host, token, &attempt, &key)?,
            Request::Split { key } => {
                self.split(host, token, key, grant.map_or(FIRST_CHILD, |grant| grant.range), out)?
            }
            Request::Unpin { key } => self
                .evaluate(host, |evaluator, clock| evaluator.pin(&key, false, clock))?
                .and_then(|proposal| self.propose_or_answer(host, token, proposal)),
            Request::ChangeLayout(change) => {
                let members = Arc::clone(self.group.configuration());
                self.evaluate(host, |evaluator, clock| evaluator.change_layout(change, &members, clock))?
                    .and_then(|proposal| self.propose_or_answer(host, token, proposal))
            }
            Request::OpenSession => {
                // The log holds both entries in this order, or the second one is lost as well.
                let room = self.evaluate(host, |evaluator, clock| evaluator.make_room_for_session(clock))?;
                match room.and_then(|proposal| self.propose(host, proposal, None)) {
                    Ok(()) => self
                        .evaluate(host, |evaluator, clock| evaluator.open_session(owner, clock).map(Some))?
                        .and_then(|proposal| self.propose(host, proposal, Some(Awaits::Session(token)))),
                    Err(refused) => Err(refused),
                }
            }
            Request::CloseSession { session } => {
                let proposal =
                    self.evaluate(host, |evaluator, clock| evaluator.close_session(session, clock))?;
                proposal.and_then(|proposal| self.propose_or_answer(host, token, proposal))
            }
            Request::Hold { timestamp, duration } => self
                .evaluate(host, |evaluator, clock| {
                    evaluator.hold(timestamp, duration, owner, clock).map(Some)
                })?
                .and_then(|proposal| self.propose(host, proposal, Some(Awaits::Hold(token)))),
            Request::SetPolicy { replaces, content } => self
                .evaluate(host, |evaluator, clock| evaluator.set_policy(replaces, content, clock).map(Some))?
                .and_then(|proposal| self.propose(host, proposal, Some(Awaits::Done(token)))),
            Request::ReleaseHold { id } => {
                let proposal = self.evaluate(host, |evaluator, clock| evaluator.release_hold(id, clock))?;
                proposal.and_then(|proposal| self.propose_or_answer(host, token, proposal))
            }
        };
        if let Err(refused) = refused {
            self.refuse(host, token, refused, out);
        }
        Ok(())
    }

    /// Refuses a request. A refusal that depends on the state waits like every other reply that shows state.
    pub(in crate::replica) fn refuse<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        refused: Refused,
        out: &mut Gathered,
    ) {
        let refused = match refused {
            Refused::AtOnce(error) => Err(error),
            Refused::ByState(error) => {
                let on = self.group.raft().last_position().index;
                self.confirm(host, Waiting::Reply(HeldReply { token, reply: Err(error), on }))
            }
        };
        if let Err(error) = refused {
            out.refuse(token, error);
        }
    }

    fn write<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        write: Write,
        prescan: Option<&Prescan>,
        out: &mut Gathered,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let traits = Traits::from(&write);
        let next_try = self.end_claims(write.priority, &write);
        let evaluated =
            self.evaluate(host, |evaluator, clock| evaluator.prescanned_write(write, prescan, clock))?;
        if evaluated.as_ref().is_ok_and(Evaluated::is_conflict) {
            self.claim_for(host, next_try);
        }
        Ok(evaluated.and_then(|evaluated| self.conclude(host, token, traits, evaluated, out)))
    }

    /// Proposes the result of a write, or replies with it once that is safe.
    pub(in crate::replica) fn conclude<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        traits: Traits,
        evaluated: Evaluated,
        out: &mut Gathered,
    ) -> Result<(), Refused> {
        let counters = &mut out.transactions;
        counters.repeats += u64::from(traits.is_repeat);
        match evaluated {
            Evaluated::Propose(proposal) => {
                let body = &proposal.effects.body;
                if traits.has_puts || matches!(body, Body::ConditionFailed(failed) if failed.value.is_some())
                {
                    self.check_space(host)?;
                }
                let counter = match body {
                    Body::Written(_) if traits.has_reads => Some(&mut counters.commits_in_one_range),
                    Body::Commit(..) => Some(&mut counters.commits_across_ranges),
                    Body::Conflict(_) => Some(&mut counters.conflicts),
                    _ => None,
                };
                self.propose(host, Some(proposal), Some(Awaits::Write(token)))?;
                counter.into_iter().for_each(|counter| *counter += 1);
            }
            Evaluated::Reply { outcome, depends } => {
                counters.conflicts += u64::from(matches!(outcome, WriteOutcome::Conflict { .. }));
                let is_early =
                    planted(Canary::ConditionBeforeApplied) || planted(Canary::ConditionOnUncommitted);
                let on = if is_early { LogIndex::ZERO } else { depends.on };
                let reply = HeldReply { token, reply: Ok(Reply::Write(outcome)), on };
                if planted(Canary::ConditionOnUncommitted) || planted(Canary::ConditionWithoutConfirmation) {
                    self.reply_when_applied(reply, out);
                } else {
                    self.confirm(host, Waiting::Reply(reply))?;
                }
            }
        }
        Ok(())
    }

    fn settle<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        attempt: &Attempt,
        first_key: &[u8],
    ) -> Result<Result<(), Refused>, StoreFault> {
        let evaluated =
            self.evaluate(host, |evaluator, clock| evaluator.settle(attempt, first_key, clock))?;
        Ok(evaluated.and_then(|evaluated| match evaluated {
            Evaluated::Propose(proposal) => self.propose(host, Some(proposal), Some(Awaits::GivenUp(token))),
            Evaluated::Reply { outcome, depends } => {
                let reply = HeldReply { token, reply: Ok(Reply::Settled(outcome)), on: depends.on };
                Ok(self.confirm(host, Waiting::Reply(reply))?)
            }
        }))
    }

    /// Refuses writes that need space if too few voters have space to spare. Writes that free space are not checked.
    pub(in crate::replica) fn check_space<L, E>(&self, host: &Host<'_, L, E>) -> Result<(), RequestError> {
        let window = host.settings.raft.election_timeout;
        match host.peers.short_of_space(host.now, self.group.configuration(), window) {
            Some(nodes) => Err(RequestError::DiskReserve { nodes }),
            None => Ok(()),
        }
    }

    /// Evaluates a request on the applied state and the effects in flight. Refuses it if this replica is not ready.
    pub(in crate::replica) fn evaluate<L, E: Engine, T>(
        &mut self,
        host: &Host<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<T, RangeError>,
    ) -> Result<Result<T, Refused>, StoreFault> {
        if self.is_frozen() {
            return Ok(Err(RESHAPING.into()));
        }
        self.evaluate_even_frozen(host, call)
    }

    pub(in crate::replica) fn evaluate_even_frozen<L, E: Engine, T>(
        &mut self,
        host: &Host<'_, L, E>,
        call: impl FnOnce(&Evaluator<'_, E>, &mut Earliest) -> Result<T, RangeError>,
    ) -> Result<Result<T, Refused>, StoreFault> {
        if self.is_reshaping() {
            return Ok(Err(RESHAPING.into()));
        }
        let Self { state, leadership, group, .. } = self;
        let (overlay, mut clock) =
            match leadership.as_mut().and_then(|of| of.ready(host, group.configuration())) {
                Some(ready) => ready,
                None => return Ok(Err(self.not_ready().into())),
            };
        let (engine, limits) = (host.engine, &host.settings.limits);
        let system = host.system.filter(|_| !state.kind().holds_cluster_state()).map(Replica::state);
        Ok(match call(&Evaluator { state, overlay, engine, limits, system }, &mut clock) {
            Ok(evaluated) => Ok(evaluated),
            Err(error) => Err(refused(error)?),
        })
    }

    /// Proposes the result of an evaluation, if there is one. Nothing else may be evaluated until the log has accepted
    /// it. If the log refuses it, it has no effect.
    pub(in crate::replica) fn propose<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        proposal: Option<Proposal>,
        awaits: Option<Awaits>,
    ) -> Result<(), Refused> {
        let Some(Proposal { effects, entry }) = proposal else { return Ok(()) };
        if awaits.is_some() && self.pending.proposals.len() >= host.settings.waiting {
            let what = "too many writes are waiting";
            return Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into());
        }
        let granted = self.leadership.as_ref().and_then(|leadership| leadership.timestamps.granted());
        assert!(
            !self.state.kind().uses_oracle() || granted == Some(effects.timestamp),
            "a user range takes its timestamps from the oracle"
        );
        self.wake(host);
        // The leader of a user range serves its fresh reads, but every replica has its part in a split or a merge.
        let is_quiet = self.state.kind().uses_oracle() && !effects.body.is_reshaping();
        let position = self.group.propose(host.now.time, entry, is_quiet).map_err(not_proposed)?;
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

    /// Proposes an entry, or replies without one if there is nothing to propose: the requested state already exists, or
    /// will exist once everything in flight is applied.
    pub(in crate::replica) fn propose_or_answer<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        proposal: Option<Proposal>,
    ) -> Result<(), Refused> {
        if proposal.is_some() {
            return self.propose(host, proposal, Some(Awaits::Done(token)));
        }
        let on = self.group.raft().last_position().index;
        Ok(self.confirm(host, Waiting::Reply(HeldReply { token, reply: Ok(Reply::Done), on }))?)
    }
}
