//! Outputs of the store.

use raft::RangeId;
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::{LogBatch, LogReader};

use super::Store;
use super::admin::{AdminError, AdminResponse};
use super::balancer::PlanJob;
use super::disk::BatchSeq;
use super::network::NodeEnvelope;
use super::scheduler::{Done, Duty, Workers};
use crate::command::control::ControlMessage;
use crate::command::request::{self, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::{Now, Outbox, SnapshotEvent, StoreFault};

/// The most descriptions in one control message.
const DESCRIPTIONS: usize = 256;

/// Work for the caller. All parts may run in parallel; a caller that runs them one by one should keep this order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// Envelopes to send. None of them has to wait for `log`.
    pub envelopes: Vec<NodeEnvelope>,
    /// A log batch to make durable, in the order of the sequence numbers. Then call [`Store::log_persisted`].
    pub log: Option<(BatchSeq, LogBatch)>,
    /// Responses to clients.
    pub responses: Vec<(Token, request::Result<Response>)>,
    /// Writes that were found waiting for other transactions, here or in another range. A late response to one of them
    /// is no sign of overload. Each is named at most once.
    pub blocked: Vec<Token>,
    /// Responses to administrators.
    pub admin: Vec<(Token, Result<AdminResponse, AdminError>)>,
    /// Events for the snapshot worker.
    pub snapshots: Vec<SnapshotEvent>,
    /// Flush the data engine, which may overlap with further calls to the store. Then call [`Store::flushed`].
    pub flush: bool,
    /// Run this job, which may overlap with further calls to the store. Then call [`Store::planned`]. There is only one
    /// at a time.
    pub plan: Option<Box<PlanJob>>,
    /// Stop the process. The output contains nothing else, and no output follows it.
    pub fault: Option<StoreFault>,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the work that has come up since the last call, or `None` if there is none. Call this until it returns
    /// `None`, passing in any new input between calls.
    pub fn poll_output(&mut self, now: Now, workers: &mut dyn Workers<L, E>) -> Option<Output> {
        // Steps that have just arrived join the next request to the oracle.
        self.route_returned(now);
        self.throttle.set_has_uncounted(false);
        // The user ranges depend on the first range, and on the timestamps that it hands out.
        self.serve_first(now);
        if self.replicas.is_split() && self.fault.is_none() {
            self.do_round(now);
            self.poll_oracle(now, workers);
        }
        self.review(now);
        self.serve_user_ranges(now, workers);
        self.advance_merges(now);
        self.report_descriptions(now);
        self.run_internal_requests(now);
        self.read_for_followers(now);
        if let Some(fault) = &self.fault {
            let fault = (!std::mem::replace(&mut self.fault_reported, true)).then(|| fault.clone());
            return fault.map(|fault| Output { fault: Some(fault), ..Output::default() });
        }
        let has_more = self.is_oracle_due(now) || self.scheduler.has_work() || self.is_review_due();
        let output = self.take(now);
        (has_more || output != Output::default()).then_some(output)
    }

    /// Lets the first range do its work, if it may have any.
    pub(super) fn serve_first(&mut self, now: Now) {
        if !self.scheduler.take_first() || self.fault.is_some() {
            return;
        }
        let done =
            self.visit(now, FIRST_RANGE, |first, context, out| Duty::Serve.perform(first, context, out));
        self.follow_up(now, done.as_slice());
        if self.fault.is_none()
            && let Some(first) = self.replicas.first()
        {
            if first.leads() {
                self.membership.accept();
            }
            if first.leader().is_some() {
                self.restore_check.end();
            }
            self.follow_system(now);
        }
    }

    fn serve_user_ranges(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        let ranges = self.scheduler.take_user_ranges();
        if self.fault.is_some() {
            return;
        }
        let duties = ranges.in_turn().map(|range| (range, Duty::Serve));
        let done = self.work(now, duties, workers);
        if let Some(last) = done.iter().take_while(|done| done.had_room).last() {
            self.scheduler.pass_turn(last.range);
        }
        self.follow_up(now, &done);
    }

    /// Acts on what has changed while replicas were served.
    fn follow_up(&mut self, now: Now, served: &[Done]) {
        // This comes first, because a merge removes its right half, which may be among them.
        served.iter().for_each(|done| self.note_served(now, done));
        if self.fault.is_some() {
            return;
        }
        for right in std::mem::take(&mut self.outbox.ranges.absorbed) {
            self.counters.merges += 1;
            self.remove_replica(now, right);
        }
        served.iter().filter(|done| done.was_reshaped).for_each(|done| self.replicas.reshaped(done.range));
        let started = self.start_split_children(now);
        self.fail(started);
        // Installs come last, because they rely on who owns which keys.
        served.iter().for_each(|done| self.install_if_ready(now, done.range));
    }

    /// Updates what the store knows about a replica. The range stays dirty if it has more to do.
    fn note_served(&mut self, now: Now, done: &Done) {
        let range = done.range;
        let Some(replica) = self.replicas.get(range) else { return };
        let (standing, has_lost_disk) =
            (replica.standing(&self.context(now, range)), replica.has_lost_disk());
        self.scheduler.schedule(range, replica.next_deadline());
        self.note_result(done);
        self.replicas.served(range, standing);
        if has_lost_disk && !self.membership.has_lost_disk() && !planted(Mutant::LostDiskOfOneRange) {
            self.membership.lose_disk();
            let overruled = self.is_overruled(now, range);
            self.each(now, |replica, _| replica.lose_disk(overruled));
        }
    }

    /// Notes whether a replica has more to do, or has failed.
    pub(super) fn note_result(&mut self, done: &Done) {
        match &done.is_idle {
            Ok(true) => {}
            Ok(false) => self.scheduler.mark(done.range),
            Err(fault) => self.fail(Err(fault.clone())),
        }
    }

    pub(super) fn is_overruled(&self, now: Now, range: RangeId) -> bool {
        self.replica_status(now, range).is_some_and(|status| status.raft.overruled)
    }

    fn report_descriptions(&mut self, now: Now) {
        for some in std::mem::take(&mut self.outbox.ranges.descriptions).chunks(DESCRIPTIONS) {
            self.tell_system_leader(now, ControlMessage::Described(some.to_vec()));
        }
    }

    /// Passes on what the system range has for the user ranges.
    fn follow_system(&mut self, now: Now) {
        let Some((at, _)) = self.replicas.system().map(|system| system.members()) else { return };
        self.take_own_control_messages(now);
        if self.membership.follow_configuration(at) {
            self.unquiesce_ranges(now, None);
        }
    }

    fn take(&mut self, now: Now) -> Output {
        let Outbox { network, mut log, clients, applied, scheduler, snapshots, .. } = self.outbox.take();
        self.disk.applied(applied.entries, applied.bytes);
        self.disk.swept(now.time, applied.removals);
        if applied.has_checkpoint && !planted(Mutant::CheckpointIsNotFlushed) {
            self.disk.checkpoint_written(now.time, &self.settings);
        }
        if applied.access_changed {
            // After a crash, the node must not let in callers that it has already locked out.
            self.disk.hurry_flush();
        }
        clients
            .member_changes
            .into_iter()
            .for_each(|(token, result)| self.members_changed(now, token, result));

        self.scheduler.sessions_used(scheduler.session_uses);
        self.scheduler.add_sweeps(scheduler.sweeps, applied.effort, &self.settings);
        self.membership.record_first_voters(&mut log.items);
        let log = self.disk.submit(log.writes, log.items);
        let keeps_waiting = planted(Mutant::AwaitsSyncOfNothing)
            || planted(Mutant::ReadsHoldUpWrites) && self.scheduler.has_work();
        if self.disk.unpersisted_bytes() == 0 && !keeps_waiting {
            self.throttle.log_idle(self.replicas.waiting_bytes(), &self.settings);
        }
        let flush = self.disk.begin_flush(now.time, &self.settings, self.peers.spare_bytes() == 0);
        if flush {
            self.replicas.flush_begun();
        }
        Output {
            envelopes: self.envelopes(now, network.messages, network.control_messages),
            log,
            responses: clients.responses,
            blocked: clients.blocked,
            admin: std::mem::take(&mut self.admin_responses),
            snapshots,
            flush,
            plan: self.balancer.take_job(),
            fault: None,
        }
    }
}
