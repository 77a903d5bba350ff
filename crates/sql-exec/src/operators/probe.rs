//! The left side of a hash join.
//!
//! Once the hash table has spilled, each probe would read from a random place on the disk. So this reads a *chunk* of rows
//! ahead, sorts their keys, merges them with the table, and sorts the matches back into the order of the rows. The join
//! returns the same rows in the same order as it would in memory.

use bytes::Bytes;
use sql_ir::{Expr, Var};
use sql_spill::{Cursor, Queue, Run, Sorted, Sorter};
use sql_types::{Error, Result, Value};

use super::hash_table::Bucket;
use super::{Next, Node};
use crate::context::{Context, key_of};

/// A chunk has this many times as many rows as came before it. So there are few passes over the table, and yet a query
/// that stops early has not read much in vain.
const GROWTH: u64 = 8;
/// The matches of a row are copied if they fit into this fraction of a block. More of them are worth a read of their own.
const COPIED_SHARE: usize = 8;
/// The stamp of an entry that has the key of the matches. Any other stamp is the number of the matches that were copied.
const NOT_COPIED: u64 = 0;

pub(super) struct Prober<'p> {
    left: Node<'p>,
    columns: &'p [Var],
    probes: &'p [Expr],
    /// The number of rows that it has returned.
    rows: u64,
    chunk: Option<Chunk>,
    /// The matches of the last row, if that was in a chunk.
    pub bucket: Option<Bucket>,
}

struct Chunk {
    run: Run,
    rows: Queue<Vec<Value>>,
    /// The matches, by the number of their row.
    matches: Sorted,
    /// Whether the left side goes on. An error waits for its turn, because the query may stop before.
    has_more: Result<bool>,
}

impl<'p> Prober<'p> {
    pub fn new(left: Node<'p>, columns: &'p [Var], probes: &'p [Expr]) -> Self {
        Self { left, columns, probes, rows: 0, chunk: None, bucket: None }
    }

    /// Returns whether so many rows have come that more are likely to follow.
    fn is_long(&self, cx: &Context<'_>) -> bool {
        !self.probes.is_empty() && self.rows as usize > cx.scratch_limits().block_bytes / COPIED_SHARE
    }

    /// Like [`Executor::next_row`](super::Executor::next_row).
    pub fn next_row(&mut self, has_spilled: bool, cx: &mut Context<'_>) -> Result<Next> {
        let Some(chunk) = &mut self.chunk else {
            if has_spilled && self.is_long(cx) {
                return Ok(Next::EndOfBatch);
            }
            let next = cx.next_row(&mut *self.left)?;
            self.rows += u64::from(next == Next::Row);
            return Ok(next);
        };
        if cx.is_turn_over() {
            return Ok(Next::EndOfTurn);
        }
        cx.count_step();
        let Some(row) = chunk.rows.pop()? else {
            return Ok(if chunk.has_more.clone()? { Next::EndOfBatch } else { Next::Done });
        };
        cx.restore(self.columns, row);
        let has_matches = chunk.matches.key() == Some(&self.rows.to_be_bytes());
        self.bucket = Some(match has_matches.then(|| chunk.matches.pop()).transpose()?.flatten() {
            Some((NOT_COPIED, Some(key))) => Bucket::in_run(&chunk.run, key.into(), cx)?,
            Some((count, Some(rows))) => Bucket::Packed(rows, count),
            _ => Bucket::Empty,
        });
        self.rows += 1;
        Ok(Next::Row)
    }

    /// Like [`Executor::next_batch`](super::Executor::next_batch). It gets the run of the table, if that has spilled.
    pub async fn next_batch(&mut self, run: Option<Run>, cx: &mut Context<'_>) -> Result<()> {
        match self.chunk.take().map(|chunk| chunk.run).or(run).filter(|_| self.is_long(cx)) {
            Some(run) => Box::pin(self.read_chunk(run, cx)).await,
            None => self.left.next_batch(cx).await,
        }
    }

    async fn read_chunk(&mut self, run: Run, cx: &mut Context<'_>) -> Result<()> {
        let (mut rows, mut keys) = (Queue::new(cx.workspace()), Sorter::new(cx.workspace()));
        let mut has_more = Ok(true);
        while has_more == Ok(true) && rows.len() < GROWTH * self.rows {
            has_more = self.read_row(&mut rows, &mut keys, cx).await;
        }
        if let Err(error) = &has_more
            && error.state.is_transient()
        {
            return Err(error.clone());
        }
        let (mut keys, mut matches) = (keys.finish()?, Sorter::new(cx.workspace()));
        let (mut cursor, mut last, mut found) = (run.cursor(cx.budget), Vec::new(), None);
        while let Some(key) = keys.key() {
            if key != last {
                key.clone_into(&mut last);
                found = find(&mut cursor, key, cx.scratch_limits().block_bytes / COPIED_SHARE)?;
            }
            let (number, _) = keys.pop()?.ok_or_else(|| Error::internal("a key has no row"))?;
            found
                .iter()
                .try_for_each(|(stamp, value)| matches.push(&number.to_be_bytes(), *stamp, Some(value)))?;
            cx.tick().await;
        }
        self.chunk = Some(Chunk { run, rows, matches: matches.finish()?, has_more });
        Ok(())
    }

    async fn read_row(
        &mut self,
        rows: &mut Queue<Vec<Value>>,
        keys: &mut Sorter,
        cx: &mut Context<'_>,
    ) -> Result<bool> {
        if !cx.next(&mut *self.left).await? {
            return Ok(false);
        }
        let key = key_of(&cx.eval_all(self.probes).await?);
        keys.push(&key, self.rows + rows.len(), None)?;
        rows.push(cx.save(self.columns).into()).map(|()| true)
    }

    pub fn rewind(&mut self) {
        (self.rows, self.chunk, self.bucket) = (0, None, None);
        self.left.rewind();
    }
}

/// Returns the stamp and the value of the entry for the matches of a key, if there are any.
fn find(cursor: &mut Cursor, key: &[u8], most_bytes: usize) -> Result<Option<(u64, Bytes)>> {
    let (mut rows, mut count) = (Vec::new(), 0);
    cursor.seek(key)?;
    while cursor.key() == Some(key) {
        let row = cursor.value()?.unwrap_or_default();
        count += 1;
        if rows.len() + row.len() + count > most_bytes {
            return Ok(Some((NOT_COPIED, Bytes::copy_from_slice(key))));
        }
        rows.extend_from_slice(&row);
        cursor.advance()?;
    }
    Ok((count > 0).then(|| (count as u64, rows.into())))
}
