//! The interface to the [snapshot worker](crate::snapshot_worker), which creates, transfers and installs snapshots at
//! the request of a replica, and reports the results.
//!
//! ```text
//!   send       the leader's side
//!   transfers  the progress of each follower, and the part of the log that is kept for it
//!   receive    the follower's side
//! ```

mod receive;
mod send;
mod transfers;

use raft::{LogIndex, NodeId, RangeId, SnapshotMeta};

pub use self::receive::History;
use self::transfers::Transfers;
use super::group::LogSize;
use super::{Outbox, SnapshotEvent};
use crate::range::{RangeKind, RangeState};

/// The snapshots that a replica sends and receives.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    /// Whether a replica that is not initialized will get its data from a snapshot, and not from its parent on this
    /// node.
    is_needed: bool,
    is_installing: bool,
    /// How many completed installations were reported.
    installed: u64,
    transfers: Transfers,
}

impl Snapshots {
    /// Returns whether only a snapshot can initialize the replica.
    pub(super) fn is_needed(&self) -> bool {
        self.is_needed
    }

    /// Returns whether a snapshot is replacing the data. No reads are served meanwhile.
    pub(super) fn is_installing(&self) -> bool {
        self.is_installing
    }

    /// Has the data replaced with the snapshot that was received.
    pub(super) fn install(&mut self, range: RangeId, meta: SnapshotMeta, out: &mut Outbox) {
        self.is_installing = true;
        out.snapshots.push(SnapshotEvent::Install { range, meta });
    }

    /// Reports each completed installation once. The core has counted `installed` of them.
    pub(super) fn report_installed(&mut self, range: RangeId, installed: u64, out: &mut Outbox) {
        if installed > self.installed {
            self.installed = installed;
            out.snapshots.push(SnapshotEvent::Installed { range });
        }
    }

    /// Returns whether a follower is catching up, from a snapshot or from the entries after it.
    pub(super) fn has_transfers(&self) -> bool {
        !self.transfers.is_empty()
    }

    /// Returns the followers that do not catch up.
    pub(super) fn stalled(&self) -> Vec<NodeId> {
        self.transfers.stalled()
    }

    /// Returns the index after which the log must be kept for transfers, none of which may keep more than `cap` bytes.
    pub(super) fn pinned(&self, log: &LogSize, cap: usize) -> LogIndex {
        self.transfers.pinned(log, cap)
    }

    /// Notes that the log now begins after `base`.
    pub(super) fn log_cut(&mut self, base: LogIndex) {
        self.transfers.cut(base);
    }

    /// Ends all transfers at the end of a leadership.
    pub(super) fn step_down(&mut self, state: &RangeState, out: &mut Outbox) {
        self.end_transfers(state, self.transfers.followers(), out);
        self.transfers.lost();
    }

    /// Gives up the transfers to these followers, so that other ranges get their turn. The followers keep what they
    /// have received for the next attempt.
    fn end_transfers(&mut self, state: &RangeState, followers: Vec<NodeId>, out: &mut Outbox) {
        if !takes_turns(state.kind()) {
            return;
        }
        let range = state.range();
        for to in followers {
            self.transfers.forget(to);
            out.snapshots.push(SnapshotEvent::Unwanted { range, to });
        }
        if self.transfers.in_need().next().is_none() {
            out.snapshots.push(SnapshotEvent::Obsolete { range });
        }
    }
}

/// Returns whether there are other ranges. Only a few at a time can send snapshots.
fn takes_turns(kind: RangeKind) -> bool {
    match kind {
        RangeKind::Unsplit => false,
        RangeKind::System | RangeKind::User => true,
    }
}
