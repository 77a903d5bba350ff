//! The etcd keyspace on a replica of the first range: commands, the expiry of leases, and garbage collection.

use keys::Timestamp;
use raft::Time;
use storage::engine::{Engine, View};

use super::context::Context;
use super::error::StoreFault;
use super::outbox::Outbox;
use super::requests::{Awaits, HeldResponse, Refused, Waiting};
use super::settings::Settings;
use super::{Replica, SHORT_MILLIS};
use crate::command::etcd::{Answer, Command, Revision, Revisions, Update};
use crate::command::request::{RequestError, Requester, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::range::SkippingView;
use crate::range::etcd::{Reader, sweep};
use crate::range::gc::Ages;
use crate::types::LeaseName;

/// The maximum number of leases that end at once. Each takes an entry.
const EXPIRIES: usize = 1_000;

/// The ages of revisions on a replica, and its progress in removing garbage.
#[derive(Debug)]
pub(super) struct EtcdGc {
    current: Ages,
    compacted: Ages,
    /// The sweep is known to have reached this threshold.
    swept: Revision,
}

impl EtcdGc {
    pub(super) fn new(settings: &Settings) -> Self {
        let (current, compacted) = (Ages::new(settings.etcd_retention), Ages::new(settings.etcd_sweep_delay));
        Self { current, compacted, swept: 0 }
    }

    pub(super) fn observe(&mut self, now: Time, revisions: Revisions) {
        self.current.observe(now, Timestamp(revisions.current.cast_unsigned()));
        self.compacted.observe(now, Timestamp(revisions.compacted.max(0).cast_unsigned()));
    }

    /// Notes that a snapshot has brought the tables of another replica.
    pub(super) fn data_replaced(&mut self) {
        self.swept = 0;
    }
}

impl Replica {
    /// Evaluates a command, and proposes its effects or responds once that is safe.
    pub(super) fn run_etcd<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        by: Requester,
        command: Command,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let is_about_time = matches!(command, Command::TimeToLive { .. } | Command::Leases);
        let evaluated = self.evaluate(context, |evaluator, clock| {
            let (update, outcome) = evaluator.etcd(command, by, clock)?;
            let needs_space = update.as_ref().is_some_and(Update::needs_space);
            Ok((evaluator.propose_etcd(update, clock)?, needs_space, outcome))
        })?;
        Ok(evaluated.and_then(|(proposal, needs_space, mut outcome)| {
            if let (true, Ok(response)) = (is_about_time, &mut outcome) {
                self.read_timers(context.now.time, &mut response.answer);
            }
            let response = Response::Etcd(Box::new(outcome));
            if needs_space {
                self.check_space(context)?;
            }
            if proposal.is_some() {
                if !self.pending.has_room_for(&response, context.settings) {
                    let what = "too many results of writes are waiting to be returned";
                    return Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into());
                }
                return self.propose(context, proposal, Some(Awaits::Response(token, Box::new(response))));
            }
            if planted(Mutant::HeaderUncommitted) {
                out.respond(token, response);
                return Ok(());
            }
            let on = self.group.raft().last_position().index;
            Ok(self.confirm(context, Waiting::Response(HeldResponse { token, response: Ok(response), on }))?)
        }))
    }

    /// Completes an answer with what only the timers know. A lease whose grant is in flight has none yet.
    fn read_timers(&self, now: Time, answer: &mut Answer) {
        let due = |id: i64| self.timers.due(&LeaseName::Etcd(id));
        match answer {
            Answer::Lease { id, remaining, .. } => {
                *remaining = due(*id).map_or(*remaining, |due| due.since(now).as_secs().cast_signed());
            }
            Answer::Leases(ids) => ids.sort_by_cached_key(|id| (due(*id).is_none(), due(*id))),
            Answer::Txn(_) | Answer::Done => {}
        }
    }

    /// Revokes the first of these leases. The others are left for the next time.
    pub(super) fn expire_etcd_leases<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        overdue: &[i64],
    ) -> Result<(), StoreFault> {
        let mut keys = 0;
        for id in overdue.iter().take(EXPIRIES) {
            self.propose_unasked(context, |evaluator, clock| {
                let (update, _) = evaluator.etcd(Command::Revoke(*id), Requester::default(), clock)?;
                keys += update.as_ref().map_or(0, |update| update.changes.len());
                evaluator.propose_etcd(update, clock)
            })?;
            if keys >= context.settings.limits.batch_operations {
                break;
            }
        }
        Ok(())
    }

    /// Compacts what is older than the retention, and lets the GC threshold follow the compactions.
    pub(super) fn collect_etcd<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        let Settings { etcd_retention, etcd_sweep_delay, .. } = *context.settings;
        let before =
            |ages: &Ages, age| ages.older_than(context.now.time, age).map_or(0, |of| of.0.cast_signed());
        let aged = if etcd_retention.is_zero() { 0 } else { before(&self.etcd_gc.current, etcd_retention) };
        let compacted = before(&self.etcd_gc.compacted, etcd_sweep_delay);
        self.propose_unasked(context, |evaluator, clock| evaluator.collect_etcd(aged, compacted, clock))
    }

    pub(super) fn has_etcd_garbage(&self) -> bool {
        self.etcd_gc.swept < self.state.etcd().revisions().threshold
    }

    /// Removes some garbage.
    pub(super) fn sweep_etcd<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        budget: usize,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let threshold = self.state.etcd().revisions().threshold;
        let view = context.engine.view().in_passing();
        let (batch, is_done) = sweep(&view, threshold, budget)?;
        if is_done {
            self.etcd_gc.swept = threshold;
        }
        if !batch.is_empty() {
            out.applied.removals += batch.changes.len();
            context.engine.write(batch)?;
        }
        Ok(())
    }

    /// Returns a reader of the applied keyspace.
    pub(crate) fn etcd_reader<E: Engine>(
        &self,
        engine: &E,
    ) -> Result<Reader<SkippingView<E::View>>, RequestError> {
        self.check_readable(planted(Mutant::ViewDuringInstall))?;
        Ok(Reader::new(self.tombstone_spans.lend(engine.view()), self.state.etcd().revisions()))
    }
}
