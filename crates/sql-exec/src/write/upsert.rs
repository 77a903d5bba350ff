//! `INSERT … ON CONFLICT`.

use bytes::Bytes;
use sql_catalog::{Index, Table, keys};
use sql_ir::OnConflict;
use sql_txn::{Isolation, Mark, Takes};
use sql_types::{Error, Result, Value, error};

use super::changer::{Change, Changer, Row};
use super::{assign, is_changed_by_statement, set_all};
use crate::context::Context;
use crate::mutant::{Mutant, planted};

/// Begins a batch of `DO UPDATE`: reads its unique keys at once, and then the rows that have them.
pub(super) async fn read_ahead(
    changer: &mut Changer,
    on_conflict: &OnConflict,
    batch: &[Change],
    cx: &mut Context<'_>,
) -> Result<()> {
    let table = changer.table.clone();
    let rows = batch.iter().filter_map(|change| change.new.as_ref());
    let keys = Vec::from_iter(rows.flat_map(|row| row.unique_keys(&table)));
    changer.forget();
    if cx.transaction.locks_rows() {
        let arbiters =
            Vec::from_iter(keys.iter().copied().filter(|(index, _)| on_conflict.indexes.contains(&index.id)));
        Box::pin(lock_in_order(changer, &arbiters, cx)).await?;
    }
    changer.read_values(keys.iter().map(|(_, key)| Bytes::clone(key)).collect(), Takes::Absent, cx).await?;
    let mut row_keys = Vec::new();
    for (index, key) in keys {
        if on_conflict.indexes.contains(&index.id)
            && let Some(value) = changer.get(key, Takes::Absent, cx).await?
        {
            row_keys.push(row_key(&table, index, key, &value, cx)?);
        }
    }
    changer.read_values(row_keys, takes_rows(), cx).await
}

/// Locks, for each of some unique keys in turn, the row that has it, or else the key itself. Clients sort their rows to avoid
/// deadlocks, and so the locks have to follow that order.
async fn lock_in_order(
    changer: &mut Changer,
    arbiters: &[(&Index, &Bytes)],
    cx: &mut Context<'_>,
) -> Result<()> {
    let table = changer.table.clone();
    let is_entry = |index: &Index| index.id != table.primary.id;
    if matches!(arbiters, [(index, _)] if is_entry(index)) {
        return Ok(());
    }
    let entries = arbiters.iter().filter(|(index, _)| is_entry(index)).map(|(_, key)| Bytes::clone(key));
    let (mut values, mut keys) =
        (cx.transaction.get_many(entries.collect(), Mark::LATEST).await?.into_iter(), Vec::new());
    for &(index, key) in arbiters {
        let value = is_entry(index).then(|| values.next()).flatten().flatten();
        keys.push(value.map_or_else(|| Ok(key.clone()), |value| row_key(&table, index, key, &value, cx))?);
    }
    changer.read_values(keys, takes_rows(), cx).await
}

fn takes_rows() -> Takes {
    if planted(Mutant::UpsertLocksNoRow) { Takes::Absent } else { Takes::All }
}

/// Inserts a row, or handles its conflict. Returns the row that was written, if any.
pub(super) async fn run(
    changer: &mut Changer,
    on_conflict: &OnConflict,
    new: Row,
    cx: &mut Context<'_>,
) -> Result<Option<Vec<Value>>> {
    changer.check(&new.values, cx).await?;
    let table = changer.table.clone();
    let Some((key, existing)) = find_conflict(changer, on_conflict, &new, cx).await? else {
        return changer.apply_checked(Change { old: None, new: Some(new) }, cx).await;
    };
    let Some((action, existing)) = on_conflict.update.as_ref().zip(existing) else { return Ok(None) };
    if is_changed_by_statement(&key, cx)? {
        return Err(error!(CARDINALITY_VIOLATION, "ON CONFLICT DO UPDATE command cannot affect row a second time")
            .with_hint(
                "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
            ));
    }
    set_all(&action.existing, &existing.values, cx);
    set_all(&action.excluded, &new.values, cx);
    if let Some(condition) = &action.condition
        && !cx.test(condition).await?
    {
        return Ok(None);
    }
    let updated = assign(&table, existing.values.clone(), &action.assignments, cx).await?;
    // These expressions may have run a `WITH` query that changes the row.
    if is_changed_by_statement(&key, cx)? {
        return Ok(None);
    }
    let change = Change { old: Some(existing), new: Some(Row::new(&table, updated)) };
    changer.lock_lost_keys(std::slice::from_ref(&change), cx).await?;
    changer.apply(change, cx).await
}

/// Returns a key of a row that is in the way of a new one. For `DO UPDATE`, that is its primary key, and the row follows.
async fn find_conflict(
    changer: &mut Changer,
    on_conflict: &OnConflict,
    new: &Row,
    cx: &mut Context<'_>,
) -> Result<Option<(Bytes, Option<Row>)>> {
    let table = changer.table.clone();
    let arbiters =
        Vec::from_iter(new.unique_keys(&table).filter(|(index, _)| on_conflict.indexes.contains(&index.id)));
    let (mut at, mut last) = (0, None);
    while let Some(&(index, entry)) = arbiters.get(at) {
        let Some(value) = changer.get(entry, Takes::Absent, cx).await? else {
            at += 1;
            continue;
        };
        if on_conflict.update.is_none() {
            let is_repeatable = cx.transaction.isolation() == Isolation::RepeatableRead;
            if is_repeatable
                && cx
                    .transaction
                    .get_to_set(vec![entry.clone()], Takes::Absent)
                    .await?
                    .iter()
                    .any(|(_, is_later)| *is_later)
            {
                return Err(cx.transaction.final_conflict());
            }
            return Ok(Some((entry.clone(), None)));
        }
        let key = row_key(&table, index, entry, &value, cx)?;
        let stored = changer.get(&key, takes_rows(), cx).await?;
        let existing =
            stored.map(|stored| Row::decode(&table, &stored, cx.environment.context().names)).transpose()?;
        let existing = existing.map(|values| Row::new(&table, values));
        if let Some(existing) = existing.filter(|row| row.unique_keys(&table).any(|(_, key)| key == entry)) {
            return Ok(Some((key, Some(existing))));
        }
        // The row has lost the key before it was locked. By now it cannot get that back.
        if !cx.transaction.locks_rows() || last.replace((at, key.clone())) == Some((at, key)) {
            return Err(Error::corrupt(format!("index \"{}\"", index.name)));
        }
        changer.forget();
    }
    Ok(None)
}

/// Returns the key of the row that an entry of any index belongs to.
fn row_key(table: &Table, index: &Index, key: &Bytes, value: &[u8], cx: &Context<'_>) -> Result<Bytes> {
    if index.id == table.primary.id {
        return Ok(key.clone());
    }
    keys::row_key(table, index, key, value, cx.environment.context().names)
}
