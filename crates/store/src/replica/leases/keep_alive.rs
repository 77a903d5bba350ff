//! Keep-alives. All that wait at one moment share an entry, which writes no versions.

use storage::engine::Engine;

use super::fitting;
use crate::command::effects::Body;
use crate::command::etcd::{Command, Update};
use crate::command::request::{Call, LeaseId, Request, RequestError, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::range::Proposal;
use crate::replica::oracle::Job;
use crate::replica::requests::{HeldResponse, Refused, Waiting};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};
use crate::types::LeaseName;

/// The keep-alives that wait for the next entry of a leadership.
#[derive(Debug, Default)]
pub(in crate::replica) struct KeepAlives(Vec<Call>);

impl KeepAlives {
    /// Returns them to the router at the end of the leadership.
    pub(in crate::replica) fn step_down(&mut self, out: &mut Outbox) {
        out.router.returned.append(&mut self.0);
    }
}

fn lease_of(call: &Call) -> Option<&LeaseId> {
    if let Request::KeepAlive(lease) = &call.request { Some(lease) } else { None }
}

fn etcd_lease_of(call: &Call) -> Option<i64> {
    let Request::Etcd(command) = &call.request else { return None };
    if let Command::KeepAlive(id) = **command { Some(id) } else { None }
}

impl Replica {
    fn take_keep_alives(&mut self) -> Vec<Call> {
        self.leadership.as_mut().map(|of| std::mem::take(&mut of.keep_alives.0)).unwrap_or_default()
    }

    /// Resets the timer of a lease when its keep-alive reaches the leader. The holder is alive, even if the request has
    /// to be refused. Otherwise an expiry could get ahead of its next attempt after an outage.
    pub(in crate::replica) fn keep_alive_arrived<L, E>(&mut self, context: &Context<'_, L, E>, call: &Call) {
        let is_current =
            |id: &&LeaseId| self.state.leases().get(&id.key).is_some_and(|of| of.version == id.version);
        let is_own = |id: &i64| self.state.etcd().leases().get(id).is_some_and(|of| of.is_open_to(call.by));
        let native = lease_of(call).filter(is_current).map(|lease| LeaseName::Key(lease.key.clone()));
        if let Some(name) = native.or(etcd_lease_of(call).filter(is_own).map(LeaseName::Etcd))
            && self.leads()
            && !planted(Mutant::RefusalNotCounted)
        {
            self.timers.reset(&self.state, &name, context.now.time);
        }
    }

    /// Lets a keep-alive wait for the next entry.
    pub(in crate::replica) fn queue_keep_alive<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let waiting =
            self.pending.waiting_reads() + self.leadership.as_ref().map_or(0, |of| of.keep_alives.0.len());
        let checked = self.evaluate(context, |evaluator, _| {
            if waiting >= context.settings.waiting {
                let what = "too many keep-alives are waiting";
                return Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into());
            }
            lease_of(&call).map_or(Ok(()), |lease| evaluator.check_key(&lease.key).map(drop))
        })?;
        match (checked, &mut self.leadership) {
            (Ok(()), Some(leadership)) => {
                leadership.keep_alives.0.push(call);
                if leadership.keep_alives.0.len() == 1 && self.state.kind().uses_oracle() {
                    self.queue(Job::KeepAlives, out);
                }
            }
            (Ok(()), None) => out.router.returned.push(call),
            (Err(refused), _) => self.refuse(context, call.token, refused, out),
        }
        Ok(())
    }

    /// Refuses the waiting keep-alives, because their entry gets no timestamp.
    pub(in crate::replica) fn refuse_keep_alives(&mut self, error: &RequestError, out: &mut Outbox) {
        self.take_keep_alives().into_iter().for_each(|call| out.refuse(call.token, error.clone()));
    }

    /// Renews the leases of the waiting keep-alives. A user range must have a timestamp for that.
    pub(in crate::replica) fn renew_leases<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let mut calls = self.take_keep_alives();
        let for_etcd = calls.extract_if(.., |call| lease_of(call).is_none()).collect();
        self.renew_etcd_leases(context, for_etcd, out)?;
        let keys = calls.iter().filter_map(lease_of).map(|lease| &lease.key);
        let fit = fitting(keys, &context.settings.limits);
        out.router.returned.extend(calls.drain(fit..));
        let (mut keys, mut verdicts) = (Vec::new(), Vec::new());
        for call in calls {
            let Some(call) = self.let_through(context, call, out) else { continue };
            let Some(lease) = lease_of(&call).cloned() else { continue };
            let Some(call) = self.wait_for_writers(context, call, &lease.key, out) else { continue };
            let Some(call) = self.pass_intents(context, call, out)? else { continue };
            let current = match self.overlay() {
                Some(overlay) if !planted(Mutant::AliveAfterExpiry) => overlay.lease(&self.state, &lease.key),
                _ => self.state.leases().get(&lease.key).copied(),
            };
            let ttl = current.filter(|current| current.version == lease.version).map(|current| current.ttl);
            keys.extend(ttl.map(|_| lease.key));
            verdicts.push((call.token, Response::KeptAlive(ttl)));
        }
        if verdicts.is_empty() {
            return Ok(());
        }
        let renews = !keys.is_empty();
        let entry = self.evaluate(context, |evaluator, clock| {
            renews.then(|| evaluator.propose(Body::KeepAlive(keys), clock)).transpose()
        })?;
        self.answer_keep_alives(context, entry, verdicts, out);
        Ok(())
    }

    fn renew_etcd_leases<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        mut calls: Vec<Call>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        out.router.returned.extend(calls.drain(calls.len().min(context.settings.limits.batch_operations)..));
        let calls: Vec<_> =
            calls.into_iter().filter_map(|call| self.let_through(context, call, out)).collect();
        if calls.is_empty() {
            return Ok(());
        }
        // If the evaluation is refused, so are all of them.
        let mut verdicts: Vec<_> = calls.iter().map(|call| (call.token, Response::Done)).collect();
        let entry = self.evaluate(context, |evaluator, clock| {
            let mut all: Option<Update> = None;
            for (call, (_, verdict)) in calls.iter().zip(&mut verdicts) {
                let id = etcd_lease_of(call).unwrap_or_default();
                let (update, outcome) = evaluator.etcd(Command::KeepAlive(id), call.by, clock)?;
                *verdict = Response::Etcd(Box::new(outcome));
                match (&mut all, update) {
                    (Some(all), Some(mut update)) => all.renewed.append(&mut update.renewed),
                    (all @ None, update) => *all = update,
                    (Some(_), None) => {}
                }
            }
            evaluator.propose_etcd(all, clock)
        })?;
        self.answer_keep_alives(context, entry, verdicts, out);
        Ok(())
    }

    /// Proposes the entry that renews some leases, if there are any, and sends the verdicts once that is safe.
    fn answer_keep_alives<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        entry: Result<Option<Proposal>, Refused>,
        verdicts: Vec<(Token, Response)>,
        out: &mut Outbox,
    ) {
        let renews = matches!(entry, Ok(Some(_)));
        let proposed = entry.and_then(|entry| {
            if planted(Mutant::KeepAliveShed) {
                self.check_space(context)?;
            }
            self.propose(context, entry, None)
        });
        let on = self.group.raft().last_position().index;
        for (token, verdict) in verdicts {
            let response = HeldResponse { token, response: Ok(verdict), on };
            match &proposed {
                // If the entry commits, no later leader had written anything when it was proposed.
                Ok(()) if renews => self.respond_when_applied(response, out),
                Ok(()) => self
                    .confirm(context, Waiting::Response(response))
                    .unwrap_or_else(|error| out.refuse(token, error)),
                Err(refused) => self.refuse(context, token, refused.clone(), out),
            }
        }
    }
}
