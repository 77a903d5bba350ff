//! Finds the highest ids and sequence values that are stored, and the rows that belong to no table.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::{Catalog, Column, ColumnDefault, ColumnId, Object, Sequence, Table, keys};
use sql_types::row::{self, Cell, Stub};
use sql_types::{NoNames, Oid, Result, Scalar, Type, Value, key};

use crate::database::{Database, Series, number_in};
use crate::mutant::{Mutant, planted};
use crate::{Page, Span};

/// A survey looks for the first half of the values that a sequence has left: at least and at most this many. A value that
/// lies further was probably chosen by hand, and passing it could use up the sequence.
const REACH: (i64, i64) = (100, 100_000_000);
/// The most unknown labels of one enum that a survey collects.
const MAX_LABELS: usize = 1000;
/// How often a page is asked for, and the pause in between.
const PAGE_TRIES: u32 = 4;
const PAUSE: Duration = Duration::from_millis(200);

/// What has been found so far.
pub(crate) struct Survey {
    database: Database,
    pub(super) catalog: Arc<Catalog>,
    /// The timestamp of the catalog. Without one, each page is read as it is then, and `orphans` means nothing.
    pub(super) at: Option<u64>,
    pub(super) highest_id: Option<i64>,
    pub(super) highest_row_id: Option<i64>,
    /// For each table whose rows have columns that it has not had yet, the highest of their ids.
    pub(super) columns: BTreeMap<Oid, ColumnId>,
    /// For each enum, the bits of the places in its order that rows have, but no label.
    pub(super) labels: BTreeMap<Oid, BTreeSet<u64>>,
    /// The sequences that fill the columns which were read, by their ids.
    pub(super) sequences: BTreeMap<Oid, Usage>,
    /// The ids of the table and of the storage of the rows that nothing owns or is about to delete.
    pub(super) orphans: Vec<(Oid, Oid)>,
}

/// A sequence, compared with the columns that it fills.
pub(super) struct Usage {
    series: Series,
    /// The limits of the types of those columns, in the direction in which it moves.
    pub limits: Vec<i64>,
    /// The first and the last value within [`REACH`], unless it has ended.
    ahead: Option<(i64, i64)>,
    /// The furthest of these that a row has.
    pub furthest: Option<i64>,
}

impl Usage {
    fn see(&mut self, value: i64) {
        let is_beyond = |value, other| self.series.is_beyond(value, other);
        if self.ahead.is_some_and(|(first, last)| !is_beyond(first, value) && !is_beyond(value, last))
            && self.furthest.is_none_or(|furthest| is_beyond(value, furthest))
        {
            self.furthest = Some(value);
        }
    }
}

impl Survey {
    pub fn new(database: &Database, catalog: Arc<Catalog>, at: Option<u64>) -> Self {
        let (highest_id, highest_row_id, columns, labels, sequences, orphans) = Default::default();
        let database = database.clone();
        Self { database, catalog, at, highest_id, highest_row_id, columns, labels, sequences, orphans }
    }

    /// Reads the ids in descriptors and in keys. That takes one scan for each index.
    pub async fn read_keys(&mut self) -> Result<()> {
        let (mut ids, mut doomed) = (self.catalog.highest_id(), BTreeSet::new());
        let mut loads = Vec::new();
        for prefix in [keys::SEQUENCES, keys::LOADS, keys::JOBS, keys::SESSIONS] {
            let mut rest = Some(Span::prefix(prefix));
            while let Some(span) = rest {
                let page = self.page(span, false, usize::MAX).await?;
                for (key, _) in page.rows {
                    let tail = key.slice(prefix.len()..);
                    let named = match prefix {
                        keys::JOBS => tail.strip_prefix(keys::TABLES),
                        keys::SESSIONS => key.get(keys::session(0, 0).len()..),
                        _ => Some(&*tail),
                    };
                    let named = ids_in(named.unwrap_or_default());
                    match (prefix, &named[..]) {
                        (keys::LOADS, &[table, start, end]) => loads.push((table, start..end)),
                        (keys::JOBS, _) => _ = doomed.insert(tail.to_vec()),
                        // Only its session knows the indexes of a temporary table. All its keys go when the session ends.
                        (keys::SESSIONS, &[table]) if !planted(Mutant::RepairIgnoresTemporaryTables) => {
                            doomed.insert(keys::table_prefix(table));
                        }
                        _ => {}
                    }
                    // The end of a load's storages is not one of them.
                    let is_load = prefix == keys::LOADS;
                    let highest = named.into_iter().map(keys::storage_of_rows).max();
                    ids = ids.max(highest.map(|id| id.saturating_sub(is_load.into())));
                }
                rest = page.rest;
            }
        }
        let mut rest = Span::prefix(keys::TABLES);
        while let Some((key, _)) = self.first(rest.clone(), false).await? {
            let [table, storage, ..] = ids_in(&key[keys::TABLES.len()..])[..] else {
                rest.start = Span::key(key).end;
                continue;
            };
            let prefix = keys::storage_prefix(table, storage);
            let rows = keys::storage_of_rows(storage);
            let is_owned = self.catalog.table(table).is_ok_and(|table| {
                key == keys::moved(table.id)
                    || table.storages().any(|own| own == rows)
                    || table.builds.iter().any(|build| build.storages.contains(&rows))
            });
            if !is_owned
                && !doomed.contains(&prefix)
                && !doomed.contains(&keys::table_prefix(table))
                && !loads.iter().any(|(id, storages)| {
                    *id == table && [storage, rows].iter().any(|it| storages.contains(it))
                })
            {
                self.orphans.push((table, storage));
            }
            ids = ids.max(Some(table.max(rows)));
            rest.start = ::keys::prefix_end(&prefix).into();
        }
        self.highest_id = ids.map(i64::from);
        Ok(())
    }

    /// Reads the rows of some tables, or of all. Unless it `is_thorough`, it reads a table whole only if that has an enum,
    /// or a column that a sequence fills and that does not begin the primary key. So it may miss unknown columns.
    pub async fn read_tables(&mut self, only: Option<&[Oid]>, is_thorough: bool) -> Result<()> {
        let catalog = self.catalog.clone();
        let objects = match only {
            Some(ids) => {
                Vec::from_iter(BTreeSet::from_iter(ids).into_iter().filter_map(|id| catalog.object(*id)))
            }
            None => Vec::from_iter(catalog.objects()),
        };
        for object in objects {
            if let Object::Table(table) = object {
                self.read_table(table, is_thorough).await?;
            }
        }
        Ok(())
    }

    async fn read_table(&mut self, table: &Table, is_thorough: bool) -> Result<()> {
        let catalog = self.catalog.seen_from_home_of(table.id);
        let mut filled = Vec::new();
        for column in &table.columns {
            for sequence in sequences_of(&catalog, table.id, column) {
                self.add_sequence(sequence, column.ty).await?;
                filled.push((column.id, sequence.id));
            }
        }
        let prefix = keys::index_prefix(table, &table.primary);
        let leading = table.primary.columns.first();
        let has_enum = table.columns.iter().any(|column| matches!(column.ty.scalar, Scalar::Enum(_)));
        if is_thorough || has_enum || filled.iter().any(|(id, _)| leading.is_none_or(|it| it.column != *id)) {
            let mut rest = Some(Span::prefix(prefix));
            while let Some(span) = rest {
                let page = self.page(span, false, usize::MAX).await?;
                page.rows.iter().for_each(|(_, row)| self.see_row(table, &filled, row));
                rest = page.rest;
            }
            return Ok(());
        }
        // The spans whose first or last row has the furthest value.
        let mut ends = Vec::from_iter(table.has_row_id().then(|| (Span::prefix(prefix.clone()), true)));
        for (first, last) in filled.iter().filter_map(|(_, sequence)| self.sequences.get(sequence)?.ahead) {
            let [first, last] = [first, last].map(|value| {
                let mut key = prefix.clone();
                key::write(&Value::Int(value), leading.map(|it| it.direction).unwrap_or_default(), &mut key);
                key
            });
            let (low, high) = if first < last { (&first, &last) } else { (&last, &first) };
            ends.push((
                Span { start: low.clone().into(), end: ::keys::prefix_end(high).into() },
                first < last,
            ));
        }
        for (span, reverse) in ends {
            if let Some((_, row)) = self.first(span, reverse).await? {
                self.see_row(table, &filled, &row);
            }
        }
        Ok(())
    }

    /// Notes that a sequence fills a column of this type.
    async fn add_sequence(&mut self, sequence: &Sequence, ty: Type) -> Result<()> {
        if !self.sequences.contains_key(&sequence.id) {
            let last =
                number_in(&self.database.store().get(keys::sequence(sequence.storage), self.at).await?)?;
            let series = Series::of(sequence);
            let reach = (series.left(last) / 2).clamp(REACH.0, REACH.1);
            let ahead = series.run_after(last, reach).map(|run| (run.first, run.last()));
            self.sequences.insert(sequence.id, Usage { series, limits: Vec::new(), ahead, furthest: None });
        }
        if let Some((usage, (min, max))) = self.sequences.get_mut(&sequence.id).zip(Sequence::bounds(ty)) {
            usage.limits.push(Series { min, max, ..usage.series }.bound());
        }
        Ok(())
    }

    /// Looks at a row. `filled` has the ids of columns, each with that of a sequence which fills it.
    fn see_row(&mut self, table: &Table, filled: &[(ColumnId, Oid)], stored: &Bytes) {
        // Numbers and single labels are too short to be out of line.
        let stub = Stub::is_stub(stored).then(|| Stub::decode(stored).ok()).flatten();
        let stored = stub.as_ref().map_or(stored, |stub| &stub.inline);
        // A damaged row has nothing to count, and must not keep all other tables from getting new rows.
        let _ = row::columns(stored, |id, cell| {
            let number = || cell.decode(Type::INT8, &NoNames)?.as_int();
            if id == Table::ROW_ID {
                self.highest_row_id = self.highest_row_id.max(number().ok());
            } else if id >= table.next_column {
                let highest = self.columns.entry(table.id).or_default();
                *highest = id.max(*highest);
            } else if let Some(column) = table.column(id) {
                self.see_labels(column.ty, cell)?;
            }
            for (_, sequence) in filled.iter().filter(|(column, _)| *column == id) {
                if let Some((usage, value)) = self.sequences.get_mut(sequence).zip(number().ok()) {
                    usage.see(value);
                }
            }
            Ok(())
        });
    }

    fn see_labels(&mut self, ty: Type, cell: Cell<'_>) -> Result<()> {
        let Scalar::Enum(id) = ty.scalar else { return Ok(()) };
        // A label is stored as the float that gives its place in the order.
        let stored = cell.decode(Type { scalar: Scalar::Float8, ..ty }, &NoNames)?;
        let values = if let Value::Array(array) = &stored {
            &array.elements[..]
        } else {
            std::slice::from_ref(&stored)
        };
        let known = &self.catalog.enumeration(id)?.labels;
        for value in values {
            if let Value::Float(order) = value
                && order.is_finite()
                && known.binary_search_by(|label| label.order.total_cmp(order)).is_err()
            {
                let unknown = self.labels.entry(id).or_default();
                unknown.extend((unknown.len() < MAX_LABELS).then(|| order.to_bits()));
            }
        }
        Ok(())
    }

    async fn page(&self, span: Span, reverse: bool, limit: usize) -> Result<Page> {
        let (store, mut tries) = (self.database.store(), 1);
        loop {
            match store.scan(span.clone(), reverse, limit, self.at).await {
                // An election must not undo the work of many minutes.
                Err(error) if tries < PAGE_TRIES && !error.state.is_conflict() => store.sleep(PAUSE).await,
                result => return Ok(result?.0),
            }
            tries += 1;
        }
    }

    /// Returns the first key of a span with its value, or the last.
    async fn first(&self, span: Span, reverse: bool) -> Result<Option<(Bytes, Bytes)>> {
        let mut rest = Some(span).filter(|span| span.start < span.end);
        while let Some(span) = rest {
            let mut page = self.page(span, reverse, 1).await?;
            if let Some(row) = page.rows.pop() {
                return Ok(Some(row));
            }
            rest = page.rest;
        }
        Ok(None)
    }
}

/// Returns the ids with which the rest of a key begins: at most three.
fn ids_in(bytes: &[u8]) -> Vec<Oid> {
    bytes.as_chunks().0.iter().take(3).copied().map(Oid::from_be_bytes).collect()
}

/// Returns the sequences that an integer column owns or has in its default, except for those that cycle.
fn sequences_of<'c>(catalog: &'c Catalog, table: Oid, column: &Column) -> Vec<&'c Sequence> {
    let mut ids = match &column.default {
        _ if Sequence::bounds(column.ty).is_none() => return Vec::new(),
        Some(ColumnDefault::Sequence(id) | ColumnDefault::Identity(_, id)) => vec![*id],
        Some(ColumnDefault::Expression(text)) => catalog.mentioned(text),
        None => Vec::new(),
    };
    ids.extend(catalog.sequences_of(table).filter(|it| it.owner == Some((table, column.id))).map(|it| it.id));
    ids.into_iter()
        .filter_map(|id| catalog.sequence(id).ok())
        .filter(|it| !it.cycle)
        .map(|it| &**it)
        .collect()
}
