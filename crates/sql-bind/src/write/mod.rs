//! `INSERT`, `UPDATE` and `DELETE`.

mod assign;
mod conflict;
mod insert;
mod returning;

use std::sync::Arc;

use pg_query::protobuf::{DeleteStmt, Node, RangeVar, UpdateStmt};
use sql_catalog::{Kind, Privileges, RowMode, Table};
use sql_ir::{Locking, Relation, Var, Write, WriteKind};
use sql_system::Found;
use sql_types::{Error, Oid, Result};

use self::returning::Versions;
use crate::binder::{Binder, Change};
use crate::expr::Clause;
use crate::names::relation_name;
use crate::query::{Target, filter, one_row, scan};
use crate::scope::{Access, Item};
use crate::tree::required;

/// A write, and the list after its `RETURNING`.
type BoundWrite = (Relation, Option<Vec<Target>>);

/// The table that a statement changes.
#[derive(Clone, Copy)]
struct Destination<'a> {
    table: &'a Arc<Table>,
    name: &'a RangeVar,
}

impl Destination<'_> {
    fn write(self, input: Relation, kind: WriteKind, result: Vec<Var>) -> Relation {
        Relation::Write(Box::new(Write { table: self.table.clone(), input, kind, result, kept: Vec::new() }))
    }
}

impl<'a> Binder<'a> {
    pub(crate) fn update(&mut self, update: &UpdateStmt) -> Result<BoundWrite> {
        self.with_clause(update.with_clause.as_ref())?;
        let destination = self.destination(required(update.relation.as_ref())?, Change::Update)?;
        let (input, old) = self.rows_to_change(
            destination,
            RowMode::NoKeyUpdate,
            &update.from_clause,
            update.where_clause.as_deref(),
        )?;
        let (result, targets) =
            self.returning(destination, update.returning_clause.as_ref(), Versions::Both)?;
        let assignments = self.assignments(destination.table, &update.target_list)?;
        Ok((destination.write(input, WriteKind::Update { old, assignments }, result), targets))
    }

    pub(crate) fn delete(&mut self, delete: &DeleteStmt) -> Result<BoundWrite> {
        self.with_clause(delete.with_clause.as_ref())?;
        let destination = self.destination(required(delete.relation.as_ref())?, Change::Delete)?;
        let (input, old) = self.rows_to_change(
            destination,
            RowMode::Update,
            &delete.using_clause,
            delete.where_clause.as_deref(),
        )?;
        let (result, targets) =
            self.returning(destination, delete.returning_clause.as_ref(), Versions::Old)?;
        Ok((destination.write(input, WriteKind::Delete { old }, result), targets))
    }

    fn destination<'n>(&mut self, name: &'n RangeVar, change: Change) -> Result<Destination<'n>>
    where
        'a: 'n,
    {
        let location = name.location;
        let found = self
            .find_relation(&relation_name(name, self.environment)?)
            .map_err(|error| error.at(location))?;
        match found {
            Found::User(Kind::Table, id) => {
                let table = self.catalog().table(id)?;
                self.require(table.schema, Privileges::USAGE);
                self.note_change(id, change);
                Ok(Destination { table, name })
            }
            Found::User(Kind::View, _) => Err(Error::unsupported("changing the rows of a view").at(location)),
            Found::User(Kind::MaterializedView, _) => {
                fail!(-1, WRONG_OBJECT_TYPE, "cannot change materialized view \"{}\"", name.relname)
            }
            Found::System(_) => Err(Error::unsupported("changing a system table").at(location)),
            Found::User(Kind::Sequence, _) => {
                fail!(-1, WRONG_OBJECT_TYPE, "cannot change sequence \"{}\"", name.relname)
            }
            Found::User(Kind::Index, _) => {
                fail!(location, WRONG_OBJECT_TYPE, "cannot open relation \"{}\"", name.relname)
            }
        }
    }

    fn note_change(&mut self, table: Oid, change: Change) {
        self.footprint.add_change(table, change);
        let privilege = match change {
            Change::Insert => Privileges::INSERT,
            Change::Update => Privileges::UPDATE,
            Change::Delete => Privileges::DELETE,
        };
        self.require(table, privilege);
    }

    /// Returns new variables for a whole row, and the item that shows them under the name or alias of the table.
    fn destination_row(&mut self, destination: Destination<'_>) -> Result<(Vec<Var>, Item)> {
        let (row, item) = self.table_row(destination.table)?;
        row.iter().for_each(|var| self.variables.info_mut(*var).destination = Some(destination.table.id));
        Ok((row, Item { presence: None, ..item }.with_alias(destination.name.alias.as_ref())?))
    }

    /// Returns the input of an `UPDATE` or a `DELETE`, and the variables of the old row. That becomes the first item.
    fn rows_to_change(
        &mut self,
        destination: Destination<'_>,
        mode: RowMode,
        others: &[Node],
        condition: Option<&Node>,
    ) -> Result<(Relation, Vec<Var>)> {
        let (old, item) = self.destination_row(destination)?;
        let table = self.add_item(
            scan(destination.table, &old, Some(Locking::of_write(mode))),
            Item { access: Access::Premature, ..item },
            false,
        )?;
        let joined = self.bind_from(others, Some(table))?.unwrap_or_else(one_row);
        self.scopes.current_mut().items.iter_mut().for_each(|item| item.access = Access::Allowed);
        Ok((filter(joined, self.clause_condition(condition, Clause::Where)?), old))
    }
}
