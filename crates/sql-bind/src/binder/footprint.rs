//! What a statement needs and does, apart from returning rows.

use std::collections::BTreeSet;

use sql_catalog::{Privileges, Requirement};
use sql_types::Oid;

use super::Binder;

/// What a statement or a cascade does to the rows of a table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    Insert,
    Update,
    Delete,
}

#[derive(Default)]
pub(crate) struct Footprint {
    /// The tables that the statement itself changes.
    changes: Vec<(Oid, Change)>,
    requirements: BTreeSet<Requirement>,
    volatile_calls: usize,
    is_transient: bool,
}

impl Footprint {
    pub(crate) fn add_change(&mut self, table: Oid, change: Change) {
        self.changes.push((table, change));
    }

    pub(crate) fn take_changes(&mut self) -> Vec<(Oid, Change)> {
        std::mem::take(&mut self.changes)
    }

    /// Returns the privileges that the statement needs.
    pub(crate) fn requirements(&self) -> Vec<Requirement> {
        self.requirements.iter().copied().collect()
    }

    /// Counts a call that may not be repeated or skipped.
    pub(crate) fn count_volatile_call(&mut self) {
        self.volatile_calls += 1;
    }

    /// Returns the number of volatile calls so far. An expression is volatile if binding it raises this number.
    pub(crate) fn volatile_calls(&self) -> usize {
        self.volatile_calls
    }

    /// Notes that a constant depends on the time or the time zone, so that the plan must not be cached.
    pub(crate) fn set_transient(&mut self) {
        self.is_transient = true;
    }

    pub(crate) fn is_transient(&self) -> bool {
        self.is_transient
    }
}

impl Binder<'_> {
    /// Notes that the statement needs a privilege. Within a view, the owner of the view needs it.
    pub(crate) fn require(&mut self, object: Oid, privilege: Privileges) {
        let role = self.views.current().map(|view| view.access.owner);
        self.footprint.requirements.insert(Requirement { object, privilege, role });
    }
}
