//! The inputs that a replica needs for every call, and its events for the snapshot worker.

use keys::Timestamp;
use raft::{LogIndex, NodeId, RangeId, SnapshotFetch, SnapshotId, SnapshotMeta, Time};
use storage::engine::Span;

use super::peers::{Now, Peers};
use super::settings::Settings;
use super::{KeyOwners, Replica};
use crate::snapshot::pace::Urgency;

/// The environment of a replica.
#[derive(Debug)]
pub struct Context<'a, L, E> {
    /// The current time.
    pub now: Now,
    /// Reads the logs.
    pub log: &'a L,
    /// When the logs last completed a sync.
    pub synced_at: Time,
    /// Stores the data.
    pub engine: &'a E,
    /// Limits and intervals.
    pub settings: &'a Settings,
    /// Reports of other nodes.
    pub peers: &'a Peers,
    /// For a user range: this node's replica of the system range.
    pub system: Option<&'a Replica>,
    /// The last timestamp of the last block from the oracle. Every write that this node has yet to propose gets a
    /// higher one.
    pub issued: Timestamp,
    /// How many user ranges this node has. They share its budgets.
    pub user_ranges: usize,
    /// How many of them have had writes lately.
    pub busy: usize,
    /// The memory that their leases take.
    pub lease_bytes: usize,
    /// The memory that their row locks take.
    pub row_lock_bytes: usize,
    /// The keys and the ids of the replicas on this node.
    pub(crate) key_owners: &'a KeyOwners,
}

impl<L, E> Context<'_, L, E> {
    /// Returns about how many user ranges the cluster has.
    pub(super) fn ranges(&self) -> usize {
        self.system.map_or(0, |system| system.state().directory().len()).max(self.user_ranges)
    }
}

/// An event for the [snapshot worker](crate::snapshot_worker), which transfers snapshots.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SnapshotEvent {
    /// A follower needs a snapshot of this replica. Repeated until one is offered.
    Wanted {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
        /// The index after which the log begins. A snapshot below it does not help.
        base: LogIndex,
        /// How fast it has to be.
        urgency: Urgency,
    },
    /// A snapshot that was wanted is no longer optional.
    Needed {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
    },
    /// A follower no longer needs a snapshot, because it has caught up or is no longer a member.
    Unwanted {
        /// The range.
        range: RangeId,
        /// The follower.
        to: NodeId,
    },
    /// The snapshots that were made of a range must no longer be offered.
    Obsolete {
        /// The range.
        range: RangeId,
    },
    /// The response to [`StoreCall::Cover`](crate::store::StoreCall::Cover). The log after `meta` is kept until a
    /// snapshot of it is offered, up to the limit of a transfer.
    Covers {
        /// The range.
        range: RangeId,
        /// The index in the call.
        index: LogIndex,
        /// What a snapshot at `index` covers. `None` if this is unknown: take another view.
        meta: Option<SnapshotMeta>,
        /// The size of the range's versions, if the replica has counted it.
        bytes: Option<u64>,
    },
    /// Fetch a snapshot, then report that it was received or that it failed.
    Fetch {
        /// The range.
        range: RangeId,
        /// The snapshot, and the node to fetch it from.
        fetch: SnapshotFetch,
    },
    /// A leader offers a snapshot, which may not be the one that is being fetched. Repeated with every heartbeat.
    Offered {
        /// The range.
        range: RangeId,
        /// The snapshot.
        id: SnapshotId,
    },
    /// Replace the data of the range with the received snapshot. This replica serves no requests until the snapshot is
    /// ingested.
    Install {
        /// The range.
        range: RangeId,
        /// What the snapshot covers.
        meta: SnapshotMeta,
    },
    /// The received snapshot is not needed, because the replica has caught up in another way.
    Unneeded {
        /// The range.
        range: RangeId,
    },
    /// The intent to install is durable, so the data may be replaced.
    IntentDurable {
        /// The range.
        range: RangeId,
    },
    /// The log has been reset to the snapshot and the intent cleared, both durably. The received files are no longer
    /// needed.
    Installed {
        /// The range.
        range: RangeId,
    },
    /// The log was cut. A snapshot below `base` no longer helps any follower.
    LogCut {
        /// The range.
        range: RangeId,
        /// The index after which the log begins.
        base: LogIndex,
        /// The index of its last entry.
        last: LogIndex,
    },
    /// Remove data that no replica has any more. Answered by [`StoreCall::Cleared`](crate::store::StoreCall::Cleared).
    Clear {
        /// The ranges whose replicas were removed. Their state and their snapshots go.
        ranges: Vec<RangeId>,
        /// The user keys that go.
        keys: Vec<Span>,
    },
}
