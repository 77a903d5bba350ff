//! Raises the cluster version. A member that does not understand an entry would have to stop, so the leader goes by
//! what all of them report. A new cluster serves no writes before that, because the first version checks less.

use keys::Timestamp;
use storage::engine::Engine;

use super::Replica;
use super::context::Context;
use super::error::{SHORT_MILLIS, StoreFault};
use crate::command::request::RequestError;
use crate::range::RangeKind;
use crate::types::ClusterVersion;

pub(super) const BEGINNING: RequestError = RequestError::Busy {
    what: "the new cluster is waiting for its first voters",
    delay_millis: SHORT_MILLIS,
};

impl Replica {
    /// Returns the version that this range may be raised to.
    pub(super) fn wanted_version<L, E>(&self, context: &Context<'_, L, E>) -> ClusterVersion {
        match self.state.kind() {
            // A user range may move to any node.
            RangeKind::User => {
                context.system.map_or(ClusterVersion::FIRST, |system| system.state().cluster_version())
            }
            RangeKind::Unsplit | RangeKind::System => context
                .peers
                .common_version(context.now, self.group.configuration())
                .unwrap_or(ClusterVersion::FIRST),
        }
    }

    /// Returns whether no client has used the cluster yet, and it could begin at a newer version.
    pub(super) fn is_new<L, E>(&self, context: &Context<'_, L, E>) -> bool {
        self.state.cluster_version() == ClusterVersion::FIRST
            && context.settings.supported > ClusterVersion::FIRST
            && self.state.applied().last_write == Timestamp::ZERO
            && self.state.sessions().is_empty()
    }

    /// Returns whether this replica leads a new cluster whose version is not decided yet.
    pub(super) fn is_beginning(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.is_beginning)
    }

    /// Gives a new cluster its version. If a first voter stays silent for an election timeout, it may run an old
    /// program, so the cluster begins at the first version.
    pub(super) fn begin_cluster<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
    ) -> Result<(), StoreFault> {
        let (true, Some(overlay), Some(since)) = (self.is_beginning(), self.overlay(), self.leads_since())
        else {
            return Ok(());
        };
        let common = context.peers.common_version(context.now, self.group.configuration());
        let is_patient = context.now.time.since(since) < context.settings.raft.election_timeout;
        let goes_on =
            self.is_new(context) && common.map_or(is_patient, |common| common > ClusterVersion::FIRST);
        if let Some(version) = common.filter(|_| goes_on && overlay.is_empty()) {
            self.propose_unasked(context, |evaluator, clock| evaluator.set_cluster_version(version, clock))?;
        }
        self.leadership.iter_mut().for_each(|leadership| leadership.is_beginning = goes_on);
        Ok(())
    }
}
