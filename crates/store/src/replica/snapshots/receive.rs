//! Receives and installs a snapshot.

use keys::Bounds;
use raft::{LogIndex, LogPosition, Message, SnapshotId, SnapshotMeta};
use storage::engine::Engine;

use crate::mutant::{Mutant, planted};
use crate::range::{RangeState, RecentChanges, TombstoneSpans};
use crate::replica::group::LogSize;
use crate::replica::leases::{Inquiry, Timers};
use crate::replica::reshape::Size;
use crate::replica::{Context, Outbox, Replica, SnapshotEvent, StoreFault};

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
    /// Returns whether a snapshot is from before this replica was added. It may name an earlier replica on this node as
    /// a voter, whose votes and log are gone.
    pub(in crate::replica) fn is_before_me<L, E>(
        &self,
        context: &Context<'_, L, E>,
        meta: &SnapshotMeta,
        offer: &Message,
    ) -> bool {
        let named = meta.configuration.members.get(&context.peers.me().node).map(|member| member.replica);
        self.state.kind().is_placed() && named != Some(offer.to) && !planted(Mutant::SnapshotBeforeAddition)
    }

    /// Commits the entries that a received snapshot covers, and returns whether all of them are applied. There may be a
    /// split among them, and its child counts on the copy of every node that acknowledged it.
    pub(crate) fn apply_history(&mut self, history: &History) -> bool {
        if planted(Mutant::InstallSkipsSplit) {
            return true;
        }
        self.group.learn_applied(&history.terms, history.last);
        self.has_applied_all() || self.group.has_lost_disk()
    }

    /// Notes that a snapshot was received completely and verified.
    pub fn snapshot_received<L, E>(&mut self, context: &Context<'_, L, E>, id: SnapshotId, out: &mut Outbox) {
        self.group.snapshot_received(context.now.time, id);
        if !self.group.raft().status(context.now.time).receiving_snapshot {
            out.snapshots.push(SnapshotEvent::Unneeded { range: self.state.range() });
        }
    }

    /// Returns whether a snapshot is replacing the data.
    #[must_use]
    pub fn is_installing(&self) -> bool {
        self.snapshots.is_installing()
    }

    /// Returns whether a start would finish an install, because the log that goes with it is not durable yet.
    pub(crate) fn has_open_install(&self) -> bool {
        self.group.raft().is_installing()
    }

    /// Notes that a snapshot could not be fetched.
    pub fn snapshot_failed<L, E>(&mut self, context: &Context<'_, L, E>, id: SnapshotId) {
        self.group.snapshot_failed(context.now.time, id);
    }

    /// Continues after a snapshot was ingested: the data engine holds the snapshot and nothing else of the range,
    /// durably.
    ///
    /// # Errors
    /// Every error is fatal: the process must stop.
    pub fn snapshot_ingested<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        if !self.snapshots.is_installing() {
            return Ok(());
        }
        let range = self.state.range();
        self.state = RangeState::load(&context.engine.view(), range, context.settings.supported)?;
        self.size = Size::default();
        if !planted(Mutant::FloorSurvivesSnapshot) {
            self.recent = RecentChanges::after(&self.state);
        }
        if !planted(Mutant::TombstoneSpansSurviveSnapshot) {
            self.tombstone_spans = TombstoneSpans::new(context.settings.tombstone_span_keys);
        }
        if !planted(Mutant::TimersSurviveSnapshot) {
            self.timers = Timers::default();
        }
        self.timers.start_missing(&self.state, context.now.time);
        self.inquiry = Inquiry::default();
        if !planted(Mutant::CheckpointSurvivesSnapshot) {
            self.checkpoint.abandon();
        }
        if planted(Mutant::RecordsLostInSnapshot) {
            self.state.forget_records();
        }
        self.group.snapshot_ingested(context.now.time, self.state.terms());
        self.log_size = LogSize::new(context.settings.compaction, self.state.applied().position.index);
        self.gc.data_replaced();
        self.etcd_gc.data_replaced();
        self.snapshots.is_installing = false;
        self.pending.snapshot_installed(out);
        self.reads_applied(context, out)
    }

    /// Notes whether no other replica on this node has keys of this one, so that it can only be initialized by a
    /// snapshot.
    pub(crate) fn set_needs_snapshot(&mut self, needs_snapshot: bool) {
        self.snapshots.is_needed = needs_snapshot;
    }
}
