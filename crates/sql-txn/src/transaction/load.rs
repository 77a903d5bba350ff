//! Fills an empty table with any number of rows.
//!
//! A *load* writes them to storage that nobody knows of, long before the commit. Its transaction then starts over, with a
//! snapshot that has them, and *adopts* that storage for the table. So may each later try. All these writes and the commit
//! are conditional on the load's record, with whose deletion the rows of an abandoned load are discarded.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::try_join_all;
use sql_catalog::{Object, Table, keys};
use sql_types::{Error, Result, SqlState};

use super::{Mark, NewSequences, Transaction};
use crate::database::LoadRecord;
use crate::large_commit::{Change, Chunks};
use crate::mutant::{Mutant, planted};
use crate::{Condition, Span, Store, Write, conflict};

/// How often a write of unknown outcome is sent.
const TRIES: u32 = 8;

/// Rows in storage that belongs to no table yet. Unless a commit adopts them, they are discarded after this is dropped.
pub struct Load {
    record: LoadRecord,
    /// The table with that storage.
    table: Arc<Table>,
    /// The transaction's own sequences before the first row, and after the last.
    sequences: [NewSequences; 2],
}

impl Load {
    /// Returns the table as it is with the rows.
    #[must_use]
    pub fn table(&self) -> &Arc<Table> {
        &self.table
    }

    pub(super) fn covers(&self, key: &[u8]) -> bool {
        self.table.storages().any(|storage| key.starts_with(&keys::storage_prefix(self.table.id, storage)))
    }
}

impl Transaction {
    /// Begins a load, unless the table is not fit for one. Afterwards, the transaction must start over or roll back.
    pub async fn begin_load(&mut self, table: &Table) -> Result<Option<Load>> {
        if !self.can_load(table).await? {
            return Ok(None);
        }
        let first = self.database.new_ids(table.storage_count()).await?;
        let record =
            LoadRecord::create(&self.database, table.id, first..first + table.storage_count()).await?;
        let table = Arc::new(loaded(table, first));
        self.put_object(Object::Table(table.clone()))?;
        Ok(Some(Load { record, table, sequences: [(); 2].map(|()| self.this.new_sequences.clone()) }))
    }

    async fn can_load(&mut self, table: &Table) -> Result<bool> {
        // The checks of a deferred key would take memory for each row, and one write must be able to discard all indexes.
        if !table.views.is_empty()
            || table.foreign_keys.iter().any(|key| self.is_deferred(key))
            || table.storage_count() as usize > self.database.limits().operations / 2
        {
            return Ok(false);
        }
        let mut rest = Some(Span::prefix(keys::index_prefix(table, &table.primary)));
        while let Some(span) = rest {
            let page = self.scan(span, false, 1, Mark::LATEST).await?;
            if !page.rows.is_empty() {
                return Ok(false);
            }
            rest = page.rest;
        }
        Ok(true)
    }

    /// Begins a batch of a load's rows, and returns the mark for [`Transaction::spill`].
    pub async fn begin_batch(&mut self, load: &Load) -> Result<Mark> {
        let read = self.database.store().get(load.record.key.clone(), None).await?;
        read.value.ok_or_else(given_up)?;
        self.this.loading = Some(read.moment.timestamp);
        Ok(self.mark())
    }

    /// Returns whether it is within such a batch. Foreign keys are validated when the load is adopted.
    #[must_use]
    pub fn is_loading(&self) -> bool {
        self.this.loading.is_some()
    }

    /// Ends a batch, and moves its writes to the store.
    pub async fn spill(&mut self, load: &mut Load, mark: Mark) -> Result<()> {
        let changes = self.this.writes.since(mark);
        if changes.keys().any(|key| keys::table_of(key) != Some(load.table.id)) {
            return Err(Error::unsupported("setval in a default or a check of a large COPY"));
        }
        let (store, chunks) =
            (self.database.store(), Chunks::new(changes.into_iter(), self.database.limits())?);
        try_join_all(chunks.rows().iter().map(|chunk| write(store, &load.record.key, chunk))).await?;
        load.sequences[1].clone_from(&self.this.new_sequences);
        self.roll_back_to(mark);
        Ok(())
    }

    /// Makes the commit keep the rows of a load, unless its table is no longer as it was. The caller replaces that.
    pub async fn adopt_load(&mut self, load: &Arc<Load>) -> Result<bool> {
        let ([before, after], record) = (&load.sequences, &load.record.key);
        let Ok(table) = self.catalog().table(load.table.id).cloned() else { return Ok(false) };
        let fits = loaded(&table, load.table.primary.storage) == *load.table
            && self.this.new_sequences == *before
            && (planted(Mutant::LoadReplacesRows) || self.can_load(&table).await?)
            && self.expect_present(vec![record.clone()]).await? == [true];
        if fits {
            self.delete(record.clone())?;
            self.this.new_sequences.clone_from(after);
            self.this.loads.push(load.clone());
        }
        Ok(fits)
    }
}

fn loaded(table: &Table, storage: u32) -> Table {
    Table { builds: Vec::new(), ..table.with_storage(storage) }
}

/// Writes new keys, which does no harm if it is repeated.
async fn write(store: &dyn Store, record: &Bytes, changes: &[Change]) -> Result<()> {
    for _ in 0..TRIES {
        let conditions = vec![Condition::Exists(record.clone())];
        match store.commit(Write { conditions, changes: changes.to_vec(), ..Write::default() }).await {
            Err(error)
                if matches!(
                    error.state,
                    SqlState::TRANSACTION_RESOLUTION_UNKNOWN | SqlState::SERIALIZATION_FAILURE
                ) => {}
            result => return result.map(drop),
        }
    }
    Err(given_up())
}

fn given_up() -> Error {
    conflict().with_detail("The gateway has lost touch with the cluster during COPY.")
}
