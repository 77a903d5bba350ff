//! `CREATE MATERIALIZED VIEW`, and `REFRESH`, which has nothing to do.

use std::sync::Arc;

use pg_query::protobuf::{CreateTableAsStmt, RefreshMatViewStmt};
use sql_catalog::{Kind, Materialized, Object, Target, View};
use sql_types::{Error, Result, error};

use crate::change::Change;
use crate::rows::Scan;
use crate::syntax::{check_storage, refuse, required, set_options};

impl Change<'_> {
    /// `WITH NO DATA` fills it all the same.
    pub async fn create_materialized_view(&mut self, statement: &CreateTableAsStmt) -> Result<()> {
        let into = required(&statement.into)?;
        let relation = required(&into.rel)?;
        check_storage(&into.table_space_name, &into.access_method, "heap")?;
        set_options(Vec::new(), &into.options)?;
        let view = self.define_view(required(&statement.query)?, &into.col_names)?;
        let (schema, name) = (self.schema_for(relation).await?, relation.relname.clone());
        if !self.is_free(schema, &name, statement.if_not_exists)? {
            return Ok(());
        }
        let table = match &view.sources[..] {
            [source] => self.table(source.id).ok(),
            _ => None,
        };
        let table =
            table.ok_or_else(|| Error::unsupported("a materialized view of anything but one table"))?;
        refuse(&[
            (self.is_temporary(schema) || self.is_temporary(table.schema), "a temporary materialized view"),
            (relation.relpersistence == "u", "an unlogged materialized view"),
        ])?;
        // Like an index, it slows the writers of the table down, and may fail them.
        self.require_owner(table.id)?;
        self.check_settled(table.id, "CREATE MATERIALIZED VIEW")?;
        let id = self.new_ids(1).await?;
        let view = Arc::new(View { id, schema, name, table: Some(table.id), ..view });
        let rules = sql_bind::view_rules(&view, id, &self.scope())?;
        let built = self.take_build(&table, Target::View(view.clone())).await?;
        if built.is_none() {
            self.fill_view(&rules, Scan::new(self, &table)).await?;
        }
        self.draft.put(Object::View(view));
        self.draft.edit_table(table.id, |table| {
            table.views.push(Materialized { view: id, storage: built.unwrap_or(id) })
        })
    }

    pub fn refresh(&self, statement: &RefreshMatViewStmt) -> Result<()> {
        refuse(&[(statement.skip_data, "emptying a materialized view")])?;
        let relation = required(&statement.relation)?;
        match self.relation(relation)? {
            (Kind::MaterializedView, _) => Ok(()),
            _ => Err(error!(FEATURE_NOT_SUPPORTED, "\"{}\" is not a materialized view", relation.relname)),
        }
    }
}
