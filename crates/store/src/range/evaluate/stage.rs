//! Evaluation of a stage. The caller has made sure that no lock of another transaction is in its way.

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError, StateError, invalid, within};
use crate::command::effects::Body;
use crate::command::intent::{
    Check, Holder, Intent, KeySet, LockOwner, Mode, NewIntent, Stage, Staged, StagedKey,
};
use crate::command::request::{RequestError, Response, check_span};
use crate::mutant::{Mutant, planted};
use crate::range::read::{Current, last_version};
use crate::range::{Intents, effort};
use crate::types::{ClusterVersion, TimestampSource};

/// How many owners may have locks in one range. Every write there is compared with the bounds of each.
const MAX_HOLDERS: usize = 256;
/// How many spans one request may have.
const MAX_STAGED_SPANS: usize = 1_024;
/// The limits for the spans that all attempts of an owner have locked in one range: their number, and their bytes.
const MAX_HELD_SPANS: (usize, usize) = (4 * MAX_STAGED_SPANS, 8 << 20);
/// Beyond this many bytes of spans in a range, all owners but the oldest have to wait.
const MAX_SPAN_BYTES: usize = 32 << 20;
const FULL: RequestError =
    RequestError::Busy { what: "too many staged locks are in this range", delay_millis: 500 };

/// The most that an entry for intents takes beyond them and the key of a record, in bytes.
pub(super) const ENTRY_OVERHEAD: usize = 64;
/// The most that an intent takes in an entry beyond its key and its value.
pub(super) const INTENT_OVERHEAD: usize = 12;

/// What a range takes of a stage.
#[derive(Default)]
struct Taken {
    intents: Vec<NewIntent>,
    spans: Vec<Bounds>,
    has_conflict: bool,
    resume: Option<Bytes>,
}

impl<E: Engine> Evaluator<'_, E> {
    pub(super) fn check_knows_locks(&self) -> Result<(), RangeError> {
        // The version of a user range only follows that of the system range after a while.
        let (needed, present) =
            (ClusterVersion::INTENTS, self.system.unwrap_or(self.state).cluster_version());
        if present < needed {
            return Err(RequestError::NeedsUpgrade { needed, present }.into());
        }
        Ok(())
    }

    fn check_lock_owner(&self, owner: &LockOwner) -> Result<(), RangeError> {
        self.check_knows_locks()?;
        if owner.opened == Timestamp::ZERO {
            return Err(invalid("the owner has no version: set the timestamp of the put that opened it"));
        }
        self.check_key(&owner.record).map(drop)
    }

    /// Validates a request to resolve intents.
    pub(crate) fn check_resolve(&self, owner: &LockOwner, keys: &Bounds) -> Result<(), RangeError> {
        self.check_lock_owner(owner)?;
        Ok(check_span(keys, self.limits.key_bytes)?)
    }

    /// Validates a stage as far as that is possible without reading any keys.
    pub(crate) fn check_stage(&self, stage: &Stage) -> Result<(), RangeError> {
        let Stage { owner, keys, spans, .. } = stage;
        self.check_lock_owner(owner)?;
        if keys.is_empty() == spans.is_empty() {
            return Err(invalid("a stage needs either keys or spans: give it one of the two"));
        }
        within("the number of staged keys", keys.len(), self.limits.batch_operations)?;
        within("the number of staged spans", spans.len(), MAX_STAGED_SPANS)?;
        within("the request", stage.content_bytes(), self.limits.request_bytes)?;
        for staged in keys {
            self.check_key(&staged.key)?;
            staged.intent.value().map(|value| self.check_value(value)).transpose()?;
        }
        spans.iter().try_for_each(|span| check_span(span, self.limits.key_bytes))?;
        if !keys.is_sorted_by(|one, next| one.key < next.key) || !KeySet::are_ordered(spans) {
            return Err(invalid("the staged keys or spans overlap or are out of order: sort them"));
        }
        if stage.accesses().any(|access| access.keys.contains(&owner.record)) {
            return Err(invalid(
                "a lock covers the record of its owner, who could then never end: leave it out",
            ));
        }
        Ok(())
    }

    /// Evaluates a valid stage. The response counts once the entry is applied. A duplicate needs an entry, too: it
    /// proves that the locks are there, and its timestamp can be read.
    pub(crate) fn stage(
        &self,
        stage: &Stage,
        clock: &mut impl TimestampSource,
    ) -> Result<(Proposal, Response), RangeError> {
        let (timestamp, holders) = (clock.next(self.overlay.timestamp()), self.overlay.holders());
        if stage.owner.opened >= timestamp {
            return Err(RequestError::InTheFuture { timestamp: stage.owner.opened, latest: timestamp }.into());
        }
        if stage.keys.iter().any(|staged| staged.check == Check::Unchanged) {
            self.check_read_between(stage.since, stage.since, clock)?;
        }
        let holder = holders.of(&stage.owner);
        if holder.is_none() && holders.iter().len() >= MAX_HOLDERS {
            return Err(FULL.into());
        }
        let room = self.limits.entry_bytes.saturating_sub(ENTRY_OVERHEAD + stage.owner.record.len());
        let Taken { intents, spans, has_conflict, resume } = if stage.spans.is_empty() {
            self.take_keys(stage, holder, room)?
        } else {
            self.take_spans(stage, holder, room)?
        };
        let body = if intents.is_empty() && spans.is_empty() {
            Body::Tick
        } else {
            let (holder, owner) = (holder.map_or(timestamp, |holder| holder.id), stage.owner.clone());
            Body::Stage(Box::new(Staged { holder, owner, attempt: stage.attempt, intents, spans }))
        };
        Ok((self.propose_at(timestamp, body, None)?, Response::Staged { timestamp, has_conflict, resume }))
    }

    /// Takes keys until the range ends, the entry has no `room`, or enough has been read for one call.
    fn take_keys(&self, stage: &Stage, holder: Option<&Holder>, room: usize) -> Result<Taken, StateError> {
        let (bounds, intents) =
            (self.state.descriptor().bounds(), Intents::with(self.engine, &self.overlay.intents));
        let (mut taken, mut bytes, mut read) = (Taken::default(), 0, 0);
        for (at, staged @ StagedKey { key, intent, .. }) in stage.keys.iter().enumerate() {
            bytes += key.len() + intent.value_bytes() + INTENT_OVERHEAD;
            if at > 0 && (!bounds.contains(key) || bytes > room || read >= self.limits.looked_at) {
                taken.resume = Some(key.clone());
                break;
            }
            let old = holder.map(|holder| intents.get(holder, key)).transpose()?.flatten();
            let replaces = old.as_ref().map(|old| old.intent.value_bytes());
            read += replaces.map_or(0, effort);
            let held = old.as_ref().map(|old| old.intent.mode());
            if let Some(old) =
                old.filter(|old| old.attempt >= stage.attempt && !planted(Mutant::StageReplacesAnyAttempt))
            {
                taken.has_conflict |= old.has_conflict && !planted(Mutant::ConflictForgotten);
                continue;
            }
            let (has_conflict, intent) = self.check_staged(staged, stage.since, &mut read)?;
            // A transaction that locks its keys one by one does not remember them.
            let intent = match (intent, held) {
                (Intent::Lock(mode), Some(held)) => Intent::Lock(mode.max(held)),
                (intent, _) => intent,
            };
            taken.has_conflict |= has_conflict;
            if intent.is_change() || !planted(Mutant::LocksNotStaged) {
                taken.intents.push(NewIntent { key: key.clone(), intent, has_conflict, replaces });
            }
        }
        Ok(taken)
    }

    /// Returns whether the check of a key fails, and the intent to store. Adds the cost to `read`.
    fn check_staged(
        &self,
        StagedKey { key, check, intent }: &StagedKey,
        since: Timestamp,
        read: &mut usize,
    ) -> Result<(bool, Intent), StateError> {
        let needs_lookup = match check {
            Check::None => false,
            // If nobody else writes to the range, a large update reads nothing.
            Check::Unchanged => since < self.state.applied().last_write,
            Check::Exists | Check::Absent => true,
        };
        let (version, exists) = match self.overlay.key(key) {
            Some(pending) => (pending.version, pending.value.is_some()),
            None if needs_lookup || *intent == Intent::Delete => {
                let (version, value_bytes) = last_version(&Current(self.engine), key)?.unwrap_or_default();
                *read += effort(value_bytes.unwrap_or(0));
                (version, value_bytes.is_some())
            }
            None => return Ok((false, intent.clone())),
        };
        let fails = match check {
            Check::None => false,
            Check::Unchanged => version > since,
            Check::Exists => !exists,
            Check::Absent => exists,
        };
        // Deleting a key that has no value is no change.
        Ok((
            fails,
            if *intent == Intent::Delete && !exists { Intent::Lock(Mode::Update) } else { intent.clone() },
        ))
    }

    /// Takes spans until the range ends, or the entry has no `room`.
    fn take_spans(&self, stage: &Stage, holder: Option<&Holder>, room: usize) -> Result<Taken, RangeError> {
        let (bounds, mut taken, mut bytes) = (self.state.descriptor().bounds(), Taken::default(), 0);
        let mut held = holder.map(|holder| holder.spans.clone()).unwrap_or_default();
        let of_all: usize = self.overlay.holders().iter().map(|holder| holder.spans.bytes()).sum();
        let oldest = self.overlay.holders().iter().find(|holder| !holder.spans.is_empty());
        if of_all >= MAX_SPAN_BYTES && oldest.is_some_and(|oldest| oldest.owner != stage.owner) {
            return Err(FULL.into());
        }
        for span in &stage.spans {
            bytes += span.start.len() + span.end.len() + INTENT_OVERHEAD;
            let Some(here) = span.intersection(&bounds).filter(|_| bytes <= room || taken.spans.is_empty())
            else {
                taken.resume = Some(span.start.clone());
                break;
            };
            held.add(&here);
            taken.spans.push(here);
            if bounds.end_before(&span.end) {
                taken.resume = Some(bounds.end);
                break;
            }
        }
        within(
            "the number of spans that an owner has locked in one range",
            held.spans().len(),
            MAX_HELD_SPANS.0,
        )?;
        within(
            "the size of the spans that an owner has locked in one range",
            held.bytes(),
            MAX_HELD_SPANS.1,
        )?;
        Ok(taken)
    }
}
