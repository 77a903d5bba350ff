//! Constraints, and the columns that they use.

use sql_catalog::{ColumnId, Deferral, ForeignKey, Index, Table};

use super::{is_listed, yes_or_no};
use crate::SystemTable;
use crate::constraint::{Constraint, Rule, spell};
use crate::table::{Scope, table};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("table_constraints", 13531, |scope| for constraint in constraints(scope) => {
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(constraint.table.schema)?,
        constraint_name: NAME = constraint.name(),
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(constraint.table.schema)?,
        table_name: NAME = &constraint.table.name,
        constraint_type: VARCHAR = match constraint.rule {
            Rule::Check(_) | Rule::NotNull(_) => "CHECK",
            Rule::PrimaryKey(_) => "PRIMARY KEY",
            Rule::Unique(_) => "UNIQUE",
            Rule::ForeignKey(_) => "FOREIGN KEY",
        },
        is_deferrable: YES_OR_NO = yes_or_no(constraint.deferral() != Deferral::NotDeferrable),
        initially_deferred: YES_OR_NO = yes_or_no(constraint.deferral() == Deferral::InitiallyDeferred),
        enforced: YES_OR_NO = "YES",
        nulls_distinct: YES_OR_NO = matches!(constraint.rule, Rule::Unique(_)).then_some("YES"),
    })
    .named_by(&["constraint_name", "table_name"]),
    table!("check_constraints", 13381, |scope| for (constraint, clause) in constraints(scope).filter_map(|it| {
        match it.rule {
            Rule::Check(check) => Some((it, scope.catalog.shorten(&check.expression, scope.lookup().path))),
            Rule::NotNull(column) => Some((it, format!("{} IS NOT NULL", column.name))),
            _ => None,
        }
    }) => {
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(constraint.table.schema)?,
        constraint_name: NAME = constraint.name(),
        check_clause: VARCHAR = clause,
    })
    .named_by(&["constraint_name"]),
    table!("referential_constraints", 13459, |scope| for (table, key, parent) in constraints(scope).filter_map(|it| {
        let key = it.foreign_key()?;
        // A unique index is no constraint, so it is not named.
        Some((it.table, key, parent_index(scope, key).filter(|(_, index)| index.is_constraint())))
    }) => {
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(table.schema)?,
        constraint_name: NAME = &key.name,
        unique_constraint_catalog: NAME = parent.map(|_| scope.database()),
        unique_constraint_schema: NAME = parent.map(|(table, _)| scope.schema_name(table.schema)).transpose()?,
        unique_constraint_name: NAME = parent.map(|(_, index)| &index.name),
        match_option: VARCHAR = if key.match_full { "FULL" } else { "NONE" },
        update_rule: VARCHAR = spell(key.on_update).1,
        delete_rule: VARCHAR = spell(key.on_delete).1,
    })
    .named_by(&["constraint_name"]),
    table!("key_column_usage", 13449, |scope| for (constraint, (position, column)) in keys(scope).flat_map(|it| {
        it.columns().into_iter().enumerate().map(move |column| (it, column))
    }) => {
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(constraint.table.schema)?,
        constraint_name: NAME = constraint.name(),
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(constraint.table.schema)?,
        table_name: NAME = &constraint.table.name,
        column_name: NAME = constraint.table.column(column).map(|column| &column.name),
        ordinal_position: INT4 = position + 1,
        position_in_unique_constraint: INT4 = constraint.foreign_key().and_then(|key| {
            let referenced = *key.parent_columns.get(position)?;
            Some(parent_index(scope, key)?.1.columns.iter().position(|it| it.column == referenced)? + 1)
        }),
    })
    .named_by(&["constraint_name", "table_name"]),
    table!("constraint_column_usage", 13421, |scope| for (constraint, table, column) in constraints(scope).flat_map(|it| {
        let (table, columns) = used(scope, it);
        columns.into_iter().map(move |column| (it, table, column))
    }) => {
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(table.schema)?,
        table_name: NAME = &table.name,
        column_name: NAME = table.column(column).map(|column| &column.name),
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(constraint.table.schema)?,
        constraint_name: NAME = constraint.name(),
    })
    .named_by(&["constraint_name"]),
    table!("constraint_table_usage", 13426, |scope| for (constraint, table) in keys(scope).map(|it| (it, used(scope, it).0)) => {
        table_catalog: NAME = scope.database(),
        table_schema: NAME = scope.schema_name(table.schema)?,
        table_name: NAME = &table.name,
        constraint_catalog: NAME = scope.database(),
        constraint_schema: NAME = scope.schema_name(constraint.table.schema)?,
        constraint_name: NAME = constraint.name(),
    })
    .named_by(&["constraint_name"]),
];

fn constraints(scope: Scope<'_>) -> impl Iterator<Item = Constraint<'_>> {
    Constraint::all(scope).filter(move |constraint| is_listed(scope, constraint.table.schema))
}

/// Returns the primary, unique and foreign keys.
fn keys(scope: Scope<'_>) -> impl Iterator<Item = Constraint<'_>> {
    constraints(scope).filter(|constraint| constraint.index().is_some())
}

fn parent_index<'a>(scope: Scope<'a>, key: &ForeignKey) -> Option<(&'a Table, &'a Index)> {
    scope.catalog.index(key.parent_index).map(|(table, index)| (&**table, index))
}

/// Returns the table and the columns that a constraint uses. A foreign key uses those of its parent.
fn used<'a>(scope: Scope<'a>, constraint: Constraint<'a>) -> (&'a Table, Vec<ColumnId>) {
    let parent = constraint
        .foreign_key()
        .and_then(|key| Some((parent_index(scope, key)?.0, key.parent_columns.clone())));
    parent.unwrap_or_else(|| (constraint.table, constraint.columns()))
}
