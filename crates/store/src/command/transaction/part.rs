//! Divides a write among ranges.

use std::collections::BTreeMap;

use keys::Bounds;

use super::{Failure, Keys};
use crate::command::request::{Condition, Operation, RequestError, Test, Write};
use crate::mutant::{Mutant, planted};

/// The maximum number of conditions and operations in all parts of a write.
const MAX_PIECES: usize = 32_768;

/// What one range has to test and to change for a write.
#[derive(Clone, Debug, Default)]
pub(crate) struct Part {
    pub(crate) write: Write,
    /// The index that each condition has in the whole write.
    indexes: Vec<u32>,
}

impl Part {
    /// Returns the part of a write within `bounds`, which may be empty.
    pub(crate) fn of(write: &Write, bounds: &Bounds) -> Self {
        let mut part = Self::default();
        for (index, access) in write.accesses().enumerate() {
            if let Some(keys) = access.keys.within(bounds) {
                part.add(write, index, keys);
            }
        }
        part
    }

    /// Returns all parts of a valid write. `bounds_at` returns the bounds of the range with a key, if they are known.
    pub(crate) fn all(
        write: &Write,
        bounds_at: impl Fn(&[u8]) -> Option<Bounds>,
    ) -> Result<BTreeMap<Bounds, Part>, RequestError> {
        let (mut parts, mut pieces) = (BTreeMap::<Bounds, Part>::new(), 0);
        for (index, access) in write.accesses().enumerate() {
            let mut next = Some(access.keys.start.clone());
            while let Some(key) = next {
                pieces += 1;
                if pieces > MAX_PIECES {
                    let what = "the number of conditions and operations, counted once for each range and up to the limit,";
                    return Err(RequestError::TooLarge { what, size: pieces, limit: MAX_PIECES });
                }
                let bounds = bounds_at(&key).ok_or(RequestError::NoLeader)?;
                next = access.keys.beyond(&bounds);
                if let Some(keys) = access.keys.within(&bounds) {
                    parts.entry(bounds).or_default().add(write, index, keys);
                }
            }
        }
        Ok(parts)
    }

    /// Adds the condition or operation with this index among the accesses, limited to some of its keys.
    fn add(&mut self, whole: &Write, index: usize, Keys { start, end }: Keys) {
        self.write.claims_on_conflict = whole.claims_on_conflict;
        self.write.frees_space = whole.frees_space && !planted(Mutant::PartCannotFreeSpace);
        if let Some(condition) = whole.conditions.get(index) {
            let test = match condition.test {
                Test::Unchanged { since, .. } => Test::Unchanged { since, end },
                ref test => test.clone(),
            };
            self.write.conditions.push(Condition { key: start, test });
            self.indexes.push(u32::try_from(index).unwrap_or(u32::MAX));
        } else {
            self.write.operations.push(match end {
                Some(end) => Operation::DeleteRange { start, end },
                None => whole.operations[index - whole.conditions.len()].clone(),
            });
        }
    }

    /// Converts a failure of this part into one of the whole write.
    pub(crate) fn in_whole(&self, failure: Failure) -> Failure {
        Failure { index: self.indexes.get(failure.index as usize).copied().unwrap_or_default(), ..failure }
    }
}
