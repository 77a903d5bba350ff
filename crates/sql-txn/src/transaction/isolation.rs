//! The isolation levels, and the snapshots of statements.
//!
//! At SERIALIZABLE, the commit tests all that a transaction has read. At the weaker levels, statements lock the rows that
//! they change instead, and the commit only tests what schema changes have read. Such a transaction has a *checkpoint*
//! after each statement, and starts over from there.

use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::{RowMode, keys};
use sql_types::Result;

use super::{Mark, NewSequences, Transaction};
use crate::locks::Kind;
use crate::{Check, Snapshot, Span, Timeouts, conflict};

/// How many spans are validated at once.
const AT_ONCE: usize = 16;

/// An isolation level, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Isolation {
    /// Each statement has a snapshot of its own.
    ReadCommitted,
    /// All statements have one snapshot, and fail if they lock a row that has changed since.
    RepeatableRead,
    /// Transactions take effect in the order of real time.
    #[default]
    Serializable,
}

/// The settings that a statement runs with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rules {
    /// The level of its transaction.
    pub isolation: Isolation,
    /// Whether other transactions may have a weaker level than SERIALIZABLE. Schema changes then wait for them.
    pub has_weak_neighbours: bool,
    /// How long it waits for locks.
    pub timeouts: Timeouts,
}

/// The snapshot of a statement, if it has its own. The first read chooses it.
#[derive(Clone, Default)]
pub struct Statement(pub(super) Option<Arc<OnceLock<Snapshot>>>);

impl Statement {
    /// Returns whether it has a snapshot of its own, which is yet to be chosen.
    #[must_use]
    pub fn lacks_snapshot(&self) -> bool {
        self.0.as_ref().is_some_and(|cell| cell.get().is_none())
    }
}

/// The point from which a transaction below SERIALIZABLE starts over.
pub(super) struct Checkpoint {
    pub mark: Mark,
    new_sequences: NewSequences,
    /// Whether its one snapshot had been chosen by then.
    pub has_snapshot: bool,
}

impl Transaction {
    /// Returns whether its level is below SERIALIZABLE.
    #[must_use]
    pub fn is_weak(&self) -> bool {
        self.rules.isolation < Isolation::Serializable
    }

    /// Returns its level.
    #[must_use]
    pub fn isolation(&self) -> Isolation {
        self.rules.isolation
    }

    /// Gives a new transaction the rules that hold until its first statement.
    #[must_use]
    pub fn with_rules(mut self, rules: Rules) -> Self {
        self.rules = rules;
        self.this.needs_no_snapshot = self.is_weak();
        self
    }

    /// Returns whether it can go on after a conflict, once the statement that has met that is rolled back.
    #[must_use]
    pub fn survives_conflict(&self) -> bool {
        (self.checkpoint.is_some() || self.is_weak() && self.this.is_conflict_final) && !self.has_lost_lock()
    }

    /// Returns the timestamp of the snapshot, if one has been chosen.
    #[must_use]
    pub fn chosen_snapshot(&self) -> Option<u64> {
        self.this.snapshot
    }

    /// Begins a statement that uses the catalog. Its level must be that of all earlier ones that have read or written rows.
    pub fn begin_statement(&mut self, rules: Rules) {
        (self.rules, self.this.is_query, self.this.is_conflict_final) = (rules, false, false);
        if rules.isolation == Isolation::ReadCommitted {
            self.renew_snapshot();
        } else if self.this.is_snapshot_provisional || self.this.statement.0.is_some() {
            self.switch_statement(Statement::default());
        }
        (self.this.is_snapshot_provisional, self.this.needs_no_snapshot) = (false, false);
    }

    /// Lets the next read choose another snapshot.
    pub(super) fn renew_snapshot(&mut self) {
        self.switch_statement(Statement(Some(Arc::default())));
    }

    fn switch_statement(&mut self, statement: Statement) {
        self.retire_reads();
        let this = &mut self.this;
        this.snapshot = statement.0.as_ref().and_then(|cell| cell.get()).map(Snapshot::timestamp);
        (this.statement, this.held) = (statement, None);
    }

    /// Returns the present statement, for [`Transaction::enter`].
    #[must_use]
    pub fn statement(&self) -> Statement {
        self.this.statement.clone()
    }

    /// Notes that the operators of a query or a write run now, with the snapshot of their statement. Below SERIALIZABLE,
    /// the commit does not test what they read.
    pub fn enter(&mut self, statement: &Statement) {
        self.this.is_query = true;
        if let Some(cell) = &statement.0
            && !self.this.statement.0.as_ref().is_some_and(|present| Arc::ptr_eq(present, cell))
        {
            self.switch_statement(statement.clone());
        }
    }

    /// Notes that they have returned.
    pub fn leave(&mut self) {
        self.this.is_query = false;
    }

    /// Notes that a write has succeeded, or that a query has found its one row, which may be the transaction's own. Even if
    /// the statement has not asked the store, its table lock vouches for its tables, and an earlier statement has confirmed
    /// the privileges.
    pub fn spare_snapshot(&mut self) {
        self.this.needs_no_snapshot = self.rules.isolation == Isolation::ReadCommitted
            && self.checkpoint.is_some()
            && self.database.latest_catalog().version() == self.this.base.version();
    }

    /// Returns whether the running statement has to lock the rows that it changes or depends on.
    #[must_use]
    pub fn locks_rows(&self) -> bool {
        self.is_weak() && self.this.is_query
    }

    /// Makes the statements so far final, if the level is below SERIALIZABLE. Their results must have been confirmed.
    pub fn take_checkpoint(&mut self) {
        if self.rules.isolation == Isolation::ReadCommitted {
            self.switch_statement(Statement::default());
            self.this.needs_no_snapshot = true;
        }
        let since = self.checkpoint.as_ref().map(|checkpoint| checkpoint.mark);
        if since.map_or(self.this.edits.is_some(), |mark| self.has_edits_after(mark)) {
            let (base, budget) = (&self.this.base, &self.workspace.budget);
            let catalog = match self.this.earlier.catalog.take() {
                Some(earlier) => earlier.moved_to(base, []),
                None => base.untracked().tracked(budget),
            };
            catalog.note_answers(&base.answers());
            self.this.earlier.catalog = Some(catalog);
        }
        self.forget_footprint();
        self.drawn.settle();
        let has_snapshot = self.this.snapshot.is_some() && !self.this.is_snapshot_provisional;
        self.retire_reads();
        self.checkpoint = Some(Checkpoint {
            mark: self.mark(),
            new_sequences: self.this.new_sequences.clone(),
            has_snapshot,
        });
        // What is read from now on belongs to a later mark.
        self.retire_reads();
    }

    fn forget_footprint(&mut self) {
        let this = &mut self.this;
        this.base = this.base.untracked().tracked(&self.workspace.budget);
        if let Some(edits) = &mut this.edits {
            edits.catalog = edits.catalog.with_footprint_of(&this.base);
        }
    }

    /// Undoes what has happened since the checkpoint, except for taking locks, and moves to the present catalog.
    pub(super) async fn return_to_checkpoint(&mut self) -> Result<()> {
        let Some(Checkpoint { mark, new_sequences, .. }) = &self.checkpoint else { return Ok(()) };
        let mark = *mark;
        self.this.new_sequences.clone_from(new_sequences);
        self.this.reads.clear();
        self.this.temporary.iter_mut().for_each(super::Temporary::forget_record);
        self.roll_back_to(mark);
        self.forget_after(mark);
        self.drawn.rewind();
        self.switch_statement(Statement::default());
        self.forget_footprint();
        self.this.ahead = None;
        let present = self.database.catalogs().present().await?;
        self.move_to(&present).inspect_err(|_| self.this.is_conflict_final = true)
    }

    /// Moves the snapshot to a later timestamp, or fails with a conflict if something that it has read has changed. At
    /// REPEATABLE READ, the snapshot stays.
    pub(super) async fn refresh(&mut self, timestamp: u64) -> Result<()> {
        let Some(snapshot) = self.this.snapshot.filter(|snapshot| *snapshot < timestamp) else {
            return Ok(());
        };
        let is_locked = |span: &Span| {
            let holding = self
                .locker
                .as_ref()
                .and_then(|locker| locker.holding(&span.start, Kind::Row, RowMode::Share));
            span.is_key() && holding.and_then(|own| own.written).is_some_and(|written| written <= snapshot)
        };
        let mut spans = Vec::from_iter(self.this.reads.spans().filter(|span| !is_locked(span)));
        let mut rest = Some(Span::prefix(keys::PREFIX));
        while let Some(span) = rest {
            let (checks, next) = self.this.expected.page(&span, usize::MAX)?;
            let read = Vec::from_iter(checks.into_iter().filter(|(_, check)| *check == Check::Unchanged));
            spans.extend(
                read.first()
                    .zip(read.last())
                    .map(|((first, _), (last, _))| Span { start: first.clone(), ..Span::key(last.clone()) }),
            );
            rest = next.map(|next| span.resume_at(&next, false));
        }
        let store = self.database.store();
        let validate = |span| async move {
            let first = store.each_change(span, snapshot, timestamp, |_| Ok(ControlFlow::Break(()))).await?;
            if first.is_break() { Err(conflict()) } else { Ok(()) }
        };
        stream::iter(spans).map(validate).buffer_unordered(AT_ONCE).boxed().try_collect::<()>().await?;
        match self.rules.isolation {
            Isolation::RepeatableRead => return Ok(()),
            Isolation::ReadCommitted => self.this.statement = Statement(Some(Arc::default())),
            Isolation::Serializable => {}
        }
        self.adopt(timestamp).await
    }
}
