//! Serves the requests that stage and resolve intents, and keeps other writes from passing them.

use bytes::Bytes;
use keys::Bounds;
use storage::engine::Engine;

use crate::command::effects::Body;
use crate::command::intent::{Intent, LockOwner, Stage, Verdict};
use crate::command::request::{Call, Request, Response, Token, VERSION_BYTES};
use crate::command::transaction::Priority;
use crate::mutant::{Mutant, planted};
use crate::range::{Obstruction, Wanted};
use crate::replica::requests::{Awaits, Refused};
use crate::replica::{Context, Outbox, Replica, StoreFault};

impl Stage {
    /// Returns its place among those who wait for the locks of two-phase commit.
    pub(super) fn priority(&self, token: Token) -> Priority {
        Priority { age: self.owner.opened, id: token.0 }
    }
}

impl Replica {
    fn has_holders(&self) -> bool {
        self.overlay().is_some_and(|overlay| !overlay.holders().is_empty())
    }

    /// Returns a request if no owner of intents is in its way. Otherwise it waits or is refused.
    pub(in crate::replica) fn pass_intents<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<Option<Call>, StoreFault> {
        let (verdict, Obstruction { owner, wanted }) = match &call.request {
            Request::Resolve { owner, .. } if self.is_ready_to_lead() => {
                match self.verdict(context, owner)? {
                    verdict if self.may_resolve(verdict) => return Ok(Some(call)),
                    open @ Verdict::Open(_) => {
                        (open, Obstruction { owner: owner.clone(), wanted: Vec::new() })
                    }
                    Verdict::Committed { .. } | Verdict::Missing(_) => {
                        out.router.returned.push(call);
                        return Ok(None);
                    }
                }
            }
            request if self.has_holders() => {
                match self.evaluate(context, |evaluator, _| evaluator.obstruction(request))? {
                    Ok(None) => return Ok(Some(call)),
                    Ok(Some(obstruction)) => (self.verdict(context, &obstruction.owner)?, obstruction),
                    Err(refused) => {
                        self.refuse(context, call.token, refused, out);
                        return Ok(None);
                    }
                }
            }
            _ => return Ok(Some(call)),
        };
        let Some(leadership) = &mut self.leadership else { return Ok(Some(call)) };
        let own = &mut leadership.transactions;
        match (verdict, leadership.timestamps.granted()) {
            // The client may know that the owner has ended, so only a new read of the record may lock it out.
            (Verdict::Open(through), Some(granted)) => {
                own.await_verdict(context, &self.state, (&owner, granted.max(through.next())), call, out);
            }
            (Verdict::Open(_), None) => own.lock_out(&call, &owner, out),
            (Verdict::Committed { .. } | Verdict::Missing(_), _) => {
                let obstacle = own.want_resolved(&owner, wanted);
                own.wait(context, obstacle, call, out);
            }
        }
        Ok(None)
    }

    /// Returns those of the keys of overdue leases that no staged lock keeps from expiring.
    pub(in crate::replica) fn without_staged_locks<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        keys: Vec<Bytes>,
    ) -> Result<Vec<Bytes>, StoreFault> {
        if !self.has_holders() || planted(Mutant::ExpiryIgnoresIntents) {
            return Ok(keys);
        }
        Ok(self.evaluate(context, |evaluator, _| evaluator.deletable(keys))?.unwrap_or_default())
    }

    /// Takes the locks of a stage whose turn has come.
    pub(in crate::replica) fn stage<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        stage: &Stage,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        self.transactions().into_iter().for_each(|own| own.release(stage.priority(token)));
        let staged = self.evaluate(context, |evaluator, clock| evaluator.stage(stage, clock))?;
        Ok(staged.and_then(|(proposal, response)| {
            let bytes = space_of(&proposal.effects.body);
            if bytes > 0 && !planted(Mutant::StageIgnoresReserve) {
                self.take_space(context, stage.frees_space.then_some(bytes))?;
            }
            self.propose_for_intents(
                context,
                Some(proposal),
                Some(Awaits::Response(token, Box::new(response))),
                out,
            )
        }))
    }

    /// Resolves a page of the intents of an owner that has ended.
    pub(in crate::replica) fn resolve_span<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        owner: &LockOwner,
        keys: Bounds,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (range, verdict) = (self.state.descriptor().bounds(), self.verdict(context, owner)?);
        let beyond = range.end_before(&keys.end).then_some(range.end);
        let resolved = self.evaluate(context, |evaluator, clock| {
            let (entry, stop) =
                evaluator.resolve_intents(owner, verdict, &[Wanted { keys, reverse: false }], clock)?;
            // A deposed leader may have missed intents. If this entry commits, it has not.
            let needs_proof = entry.is_none() && !planted(Mutant::ResolvedWithoutProof);
            let proof = needs_proof.then(|| evaluator.propose(Body::Tick, clock)).transpose()?;
            Ok((entry.or(proof), Response::Resolved { resume: stop.or(beyond) }))
        })?;
        Ok(resolved.and_then(|(entry, response)| {
            if entry.is_none() {
                out.respond(token, response);
                return Ok(());
            }
            self.propose_for_intents(context, entry, Some(Awaits::Response(token, Box::new(response))), out)
        }))
    }
}

/// Returns the space that the intents of an entry need, apart from deletes. A put is stored twice, and resolving it is
/// never refused.
fn space_of(body: &Body) -> usize {
    let Body::Stage(staged) = body else { return 0 };
    let intents = staged.intents.iter().map(|new| match &new.intent {
        Intent::Put(value) => 2 * (new.key.len() + value.len() + VERSION_BYTES),
        Intent::Lock(_) => new.key.len() + VERSION_BYTES,
        Intent::Delete => 0,
    });
    intents.chain(staged.spans.iter().map(|span| span.start.len() + span.end.len())).sum()
}
