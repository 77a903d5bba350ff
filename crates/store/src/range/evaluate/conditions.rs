//! Evaluation of a write's conditions.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::Engine;
use storage::key::user_span;

use super::{Evaluator, Lookup, RangeError};
use crate::command::request::limited::READ_KEYS;
use crate::command::request::{Condition, Limits, RequestError, Test, Versioned, Write};
use crate::command::transaction::{Failure, Found, Keys};
use crate::mutant::{Mutant, planted};
use crate::range::ReadBudget;
use crate::range::read::{Changed, first_change, last_change};
use crate::types::TimestampSource;

pub(super) fn too_many_read(limits: &Limits) -> RequestError {
    RequestError::TooLarge {
        what: READ_KEYS,
        size: limits.looked_at.saturating_add(1),
        limit: limits.looked_at,
    }
}

impl<E: Engine> Evaluator<'_, E> {
    /// Checks that this range knows all changes since the reads that a write depends on.
    pub(super) fn check_snapshots(
        &self,
        write: &Write,
        clock: &mut impl TimestampSource,
    ) -> Result<(), RequestError> {
        let snapshots = write.snapshots().min().zip(write.snapshots().max());
        snapshots.map_or(Ok(()), |(first, last)| self.check_read_between(first, last, clock))
    }

    /// The same for reads at timestamps from `first` to `last`.
    pub(super) fn check_read_between(
        &self,
        first: Timestamp,
        last: Timestamp,
        clock: &mut impl TimestampSource,
    ) -> Result<(), RequestError> {
        // Deletions below the threshold leave no trace.
        let (oldest, latest) = (self.state.gc_threshold(), clock.next(self.overlay.timestamp()));
        if first < oldest && !planted(Mutant::OldSnapshotCommits) {
            return Err(RequestError::TooOld { timestamp: first, oldest });
        }
        if last >= latest {
            return Err(RequestError::InTheFuture { timestamp: last, latest });
        }
        Ok(())
    }

    pub(super) fn first_failure(
        &self,
        conditions: &[Condition],
        lookup: &mut Lookup<'_, E>,
    ) -> Result<Option<Failure>, RangeError> {
        for (index, condition) in (0..).zip(conditions) {
            if lookup.is_known_to_hold(&condition.key, index) {
                continue;
            }
            if let Test::BarrierAtMost(barrier) = condition.test {
                // A raise that is still in flight has not been answered, so it need not count.
                if self.system.unwrap_or(self.state).barrier() > barrier {
                    return Ok(Some(Failure { index, version: Timestamp::ZERO, found: Found::Value(None) }));
                }
                continue;
            }
            if let Test::Held(held) = condition.test {
                let entry = self.overlay.row_locks.held(&condition.key, held.grant);
                if entry.is_none_or(|entry| entry.lock.mode != held.mode) && !planted(Mutant::LostLockCommits)
                {
                    return Ok(Some(Failure { index, version: Timestamp::ZERO, found: Found::Value(None) }));
                }
                continue;
            }
            if let Test::Unchanged { since, .. } = condition.test {
                match self.first_change(index, &condition.keys(), since, lookup)? {
                    Some((key, version)) => {
                        return Ok(Some(Failure { index, version, found: Found::Conflict(key) }));
                    }
                    None => continue,
                }
            }
            let found = lookup.get(&condition.key)?;
            if !holds(&condition.test, found.as_ref()) {
                let (version, value) = found.map(|found| (found.version, found.value)).unzip();
                return Ok(Some(Failure {
                    index,
                    version: version.unwrap_or_default(),
                    found: Found::Value(value),
                }));
            }
        }
        Ok(None)
    }

    /// Returns the first key of a condition that has changed after `since`, and its newest version.
    fn first_change(
        &self,
        index: u32,
        keys: &Keys,
        since: Timestamp,
        lookup: &mut Lookup<'_, E>,
    ) -> Result<Option<(Bytes, Timestamp)>, RangeError> {
        let applied = match (lookup.prescan().and_then(|prescan| prescan.first_change(index)), &keys.end) {
            (Some(changed), _) => changed.clone(),
            (None, None) => last_change(&lookup.applied(), &keys.start, since)?
                .map_or(Changed::Nothing, |version| Changed::Key(keys.start.clone(), version)),
            // Replicas always prescan spans, but `Evaluator::write` does not.
            (None, Some(end)) => {
                let mut budget = ReadBudget::of_keys(self.limits.looked_at);
                first_change(&lookup.view(), &user_span(&keys.start, end), since, &mut budget, &mut 0)?
            }
        };
        let applied = match applied {
            Changed::Nothing => None,
            Changed::Key(key, version) => Some((key, version)),
            Changed::NothingBefore(_) => return Err(too_many_read(self.limits).into()),
        };
        let is_candidate =
            |key: &Bytes| keys.contains(key) && applied.as_ref().is_none_or(|(first, _)| key <= first);
        let mut in_flight = self.overlay.keys(&keys.start, &[]).take_while(|(key, _)| is_candidate(key));
        match in_flight.find(|(_, pending)| pending.version > since && !planted(Mutant::ChangeMissedInFlight))
        {
            Some((key, pending)) => {
                lookup.saw(pending.index, pending.version);
                Ok(Some((key.clone(), pending.version)))
            }
            None => Ok(applied.clone()),
        }
    }
}

/// Returns whether the newest value of a key proves that a test holds.
pub(super) fn holds(test: &Test, found: Option<&Versioned>) -> bool {
    match test {
        Test::Exists => found.is_some(),
        Test::Absent => found.is_none(),
        Test::ValueIs(value) => found.is_some_and(|found| found.value == value),
        Test::VersionIs(version) => found.map_or(Timestamp::ZERO, |found| found.version) == *version,
        Test::Unchanged { since, end } => end.is_none() && found.is_some_and(|found| found.version <= *since),
        Test::BarrierAtMost(_) | Test::Held(_) => false,
    }
}
