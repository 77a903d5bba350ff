//! Keeps up what is being built for a table. That does not exist yet, so it must not fail a writer.

use sql_catalog::{Build, ColumnId, Shadow, Table, Target, keys};
use sql_txn::Takes;
use sql_types::{Result, Value};

use super::{maintain_view, project, rules_of, set_all};
use crate::context::Context;
use crate::mutant::{Mutant, planted};

/// Applies the change from one whole row to another, and tells the build if that violates its target.
pub(super) async fn maintain(
    table: &Table,
    build: &Build,
    shadow: Option<&Shadow>,
    rows: [Option<&[Value]>; 2],
    cx: &mut Context<'_>,
) -> Result<()> {
    let (rules, new) = (rules_of(table, cx.plan)?, rows[1]);
    let has_null = |column: ColumnId| new.is_some_and(|row| project(table, row, &[column])[0].is_null());
    let fits = match &build.target {
        Target::PrimaryKey(index) => Ok(!index.columns.iter().any(|part| has_null(part.column))),
        Target::NotNull(column) => Ok(!has_null(*column)),
        Target::Check(_) => match (new, rules.pending_checks.iter().find(|(id, _)| *id == build.id())) {
            (Some(row), Some((_, check))) if !planted(Mutant::WriterIgnoresPendingCheck) => {
                set_all(&rules.row, row, cx);
                cx.eval(check).await.map(|result| !matches!(result, Value::Bool(false)))
            }
            (_, check) => Ok(check.is_some()),
        },
        Target::View(_) => match rules.views.iter().find(|view| view.storage == build.id()) {
            Some(view) => maintain_view(view, rows, cx.transaction, cx.environment).map(|()| true),
            None => Ok(false),
        },
        // A foreign key is checked at the commit.
        Target::Index(_) | Target::ForeignKey(..) => Ok(true),
    };
    let fits = match shadow {
        Some(shadow) => replace_entries(shadow, rows, cx).await.and_then(|is_own| Ok(is_own && fits?)),
        None => fits,
    };
    match fits {
        Ok(true) => Ok(()),
        Err(error) if error.state.is_transient() => Err(error),
        _ => cx.transaction.put(keys::violation(table.id, build.id()), Default::default()),
    }
}

/// Replaces the entries of a row in indexes that may lack the old ones. Returns false if a key belongs to another row.
async fn replace_entries(shadow: &Shadow, rows: [Option<&[Value]>; 2], cx: &mut Context<'_>) -> Result<bool> {
    let [old, new] = rows.map(|row| row.map(|row| shadow.entries(row)).unwrap_or_default());
    if old == new {
        return Ok(true);
    }
    let mut is_own = true;
    let removed = old.first().filter(|_| !planted(Mutant::DeleteRemovesEntryOfOtherRow));
    for (key, _) in removed.into_iter().chain(new.first()).filter(|(_, value)| !value.is_empty()) {
        let holder = cx
            .transaction
            .get_to_set(vec![key.clone()], Takes::All)
            .await?
            .pop()
            .and_then(|(value, _)| value);
        is_own &=
            holder.is_none_or(|holder| old.first().is_some_and(|(_, own)| shadow.is_same_row(own, &holder)));
    }
    old.into_iter().try_for_each(|(key, _)| cx.transaction.delete(key))?;
    new.into_iter().try_for_each(|(key, value)| cx.transaction.put(key, value)).map(|()| is_own)
}
