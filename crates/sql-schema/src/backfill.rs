//! Fills the indexes of a build from a snapshot, before writers know of it. So this needs no transactions.
//!
//! The job then adds the build to its table, and [catches up](CatchUp). All of this is only in the memory of one gateway.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{OptionFuture, try_join};
use sql_catalog::{Build, Catalog, ColumnId, Index, Shadow, Table, Target, keys};
use sql_txn::{Bulk, Span, Transaction};
use sql_types::{Error, Names, Result, Value};

use crate::build::null_in_key;
use crate::catch_up::CatchUp;
use crate::change::SchemaChange;
use crate::column::column;
use crate::constraint::null_violation;
use crate::draft::is_spoiled;
use crate::mutant::{Mutant, planted};
use crate::rows::{PAGE, duplicate};

/// The most pages of a step. Those of a table with many deleted rows may all be empty.
const STEP_PAGES: usize = 32;

pub(crate) struct Backfill {
    /// The table as it is at the snapshot.
    pub table: Arc<Table>,
    pub build: Build,
    index: Index,
    shadow: Shadow,
    bulk: Bulk,
    /// The rows that remain.
    rest: Option<Span>,
    pub catch_up: CatchUp,
}

impl Backfill {
    /// Begins at the snapshot of a transaction, unless the target is no index.
    pub async fn begin(
        job: u64,
        table: Arc<Table>,
        target: &Target,
        transaction: &mut Transaction,
    ) -> Result<Option<Self>> {
        let (Target::Index(index) | Target::PrimaryKey(index)) = target else { return Ok(None) };
        let rows = Span::prefix(keys::index_prefix(&table, &table.primary));
        let catch_up = CatchUp::new(rows.clone(), transaction).await?;
        let bulk = transaction.begin_bulk(table.id, target.storage_count(&table)).await?;
        let build = Build { job, storages: bulk.storages(), target: target.clone() };
        let shadow = build.shadow(&table).ok_or_else(|| Error::internal("an index has no shadow"))?;
        Ok(Some(Self { table, build, index: index.clone(), shadow, bulk, rest: Some(rows), catch_up }))
    }

    /// Returns whether no schema change has spoiled its work.
    pub fn fits(&self, catalog: &Catalog) -> bool {
        catalog.table(self.table.id).is_ok_and(|present| {
            !is_spoiled(&self.build, &self.table, present) || planted(Mutant::BackfillIgnoresSchemaChange)
        })
    }

    /// Returns whether the indexes have all rows of the snapshot.
    pub fn is_filled(&self) -> bool {
        self.rest.is_none() && self.bulk.is_written()
    }

    /// Makes a commit keep the filled indexes, if they are still there and the statement still wants them.
    pub async fn adopt(&self, table: &Table, target: &Target, transaction: &mut Transaction) -> Result<bool> {
        Ok(self.is_filled()
            && table.id == self.table.id
            && self.build.target.is_like(target)
            && transaction.adopt_bulk(&self.bulk).await?)
    }

    /// Does the next part of the work. After an error, all of it is lost.
    pub async fn step(mut self, change: &mut SchemaChange<'_>) -> Result<Self> {
        if self.rest.is_some() && !self.bulk.is_crowded() {
            try_join(self.bulk.send(), self.read(change)).await?;
            self.rest.iter().try_for_each(|rest| self.catch_up.divide_at(&rest.start))?;
        } else if let Some(key) = self.bulk.merge().await? {
            let scope = change.scope();
            let (index, row) = keys::decode_key(self.shadow.table(), &key, &scope.names)?;
            return Err(duplicate(&self.table, index, &row, &scope)?);
        }
        Ok(self)
    }

    /// Adds the entries of the next rows. It asks for each page before it works on the previous one.
    async fn read(&mut self, change: &mut SchemaChange<'_>) -> Result<()> {
        let (names, at, mut rows) = (change.scope().names, Some(self.catch_up.since()), Vec::new());
        let (mut rows_left, mut bytes_left) = self.bulk.step();
        for pages in 0..=STEP_PAGES {
            let span = self.rest.clone().filter(|_| pages < STEP_PAGES && rows_left > 0 && bytes_left > 0);
            let transaction = change.transaction();
            let page =
                OptionFuture::from(span.map(|span| transaction.peek(span, false, PAGE.min(rows_left), at)));
            let (page, null) =
                try_join(async { page.await.transpose() }, async { self.add(&rows, &names) }).await?;
            if let Some(id) = null {
                return Err(null_violation(change, &self.table, column(&self.table, id)?)?);
            }
            let Some(page) = page else { break };
            (rows, self.rest) = (page.rows, page.rest);
            rows_left = rows_left.saturating_sub(rows.len());
            bytes_left = bytes_left.saturating_sub(rows.iter().map(|(_, row)| row.len()).sum());
        }
        Ok(())
    }

    /// Adds the entries of some rows. It stops at one that has NULL in a column of its primary key, and returns that.
    fn add(&mut self, rows: &[(Bytes, Bytes)], names: &dyn Names) -> Result<Option<ColumnId>> {
        let (table, all) = (&self.table, Vec::from_iter(self.table.row_columns()));
        let (places, columns): (Vec<usize>, Vec<ColumnId>) =
            all.iter().copied().enumerate().filter(|(_, id)| self.shadow.needs(*id)).unzip();
        let mut row = vec![Value::Null; all.len()];
        for (_, stored) in rows {
            keys::decode_row(table, stored, &columns, names, |at, value| row[places[at]] = value)?;
            if let Some(id) = null_in_key(table, &self.index, &row) {
                return Ok(Some(id));
            }
            self.shadow.entries(&row).into_iter().try_for_each(|(key, value)| self.bulk.add(key, value))?;
        }
        Ok(None)
    }
}
