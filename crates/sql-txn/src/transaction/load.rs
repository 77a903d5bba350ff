//! Fills an empty table with any number of rows.
//!
//! A *load* writes them to [storage that nobody knows of](Bulk), long before the commit. Its transaction then starts over,
//! with a snapshot that has them, and *adopts* that storage for the table. So may each later try.

use std::sync::Arc;

use sql_catalog::{IfLocked, Object, Table, TableMode, keys};
use sql_types::{Error, Result};

use super::{Bulk, Mark, NewSequences, Transaction, View};
use crate::mutant::{Mutant, planted};
use crate::{Page, Span};

/// A load that is under way.
pub(super) struct Loading {
    load: Load,
    /// The point before its first row.
    began: Mark,
}

/// Rows in storage that belongs to no table yet.
pub struct Load {
    bulk: Bulk,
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
}

impl Transaction {
    /// Begins a load, and returns false if the table is not fit for one. Afterwards, the transaction must start over or
    /// roll back.
    pub async fn begin_load(&mut self, table: &Table) -> Result<bool> {
        // Its writes have no owner, so a span that the transaction has locked would stop them.
        if self.staging.is_some()
            || !self.can_load(table, true).await?
            || !self.keep_writers_out(table).await?
        {
            return Ok(false);
        }
        let bulk = self.begin_bulk(table.id, table.storage_count()).await?;
        let table = Arc::new(loaded(table, bulk.storages().start));
        self.put_object(Object::Table(table.clone()))?;
        let sequences = [(); 2].map(|()| self.this.new_sequences.clone());
        let began = self.mark();
        self.this.loading = Some(Box::new(Loading { load: Load { bulk, table, sequences }, began }));
        Ok(true)
    }

    /// Below SERIALIZABLE, a client does not expect the conflict that another writer would cause. So this locks the table if
    /// it can do so at once, and returns whether the table is then still empty.
    async fn keep_writers_out(&mut self, table: &Table) -> Result<bool> {
        if !self.is_weak() || !self.is_public(table.id) {
            return Ok(true);
        }
        let before = self.mark();
        let is_locked =
            self.take_table(table.id, TableMode::ShareRowExclusive, IfLocked::Fail).await?.is_some();
        let mut rest = is_locked.then(|| Span::prefix(keys::index_prefix(table, &table.primary)));
        while let Some(span) = rest.take() {
            match self.database.store().scan_keys(span, 1).await? {
                Page { rows, .. } if !rows.is_empty() => {}
                Page { rest: None, .. } => return Ok(true),
                page => rest = page.rest,
            }
        }
        self.unlock_after(before);
        Ok(false)
    }

    async fn can_load(&mut self, table: &Table, is_skimming: bool) -> Result<bool> {
        // The checks of a deferred key would take memory for each row, and one write must be able to discard all indexes.
        if !table.views.is_empty()
            || table.foreign_keys.iter().any(|key| self.is_deferred(key))
            || table.storage_count() as usize > self.database.limits().operations / 2
        {
            return Ok(false);
        }
        let mut rest = Some(Span::prefix(keys::index_prefix(table, &table.primary)));
        while let Some(span) = rest {
            let page = self.scan_in(span, false, 1, View { is_skimming, ..Mark::LATEST.into() }).await?;
            if !page.rows.is_empty() {
                return Ok(false);
            }
            rest = page.rest;
        }
        Ok(true)
    }

    /// Returns whether a load is under way.
    #[must_use]
    pub fn is_loading(&self) -> bool {
        self.this.loading.is_some()
    }

    /// Returns the storage of that load.
    pub fn loading(&mut self) -> Result<&mut Bulk> {
        let loading = self.this.loading.as_ref().ok_or_else(no_load)?;
        if self.has_edits_after(loading.began) {
            return Err(Error::unsupported("setval in a default or a check of a large COPY"));
        }
        Ok(&mut self.this.loading.as_mut().ok_or_else(no_load)?.load.bulk)
    }

    /// Ends a load whose rows are all [written](Bulk::is_written).
    pub fn end_load(&mut self) -> Result<Load> {
        let mut load = self.this.loading.take().ok_or_else(no_load)?.load;
        load.sequences[1].clone_from(&self.this.new_sequences);
        Ok(load)
    }

    /// Makes the commit keep the rows of a load, unless its table is no longer as it was. The caller replaces that.
    pub async fn adopt_load(&mut self, load: &Arc<Load>) -> Result<bool> {
        let [before, after] = &load.sequences;
        let Ok(table) = self.catalog().table(load.table.id).cloned() else { return Ok(false) };
        let fits = loaded(&table, load.table.primary.storage) == *load.table
            && self.this.new_sequences == *before
            && (planted(Mutant::LoadReplacesRows) || self.can_load(&table, false).await?)
            && self.adopt_bulk(&load.bulk).await?;
        if fits {
            self.this.new_sequences.clone_from(after);
            self.this.loads.push(load.clone());
        }
        Ok(fits)
    }
}

fn loaded(table: &Table, storage: u32) -> Table {
    Table { builds: Vec::new(), ..table.with_storage(storage) }
}

fn no_load() -> Error {
    Error::internal("no load is under way")
}
