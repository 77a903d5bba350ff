//! The interface to the [carrier](crate::carrier), which creates, transfers and installs snapshots at the request of a
//! replica, and reports the results.

use raft::{LogIndex, LogPosition, Message, NodeId, SnapshotId, SnapshotMeta, Time};

use super::Replica;
use super::error::StoreFault;
use super::garbage::Sweeping;
use super::host::{Gathered, Host, SnapshotEvent};
use super::log_size::LogSize;
use super::size::Size;
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::pace::Urgency;
use crate::range::RangeState;
use crate::transaction::Bounds;

/// The entries and the keys that a snapshot covers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct History {
    /// The first entry of each term, as far back as they are remembered.
    pub terms: Vec<LogPosition>,
    /// The last entry.
    pub last: LogIndex,
    /// The bounds of the range after it.
    pub bounds: Bounds,
}

impl Replica {
    /// Returns what a snapshot at an applied index covers. Returns `None` while this replica is installing a snapshot
    /// itself, or if the log begins after the index. The log after the index is kept until the snapshot is offered, up
    /// to the limit of a transfer.
    pub fn covers(&mut self, index: LogIndex) -> Option<SnapshotMeta> {
        if self.installing || self.lost_disk {
            return None;
        }
        let meta = self.raft.snapshot_meta(index).ok()?;
        self.transfers.making(index, self.log_size.total_bytes());
        Some(meta)
    }

    /// Returns the index below which a snapshot is of no use. That of a child has to name its receiver.
    pub(super) fn oldest_snapshot(&self) -> LogIndex {
        let names_all = self.state.is_child() && !planted(Canary::SnapshotBeforeAddition);
        self.log_size.begins_after().max(if names_all { self.members.0.index } else { LogIndex::ZERO })
    }

    /// Returns whether a snapshot is from before this replica was added. It may name an earlier replica on this node as a
    /// voter, whose votes and log are gone.
    pub(super) fn is_before_me<L, E>(
        &self,
        host: &Host<'_, L, E>,
        meta: &SnapshotMeta,
        offer: &Message,
    ) -> bool {
        let named = meta.configuration.members.get(&host.peers.me().node).map(|member| member.replica);
        self.state.is_child() && named != Some(offer.to) && !planted(Canary::SnapshotBeforeAddition)
    }

    /// Offers a snapshot to a follower, in response to [`SnapshotEvent::Wanted`].
    pub fn offer_snapshot<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        to: NodeId,
        id: SnapshotId,
        meta: SnapshotMeta,
        out: &mut Gathered,
    ) {
        if self.shares_carrier() && self.transfers.in_need().all(|node| node != to) {
            return self.end_transfers(vec![to], out);
        }
        self.transfers.offered(to, meta.last.index, self.log_size.begins_after());
        self.raft.offer_snapshot(host.now.time, to, id, meta);
    }

    /// Notes that there is no space for a snapshot. The log is no longer kept for it, and the waiting followers cannot
    /// catch up.
    pub fn no_snapshot<L, E>(&mut self, host: &Host<'_, L, E>) {
        self.raft.withdraw_snapshots(host.now.time);
        self.transfers.no_space();
    }

    /// Returns the followers that respond. Snapshots are made only for them. The core asks again for the others when
    /// they respond.
    pub(super) fn answering(&self, now: Time, followers: Vec<NodeId>) -> Vec<NodeId> {
        let known = self.raft.status(now).followers;
        let answers = |node: &NodeId| known.iter().any(|of| of.node == *node && of.answers);
        followers.into_iter().filter(answers).collect()
    }

    /// Returns how urgently a follower needs its snapshot, for the carrier to be told.
    pub(super) fn note_urgency<L, E>(&mut self, host: &Host<'_, L, E>, to: NodeId) -> Urgency {
        let urgency = self.urgency(host, to);
        self.transfers.set_optional(to, urgency == Urgency::Optional);
        urgency
    }

    fn urgency<L, E>(&self, host: &Host<'_, L, E>, to: NodeId) -> Urgency {
        if self.transfers.is_late(to) {
            return Urgency::Overdue;
        }
        // If the log outgrew a slow copy, the next one would have no limit at all.
        let (_, kept) = self.log_size.size();
        let has_time = kept <= host.settings.raft.transfer_log_bytes as u64 / 4;
        let Some(system) = host.system.filter(|_| has_time && !self.configuration.is_voter(to)) else {
            return Urgency::Needed;
        };
        let (layout, nodes) = (system.state().layout(), system.configuration());
        let staying: Vec<_> =
            self.configuration.voters().filter(|node| !layout.drains.contains_key(node)).collect();
        let sound = usize::from(staying.contains(&host.peers.me().node))
            + self.answering(host.now.time, staying).len();
        if sound >= layout.replication_with(nodes) { Urgency::Optional } else { Urgency::Needed }
    }

    /// Reports which followers no longer need a snapshot, and which need it sooner.
    pub(super) fn look_at_transfers<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        if self.transfers.is_empty() {
            return;
        }
        let followers = self.raft.status(host.now.time).followers;
        let range = self.state.range();
        let left = self.transfers.look(&followers, &self.log_size);
        out.snapshots.extend(left.iter().map(|&to| SnapshotEvent::Unwanted { range, to }));
        if !self.shares_carrier() {
            return;
        }
        for to in self.transfers.optional() {
            if self.note_urgency(host, to) > Urgency::Optional {
                out.snapshots.push(SnapshotEvent::Needed { range, to });
            }
        }
        let is_away =
            |node: &NodeId| followers.iter().any(|of| of.node == *node && (!of.answers || of.held_back));
        let away: Vec<_> = self.transfers.in_need().filter(is_away).collect();
        if !away.is_empty() {
            // The core asks again for those that respond.
            self.raft.withdraw_snapshots(host.now.time);
        }
        if !away.is_empty() || !left.is_empty() {
            self.end_transfers(away, out);
        }
    }

    /// Returns whether there are other ranges. Only a few at a time can send snapshots.
    fn shares_carrier(&self) -> bool {
        self.state.is_child() || self.state.is_system()
    }

    /// Gives up the transfers to these followers, so that other ranges get their turn. The followers keep what they have
    /// received for the next attempt.
    pub(super) fn end_transfers(&mut self, followers: Vec<NodeId>, out: &mut Gathered) {
        if !self.shares_carrier() {
            return;
        }
        let range = self.state.range();
        for to in followers {
            self.transfers.forget(to);
            out.snapshots.push(SnapshotEvent::Unwanted { range, to });
        }
        if self.transfers.in_need().next().is_none() {
            out.snapshots.push(SnapshotEvent::Obsolete { range });
        }
    }

    /// Commits the entries that a received snapshot covers, and returns whether all of them are applied. There may be a
    /// split among them, and its child counts on the copy of every node that acknowledged it.
    pub(crate) fn apply_history(&mut self, history: &History) -> bool {
        if planted(Canary::InstallSkipsSplit) {
            return true;
        }
        self.role_may_differ = true;
        self.raft.learn_applied(&history.terms, history.last);
        self.has_applied_all() || self.lost_disk
    }

    /// Notes that a snapshot was received completely and verified.
    pub fn snapshot_received<L, E>(&mut self, host: &Host<'_, L, E>, id: SnapshotId, out: &mut Gathered) {
        self.role_may_differ = true;
        self.raft.snapshot_received(host.now.time, id);
        if !self.raft.status(host.now.time).receiving_snapshot {
            out.snapshots.push(SnapshotEvent::Unneeded { range: self.state.range() });
        }
    }

    /// Returns whether followers are catching up from a snapshot.
    pub(crate) fn is_sending_snapshot(&self) -> bool {
        self.transfers.in_need().next().is_some()
    }

    /// Returns whether a snapshot is replacing the data.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.installing
    }

    /// Returns whether a start would finish an install, because the log that goes with it is not durable yet.
    pub(crate) fn has_open_install(&self) -> bool {
        self.raft.is_installing()
    }

    /// Notes that a snapshot could not be fetched.
    pub fn snapshot_failed<L, E>(&mut self, host: &Host<'_, L, E>, id: SnapshotId) {
        self.raft.snapshot_failed(host.now.time, id);
    }

    /// Continues after a snapshot was ingested: the data engine holds the snapshot and nothing else of the range,
    /// durably.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn snapshot_ingested<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        if !self.installing {
            return Ok(());
        }
        let range = self.state.range();
        self.state = RangeState::load(&host.engine.view(), range, host.settings.supported)?;
        self.size = Size::default();
        if planted(Canary::RecordsLostInSnapshot) {
            self.state.forget_records();
        }
        self.raft.snapshot_ingested(host.now.time);
        self.raft.remember_terms(self.state.terms());
        self.log_size = LogSize::new(host.settings.compaction, self.state.applied().position.index);
        self.sweeping = Sweeping::default();
        self.installing = false;
        self.role_may_differ = true;
        self.awaited.overtaken(out);
        self.reads_applied(host, out)
    }

    /// Reports each completed installation once.
    pub(super) fn tell_installed(&mut self, out: &mut Gathered) {
        let installed = self.raft.counters().snapshots_installed;
        if installed > self.installed {
            self.installed = installed;
            out.snapshots.push(SnapshotEvent::Installed { range: self.state.range() });
        }
    }
}
