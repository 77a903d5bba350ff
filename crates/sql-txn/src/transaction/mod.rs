//! A transaction, over all its tries.

mod audit;
mod claims;
mod commit;
mod deferred;
mod groups;
mod large;
mod load;
mod reading;
mod reads;
mod rebase;
mod schema;
mod sequences;
mod space;
mod temporary;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::Catalog;
use sql_types::{Budget, Oid, Reservation, Result};

use crate::database::Owner;
use crate::mutant::{Mutant, planted};
use crate::{Database, Priority, Temporaries};
use claims::Claims;
use deferred::Deferrals;
pub use deferred::Deferred;
pub use load::Load;
use reads::Reads;
use schema::Edits;
pub use sequences::CachedValues;
use sequences::Drawn;
pub use space::Growth;
use temporary::Temporary;
use writes::Writes;

/// A point in a transaction. A read from it sees the writes that the transaction made before, and no later ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Mark(u64);

impl Mark {
    /// Sees all writes, including those of the running statement.
    pub const LATEST: Self = Self(u64::MAX);
}

/// Reads at a snapshot, and writes that stay here until the commit. Dropping it rolls it back.
///
/// Any call may fail with a [`conflict`](crate::conflict). It can then [start over](Transaction::start_over).
pub struct Transaction {
    database: Database,
    /// Those of its session, if it has one.
    temporaries: Option<Temporaries>,
    budget: Budget,
    /// It is set with the first snapshot, and stays the same for all tries.
    priority: Option<Priority>,
    claims: Claims,
    drawn: Drawn,
    may_be_large: bool,
    /// Whether a schema change has met the footprint of one of its tries.
    has_met_schema_change: bool,
    /// It is there from when a try asks for the lock of a large commit.
    owner: Option<Owner>,
    this: Attempt,
}

/// The last values of the sequences that a try has created or restarted, by their id and storage.
type NewSequences = BTreeMap<(Oid, Oid), i64>;

/// What is discarded when a transaction starts over.
struct Attempt {
    /// It is only set once its catalog is known to be `base` or `ahead`.
    snapshot: Option<u64>,
    /// The catalog with the session's temporary objects, but without the transaction's own changes.
    base: Catalog,
    /// The catalog of the snapshot, while that is later than `base`.
    ahead: Option<Arc<Catalog>>,
    edits: Option<Edits>,
    temporary: Option<Temporary>,
    /// How often its commit has been rebased.
    rebases: u32,
    /// Whether its last commit has tested the barrier in place of the version.
    relies_on_barrier: bool,
    /// The first mark that will see what is written now.
    now: Mark,
    reads: Reads,
    writes: Writes,
    growth: Growth,
    /// Whether these keys have to exist at the commit, or be absent. Their values do not matter.
    expected: BTreeMap<Bytes, bool>,
    expected_memory: Reservation,
    may_assume: bool,
    /// Whether some of `expected` were not read.
    has_assumed: bool,
    new_sequences: NewSequences,
    /// The keys among `writes` that hold its differences to groups.
    differences: BTreeSet<Bytes>,
    /// While it fills the storage of a load, the timestamp at which it reads that.
    loading: Option<u64>,
    /// The loads that it has adopted, which live as long as it does.
    loads: Vec<Arc<Load>>,
    deferrals: Deferrals,
    /// Whether it has read a locked table, or wants the lock itself.
    needs_unlock: bool,
}

impl Attempt {
    fn new(
        database: &Database,
        temporaries: Option<&Temporaries>,
        budget: &Budget,
        picked: &Catalog,
    ) -> Self {
        let (limits, stamp) = (database.limits(), temporaries.map(Temporaries::stamp));
        let mut base = picked.clone().tracked(budget);
        if let Some(part) = stamp.as_ref().and_then(|stamp| stamp.catalog.as_ref()) {
            base = base.with_temporaries_of(part);
        }
        Self {
            snapshot: None,
            base,
            ahead: None,
            edits: None,
            temporary: stamp.map(Temporary::new),
            rebases: 0,
            relies_on_barrier: false,
            now: Mark(0),
            reads: Reads::new(limits.operations.saturating_mul(2), budget.reserve()),
            writes: Writes::new(limits, budget.reserve()),
            growth: Growth::default(),
            expected: BTreeMap::new(),
            expected_memory: budget.reserve(),
            may_assume: false,
            has_assumed: false,
            new_sequences: BTreeMap::new(),
            differences: BTreeSet::new(),
            loading: None,
            loads: Vec::new(),
            deferrals: Deferrals::new(budget.reserve()),
            needs_unlock: false,
        }
    }
}

impl Transaction {
    pub(crate) fn new(database: Database, temporaries: Option<Temporaries>, budget: &Budget) -> Self {
        let this = Attempt::new(&database, temporaries.as_ref(), budget, &database.catalogs().cached());
        let drawn = Drawn::new(budget.reserve());
        Self {
            database,
            temporaries,
            budget: budget.clone(),
            priority: None,
            claims: Claims::new(),
            drawn,
            may_be_large: false,
            has_met_schema_change: false,
            owner: None,
            this,
        }
    }

    /// Begins another transaction of the same session, to take the place of this one.
    #[must_use]
    pub fn successor(&self) -> Self {
        Self::new(self.database.clone(), self.temporaries.clone(), &self.budget)
    }

    /// Returns the present point. A statement reads from the mark at its start, and a savepoint is a mark.
    pub fn mark(&mut self) -> Mark {
        let mark = self.this.now;
        self.this.now.0 += 1;
        mark
    }

    /// Undoes the writes, schema changes and deferred checks after a mark. The reads still count.
    pub fn roll_back_to(&mut self, mark: Mark) {
        self.this.writes.roll_back_to(mark);
        self.this.growth.roll_back_to(mark);
        self.undo_edits(mark);
        self.this.deferrals.roll_back_to(mark);
        self.this.differences.retain(|key| self.this.writes.changed_at(key).is_some());
        self.this.loading = None;
        if planted(Mutant::RollbackForgetsReads) {
            self.this.reads.clear();
        }
    }

    /// Sets a key. A full disk then refuses the commit, unless this is [excused](Transaction::excuse_since).
    pub fn put(&mut self, key: Bytes, value: Bytes) -> Result<()> {
        self.this.growth.note(self.this.now);
        self.set(key, Some(value))
    }

    /// Deletes a key.
    pub fn delete(&mut self, key: Bytes) -> Result<()> {
        self.set(key, None)
    }

    fn set(&mut self, key: Bytes, change: Option<Bytes>) -> Result<()> {
        self.note_use(&key);
        self.this.writes.set(key, change, self.this.now)?;
        if self.may_be_large { Ok(()) } else { self.this.writes.check_fit(0) }
    }

    /// Returns the first mark that sees the transaction's latest write of a key, if it has written that.
    #[must_use]
    pub fn written_at(&self, key: &[u8]) -> Option<Mark> {
        self.this.writes.changed_at(key)
    }

    /// Returns its database.
    #[must_use]
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns the memory of its session.
    #[must_use]
    pub fn budget(&self) -> &Budget {
        &self.budget
    }

    /// Returns the priority, which a snapshot sets if it is the first.
    fn priority_from(&mut self, snapshot: u64) -> Priority {
        *self.priority.get_or_insert_with(|| self.database.priority(snapshot))
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        self.release_claims();
    }
}
