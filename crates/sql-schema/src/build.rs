//! Fills an index in many small transactions, if its table is too large for one. Writers go on meanwhile.
//!
//! 1. A schema change adds a [`Build`] to the table. Every write that commits afterwards maintains its index.
//! 2. Transactions add the entries of the older rows. One that meets a writer conflicts with it, like any other.
//! 3. The statement reports a conflict, so its session runs it again. It then finds the filled build, and makes it an index
//!    within the session's transaction.
//!
//! Nothing depends on a build ending: one that stops making progress is dropped as if its gateway had died.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Build, Catalog, Index, Object, Table, keys};
use sql_functions::Environment;
use sql_txn::{Database, Mark, Span, Transaction, conflict};
use sql_types::{Budget, Error, Oid, Result, SqlState};

use crate::canary::{Canary, planted};
use crate::change::Change;
use crate::draft::Draft;
use crate::rows::duplicate;

/// The most rows that one transaction fills in. After a conflict it takes fewer.
const MAX_STEP: usize = 2000;
/// The record of a build whose index is complete. Until then, it is the number of steps.
const FILLED: Bytes = Bytes::new();

impl Change<'_> {
    /// Fills a new index, in the transaction if it can, and otherwise as a build. Returns it with its storage.
    pub async fn fill_or_build(&mut self, table: &Arc<Table>, index: Index) -> Result<Index> {
        // A statement that runs again gets the same random numbers.
        let owner = self.session.random();
        let is_same = |other: &Index| other.columns == index.columns && other.kind == index.kind;
        if let Some(build) = table.builds.iter().find(|build| build.owner == owner && is_same(&build.index)) {
            let wanted = vec![keys::gateway(owner), keys::duplicate_mark(table, &build.index)];
            match &self.transaction.get_many(wanted, Mark::LATEST).await?[..] {
                // Entries may be missing. Whether the duplicate is still there, or was ever committed, a new build shows.
                [_, Some(_)] => return self.abandon(owner, conflict()).await,
                [Some(record), None] if *record == FILLED => {
                    self.draft.edit_table(table.id, |table| table.builds.retain(|other| other != build))?;
                    return Ok(Index { storage: build.index.storage, ..index });
                }
                _ => {}
            }
        }
        // A large commit would make writers wait.
        self.transaction.allow_large_commit(false);
        match self.fill_index(table, &index).await {
            Err(error) if is_too_large(&error) => {}
            // The commit also needs room for the descriptor, and for what it tests.
            Ok(()) if self.transaction.is_half_full() => {}
            result => return result.map(|()| index),
        }
        self.begin_anew();
        match self.build(table, Build { index, owner }).await {
            Err(error) => self.abandon(owner, error).await,
            Ok(()) => {
                self.begin_anew();
                Err(conflict())
            }
        }
    }

    /// Replaces the transaction. The statement is its only one, so nothing is lost.
    fn begin_anew(&mut self) {
        *self.transaction = self.transaction.database().begin(self.budget);
    }

    async fn abandon(&mut self, owner: u64, error: Error) -> Result<Index> {
        self.begin_anew();
        // If this fails too, the build is dropped once its silence is noticed.
        let _ = drop_builds(owner, self.transaction.database(), self.budget).await;
        self.begin_anew();
        // An unconfirmed transaction could meet a newer catalog, which would run the statement again.
        while self.transaction.confirm().await.is_err_and(|error| is_conflict(&error)) {
            self.begin_anew();
        }
        Err(error)
    }

    async fn build(&mut self, table: &Table, mut build: Build) -> Result<()> {
        // The id of the index is the same when the statement runs again, and an earlier build may have used it.
        build.index.storage = self.new_ids(1).await?;
        loop {
            if self.transaction.catalog().table(table.id).ok().is_none_or(|now| now.columns != table.columns)
            {
                return Err(conflict());
            }
            match self.start(table.id, &build).await {
                Err(error) if is_conflict(&error) => self.transaction.start_over().await?,
                result => break result?,
            }
        }
        let (mut rest, mut rows, mut steps) = (None, MAX_STEP, 0_u64);
        self.begin_anew();
        loop {
            let catalog = self.transaction.catalog();
            let is_wanted = |table: &Arc<Table>| {
                table.builds.contains(&build)
                    && catalog.relation_in(table.schema, &build.index.name).is_none()
            };
            let Some(table) = catalog.table(table.id).ok().cloned().filter(is_wanted) else {
                return Err(conflict());
            };
            steps += 1;
            let result = match rest.clone() {
                None => self.older_rows(&table).await.map(Some),
                Some(span) => self.step(&table, &build, span, rows, steps).await,
            };
            match result {
                Ok(None) => return Ok(()),
                Ok(span) => {
                    (rest, rows) = (span, (rows * 2).min(MAX_STEP));
                    self.begin_anew();
                }
                Err(error) if is_conflict(&error) => {
                    rows = rows.div_ceil(4);
                    self.transaction.start_over().await?;
                }
                Err(error) if rows > 1 && is_too_large(&error) => {
                    rows = rows.div_ceil(4);
                    self.begin_anew();
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn start(&mut self, table: Oid, build: &Build) -> Result<()> {
        let mut draft = Draft::new(self.transaction.catalog());
        draft.cancel_builds(table, |other| other.owner == build.owner)?;
        draft.edit_table(table, |table| table.builds.push(build.clone()))?;
        draft.flush(self.transaction)?;
        self.transaction.put(keys::gateway(build.owner), Bytes::from_static(&[0; 8]))?;
        self.transaction.commit().await
    }

    /// Returns the span up to the last row, so that rows that are appended cannot keep a build going for ever.
    async fn older_rows(&mut self, table: &Table) -> Result<Span> {
        let mut span = Span::prefix(keys::index_prefix(table, &table.primary));
        loop {
            let page = self.transaction.scan(span.clone(), true, 1, Mark::LATEST).await?;
            match (page.rows.into_iter().next(), page.rest) {
                (Some((last, _)), _) => return Ok(Span { end: Span::key(last).end, ..span }),
                (None, Some(rest)) => span = rest,
                (None, None) => return Ok(span),
            }
        }
    }

    /// Commits the entries for the first `rows` of a span, and returns the rest of it.
    async fn step(
        &mut self,
        table: &Table,
        build: &Build,
        span: Span,
        rows: usize,
        steps: u64,
    ) -> Result<Option<Span>> {
        let (index, scope) = (&build.index, self.scope_of(self.transaction.catalog()));
        let mut other =
            planted(Canary::BuildDoesNotTestRows).then(|| self.transaction.database().begin(self.budget));
        let page = other.as_mut().unwrap_or(self.transaction).scan(span, false, rows, Mark::LATEST).await?;
        let (columns, mut memory) = (Vec::from_iter(table.row_columns()), self.budget.reserve());
        let mut unique = BTreeMap::new();
        for (_, stored) in &page.rows {
            memory.grow(stored.len())?;
            let mut row = Vec::with_capacity(columns.len());
            keys::decode_row(table, stored, &columns, scope.context().names, |_, value| row.push(value))?;
            let (key, value) = keys::entry(table, index, &row);
            if value.is_empty() {
                self.transaction.put(key, value)?;
            } else if let Some((_, row)) = unique.insert(key, (value, row)) {
                return Err(duplicate(table, index, &row, &scope)?);
            }
        }
        let found = self.transaction.get_many(unique.keys().cloned().collect(), Mark::LATEST).await?;
        for ((key, (value, row)), found) in unique.into_iter().zip(found) {
            if found.is_some_and(|other| other != value) {
                return Err(duplicate(table, index, &row, &scope)?);
            }
            self.transaction.put(key, value)?;
        }
        let record = if page.rest.is_some() { Bytes::copy_from_slice(&steps.to_be_bytes()) } else { FILLED };
        self.transaction.put(keys::gateway(build.owner), record)?;
        self.transaction.commit().await?;
        Ok(page.rest)
    }
}

/// Drops the builds of indexes with this [`Build::owner`], in a transaction of its own.
pub async fn drop_builds(owner: u64, database: &Database, budget: &Budget) -> Result<()> {
    let mut transaction = database.begin(budget);
    loop {
        match try_drop(owner, &mut transaction).await {
            Err(error) if is_conflict(&error) => transaction.start_over().await?,
            result => return result,
        }
    }
}

async fn try_drop(owner: u64, transaction: &mut Transaction) -> Result<()> {
    let mut draft = Draft::new(transaction.catalog());
    for table in tables_with_builds(transaction.catalog()) {
        draft.cancel_builds(table, |build| build.owner == owner)?;
    }
    draft.flush(transaction)?;
    transaction.commit().await
}

fn tables_with_builds(catalog: &Catalog) -> Vec<Oid> {
    let has_builds = |object: &&Object| matches!(object, Object::Table(table) if !table.builds.is_empty());
    catalog.objects().filter(has_builds).map(Object::id).collect()
}

fn is_conflict(error: &Error) -> bool {
    error.state == SqlState::SERIALIZATION_FAILURE
}

fn is_too_large(error: &Error) -> bool {
    matches!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED | SqlState::OUT_OF_MEMORY)
}
