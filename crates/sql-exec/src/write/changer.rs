//! Changes single rows, together with their index entries.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Index, IndexKind, Shadow, Table, keys};
use sql_txn::Mark;
use sql_types::{Error, Names, Reservation, Result, Value};

use super::references::Reference;
use super::{actions, builds, maintain_view, rules_of, set_all, size_of_row, violation};
use crate::context::Context;

/// A whole row, with its key and value in each of [`Table::all_indexes`].
pub(super) struct Row {
    pub values: Vec<Value>,
    pub entries: Vec<(Bytes, Bytes)>,
}

impl Row {
    pub fn new(table: &Table, values: Vec<Value>) -> Self {
        Self {
            entries: table.all_indexes().map(|index| keys::entry(table, index, &values)).collect(),
            values,
        }
    }

    pub fn decode(table: &Table, stored: &[u8], names: &dyn Names) -> Result<Vec<Value>> {
        let columns = Vec::from_iter(table.row_columns());
        let mut values = vec![Value::Null; columns.len()];
        keys::decode_row(table, stored, &columns, names, |at, value| values[at] = value)?;
        Ok(values)
    }

    /// Returns its key in the primary index.
    pub fn key(&self) -> &Bytes {
        &self.entries[0].0
    }

    /// Returns the keys that no other row may have, with their indexes.
    pub fn unique_keys<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = (&'a Index, &'a Bytes)> {
        // An entry that may be repeated has the primary key in its key, and no value.
        let entries = table.all_indexes().zip(&self.entries);
        let unique =
            entries.filter(|(index, (_, value))| index.kind != IndexKind::RowId && !value.is_empty());
        unique.map(|(index, (key, _))| (index, key))
    }

    fn size(&self) -> usize {
        let entries = self.entries.iter().map(|entry| size_of_val(entry) + entry.0.len() + entry.1.len());
        size_of_row(&self.values) + entries.sum::<usize>()
    }
}

/// An insert, an update or a delete.
pub(super) struct Change {
    pub old: Option<Row>,
    pub new: Option<Row>,
}

impl Change {
    pub fn size(&self) -> usize {
        self.old.iter().chain(&self.new).map(Row::size).sum()
    }

    /// Returns the unique keys that the row gains.
    fn gained_keys<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = (&'a Index, &'a Bytes)> {
        let had = |key: &Bytes| self.old.iter().flat_map(|old| &old.entries).any(|(old, _)| old == key);
        self.new.iter().flat_map(|new| new.unique_keys(table)).filter(move |(_, key)| !had(key))
    }
}

/// Changes the rows of one table.
pub(super) struct Changer {
    pub table: Arc<Table>,
    /// The foreign keys that refer to it.
    references: Vec<Reference>,
    /// The indexes of each of its builds.
    shadows: Vec<Option<Shadow>>,
    /// The values of the keys that were read ahead. They are empty if only their existence was asked for.
    known: BTreeMap<Bytes, Option<Bytes>>,
    memory: Reservation,
}

impl Changer {
    pub fn new(table: Arc<Table>, cx: &Context<'_>) -> Result<Self> {
        // A portal keeps its plan, so it would not maintain an index that its transaction has created since.
        let present = cx.transaction.catalog().table(table.id);
        if !present.is_ok_and(|present| Arc::ptr_eq(present, &table) || *present == table) {
            return Err(Error::unsupported("changing a table between Bind and Execute of a write to it"));
        }
        let references = Reference::all_to(&table, cx.transaction.catalog())?;
        let shadows = table.builds.iter().map(|build| build.shadow(&table)).collect();
        Ok(Self { table, references, shadows, known: BTreeMap::new(), memory: cx.budget.reserve() })
    }

    /// Begins a batch: finds out at once which of the unique keys that its rows gain are taken.
    pub async fn read_ahead(&mut self, batch: &[Change], cx: &mut Context<'_>) -> Result<()> {
        self.forget();
        let gained = batch.iter().flat_map(|change| change.gained_keys(&self.table));
        let keys = Vec::from_iter(gained.map(|(_, key)| key.clone()));
        if !keys.is_empty() {
            let taken = cx.transaction.expect_absent(keys.clone()).await?;
            self.known.extend(keys.into_iter().zip(taken.into_iter().map(|taken| taken.then(Bytes::new))));
        }
        Ok(())
    }

    /// Forgets what was read ahead.
    pub fn forget(&mut self) {
        self.known.clear();
        self.memory.clear();
    }

    /// Reads the values of keys ahead.
    pub async fn read_values(&mut self, mut keys: Vec<Bytes>, cx: &mut Context<'_>) -> Result<()> {
        keys.retain(|key| !self.known.contains_key(key));
        let values = cx.transaction.get_many(keys.clone(), Mark::LATEST).await?;
        self.memory.grow(values.iter().flatten().map(Bytes::len).sum())?;
        self.known.extend(keys.into_iter().zip(values));
        Ok(())
    }

    pub async fn get(&self, key: &Bytes, cx: &mut Context<'_>) -> Result<Option<Bytes>> {
        // A `WITH` query may have written it since, if an expression was the first to ask for its rows.
        match self.known.get(key) {
            Some(value) if !cx.transaction.has_written(key, None)? => Ok(value.clone()),
            _ => cx.transaction.get(key.clone(), Mark::LATEST).await,
        }
    }

    /// Checks and makes a change. Returns the row as it was written or deleted.
    pub async fn apply(&mut self, change: Change, cx: &mut Context<'_>) -> Result<Option<Vec<Value>>> {
        if let Some(new) = &change.new {
            self.check(&new.values, cx).await?;
        }
        self.apply_checked(change, cx).await
    }

    /// Tests `NOT NULL` and `CHECK`.
    pub async fn check(&self, row: &[Value], cx: &mut Context<'_>) -> Result<()> {
        let (table, plan) = (&*self.table, cx.plan);
        if let Some((column, _)) =
            table.columns.iter().zip(row).find(|(of, value)| of.not_null && value.is_null())
        {
            return Err(violation::not_null(table, column, row, cx.environment));
        }
        if table.checks.is_empty() {
            return Ok(());
        }
        let rules = rules_of(table, plan)?;
        set_all(&rules.row, row, cx);
        for (check, condition) in table.checks.iter().zip(&rules.checks) {
            if matches!(cx.eval(condition).await?, Value::Bool(false)) {
                return Err(violation::check(table, check, row, cx.environment));
            }
        }
        Ok(())
    }

    /// Like [`Changer::apply`], for a row that has passed [`Changer::check`].
    pub async fn apply_checked(
        &mut self,
        change: Change,
        cx: &mut Context<'_>,
    ) -> Result<Option<Vec<Value>>> {
        let mut gained = Vec::from_iter(change.gained_keys(&self.table));
        // PostgreSQL tests the oldest index first, which need not be the primary one.
        gained.sort_by_key(|(index, _)| index.id);
        for (index, key) in gained {
            if let (Some(_), Some(new)) = (self.get(key, cx).await?, &change.new) {
                return Err(violation::unique(&self.table, index, &new.values, cx.environment));
            }
        }
        actions::note(&self.table, &self.references, &change, cx)?;
        let Change { old, new } = change;
        for at in 0..=self.table.indexes.len() {
            let [old, new] = [&old, &new].map(|row| row.as_ref().and_then(|row| row.entries.get(at)));
            if let Some((key, _)) = old.filter(|old| new.is_none_or(|new| new.0 != old.0)) {
                cx.transaction.delete(key.clone())?;
            }
            // The row is written even if it stays the same, which marks it as changed by this statement.
            if let Some((key, value)) = new.filter(|_| at == 0 || new != old) {
                cx.transaction.put(key.clone(), value.clone())?;
            }
        }
        let rows = [&old, &new].map(|row| row.as_ref().map(|row| &row.values[..]));
        if !self.table.views.is_empty() {
            // Those that are being built come last.
            for view in rules_of(&self.table, cx.plan)?.views.iter().take(self.table.views.len()) {
                maintain_view(view, rows, cx.transaction, cx.environment)?;
            }
        }
        for (build, shadow) in self.table.builds.iter().zip(&self.shadows) {
            Box::pin(builds::maintain(&self.table, build, shadow.as_ref(), rows, cx)).await?;
        }
        Ok(new.or(old).map(|row| row.values))
    }
}
