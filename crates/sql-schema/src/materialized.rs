//! `CREATE MATERIALIZED VIEW`, and `REFRESH`, which has nothing to do.

use std::sync::Arc;

use pg_query::protobuf::{CreateTableAsStmt, RefreshMatViewStmt};
use sql_catalog::{Kind, Materialized, Object, Target, View};
use sql_types::{Error, Result, error};

use crate::change::SchemaChange;
use crate::rows::Scan;
use crate::syntax::{check_storage, refuse, required, set_options};
use crate::{build, lookup, owner, rows, view};

/// `WITH NO DATA` fills it all the same.
pub(crate) async fn create_materialized_view(
    change: &mut SchemaChange<'_>,
    statement: &CreateTableAsStmt,
) -> Result<()> {
    let into = required(&statement.into)?;
    let relation = required(&into.rel)?;
    check_storage(&into.table_space_name, &into.access_method, "heap")?;
    set_options(Vec::new(), &into.options)?;
    let view = view::define_view(change, required(&statement.query)?, &into.col_names)?;
    let (schema, name) = (lookup::schema_for(change, relation).await?, relation.relname.clone());
    if !lookup::is_free(change, schema, &name, statement.if_not_exists)? {
        return Ok(());
    }
    let table = match &view.sources[..] {
        [source] => change.table(source.id).ok(),
        _ => None,
    };
    let table = table.ok_or_else(|| Error::unsupported("a materialized view of anything but one table"))?;
    refuse(&[
        (
            lookup::is_temporary(change, schema) || lookup::is_temporary(change, table.schema),
            "a temporary materialized view",
        ),
        (relation.relpersistence == "u", "an unlogged materialized view"),
    ])?;
    // Like an index, it slows the writers of the table down, and may fail them.
    owner::require_owner(change, table.id)?;
    change.check_settled(table.id, "CREATE MATERIALIZED VIEW")?;
    let id = change.new_ids(1).await?;
    let view = Arc::new(View { id, schema, name, table: Some(table.id), ..view });
    let rules = sql_bind::view_rules(&view, id, &change.scope())?;
    let built = build::take_build(change, &table, Target::View(view.clone())).await?;
    if built.is_none() {
        rows::fill_view(change, &rules, Scan::new(change, &table)).await?;
    }
    change.draft_mut().put(Object::View(view));
    change.draft_mut().edit_table(table.id, |table| {
        table.views.push(Materialized { view: id, storage: built.unwrap_or(id) })
    })
}

pub(crate) fn refresh(change: &SchemaChange<'_>, statement: &RefreshMatViewStmt) -> Result<()> {
    refuse(&[(statement.skip_data, "emptying a materialized view")])?;
    let relation = required(&statement.relation)?;
    match lookup::owned_relation(change, relation)? {
        (Kind::MaterializedView, _) => Ok(()),
        _ => Err(error!(FEATURE_NOT_SUPPORTED, "\"{}\" is not a materialized view", relation.relname)),
    }
}
