//! One range on one node: the Raft core, the state machine of the range, and the waiting clients.
//!
//! ```text
//! request ─► evaluate ─► Raft::propose ─► (log, network) ─► apply ─► reply
//! read    ─► Raft::read_index ─────────► (leader) ───────► read at the applied timestamp
//! ```
//!
//! A replica is deterministic and synchronous. Every input carries the current time, and outputs are collected. Entries
//! are applied to the engine before anyone is told about them.

mod awaited;
mod clock;
mod describing;
mod error;
mod garbage;
mod growth;
mod host;
mod jobs;
mod leader_read;
mod leadership;
mod log_size;
mod members;
mod merge;
mod parking;
mod peers;
mod presence;
mod read;
mod rest;
mod settings;
mod shares;
mod size;
mod snapshot;
mod split;
mod status;
mod surveys;
mod transactions;
mod transfers;
mod upkeep;
mod version;
mod write;

pub(crate) use error::SHORT_MILLIS;
pub use error::{ExitCode, StoreFault};
pub use host::{Gathered, Host, SnapshotEvent};
pub(crate) use peers::Report;
pub use peers::{MAX_SKEW, Now, Peers};
pub use settings::{Compaction, Settings};
pub use snapshot::History;
pub use split::MAX_RANGES;
pub use status::ReplicaStatus;
pub(crate) use status::Standing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raft::{
    Body, Boot, Change, ChangeError, Configuration, Entry, FollowerStatus, Header, LogIndex, LogPosition,
    LogRead, Message, NodeId, Output, Raft, ReadPurpose, Time, TransferError, WriteSeq,
};

use self::awaited::Awaited;
use self::garbage::{Held, Sweeping};
use self::leadership::Leadership;
use self::log_size::LogSize;
use self::parking::Parking;
use self::read::Reads;
use self::size::Size;
use self::surveys::Surveys;
use self::transfers::Transfers;
use crate::canary;
use crate::engine::Engine;
use crate::log_store::{LogItem, LogReader};
use crate::range::gc::{Ages, LEAST_RETENTION};
use crate::range::{self, RangeState};
use crate::request::{RequestError, Token};

/// Writes are stuck if nothing is committed for `1 / STUCK` of an election timeout.
const STUCK: u32 = 10;
/// The token for calls of the core whose result nobody waits for.
const UNASKED: u64 = 0;

/// One range on one node.
#[derive(Debug)]
pub struct Replica {
    raft: Raft,
    state: RangeState,
    /// Whether the core may have changed its role since the last look.
    role_may_differ: bool,
    leadership: Option<Leadership>,
    surveys: Surveys,
    awaited: Awaited,
    reads: Reads,
    /// The tokens of membership changes, by the token that the core knows.
    changes: BTreeMap<u64, Token>,
    last_change: u64,
    /// The leader, if known, as of the last look at the core's role.
    leader: Option<NodeId>,
    /// Whether this disk has lost data, as of the last look at the core's role.
    lost_disk: bool,
    configuration: Arc<Configuration>,
    /// The committed configuration and its position, as of the last look at the core's role.
    members: (LogPosition, Arc<Configuration>),
    /// Whether this replica is far behind, as a leader last said. It is assumed after a start.
    lags: bool,
    parking: Parking,
    /// Whether the core gets no ticks, because the range is idle.
    is_resting: bool,
    /// When the range last had something to do.
    active_at: Time,
    /// When a write was last applied.
    written_at: Option<Time>,
    /// Whether a child that is not born will get its data from a snapshot, and not from its parent on this node.
    is_orphan: bool,
    /// Whether a snapshot is replacing the data. No reads are served meanwhile.
    installing: bool,
    /// How many completed installations of snapshots were reported.
    installed: u64,
    /// Snapshot transfers to followers.
    transfers: Transfers,
    log_size: LogSize,
    /// The ages of timestamps, for the retention of versions.
    versions: Ages,
    /// The ages of timestamps, for the expiry of sessions.
    activity: Ages,
    held: Held,
    sweeping: Sweeping,
    size: Size,
    upkeep_due: Time,
    /// The commit index when a read for a follower was last judged, and since when it has been the same.
    committed: (LogIndex, Time),
    /// How long clients wait for the outcome of a write after the leadership has ended.
    outcome_timeout: Duration,
}

impl Replica {
    /// Creates a replica from a restored core and state. `log` describes the log up to the applied position: the index
    /// after which it begins, and the size of each entry.
    #[must_use]
    pub fn new(
        mut raft: Raft,
        state: RangeState,
        settings: &Settings,
        now: Now,
        log: (LogIndex, Vec<(LogIndex, usize)>),
    ) -> Self {
        raft.remember_terms(state.terms());
        let status = raft.status(now.time);
        let mut log_size = LogSize::new(settings.compaction, log.0);
        for (index, bytes) in log.1 {
            log_size.add(index, bytes);
        }
        // After a start, the store wakes its children in turn.
        let is_resting = state.birth().is_some();
        Self {
            raft,
            state,
            role_may_differ: true,
            leadership: None,
            surveys: Surveys::default(),
            awaited: Awaited::default(),
            reads: Reads::default(),
            changes: BTreeMap::new(),
            last_change: 0,
            leader: status.leader,
            lost_disk: status.role == raft::RoleKind::LostDisk,
            configuration: status.configuration,
            members: status.committed_configuration,
            lags: true,
            parking: Parking::default(),
            is_resting,
            active_at: now.time,
            written_at: None,
            is_orphan: false,
            installing: false,
            installed: 0,
            transfers: Transfers::default(),
            log_size,
            versions: Ages::new(settings.retention.max(LEAST_RETENTION)),
            activity: Ages::new(settings.session_expiry),
            held: Held::default(),
            sweeping: Sweeping::default(),
            size: Size::default(),
            upkeep_due: now.time + settings.upkeep,
            committed: (LogIndex::ZERO, now.time),
            outcome_timeout: settings.raft.election_timeout,
        }
    }

    /// Returns the state of the range.
    #[must_use]
    pub fn state(&self) -> &RangeState {
        &self.state
    }

    /// Prefetches the data that the next message or tick will use into the processor's cache.
    pub fn warm(&self) {
        self.raft.warm();
    }

    /// Handles a message.
    pub fn step<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        header: &Header,
        message: Message,
        out: &mut Gathered,
    ) {
        match message.body {
            Body::HeartbeatAck(_) if self.is_resting => return,
            Body::HeartbeatAck(_) => {}
            Body::Append(_) | Body::SnapshotOffer(_) if !self.may_be_fed() => {
                return self.ask_bounds(header, out);
            }
            Body::SnapshotOffer(ref offer) if self.is_before_me(host, &offer.meta, &message) => return,
            Body::SnapshotOffer(ref offer) => {
                out.snapshots.push(SnapshotEvent::Offered { range: self.state.range(), id: offer.id });
                self.wake(host);
            }
            _ => self.wake(host),
        }
        self.role_may_differ = true;
        self.raft.step(host.now.time, header, message);
    }

    /// Stops this replica, because another one has found that the disk lost data.
    pub(crate) fn lose_disk(&mut self, overruled: bool) {
        self.role_may_differ = true;
        self.raft.lose_disk(overruled);
    }

    /// Answers everybody who waits for this replica, which is about to be dropped.
    pub(crate) fn retire<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        self.leader = None;
        self.end_leadership(host, out);
        self.abandon_surveys(out);
        self.awaited.overtaken(out);
        self.return_reads(out);
        self.parking.return_all(out);
    }

    /// Returns how many reads are waiting, and how many entries of the log are not applied yet.
    pub(crate) fn reads_and_writes(&self) -> (u64, u64) {
        let unapplied =
            self.raft.last_position().index.0.saturating_sub(self.state.applied().position.index.0);
        (self.reads.len() as u64, unapplied)
    }

    pub(crate) fn leads(&self) -> bool {
        self.leadership.is_some()
    }

    pub(crate) fn has_lost_disk(&self) -> bool {
        self.lost_disk
    }

    /// Returns the boot of a follower that this leader has accepted.
    pub(crate) fn accepted_boot(&self, node: NodeId) -> Option<Boot> {
        self.raft.accepted_boot(node)
    }

    /// Notes a new connection from a peer.
    pub fn connected(&mut self, now: Now, header: &Header) {
        self.role_may_differ = true;
        self.raft.connected(now.time, header);
    }

    /// Notes that the wall clock jumped relative to the monotonic clock.
    pub fn clock_jumped(&mut self, now: Now) {
        self.raft.clock_jumped(now.time);
    }

    /// Notes that a write of the core is durable.
    pub fn log_persisted(&mut self, now: Now, seq: WriteSeq) {
        self.role_may_differ = true;
        self.raft.log_persisted(now.time, seq);
    }

    /// Changes the members. The result follows in [`Gathered::changes`].
    ///
    /// # Errors
    /// The change was refused, and nothing was done.
    pub fn change(
        &mut self,
        now: Now,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
    ) -> Result<(), ChangeError> {
        self.role_may_differ = true;
        if self.may_be_splitting() {
            return Err(ChangeError::InProgress);
        }
        self.last_change += 1;
        self.changes.insert(self.last_change, token);
        let proposed = self.raft.propose_change(now.time, planned_on, changes, self.last_change);
        if proposed.is_err() {
            self.changes.remove(&self.last_change);
        }
        proposed
    }

    /// Starts to transfer the leadership. The status shows the result.
    ///
    /// # Errors
    /// The transfer was refused, and nothing was done.
    pub fn transfer_leadership<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        to: NodeId,
    ) -> Result<(), TransferError> {
        self.wake(host);
        self.role_may_differ = true;
        self.raft.transfer_leadership(host.now.time, to)
    }

    /// Carries out what the core requests from this replica, and collects the rest in `out`. Returns whether everything
    /// is done: entries are applied in steps, so that a long log does not delay anything else.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn serve<L: LogReader, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<bool, StoreFault> {
        self.serve_late_reads(host, out)?;
        let before = out.applied_bytes;
        while out.applied_bytes - before < host.settings.raft.apply_bytes {
            self.follow_role(host, out);
            self.tell_installed(out);
            self.begin_cluster(host)?;
            self.issue(host, out)?;
            self.describe(host, out)?;
            let Some(output) = self.raft.poll_output(host.now.time) else {
                self.unpark(host, out);
                self.wake_waiters(out);
                self.share_cache(host);
                return Ok(!self.reads.are_late());
            };
            self.perform(host, *output, out)?;
        }
        Ok(false)
    }

    fn perform<L: LogReader, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        output: Output,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let (now, range) = (host.now.time, self.state.range());
        out.messages.extend(output.messages.into_iter().filter(|message| !self.is_premature(message)));
        if let Some(write) = output.write {
            out.writes.push((range, write.seq));
            out.items.push(LogItem::Write(range, write));
        }
        for run in range::runs(&output.apply) {
            self.apply(host, run, out)?;
        }
        for read in output.log_reads {
            if self.is_urgent(now, &read) {
                self.read_log(host, read)?;
            } else {
                out.patient_reads.push((range, read));
            }
        }
        for read in output.reads {
            self.read_ready(host, read.token, out)?;
        }
        for (id, error) in output.failed_reads {
            self.read_failed(id, error, out);
        }
        for result in output.changes {
            if let Some(token) = self.changes.remove(&result.token) {
                out.changes.push((token, result));
            }
        }
        if !output.snapshots_wanted.is_empty() {
            let wanted = self.answering(now, output.snapshots_wanted);
            self.transfers.wanted(&wanted, self.raft.counters().snapshots_overtaken);
            let base = self.oldest_snapshot();
            for to in wanted {
                let supported = host.peers.supported_by(to);
                let urgency = self.note_urgency(host, to);
                out.snapshots.push(SnapshotEvent::Wanted { range, to, base, supported, urgency });
            }
        }
        out.snapshots.extend(output.fetch.map(|fetch| SnapshotEvent::Fetch { range, fetch }));
        if let Some(meta) = output.install {
            self.installing = true;
            out.snapshots.push(SnapshotEvent::Install { range, meta });
        }
        Ok(())
    }

    /// Returns whether somebody may be waiting for a read of the log. Nobody is if it is for a follower that lacks
    /// committed entries, as long as the other voters commit without it.
    pub(crate) fn is_urgent(&mut self, now: Time, read: &LogRead) -> bool {
        let ReadPurpose::Send(to) = read.purpose else { return true };
        let status = self.raft.status(now);
        let (commit, voters) = (status.commit, self.configuration.voters().collect::<Vec<_>>());
        if !voters.contains(&to) {
            return false;
        }
        if self.committed.0 != commit {
            self.committed = (commit, now);
        }
        // For example because the disk of a voter that seems to be ready does not answer.
        let is_stuck =
            status.last.index > commit && now.since(self.committed.1) >= self.outcome_timeout / STUCK;
        if read.first > commit || is_stuck || status.transfer_to == Some(to) {
            return true;
        }
        let is_ready =
            |of: &&FollowerStatus| of.node != to && of.answers && !of.held_back && of.matched >= commit;
        let ready = status.followers.iter().filter(is_ready).map(|of| of.node).chain([status.node]);
        2 * ready.filter(|node| voters.contains(node)).count() <= voters.len()
    }

    /// Carries out a read of the log. Returns the size of the entries.
    pub(crate) fn read_log<L: LogReader, E>(
        &mut self,
        host: &Host<'_, L, E>,
        read: LogRead,
    ) -> Result<usize, StoreFault> {
        let entries = host.log.entries(self.state.range(), read.first, read.last, read.max_bytes)?;
        let bytes = entries.iter().map(Entry::size).sum();
        self.raft.log_read(host.now.time, read, entries);
        Ok(bytes)
    }

    /// Applies entries in one batch that includes the applied position, then replies to the waiting clients.
    fn apply<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        entries: &[Entry],
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let policy = self.state.policy().version;
        let last_write = self.state.applied().last_write;
        let shape = (self.state.descriptor().epoch, self.state.is_frozen());
        let mut applied = range::apply(&mut self.state, entries)?;
        if let Some(child) = applied.child.take() {
            self.give_birth(host, *child, &mut applied.batch, out)?;
        }
        if let Some(right) = applied.merged {
            self.absorb(host, right, &mut applied.batch, out)?;
        }
        let was_reshaped = shape != (self.state.descriptor().epoch, self.state.is_frozen());
        out.described.append(&mut applied.described);
        if self.state.applied().last_write > last_write
            || applied.commands.iter().any(|command| command.outcome.is_some())
        {
            self.written_at = Some(host.now.time);
        }
        let changes_members = |entry: &Entry| matches!(entry.payload, raft::Payload::Configuration(_));
        out.access_changed |=
            self.state.policy().version != policy || policy.0 > 0 && entries.iter().any(changes_members);
        let (changes, before) = (applied.batch.changes.len(), out.applied_bytes);
        self.surveys.applied(&applied.batch);
        self.size.applied(&applied.batch);
        let (torn, batch) = canary::tear(applied.batch);
        torn.map(|torn| host.engine.write(torn)).transpose()?;
        host.engine.write(batch)?;
        for entry in entries {
            self.log_size.add(entry.index, entry.size());
            out.applied_bytes += entry.size();
        }
        out.applied_entries += entries.len();
        self.sweeping.applied(changes, out.applied_bytes - before);
        let index = self.state.applied().position.index;
        self.raft.applied(host.now.time, index);
        self.overlay_applied(index);
        self.transactions_applied(was_reshaped, out);
        self.awaited.settle(index, &applied.commands, self.leader, out);
        self.reads_applied(host, out)
    }
}
