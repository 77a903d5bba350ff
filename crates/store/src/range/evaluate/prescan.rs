//! Prescans read the keys of a large write in steps before it is evaluated. Whether a key has a value is known only
//! after reading that value, and a write may delete thousands of large ones. Reading them all at once would delay
//! everyone else.
//!
//! A prescan describes the *applied* state, and is updated with everything that is applied after its first step. The
//! effects in flight are considered when the write is evaluated.
//!
//! Deleted keys count against no limit, because a client can do nothing about them: a queue leaves one for every job.
//! They take no memory, and only add steps.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::View;
use storage::key::user_span;

use super::operations::Plan;
use super::{RangeError, conditions, within};
use crate::command::request::limited::{PASSED, REMOVAL_BYTES};
use crate::command::request::{Condition, Limits, Operation, RequestError, Test, Write};
use crate::mutant::{Mutant, planted};
use crate::range::read::{self, Changed, Left};
use crate::range::{AppliedChange, ReadBudget, effort};

/// A write that reads at most this many keys is evaluated without a prescan.
const FEW: usize = 4;

/// What is known about the keys that a write reads.
#[derive(Debug)]
pub struct Prescan {
    /// The epoch of the range. After a split, another part of the write may lie in it.
    epoch: u64,
    left: VecDeque<Check>,
    /// The spans that must be unchanged, by the index of their condition.
    read: BTreeMap<u32, ReadSpan>,
    /// The number of keys with a value that were found in them.
    read_keys: usize,
    /// The single keys that the write deletes.
    singles: BTreeSet<Bytes>,
    /// The ranges that the write deletes, in order.
    ranges: Vec<(Bytes, Bytes)>,
    /// The keys to delete that have a value.
    present: BTreeSet<Bytes>,
    /// The conditions that hold, by key and index.
    holding: BTreeSet<(Bytes, u32)>,
    /// The number of keys with a value that were found in ranges.
    passed: usize,
    /// Their total length.
    bytes: usize,
    /// Set if the ranges contain too much. The write can still have another outcome, if it is a retry or a condition
    /// fails.
    too_large: Option<RequestError>,
}

#[derive(Debug)]
struct ReadSpan {
    keys: Bounds,
    since: Timestamp,
    changed: Changed,
}

impl ReadSpan {
    /// Notes a new version. Those beyond the examined keys will be found anyway.
    fn applied(&mut self, key: &[u8], version: Timestamp) {
        let is_first = match &self.changed {
            Changed::Nothing => true,
            Changed::Key(first, _) | Changed::NothingBefore(first) => key <= first,
        };
        if is_first
            && version > self.since
            && self.keys.contains(key)
            && !planted(Mutant::PrescanMissesPhantom)
        {
            self.changed = Changed::Key(Bytes::copy_from_slice(key), version);
        }
    }
}

#[derive(Debug)]
enum Check {
    Condition(u32, Condition),
    /// The index of a condition on a span.
    Read(u32),
    Key(Bytes),
    /// The next key, and the end of the range.
    Range(Bytes, Bytes),
}

impl Prescan {
    /// Returns whether a write reads more than a few keys.
    pub(super) fn is_worth_it(write: &Write) -> bool {
        let checks = write.operations.iter().map(|operation| match operation {
            Operation::Put { .. } | Operation::PutWithTtl { .. } => 0,
            Operation::Delete { .. } => 1,
            Operation::DeleteRange { .. } => FEW + 1,
        });
        write.conditions.len() - write.held().count() + checks.sum::<usize>() > FEW
            || write.conditions.iter().any(|of| matches!(of.test, Test::Unchanged { end: Some(_), .. }))
    }

    pub(super) fn of(conditions: &[Condition], plan: Plan, epoch: u64) -> Self {
        let Plan { singles, ranges } = plan;
        let removed = singles.into_iter().filter(|change| change.value.is_none());
        let singles: BTreeSet<Bytes> = removed.map(|change| change.key).collect();
        let mut read = BTreeMap::new();
        let conditions =
            (0..).zip(conditions).filter(|(_, condition)| !matches!(condition.test, Test::Held(_)));
        let checks = conditions.map(|(index, condition)| match &condition.test {
            Test::Unchanged { since, end: Some(end) } => {
                let keys = Bounds { start: condition.key.clone(), end: end.clone() };
                let changed = Changed::NothingBefore(condition.key.clone());
                read.insert(index, ReadSpan { keys, since: *since, changed });
                Check::Read(index)
            }
            _ => Check::Condition(index, condition.clone()),
        });
        let checks = checks.chain(singles.iter().cloned().map(Check::Key));
        let left =
            checks.chain(ranges.iter().cloned().map(|(start, end)| Check::Range(start, end))).collect();
        let (present, holding) = (BTreeSet::new(), BTreeSet::new());
        Self {
            epoch,
            left,
            read,
            read_keys: 0,
            singles,
            ranges,
            present,
            holding,
            passed: 0,
            bytes: 0,
            too_large: None,
        }
    }

    /// Reads about `budget` versions, where large ones count as several. Returns whether the prescan is complete.
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub fn step<V: View>(&mut self, view: &V, limits: &Limits, budget: usize) -> Result<bool, RangeError> {
        let mut left = budget.max(1);
        while let Some(look) = self.left.pop_front() {
            if left == 0 {
                self.left.push_front(look);
                return Ok(false);
            }
            let looked_at = match look {
                Check::Condition(index, condition) => {
                    let found = read::newest(view, &condition.key)?;
                    let bytes = found.as_ref().map_or(0, |found| found.value.len());
                    if conditions::holds(&condition.test, found.as_ref()) {
                        self.holding.insert((condition.key, index));
                    }
                    effort(bytes)
                }
                Check::Read(index) => self.look_for_changes(view, limits, index, left)?,
                Check::Key(key) => {
                    let found = read::size(view, &key)?;
                    if found.is_some() {
                        self.present.insert(key);
                    }
                    effort(found.unwrap_or_default())
                }
                // Ranges come last, so nothing else is left to read.
                Check::Range(start, end) => match self.pass(view, limits, (start, end), left) {
                    Err(RangeError::Refused(error)) => {
                        self.too_large = Some(error);
                        return Ok(true);
                    }
                    passed => passed?,
                },
            };
            left = left.saturating_sub(looked_at);
        }
        Ok(true)
    }

    /// Examines more of a span that was read. Beyond the limit, the span stays unfinished.
    fn look_for_changes<V: View>(
        &mut self,
        view: &V,
        limits: &Limits,
        index: u32,
        budget: usize,
    ) -> Result<usize, RangeError> {
        let is_within = |keys: usize| keys <= limits.looked_at;
        let Some(span) = self.read.get_mut(&index).filter(|_| is_within(self.read_keys)) else {
            return Ok(0);
        };
        let Changed::NothingBefore(next) = &span.changed else { return Ok(0) };
        let mut budget = ReadBudget::of_scan(budget);
        let rest = user_span(next, &span.keys.end);
        let changed = read::first_change(view, &rest, span.since, &mut budget, &mut self.read_keys)?;
        if is_within(self.read_keys) {
            if matches!(changed, Changed::NothingBefore(_)) {
                self.left.push_front(Check::Read(index));
            }
            span.changed = changed;
        }
        Ok(budget.effort().max(1))
    }

    fn pass<V: View>(
        &mut self,
        view: &V,
        limits: &Limits,
        (start, end): (Bytes, Bytes),
        budget: usize,
    ) -> Result<usize, RangeError> {
        let Self { present, passed, bytes, .. } = self;
        let mut budget = ReadBudget::of_scan(budget);
        let opened = || Ok::<(), RangeError>(());
        let left =
            read::forward(view, &user_span(&start, &end), Timestamp::MAX, &mut budget, opened, |row| {
                *passed += 1;
                *bytes += row.key.len();
                present.insert(Bytes::copy_from_slice(row.key));
                ControlFlow::Continue(())
            })?;
        within(PASSED, self.passed, limits.looked_at)?;
        within(REMOVAL_BYTES, self.bytes, limits.entry_bytes)?;
        if let Left::From(next) = left {
            self.left.push_front(Check::Range(next.into(), end));
        }
        Ok(budget.effort())
    }

    /// Updates the prescan with changes that are applied after its first step.
    pub fn applied(&mut self, changes: &[AppliedChange]) {
        if planted(Mutant::PrescanMissesApplied) {
            return;
        }
        for AppliedChange { key, value, version, .. } in changes {
            self.read.values_mut().for_each(|span| span.applied(key, *version));
            self.changed(Bytes::copy_from_slice(key), value.is_some());
        }
    }

    fn changed(&mut self, key: Bytes, exists: bool) {
        // The conditions of this key are tested again when the write is evaluated.
        for index in self.conditions_of(&key) {
            self.holding.remove(&(key.clone(), index));
        }
        if !exists {
            self.present.remove(&key);
        } else if self.covers(&key) {
            self.present.insert(key);
        }
    }

    fn conditions_of(&self, key: &Bytes) -> Vec<u32> {
        let of_key = (key.clone(), 0)..=(key.clone(), u32::MAX);
        self.holding.range(of_key).map(|(_, index)| *index).collect()
    }

    fn covers(&self, key: &Bytes) -> bool {
        let behind = self.ranges.partition_point(|(start, _)| start <= key);
        let range = behind.checked_sub(1).and_then(|at| self.ranges.get(at));
        range.is_some_and(|(_, end)| end.is_empty() || key < end) || self.singles.contains(key)
    }

    /// Returns whether a condition is known to hold in the applied state. If not, it has to be tested.
    pub(super) fn holds(&self, key: &Bytes, index: u32) -> bool {
        self.holding.contains(&(key.clone(), index))
    }

    /// Returns what has changed in the applied state, if the condition at `index` is one on a span.
    pub(super) fn first_change(&self, index: u32) -> Option<&Changed> {
        self.read.get(&index).map(|span| &span.changed)
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Returns the reason why the ranges of the write cannot be deleted.
    pub(super) fn too_large(&self) -> Option<&RequestError> {
        self.too_large.as_ref()
    }

    /// Returns whether a key that the write deletes has a value.
    pub(super) fn exists(&self, key: &[u8]) -> bool {
        self.present.contains(key)
    }

    /// Returns the keys of a range that have a value, in order.
    pub(super) fn keys(&self, start: &Bytes, end: &Bytes) -> impl Iterator<Item = &Bytes> {
        let end = if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) };
        self.present.range::<Bytes, _>((Bound::Included(start), end))
    }
}
