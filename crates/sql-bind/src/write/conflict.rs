//! `ON CONFLICT`.

use std::collections::BTreeSet;

use pg_query::protobuf::{
    IndexElem, InferClause, OnConflictAction, OnConflictClause, SortByDir, SortByNulls,
};
use sql_catalog::{ColumnId, Index, IndexKind, Privileges, Table};
use sql_ir::{ConflictAction, OnConflict};
use sql_types::{Error, Oid, Result, bail};

use super::Destination;
use crate::binder::{Binder, Change};
use crate::expr::Clause;
use crate::scope::Item;

fn unique_indexes(table: &Table) -> impl Iterator<Item = &Index> {
    table.all_indexes().filter(|index| index.is_unique() && index.kind != IndexKind::RowId)
}

fn constraint_index(table: &Table, name: &str) -> Result<Oid> {
    if let Some(index) =
        unique_indexes(table).find(|index| index.name == name && index.kind != IndexKind::Unique)
    {
        return Ok(index.id);
    }
    if table.checks.iter().any(|it| it.name == name) || table.foreign_keys.iter().any(|it| it.name == name) {
        bail!(WRONG_OBJECT_TYPE, "constraint in ON CONFLICT clause has no associated index");
    }
    bail!(UNDEFINED_OBJECT, "constraint \"{name}\" for table \"{}\" does not exist", table.name)
}

impl Binder<'_> {
    pub(super) fn on_conflict(
        &mut self,
        destination: Destination<'_>,
        clause: &OnConflictClause,
    ) -> Result<OnConflict> {
        let table = destination.table;
        let updates = clause.action() == OnConflictAction::OnconflictUpdate;
        let (existing, item) = self.destination_row(destination)?;
        self.scopes.current_mut().items.push(item);
        if clause.infer.is_some() {
            self.require(table.id, Privileges::SELECT);
        }
        let indexes = match clause.infer.as_deref() {
            Some(target) if target.conname.is_empty() => {
                Some(self.infer_indexes(table, target)?).filter(|it| !it.is_empty())
            }
            Some(target) => Some(vec![constraint_index(table, &target.conname)?]),
            None if updates => fail!(
                clause.location,
                SYNTAX_ERROR,
                "ON CONFLICT DO UPDATE requires inference specification or constraint name"
            ),
            None => Some(unique_indexes(table).map(|index| index.id).collect()),
        };
        let mut update = None;
        if updates {
            self.note_change(table.id, Change::Update);
            let (excluded, columns) =
                self.new_columns(table.columns.iter().map(|it| (it.name.as_str(), it.ty)))?;
            self.scopes.current_mut().items.push(Item::new(Some("excluded"), columns));
            let assignments = self.assignments(table, &clause.target_list)?;
            let condition = self.clause_condition(clause.where_clause.as_deref(), Clause::Where)?;
            update = Some(ConflictAction { existing, excluded, assignments, condition });
        }
        self.scopes.current_mut().items.clear();
        let Some(indexes) = indexes else {
            bail!(
                INVALID_COLUMN_REFERENCE,
                "there is no unique or exclusion constraint matching the ON CONFLICT specification"
            )
        };
        Ok(OnConflict { indexes, update })
    }

    /// Returns the unique indexes that have just these columns, in any order.
    fn infer_indexes(&mut self, table: &Table, target: &InferClause) -> Result<Vec<Oid>> {
        self.scopes.current_mut().clause = Clause::ConflictTarget;
        let columns =
            target.index_elems.iter().map(|node| self.key_column(table, contents!(node, IndexElem)?));
        let columns: BTreeSet<_> =
            columns.collect::<Result<_>>().map_err(|error| error.at(target.location))?;
        // No index is partial, so each satisfies any predicate.
        target.where_clause.as_deref().map(|predicate| self.expr(predicate)).transpose()?;
        let matches = |index: &&Index| {
            index.columns.iter().map(|key| Some(key.column)).collect::<BTreeSet<_>>() == columns
        };
        Ok(unique_indexes(table).filter(matches).map(|index| index.id).collect())
    }

    /// Returns `None` for an expression, which no index has.
    fn key_column(&mut self, table: &Table, key: &IndexElem) -> Result<Option<ColumnId>> {
        if key.ordering() != SortByDir::SortbyDefault {
            bail!(INVALID_COLUMN_REFERENCE, "ASC/DESC is not allowed in ON CONFLICT clause");
        }
        if key.nulls_ordering() != SortByNulls::SortbyNullsDefault {
            bail!(INVALID_COLUMN_REFERENCE, "NULLS FIRST/LAST is not allowed in ON CONFLICT clause");
        }
        if !key.collation.is_empty() || !key.opclass.is_empty() {
            return Err(Error::unsupported("a collation or an operator class in ON CONFLICT"));
        }
        match (key.expr.as_deref(), table.column_named(&key.name)) {
            (Some(node), _) => {
                self.expr(node).map(|value| self.variables.origin(&value).map(|(_, column)| column))
            }
            (None, Some(column)) => Ok(Some(column.id)),
            (None, None) => bail!(UNDEFINED_COLUMN, "column \"{}\" does not exist", key.name),
        }
    }
}
