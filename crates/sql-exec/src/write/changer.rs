//! Changes single rows, together with their index entries.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Index, IndexKind, Shadow, Table, keys};
use sql_txn::{Isolation, Takes};
use sql_types::{Error, Names, Reservation, Result, Value};

use super::references::Reference;
use super::{actions, builds, maintain_view, rules_of, set_all, size_of_row, violation};
use crate::context::Context;
use crate::mutant::{Mutant, planted};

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

    /// Returns the keys that have to be locked for their deletion: the unique ones that the row loses, and then also its
    /// own. The row of a deletion is locked like that already.
    fn keys_to_lock(&self, table: &Table) -> Vec<Bytes> {
        let Some(old) = &self.old else { return Vec::new() };
        let stays = |key: &Bytes| self.new.iter().flat_map(|new| &new.entries).any(|(new, _)| new == key);
        let mut lost =
            Vec::from_iter(old.unique_keys(table).map(|(_, key)| key).filter(|key| !stays(key)).cloned());
        let changes_key = self.new.is_some() && !lost.is_empty();
        lost.retain(|key| key != old.key());
        changes_key.then(|| old.key().clone()).into_iter().chain(lost).collect()
    }
}

struct Known {
    value: Option<Bytes>,
    /// Whether the statement may replace the value without a further lock.
    is_secured: bool,
}

/// Changes the rows of one table.
pub(super) struct Changer {
    pub table: Arc<Table>,
    /// The foreign keys that refer to it.
    references: Vec<Reference>,
    /// The indexes of each of its builds.
    shadows: Vec<Option<Shadow>>,
    /// The values of the keys that were read ahead. They are empty if only their existence was asked for.
    known: BTreeMap<Bytes, Known>,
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
        self.lock_lost_keys(batch, cx).await?;
        let gained = batch.iter().flat_map(|change| change.gained_keys(&self.table));
        let keys = Vec::from_iter(gained.map(|(_, key)| key.clone()));
        if !keys.is_empty() {
            let taken = cx.transaction.expect_absent(keys.clone()).await?;
            let known =
                taken.into_iter().map(|taken| Known { value: taken.then(Bytes::new), is_secured: !taken });
            self.known.extend(keys.into_iter().zip(known));
        }
        Ok(())
    }

    /// Waits for the transactions that depend on the keys which some changes remove, and keeps further ones out.
    pub async fn lock_lost_keys(&self, changes: &[Change], cx: &mut Context<'_>) -> Result<()> {
        if !cx.transaction.locks_rows() || planted(Mutant::LostKeyIsNotLocked) {
            return Ok(());
        }
        let keys = Vec::from_iter(changes.iter().flat_map(|change| change.keys_to_lock(&self.table)));
        if keys.is_empty() { Ok(()) } else { Box::pin(cx.transaction.lock_to_delete(keys)).await }
    }

    /// Forgets what was read ahead.
    pub fn forget(&mut self) {
        self.known.clear();
        self.memory.clear();
    }

    /// Reads the values of keys ahead. Below SERIALIZABLE, it locks those that `takes` names.
    pub async fn read_values(
        &mut self,
        mut keys: Vec<Bytes>,
        takes: Takes,
        cx: &mut Context<'_>,
    ) -> Result<()> {
        keys.retain(|key| self.known_as(key, takes).is_none());
        let secures = takes == Takes::All || !cx.transaction.locks_rows();
        for (key, value) in keys.clone().into_iter().zip(read(keys, takes, cx).await?) {
            self.memory.grow(value.as_ref().map_or(0, Bytes::len))?;
            self.known.insert(key, Known { is_secured: secures || value.is_none(), value });
        }
        Ok(())
    }

    fn known_as(&self, key: &Bytes, takes: Takes) -> Option<&Known> {
        self.known.get(key).filter(|known| known.is_secured || takes != Takes::All)
    }

    /// Returns the value of a key, which is locked as for [`Changer::read_values`].
    pub async fn get(&self, key: &Bytes, takes: Takes, cx: &mut Context<'_>) -> Result<Option<Bytes>> {
        // A `WITH` query may have written it since, if an expression was the first to ask for its rows.
        match self.known_as(key, takes) {
            Some(known) if !cx.transaction.has_written(key, None)? => Ok(known.value.clone()),
            _ => Ok(Box::pin(read(vec![key.clone()], takes, cx)).await?.pop().flatten()),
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
            if let (Some(_), Some(new)) = (self.get(key, Takes::Absent, cx).await?, &change.new) {
                return Err(violation::unique(&self.table, index, &new.values, cx.environment));
            }
        }
        actions::note(&self.table, &self.references, &change, cx)?;
        let Change { old, new } = change;
        if let Some((old, _)) = old.as_ref().zip(new.as_ref()).filter(|(old, new)| old.key() != new.key()) {
            cx.transaction.note_moved_row(self.table.id, old.key())?;
        }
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

/// Returns the newest values of keys. REPEATABLE READ must not go on with a row that its snapshot lacks.
async fn read(keys: Vec<Bytes>, takes: Takes, cx: &mut Context<'_>) -> Result<Vec<Option<Bytes>>> {
    let values = cx.transaction.get_to_set(keys, takes).await?;
    let is_unseen = values.iter().any(|(value, is_later)| value.is_some() && *is_later);
    if is_unseen && takes == Takes::All && cx.transaction.isolation() == Isolation::RepeatableRead {
        return Err(cx.transaction.final_conflict());
    }
    Ok(values.into_iter().map(|(value, _)| value).collect())
}
