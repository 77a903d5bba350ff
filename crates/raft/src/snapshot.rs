//! Offers, fetches and installs snapshots (§5). Their bytes travel outside the core.

use std::time::Duration;

use crate::durability::Gate;
use crate::entry::SnapshotMeta;
use crate::message::{AppendAck, Body, SnapshotOffer, SnapshotReply};
use crate::mutant::Mutant;
use crate::output::SnapshotFetch;
use crate::progress::Sending;
use crate::raft::Raft;
use crate::role::{ReplyTo, Role};
use crate::types::{LogIndex, LogPosition, NodeId, SnapshotId, Time};

/// How long the log is kept for a snapshot transfer to a silent follower, whose process may be restarted in
/// the meantime.
pub const TRANSFER_SILENCE: Duration = Duration::from_secs(300);

/// The snapshot that a replica is receiving. There is at most one at a time.
#[derive(Clone, Debug)]
pub(crate) enum Inbound {
    Idle,
    /// The caller is fetching the snapshot, while the log still grows.
    Fetching {
        id: SnapshotId,
        meta: SnapshotMeta,
    },
    /// The caller is replacing the state machine.
    Installing {
        id: SnapshotId,
        meta: SnapshotMeta,
    },
    /// The write that resets the log is in flight.
    Resetting {
        id: SnapshotId,
        meta: SnapshotMeta,
    },
}

impl Inbound {
    pub(crate) fn is_idle(&self) -> bool {
        matches!(self, Inbound::Idle)
    }

    /// Returns whether a snapshot is being installed. Appends and snapshot messages are dropped until that is
    /// complete; heartbeats and vote requests are still answered.
    pub(crate) fn is_installing(&self) -> bool {
        matches!(self, Inbound::Installing { .. } | Inbound::Resetting { .. })
    }
}

impl Raft {
    // ---- the sender's side --------------------------------------------------------------------------

    /// Offers the snapshot `id` to `to`, in answer to [`crate::Output::snapshots_wanted`]. The offer is
    /// repeated with every heartbeat until the snapshot is installed. The log after it is kept, up to a
    /// limit.
    pub fn offer_snapshot(&mut self, now: Time, to: NodeId, id: SnapshotId, meta: SnapshotMeta) {
        self.advance(now);
        let base = self.log.base().index;
        let Role::Leader(leader) = &mut self.role else { return };
        // The log after a snapshot counts from its first offer. Otherwise two followers could keep it for ever by turns.
        let log_bytes = leader.progress.iter().filter_map(|progress| match &progress.sending {
            Sending::Snapshot(other) => {
                other.offered.as_ref().filter(|(offered, _)| *offered == id).map(|_| other.log_bytes)
            }
            _ => None,
        });
        let log_bytes = log_bytes.max().unwrap_or(0);
        let Some(progress) = leader.progress.iter_mut().find(|p| p.node == to) else { return };
        if let Sending::Snapshot(snapshot) = &mut progress.sending
            && meta.last.index >= base
        {
            snapshot.offered = Some((id, meta));
            snapshot.offer_due = true;
            snapshot.log_bytes = log_bytes;
            leader.replicate_due = true;
        }
    }

    /// Withdraws all offers, because their snapshots are gone. The log is no longer kept for them. Call
    /// [`Raft::offer_snapshot`] once there are others.
    pub fn withdraw_snapshots(&mut self, now: Time) {
        self.advance(now);
        let Role::Leader(leader) = &mut self.role else { return };
        for progress in &mut leader.progress {
            if let Sending::Snapshot(snapshot) = &mut progress.sending {
                *snapshot = crate::progress::SnapshotSending { asked: true, ..Default::default() };
            }
        }
    }

    /// Returns the index up to which the log may be compacted. The log after a snapshot in transfer is kept,
    /// unless it has outgrown its limit or the follower is gone.
    pub(crate) fn pinned_by_transfers(&mut self) -> LogIndex {
        let (now, cap) = (self.now, self.settings.transfer_log_bytes);
        let mut pinned = LogIndex(u64::MAX);
        let Role::Leader(leader) = &mut self.role else { return pinned };
        for progress in &mut leader.progress {
            let Sending::Snapshot(snapshot) = &mut progress.sending else { continue };
            let Some(index) = snapshot.offered.as_ref().map(|(_, meta)| meta.last.index) else { continue };
            if now.since(progress.heard_at.unwrap_or(leader.elected_at)) >= TRANSFER_SILENCE {
                // The follower is offered a snapshot again when it responds again.
                *snapshot = crate::progress::SnapshotSending { asked: true, ..Default::default() };
            } else if snapshot.log_bytes <= cap {
                pinned = pinned.min(index);
            } else {
                self.counters.snapshots_overtaken += 1;
                *snapshot = crate::progress::SnapshotSending::default();
                leader.replicate_due = true;
            }
        }
        pinned
    }

    pub(crate) fn on_snapshot_reply(&mut self, from: &ReplyTo, reply: SnapshotReply) {
        let (now, base, last) = (self.now, self.log.base().index, self.log.last().index);
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(progress) = leader.progress.iter_mut().find(|p| p.node == from.target.node) else { return };
        if progress.boots.unjudged() || reply.index > last {
            self.counters.stale_replies += 1;
            return;
        }
        progress.heard_at = Some(now);
        if reply.installed {
            let term = self.log.term_at(reply.index).unwrap_or_default();
            progress.boots.acked(LogPosition::new(reply.index, term));
            progress.acked(reply.index, base);
            leader.replicate_due = true;
            self.try_commit();
        }
    }

    // ---- the receiver's side ------------------------------------------------------------------------

    /// Returns whether to install a snapshot: only if it is beyond the log or in conflict with it. A snapshot
    /// that the log covers would erase acknowledged entries after it. This is checked again before the
    /// install.
    fn needs(&self, meta: &SnapshotMeta) -> bool {
        let beyond = meta.last.index > self.commit && meta.last.index > self.log.base().index;
        beyond && (!self.log.contains(meta.last) || self.planted(Mutant::SnapshotErasesTail))
    }

    pub(crate) fn on_snapshot_offer(&mut self, from: &ReplyTo, offer: SnapshotOffer) {
        if !self.follow(from) || self.inbound.is_installing() {
            return;
        }
        if self.contradicts(offer.meta.last) || self.contradicts(offer.meta.configuration_at) {
            self.dispute(from);
            return;
        }
        if !self.needs(&offer.meta) {
            self.counters.snapshots_refused += 1;
            self.answer_unneeded(from, &offer.meta);
            return;
        }
        if let Inbound::Fetching { id, .. } = &self.inbound {
            // One transfer at a time: the current one continues, whoever leads now, until the caller gives it
            // up.
            let (id, index) = (*id, offer.meta.last.index);
            self.reply(from, Gate::HardState, |to_boot| {
                Body::SnapshotReply(SnapshotReply { to_boot, id, index, installed: false })
            });
            return;
        }
        let (id, meta) = (offer.id, offer.meta);
        self.inbound = Inbound::Fetching { id, meta: meta.clone() };
        self.out.add().fetch = Some(SnapshotFetch { from: from.target, boot: from.boot, id, meta });
    }

    /// Answers the offer of a snapshot that is not needed. The snapshot holds committed entries, so it shows
    /// how far this replica may commit, and how far its log matches.
    fn answer_unneeded(&mut self, from: &ReplyTo, meta: &SnapshotMeta) {
        if self.log.contains(meta.last) {
            self.learn_commit(meta.last.index);
        }
        // Committed entries match the log of any later leader.
        let matched = self.commit;
        self.reply(from, Gate::Log, |to_boot| Body::AppendAck(AppendAck { to_boot, matched }));
    }

    /// Reports that the snapshot `id` was fetched completely and verified.
    pub fn snapshot_received(&mut self, now: Time, id: SnapshotId) {
        self.advance(now);
        let Inbound::Fetching { id: wanted, meta } = &self.inbound else { return };
        if *wanted != id {
            return;
        }
        let meta = meta.clone();
        if self.is_disputing() || !self.needs(&meta) || !self.can_install() {
            self.counters.snapshots_refused += 1;
            self.inbound = Inbound::Idle;
            return;
        }
        if matches!(self.role, Role::PreCandidate(_) | Role::Candidate(_)) {
            // The install deletes the log that this replica campaigns with.
            self.become_follower(self.term());
        }
        self.inbound = Inbound::Installing { id, meta: meta.clone() };
        self.out.add().install = Some(meta);
        if self.planted(Mutant::SnapshotAckEarly) {
            self.acknowledge_install(id);
        }
    }

    fn can_install(&self) -> bool {
        match &self.role {
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => true,
            Role::Leader(_) | Role::LostDisk => false,
        }
    }

    /// Reports that the snapshot `id` cannot be fetched, because the sender is gone or no longer has it.
    pub fn snapshot_failed(&mut self, now: Time, id: SnapshotId) {
        self.advance(now);
        if let Inbound::Fetching { id: wanted, .. } = &self.inbound
            && *wanted == id
        {
            self.inbound = Inbound::Idle;
        }
    }

    /// Reports that the state machine holds the snapshot. The next write resets the log and clears the intent
    /// in one batch.
    pub fn snapshot_ingested(&mut self, now: Time) {
        self.advance(now);
        let Inbound::Installing { id, meta } = &self.inbound else { return };
        let (id, meta) = (*id, meta.clone());
        // Entries after the snapshot are not kept, because they may conflict with the leader's log.
        self.reset_log(&meta);
        self.inbound = Inbound::Resetting { id, meta };
    }

    /// Empties the log, and lets it begin after what the state machine now holds.
    pub(crate) fn reset_log(&mut self, meta: &SnapshotMeta) {
        self.durability.truncated(LogIndex(1));
        self.log.reset(meta);
        self.durability.log_changed();
        self.commit = self.commit.max(meta.last.index);
        self.handed = meta.last.index;
        self.handed_before = meta.last.index;
        self.applied = meta.last.index;
        self.reading_apply = false;
        self.verified = LogIndex::ZERO;
    }

    /// Acknowledges an install that is now complete. Called after every completed write.
    pub(crate) fn finish_install(&mut self) {
        let Inbound::Resetting { id, meta } = &self.inbound else { return };
        if self.durability.is_done(Gate::Log) && self.durability.persisted() >= meta.last.index {
            let id = *id;
            self.counters.snapshots_installed += 1;
            if !self.planted(Mutant::SnapshotAckEarly) {
                self.acknowledge_install(id);
            }
            self.inbound = Inbound::Idle;
        }
    }

    fn acknowledge_install(&mut self, id: SnapshotId) {
        let (Inbound::Resetting { meta, .. } | Inbound::Installing { meta, .. }) = &self.inbound else {
            return;
        };
        let index = meta.last.index;
        if let Role::Follower(follower) = &self.role
            && let Some(leader) = follower.leader
        {
            let to_boot = leader.boot;
            let body = Body::SnapshotReply(SnapshotReply { to_boot, id, index, installed: true });
            self.send(leader.target, leader.replica, self.term(), body);
        }
    }
}
