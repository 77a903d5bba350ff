//! `COPY`, which runs as an `INSERT` or a `SELECT`.

use std::sync::Arc;

use pg_query::protobuf::{CopyStmt, RangeVar};
use sql_catalog::Kind;
use sql_functions::Environment;
use sql_system::Found;
use sql_types::text::quote_identifier;
use sql_types::{Error, Oid, Result, Type, bail};
use sql_wire::Response;

use super::copy_options::layout;
use super::{Outcome, child, constant_text};
use crate::Session;
use crate::copy::{Format, Reader, Writer};
use crate::portal::Tag;
use crate::session::CopyIn;
use crate::statement::{Planned, Tree};

/// The table that a statement names.
struct Target {
    /// Its name with that of its schema, as SQL.
    name: String,
    id: Oid,
    columns: Vec<(String, Type)>,
}

impl Target {
    fn list(&self) -> String {
        Vec::from_iter(self.columns.iter().map(|(name, _)| quote_identifier(name))).join(", ")
    }
}

impl Session {
    pub(super) async fn copy(&mut self, statement: &CopyStmt) -> Result<Outcome> {
        if statement.is_program || !statement.filename.is_empty() {
            return Err(Error::unsupported("COPY with a file or a program on the server")
                .with_hint("Use STDIN or STDOUT, as psql's \\copy does."));
        }
        if statement.where_clause.is_some() {
            return Err(Error::unsupported("COPY with WHERE"));
        }
        self.lift_default_timeout();
        let planned = match &statement.relation {
            Some(relation) if statement.is_from => return self.copy_from(statement, relation).await,
            Some(relation) => {
                let target = self.target(statement, relation)?;
                self.plan_text(&format!("SELECT {} FROM {}", target.list(), target.name), &[])?
            }
            None => self.plan(child(&statement.query)?.into(), None)?,
        };
        self.copy_to(statement, &planned).await
    }

    fn target(&mut self, statement: &CopyStmt, relation: &RangeVar) -> Result<Target> {
        let scope = self.scope()?;
        let (name, catalog) = (sql_bind::relation_name(relation, &scope)?, scope.catalog());
        let (schema, id, all) = match scope.find_relation(&name)? {
            Some(Found::User(Kind::Table, id)) => {
                let table = catalog.table(id)?;
                (
                    table.schema,
                    id,
                    Vec::from_iter(table.columns.iter().map(|column| (&*column.name, column.ty))),
                )
            }
            Some(Found::System(table)) => (table.schema, table.id, table.columns.to_vec()),
            Some(Found::User(Kind::MaterializedView, _)) if !statement.is_from => {
                return Err(
                    Error::unsupported("COPY of a materialized view").with_hint("Use COPY (SELECT ...) TO.")
                );
            }
            Some(Found::User(..)) => {
                bail!(WRONG_OBJECT_TYPE, "cannot copy \"{}\", which is not a table", name.name)
            }
            None => bail!(UNDEFINED_TABLE, "relation \"{}\" does not exist", name.name),
        };
        let mut columns = Vec::new();
        for node in &statement.attlist {
            let named = constant_text(node)?;
            match all.iter().find(|(known, _)| *known == named) {
                Some(column) if columns.contains(column) => {
                    bail!(DUPLICATE_COLUMN, "column \"{named}\" specified more than once")
                }
                Some(column) => columns.push(*column),
                None => {
                    bail!(UNDEFINED_COLUMN, "column \"{named}\" of relation \"{}\" does not exist", name.name)
                }
            }
        }
        let columns = if columns.is_empty() { all } else { columns };
        Ok(Target {
            id,
            name: [&catalog.schema(schema)?.name, &name.name].map(|part| quote_identifier(part)).join("."),
            columns: columns.into_iter().map(|(name, ty)| (name.to_owned(), ty)).collect(),
        })
    }

    /// Plans a statement that the client has not written, so that positions in it would mean nothing.
    pub(crate) fn plan_text(&mut self, text: &str, parameters: &[Type]) -> Result<Arc<Planned>> {
        let (trees, _memory) = Tree::parse(text, &self.identity.budget)?;
        let tree = trees.first().ok_or_else(|| Error::internal("COPY has no statement"))?;
        self.plan(tree.syntax(), Some(parameters)).map_err(|error| Error::new(error.state, &error.message))
    }

    async fn copy_from(&mut self, statement: &CopyStmt, relation: &RangeVar) -> Result<Outcome> {
        let target = self.target(statement, relation)?;
        let types = Vec::from_iter(target.columns.iter().map(|(_, ty)| ty.base()));
        let values = match Vec::from_iter((1..=types.len()).map(|number| format!("${number}"))).join(", ") {
            none if none.is_empty() => "DEFAULT VALUES".to_owned(),
            parameters => format!("({}) OVERRIDING SYSTEM VALUE VALUES ({parameters})", target.list()),
        };
        let text = format!("INSERT INTO {} {values}", target.name);
        let planned = self.plan_text(&text, &types)?;
        let scope = self.scope()?;
        let execution = self.new_execution(&planned, Vec::new(), &scope)?;
        let layout = layout(statement, target.columns)?;
        self.confirm().await?;
        self.output.push(Response::CopyIn {
            is_binary: layout.format == Format::Binary,
            columns: layout.columns.len(),
        });
        Ok(Outcome::Receives(Box::new(CopyIn {
            execution,
            text,
            table: target.id,
            reader: Reader::new(relation.relname.clone(), layout),
            types,
        })))
    }

    async fn copy_to(&mut self, statement: &CopyStmt, planned: &Planned) -> Result<Outcome> {
        let Some(columns) = &planned.result else {
            bail!(FEATURE_NOT_SUPPORTED, "COPY query must have a RETURNING clause");
        };
        let scope = self.scope()?;
        let mut execution = self.new_execution(planned, Vec::new(), &scope)?;
        let layout =
            layout(statement, columns.iter().map(|column| (column.name.clone(), column.ty)).collect())?;
        let (mut writer, mut rows) = (Writer::begin(layout, &mut self.output)?, 0);
        loop {
            let (mut runtime, output) = self.runtime(&scope)?;
            let Some(row) = execution.next(&mut runtime).await? else { break };
            writer.row(row, scope.context(), output)?;
            rows += 1;
            self.after_row(rows).await?;
        }
        self.leave(scope);
        writer.end(&mut self.output)?;
        Ok(Outcome::Done(Tag::Counted("COPY", rows)))
    }
}
