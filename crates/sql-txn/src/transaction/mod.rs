//! A transaction, over all its tries.

mod audit;
mod blind;
mod bulk;
mod claims;
mod commit;
mod deferred;
mod earlier;
mod expected;
mod gaps;
mod groups;
mod isolation;
mod large_rows;
mod load;
mod merging;
mod old_locks;
mod past;
mod reading;
mod reads;
mod rebase;
mod row_locks;
mod schema;
mod sequences;
mod snapshot;
mod space;
mod staged_locks;
mod staging;
mod table_locks;
mod temporary;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Catalog, keys};
use sql_spill::{Host, Sorter, Workspace};
use sql_types::{Budget, Oid, Result};

use crate::database::LoadRecord;
use crate::locks::Turn;
use crate::mutant::{Mutant, planted};
use crate::{Database, Locker, Priority, Snapshot, Temporaries};
pub use bulk::Bulk;
use claims::Claims;
use deferred::Deferrals;
pub use deferred::Deferred;
use earlier::Earlier;
use expected::Expected;
use isolation::Checkpoint;
pub use isolation::{Isolation, Rules, Statement};
pub use load::Load;
use load::Loading;
pub use reading::View;
use reads::Reads;
pub use row_locks::{Found, RowLock};
use schema::Edits;
pub use sequences::CachedValues;
use sequences::Drawn;
pub use space::Growth;
use staging::Staging;
pub use table_locks::ChangeLock;
use temporary::Temporary;
use writes::Writes;

/// A point in a transaction. A read from it sees the writes that the transaction made before, and no later ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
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
    workspace: Workspace,
    /// It is set with the first snapshot, and stays the same for all tries.
    priority: Option<Priority>,
    claims: Claims,
    drawn: Drawn,
    may_stage: bool,
    /// Whether a schema change has met the footprint of one of its tries.
    has_met_schema_change: bool,
    staging: Option<Staging>,
    /// If it has imported its snapshot, the catalog at that moment.
    present_catalog: Option<Arc<Catalog>>,
    rules: Rules,
    checkpoint: Option<Checkpoint>,
    /// Without a session, it gets one of its own once it needs that.
    locker: Option<Locker>,
    /// The numbers of the locks of all its tries.
    numbers: Option<Range<u64>>,
    /// The locks that have stopped its commit, and how often that has happened.
    turns: Vec<Turn>,
    stops: u32,
    /// The version of the catalog up to which its table locks are known to have been held.
    tables_vouched: u64,
    has_lost_staged_locks: bool,
    this: Attempt,
}

/// The last values of the sequences that a try has created or restarted, by their id and storage.
type NewSequences = BTreeMap<(Oid, Oid), i64>;

/// What is discarded when a transaction starts over.
struct Attempt {
    /// It is only set once its catalog is known to be `base` or `ahead`.
    snapshot: Option<u64>,
    /// Keeps that readable.
    held: Option<Snapshot>,
    statement: Statement,
    earlier: Earlier,
    /// The numbers for its locks.
    numbers: Option<Range<u64>>,
    /// A timestamp that shows the commits of all who held its locks before.
    locked_at: u64,
    /// Whether it has locked a table or a row against changes, so that SERIALIZABLE must read at that timestamp.
    must_see_holders: bool,
    /// Whether the operators of a query or a write are running.
    is_query: bool,
    /// Whether starting over cannot help.
    is_conflict_final: bool,
    /// Whether only `LOCK TABLE` has used the snapshot, so that the next statement may choose another.
    is_snapshot_provisional: bool,
    /// Whether its results hold even if its catalog is not that of a fresh snapshot.
    needs_no_snapshot: bool,
    /// Whether it follows a conflict.
    is_replay: bool,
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
    expected: Expected,
    may_assume: bool,
    /// Whether some of `expected` were not read.
    has_assumed: bool,
    new_sequences: NewSequences,
    /// The first of the ids that it has drawn at once, and their number.
    new_ids: BTreeMap<Oid, u32>,
    /// The records of the new storages that its commit has filled, by their ids.
    filled: BTreeMap<Oid, LoadRecord>,
    /// The storages of the views in which `writes` has its differences to groups.
    grouped: BTreeSet<Oid>,
    /// The keys of the large rows that it has read or written.
    large_rows: Option<Sorter>,
    /// It is there while the attempt fills the storage of a load.
    loading: Option<Box<Loading>>,
    /// The loads that it has adopted, which live as long as it does.
    loads: Vec<Arc<Load>>,
    deferrals: Deferrals,
    /// Whether it has to wait for a large commit of version 0.2.0.
    needs_unlock: bool,
}

impl Attempt {
    fn new(
        database: &Database,
        temporaries: Option<&Temporaries>,
        workspace: &Workspace,
        picked: &Catalog,
    ) -> Self {
        let budget = &workspace.budget;
        let (limits, stamp) = (database.limits(), temporaries.map(Temporaries::stamp));
        let mut base = picked.clone().tracked(budget);
        if let Some(stamp) = &stamp {
            base = base.seen_from(stamp.home);
        }
        if let Some(part) = stamp.as_ref().and_then(|stamp| stamp.catalog.as_ref()) {
            base = base.with_temporaries_of(part);
        }
        Self {
            snapshot: None,
            held: None,
            statement: Statement::default(),
            earlier: Earlier::default(),
            numbers: None,
            locked_at: 0,
            must_see_holders: false,
            is_query: false,
            is_conflict_final: false,
            is_snapshot_provisional: false,
            needs_no_snapshot: false,
            is_replay: false,
            base,
            ahead: None,
            edits: None,
            temporary: stamp.map(Temporary::new),
            rebases: 0,
            relies_on_barrier: false,
            now: Mark(0),
            reads: Reads::new(limits.operations.saturating_mul(2), budget.reserve()),
            writes: Writes::new(limits, workspace.clone()),
            growth: Growth::default(),
            expected: Expected::new(workspace.clone()),
            may_assume: false,
            has_assumed: false,
            new_sequences: BTreeMap::new(),
            new_ids: BTreeMap::new(),
            filled: BTreeMap::new(),
            grouped: BTreeSet::new(),
            large_rows: None,
            loading: None,
            loads: Vec::new(),
            deferrals: Deferrals::new(workspace.clone()),
            needs_unlock: false,
        }
    }
}

impl Transaction {
    pub(crate) fn new(
        database: Database,
        temporaries: Option<Temporaries>,
        budget: &Budget,
        host: Option<Arc<dyn Host>>,
    ) -> Self {
        let workspace = Workspace { budget: budget.clone(), scratch: database.scratch().clone(), host };
        let this = Attempt::new(&database, temporaries.as_ref(), &workspace, &database.catalogs().cached());
        let drawn = Drawn::new(budget.reserve());
        Self {
            database,
            temporaries,
            workspace,
            priority: None,
            claims: Claims::new(),
            drawn,
            may_stage: true,
            has_met_schema_change: false,
            staging: None,
            present_catalog: None,
            rules: Rules::default(),
            checkpoint: None,
            locker: None,
            numbers: None,
            turns: Vec::new(),
            stops: 0,
            tables_vouched: u64::MAX,
            has_lost_staged_locks: false,
            this,
        }
    }

    /// Begins another transaction of the same session, to take the place of this one.
    #[must_use]
    pub fn successor(&self) -> Self {
        let mut next = Self::new(
            self.database.clone(),
            self.temporaries.clone(),
            &self.workspace.budget,
            self.workspace.host.clone(),
        );
        next.locker.clone_from(&self.locker);
        next.rules = Rules { isolation: Isolation::Serializable, ..self.rules };
        next
    }

    /// Returns the present point. A statement reads from the mark at its start, and a savepoint is a mark.
    pub fn mark(&mut self) -> Mark {
        let mark = self.this.now;
        self.this.now.0 += 1;
        mark
    }

    /// Undoes the writes, schema changes and deferred checks after a mark. The reads still count.
    pub fn roll_back_to(&mut self, mark: Mark) {
        // What has spilled is only hidden by its mark, so later writes need another one.
        let now = self.mark();
        self.this.writes.roll_back_to(mark, now);
        self.this.growth.roll_back_to(mark);
        self.undo_edits(mark);
        self.this.deferrals.roll_back_to(mark, now);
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
        self.check_may_write()?;
        self.note_use(&key);
        if let Some(table) = keys::table_of(&key).filter(|_| self.is_weak()) {
            self.this.earlier.written.entry(table).or_insert(self.this.now);
        }
        change.iter().try_for_each(|value| self.admit_value(&key, value))?;
        self.this.writes.set(key, change, self.this.now)?;
        if self.may_stage { Ok(()) } else { self.this.writes.check_fit(0) }
    }

    /// Sets whether it may commit in many writes, as it may at first. Otherwise it fails with `54000` once it outgrows one.
    pub fn allow_staging(&mut self, is_allowed: bool) {
        self.may_stage = is_allowed;
    }

    /// Returns whether it has written a key after a mark, or at all.
    pub fn has_written(&mut self, key: &[u8], after: Option<Mark>) -> Result<bool> {
        self.this.writes.has_changed(key, after)
    }

    /// Returns its database.
    #[must_use]
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Returns the memory of its session, with the scratch space.
    #[must_use]
    pub fn workspace(&self) -> &Workspace {
        &self.workspace
    }

    /// Returns the priority, which a snapshot sets if it is the first.
    fn priority_from(&mut self, snapshot: u64) -> Priority {
        *self.priority.get_or_insert_with(|| self.database.priority(snapshot))
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        self.release_claims();
        self.unlock_all();
    }
}
