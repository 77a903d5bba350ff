//! Turns the updates of the etcd keyspace into entries.

use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError};
use crate::command::effects::Body;
use crate::command::etcd::{Command, Error, Response, Revision, Update};
use crate::command::request::Requester;
use crate::mutant::{Mutant, planted};
use crate::range::etcd::{Failure, Leader};
use crate::types::TimestampSource;

/// The effects of a command, if it has any, and its outcome.
pub(crate) type EtcdOutcome = (Option<Update>, Result<Response, Error>);

impl<E: Engine> Evaluator<'_, E> {
    fn etcd_leader(&self) -> Leader<'_, E> {
        Leader {
            state: self.state.etcd(),
            pending: &self.overlay.etcd,
            engine: self.engine,
            tombstone_spans: self.tombstone_spans,
            limits: self.limits,
        }
    }

    /// Evaluates a command. An outcome without effects depends on everything in flight.
    pub(crate) fn etcd(
        &self,
        command: Command,
        by: Requester,
        clock: &mut impl TimestampSource,
    ) -> Result<EtcdOutcome, RangeError> {
        let leader = self.etcd_leader();
        let (update, answer) = match leader.evaluate(command, by, clock.next(self.overlay.timestamp())) {
            Ok(evaluated) => evaluated,
            Err(Failure::Refused(error)) => return Ok((None, Err(error))),
            Err(Failure::Fatal(error)) => return Err(error.into()),
        };
        let mut revision = update.revisions.current;
        let update = Some(update).filter(|update| *update != leader.unchanged());
        if update.is_none() && planted(Mutant::HeaderBehind) {
            revision = self.state.etcd().revisions().current;
        }
        Ok((update, Ok(Response { revision, answer })))
    }

    /// Returns the entry for an update, if there is one.
    pub(crate) fn propose_etcd(
        &self,
        update: Option<Update>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        update.map(|update| self.propose(Body::Etcd(Box::new(update)), clock)).transpose()
    }

    /// Compacts the keyspace at the revision `aged`, and lets the GC threshold follow the compaction at `compacted`, as
    /// far as the holds allow.
    pub(crate) fn collect_etcd(
        &self,
        aged: Revision,
        compacted: Revision,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let leader = self.etcd_leader();
        let held = self.overlay.holds(self.state).values().map(|hold| hold.timestamp).min();
        let update = leader.collect(aged, compacted, held)?;
        self.propose_etcd(Some(update).filter(|update| *update != leader.unchanged()), clock)
    }
}
