//! The checks of foreign keys that wait for the commit, and `SET CONSTRAINTS`. Savepoints undo both.

use bytes::Bytes;
use sql_catalog::{Deferral, ForeignKey};
use sql_types::{Oid, Reservation, Result, Value};

use super::{Mark, Transaction};

/// A check that no row refers to a key unless that exists.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Deferred {
    /// The referencing table.
    pub table: Oid,
    /// Its foreign key.
    pub constraint: Oid,
    /// Whether the key was removed from the parent. Otherwise a child was written.
    pub is_removed: bool,
    /// The key of that child. It is empty if the key was removed.
    pub child: Bytes,
    /// The values of the key, in the order of the constraint.
    pub values: Vec<Value>,
}

impl Deferred {
    /// Returns roughly how many bytes of memory it takes.
    #[must_use]
    pub fn size(&self) -> usize {
        2 * size_of::<Entry>() + self.child.len() + self.values.iter().map(Value::size).sum::<usize>()
    }
}

struct Entry {
    check: Deferred,
    added: Mark,
    taken: Option<Mark>,
}

pub(super) struct Deferrals {
    checks: Vec<Entry>,
    /// Whether a constraint, or all, were set to be deferred, oldest first.
    modes: Vec<(Mark, Option<Oid>, bool)>,
    memory: Reservation,
}

const MODE_BYTES: usize = 2 * size_of::<(Mark, Option<Oid>, bool)>();

impl Deferrals {
    pub fn new(memory: Reservation) -> Self {
        Self { checks: Vec::new(), modes: Vec::new(), memory }
    }

    pub fn roll_back_to(&mut self, mark: Mark) {
        while let Some(entry) = self.checks.pop_if(|entry| entry.added > mark) {
            self.memory.shrink(entry.check.size());
        }
        for entry in &mut self.checks {
            entry.taken.take_if(|taken| *taken > mark);
        }
        while self.modes.pop_if(|(made, ..)| *made > mark).is_some() {
            self.memory.shrink(MODE_BYTES);
        }
    }
}

impl Transaction {
    /// Returns whether the checks of a foreign key wait for the commit.
    #[must_use]
    pub fn is_deferred(&self, key: &ForeignKey) -> bool {
        let mut modes = self.this.deferrals.modes.iter().rev();
        let mode = modes.find(|(_, constraint, _)| constraint.is_none_or(|id| id == key.id));
        key.deferral != Deferral::NotDeferrable
            && mode.map_or(key.deferral == Deferral::InitiallyDeferred, |(.., deferred)| *deferred)
    }

    /// Sets whether a constraint is deferred, or all that can be.
    pub fn set_deferred(&mut self, constraint: Option<Oid>, deferred: bool) -> Result<()> {
        self.this.deferrals.memory.grow(MODE_BYTES)?;
        self.this.deferrals.modes.push((self.this.now, constraint, deferred));
        Ok(())
    }

    /// Keeps a check for later.
    pub fn defer(&mut self, check: Deferred) -> Result<()> {
        self.this.deferrals.memory.grow(check.size())?;
        self.this.deferrals.checks.push(Entry { check, added: self.this.now, taken: None });
        Ok(())
    }

    /// Returns the checks that are waiting.
    pub fn deferred(&self) -> impl Iterator<Item = &Deferred> {
        self.this.deferrals.checks.iter().filter(|entry| entry.taken.is_none()).map(|entry| &entry.check)
    }

    /// Returns the waiting checks of a constraint, or of all, which the caller has to run.
    pub fn take_deferred(&mut self, constraint: Option<Oid>) -> Vec<Deferred> {
        let is_due = |entry: &&mut Entry| {
            entry.taken.is_none() && constraint.is_none_or(|id| id == entry.check.constraint)
        };
        let take = |entry: &mut Entry| {
            entry.taken = Some(self.this.now);
            entry.check.clone()
        };
        self.this.deferrals.checks.iter_mut().filter(is_due).map(take).collect()
    }
}
