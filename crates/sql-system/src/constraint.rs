//! Everything that has a row in `pg_constraint`.

use sql_catalog::{Action, Catalog, Check, Column, ColumnId, Deferral, ForeignKey, Index, IndexKind, Table};
use sql_types::text::quote_identifier;
use sql_types::{Oid, Result};

use crate::lookup::Lookup;
use crate::relation::{Relation, Source, column_name};
use crate::table::Scope;

/// A constraint of a table.
#[derive(Clone, Copy)]
pub(crate) struct Constraint<'a> {
    pub(crate) table: &'a Table,
    pub(crate) rule: Rule<'a>,
}

/// What a constraint demands.
#[derive(Clone, Copy)]
pub(crate) enum Rule<'a> {
    Check(&'a Check),
    NotNull(&'a Column),
    PrimaryKey(&'a Index),
    Unique(&'a Index),
    ForeignKey(&'a ForeignKey),
}

impl<'a> Constraint<'a> {
    pub(crate) fn of(table: &'a Table) -> impl Iterator<Item = Self> {
        let keys = table.all_indexes().filter_map(|index| match index.kind {
            IndexKind::PrimaryKey => Some(Rule::PrimaryKey(index)),
            IndexKind::UniqueConstraint => Some(Rule::Unique(index)),
            IndexKind::RowId | IndexKind::Unique | IndexKind::Plain => None,
        });
        (table.checks.iter().map(Rule::Check))
            .chain(table.columns.iter().filter(|column| column.not_null).map(Rule::NotNull))
            .chain(keys)
            .chain(table.foreign_keys.iter().map(Rule::ForeignKey))
            .map(move |rule| Self { table, rule })
    }

    pub(crate) fn all(scope: Scope<'a>) -> impl Iterator<Item = Self> {
        scope.tables().flat_map(Self::of)
    }

    pub(crate) fn with_id(catalog: &'a Catalog, id: Oid) -> Option<Self> {
        Self::of(catalog.table_of(id)?).find(|constraint| constraint.id() == id)
    }

    pub(crate) fn id(self) -> Oid {
        match self.rule {
            Rule::Check(check) => check.id,
            Rule::NotNull(column) => column.oid,
            Rule::PrimaryKey(index) | Rule::Unique(index) => index.id + 1,
            Rule::ForeignKey(key) => key.id,
        }
    }

    pub(crate) fn name(self) -> &'a str {
        match self.rule {
            Rule::Check(check) => &check.name,
            Rule::NotNull(column) => column.not_null_name.as_deref().unwrap_or_default(),
            Rule::PrimaryKey(index) | Rule::Unique(index) => &index.name,
            Rule::ForeignKey(key) => &key.name,
        }
    }

    /// Returns `contype`.
    pub(crate) fn kind(self) -> char {
        match self.rule {
            Rule::Check(_) => 'c',
            Rule::NotNull(_) => 'n',
            Rule::PrimaryKey(_) => 'p',
            Rule::Unique(_) => 'u',
            Rule::ForeignKey(_) => 'f',
        }
    }

    pub(crate) fn comment(self) -> Option<&'a str> {
        match self.rule {
            Rule::Check(check) => check.comment.as_deref(),
            Rule::NotNull(column) => column.not_null_comment.as_deref(),
            Rule::PrimaryKey(index) | Rule::Unique(index) => index.constraint_comment.as_deref(),
            Rule::ForeignKey(key) => key.comment.as_deref(),
        }
    }

    pub(crate) fn columns(self) -> Vec<ColumnId> {
        match self.rule {
            Rule::Check(check) => check.columns.clone(),
            Rule::NotNull(column) => vec![column.id],
            Rule::PrimaryKey(index) | Rule::Unique(index) => {
                index.columns.iter().map(|key| key.column).collect()
            }
            Rule::ForeignKey(key) => key.columns.clone(),
        }
    }

    /// Returns the index that it relies on. That of a foreign key belongs to the parent.
    pub(crate) fn index(self) -> Option<Oid> {
        match self.rule {
            Rule::Check(_) | Rule::NotNull(_) => None,
            Rule::PrimaryKey(index) | Rule::Unique(index) => Some(index.id),
            Rule::ForeignKey(key) => Some(key.parent_index),
        }
    }

    pub(crate) fn foreign_key(self) -> Option<&'a ForeignKey> {
        match self.rule {
            Rule::ForeignKey(key) => Some(key),
            _ => None,
        }
    }

    pub(crate) fn is_validated(self) -> bool {
        match self.rule {
            Rule::Check(check) => check.validated,
            Rule::ForeignKey(key) => key.validated,
            Rule::NotNull(_) | Rule::PrimaryKey(_) | Rule::Unique(_) => true,
        }
    }

    pub(crate) fn deferral(self) -> Deferral {
        self.foreign_key().map_or(Deferral::NotDeferrable, |key| key.deferral)
    }

    /// Returns the constraint as `CREATE TABLE` would declare it.
    pub(crate) fn definition(self, lookup: Lookup<'_>, pretty: bool) -> Result<String> {
        let columns = || column_list(self.table, &self.columns());
        let text = match self.rule {
            Rule::Check(check) => format!("CHECK ({})", lookup.expression(&check.expression, pretty)?),
            Rule::NotNull(column) => format!("NOT NULL {}", quote_identifier(&column.name)),
            Rule::PrimaryKey(_) => format!("PRIMARY KEY ({})", columns()),
            Rule::Unique(_) => format!("UNIQUE ({})", columns()),
            Rule::ForeignKey(key) => format!("FOREIGN KEY ({}) {}", columns(), references(lookup, key)?),
        };
        Ok(if self.is_validated() { text } else { text + " NOT VALID" })
    }
}

fn column_list(table: &Table, columns: &[ColumnId]) -> String {
    columns.iter().map(|&id| column_name(table, id)).collect::<Vec<_>>().join(", ")
}

fn references(lookup: Lookup<'_>, key: &ForeignKey) -> Result<String> {
    let parent = lookup.catalog.table(key.parent)?;
    let name = lookup.relation_name(Relation::new(Source::Table(parent)));
    let mut text = format!("REFERENCES {name}({})", column_list(parent, &key.parent_columns));
    if key.match_full {
        text += " MATCH FULL";
    }
    for (event, action) in [(" ON UPDATE ", key.on_update), (" ON DELETE ", key.on_delete)] {
        if action != Action::NoAction {
            text.extend([event, spell(action).1]);
        }
    }
    Ok(text
        + match key.deferral {
            Deferral::NotDeferrable => "",
            Deferral::InitiallyImmediate => " DEFERRABLE",
            Deferral::InitiallyDeferred => " DEFERRABLE INITIALLY DEFERRED",
        })
}

/// Returns an action as `pg_constraint` and as SQL have it.
pub(crate) fn spell(action: Action) -> (char, &'static str) {
    match action {
        Action::NoAction => ('a', "NO ACTION"),
        Action::Restrict => ('r', "RESTRICT"),
        Action::Cascade => ('c', "CASCADE"),
        Action::SetNull => ('n', "SET NULL"),
        Action::SetDefault => ('d', "SET DEFAULT"),
    }
}
