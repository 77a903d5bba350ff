//! Operations of a write: their validation, and the changes that they make.

use bytes::Bytes;
use storage::engine::Engine;

use super::lookup::Lookup;
use super::{Evaluator, RangeError, invalid, within};
use crate::command::effects::Change;
use crate::command::request::{Condition, Operation, Test};
use crate::command::transaction::Keys;
use crate::mutant::{Mutant, planted};

/// Validated operations, sorted by key and without overlaps.
pub(super) struct Plan {
    /// Puts and deletes of single keys.
    pub(super) singles: Vec<Change>,
    pub(super) ranges: Vec<(Bytes, Bytes)>,
}

impl<E: Engine> Evaluator<'_, E> {
    /// Validates a write as far as that is possible without reading any state.
    pub(super) fn plan(
        &self,
        conditions: &[Condition],
        operations: Vec<Operation>,
    ) -> Result<Plan, RangeError> {
        let limits = self.limits;
        within("the number of conditions", conditions.len(), limits.batch_operations)?;
        within("the number of operations", operations.len(), limits.batch_operations)?;
        let mut request = 0;
        for condition in conditions {
            match &condition.test {
                Test::Unchanged { end: Some(end), .. } => {
                    self.check_keys(&condition.keys())?;
                    request += end.len();
                }
                test => {
                    self.check_key(&condition.key)?;
                    // An older node could not even decode the part that has it.
                    if let Test::Held(_) = test {
                        self.check_knows_locks()?;
                    }
                }
            }
            if let Test::ValueIs(value) = &condition.test {
                request += self.check_value(value)?;
            }
        }
        let mut singles = Vec::with_capacity(operations.len());
        let mut ranges = Vec::new();
        for operation in operations {
            match operation {
                Operation::Put { key, value } => {
                    request += self.check_key(&key)? + self.check_value(&value)?;
                    singles.push(Change::new(key, Some(value)));
                }
                Operation::PutWithTtl { key, value, ttl } => {
                    request += self.check_key(&key)? + self.check_value(&value)?;
                    self.check_ttl(ttl)?;
                    let ttl = (!planted(Mutant::TtlDropped)).then_some(ttl);
                    singles.push(Change { key, value: Some(value), ttl });
                }
                Operation::Delete { key } => {
                    request += self.check_key(&key)?;
                    singles.push(Change::new(key, None));
                }
                Operation::DeleteRange { start, end } => {
                    request += self.check_range(&start, &end)?;
                    if start < end || end.is_empty() {
                        ranges.push((start, end));
                    }
                }
            }
        }
        singles.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        // A key that is both tested and written counts once, so that the largest row can also be written conditionally.
        let is_written = |key: &Bytes| singles.binary_search_by(|change| change.key.cmp(key)).is_ok();
        let tested = conditions.iter().filter(|condition| !is_written(&condition.key));
        request += tested.map(|condition| condition.key.len()).sum::<usize>();
        within("the request", request, limits.request_bytes)?;
        ranges.sort_unstable();
        check_distinct(&singles, &ranges)?;
        Ok(Plan { singles, ranges })
    }

    pub(crate) fn check_key(&self, key: &Bytes) -> Result<usize, RangeError> {
        if key.is_empty() {
            return Err(invalid("a key is empty: keys have at least one byte"));
        }
        within("a key", key.len(), self.limits.key_bytes)?;
        Ok(key.len())
    }

    pub(crate) fn check_keys(&self, Keys { start, end }: &Keys) -> Result<(), RangeError> {
        let Some(end) = end else { return self.check_key(start).map(drop) };
        if !end.is_empty() && start > end {
            return Err(invalid("a span of keys ends before its start: swap them"));
        }
        within("a bound of a span of keys", start.len().max(end.len()), self.limits.key_bytes + 1)
    }

    pub(super) fn check_value(&self, value: &Bytes) -> Result<usize, RangeError> {
        within("a value", value.len(), self.limits.value_bytes)?;
        Ok(value.len())
    }

    fn check_range(&self, start: &Bytes, end: &Bytes) -> Result<usize, RangeError> {
        if !end.is_empty() && start > end {
            return Err(invalid("a DeleteRange ends before its start: swap them"));
        }
        for bound in [start, end] {
            // The lowest key after the longest key is one byte longer.
            within("a bound of a DeleteRange", bound.len(), self.limits.key_bytes + 1)?;
        }
        Ok(start.len() + end.len())
    }

    /// Returns the changes by key. Only keys that have a value get a tombstone; others need none.
    pub(super) fn changes(&self, plan: Plan, lookup: &Lookup<'_, E>) -> Result<Vec<Change>, RangeError> {
        let Plan { singles, ranges } = plan;
        self.check_room_for_leases(&singles)?;
        if ranges.is_empty() && singles.iter().all(|change| change.value.is_some()) {
            return Ok(singles);
        }
        let mut changes = Vec::with_capacity(singles.len());
        for change in singles {
            if change.value.is_some() || lookup.exists(&change.key)? {
                changes.push(change);
            }
        }
        if !ranges.is_empty() {
            changes.append(&mut self.delete_ranges(&ranges, lookup)?);
            changes.sort_unstable_by(|a, b| a.key.cmp(&b.key));
        }
        Ok(changes)
    }
}

/// Checks that no two operations affect the same key. Both lists are sorted.
fn check_distinct(singles: &[Change], ranges: &[(Bytes, Bytes)]) -> Result<(), RangeError> {
    if singles.windows(2).any(|pair| pair[0].key == pair[1].key) {
        return Err(invalid("a key occurs in two operations of the same write: keep one of them"));
    }
    let before = |key: &Bytes, end: &Bytes| end.is_empty() || key < end;
    let inside = |(start, end): &(Bytes, Bytes)| {
        if planted(Mutant::ContradictionExecuted) {
            return false;
        }
        let first = singles.partition_point(|change| change.key < start);
        singles.get(first).is_some_and(|change| before(&change.key, end))
    };
    if ranges.windows(2).any(|pair| before(&pair[1].0, &pair[0].1)) || ranges.iter().any(inside) {
        return Err(invalid(
            "a DeleteRange overlaps with another operation of the same write: make them distinct",
        ));
    }
    Ok(())
}
