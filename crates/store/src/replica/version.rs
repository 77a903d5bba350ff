//! Raises the cluster version. A member that does not understand an entry would have to stop, so the leader goes by
//! what all members report.
//!
//! The exception is [`ClusterVersion::MIN_SUPPORTED`], which needs no reports, because nodes refuse every peer that does
//! not support it. A new cluster, or a cluster that starts on older data, is below that version. Its leader raises the
//! version before it serves writes, so no other code has to ask which older version is in force. User ranges wait too:
//! they need timestamps, and a new oracle only issues timestamps once a later entry has raised its ceiling.

use storage::engine::Engine;

use super::Replica;
use super::context::Context;
use super::error::{SHORT_MILLIS, StoreFault};
use crate::command::request::RequestError;
use crate::mutant::{Mutant, planted};
use crate::range::{Overlay, RangeKind};
use crate::types::ClusterVersion;

pub(super) const RAISING_VERSION: RequestError =
    RequestError::Busy { what: "the cluster is raising its version", delay_millis: SHORT_MILLIS };

impl Replica {
    /// Returns the version that this range may be raised to.
    pub(super) fn wanted_version<L, E>(&self, context: &Context<'_, L, E>) -> ClusterVersion {
        match self.state.kind() {
            // A user range may move to any node.
            RangeKind::User => context.system.unwrap_or(self).state.cluster_version(),
            RangeKind::Unsplit | RangeKind::System => {
                match context.peers.common_version(context.now, self.group.configuration()) {
                    Some(common) => common,
                    None if planted(Mutant::MinimumAwaitsAllMembers) => ClusterVersion::FIRST,
                    None => ClusterVersion::MIN_SUPPORTED,
                }
            }
        }
    }

    /// Returns whether this replica leads a cluster that is below the oldest supported version.
    pub(super) fn is_raising_version(&self) -> bool {
        self.state.cluster_version() < ClusterVersion::MIN_SUPPORTED
            && self.state.kind().holds_cluster_state()
            && self.leadership.is_some()
            && !planted(Mutant::ServesBelowMinimum)
    }

    /// Proposes a supported version as soon as the leader is ready, instead of waiting for the next maintenance.
    pub(super) fn raise_to_supported_version<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        // If the overlay is not empty, the proposal is usually in flight already.
        if !self.is_raising_version() || !self.overlay().is_some_and(Overlay::is_empty) {
            return Ok(());
        }
        let version = self.wanted_version(context);
        self.propose_unasked(context, |evaluator, clock| evaluator.set_cluster_version(version, clock))
    }
}
