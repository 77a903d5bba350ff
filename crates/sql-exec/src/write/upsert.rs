//! `INSERT … ON CONFLICT`.

use bytes::Bytes;
use sql_catalog::{Index, Table, keys};
use sql_ir::OnConflict;
use sql_types::{Error, Result, Value, error};

use super::changer::{Change, Changer, Row};
use super::{assign, is_changed_by_statement, set_all};
use crate::context::Context;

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
    changer.read_values(keys.iter().map(|(_, key)| Bytes::clone(key)).collect(), cx).await?;
    let mut row_keys = Vec::new();
    for (index, key) in keys {
        if on_conflict.indexes.contains(&index.id)
            && let Some(value) = changer.get(key, cx).await?
        {
            row_keys.push(row_key(&table, index, key, &value, cx)?);
        }
    }
    changer.read_values(row_keys, cx).await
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
    let mut conflict = None;
    for (index, key) in Vec::from_iter(new.unique_keys(&table)) {
        if on_conflict.indexes.contains(&index.id)
            && let Some(value) = changer.get(key, cx).await?
        {
            conflict = Some((index.clone(), key.clone(), value));
            break;
        }
    }
    let Some((index, key, value)) = conflict else {
        return changer.apply_checked(Change { old: None, new: Some(new) }, cx).await;
    };
    let Some(action) = &on_conflict.update else { return Ok(None) };

    let key = row_key(&table, &index, &key, &value, cx)?;
    if is_changed_by_statement(&key, cx)? {
        return Err(error!(CARDINALITY_VIOLATION, "ON CONFLICT DO UPDATE command cannot affect row a second time")
            .with_hint(
                "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.",
            ));
    }
    let stored =
        changer.get(&key, cx).await?.ok_or_else(|| Error::corrupt(format!("index \"{}\"", index.name)))?;
    let existing = Row::decode(&table, &stored, cx.environment.context().names)?;
    set_all(&action.existing, &existing, cx);
    set_all(&action.excluded, &new.values, cx);
    if let Some(condition) = &action.condition
        && !cx.test(condition).await?
    {
        return Ok(None);
    }
    let updated = assign(&table, existing.clone(), &action.assignments, cx).await?;
    // These expressions may have run a `WITH` query that changes the row.
    if is_changed_by_statement(&key, cx)? {
        return Ok(None);
    }
    changer
        .apply(Change { old: Some(Row::new(&table, existing)), new: Some(Row::new(&table, updated)) }, cx)
        .await
}

/// Returns the key of the row that an entry of any index belongs to.
fn row_key(table: &Table, index: &Index, key: &Bytes, value: &[u8], cx: &Context<'_>) -> Result<Bytes> {
    if index.id == table.primary.id {
        return Ok(key.clone());
    }
    keys::row_key(table, index, key, value, cx.environment.context().names)
}
