//! What happens to temporary objects at the end of a transaction or of a session.

use sql_catalog::{Object, OnCommit, keys};
use sql_txn::{Mark, Span, Transaction};
use sql_types::{Oid, Result};

use crate::dependency::{Closure, Item};
use crate::draft::Draft;
use crate::rows::PAGE;

/// Drops a temporary schema with all that is in it, if it still exists.
pub fn drop_temporary_schema(schema: Oid, transaction: &mut Transaction) -> Result<()> {
    drop_with_dependents(&[Item::Object(schema)], transaction)
}

/// Drops some of what is in a temporary schema that version 0.2.0 has stored, and the schema with the last of it. One
/// commit may be too small for all.
pub fn shrink_temporary_schema(schema: Oid, transaction: &mut Transaction) -> Result<()> {
    let catalog = transaction.catalog();
    let objects = catalog.relations_in(schema).map(|(_, id)| id).filter(|id| catalog.object(*id).is_some());
    // An object takes two changes, and so does each sequence that goes with a table.
    let at_once = transaction.database().limits().operations / 32 + 1;
    let mut targets = Vec::from_iter(objects.take(at_once + 1).map(Item::Object));
    if targets.len() <= at_once {
        targets.push(Item::Object(schema));
    }
    drop_with_dependents(&targets, transaction)
}

/// Drops or empties the temporary tables as their `ON COMMIT` says. Call it right before each commit of a session.
pub async fn before_commit(transaction: &mut Transaction) -> Result<()> {
    let (catalog, mut dropped) = (transaction.catalog().clone(), Vec::new());
    let tables = Vec::from_iter(catalog.temporary_objects().filter_map(|object| match object {
        Object::Table(table) => Some(table),
        _ => None,
    }));
    // No job of the session is running, so a build is left from one that has failed, and that no gateway can drop.
    let mut draft = Draft::new(&catalog);
    tables.iter().try_for_each(|table| draft.cancel_builds(table.id, |_| true))?;
    draft.flush(transaction)?;
    for table in tables {
        match table.on_commit {
            OnCommit::PreserveRows => {}
            OnCommit::Drop => dropped.push(Item::Object(table.id)),
            // Unlike `TRUNCATE`, this takes no new ids.
            OnCommit::DeleteRows => {
                delete_all(Span::prefix(keys::table_prefix(table.id)), transaction).await?
            }
        }
    }
    if dropped.is_empty() { Ok(()) } else { drop_with_dependents(&dropped, transaction) }
}

fn drop_with_dependents(targets: &[Item], transaction: &mut Transaction) -> Result<()> {
    let mut draft = Draft::new(transaction.catalog());
    Closure::of(&draft, targets).remove(&mut draft)?;
    draft.flush(transaction)
}

async fn delete_all(span: Span, transaction: &mut Transaction) -> Result<()> {
    let mut rest = Some(span);
    while let Some(span) = rest {
        let page = transaction.scan(span, false, PAGE, Mark::LATEST).await?;
        page.rows.into_iter().try_for_each(|(key, _)| transaction.delete(key))?;
        rest = page.rest;
    }
    Ok(())
}
