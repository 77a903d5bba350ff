//! Outputs of the store.

use raft::RangeId;

use super::admin::{AdminError, AdminReply};
use super::envelope::{self, NodeEnvelope};
use super::log_writes::BatchSeq;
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
    pub fn poll_output(&mut self, now: Now) -> Option<Output> {
        // Steps that have just arrived join the next question to the clock.
        self.route_returned(now);
        // The children depend on the first range, and on the timestamps that it hands out.
        self.serve_if_dirty(now, FIRST_RANGE);
        if self.replicas.system().is_some() && self.fault.is_none() {
            self.do_round(now);
            self.consult_clock(now);
        }
        self.review(now);
        self.serve_children(now);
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

    fn serve_children(&mut self, now: Now) {
        let (children, turn) = (self.dirty.split_off(&FIRST_CHILD), self.turn);
        for &range in children.range(turn..).chain(children.range(..turn)) {
            if self.gathered.reply_bytes < self.settings.answer_bytes {
                self.turn = RangeId(range.0.saturating_add(1));
            }
            self.serve(now, range);
        }
    }

    pub(super) fn serve_if_dirty(&mut self, now: Now, range: RangeId) {
        if self.dirty.remove(&range) {
            self.serve(now, range);
        }
    }

    /// Lets a replica do its work, and acts on what has changed. The range stays dirty if it has more to do.
    fn serve(&mut self, now: Now, range: RangeId) {
        if self.fault.is_some() {
            return;
        }
        let served = self.visit(now, range, |replica, host, out| {
            let epoch = replica.state().descriptor().epoch;
            let is_done = replica.serve(host, out);
            let was_reshaped = replica.state().descriptor().epoch != epoch;
            (is_done, was_reshaped, replica.has_lost_disk(), replica.standing(host), replica.next_deadline())
        });
        let Some((is_done, was_reshaped, has_lost_disk, standing, deadline)) = served else { return };
        self.deadlines.schedule(range, deadline);
        match is_done {
            Ok(true) => {}
            Ok(false) => {
                self.dirty.insert(range);
            }
            Err(fault) => return self.fail(Err(fault)),
        }
        self.routes_version += u64::from(self.replicas.recount(range, standing));
        self.merges.note(range, standing.is_merging);
        if !standing.has_open_install {
            self.holdings.release(range);
        }
        if was_reshaped {
            for right in std::mem::take(&mut self.gathered.absorbed) {
                self.counters.merges += 1;
                self.remove_replica(now, right);
            }
            self.update_holdings(range);
            let delivered = self.deliver_children(now, standing.leads);
            self.fail(delivered);
        }
        if has_lost_disk && !self.has_lost_disk && !planted(Canary::LostDiskOfOneRange) {
            self.has_lost_disk = true;
            let overruled = self.is_overruled(now, range);
            self.each(now, |replica, _| replica.lose_disk(overruled));
        }
        self.install_if_ready(now, range);
        if range == FIRST_RANGE {
            self.is_accepted |= standing.leads;
            self.follow_system(now);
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
            ..
        } = gathered;
        self.flushing.applied(applied_entries, applied_bytes);
        if access_changed {
            // After a crash, the node must not let in callers that it has already locked out.
            self.flushing.hurry();
        }
        let cluster = self.identity.member.unwrap_or_default().0;
        let reported = (now.wall_millis, self.peers.spare_bytes(), self.settings.supported);
        changes.into_iter().for_each(|(token, result)| self.members_changed(now, token, result));

        self.rounds.report(session_uses);
        self.sweeps.waiting.extend(sweeps);
        self.belonging.note(&mut items);
        let log = (!items.is_empty()).then(|| (self.writes.submit(writes, &items), LogBatch { items }));
        let flush = self.flushing.is_due(now.time, &self.settings, reported.1 == 0);
        if flush {
            self.removals.flush_begun();
        }
        Output {
            envelopes: envelope::close(messages, notes, (cluster, self.peer()), reported),
            log,
            replies,
            admin: std::mem::take(&mut self.admin_replies),
            snapshots,
            flush,
            fault: None,
        }
    }
}
