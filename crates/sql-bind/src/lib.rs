//! Parses SQL, and resolves its names and types.

/// Returns from the function with an error at a location of the parser.
macro_rules! fail {
    ($location:expr, $state:ident, $($message:tt)+) => {
        return Err(sql_types::error!($state, $($message)+).at($location))
    };
}

/// Returns the contents of a node whose kind the grammar fixes.
macro_rules! contents {
    ($node:expr, $kind:ident) => {
        match &$node.node {
            Some(pg_query::NodeEnum::$kind(contents)) => Ok(contents),
            _ => Err(sql_types::Error::internal(concat!("a node is not ", stringify!($kind)))),
        }
    };
}

mod binder;
mod expr;
mod link;
mod long_lists;
mod names;
mod parse;
mod query;
mod same;
mod scope;
mod stored;
mod tree;
mod walk;
mod write;

use std::sync::Arc;

use pg_query::protobuf::Node;
use sql_catalog::{Name, Table, View, ViewColumn, ViewSource};
use sql_functions::Environment;
use sql_ir::{Expr, Relation, Statement, ViewRules};
use sql_types::{Oid, Result, Type};

use crate::binder::Binder;
pub use crate::long_lists::{LongLists, Pieces};
pub use crate::names::{relation_name, type_name};
pub use crate::parse::{Parsed, Syntax, parse, split, tokens};
use crate::query::Usage;

/// Binds a `SELECT`, `INSERT`, `UPDATE` or `DELETE`. The types of parameters that are `unknown` or not listed are
/// inferred. With `None`, it may have no parameters.
pub fn statement(
    syntax: Syntax<'_>,
    parameters: Option<&[Type]>,
    environment: &dyn Environment,
) -> Result<Statement> {
    let mut binder = Binder::new(environment, parameters);
    binder.pieces = syntax.pieces;
    let (root, targets) = binder.statement(syntax.node)?;
    binder.finish(root, targets)
}

/// Returns the ids of the tables that a statement reads.
#[must_use]
pub fn tables(statement: &Statement) -> Vec<Oid> {
    let ctes = statement.ctes.iter().map(|(relation, _)| relation);
    let mut pending = Vec::from_iter(ctes.chain(&statement.subqueries).chain([&statement.root]));
    let mut tables = Vec::new();
    while let Some(relation) = pending.pop() {
        if let Relation::Table { table, .. } = relation {
            tables.push(table.id);
        }
        pending.extend(relation.parts().0);
    }
    tables
}

/// Binds the `CHECK` of a table. `Var(n)` is the column at position `n` of [`Table::columns`]. Higher numbers belong to
/// [`Expr::Let`] and [`Expr::Quantified`].
pub fn check(node: &Node, table: &Table, environment: &dyn Environment) -> Result<Expr> {
    let mut binder = Binder::new(environment, None);
    binder.show_row(table)?;
    binder.check(node)
}

/// Binds the `DEFAULT` of a column, or an argument of `EXECUTE`, with an assignment cast to its type.
pub fn constant(node: &Node, column: &str, ty: Type, environment: &dyn Environment) -> Result<Expr> {
    Binder::new(environment, None).default_expression(node, column, ty)
}

/// Returns how to maintain a materialized view in some storage, or why that cannot be done.
pub fn view_rules(view: &Arc<View>, storage: Oid, environment: &dyn Environment) -> Result<ViewRules> {
    let mut binder = Binder::new(environment, None);
    let mut query = binder.view_query(view, None)?;
    binder.split_view(view, &mut query, storage)
}

/// Returns the rules of all materialized views of a table.
pub fn views_of(table: &Table, environment: &dyn Environment) -> Result<Vec<ViewRules>> {
    let catalog = environment.catalog();
    table.views.iter().map(|it| view_rules(catalog.view(it.view)?, it.storage, environment)).collect()
}

/// What the query of a view returns and uses.
#[derive(Clone, Debug, Default)]
pub struct ViewQuery {
    /// The columns of the result.
    pub columns: Vec<ViewColumn>,
    /// The relations that it names, without system tables. One that is spelled in two ways appears twice.
    pub sources: Vec<ViewSource>,
    /// The enums that it names.
    pub types: Vec<(Name, Oid)>,
    /// The primary indexes without which it would use ungrouped columns.
    pub keys: Vec<Oid>,
    /// What the literals mean that depend on the time or on the time zone.
    pub literals: Vec<(String, Type, String)>,
}

/// Binds the query of a new view.
pub fn view(node: &Node, environment: &dyn Environment) -> Result<ViewQuery> {
    let mut binder = Binder::new(environment, None);
    binder.views.begin_creating();
    let query = binder.subselect(node, Usage::default())?;
    let columns = query.targets.iter().map(|target| ViewColumn {
        name: target.name.to_string(),
        ty: target.value.ty(),
        comment: None,
    });
    Ok(ViewQuery { columns: columns.collect(), ..binder.views.into_created() })
}
