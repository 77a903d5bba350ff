//! Outputs of the store.

use raft::RangeId;

use super::admin::{AdminError, AdminReply};
use super::envelope::NodeEnvelope;
use super::log_writes::BatchSeq;
use super::work::{Done, Duty, Workers};
use super::{FIRST_RANGE, Store};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::{LogBatch, LogReader};
use crate::note::Note;
use crate::range::FIRST_CHILD;
use crate::replica::{Gathered, Now, SnapshotEvent, StoreFault};
use crate::request::{self, LOWEST_KEY, Reply, Token};
use crate::transaction::Bounds;

/// The most descriptions in one note.
const DESCRIPTIONS: usize = 256;

/// Work for the caller. All parts may run in parallel; a caller that runs them one by one should keep this order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// Envelopes to send. None of them has to wait for `log`.
    pub envelopes: Vec<NodeEnvelope>,
    /// A log batch to make durable, in the order of the sequence numbers. Then call [`Store::log_persisted`].
    pub log: Option<(BatchSeq, LogBatch)>,
    /// Replies to clients.
    pub replies: Vec<(Token, request::Result<Reply>)>,
    /// Replies to administrators.
    pub admin: Vec<(Token, Result<AdminReply, AdminError>)>,
    /// Events for the snapshot carrier.
    pub snapshots: Vec<SnapshotEvent>,
    /// Flush the data engine, which may overlap with further calls to the store. Then call [`Store::flushed`].
    pub flush: bool,
    /// Stop the process. The output contains nothing else, and no output follows it.
    pub fault: Option<StoreFault>,
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Returns the work that has come up since the last call, or `None` if there is none. Call this until it returns
    /// `None`, passing in any new input between calls.
    pub fn poll_output(&mut self, now: Now, workers: &mut dyn Workers<L, E>) -> Option<Output> {
        // Steps that have just arrived join the next question to the clock.
        self.route_returned(now);
        // The children depend on the first range, and on the timestamps that it hands out.
        self.serve_first(now);
        if self.replicas.system().is_some() && self.fault.is_none() {
            self.do_round(now);
            self.consult_clock(now, workers);
        }
        self.review(now);
        self.serve_children(now, workers);
        self.tend_merges(now);
        self.report_descriptions(now);
        self.run_errands(now);
        self.read_for_followers(now);
        if let Some(fault) = &self.fault {
            let fault = (!std::mem::replace(&mut self.fault_reported, true)).then(|| fault.clone());
            return fault.map(|fault| Output { fault: Some(fault), ..Output::default() });
        }
        let has_more = self.is_clock_due() || !self.dirty.is_empty() || self.is_review_due();
        let output = self.take(now);
        (has_more || output != Output::default()).then_some(output)
    }

    /// Lets the first range do its work, if it may have any.
    pub(super) fn serve_first(&mut self, now: Now) {
        if !self.dirty.remove(&FIRST_RANGE) || self.fault.is_some() {
            return;
        }
        let done = self.visit(now, FIRST_RANGE, |first, host, out| Duty::Serve.perform(first, host, out));
        self.follow_up(now, done.as_slice());
        if self.fault.is_none()
            && let Some(first) = self.replicas.first()
        {
            self.is_accepted |= first.leads();
            if first.leader().is_some() {
                self.comparing.end();
            }
            self.follow_system(now);
        }
    }

    fn serve_children(&mut self, now: Now, workers: &mut dyn Workers<L, E>) {
        let (children, turn) = (self.dirty.split_off(&FIRST_CHILD), self.turn);
        if self.fault.is_some() {
            return;
        }
        let duties = children.range(turn..).chain(children.range(..turn)).map(|range| (*range, Duty::Serve));
        let done = self.work(now, duties, workers);
        if let Some(last) = done.iter().take_while(|done| done.had_room).last() {
            self.turn = RangeId(last.range.0.saturating_add(1));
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
        for right in std::mem::take(&mut self.gathered.absorbed) {
            self.counters.merges += 1;
            self.remove_replica(now, right);
        }
        served.iter().filter(|done| done.was_reshaped).for_each(|done| self.update_holdings(done.range));
        let delivered = self.deliver_children(now);
        self.fail(delivered);
        // Installs come last, because they rely on the holdings.
        served.iter().for_each(|done| self.install_if_ready(now, done.range));
    }

    /// Updates what the store knows about a replica. The range stays dirty if it has more to do.
    fn note_served(&mut self, now: Now, done: &Done) {
        let range = done.range;
        let Some(replica) = self.replicas.get(range) else { return };
        let (standing, has_lost_disk) = (replica.standing(&self.host(now, range)), replica.has_lost_disk());
        self.deadlines.schedule(range, replica.next_deadline());
        self.note_result(done);
        self.routes_version += u64::from(self.replicas.recount(range, standing));
        self.merges.note(range, standing.is_merging);
        if !standing.has_open_install {
            self.holdings.release(range);
        }
        if has_lost_disk && !self.has_lost_disk && !planted(Canary::LostDiskOfOneRange) {
            self.has_lost_disk = true;
            let overruled = self.is_overruled(now, range);
            self.each(now, |replica, _| replica.lose_disk(overruled));
        }
    }

    /// Notes whether a replica has more to do, or has failed.
    pub(super) fn note_result(&mut self, done: &Done) {
        match &done.is_idle {
            Ok(true) => {}
            Ok(false) => {
                self.dirty.insert(done.range);
            }
            Err(fault) => self.fail(Err(fault.clone())),
        }
    }

    pub(super) fn is_overruled(&self, now: Now, range: RangeId) -> bool {
        self.replica_status(now, range).is_some_and(|status| status.raft.overruled)
    }

    /// Notes the new bounds of a replica.
    pub(super) fn update_holdings(&mut self, range: RangeId) {
        let before = self.replicas.get(range).and_then(|replica| self.holdings.update(replica.state()));
        let before = before.map(|before| Bounds { start: before.start.max(LOWEST_KEY.into()), ..before });
        self.strays.extend(before.filter(|before| before.contains(&before.start)));
        self.removals.unreviewed.insert(range);
        self.routes_version += 1;
    }

    fn report_descriptions(&mut self, now: Now) {
        for some in std::mem::take(&mut self.gathered.descriptions).chunks(DESCRIPTIONS) {
            self.tell_system_leader(now, Note::Described(some.to_vec()));
        }
    }

    /// Passes on what the system range has for the children.
    fn follow_system(&mut self, now: Now) {
        let Some((at, _)) = self.replicas.system().map(|system| system.members()) else { return };
        self.take_own_notes(now);
        if std::mem::replace(&mut self.members_at, at) != at {
            self.wake_ranges(now, None);
        }
    }

    fn take(&mut self, now: Now) -> Output {
        let gathered = std::mem::take(&mut self.gathered);
        (self.gathered.transactions, self.gathered.described) = (gathered.transactions, gathered.described);
        let Gathered {
            messages,
            mut items,
            writes,
            replies,
            changes,
            snapshots,
            applied_entries,
            applied_bytes,
            access_changed,
            notes,
            session_uses,
            sweeps,
            overgrown,
            ..
        } = gathered;
        self.flushing.applied(applied_entries, applied_bytes);
        if access_changed {
            // After a crash, the node must not let in callers that it has already locked out.
            self.flushing.hurry();
        }
        changes.into_iter().for_each(|(token, result)| self.members_changed(now, token, result));

        self.rounds.report(session_uses);
        self.sweeps.waiting.extend(sweeps);
        self.sweeps.hurry(overgrown);
        self.belonging.note(&mut items);
        let log = (!items.is_empty()).then(|| (self.writes.submit(writes, &items), LogBatch { items }));
        let flush = self.flushing.is_due(now.time, &self.settings, self.peers.spare_bytes() == 0);
        if flush {
            self.removals.flush_begun();
        }
        Output {
            envelopes: self.envelopes(now, messages, notes),
            log,
            replies,
            admin: std::mem::take(&mut self.admin_replies),
            snapshots,
            flush,
            fault: None,
        }
    }
}
