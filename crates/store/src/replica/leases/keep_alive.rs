//! Keep-alives. All that wait at one moment share an entry, which writes no versions.

use super::fitting;
use crate::canary::{Canary, planted};
use crate::command::effects::Body;
use crate::command::request::{Call, LeaseId, Reply, Request, RequestError, Token};
use crate::replica::oracle::Job;
use crate::replica::requests::{HeldReply, Waiting};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};
use crate::storage::engine::Engine;
use crate::types::{ClusterVersion, Ttl};

/// The keep-alives that wait for the next entry of a leadership.
#[derive(Debug, Default)]
pub(in crate::replica) struct KeepAlives(Vec<Call>);

impl KeepAlives {
    /// Returns them to the router at the end of the leadership.
    pub(in crate::replica) fn step_down(&mut self, out: &mut Outbox) {
        out.returned.append(&mut self.0);
    }
}

fn lease_of(call: &Call) -> Option<&LeaseId> {
    if let Request::KeepAlive(lease) = &call.request { Some(lease) } else { None }
}

impl Replica {
    fn take_keep_alives(&mut self) -> Vec<Call> {
        self.leadership.as_mut().map(|of| std::mem::take(&mut of.keep_alives.0)).unwrap_or_default()
    }

    /// Resets the timer of a lease when its keep-alive reaches the leader. The holder is alive, even if the request has
    /// to be refused. Otherwise an expiry could get ahead of its next attempt after an outage.
    pub(in crate::replica) fn keep_alive_arrived<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        lease: &LeaseId,
    ) {
        let is_current = self.state.leases().get(&lease.key).is_some_and(|of| of.version == lease.version);
        if is_current && self.leads() && !planted(Canary::RefusalNotCounted) {
            self.timers.reset(&self.state, &lease.key, context.now.time);
        }
    }

    /// Lets a keep-alive wait for the next entry.
    pub(in crate::replica) fn queue_keep_alive<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Some(lease) = lease_of(&call) else { return Ok(()) };
        let waiting =
            self.pending.waiting_reads() + self.leadership.as_ref().map_or(0, |of| of.keep_alives.0.len());
        let checked = self.evaluate(context, |evaluator, _| {
            if waiting >= context.settings.waiting {
                let what = "too many keep-alives are waiting";
                return Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into());
            }
            evaluator.check_version(ClusterVersion::LEASES)?;
            evaluator.check_key(&lease.key)
        })?;
        match (checked, &mut self.leadership) {
            (Ok(_), Some(leadership)) => {
                leadership.keep_alives.0.push(call);
                if leadership.keep_alives.0.len() == 1 && self.state.kind().uses_oracle() {
                    self.queue(Job::KeepAlives, out);
                }
            }
            (Ok(_), None) => out.returned.push(call),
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
        let keys = calls.iter().filter_map(lease_of).map(|lease| &lease.key);
        let fit = fitting(keys, &context.settings.limits);
        out.returned.extend(calls.drain(fit..));
        let (mut keys, mut verdicts) = (Vec::new(), Vec::<(Token, Option<Ttl>)>::new());
        for call in calls {
            let Some(call) = self.let_through(context, call, out) else { continue };
            let Some(lease) = lease_of(&call).cloned() else { continue };
            let Some(call) = self.wait_for_writers(context, call, &lease.key, out) else { continue };
            let current = match self.overlay() {
                Some(overlay) if !planted(Canary::AliveAfterExpiry) => overlay.lease(&self.state, &lease.key),
                _ => self.state.leases().get(&lease.key).copied(),
            };
            let ttl = current.filter(|current| current.version == lease.version).map(|current| current.ttl);
            keys.extend(ttl.map(|_| lease.key));
            verdicts.push((call.token, ttl));
        }
        if verdicts.is_empty() {
            return Ok(());
        }
        let renews = !keys.is_empty();
        let entry = self.evaluate(context, |evaluator, clock| {
            renews.then(|| evaluator.propose(Body::KeepAlive(keys), clock)).transpose()
        })?;
        let proposed = entry.and_then(|entry| {
            if planted(Canary::KeepAliveShed) {
                self.check_space(context)?;
            }
            self.propose(context, entry, None)
        });
        let on = self.group.raft().last_position().index;
        for (token, ttl) in verdicts {
            let reply = HeldReply { token, reply: Ok(Reply::KeptAlive(ttl)), on };
            match &proposed {
                // If the entry commits, no later leader had written anything when it was proposed.
                Ok(()) if renews => self.reply_when_applied(reply, out),
                Ok(()) => self
                    .confirm(context, Waiting::Reply(reply))
                    .unwrap_or_else(|error| out.refuse(token, error)),
                Err(refused) => self.refuse(context, token, refused.clone(), out),
            }
        }
        Ok(())
    }
}
