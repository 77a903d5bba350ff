//! Evaluation of the steps of a write over several ranges. The caller has waited for the locks of other transactions.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::Engine;

use super::{Evaluated, Evaluator, Lookup, Prescan, Proposal, RangeError, deletions, within};
use crate::command::effects::{Body, Written};
use crate::command::request::limited::DELETED;
use crate::command::request::{Limits, Operation, RequestError, Test, Write};
use crate::command::transaction::{Commit, Failure, Lock, Message, Part, Priority, Vote, merged};
use crate::mutant::{Mutant, planted};
use crate::types::TimestampSource;

/// What the other ranges have said about a write.
#[derive(Clone, Debug)]
pub(crate) struct Voted {
    pub(crate) transaction: Timestamp,
    /// The ranges that were asked.
    pub(crate) parts: Vec<Bounds>,
    /// Their combined vote.
    pub(crate) vote: Vote,
}

impl Write {
    /// Checks how many keys all parts of this write delete together.
    pub(crate) fn check_deleted(&self, deleted: u64, limits: &Limits) -> Result<(), RangeError> {
        let singles = self.operations.iter().filter(|of| matches!(of, Operation::Delete { .. })).count();
        let in_spans = usize::try_from(deleted).unwrap_or(usize::MAX).saturating_sub(singles);
        within(DELETED, in_spans, limits.delete_range_keys)
    }
}

impl<E: Engine> Evaluator<'_, E> {
    /// Evaluates a write in the range of its anchor, first without the votes of the other ranges, and then with them.
    /// Returns `None` if they have to be asked.
    pub(crate) fn decide(
        &self,
        write: &Write,
        voted: Option<Voted>,
        prescan: Option<&Prescan>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Evaluated>, RangeError> {
        let mut lookup = Lookup::new(self.state, self.overlay, self.engine, prescan);
        let record = match self.new_record(write, &lookup) {
            Err(_) if voted.is_some() && planted(Mutant::DecidesWithoutOutcome) => {
                ControlFlow::Continue(None)
            }
            known => known?,
        };
        let record = match record {
            ControlFlow::Break(repeated) => return Ok(Some(repeated)),
            ControlFlow::Continue(record) => record,
        };
        if voted.is_none() {
            self.plan(&write.conditions, write.operations.clone())?;
        }
        let (anchor, own) =
            (Bytes::copy_from_slice(write.first_key()), Part::of(write, &self.state.descriptor().bounds()));
        // A part may be larger than the whole. It has had no prescan then, so its conditions must not be tested.
        let plan = self.plan(&own.write.conditions, own.write.operations.clone())?;
        self.check_snapshots(&own.write, clock)?;
        let failure =
            self.first_failure(&own.write.conditions, &mut lookup)?.map(|failure| own.in_whole(failure));
        let Some(Voted { transaction, parts, vote }) = voted else {
            // Any other failure has to be the first one, which only the votes can show.
            let conflict = failure.filter(Failure::is_conflict);
            return conflict
                .map(|conflict| self.fail(conflict, record, Some(anchor), &lookup, clock))
                .transpose();
        };
        let failure = failure.filter(|of| !(of.is_conflict() && planted(Mutant::AnchorTestedOnce)));
        let failure = failure.filter(|of| {
            !(planted(Mutant::DecidesWithoutBarrier)
                && matches!(write.conditions[of.index as usize].test, Test::BarrierAtMost(_)))
        });
        let elsewhere = match failure.map(Vote::Failed).into_iter().fold(vote, Vote::and) {
            Vote::Ready { deleted } => deleted,
            Vote::Failed(failure) => {
                return self.fail(failure, record, Some(anchor), &lookup, clock).map(Some);
            }
            Vote::Refused(error) => return Err(error.into()),
        };
        let changes = self.changes(plan, &lookup)?;
        let deleted = deletions(&changes).saturating_add(elsewhere);
        write.check_deleted(deleted, self.limits)?;
        let timestamp = clock.next(self.overlay.timestamp());
        let commit = Box::new(Commit { transaction, anchor: anchor.clone(), timestamp, parts });
        let body = Body::Commit(Written { changes, deleted, record }, commit);
        self.propose_at(timestamp, body, record.map(|_| anchor))
            .map(|proposal| Some(Evaluated::Propose(proposal)))
    }

    /// Evaluates the part of a write that `message` asks to lock. The vote counts once the whole log is applied. A
    /// duplicate gets the same vote, because the keys are locked.
    pub(crate) fn prepare(
        &self,
        message: &Message,
        priority: Priority,
        part: &Write,
        prescan: Option<&Prescan>,
        clock: &mut impl TimestampSource,
    ) -> Result<(Vote, Option<Proposal>), RangeError> {
        // After a merge, two parts may arrive in one range, which has room for only one lock of a transaction.
        if message.to != self.state.descriptor().start && !planted(Mutant::PartsShareLock) {
            return Err(RequestError::SpansRanges { boundary: message.to.clone() }.into());
        }
        self.check_bounds(part)?;
        self.check_snapshots(part, clock)?;
        let plan = self.plan(&part.conditions, part.operations.clone())?;
        let mut lookup = Lookup::new(self.state, self.overlay, self.engine, prescan);
        let failure = self.first_failure(&part.conditions, &mut lookup)?;
        let changes = if failure.is_none() { self.changes(plan, &lookup)? } else { Vec::new() };
        let needs_no_lock =
            failure.as_ref().is_some_and(|of| of.is_conflict() || planted(Mutant::FailureNotLocked));
        let vote = failure.map_or(Vote::Ready { deleted: deletions(&changes) }, Vote::Failed);
        let transaction = message.transaction;
        if needs_no_lock || self.overlay.locks().get(transaction).is_some() {
            return Ok((vote, None));
        }
        let accesses = part.accesses().filter(|of| of.is_exclusive || !planted(Mutant::ReadsNotLocked));
        let accesses =
            merged(accesses.filter(|of| of.keys.end.is_none() || !planted(Mutant::SpansNotLocked)));
        let written_at = clock.next(self.overlay.timestamp());
        let lock =
            Lock { transaction, anchor: message.from.clone(), priority, written_at, accesses, changes };
        Ok((vote, Some(self.propose_at(written_at, Body::Lock(Arc::new(lock)), None)?)))
    }

    /// Returns the entry that is needed to resolve a transaction here. Once the whole log is applied, a committed
    /// transaction is known to have no lock left in this range.
    pub(crate) fn resolve(
        &self,
        transaction: Timestamp,
        committed: Option<Timestamp>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let body = match self.overlay.locks().get(transaction) {
            Some(lock) => {
                // A lock from after the commit was written by a late duplicate. The real one is resolved.
                let committed =
                    committed.filter(|at| lock.written_at < *at || planted(Mutant::LateLockCommits));
                let committed =
                    committed.map(|at| if planted(Mutant::ResolvedAtLock) { lock.written_at } else { at });
                Body::Resolve { transaction, committed }
            }
            // A deposed leader may have missed the lock. A log that goes beyond the commit has not.
            None if committed > Some(self.overlay.timestamp()) && !planted(Mutant::ResolvedByDeposed) => {
                Body::Tick
            }
            None => return Ok(None),
        };
        self.propose(body, clock).map(Some)
    }
}
