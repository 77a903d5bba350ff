//! The Raft core of a replica, and a cached view of its role and members.
//!
//! The status of the core is too expensive to build for every request. The core can only be changed through this type,
//! and each call that may change what is cached marks the cache as stale.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{
    Change, ChangeError, ChangeResult, CompactError, Configuration, Confirmation, Entry, FollowerStatus,
    Header, LogIndex, LogPosition, LogRead, Message, NodeId, Outline, Output, ProposeError, Raft, ReadError,
    ReadPurpose, RoleKind, SnapshotId, SnapshotMeta, Target, Term, Time, TransferError, WriteSeq,
};

use crate::command::request::Token;
use crate::mutant::{Mutant, planted};

/// Writes are stuck if nothing is committed for `1 / STUCK` of an election timeout.
const STUCK: u32 = 10;
/// If a timer fires later than this, the process or its machine was paused.
const LATE: Duration = Duration::from_millis(100);
/// The token for calls of the core whose result nobody waits for.
const UNASKED: u64 = 0;

/// This node's member of the Raft group of a range.
#[derive(Debug)]
pub(in crate::replica) struct RaftGroup {
    raft: Raft,
    /// Whether the core may have changed since the last [refresh](RaftGroup::refresh).
    is_stale: bool,
    leader: Option<NodeId>,
    leading_term: Option<Term>,
    lost_disk: bool,
    configuration: Arc<Configuration>,
    members: (LogPosition, Arc<Configuration>),
    lags: bool,
    /// The tokens of membership changes, by the token that the core knows.
    changes: BTreeMap<u64, Token>,
    last_change: u64,
    /// The commit index when a read for a follower was last judged, and since when it has been the same.
    committed: (LogIndex, Time),
    election_timeout: Duration,
}

/// Replaces a cached configuration, but only if it has changed: its reference count is rarely in the processor's cache.
fn update(cached: &mut Arc<Configuration>, current: &Arc<Configuration>) {
    if !Arc::ptr_eq(cached, current) {
        *cached = Arc::clone(current);
    }
}

/// The cached view.
impl RaftGroup {
    /// Takes a restored core, and the first entry of each term that the range has applied.
    pub(in crate::replica) fn new(
        mut raft: Raft,
        terms: impl Iterator<Item = LogPosition>,
        now: Time,
        election_timeout: Duration,
    ) -> Self {
        raft.remember_terms(terms);
        let status = raft.status(now);
        Self {
            raft,
            is_stale: true,
            leader: status.leader,
            leading_term: None,
            lost_disk: status.role == RoleKind::LostDisk,
            configuration: status.configuration,
            members: status.committed_configuration,
            lags: true,
            changes: BTreeMap::new(),
            last_change: 0,
            committed: (LogIndex::ZERO, now),
            election_timeout,
        }
    }

    /// Updates the view if it is stale, and returns whether it was. Another node only counts as the leader while it
    /// `is_alive`.
    pub(in crate::replica) fn refresh(&mut self, is_alive: impl FnOnce(NodeId) -> bool) -> bool {
        if !std::mem::take(&mut self.is_stale) {
            return false;
        }
        let Outline { role, term, leader, configuration, committed_configuration, behind } =
            self.raft.outline();
        self.leader = leader.filter(|leader| role == RoleKind::Leader || is_alive(*leader));
        self.leading_term = (role == RoleKind::Leader).then_some(term);
        self.lost_disk = role == RoleKind::LostDisk;
        update(&mut self.configuration, &configuration.1);
        self.members.0 = committed_configuration.0;
        update(&mut self.members.1, &committed_configuration.1);
        self.lags = behind.unwrap_or(self.lags);
        true
    }

    /// Notes that a node has fallen silent or returned.
    pub(in crate::replica) fn liveness_changed(&mut self) {
        self.is_stale = true;
    }

    /// Forgets the leader, because the replica is about to be dropped.
    pub(in crate::replica) fn retire(&mut self) {
        self.leader = None;
    }

    /// Returns the core, for what is not cached.
    pub(in crate::replica) fn raft(&self) -> &Raft {
        &self.raft
    }

    pub(in crate::replica) fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Returns where messages for the leader go.
    pub(in crate::replica) fn leader_target(&self) -> Option<Target> {
        let node = self.leader?;
        Some(Target { node, disk: self.configuration.members.get(&node)?.disk })
    }

    /// Returns the term, if this node leads.
    pub(in crate::replica) fn leading_term(&self) -> Option<Term> {
        self.leading_term
    }

    pub(in crate::replica) fn has_lost_disk(&self) -> bool {
        self.lost_disk
    }

    /// Returns the configuration in force, committed or not.
    pub(in crate::replica) fn configuration(&self) -> &Arc<Configuration> {
        &self.configuration
    }

    /// Returns the committed configuration.
    pub(in crate::replica) fn members(&self) -> &Arc<Configuration> {
        &self.members.1
    }

    /// Returns the position of the committed configuration.
    pub(in crate::replica) fn members_at(&self) -> LogPosition {
        self.members.0
    }

    /// Returns whether this replica is far behind, as a leader last said. It is assumed after a start.
    pub(in crate::replica) fn lags(&self) -> bool {
        self.lags
    }
}

/// The calls that may change the role or the members.
impl RaftGroup {
    fn changing(&mut self) -> &mut Raft {
        self.is_stale = true;
        &mut self.raft
    }

    pub(in crate::replica) fn step(&mut self, now: Time, header: &Header, message: Message) {
        self.changing().step(now, header, message);
    }

    /// Fires the timers that were `due`. The node's log last completed a sync at `synced_at`.
    pub(in crate::replica) fn tick(&mut self, now: Time, due: Time, synced_at: Time) {
        let raft = self.changing();
        if !planted(Mutant::BusyDiskSeemsStalled) {
            raft.disk_synced(synced_at);
        }
        if now.since(due) > LATE {
            raft.slept(now);
        }
        raft.tick(now);
    }

    pub(in crate::replica) fn connected(&mut self, now: Time, header: &Header) {
        self.changing().connected(now, header);
    }

    pub(in crate::replica) fn log_persisted(&mut self, now: Time, seq: WriteSeq) {
        self.changing().log_persisted(now, seq);
    }

    pub(in crate::replica) fn lose_disk(&mut self, overruled: bool) {
        self.changing().lose_disk(overruled);
    }

    /// Changes the members. [`RaftGroup::change_ended`] finds the token for the result.
    pub(in crate::replica) fn change(
        &mut self,
        now: Time,
        token: Token,
        planned_on: LogPosition,
        changes: Vec<Change>,
    ) -> Result<(), ChangeError> {
        self.last_change += 1;
        let id = self.last_change;
        self.changing().propose_change(now, planned_on, changes, id)?;
        self.changes.insert(id, token);
        Ok(())
    }

    /// Tries a change of the committed members whose result nobody waits for.
    pub(super) fn try_change(&mut self, now: Time, change: Change) {
        let planned_on = self.members_at();
        let _ = self.changing().propose_change(now, planned_on, vec![change], UNASKED);
    }

    pub(in crate::replica) fn transfer_leadership(
        &mut self,
        now: Time,
        to: NodeId,
    ) -> Result<(), TransferError> {
        self.changing().transfer_leadership(now, to)
    }

    /// Handles the news that a leader has quiesced. Returns whether this replica follows it, which it only does if it
    /// `is_idle`.
    pub(super) fn quiesce_with(&mut self, leader: NodeId, last: LogPosition, is_idle: bool) -> bool {
        let raft = self.changing();
        is_idle && raft.quiesce_with(leader, last)
    }

    /// Begins the log after the split that created the range.
    pub(in crate::replica) fn begin_after(&mut self, now: Time, base: &SnapshotMeta) {
        self.changing().begin_after(now, base);
        self.lags = false;
    }

    pub(in crate::replica) fn campaign(&mut self, now: Time) {
        self.changing().campaign(now);
    }

    pub(in crate::replica) fn learn_applied(&mut self, terms: &[LogPosition], last: LogIndex) {
        self.changing().learn_applied(terms, last);
    }

    pub(in crate::replica) fn snapshot_received(&mut self, now: Time, id: SnapshotId) {
        self.changing().snapshot_received(now, id);
    }

    /// Continues after a snapshot, which has these first entries of terms.
    pub(in crate::replica) fn snapshot_ingested(
        &mut self,
        now: Time,
        terms: impl Iterator<Item = LogPosition>,
    ) {
        let raft = self.changing();
        raft.snapshot_ingested(now);
        raft.remember_terms(terms);
    }
}

/// The calls that keep the view.
impl RaftGroup {
    pub(in crate::replica) fn poll_output(&mut self, now: Time) -> Option<Box<Output>> {
        self.raft.poll_output(now)
    }

    /// Proposes a command. If it `is_quiet`, followers may not learn of its commit until a heartbeat.
    pub(in crate::replica) fn propose(
        &mut self,
        now: Time,
        command: Bytes,
        is_quiet: bool,
    ) -> Result<LogPosition, ProposeError> {
        if is_quiet { self.raft.propose_quietly(now, command) } else { self.raft.propose(now, command) }
    }

    pub(in crate::replica) fn read_index(
        &mut self,
        now: Time,
        id: u64,
        by: Confirmation,
    ) -> Result<(), ReadError> {
        self.raft.read_index_by(now, id, by)
    }

    /// Sends the leader a message that has no other effect.
    pub(super) fn ping_leader(&mut self, now: Time) {
        let _ = self.raft.read_index(now, UNASKED);
    }

    pub(in crate::replica) fn applied(&mut self, now: Time, index: LogIndex) {
        self.raft.applied(now, index);
    }

    pub(in crate::replica) fn told_applied(&mut self, position: LogPosition) {
        self.raft.told_applied(position);
    }

    /// Returns the token of the change that has this result, if somebody waits for it.
    pub(in crate::replica) fn change_ended(&mut self, result: &ChangeResult) -> Option<Token> {
        self.changes.remove(&result.token)
    }

    pub(super) fn resume(&mut self, now: Time, heard_at: impl Fn(NodeId) -> Option<Time>) {
        self.raft.resume(now, heard_at);
    }

    pub(in crate::replica) fn suspect(&mut self, now: Time, node: NodeId) {
        self.raft.suspect(now, node);
    }

    pub(in crate::replica) fn clock_jumped(&mut self, now: Time) {
        self.raft.clock_jumped(now);
    }

    pub(in crate::replica) fn hold_back(&mut self, nodes: &[NodeId]) {
        self.raft.hold_back(nodes);
    }

    pub(in crate::replica) fn announce_commit(&mut self, node: NodeId) {
        self.raft.announce_commit(node);
    }

    pub(super) fn limit_cache(&mut self, bytes: usize) {
        self.raft.limit_cache(bytes);
    }

    pub(in crate::replica) fn compact(&mut self, upto: LogIndex) -> Result<LogIndex, CompactError> {
        self.raft.compact(upto)
    }

    pub(in crate::replica) fn offer_snapshot(
        &mut self,
        now: Time,
        to: NodeId,
        id: SnapshotId,
        meta: SnapshotMeta,
    ) {
        self.raft.offer_snapshot(now, to, id, meta);
    }

    pub(in crate::replica) fn withdraw_snapshots(&mut self, now: Time) {
        self.raft.withdraw_snapshots(now);
    }

    pub(in crate::replica) fn snapshot_failed(&mut self, now: Time, id: SnapshotId) {
        self.raft.snapshot_failed(now, id);
    }

    pub(in crate::replica) fn log_read(&mut self, now: Time, read: LogRead, entries: Vec<Entry>) {
        self.raft.log_read(now, read, entries);
    }

    /// Returns whether somebody may be waiting for a read of the log. Nobody is if it is for a follower that lacks
    /// committed entries, as long as the other voters commit without it.
    pub(in crate::replica) fn is_urgent(&mut self, now: Time, read: &LogRead) -> bool {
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
            status.last.index > commit && now.since(self.committed.1) >= self.election_timeout / STUCK;
        if read.first > commit || is_stuck || status.transfer_to == Some(to) {
            return true;
        }
        let is_ready =
            |of: &&FollowerStatus| of.node != to && of.answers && !of.held_back && of.matched >= commit;
        let ready = status.followers.iter().filter(is_ready).map(|of| of.node).chain([status.node]);
        2 * ready.filter(|node| voters.contains(node)).count() <= voters.len()
    }
}
