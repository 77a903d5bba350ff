//! Has snapshots made for the followers that need one, and decides how urgent they are.

use raft::{LogIndex, NodeId, SnapshotId, SnapshotMeta, Time};

use super::takes_turns;
use crate::mutant::{Mutant, planted};
use crate::replica::{Context, Outbox, Replica, SnapshotEvent};
use crate::snapshot::pace::Urgency;

impl Replica {
    /// Asks the snapshot worker for the snapshots that the core wants for these followers.
    pub(in crate::replica) fn want_snapshots<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        followers: Vec<NodeId>,
        out: &mut Outbox,
    ) {
        let wanted = self.answering(context.now.time, followers);
        self.snapshots.transfers.wanted(&wanted, self.group.raft().counters().snapshots_overtaken);
        let (range, base) = (self.state.range(), self.oldest_snapshot());
        for to in wanted {
            let urgency = self.note_urgency(context, to);
            out.snapshots.push(SnapshotEvent::Wanted { range, to, base, urgency });
        }
    }

    /// Returns what a snapshot at an applied index covers. Returns `None` while this replica is installing a snapshot
    /// itself, or if the log begins after the index. The log after the index is kept until the snapshot is offered, up
    /// to the limit of a transfer.
    pub fn covers(&mut self, index: LogIndex) -> Option<SnapshotMeta> {
        if self.snapshots.is_installing() || self.group.has_lost_disk() {
            return None;
        }
        let meta = self.group.raft().snapshot_meta(index).ok()?;
        self.snapshots.transfers.making(index, self.log_size.total_bytes());
        Some(meta)
    }

    /// Returns the index below which a snapshot is of no use. That of a user range has to name its receiver.
    fn oldest_snapshot(&self) -> LogIndex {
        let names_all = self.state.kind().is_placed() && !planted(Mutant::SnapshotBeforeAddition);
        self.log_size.begins_after().max(if names_all {
            self.group.members_at().index
        } else {
            LogIndex::ZERO
        })
    }

    /// Offers a snapshot to a follower, in response to [`SnapshotEvent::Wanted`].
    pub fn offer_snapshot<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        to: NodeId,
        id: SnapshotId,
        meta: SnapshotMeta,
        out: &mut Outbox,
    ) {
        if takes_turns(self.state.kind()) && self.snapshots.transfers.in_need().all(|node| node != to) {
            return self.snapshots.end_transfers(&self.state, vec![to], out);
        }
        self.snapshots.transfers.offered(to, meta.last.index, self.log_size.begins_after());
        self.group.offer_snapshot(context.now.time, to, id, meta);
    }

    /// Notes that there is no space for a snapshot. The log is no longer kept for it, and the waiting followers cannot
    /// catch up.
    pub fn no_snapshot<L, E>(&mut self, context: &Context<'_, L, E>) {
        self.group.withdraw_snapshots(context.now.time);
        self.snapshots.transfers.no_space();
    }

    /// Returns the followers that respond. Snapshots are made only for them. The core asks again for the others when
    /// they respond.
    fn answering(&self, now: Time, followers: Vec<NodeId>) -> Vec<NodeId> {
        let known = self.group.raft().status(now).followers;
        let answers = |node: &NodeId| known.iter().any(|of| of.node == *node && of.answers);
        followers.into_iter().filter(answers).collect()
    }

    /// Returns how urgently a follower needs its snapshot, for the snapshot worker to be told.
    fn note_urgency<L, E>(&mut self, context: &Context<'_, L, E>, to: NodeId) -> Urgency {
        let urgency = self.urgency(context, to);
        self.snapshots.transfers.set_optional(to, urgency == Urgency::Optional);
        urgency
    }

    fn urgency<L, E>(&self, context: &Context<'_, L, E>, to: NodeId) -> Urgency {
        if self.snapshots.transfers.is_late(to) {
            return Urgency::Overdue;
        }
        // If the log outgrew a slow copy, the next one would have no limit at all.
        let (_, kept) = self.log_size.size();
        let has_time = kept <= context.settings.raft.transfer_log_bytes as u64 / 4;
        let may_wait = self.state.kind().is_placed() && has_time && !self.group.configuration().is_voter(to);
        let Some(system) = context.system.filter(|_| may_wait) else {
            return Urgency::Needed;
        };
        let (layout, nodes) = (system.state().layout(), system.configuration());
        let staying: Vec<_> =
            self.group.configuration().voters().filter(|node| !layout.drains.contains_key(node)).collect();
        let sound = usize::from(staying.contains(&context.peers.me().node))
            + self.answering(context.now.time, staying).len();
        if sound >= layout.replication_with(nodes) { Urgency::Optional } else { Urgency::Needed }
    }

    /// Reports which followers no longer need a snapshot, and which need it sooner.
    pub(in crate::replica) fn look_at_transfers<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) {
        if self.snapshots.transfers.is_empty() {
            return;
        }
        let followers = self.group.raft().status(context.now.time).followers;
        let range = self.state.range();
        let left = self.snapshots.transfers.look(&followers, &self.log_size);
        out.snapshots.extend(left.iter().map(|&to| SnapshotEvent::Unwanted { range, to }));
        if !takes_turns(self.state.kind()) {
            return;
        }
        for to in self.snapshots.transfers.optional() {
            if self.note_urgency(context, to) > Urgency::Optional {
                out.snapshots.push(SnapshotEvent::Needed { range, to });
            }
        }
        let is_away =
            |node: &NodeId| followers.iter().any(|of| of.node == *node && (!of.answers || of.held_back));
        let away: Vec<_> = self.snapshots.transfers.in_need().filter(is_away).collect();
        if !away.is_empty() {
            // The core asks again for those that respond.
            self.group.withdraw_snapshots(context.now.time);
        }
        if !away.is_empty() || !left.is_empty() {
            self.snapshots.end_transfers(&self.state, away, out);
        }
    }

    /// Returns whether followers are catching up from a snapshot.
    pub(crate) fn is_sending_snapshot(&self) -> bool {
        self.snapshots.transfers.in_need().next().is_some()
    }
}
