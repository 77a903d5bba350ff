//! Locks rows: for `FOR UPDATE` and its kin, and below SERIALIZABLE for `UPDATE` and `DELETE`.

use std::collections::VecDeque;

use bytes::Bytes;
use sql_catalog::{IfLocked, RowMode, keys};
use sql_ir::{Lock, LockedTable, Operator, Recheck, Var};
use sql_txn::{Found, RowLock, conflict};
use sql_types::{Reservation, Result, Value, bail};

use super::batch_size::BatchSize;
use super::scan::{decode, point_key};
use super::{Executor, Loading, Next, Node};
use crate::context::{Context, Row, size_of_row};
use crate::mutant::{Mutant, planted};

/// The most rows that are locked at once.
const BATCH_ROWS: usize = 256;
/// `SKIP LOCKED` expects so many rows to be locked by others, and then twice as many as it has already read.
const SPARE_ROWS: usize = 16;

pub(super) struct Locking<'p> {
    input: Node<'p>,
    lock: &'p Lock,
    run: Option<Run>,
}

#[derive(Default)]
struct Run {
    /// The rows of the input that have not been locked yet, and those that have yet to be returned.
    candidates: VecDeque<Row>,
    locked: VecDeque<Row>,
    memory: Option<Reservation>,
    last_read: Option<Row>,
    /// How many more rows are needed.
    remaining: usize,
    /// How many rows it has read.
    read: usize,
    has_input_ended: bool,
}

impl<'p> Locking<'p> {
    pub fn new(input: Node<'p>, lock: &'p Lock) -> Self {
        Self { input, lock, run: None }
    }

    fn is_needed(&self, cx: &Context<'_>) -> bool {
        cx.transaction.locks_rows() || self.lock.is_explicit()
    }

    async fn lock_batch(&mut self, cx: &mut Context<'_>) -> Result<()> {
        let lock = self.lock;
        let spare = if lock.tables.iter().any(|table| table.locking.if_locked == IfLocked::Skip) {
            SPARE_ROWS
        } else {
            0
        };
        let run = match &mut self.run {
            Some(run) => run,
            None => {
                let total = cx.limit(lock.limit.map(|(total, _)| total));
                if let Some((_, candidates)) = lock.limit {
                    let expected = total.and_then(|total| total.saturating_add(spare).try_into().ok());
                    cx.set(candidates, expected.map_or(Value::Null, Value::Int));
                }
                let run = self.run.insert(Run { remaining: total.unwrap_or(usize::MAX), ..Run::default() });
                if let Some(is_found) = lock_point(lock, cx).await? {
                    run.locked.extend(is_found.then(|| cx.save(&lock.columns)));
                    run.has_input_ended = true;
                    return Ok(());
                }
                run
            }
        };
        if run.candidates.is_empty() {
            run.last_read.take().into_iter().for_each(|row| cx.restore(&lock.columns, row));
            let spare = if spare > 0 { spare.max(2 * run.read) } else { 0 };
            let count = run.most(cx).saturating_add(spare).min(BATCH_ROWS);
            let memory = run.memory.insert(cx.budget.reserve());
            while run.candidates.len() < count
                && memory.bytes() < BatchSize::MAX_BYTES
                && !run.has_input_ended
            {
                run.has_input_ended = !cx.next(&mut *self.input).await?;
                if !run.has_input_ended {
                    let row = cx.save(&lock.columns);
                    memory.grow(size_of_row(&row))?;
                    run.candidates.push_back(row);
                }
            }
            run.read += run.candidates.len();
            run.last_read = run.candidates.back().filter(|_| !run.has_input_ended).cloned();
        }
        if run.candidates.is_empty() { Ok(()) } else { run.lock_first_candidates(lock, cx).await }
    }
}

impl Run {
    /// Returns how many rows to lock at most. A savepoint could release the locks of rows that are only fetched later.
    fn most(&self, cx: &Context<'_>) -> usize {
        self.remaining.min(cx.shared.fetched.unwrap_or(usize::MAX)).max(1)
    }

    async fn lock_first_candidates(&mut self, lock: &Lock, cx: &mut Context<'_>) -> Result<()> {
        let since = cx.first_snapshot();
        // The parts of a joined row are locked together, so a row that is skipped leaves few locks behind.
        let count = if lock.tables.len() == 1 { self.candidates.len() } else { 1 };
        let mut results: Vec<Vec<Found>> = Vec::new();
        for table in &lock.tables {
            let at = lock.columns.iter().position(|var| *var == table.key);
            let key = |row: &Row| if let Value::Bytea(key) = &row[at?] { Some(key.clone()) } else { None };
            let keys = Vec::from_iter(self.candidates.iter().take(count).map_while(key));
            // An outer join has found no row of this table.
            if keys.is_empty() {
                results.resize_with(1, Vec::new);
                results[0].push(Found::Same);
                continue;
            }
            let wish = RowLock { has_limit: lock.limit.is_some(), ..row_lock(table, self.most(cx), since) };
            let mut found = cx.transaction.lock_rows(&keys, wish).await?;
            if table.locking.mode == RowMode::KeyShare {
                for (found, row) in found.iter_mut().zip(&self.candidates) {
                    match found {
                        Found::Changed(new) if has_other_key(table, new, &lock.columns, row, cx)? => {
                            cx.transaction.check_change(&keys[0], wish).await?;
                        }
                        Found::Changed(_) => *found = Found::Same,
                        _ => {}
                    }
                }
            }
            found.iter().try_for_each(|found| check_busy(found, table))?;
            let is_dropped = found.iter().all(|found| matches!(found, Found::Gone | Found::Busy));
            results.resize_with(found.len(), Vec::new);
            results.iter_mut().zip(found).for_each(|(of_row, found)| of_row.push(found));
            if is_dropped {
                break;
            }
        }
        for found in results {
            let Some(mut row) = self.candidates.pop_front() else { break };
            cx.tick().await;
            if found.iter().any(|found| matches!(found, Found::Gone | Found::Busy)) {
                continue;
            }
            if found.iter().any(|found| *found != Found::Same) {
                cx.restore(&lock.columns, row);
                if !recheck(lock, found, cx).await? {
                    continue;
                }
                row = cx.save(&lock.columns);
                self.memory.iter_mut().try_for_each(|memory| memory.grow(size_of_row(&row)))?;
            }
            for (var, value) in lock.columns.iter().zip(&row) {
                let is_skimmed =
                    |table: &LockedTable| table.key == *var && table.locking.if_locked == IfLocked::Skip;
                if let (Value::Bytea(key), true) = (value, lock.tables.iter().any(is_skimmed)) {
                    cx.transaction.note_read(key)?;
                }
            }
            self.remaining = self.remaining.saturating_sub(1);
            self.locked.push_back(row);
        }
        Ok(())
    }
}

fn row_lock(table: &LockedTable, most: usize, since: u64) -> RowLock<'_> {
    RowLock {
        mode: table.locking.mode,
        if_locked: table.locking.if_locked,
        most,
        has_limit: false,
        since,
        columns: Some(&table.columns),
    }
}

/// Returns whether a new version of a row differs from the old one in a unique column that the query uses.
fn has_other_key(
    locked: &LockedTable,
    new: &Bytes,
    vars: &[Var],
    old: &Row,
    cx: &Context<'_>,
) -> Result<bool> {
    let (LockedTable { table, columns, .. }, mut differs) = (locked, false);
    let unique = table.indexes.iter().filter(|index| index.is_unique()).flat_map(|index| &index.columns);
    keys::decode_row(table, new, columns, cx.environment.context().names, |at, value| {
        differs |= unique.clone().any(|part| part.column == columns[at])
            && vars.iter().zip(old).any(|(var, old)| *var == locked.vars[at] && !old.is_identical(&value));
    })?;
    Ok(differs)
}

fn check_busy(found: &Found, table: &LockedTable) -> Result<()> {
    if *found == Found::Busy && table.locking.if_locked == IfLocked::Fail {
        bail!(LOCK_NOT_AVAILABLE, "could not obtain lock on row in relation \"{}\"", table.table.name);
    }
    Ok(())
}

/// If a primary key is the whole condition, one call can lock the row and read it. Then returns whether there is a row.
async fn lock_point(lock: &Lock, cx: &mut Context<'_>) -> Result<Option<bool>> {
    let (Operator::Scan(scan), [table]) = (&lock.input, &lock.tables[..]) else { return Ok(None) };
    if !scan.is_point() || scan.secondary.is_some() {
        return Ok(None);
    }
    let Some(key) = point_key(scan, cx).await? else { return Ok(Some(false)) };
    if !cx.transaction.may_lock_first(&key, table.locking.mode)? {
        return Ok(None);
    }
    match cx
        .transaction
        .lock_first(&key, RowLock { columns: Some(&scan.columns), ..row_lock(table, 1, 0) })
        .await?
    {
        Found::Changed(row) => decode(scan, &(key, row), cx).map(|()| Some(true)),
        found => check_busy(&found, table).map(|()| Some(false)),
    }
}

/// Puts the newest versions of the locked rows into the registers, and returns whether the result still meets the conditions.
async fn recheck(lock: &Lock, found: Vec<Found>, cx: &mut Context<'_>) -> Result<bool> {
    let steps = lock.recheck.as_ref().ok_or_else(conflict)?;
    for (table, found) in lock.tables.iter().zip(found) {
        if let Found::Changed(row) = found {
            set_columns(table, &row, cx)?;
        }
    }
    for step in steps.iter().filter(|_| !planted(Mutant::ChangedRowIsNotRechecked)) {
        match step {
            Recheck::Test(condition) if !cx.test(condition).await? => return Ok(false),
            Recheck::Test(_) => {}
            Recheck::Compute(var, value) => {
                let value = cx.eval(value).await?;
                cx.set(*var, value);
            }
        }
    }
    Ok(true)
}

fn set_columns(
    LockedTable { table, columns, vars, .. }: &LockedTable,
    row: &Bytes,
    cx: &mut Context<'_>,
) -> Result<()> {
    let names = cx.environment.context().names;
    keys::decode_row(table, row, columns, names, |position, value| cx.set(vars[position], value))
}

impl Executor for Locking<'_> {
    fn next_row(&mut self, cx: &mut Context<'_>) -> Result<Next> {
        if !self.is_needed(cx) {
            return cx.next_row(&mut *self.input);
        }
        let Some(run) = &mut self.run else { return Ok(Next::EndOfBatch) };
        let Some(row) = run.locked.pop_front() else {
            return Ok(if run.has_input_ended && run.candidates.is_empty() {
                Next::Done
            } else {
                Next::EndOfBatch
            });
        };
        cx.restore(&self.lock.columns, row);
        Ok(Next::Row)
    }

    fn next_batch<'a>(&'a mut self, cx: &'a mut Context<'_>) -> Loading<'a> {
        if self.is_needed(cx) { Box::pin(self.lock_batch(cx)) } else { self.input.next_batch(cx) }
    }

    fn rewind(&mut self) {
        self.run = None;
        self.input.rewind();
    }
}
