//! A plain `SELECT`. Its clauses are bound in PostgreSQL's order, which decides the types of parameters and which of
//! several errors is reported.

use std::mem;

use pg_query::protobuf::{Node, SelectStmt};
use sql_ir::Expr;
use sql_types::{Result, Type, Value, bail};

use super::{MAX_TARGETS, Query, Target, Usage, filter, one_row};
use crate::binder::Binder;
use crate::expr::{Clause, Operand, join_sets};
use crate::tree::{self, required};

/// The columns of the result, followed by the other expressions that it is sorted or grouped by.
pub(super) struct SelectList {
    pub targets: Vec<Target>,
    /// The number of columns of the result.
    pub width: usize,
}

impl SelectList {
    pub(super) fn new(targets: Vec<Target>) -> Self {
        Self { width: targets.len(), targets }
    }
}

impl Binder<'_> {
    pub(super) fn select(&mut self, select: &SelectStmt, usage: Usage) -> Result<Query> {
        let from = self.bind_from(&select.from_clause, None)?.unwrap_or_else(one_row);
        let mark = self.variables.mark();
        self.name_windows(&select.window_clause)?;
        let mut list = SelectList::new(self.target_list(&select.target_list, Clause::Select)?);
        let mut relation =
            filter(from, self.clause_condition(select.where_clause.as_deref(), Clause::Where)?);
        let mut having = self.clause_condition(select.having_clause.as_deref(), Clause::Having)?;
        let order = self.order_by(&select.sort_clause, &mut list)?;
        let keys = self.group_by(&select.group_clause, &mut list)?;
        let ending = self.ending(select, order, &mut list)?;
        if !usage.keeps_unknown {
            list.targets.iter_mut().try_for_each(|target| self.settle_target(target))?;
        }
        self.check_locks(select)?;
        if !select.group_clause.is_empty() || having.is_some() || !self.scopes.current().aggregates.is_empty()
        {
            relation = self.group(relation, &keys, &mut list.targets, having.as_mut(), mark)?;
            relation = filter(relation, having);
        }
        relation = mem::take(&mut self.scopes.current_mut().windows).rank(relation);
        relation = join_sets(relation, mem::take(&mut self.scopes.current_mut().sets));
        self.end_query(relation, list, ending)
    }

    /// Binds the list after `SELECT` or `RETURNING`.
    pub(crate) fn target_list(&mut self, nodes: &[Node], clause: Clause) -> Result<Vec<Target>> {
        self.scopes.current_mut().clause = clause;
        let mut targets = Vec::with_capacity(nodes.len());
        for node in nodes {
            let target = contents!(node, ResTarget)?;
            let node = required(target.val.as_deref())?;
            if let Some(expanded) = self.expand_star(node)? {
                targets.extend(expanded);
            } else {
                let value = self.expr(node)?;
                let name = if target.name.is_empty() { self.label(node) } else { &target.name };
                targets.push(Target { name: name.into(), value, location: tree::location(node) });
            }
            check_width(targets.len())?;
        }
        Ok(targets)
    }

    /// Binds `WHERE` or `HAVING`.
    pub(crate) fn clause_condition(&mut self, node: Option<&Node>, clause: Clause) -> Result<Option<Expr>> {
        self.scopes.current_mut().clause = clause;
        node.map(|node| self.condition(node, clause.name())).transpose()
    }

    pub(crate) fn settle_target(&mut self, target: &mut Target) -> Result<()> {
        if target.value.ty() == Type::UNKNOWN {
            let value = mem::replace(&mut target.value, Expr::Const(Value::Null, Type::TEXT));
            target.value = self.settle(Operand { value, location: target.location })?;
        }
        Ok(())
    }
}

pub(super) fn check_width(width: usize) -> Result<()> {
    if width > MAX_TARGETS {
        bail!(TOO_MANY_COLUMNS, "target lists can have at most {MAX_TARGETS} entries");
    }
    Ok(())
}
