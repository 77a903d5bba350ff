//! Reads what has happened since an earlier snapshot. The commit tests none of this.

use std::ops::ControlFlow;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_spill::{Sorted, Sorter};
use sql_types::Result;

use super::Transaction;
use super::large_rows::is_stub;
use super::reading::AT_ONCE;
use crate::{Snapshot, Span};

impl Transaction {
    /// Returns its snapshot, which may then outlive it.
    pub async fn keep_snapshot(&mut self) -> Result<Snapshot> {
        let timestamp = self.snapshot().await?;
        Ok(self.database.snapshot(timestamp))
    }

    /// Returns the keys of a span that have changed above `after` and up to `until`, each as often as it has.
    pub async fn changed_keys(&self, span: Span, after: u64, until: u64) -> Result<Sorted> {
        let (mut sorter, span) =
            (Sorter::new(self.workspace.clone()), span.fit(self.database.limits().key_bytes));
        let changes = self.database.store().each_change(span, after, until, |event| {
            sorter.push(&event.key, 0, None).map(ControlFlow::Continue)
        });
        let _ = changes.await?;
        sorter.finish()
    }

    /// Returns the rows that some keys had at a timestamp, in any order, with their keys.
    pub async fn peek_rows(&mut self, keys: Vec<Bytes>, at: u64) -> Result<Vec<(Bytes, Bytes)>> {
        let (database, mut memory, mut rows) =
            (self.database.clone(), self.workspace.budget.reserve(), Vec::new());
        let store = database.store();
        let read =
            |key: Bytes| async move { store.get(key.clone(), Some(at)).await.map(|read| (key, read.value)) };
        let mut reads = stream::iter(keys).map(read).buffer_unordered(AT_ONCE).boxed();
        while let Some((key, row)) = reads.try_next().await? {
            memory.grow(row.as_ref().map_or(0, Bytes::len))?;
            rows.extend(row.map(|row| (key, row)));
        }
        for (key, row) in rows.iter_mut().filter(|(key, row)| is_stub(key, row)) {
            *row = Box::pin(self.whole_row(key, row.clone(), None, Some(at))).await?;
            memory.grow(row.len())?;
        }
        Ok(rows)
    }
}
