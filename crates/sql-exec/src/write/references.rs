//! Finds the parents and the children of a foreign key.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::{Catalog, ColumnId, ForeignKey, IfLocked, Index, RowMode, Table, TableMode, Target, keys};
use sql_functions::Environment;
use sql_functions::cast::{Coercion, cast, coercion};
use sql_spill::Queue;
use sql_txn::{Found, Mark, RowLock, Span, Transaction};
use sql_types::{Context, Error, Oid, Result, Scalar, Type, Value, key};

use super::changer::Row;
use super::{BATCH_BYTES, BATCH_ROWS, project, size_of_row};
use crate::mutant::{Mutant, planted};

/// The number of keys that one call asks for while it looks for children.
const PAGE_KEYS: usize = 1000;

/// A foreign key, with both its tables.
pub(super) struct Reference {
    pub child: Arc<Table>,
    pub parent: Arc<Table>,
    /// Its position in [`foreign_keys`] of the child.
    position: usize,
}

/// Returns the foreign keys of a table, and then those that are being validated, each with the id of its build.
pub(super) fn foreign_keys(table: &Table) -> impl Iterator<Item = (&ForeignKey, Option<Oid>)> {
    let pending = table.builds.iter().filter_map(|build| match &build.target {
        Target::ForeignKey(key, _) => Some((key, Some(build.id()))),
        _ => None,
    });
    table.foreign_keys.iter().map(|key| (key, None)).chain(pending)
}

impl Reference {
    /// Returns a foreign key of a table by its id or that of its build, unless it or its index has been dropped.
    pub fn find(table: Oid, constraint: Oid, catalog: &Catalog) -> Option<Self> {
        let child = catalog.table(table).ok()?.clone();
        let (position, (key, _)) = foreign_keys(&child)
            .enumerate()
            .find(|(_, (key, build))| build.unwrap_or(key.id) == constraint)?;
        Some(Self { parent: catalog.index(key.parent_index)?.0.clone(), child, position })
    }

    /// Returns the foreign keys that refer to a table, oldest first.
    pub fn all_to(parent: &Arc<Table>, catalog: &Catalog) -> Result<Vec<Self>> {
        let mut all = Vec::new();
        for child in &parent.referenced_by {
            let child = catalog.table(*child)?;
            let keys = child.foreign_keys.iter().enumerate().filter(|(_, key)| key.parent == parent.id);
            all.extend(keys.map(|(position, _)| Self {
                child: child.clone(),
                parent: parent.clone(),
                position,
            }));
        }
        all.sort_by_key(|reference| reference.key().id);
        let pending =
            catalog.pending_keys_to(parent.id).filter(|_| !planted(Mutant::ParentIgnoresPendingKey));
        all.extend(pending.filter_map(|(child, build)| Self::find(child.id, build.id(), catalog)));
        Ok(all)
    }

    pub fn key(&self) -> &ForeignKey {
        self.entry().0
    }

    /// Returns the id of its build, if it is being validated.
    pub fn build(&self) -> Option<Oid> {
        self.entry().1
    }

    #[expect(clippy::expect_used, reason = "the position was found in this descriptor")]
    fn entry(&self) -> (&ForeignKey, Option<Oid>) {
        foreign_keys(&self.child).nth(self.position).expect("the child has the key")
    }

    /// Returns the types of each referencing column and of the column that it refers to.
    pub fn types(&self) -> impl Iterator<Item = (Type, Type)> {
        let ty = |table: &Table, id: &ColumnId| table.column(*id).map_or(Type::UNKNOWN, |column| column.ty);
        let columns = self.key().columns.iter().zip(&self.key().parent_columns);
        columns.map(move |(child, parent)| (ty(&self.child, child), ty(&self.parent, parent)))
    }

    /// Converts the values of a child to the types of the parent. Returns `None` if no parent can have them.
    pub fn as_parent(&self, values: &[Value], environment: &dyn Environment) -> Option<Vec<Value>> {
        let convert = |(value, (from, to))| as_referenced(value, from, to, environment.context());
        values.iter().zip(self.types()).map(convert).collect()
    }

    /// Returns the key in the parent's unique index for its values of the referenced columns.
    pub fn parent_key(&self, values: &[Value]) -> Result<Bytes> {
        let index = self.parent.all_indexes().find(|index| index.id == self.key().parent_index);
        let index = index.ok_or_else(|| Error::internal("a foreign key has lost its index"))?;
        Ok(prefix(&self.parent, index, &self.key().parent_columns, values))
    }

    /// Finds up to `limit` rows that refer to any of the parent's keys `wanted`, after all writes so far. Each is followed
    /// by that key, as the parent has it. Below SERIALIZABLE, they are locked.
    pub async fn children(
        &self,
        wanted: &[&[Value]],
        limit: usize,
        mode: RowMode,
        transaction: &mut Transaction,
        environment: &dyn Environment,
        children: &mut Queue<Vec<Value>>,
    ) -> Result<()> {
        if !transaction.locks_rows() || planted(Mutant::ChildrenAreNotLocked) {
            return self.find_children(wanted, limit, transaction, environment, children).await;
        }
        // Finding no child only counts if the storage that was searched is still in use.
        for index in [self.spans_of_children(&[]).0, &self.child.primary] {
            transaction.rely_on(self.child.id, index.storage).await?;
        }
        loop {
            // Each lock lets reads see a later moment, and a row could then move past the scan. So all are found first.
            let mut found = Queue::new(transaction.workspace().clone());
            self.find_children(wanted, limit, transaction, environment, &mut found).await?;
            let is_complete = found.len() < limit as u64;
            Box::pin(self.lock_children(found, wanted, mode, transaction, environment, children)).await?;
            if is_complete || !children.is_empty() {
                return Ok(());
            }
        }
    }

    /// Locks the rows that were found, and passes on the newest versions of those that are still children.
    async fn lock_children(
        &self,
        mut found: Queue<Vec<Value>>,
        wanted: &[&[Value]],
        mode: RowMode,
        transaction: &mut Transaction,
        environment: &dyn Environment,
        children: &mut Queue<Vec<Value>>,
    ) -> Result<()> {
        let (table, wanted) = (&*self.child, BTreeSet::from_iter(wanted.iter().copied()));
        let since = transaction.chosen_snapshot().unwrap_or_default();
        let lock = RowLock {
            mode,
            if_locked: IfLocked::Wait,
            most: usize::MAX,
            has_limit: false,
            since,
            columns: None,
        };
        if mode > RowMode::KeyShare && !found.is_empty() {
            transaction.use_tables(&[(table.id, TableMode::RowExclusive)]).await?;
        }
        let (mut rows, mut row_keys, mut bytes) = (VecDeque::new(), Vec::new(), 0);
        loop {
            while rows.len() < BATCH_ROWS
                && bytes < BATCH_BYTES
                && let Some(row) = found.pop()?
            {
                row_keys.push(keys::entry(table, &table.primary, &row).0);
                bytes += size_of_row(&row);
                rows.push_back(row);
            }
            if rows.is_empty() {
                return Ok(());
            }
            let results = transaction.lock_rows(&row_keys, lock).await?;
            row_keys.drain(..results.len());
            for (result, row) in results.into_iter().zip(std::iter::from_fn(|| rows.pop_front())) {
                bytes -= size_of_row(&row);
                let child = match result {
                    Found::Same => Some(row),
                    Found::Changed(stored) => self.as_child_of(&wanted, &stored, environment)?,
                    Found::Gone | Found::Busy => None,
                };
                child.into_iter().try_for_each(|child| children.push(child))?;
            }
        }
    }

    /// Decodes a row of the child, and appends its key as the parent has it, unless that is not wanted.
    fn as_child_of(
        &self,
        wanted: &BTreeSet<&[Value]>,
        stored: &[u8],
        environment: &dyn Environment,
    ) -> Result<Option<Vec<Value>>> {
        let mut row = Row::decode(&self.child, stored, environment.context().names)?;
        let key = self.as_parent(&project(&self.child, &row, &self.key().columns), environment);
        let Some(key) = key.filter(|key| wanted.contains(&key[..])) else { return Ok(None) };
        row.extend(key);
        Ok(Some(row))
    }

    async fn find_children(
        &self,
        wanted: &[&[Value]],
        limit: usize,
        transaction: &mut Transaction,
        environment: &dyn Environment,
        children: &mut Queue<Vec<Value>>,
    ) -> Result<()> {
        let (table, names) = (&*self.child, environment.context().names);
        let (index, spans) = self.spans_of_children(wanted);
        let wanted = BTreeSet::from_iter(wanted.iter().copied());
        for span in spans {
            let (mut rest, mut page_keys) = (Some(span), limit.min(PAGE_KEYS));
            while let Some(span) = rest {
                let page = transaction.scan(span.clone(), false, page_keys, Mark::LATEST).await?;
                (rest, page_keys) = (page.rest, PAGE_KEYS);
                let rows = if index.id == table.primary.id {
                    page.rows.into_iter().map(|(_, row)| Some(row)).collect()
                } else {
                    let keys =
                        page.rows.iter().map(|(key, value)| keys::row_key(table, index, key, value, names));
                    let keys = keys.collect::<Result<Vec<_>>>()?;
                    let rows = transaction.get_first(&keys, Mark::LATEST.into(), BATCH_BYTES).await?;
                    rest = page.rows.get(rows.len()).map(|(next, _)| span.resume_at(next, false)).or(rest);
                    rows
                };
                for row in rows {
                    let row = row.ok_or_else(|| Error::corrupt(format!("index \"{}\"", index.name)))?;
                    let Some(row) = self.as_child_of(&wanted, &row, environment)? else { continue };
                    children.push(row)?;
                    if children.len() >= limit as u64 {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the index that begins with the most referencing columns, and its spans in which the children must be.
    /// Without such an index, that is the whole table, once.
    fn spans_of_children(&self, wanted: &[&[Value]]) -> (&Index, Vec<Span>) {
        let usable = Vec::from_iter(self.types().map(|(child, parent)| has_same_keys(child, parent)));
        let columns = only(&self.key().columns, &usable);
        let length =
            |index: &Index| index.columns.iter().take_while(|part| columns.contains(&part.column)).count();
        let best =
            self.child.indexes.iter().fold(&self.child.primary, |best, index| {
                if length(index) > length(best) { index } else { best }
            });
        let mut seen = BTreeSet::new();
        let prefixes =
            wanted.iter().map(|values| prefix(&self.child, best, &columns, &only(values, &usable)));
        (best, prefixes.filter(|prefix| seen.insert(prefix.clone())).map(Span::prefix).collect())
    }
}

/// Converts a value of a referencing column to the type of the referenced one, unless no value of that equals it.
#[must_use]
pub fn as_referenced(value: &Value, from: Type, to: Type, context: Context<'_>) -> Option<Value> {
    if value.is_null() || has_same_keys(from, to) {
        return Some(value.clone()).filter(|value| !value.is_null());
    }
    let (from, to) = (from.base(), to.base());
    let converted = cast(value, from, to, Coercion::Explicit, context).ok()?;
    let is_exact = coercion(from, to) == Some(Coercion::Implicit)
        || cast(&converted, to, from, Coercion::Explicit, context).is_ok_and(|back| back == *value);
    is_exact.then_some(converted)
}

fn only<T: Clone>(items: &[T], keep: &[bool]) -> Vec<T> {
    items.iter().zip(keep).filter(|(_, keep)| **keep).map(|(item, _)| item.clone()).collect()
}

/// Returns what the keys of an index begin with if some columns have these values.
fn prefix(table: &Table, index: &Index, columns: &[ColumnId], values: &[Value]) -> Bytes {
    let mut prefix = keys::index_prefix(table, index);
    for part in &index.columns {
        let Some((_, value)) = columns.iter().zip(values).find(|(column, _)| **column == part.column) else {
            break;
        };
        key::write(value, part.direction, &mut prefix);
    }
    prefix.into()
}

/// Returns whether equal values of two types are equal as they are, and so have the same keys.
fn has_same_keys(a: Type, b: Type) -> bool {
    let family = |ty: Type| match ty.scalar {
        Scalar::Int2 | Scalar::Int4 => Scalar::Int8,
        Scalar::Float4 => Scalar::Float8,
        Scalar::Varchar => Scalar::Text,
        other => other,
    };
    family(a) == family(b) && a.is_array == b.is_array
}
