//! Evaluation of requests on the leader. The result is either effects to propose, or an immediate response.
//!
//! Requests are evaluated on the state that the log will lead to: the applied state with the [`Overlay`] on top. The
//! order of evaluation is the order of the log, so no locks are held until an entry commits.

mod access;
mod bookmark;
mod conditions;
mod delete_range;
mod etcd;
mod fingerprint;
mod layout;
mod lease;
mod lookup;
mod obstruction;
mod operations;
mod prescan;
mod resolve_intents;
mod row_locks;
mod session;
mod session_use;
mod split;
mod stage;
mod system;
mod transaction;

pub(crate) use obstruction::Obstruction;
pub use prescan::Prescan;
pub(crate) use resolve_intents::Wanted;
pub(crate) use row_locks::Candidate;
pub use system::Tick;
pub(crate) use transaction::Voted;

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use raft::LogIndex;
use storage::engine::Engine;

use crate::command::transaction::{Failure, Found, Part};

use self::fingerprint::fingerprint;
use self::lookup::Lookup;
use self::session::{Known, repeated};
use super::overlay::Overlay;
use super::state::RangeState;
use super::{RangeError, StateError, TombstoneSpans};
use crate::command::effects::{Body, Change, ConditionFailed, Conflict, Effects, Record, Written, encode};
use crate::command::request::limited::ENTRY;
use crate::command::request::{Depends, Limits, RequestError, Write, WriteOutcome};
use crate::mutant::{Mutant, planted};
use crate::range::RangeKind;
use crate::types::TimestampSource;

/// The result of evaluating a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Evaluated<T = WriteOutcome> {
    /// An entry must be proposed. The response follows once it is applied.
    Propose(Proposal),
    /// No entry is needed. The response may be sent once everything that it depends on is applied *and* the leadership
    /// was confirmed after the request arrived, as for a read.
    Response {
        /// The outcome to respond with.
        outcome: T,
        /// The entries that the outcome depends on.
        depends: Depends,
    },
}

impl Evaluated {
    pub(crate) fn is_conflict(&self) -> bool {
        match self {
            Evaluated::Propose(proposal) => matches!(proposal.effects.body, Body::Conflict(_)),
            Evaluated::Response { outcome, .. } => matches!(outcome, WriteOutcome::Conflict { .. }),
        }
    }
}

/// An entry to propose. If the log accepts it, the overlay must [accept](Overlay::accept) it before anything else is
/// evaluated. If not, it has no effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// The effects, for the overlay.
    pub effects: Effects,
    /// The encoded effects, for the log.
    pub entry: Bytes,
}

/// Evaluates requests on the leader. All parts must belong to the same moment: the engine contains `state`, and
/// `overlay` belongs to the current leadership.
#[derive(Debug)]
pub struct Evaluator<'a, E> {
    /// The applied state.
    pub state: &'a RangeState,
    /// The effects in flight.
    pub overlay: &'a Overlay,
    /// The engine with the applied data.
    pub engine: &'a E,
    /// The known tombstone spans in these data.
    pub tombstone_spans: &'a TombstoneSpans,
    /// The limits of requests.
    pub limits: &'a Limits,
    /// For a user range: this node's copy of the system range. Results count only if the copy holds everything that was
    /// committed when their timestamp was asked for.
    pub system: Option<&'a RangeState>,
}

impl<E: Engine> Evaluator<'_, E> {
    /// Returns the prescan that must precede the evaluation of a write. `None` if the write reads little.
    #[must_use]
    pub fn prescan(&self, write: &Write) -> Option<Prescan> {
        if !Prescan::is_worth_it(write) {
            return None;
        }
        let descriptor = self.state.descriptor();
        let part = descriptor.crossed_by(write).map(|_| Part::of(write, &descriptor.bounds()));
        let write = part.as_ref().map_or(write, |part| &part.write);
        // If the write is invalid, its evaluation reports that.
        let plan = self.plan(&write.conditions, write.operations.clone()).ok()?;
        Some(Prescan::of(&write.conditions, plan, descriptor.epoch))
    }

    /// Evaluates a write.
    ///
    /// # Errors
    /// The write is refused and this attempt has no effect, or the replica must stop.
    pub fn write(&self, write: Write, clock: &mut impl TimestampSource) -> Result<Evaluated, RangeError> {
        self.prescanned_write(write, None, clock)
    }

    /// Evaluates a write with the result of its [`Prescan`], if there was one.
    ///
    /// # Errors
    /// The same as for [`Evaluator::write`].
    pub fn prescanned_write(
        &self,
        write: Write,
        prescan: Option<&Prescan>,
        clock: &mut impl TimestampSource,
    ) -> Result<Evaluated, RangeError> {
        let anchor = write.attempt.and_then(|_| self.anchor(write.first_key()));
        let mut lookup = Lookup::new(self.state, self.overlay, self.engine, prescan);
        let record = match self.new_record(&write, &lookup)? {
            ControlFlow::Break(repeated) => return Ok(repeated),
            ControlFlow::Continue(record) => record,
        };
        if write.conditions.is_empty() && write.operations.is_empty() {
            return Err(invalid("the write is empty: give it an operation or a condition"));
        }
        self.check_bounds(&write)?;
        self.check_snapshots(&write, clock)?;
        let plan = self.plan(&write.conditions, write.operations)?;
        if let Some(failure) = self.first_failure(&write.conditions, &mut lookup)? {
            return self.fail(failure, record, anchor, &lookup, clock);
        }
        let changes = self.changes(plan, &lookup)?;
        let body = Body::Written(Written { deleted: deletions(&changes), changes, record });
        self.propose_at(clock.next(self.overlay.timestamp()), body, anchor).map(Evaluated::Propose)
    }

    /// Returns the record that a write gets, or the outcome that it already has. This comes before all other checks: a
    /// retry gets the outcome of its first attempt, even if the request would be refused now.
    fn new_record(
        &self,
        write: &Write,
        lookup: &Lookup<'_, E>,
    ) -> Result<ControlFlow<Evaluated, Option<Record>>, RangeError> {
        let Some(attempt) = &write.attempt else { return Ok(ControlFlow::Continue(None)) };
        let request = fingerprint(&write.conditions, &write.operations);
        Ok(match self.known(attempt, lookup)? {
            Known::Recorded(recorded, on) => {
                let outcome = repeated(attempt, request, recorded)?;
                ControlFlow::Break(Evaluated::Response { outcome, depends: Depends { on } })
            }
            Known::Nothing(record) => {
                ControlFlow::Continue(Some(Record { request: Some(request), ..record }))
            }
        })
    }

    /// Ends a write whose condition does not hold.
    fn fail(
        &self,
        Failure { index, version, found }: Failure,
        record: Option<Record>,
        anchor: Option<Bytes>,
        lookup: &Lookup<'_, E>,
        clock: &mut impl TimestampSource,
    ) -> Result<Evaluated, RangeError> {
        // An earlier attempt may still arrive later, and must then find this outcome.
        if let Some(record) = record.filter(|_| !planted(Mutant::FailureNotRecorded)) {
            let body = match found {
                Found::Value(value) => {
                    Body::ConditionFailed(ConditionFailed { record, index, version, value })
                }
                Found::Conflict(key) => Body::Conflict(Conflict { record, index, version, key }),
            };
            return self
                .propose_at(clock.next(self.overlay.timestamp()), body, anchor)
                .map(Evaluated::Propose);
        }
        // The timestamp may be used for a snapshot of other ranges, so a user range names a fresh one.
        let timestamp = if self.state.kind().uses_oracle() {
            clock.next(self.overlay.timestamp())
        } else {
            lookup.timestamp()
        };
        let outcome = match found {
            Found::Value(value) => WriteOutcome::ConditionFailed { timestamp, index, version, value },
            Found::Conflict(key) => WriteOutcome::Conflict { timestamp, index, key, version },
        };
        Ok(Evaluated::Response { outcome, depends: lookup.depends() })
    }

    fn anchor(&self, first_key: &[u8]) -> Option<Bytes> {
        match self.state.kind() {
            RangeKind::Unsplit | RangeKind::System => None,
            RangeKind::User => Some(Bytes::copy_from_slice(first_key)),
        }
    }

    fn check_bounds(&self, write: &Write) -> Result<(), RequestError> {
        match self.state.descriptor().crossed_by(write) {
            Some(boundary) if !planted(Mutant::SpanningWriteExecuted) => {
                Err(RequestError::SpansRanges { boundary: boundary.clone() })
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn propose(
        &self,
        body: Body,
        clock: &mut impl TimestampSource,
    ) -> Result<Proposal, RangeError> {
        let timestamp = clock.next(self.overlay.timestamp());
        self.propose_at(timestamp, body, None)
    }

    fn propose_at(
        &self,
        timestamp: Timestamp,
        body: Body,
        anchor: Option<Bytes>,
    ) -> Result<Proposal, RangeError> {
        assert!(timestamp > self.overlay.timestamp(), "timestamps must rise along the log");
        let effects = Effects { epoch: self.state.descriptor().epoch, timestamp, body, anchor };
        let entry = encode(&effects);
        within(ENTRY, entry.len(), self.limits.entry_bytes)?;
        Ok(Proposal { effects, entry })
    }
}

fn deletions(changes: &[Change]) -> u64 {
    changes.iter().filter(|change| change.value.is_none()).count() as u64
}

/// Returns the error for a request that can never succeed.
fn invalid(what: impl Into<String>) -> RangeError {
    RequestError::Invalid { what: what.into() }.into()
}

fn within(what: &'static str, size: usize, limit: usize) -> Result<(), RangeError> {
    if size > limit {
        return Err(RequestError::TooLarge { what, size, limit }.into());
    }
    Ok(())
}
