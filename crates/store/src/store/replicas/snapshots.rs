//! The interface to the [`SnapshotWorker`](crate::snapshot_worker::SnapshotWorker), which exports, transfers and
//! installs snapshots on its own thread. The store sends it [`SnapshotEvent`]s, and the snapshot worker answers with
//! [`StoreCall`]s.

use bytes::Bytes;
use raft::{LogIndex, NodeId, RangeId, SnapshotId, SnapshotMeta};
use storage::engine::Engine;
use storage::log_store::{LogItem, LogReader};

use crate::mutant::{Mutant, planted};
use crate::range::RangeKind;
use crate::replica::{History, Now, SnapshotEvent};
use crate::store::Store;

/// A message from the snapshot worker to the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreCall {
    /// Asks for the metadata of a snapshot at this applied index. Answered by [`SnapshotEvent::Covers`].
    Cover {
        /// The range.
        range: RangeId,
        /// The applied index.
        index: LogIndex,
    },
    /// A snapshot for a follower is ready.
    Offer {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
        /// The snapshot.
        id: SnapshotId,
        /// The log position and the configuration that the snapshot covers.
        meta: SnapshotMeta,
    },
    /// No snapshot can be exported, because there is not enough space.
    NoSpace {
        /// The range.
        range: RangeId,
    },
    /// A snapshot has been received completely and verified. Answered by [`SnapshotEvent::Install`] or
    /// [`SnapshotEvent::Unneeded`].
    Received {
        /// The range.
        range: RangeId,
        /// The snapshot.
        id: SnapshotId,
        /// The entries that it covers, if there may be a split among them.
        history: Option<History>,
    },
    /// A snapshot could not be fetched.
    Failed {
        /// The range.
        range: RangeId,
        /// The snapshot.
        id: SnapshotId,
    },
    /// Asks to make the intent to replace a range's data durable. Answered by [`SnapshotEvent::IntentDurable`].
    Intend {
        /// The range.
        range: RangeId,
        /// What a later start needs to finish the install.
        intent: Bytes,
    },
    /// The data engine durably holds the snapshot, and nothing else of the range. The next log batch resets the log
    /// and clears the intent; [`SnapshotEvent::Installed`] follows.
    Ingested {
        /// The range.
        range: RangeId,
    },
    /// Nothing is left of a removed replica.
    Cleared {
        /// The range.
        range: RangeId,
    },
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes a call from the snapshot worker. Each call must be delivered exactly once and in order.
    pub fn snapshot_call(&mut self, now: Now, call: StoreCall) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        match call {
            StoreCall::Cover { range, index } => {
                let meta = self.with(now, range, |replica, _, _| replica.covers(index)).flatten();
                // The count leaves out the etcd keyspace, so the engine has to estimate a range that has one.
                let counted =
                    self.replicas.get(range).filter(|of| !of.state().etcd().revisions().has_history());
                let bytes = counted.and_then(|replica| replica.counted_bytes());
                self.outbox.snapshots.push(SnapshotEvent::Covers { range, index, meta, bytes });
            }
            StoreCall::Offer { range, to, id, meta } => {
                self.with(now, range, |replica, context, out| {
                    replica.offer_snapshot(context, to, id, meta, out)
                });
            }
            StoreCall::NoSpace { range } => {
                self.with(now, range, |replica, context, _| replica.no_snapshot(context));
            }
            StoreCall::Received { range, id, history: Some(history) } => {
                if self.with(now, range, |replica, _, _| replica.apply_history(&history)).is_some() {
                    self.replicas.hold_snapshot(range, id, history);
                }
            }
            StoreCall::Received { range, id, history: None } => {
                self.with(now, range, |replica, context, out| replica.snapshot_received(context, id, out));
            }
            StoreCall::Failed { range, id } => {
                self.with(now, range, |replica, context, _| replica.snapshot_failed(context, id));
            }
            StoreCall::Intend { range, intent } => self.intend(range, intent),
            StoreCall::Ingested { range } => {
                let ingested =
                    self.with(now, range, |replica, context, out| replica.snapshot_ingested(context, out));
                self.fail(ingested.unwrap_or(Ok(())));
                self.remove_absorbed(now);
                self.replicas.reshaped(range);
                if RangeKind::initial(range).holds_cluster_state() {
                    self.replicas.review_all();
                }
            }
            StoreCall::Cleared { range } => {
                self.replicas.cleared(range, self.membership.node(), &mut self.outbox.snapshots)
            }
        }
    }

    /// Begins to install a received snapshot once the replica has applied what its own log has of it.
    pub(crate) fn install_if_ready(&mut self, now: Now, range: RangeId) {
        let Some((id, history)) = self.replicas.take_snapshot(range) else { return };
        if self.visit(now, range, |replica, _, _| replica.apply_history(&history)) != Some(true) {
            self.replicas.hold_snapshot(range, id, history);
        } else if self.replicas.has_room_for(range, &history) {
            let installs = self.with(now, range, |replica, context, out| {
                replica.snapshot_received(context, id, out);
                replica.has_open_install()
            });
            if installs == Some(true) {
                self.replicas.install_begun(range, history.bounds);
            }
        } else {
            // Keeping it would keep out a newer one that fits.
            self.with(now, range, |replica, context, _| {
                replica.set_needs_snapshot(false);
                replica.snapshot_failed(context, id);
            });
            self.outbox.snapshots.push(SnapshotEvent::Unneeded { range });
        }
    }

    /// Adds the intent to the next log batch.
    fn intend(&mut self, range: RangeId, intent: Bytes) {
        if self.replicas.get(range).is_some_and(|replica| replica.is_installing()) {
            if planted(Mutant::TornInstall) {
                return self.outbox.snapshots.push(SnapshotEvent::IntentDurable { range });
            }
            self.outbox.log.items.push(LogItem::Intent(range, intent));
            self.replicas.intent_written(range, self.disk.next_batch());
        }
    }
}
