//! Reads the existing rows of a table, and writes them to new indexes.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{ColumnId, Index, Table, keys};
use sql_exec::maintain_view;
use sql_functions::Environment;
use sql_ir::{Expr, ViewRules};
use sql_system::Namespace;
use sql_txn::{Mark, Page, Span, Transaction, View};
use sql_types::text::{self, quote_identifier};
use sql_types::{Context, Error, Reservation, Result, Value, error};

use crate::change::SchemaChange;
use crate::column::column;
use crate::constraint;
use crate::scope::Scope;

/// How many keys are read at once.
pub(crate) const PAGE: usize = 1000;

/// Reads some columns of all rows.
pub(crate) struct Scan<'t> {
    table: &'t Table,
    columns: Vec<ColumnId>,
    names: Namespace,
    page: std::vec::IntoIter<(Bytes, Bytes)>,
    rest: Option<Span>,
    reading: Reading,
    memory: Reservation,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    /// The commit tests that the rows are unchanged.
    Tested,
    /// It does not, because those who change the rows check them too.
    Skimming,
    /// It reads stored rows that nobody can change, without the writes of the transaction.
    Loaded,
}

impl<'t> Scan<'t> {
    /// Reads whole rows.
    pub fn new(change: &SchemaChange<'_>, table: &'t Table) -> Self {
        let has_rows = change.new_table() != Some(table.id);
        let rest = has_rows.then(|| Span::prefix(keys::index_prefix(table, &table.primary)));
        let (columns, names, memory) =
            (table.row_columns().collect(), change.scope().names, change.budget().reserve());
        Self { table, columns, names, page: Vec::new().into_iter(), rest, reading: Reading::Tested, memory }
    }

    /// Reads only some columns.
    pub fn of_columns(self, columns: Vec<ColumnId>) -> Self {
        Self { columns, ..self }
    }

    /// Reads only these stored rows.
    pub fn of_page(mut self, rows: Vec<(Bytes, Bytes)>) -> Result<Self> {
        self.set_page(Page { rows, rest: None }).map(|()| self)
    }

    /// Reads in another way than [`Reading::Tested`].
    pub fn with(self, reading: Reading) -> Self {
        Self { reading, ..self }
    }

    pub fn is_skimming(&self) -> bool {
        self.reading == Reading::Skimming
    }

    fn set_page(&mut self, page: Page) -> Result<()> {
        self.memory.clear();
        self.memory.grow(page.rows.iter().map(|(key, value)| key.len() + value.len()).sum())?;
        (self.page, self.rest) = (page.rows.into_iter(), page.rest);
        Ok(())
    }

    pub async fn next(&mut self, transaction: &mut Transaction) -> Result<Option<Vec<Value>>> {
        loop {
            if let Some((_, stored)) = self.page.next() {
                let mut row = Vec::with_capacity(self.columns.len());
                keys::decode_row(self.table, &stored, &self.columns, &self.names, |_, value| {
                    row.push(value)
                })?;
                return Ok(Some(row));
            }
            let Some(span) = self.rest.take() else { return Ok(None) };
            // A validation may take as long as a build.
            if self.is_skimming() {
                transaction.workspace().note_progress();
            }
            let view = View { is_skimming: self.is_skimming(), ..Mark::LATEST.into() };
            self.set_page(match self.reading {
                Reading::Loaded => transaction.peek(span, false, PAGE, None).await?,
                _ => transaction.scan_in(span, false, PAGE, view).await?,
            })?;
        }
    }
}

/// Writes rows to indexes and views that were empty, so it finds duplicates among the writes of the transaction.
pub(crate) struct Loader<'a> {
    table: Arc<Table>,
    views: Vec<ViewRules>,
    scope: Scope<'a>,
}

impl<'a> Loader<'a> {
    pub fn new(change: &SchemaChange<'a>, table: Arc<Table>) -> Result<Self> {
        let scope = change.scope();
        Ok(Self { views: sql_bind::views_of(&table, &scope)?, table, scope })
    }

    /// Adds a whole row to all indexes and views.
    pub fn add_row(&mut self, transaction: &mut Transaction, row: &[Value]) -> Result<()> {
        self.table.clone().all_indexes().try_for_each(|index| self.add_entry(transaction, index, row))?;
        self.views
            .iter()
            .try_for_each(|view| maintain_view(view, [None, Some(row)], transaction, &self.scope))
    }

    fn add_entry(&mut self, transaction: &mut Transaction, index: &Index, row: &[Value]) -> Result<()> {
        let table = &self.table;
        let (key, value) = keys::entry(table, index, row);
        if index.is_unique() && transaction.has_written(&key, None)? {
            return Err(duplicate(table, index, row, &self.scope)?);
        }
        transaction.put(key, value)
    }
}

pub(crate) async fn fill_index(
    change: &mut SchemaChange<'_>,
    table: &Arc<Table>,
    index: &Index,
) -> Result<()> {
    let (mut scan, mut loader) = (Scan::new(change, table), Loader::new(change, table.clone())?);
    while let Some(row) = scan.next(change.transaction()).await? {
        loader.add_entry(change.transaction(), index, &row)?;
    }
    Ok(())
}

pub(crate) async fn fill_view(
    change: &mut SchemaChange<'_>,
    view: &ViewRules,
    mut scan: Scan<'_>,
) -> Result<()> {
    let scope = change.scope();
    while let Some(row) = scan.next(change.transaction()).await? {
        maintain_view(view, [None, Some(&row)], change.transaction(), &scope)?;
    }
    Ok(())
}

/// Copies the rows that `old` describes to new storage, as the draft describes them. Both have the same columns.
/// One of these may get the value of an expression for the old row.
pub(crate) async fn rewrite(
    change: &mut SchemaChange<'_>,
    old: &Table,
    computed: Option<(ColumnId, &Expr)>,
) -> Result<()> {
    if change.new_table() == Some(old.id) {
        return Ok(());
    }
    replace_storage(change, old).await?;
    // The expression may use a sequence that this statement has created.
    change.flush()?;
    let (new, scope) = (change.table(old.id)?, change.scope());
    let (mut scan, mut loader) = (Scan::new(change, old), Loader::new(change, new.clone())?);
    while let Some(mut row) = scan.next(change.transaction()).await? {
        if let Some((id, expr)) = computed {
            let value = change.evaluate(expr, &row, &scope).await?;
            let column = column(&new, id)?;
            if column.not_null && value.is_null() {
                return Err(constraint::null_violation(change, &new, column)?);
            }
            let place = new.position(id).and_then(|at| row.get_mut(at));
            *place.ok_or_else(|| Error::internal("a row lacks a column"))? = value;
        }
        row.truncate(new.columns.len());
        if new.has_row_id() {
            row.push(Value::Int(change.transaction().new_row_id().await?));
        }
        loader.add_row(change.transaction(), &row)?;
    }
    Ok(())
}

/// Gives all indexes and views of a table new, empty storage, and discards that of its descriptor `old`.
pub(crate) async fn replace_storage(change: &mut SchemaChange<'_>, old: &Table) -> Result<()> {
    let first = change.new_ids(change.draft().table(old.id)?.storage_count()).await?;
    change.draft_mut().move_storage(old, first)?;
    change
        .draft_mut()
        .edit_table(old.id, |table| table.columns.iter_mut().for_each(|column| column.missing = None))
}

/// Returns the error for a new unique index in which two rows have the same key. This is one of them.
pub(crate) fn duplicate(table: &Table, index: &Index, row: &[Value], scope: &Scope<'_>) -> Result<Error> {
    let error = error!(UNIQUE_VIOLATION, "could not create unique index \"{}\"", index.name)
        .in_table(&scope.catalog().schema(table.schema)?.name, &table.name)
        .in_constraint(&index.name);
    let values =
        index.columns.iter().filter_map(|it| Some((it.column, row.get(table.position(it.column)?)?)));
    Ok(error.with_detail(format!("{} is duplicated.", key_text(table, values, scope.context())?)))
}

/// Returns `Key (a, b)=(1, 2)`.
pub(crate) fn key_text<'v>(
    table: &Table,
    key: impl Iterator<Item = (ColumnId, &'v Value)>,
    context: Context<'_>,
) -> Result<String> {
    let (mut names, mut values) = (Vec::new(), Vec::new());
    for (id, value) in key {
        let column = column(table, id)?;
        names.push(quote_identifier(&column.name));
        values.push(if value.is_null() {
            "null".to_owned()
        } else {
            text::format(value, column.ty, context)?
        });
    }
    Ok(format!("Key ({})=({})", names.join(", "), values.join(", ")))
}
