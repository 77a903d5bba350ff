//! Brings indexes that were filled from a snapshot up to date, in small transactions, while writers maintain them.
//!
//! It passes twice over the rows that have changed since that snapshot. The first pass removes the entries that they had
//! then, and the second adds those that they have now. So a unique value that has moved to another row is no duplicate.
//!
//! By now, a key that the first pass removes may belong to another row. That row has changed too, perhaps only just before
//! the removal. So the second pass reads the changes anew.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Build, Table, Target};
use sql_spill::{Position, Sorted, Tape};
use sql_txn::{Mark, Snapshot, Span, Transaction};
use sql_types::{Error, Result};

use crate::build::build_rows;
use crate::change::SchemaChange;
use crate::mutant::{Mutant, planted};
use crate::rows::Scan;

pub(crate) struct CatchUp {
    since: Snapshot,
    /// The keys of all rows, and those that divide them into *pieces*. A step looks for the changes of one piece.
    rows: Span,
    bounds: Tape<Bytes>,
    pass: Pass,
    /// The start of the next piece, and the place of its end among the bounds.
    next: Option<(Bytes, Position)>,
    /// Once it has found a change, the timestamp up to which it had looked for that.
    first_found: Option<u64>,
    /// The keys that have changed in the present piece. The first of them wait in `keys` until a step has committed.
    changed: Option<Sorted>,
    keys: Vec<Bytes>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    Remove,
    Add,
}

/// What has come of a step.
pub(crate) enum Step {
    /// Once it has committed, so many rows are [done](CatchUp::advance).
    Rows(usize),
    /// The indexes are up to date.
    Done,
    /// The snapshot has become too old.
    Lost,
}

impl CatchUp {
    /// Begins at the snapshot of a transaction.
    pub async fn new(rows: Span, transaction: &mut Transaction) -> Result<Self> {
        let (since, bounds) =
            (transaction.keep_snapshot().await?, Tape::new(transaction.workspace().clone()));
        let (next, (first_found, changed, keys)) = (first_piece(&rows), Default::default());
        Ok(Self { since, rows, bounds, pass: Pass::Remove, next, first_found, changed, keys })
    }

    /// Returns the timestamp of the snapshot.
    pub fn since(&self) -> u64 {
        self.since.timestamp()
    }

    /// Begins another piece, above the earlier ones.
    pub fn divide_at(&mut self, key: &[u8]) -> Result<()> {
        self.bounds.push(Bytes::copy_from_slice(key))
    }

    /// Does the work for at most so many rows. The catalog of the transaction must have the build. Until the step is
    /// known to have committed, the next one does the same work again.
    pub async fn step(
        &mut self,
        change: &mut SchemaChange<'_>,
        table: &Arc<Table>,
        build: &Build,
        most: usize,
    ) -> Result<Step> {
        if self.take_keys(most)?.is_empty() {
            if self.next.is_none() {
                if self.pass == Pass::Add || self.first_found.is_none() {
                    return Ok(Step::Done);
                }
                (self.pass, self.next) = (Pass::Add, first_piece(&self.rows));
            }
            if unless_too_old(self.find_changes(change.transaction()).await)?.is_none() {
                return Ok(Step::Lost);
            }
        }
        let keys = self.take_keys(most)?.to_vec();
        let count = keys.len();
        if self.pass == Pass::Add {
            let rows = change.transaction().get_many(keys.clone(), Mark::LATEST).await?;
            let rows = keys.into_iter().zip(rows).filter_map(|(key, row)| Some((key, row?))).collect();
            let scan = Scan::new(change, table).of_page(rows)?;
            build_rows(change, table, build, scan).await?;
        } else {
            let rows = change.transaction().peek_rows(keys, self.since()).await;
            let Some(rows) = unless_too_old(rows)? else { return Ok(Step::Lost) };
            remove_entries(change, table, build, rows).await?;
        }
        Ok(Step::Rows(count))
    }

    /// Notes that the step for so many rows has committed.
    pub fn advance(&mut self, rows: usize) {
        self.keys.drain(..rows);
    }

    /// Returns the first keys of the present piece that are not done.
    fn take_keys(&mut self, most: usize) -> Result<&[Bytes]> {
        while self.keys.len() < most
            && let Some(changed) = &mut self.changed
            && let Some(key) = changed.key().map(Bytes::copy_from_slice)
        {
            while changed.key() == Some(&key) {
                changed.pop()?;
            }
            self.keys.push(key);
        }
        Ok(&self.keys[..most.min(self.keys.len())])
    }

    /// Goes on to the next piece. Writers maintain the indexes for all changes after the snapshot of the transaction.
    async fn find_changes(&mut self, transaction: &mut Transaction) -> Result<()> {
        let Some((start, mut position)) = self.next.clone() else { return Ok(()) };
        let end = self.bounds.read(&mut position)?;
        let piece = Span { start, end: end.clone().unwrap_or_else(|| self.rows.end.clone()) };
        let mut until = transaction.keep_snapshot().await?.timestamp();
        if planted(Mutant::CatchUpEndsEarly) {
            until = until.midpoint(self.since());
        }
        until = self.first_found.filter(|_| planted(Mutant::CatchUpIgnoresLaterChanges)).unwrap_or(until);
        let changed = transaction.changed_keys(piece, self.since(), until).await?;
        self.first_found = self.first_found.or(changed.key().map(|_| until));
        (self.changed, self.next) = (Some(changed), end.map(|end| (end, position)));
        Ok(())
    }
}

fn first_piece(rows: &Span) -> Option<(Bytes, Position)> {
    Some((rows.start.clone(), Position::default()))
}

/// A read of the past has no other reason for a conflict.
fn unless_too_old<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.state.is_conflict() => Ok(None),
        result => result.map(Some),
    }
}

/// Deletes the keys that some earlier rows had in the indexes of a build.
async fn remove_entries(
    change: &mut SchemaChange<'_>,
    table: &Table,
    build: &Build,
    rows: Vec<(Bytes, Bytes)>,
) -> Result<()> {
    let shadow = build.shadow(table).ok_or_else(|| Error::internal("an index has no shadow"))?;
    let (mut scan, mut copies) = (Scan::new(change, table).of_page(rows)?, Vec::new());
    while let Some(row) = scan.next(change.transaction()).await? {
        let mut keys = shadow.entries(&row).into_iter().map(|(key, _)| key);
        if let Target::PrimaryKey(_) = build.target {
            copies.extend(keys.next());
        }
        keys.filter(|_| !planted(Mutant::CatchUpKeepsOldEntries))
            .try_for_each(|key| change.transaction().delete(key))?;
    }
    // The chunks of a large row only go with it if it has been read.
    change.transaction().get_many(copies.clone(), Mark::LATEST).await?;
    copies.into_iter().try_for_each(|key| change.transaction().delete(key))
}
