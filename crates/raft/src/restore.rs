//! Starts a replica from what its disk holds.

use std::sync::Arc;

use crate::configuration::Configuration;
use crate::entry::{Entry, Payload, SnapshotMeta};
use crate::error::RestoreError;
use crate::identity::{Boot, Header, Identity, Peer, Target};
use crate::log::Log;
use crate::message::LostDisk;
use crate::output::HardState;
use crate::peers;
use crate::raft::Raft;
use crate::role::{ReplyTo, Role};
use crate::settings::Settings;
use crate::types::{LogIndex, LogPosition, NodeId, Term, Time};

/// The durable state of a replica, checked and indexed.
#[derive(Debug)]
pub struct Restored {
    hard_state: HardState,
    log: Log,
    applied: LogIndex,
}

/// Returns what a bootstrap writes to an empty disk: the hard state, and the configuration as entry 1 of term
/// 1 (§4.4). Members that are added later get it by replication.
#[must_use]
pub fn bootstrap(configuration: Configuration) -> (HardState, Entry) {
    let term = Term(1);
    let payload = Payload::Configuration(Arc::new(configuration));
    (HardState { term, ..HardState::default() }, Entry { index: LogIndex(1), term, payload })
}

impl Restored {
    /// Reads the whole durable log once. `applied` is the last index that the state machine has flushed.
    ///
    /// # Errors
    /// Returns an error if the log has a gap or decreasing terms, or if the log and the state machine do not
    /// fit together.
    pub fn scan(
        hard_state: HardState,
        base: SnapshotMeta,
        entries: impl IntoIterator<Item = Entry>,
        applied: LogIndex,
    ) -> Result<Self, RestoreError> {
        if applied < base.last.index {
            return Err(RestoreError::DataBehindLog { applied, base: base.last.index });
        }
        let mut log = Log::new(&base);
        let commit = hard_state.commit.max(applied);
        for entry in entries {
            let last = log.last();
            let damage = |what| Err(RestoreError::DamagedLog { at: entry.index, what });
            if entry.index != last.index.next() {
                return damage("there is a gap before it");
            }
            if entry.term < last.term {
                return damage("its term is lower than that of the entry before");
            }
            if entry.term > hard_state.term {
                return damage("its term is above the stored term");
            }
            // As a leader, this node may have to send and count uncommitted entries.
            let keep = entry.index > commit;
            log.restore(entry, keep);
        }
        let last = log.last().index;
        if applied > last {
            return Err(RestoreError::LogBehindData { applied, last });
        }
        if hard_state.commit > last {
            let what = "the stored commit index is beyond the last entry";
            return Err(RestoreError::DamagedLog { at: last, what });
        }
        Ok(Self { hard_state, log, applied })
    }
}

impl Raft {
    /// Starts a replica. `seed` determines its random election timeouts. Replicas may share their settings.
    ///
    /// # Errors
    /// Returns an error if the settings break a rule.
    pub fn restore(
        now: Time,
        seed: u64,
        identity: Identity,
        settings: impl Into<Arc<Settings>>,
        restored: Restored,
    ) -> Result<Self, RestoreError> {
        let settings = settings.into();
        settings.validate()?;
        let Restored { hard_state, log, applied } = restored;
        Ok(Self::from_parts(now, seed, identity, settings, hard_state, log, applied))
    }

    /// Reports a new connection from a peer, which shows the boot that runs there now. If that boot is lower
    /// than one that the log or this leader has seen of the same disk, the disk was rolled back.
    pub fn connected(&mut self, now: Time, header: &Header) {
        self.advance(now);
        let me = self.me;
        let mine = header.cluster == me.cluster
            && header.to.node == me.peer.node
            && header.to.disk == me.peer.disk
            && !self.planted(crate::mutant::Mutant::RolledBackDisk);
        if mine {
            self.tell_if_rolled_back(header.from);
        }
    }

    /// Tells a peer with an outdated boot that its disk was rolled back. This is repeated with each of its
    /// messages, because the answer may be lost. If the peer's message was only late, the boot that the
    /// answer names no longer runs, and nobody acts on it.
    pub(crate) fn tell_if_rolled_back(&mut self, peer: Peer) {
        let Some(member) = self.configuration().members.get(&peer.node).copied() else { return };
        if member.disk != peer.disk || !matches!(self.role, Role::Leader(_)) {
            return;
        }
        let below = peers::is_below_recorded(self.configuration(), peer.node, peer.boot);
        if below || self.peers.is_past(peer.node, peer.boot) {
            let target = Target { node: peer.node, disk: peer.disk };
            self.tell_lost_disk(&ReplyTo { target, replica: member.replica, boot: peer.boot });
        }
    }

    /// Handles the leader's message that this disk holds less than an earlier boot acknowledged.
    pub(crate) fn on_lost_disk(&mut self, lost: LostDisk) {
        if lost.disk != self.me.peer.disk || lost.boot != self.me.peer.boot {
            self.counters.stale_replies += 1;
            return;
        }
        self.stop_participating();
    }

    /// Stops participating for good, because another group has found that the same disk lost data, or that it was
    /// `overruled`.
    pub fn lose_disk(&mut self, overruled: bool) {
        if !matches!(self.role, Role::LostDisk) {
            self.hard_state.overruled = overruled;
            self.stop_participating();
        }
    }

    /// Returns the boot of a follower, if this replica leads and has found no sign that its disk was rolled back.
    #[must_use]
    pub fn accepted_boot(&self, node: NodeId) -> Option<Boot> {
        let Role::Leader(leader) = &self.role else { return None };
        leader.progress.iter().find(|p| p.node == node && !p.boots.unjudged())?.boots.current
    }

    /// Returns the last index known to be committed.
    #[must_use]
    pub fn commit_index(&self) -> LogIndex {
        self.commit
    }

    /// Returns the position of the last entry known to be committed.
    #[must_use]
    pub fn commit_position(&self) -> LogPosition {
        self.log.term_at(self.commit).map_or(self.log.base(), |term| LogPosition::new(self.commit, term))
    }

    /// Returns the position of the last entry in the log.
    #[must_use]
    pub fn last_position(&self) -> LogPosition {
        self.log.last()
    }
}
