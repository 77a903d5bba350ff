//! Fills a new database with the objects and the rows of another, as they are in the snapshot.
//!
//! The commit does not test these rows, so the sessions of the template may go on writing.

use sql_catalog::{Object, PUBLIC, Table, keys};
use sql_txn::{Span, Transaction};
use sql_types::{Oid, Result, Scalar};

use crate::change::SchemaChange;
use crate::mutant::{Mutant, planted};
use crate::rows::PAGE;
use crate::syntax::refuse;

/// Copies a database into the one that the statement has entered.
pub(crate) async fn copy(change: &mut SchemaChange<'_>, source: Oid) -> Result<()> {
    let template = change.draft().template(source);
    let first = if template.id_count() > 0 { change.new_ids(template.id_count()).await? } else { 0 };
    // The template may have dropped it.
    change.draft_mut().remove(PUBLIC);
    template.copies(first).for_each(|(_, copy)| change.draft_mut().put(copy));
    change.flush()?;
    // Any rows that it reads must fit these descriptors.
    change.transaction().confirm().await?;
    for (original, copy) in template.copies(first) {
        match (original, &copy) {
            (Object::Table(original), Object::Table(copy)) => {
                refuse(&[(
                    stores_ids(original),
                    "copying a table with a column of type regclass, regtype or regnamespace",
                )])?;
                for (from, to) in original.storages().zip(copy.storages()) {
                    let from = Span::prefix(keys::storage_prefix(original.id, from));
                    copy_keys(from, &keys::storage_prefix(copy.id, to), change.transaction()).await?;
                }
            }
            (Object::Sequence(original), Object::Sequence(copy)) => {
                let from = Span::key(keys::sequence(original.storage));
                copy_keys(from, &keys::sequence(copy.storage), change.transaction()).await?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns whether its rows may have the ids of objects, which mean nothing in the copy.
fn stores_ids(table: &Table) -> bool {
    table
        .columns
        .iter()
        .any(|column| matches!(column.ty.scalar, Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace))
}

/// Puts the keys of a span again, with a `prefix` in place of as many of their first bytes.
async fn copy_keys(span: Span, prefix: &[u8], transaction: &mut Transaction) -> Result<()> {
    let mut rest = Some(span);
    while let Some(span) = rest {
        let at = if planted(Mutant::TemplateIsReadInPresent) {
            Some(transaction.database().now().await?)
        } else {
            None
        };
        let page = transaction.peek(span, false, PAGE, at).await?;
        for (key, value) in page.rows {
            transaction.put([prefix, &key[prefix.len()..]].concat().into(), value)?;
        }
        rest = page.rest;
    }
    Ok(())
}
