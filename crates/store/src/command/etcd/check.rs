//! What makes a transaction invalid, whatever the keys hold.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{Delete, Error, KeyRange, Operation, Put, Range, Txn};

/// The maximum number of comparisons, and of operations in a branch. A nested transaction gets what is left.
const MAX_OPERATIONS: usize = 128;

/// The maximum number of comparisons and operations in all. Nesting would allow far more than the leader has time for.
const MAX_STEPS: usize = 4_096;

/// What a branch may write.
#[derive(Default)]
struct Writes<'a> {
    puts: BTreeSet<&'a Bytes>,
    deletes: Vec<&'a KeyRange>,
}

impl Txn {
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.check_operations(MAX_OPERATIONS)?;
        if self.steps() > MAX_STEPS {
            return Err(Error::TooManyOperations);
        }
        // A single write cannot collide with another.
        if matches!(self.success[..], [] | [Operation::Put(_) | Operation::Delete(_) | Operation::Range(_)])
            && matches!(self.failure[..], [] | [Operation::Range(_)])
        {
            return Ok(());
        }
        Writes::of(&self.success).and(Writes::of(&self.failure)).map(drop)
    }

    fn steps(&self) -> usize {
        let steps = |operation: &Operation| {
            if let Operation::Txn(nested) = operation { 1 + nested.steps() } else { 1 }
        };
        self.compares.len() + self.operations().map(steps).sum::<usize>()
    }

    fn check_operations(&self, most: usize) -> Result<(), Error> {
        let count = self.compares.len().max(self.success.len()).max(self.failure.len());
        let left = most.checked_sub(count).ok_or(Error::TooManyOperations)?;
        self.compares.iter().try_for_each(|compare| check_key(&compare.keys.key))?;
        self.operations().try_for_each(|operation| match operation {
            Operation::Range(Range { keys, .. }) | Operation::Delete(Delete { keys, .. }) => {
                check_key(&keys.key)
            }
            Operation::Put(Put { key, .. }) => check_key(key),
            Operation::Txn(nested) => nested.check_operations(left),
        })
    }
}

fn check_key(key: &[u8]) -> Result<(), Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

impl<'a> Writes<'a> {
    /// A put is not compared with a delete that has no upper bound, or with one in a later nested transaction. So a key
    /// can still change twice in one revision.
    fn of(branch: &'a [Operation]) -> Result<Self, Error> {
        let mut writes = Self::default();
        for operation in branch {
            if let Operation::Delete(delete) = operation {
                writes.deletes.push(&delete.keys);
            }
        }
        for operation in branch {
            if let Operation::Txn(nested) = operation {
                let (success, failure) = (Self::of(&nested.success)?, Self::of(&nested.failure)?);
                success.puts.union(&failure.puts).try_for_each(|key| writes.put(key))?;
                writes.deletes.extend(success.deletes.into_iter().chain(failure.deletes));
            }
        }
        for operation in branch {
            if let Operation::Put(put) = operation {
                writes.put(&put.key)?;
            }
        }
        Ok(writes)
    }

    fn put(&mut self, key: &'a Bytes) -> Result<(), Error> {
        let is_deleted = |keys: &&KeyRange| {
            if keys.end.is_empty() { keys.key == key } else { keys.key <= key && *key < keys.end }
        };
        if self.deletes.iter().any(is_deleted) || !self.puts.insert(key) {
            return Err(Error::DuplicateKey);
        }
        Ok(())
    }
}
