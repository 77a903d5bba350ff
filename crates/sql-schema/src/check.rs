//! `kv_check`, which compares indexes, materialized views and counters with their tables.
//!
//! It adds up a hash of what each row should have stored, and subtracts one of what is there. So it reads every key once,
//! and needs no memory.

use std::hash::{DefaultHasher, Hash, Hasher};

use sql_catalog::{Object, Privileges, Table, keys, slots};
use sql_exec::Runtime;
use sql_txn::{Findings, Mark, Span};
use sql_types::{Notice, Numeric, Oid, Result, Severity, SqlState, Value, error};

use crate::change::SchemaChange;
use crate::rows::{PAGE, Scan};
use crate::{Request, lookup, owner};

/// Checks some tables, or all that the role may read. Returns the name of each index and view, and the number of rows that
/// it covers.
pub async fn check_tables(
    mut tables: Vec<Oid>,
    runtime: &mut Runtime<'_>,
    warnings: &mut Vec<Notice>,
) -> Result<Vec<(String, i64)>> {
    let (mut notices, is_all) = (Vec::new(), tables.is_empty());
    let change = &mut SchemaChange::new(Request::default(), runtime, &mut notices);
    if is_all {
        let is_readable = |id: &Oid| readable(change, *id).is_ok();
        tables = change.draft().objects().map(Object::id).filter(is_readable).collect();
    }
    tables.iter().try_for_each(|id| readable(change, *id))?;
    let Findings { damage, sequences } = change.transaction().audit(&tables, is_all).await?;
    warnings.extend(sequences.into_iter().map(|message| Notice {
        hint: Some("Move it forward with setval.".to_owned()),
        ..Notice::new(Severity::Warning, SqlState::WARNING, message)
    }));
    if !damage.is_empty() {
        return Err(error!(DATA_CORRUPTED, "{}", damage.join("; ")).with_hint(
            "A forced recovery can leave this behind. CALL kv_repair() moves the counters forward, and deletes the keys \
             that belong to no table or index. Take a backup first if you may need them.",
        ));
    }
    let mut tallies = Vec::new();
    for id in tables {
        tallies.extend(check_table(change, &*change.table(id)?).await?);
    }
    let wrong = Vec::from_iter(
        tallies.iter().filter(|it| !it.balance.is_zero()).map(|it| format!("\"{}\"", it.name)),
    );
    if !wrong.is_empty() {
        return Err(error!(INDEX_CORRUPTED, "these differ from their tables: {}", wrong.join(", "))
            .with_hint(
                "Drop them, and create them again. Find out who else has written the keys of kv-sql.",
            ));
    }
    Ok(tallies.into_iter().map(|tally| (tally.name, tally.rows)).collect())
}

/// The comparison of one index or view.
struct Tally {
    name: String,
    is_grouped: bool,
    rows: i64,
    balance: Numeric,
}

impl Tally {
    fn new(name: &str, is_grouped: bool) -> Self {
        Self { name: name.to_owned(), is_grouped, rows: 0, balance: 0.into() }
    }

    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        self.rows += 1;
        self.balance = self.balance.add(&self.weight(key, value)?)?;
        Ok(())
    }

    fn subtract(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let key = key.split_last().filter(|_| self.is_grouped).map_or(key, |(_, group)| group);
        self.balance = self.balance.sub(&self.weight(key, value)?)?;
        Ok(())
    }

    /// The weight of a group is linear in its counters, so it does not matter how they are divided.
    fn weight(&self, key: &[u8], value: &[u8]) -> Result<Numeric> {
        if !self.is_grouped {
            return Ok(hash((key, value)));
        }
        slots::decode(value)?.into_iter().try_fold(Numeric::from(0), |sum, (id, value)| match value {
            Value::Numeric(counter) => sum.add(&counter.mul(&hash((key, id)))?),
            _ => Ok(sum),
        })
    }
}

fn hash(value: impl Hash) -> Numeric {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish().cast_signed().into()
}

fn readable(change: &SchemaChange<'_>, id: Oid) -> Result<()> {
    let table =
        change.draft().table(id).map_err(|_| error!(WRONG_OBJECT_TYPE, "kv_check takes only tables"))?;
    lookup::check_own(change, table.schema)?;
    owner::require(change, table.schema, Privileges::USAGE)?;
    owner::require(change, id, Privileges::SELECT)
}

async fn check_table(change: &mut SchemaChange<'_>, table: &Table) -> Result<Vec<Tally>> {
    let (scope, mut scan) = (change.scope(), Scan::new(change, table));
    let views = sql_bind::views_of(table, &scope)?;
    let mut tallies = Vec::from_iter(table.indexes.iter().map(|index| Tally::new(&index.name, false)));
    for (stored, rules) in table.views.iter().zip(&views) {
        tallies.push(Tally::new(&change.draft().view(stored.view)?.name, rules.is_grouped));
    }
    while let Some(row) = scan.next(change.transaction()).await?.filter(|_| !tallies.is_empty()) {
        let entries = table.indexes.iter().map(|index| Ok(Some(keys::entry(table, index, &row))));
        for (entry, tally) in
            entries.chain(views.iter().map(|view| view.entry(&row, &scope))).zip(&mut tallies)
        {
            entry?.iter().try_for_each(|(key, value)| tally.add(key, value))?;
        }
    }
    for (storage, tally) in table.storages().skip(1).zip(&mut tallies) {
        let mut rest = Some(Span::prefix(keys::storage_prefix(table.id, storage)));
        while let Some(span) = rest {
            let page = change.transaction().scan(span, false, PAGE, Mark::LATEST).await?;
            page.rows.iter().try_for_each(|(key, value)| tally.subtract(key, value))?;
            rest = page.rest;
        }
    }
    Ok(tallies)
}
