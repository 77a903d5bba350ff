//! Fills an empty table with any number of rows.
//!
//! A *load* writes them to storage that nobody knows of, long before the commit. Its transaction then starts over, with a
//! snapshot that has them, and *adopts* that storage for the table. So may each later try. All these writes and the commit
//! are conditional on the load's record, with whose deletion the rows of an abandoned load are discarded.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use sql_catalog::{Object, Table, keys};
use sql_types::{Error, Oid, Result, SqlState};

use super::large_rows::changes_of_row;
use super::{Mark, NewSequences, Transaction};
use crate::database::LoadRecord;
use crate::mutant::{Mutant, planted};
use crate::{Change, Condition, Owner, Span, Store, Write, conflict};

/// How often a write of unknown outcome is sent.
const TRIES: u32 = 8;
/// The most changes in one write. Larger writes would hold up those of other clients.
const WRITE_CHANGES: usize = 2_000;
/// How many writes are under way at once.
const AT_ONCE: usize = 4;

/// The highest key that a load has written to each storage. Input is often sorted, and keys above need no read.
type Highest = BTreeMap<Oid, Bytes>;

/// A batch of a load.
pub(super) struct Batch {
    /// The timestamp at which it reads the rows of earlier batches.
    pub timestamp: u64,
    highest: Highest,
}

impl Batch {
    /// Returns whether an earlier batch may have written a key.
    pub fn may_have(&self, key: &[u8]) -> bool {
        let highest = keys::storage_of(key).and_then(|(_, storage)| self.highest.get(&storage));
        highest.is_some_and(|highest| key <= highest && !planted(Mutant::LoadMissesEarlierBatches))
    }
}

/// Rows in storage that belongs to no table yet. Unless a commit adopts them, they are discarded after this is dropped.
pub struct Load {
    record: LoadRecord,
    /// The table with that storage.
    table: Arc<Table>,
    /// The transaction's own sequences before the first row, and after the last.
    sequences: [NewSequences; 2],
    highest: Highest,
}

impl Load {
    /// Returns the table as it is with the rows.
    #[must_use]
    pub fn table(&self) -> &Arc<Table> {
        &self.table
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
        let sequences = [(); 2].map(|()| self.this.new_sequences.clone());
        Ok(Some(Load { record, table, sequences, highest: Highest::new() }))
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

    /// Begins a batch of a load's rows, and returns the mark for [`Transaction::end_batch`].
    pub async fn begin_batch(&mut self, load: &Load) -> Result<Mark> {
        let read = self.database.store().get(load.record.key.clone(), None).await?;
        read.value.ok_or_else(given_up)?;
        self.this.loading = Some(Batch { timestamp: read.moment.timestamp, highest: load.highest.clone() });
        Ok(self.mark())
    }

    /// Returns whether it is within such a batch. Foreign keys are validated when the load is adopted.
    #[must_use]
    pub fn is_loading(&self) -> bool {
        self.this.loading.is_some()
    }

    /// Ends a batch, and moves its writes to the store.
    pub async fn end_batch(&mut self, load: &mut Load, mark: Mark) -> Result<()> {
        if self.has_edits_after(mark) {
            return Err(Error::unsupported("setval in a default or a check of a large COPY"));
        }
        let (limits, mut changes) = (self.database.limits(), Vec::new());
        for storage in load.table.storages() {
            let rows = self.this.writes.all_in(Span::prefix(keys::storage_prefix(load.table.id, storage)))?;
            if let Some((last, _)) = rows.last() {
                let highest = load.highest.entry(storage).or_default();
                *highest = Bytes::copy_from_slice(last.max(highest));
            }
            for row in rows {
                changes.extend(changes_of_row(row, &[], limits)?);
            }
        }
        let (mut count, mut bytes) = (0, 0);
        let writes = Vec::from_iter(
            changes
                .chunk_by(|_, (key, value)| {
                    (count, bytes) = (count + 1, bytes + key.len() + value.as_ref().map_or(0, Bytes::len));
                    let fits = count < WRITE_CHANGES.min(limits.operations) && bytes <= limits.value_bytes;
                    (count, bytes) = if fits { (count, bytes) } else { (0, 0) };
                    fits
                })
                .map(<[Change]>::to_vec),
        );
        let (database, workspace, record) = (&self.database, &self.workspace, &load.record.key);
        let write = |changes: Vec<Change>| async move {
            while let Some(owner) = write_blindly(database.store(), record, &changes).await? {
                database.await_owner(&owner, workspace).await?;
            }
            Ok(())
        };
        stream::iter(writes).map(Ok::<_, Error>).try_for_each_concurrent(AT_ONCE, write).await?;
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

/// Writes new keys while the record of their load exists, which does no harm if it is repeated. Returns the transaction
/// whose lock is in the way, if one is.
pub(super) async fn write_blindly(
    store: &dyn Store,
    record: &Bytes,
    changes: &[Change],
) -> Result<Option<Owner>> {
    for _ in 0..TRIES {
        let conditions = vec![Condition::Exists(record.clone())];
        match store.try_commit(Write { conditions, changes: changes.to_vec(), ..Write::default() }).await {
            Err(error)
                if matches!(
                    error.state,
                    SqlState::TRANSACTION_RESOLUTION_UNKNOWN | SqlState::SERIALIZATION_FAILURE
                ) => {}
            result => return result.map(Result::err),
        }
    }
    Err(given_up())
}

fn given_up() -> Error {
    conflict().with_detail("The gateway has lost touch with the cluster while it filled a table.")
}
