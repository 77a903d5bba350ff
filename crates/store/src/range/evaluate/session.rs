//! Exactly-once execution: what is known about a numbered write of a session.

use raft::LogIndex;
use storage::engine::Engine;

use super::lookup::Lookup;
use super::{Evaluated, Evaluator, RangeError, invalid, within};
use crate::command::effects::{Body, Fingerprint, Record};
use crate::command::request::{Attempt, Depends, RequestError, WriteOutcome};
use crate::mutant::{Mutant, planted};
use crate::range::{RangeState, Recorded};
use crate::types::TimestampSource;

/// What is known about a session's write.
pub(super) enum Known {
    /// The outcome is recorded, or will be once an entry in flight is applied.
    Recorded(
        Recorded,
        /// The entry that must be applied before the outcome may be returned.
        LogIndex,
    ),
    /// The write was not executed. If it is executed now, this is its record.
    Nothing(Record),
}

impl<E: Engine> Evaluator<'_, E> {
    /// Settles a session's write: returns its outcome, or `None` if it was not done and never will be. The response has
    /// to wait like the response to a write.
    ///
    /// # Errors
    /// Nothing is known about the write any more, or the cluster version does not allow giving up writes yet.
    pub fn settle(
        &self,
        attempt: &Attempt,
        first_key: &[u8],
        clock: &mut impl TimestampSource,
    ) -> Result<Evaluated<Option<WriteOutcome>>, RangeError> {
        if !self.state.kind().has_keys() {
            return Err(invalid(
                "key is missing: this cluster has several ranges, so set it to the lowest key that the write \
                 changes, or else to the lowest one that it tests",
            ));
        }
        // The start of a DeleteRange may be one byte longer than a key.
        within("a key", first_key.len(), self.limits.key_bytes + 1)?;
        let lookup = Lookup::new(self.state, self.overlay, self.engine, None);
        match self.known(attempt, &lookup)? {
            Known::Recorded(Recorded { outcome, .. }, on) => {
                Ok(Evaluated::Response { outcome, depends: Depends { on } })
            }
            Known::Nothing(_) if planted(Mutant::SettledWithoutRecord) => {
                Ok(Evaluated::Response { outcome: None, depends: lookup.depends() })
            }
            // An attempt that is still on its way must find a record, so that it is not executed.
            Known::Nothing(record) => self
                .propose_at(
                    clock.next(self.overlay.timestamp()),
                    Body::GivenUp(record),
                    self.anchor(first_key),
                )
                .map(Evaluated::Propose),
        }
    }

    /// Returns what is known about a write. Refuses writes that may have been executed although no record exists.
    pub(super) fn known(&self, attempt: &Attempt, lookup: &Lookup<'_, E>) -> Result<Known, RangeError> {
        let Attempt { session: id, number, acknowledged_below, .. } = *attempt;
        if number == 0 || acknowledged_below > number {
            return Err(invalid(format!(
                "write {number} acknowledges all writes below {acknowledged_below}: numbers start at 1, and a \
                 write cannot acknowledge itself or later ones"
            )));
        }
        let (applied, pending) = (self.state.sessions().get(&id), self.overlay.session(id));
        let in_system = self.system.map(|system| system.sessions().get(&id));
        let expired = match in_system {
            Some(session) => session.is_none(),
            None => pending.map_or(applied.is_none(), |pending| pending.expired),
        };
        if expired && !planted(Mutant::ExpiredSessionExecutes) {
            return Err(RequestError::SessionExpired { session: id }.into());
        }
        let floors = (applied.map(|s| s.acknowledged_below), pending.map(|s| s.acknowledged_below));
        let floor =
            floors.0.max(floors.1).max(in_system.flatten().map(|s| s.acknowledged_below)).unwrap_or(0);
        if number < floor && !planted(Mutant::AcknowledgedExecutes) {
            return Err(RequestError::AlreadyAcknowledged { session: id, number }.into());
        }
        let in_flight = pending.filter(|_| !planted(Mutant::RetryMissesInFlight));
        if let Some((index, recorded)) = in_flight.and_then(|pending| pending.writes.get(&number)) {
            return Ok(Known::Recorded(recorded.clone(), *index));
        }
        if applied.is_some_and(|applied| applied.writes.contains(&number)) {
            let recorded = RangeState::recorded_in(&lookup.view(), self.state.range(), id, number)?;
            return Ok(Known::Recorded(recorded, self.state.applied().position.index));
        }
        let floor = floor.max(acknowledged_below);
        let kept = applied.map_or(0, |applied| applied.writes.range(floor..).count());
        let size = 1 + kept + pending.map_or(0, |pending| pending.writes.range(floor..).count());
        let limit = self.limits.session_writes;
        if size > limit {
            let what = "the number of unacknowledged writes of the session";
            return Err(RequestError::TooLarge { what, size, limit }.into());
        }
        Ok(Known::Nothing(Record { session: id, number, acknowledged_below, request: None }))
    }
}

/// Returns the outcome for an attempt whose number was used before.
pub(super) fn repeated(
    attempt: &Attempt,
    request: Fingerprint,
    recorded: Recorded,
) -> Result<WriteOutcome, RangeError> {
    let Attempt { session, number, .. } = *attempt;
    if recorded.request.is_some_and(|earlier| earlier != request) && !planted(Mutant::NumberUsedTwice) {
        return Err(invalid(format!(
            "number {number} of session {session} belongs to another request: give each write its own number"
        )));
    }
    recorded.outcome.ok_or_else(|| RequestError::GivenUp { session, number }.into())
}
