//! Queries.

mod from;
mod functions;
mod group;
mod joins;
mod locking;
mod materialized;
mod order;
mod records;
mod recursion;
mod select;
mod set;
mod table;
mod with;

use std::collections::BTreeSet;
use std::sync::Arc;

use pg_query::protobuf::{Node, SelectStmt, SetOperation};
use sql_ir::{Expr, JoinKind, Locking, Relation, Var};
use sql_types::{Error, Result, Type};

pub(crate) use self::locking::Locks;
pub(crate) use self::table::scan;
pub(crate) use self::with::{Cte, Ctes};
use crate::binder::{Binder, Role};
use crate::expr::Operand;
use crate::scope::Column;

/// PostgreSQL's limit for the columns of a result, with those that only `ORDER BY` and `GROUP BY` use.
pub(crate) const MAX_TARGETS: usize = 1664;

pub(crate) struct Query {
    pub relation: Relation,
    pub targets: Vec<Target>,
}

/// A column of a result.
pub(crate) struct Target {
    pub name: Arc<str>,
    pub value: Expr,
    pub location: i32,
}

impl Target {
    pub(crate) fn into_operand(self) -> Operand {
        Operand { value: self.value, location: self.location }
    }
}

/// What the context of a query asks of it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Usage {
    /// Whether the context gives types to its literals and parameters, as `INSERT` and `UNION` do.
    pub keeps_unknown: bool,
    /// How a clause around it locks the rows of its tables.
    pub locking: Option<Locking>,
}

/// Returns what a query without `FROM` reads.
pub(crate) fn one_row() -> Relation {
    Relation::Values { rows: vec![Vec::new()], columns: Vec::new() }
}

pub(crate) fn filter(input: Relation, condition: Option<Expr>) -> Relation {
    match condition {
        Some(condition) => Relation::Filter { input: Box::new(input), condition },
        None => input,
    }
}

pub(crate) fn compute(input: Relation, columns: Vec<(Var, Expr)>) -> Relation {
    if columns.is_empty() { input } else { Relation::Project { input: Box::new(input), columns } }
}

pub(crate) fn join(kind: JoinKind, left: Relation, right: Relation, condition: Option<Expr>) -> Relation {
    Relation::Join { kind, left: Box::new(left), right: Box::new(right), condition }
}

impl Binder<'_> {
    pub(crate) fn subselect(&mut self, node: &Node, usage: Usage) -> Result<Query> {
        self.query(contents!(node, SelectStmt)?, usage)
    }

    pub(crate) fn query(&mut self, select: &SelectStmt, usage: Usage) -> Result<Query> {
        if select.into_clause.is_some() {
            return Err(Error::unsupported("SELECT INTO"));
        }
        self.in_new_level(|binder| {
            binder.with_clause(select.with_clause.as_ref())?;
            binder.locking_clauses(&select.locking_clause, usage.locking)?;
            if select.op() != SetOperation::SetopNone {
                binder.set_operation(select)
            } else if select.values_lists.is_empty() {
                binder.select(select, usage)
            } else {
                binder.values(select)
            }
        })
    }

    /// Returns a new variable for each name and type, and the columns that they make.
    pub(crate) fn new_columns<'n>(
        &mut self,
        columns: impl Iterator<Item = (&'n str, Type)>,
    ) -> Result<(Vec<Var>, Vec<Column>)> {
        columns
            .map(|(name, ty)| {
                let name = Arc::<str>::from(name);
                let var = self.new_var(name.clone(), Role::Column)?;
                Ok((var, Column { name, value: Expr::Var(var, ty) }))
            })
            .collect()
    }

    /// Gives each column of a subquery a variable of its own, which belongs to `level`.
    pub(crate) fn materialize(&mut self, query: Query, level: usize) -> Result<(Relation, Vec<Column>)> {
        let (mut columns, mut computed, mut taken) = (Vec::new(), Vec::new(), BTreeSet::new());
        for Target { name, value, .. } in query.targets {
            let ty = value.ty();
            let var = match value {
                Expr::Var(var, _)
                    if self.variables.info(var).level > self.scopes.current_number() && taken.insert(var) =>
                {
                    var
                }
                _ => {
                    let var = self.var_for(name.clone(), Role::Column, &value)?;
                    computed.push((var, value));
                    var
                }
            };
            columns.push(Column { name, value: Expr::Var(var, ty) });
            taken.insert(var);
        }
        for var in taken {
            let info = self.variables.info_mut(var);
            (info.level, info.role) = (level, Role::Column);
        }
        Ok((compute(query.relation, computed), columns))
    }
}
