//! One range on one node: the Raft core, the state machine of the range, and the waiting clients.
//! TiKV calls this a peer.
//!
//! ```text
//! request ─► evaluate ─► Raft::propose ─► (log, network) ─► apply ─► response
//! read    ─► Raft::read_index ─────────► (leader) ───────► read at the applied timestamp
//! ```
//!
//! A replica is deterministic and synchronous. Every input carries the current time, and outputs are collected. Entries
//! are applied to the engine before anyone is told about them.
//!
//! Each part of a [`Replica`] keeps its state to itself and is told of events. The replica coordinates them.
//!
//! ```text
//!   group       RaftGroup: the Raft core and its members; Quiescence; the size of the log
//!   requests    Pending: the reads and writes of clients, and all that they wait for
//!   leadership  Leadership: what a replica has only while it leads
//!   home        the region in which the system rule wants the leader
//!   oracle      Timestamps: the timestamp oracle, and the work that waits for it
//!   txn         Transactions: two-phase commit, wound-wait, staged commits and row locks
//!   leases      the timers of leases, their keep-alives and their expiry
//!   etcd        the commands of etcd's API, and the garbage collection of its keyspace
//!   reshape     splits, merges, and the sizes and loads that lead to them
//!   snapshots   Snapshots: those that are sent and received
//!   gc          Gc: MVCC garbage collection, and the expiry of sessions and holds
//!   sweeping    Sweeping: when a sweep for garbage is worth its cost
//!   pause       Pause: how long background work rests
//!   tick        timers and periodic maintenance
//! ```

mod context;
mod error;
mod etcd;
mod gc;
mod group;
mod home;
mod key_owners;
mod leadership;
mod leases;
mod liveness;
mod oracle;
mod outbox;
mod overdraft;
mod pause;
mod peers;
mod requests;
mod reshape;
mod settings;
mod snapshots;
mod status;
mod sweeping;
mod tick;
mod txn;
mod version;

pub use context::{Context, SnapshotEvent};
pub(crate) use error::SHORT_MILLIS;
pub use error::{ExitCode, StoreFault};
pub(crate) use home::has_proved_fit;
pub(crate) use key_owners::KeyOwners;
pub(crate) use leases::{checkpoint_period, delete_checkpoint};
pub(crate) use oracle::Prefetched;
pub use outbox::Outbox;
pub use pause::Pause;
pub(crate) use peers::Report;
pub use peers::{MAX_SKEW, Now, Peers};
pub(crate) use reshape::SplitChild;
pub use reshape::{MAX_RANGES, MAX_REPLICAS};
pub use settings::{Compaction, Settings};
pub use snapshots::History;
pub use status::ReplicaStatus;
pub(crate) use status::Standing;
pub(crate) use sweeping::{SweepPriority, SweepProgress};

use raft::{
    Body, Boot, Change, ChangeError, Entry, Header, LogIndex, LogPosition, LogRead, Message, NodeId, Output,
    Raft, Time, TransferError, WriteSeq,
};
use storage::engine::Engine;
use storage::log_store::{LogItem, LogReader};

use self::etcd::EtcdGc;
use self::gc::Gc;
use self::group::{LogSize, Quiescence, RaftGroup};
use self::leadership::Leadership;
use self::leases::{Checkpoint, Inquiry, Timers};
use self::requests::Pending;
use self::reshape::Size;
use self::snapshots::Snapshots;
use crate::command::request::Token;
use crate::mutant;
use crate::range::{self, AppliedEntries, RangeState, RecentChanges, TombstoneSpans};

/// One range on one node.
#[derive(Debug)]
pub struct Replica {
    group: RaftGroup,
    state: RangeState,
    leadership: Option<Leadership>,
    pending: Pending,
    recent: RecentChanges,
    tombstone_spans: TombstoneSpans,
    timers: Timers,
    inquiry: Inquiry,
    checkpoint: Checkpoint,
    quiescence: Quiescence,
    snapshots: Snapshots,
    gc: Gc,
    etcd_gc: EtcdGc,
    size: Size,
    log_size: LogSize,
}

impl Replica {
    /// Creates a replica from a restored core and state. `log` describes the log up to the applied position: the index
    /// after which it begins, and the size of each entry.
    #[must_use]
    pub fn new(
        raft: Raft,
        state: RangeState,
        settings: &Settings,
        now: Now,
        log: (LogIndex, Vec<(LogIndex, usize)>),
    ) -> Self {
        let mut log_size = LogSize::new(settings.compaction, log.0);
        for (index, bytes) in log.1 {
            log_size.add(index, bytes);
        }
        Self {
            group: RaftGroup::new(raft, state.terms(), now.time, settings.raft.election_timeout),
            leadership: None,
            pending: Pending::new(settings),
            recent: RecentChanges::after(&state),
            tombstone_spans: TombstoneSpans::new(settings.tombstone_span_keys),
            timers: Timers::start(&state, now.time),
            inquiry: Inquiry::default(),
            checkpoint: Checkpoint::new(now.time),
            // After a start, the store wakes the user ranges in turn.
            quiescence: Quiescence::new(
                state.kind().may_quiesce() && state.is_initialized(),
                now.time,
                settings,
            ),
            snapshots: Snapshots::default(),
            gc: Gc::new(settings),
            etcd_gc: EtcdGc::new(settings),
            size: Size::default(),
            log_size,
            state,
        }
    }

    /// Returns the state of the range.
    #[must_use]
    pub fn state(&self) -> &RangeState {
        &self.state
    }

    /// Prefetches the data that the next message or tick will use into the processor's cache.
    pub fn warm(&self) {
        self.group.raft().warm();
    }

    /// Handles a message.
    pub fn step<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        header: &Header,
        message: Message,
        out: &mut Outbox,
    ) {
        match message.body {
            Body::HeartbeatAck(_) if self.quiescence.is_quiescent() => return,
            Body::HeartbeatAck(_) => {}
            Body::Append(_) | Body::SnapshotOffer(_) if !self.may_be_fed() => {
                return self.ask_bounds(header, out);
            }
            Body::SnapshotOffer(ref offer) if self.is_before_me(context, &offer.meta, &message) => return,
            Body::SnapshotOffer(ref offer) => {
                out.snapshots.push(SnapshotEvent::Offered { range: self.state.range(), id: offer.id });
                self.wake(context);
            }
            _ => self.wake(context),
        }
        self.group.step(context.now.time, header, message);
    }

    /// Stops this replica, because another one has found that the disk lost data.
    pub(crate) fn lose_disk(&mut self, overruled: bool) {
        self.group.lose_disk(overruled);
    }

    /// Answers everybody who waits for this replica, which is about to be dropped.
    pub(crate) fn retire<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        self.group.retire();
        if let Some(ended) = self.leadership.take() {
            self.step_down(ended, context.now.time, out);
        }
        self.pending.retire(out);
    }

    /// Returns how many reads are waiting, and how many entries of the log are not applied yet.
    pub(crate) fn reads_and_writes(&self) -> (u64, u64) {
        let unapplied =
            self.group.raft().last_position().index.0.saturating_sub(self.state.applied().position.index.0);
        (self.pending.waiting_reads() as u64, unapplied)
    }

    pub(crate) fn leads(&self) -> bool {
        self.leadership.is_some()
    }

    pub(crate) fn has_lost_disk(&self) -> bool {
        self.group.has_lost_disk()
    }

    /// Returns the boot of a follower that this leader has accepted.
    pub(crate) fn accepted_boot(&self, node: NodeId) -> Option<Boot> {
        self.group.raft().accepted_boot(node)
    }

    /// Notes a new connection from a peer.
    pub fn connected(&mut self, now: Now, header: &Header) {
        self.group.connected(now.time, header);
    }

    /// Notes that a node seems to be down. A quiescent range learns that when it wakes.
    pub(crate) fn suspect(&mut self, now: Now, node: NodeId) {
        if !self.quiescence.is_quiescent() {
            self.group.suspect(now.time, node);
        }
    }

    /// Notes that the wall clock jumped relative to the monotonic clock.
    pub fn clock_jumped(&mut self, now: Now) {
        self.group.clock_jumped(now.time);
    }

    /// Notes that a write of the core is durable.
    pub fn log_persisted(&mut self, now: Now, seq: WriteSeq) {
        self.group.log_persisted(now.time, seq);
    }

    /// Changes the members. The result follows in the [`Outbox`].
    ///
    /// # Errors
    /// The change was refused, and nothing was done.
    pub fn change<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
    ) -> Result<(), ChangeError> {
        if self.may_be_splitting() {
            return Err(ChangeError::InProgress);
        }
        // The change may end this leadership.
        let _ = self.log_row_locks(context, |_| true);
        self.group.change(context.now.time, token, planned_on, changes)
    }

    /// Starts to transfer the leadership. The status shows the result.
    ///
    /// # Errors
    /// The transfer was refused, and nothing was done.
    pub fn transfer_leadership<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        to: NodeId,
    ) -> Result<(), TransferError> {
        self.wake(context);
        // If the log refuses them, the holders of the youngest locks fail as they would after a crash.
        if !mutant::planted(mutant::Mutant::HandoverLosesRowLocks) {
            let _ = self.log_row_locks(context, |_| true);
        }
        self.group.transfer_leadership(context.now.time, to)
    }

    /// Carries out what the core requests from this replica, and collects the rest in `out`. Returns whether everything
    /// is done: entries are applied in steps, so that a long log does not delay anything else.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn serve<L: LogReader, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<bool, StoreFault> {
        self.tombstone_spans.survey(context.engine, context.settings.sweep_versions)?;
        self.serve_late_reads(context, out)?;
        let before = out.applied.bytes;
        while out.applied.bytes - before < context.settings.raft.apply_bytes {
            self.follow_role(context, out);
            self.snapshots.report_installed(
                self.state.range(),
                self.group.raft().counters().snapshots_installed,
                out,
            );
            self.raise_to_supported_version(context)?;
            if !self.state.kind().uses_oracle() {
                self.renew_leases(context, out)?;
            }
            self.go_on_resolving(context, out)?;
            self.issue(context, out)?;
            self.describe(context, out)?;
            let Some(output) = self.group.poll_output(context.now.time) else {
                self.unpark(context, out);
                self.wake_waiters(out);
                self.share_cache(context);
                self.ask_for_timers(context, out);
                return Ok(!self.pending.has_late_reads() && !self.tombstone_spans.is_survey_due());
            };
            self.perform(context, *output, out)?;
        }
        Ok(false)
    }

    fn perform<L: LogReader, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        output: Output,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let (now, range) = (context.now.time, self.state.range());
        out.network
            .messages
            .extend(output.messages.into_iter().filter(|message| !self.is_premature(message)));
        if let Some(write) = output.write {
            out.log.writes.push((range, write.seq));
            out.log.items.push(LogItem::Write(range, write));
        }
        for run in range::runs(&output.apply) {
            self.apply(context, run, out)?;
        }
        for read in output.log_reads {
            if self.is_urgent(now, &read) {
                self.read_log(context, read)?;
            } else {
                out.scheduler.catch_up_reads.push((range, read));
            }
        }
        for read in output.reads {
            self.read_ready(context, read.token, out)?;
        }
        for (id, error) in output.failed_reads {
            self.read_failed(id, error, out);
        }
        for result in output.changes {
            if let Some(token) = self.group.change_ended(&result) {
                out.clients.member_changes.push((token, result));
            }
        }
        if !output.snapshots_wanted.is_empty() {
            self.want_snapshots(context, output.snapshots_wanted, out);
        }
        out.snapshots.extend(output.fetch.map(|fetch| SnapshotEvent::Fetch { range, fetch }));
        if let Some(meta) = output.install {
            self.snapshots.install(range, meta, out);
        }
        Ok(())
    }

    /// Returns whether somebody may be waiting for a read of the log.
    pub(crate) fn is_urgent(&mut self, now: Time, read: &LogRead) -> bool {
        self.group.is_urgent(now, read)
    }

    /// Carries out a read of the log. Returns the size of the entries.
    pub(crate) fn read_log<L: LogReader, E>(
        &mut self,
        context: &Context<'_, L, E>,
        read: LogRead,
    ) -> Result<usize, StoreFault> {
        let entries = context.log.entries(self.state.range(), read.first, read.last, read.max_bytes)?;
        let bytes = entries.iter().map(Entry::size).sum();
        self.group.log_read(context.now.time, read, entries);
        Ok(bytes)
    }

    /// Tells watches and leases about what was applied.
    fn note_changes<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        applied: &AppliedEntries,
        was_reshaped: bool,
        out: &mut Outbox,
    ) {
        self.recent.add(&applied.changes);
        self.limit_recent_changes(context);
        self.timers.reset_keys(
            &self.state,
            applied.changes.iter().map(|change| &change.key),
            context.now.time,
        );
        applied.renewed.iter().for_each(|name| self.timers.reset(&self.state, name, context.now.time));
        match &mut self.leadership {
            Some(leadership) if was_reshaped => leadership.polls.end_all(out),
            Some(leadership) => leadership.polls.applied(&self.state, &applied.changes, out),
            None => {}
        }
    }

    /// Applies entries in one batch that includes the applied position, then responds to the waiting clients.
    fn apply<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        entries: &[Entry],
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let policy = self.state.policy().version;
        let last_write = self.state.applied().last_write;
        let shape = (self.state.descriptor().epoch, self.state.is_frozen());
        let mut applied = range::apply(&mut self.state, entries)?;
        if let Some(child) = applied.child.take() {
            self.create_child(context, *child, &mut applied.batch, out)?;
        }
        if let Some(right) = applied.merged {
            self.absorb(context, right, &mut applied.batch, out)?;
        }
        let was_reshaped = shape != (self.state.descriptor().epoch, self.state.is_frozen());
        out.ranges.described.append(&mut applied.described);
        if self.state.applied().last_write > last_write
            || applied.commands.iter().any(|command| command.outcome.is_some())
        {
            self.quiescence.wrote(context.now.time);
        }
        let changes_members = |entry: &Entry| matches!(entry.payload, raft::Payload::Configuration(_));
        out.applied.access_changed |=
            self.state.policy().version != policy || policy.0 > 0 && entries.iter().any(changes_members);
        out.applied.effort += self.gc.applied(context, self.state.applied().timestamp, &applied.changes);
        out.applied.effort += applied.etcd_effort;
        self.pending.keys_changed(&applied.changes);
        self.size.applied(&applied.changes);
        self.size.intents_applied(&applied.intents);
        self.note_changes(context, &applied, was_reshaped, out);
        if was_reshaped && !mutant::planted(mutant::Mutant::CheckpointSurvivesMerge) {
            self.checkpoint.abandon();
        }
        self.checkpoint.applied(&self.state, context.now.time, &mut applied);
        self.tombstone_spans.applied(&applied.batch);
        let (torn, batch) = mutant::tear(applied.batch);
        torn.map(|torn| context.engine.write(torn)).transpose()?;
        context.engine.write(batch)?;
        for entry in entries {
            self.log_size.add(entry.index, entry.size());
            out.applied.bytes += entry.size();
        }
        out.applied.entries += entries.len();
        let index = self.state.applied().position.index;
        self.group.applied(context.now.time, index);
        self.overlay_applied(index);
        self.leadership.iter_mut().for_each(|leadership| leadership.timestamps.applied(entries));
        self.transactions_applied(was_reshaped, out);
        self.pending.commands_applied(index, &applied.commands, self.group.leader(), out);
        self.reads_applied(context, out)
    }
}
