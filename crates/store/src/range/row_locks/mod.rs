//! The [row locks](crate::command::row_lock) of a range. Only the table of its leader decides anything. The replicated
//! state has the logged locks, with which the next leader begins its table.

mod table;

pub(crate) use table::{RowLocks, Standing, Turn};

use storage::engine::Batch;
use storage::key::{Local, local};

use super::RangeState;
use super::state::codec;
use crate::command::row_lock::{LoggedLocks, RowLock};
use crate::mutant::{Mutant, planted};

impl RangeState {
    /// Returns the logged row locks.
    pub fn row_locks(&self) -> impl ExactSizeIterator<Item = &RowLock> {
        self.row_locks.values()
    }

    pub(super) fn log_row_locks(&mut self, LoggedLocks { held, ended }: LoggedLocks, batch: &mut Batch) {
        for lock in held {
            batch.put(local(self.range, Local::RowLock(lock.grant.0)), codec::encode_row_lock(&lock));
            self.row_locks.insert(lock.grant, lock);
        }
        for grant in ended {
            batch.delete(local(self.range, Local::RowLock(grant.0)));
            self.row_locks.remove(&grant);
        }
    }

    /// Gives the child of a split the locks on its keys.
    pub(super) fn divide_row_locks(&mut self, child: &mut Self, batch: &mut Batch) {
        let upper = child.descriptor.bounds();
        child.row_locks = self.row_locks.extract_if(.., |_, lock| upper.contains(&lock.key)).collect();
        child.row_locks.keys().for_each(|grant| batch.delete(local(self.range, Local::RowLock(grant.0))));
        if planted(Mutant::ChildForgetsRowLocks) {
            child.row_locks.clear();
        }
    }
}
