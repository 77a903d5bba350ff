//! `UNION`, `INTERSECT`, `EXCEPT` and `VALUES`, whose columns take one type from several expressions.

use std::sync::Arc;

use pg_query::protobuf::{SelectStmt, SetOperation};
use sql_ir::{Expr, Relation, SetOperator, Var};
use sql_types::{Result, Type};

use super::select::{SelectList, check_width};
use super::{Query, Target, Usage};
use crate::binder::{Binder, Role};
use crate::expr::{Clause, Operand};
use crate::scope::{Column, Item};
use crate::tree::{self, required};

impl Binder<'_> {
    pub(super) fn set_operation(&mut self, select: &SelectStmt) -> Result<Query> {
        self.forbid_locks("UNION/INTERSECT/EXCEPT")?;
        let usage = Usage { keeps_unknown: true, locking: None };
        let left = self.query(required(select.larg.as_deref())?, usage)?;
        let right = self.query(required(select.rarg.as_deref())?, usage)?;
        self.combine_queries(select, left, right)
    }

    pub(super) fn combine_queries(
        &mut self,
        select: &SelectStmt,
        left: Query,
        right: Query,
    ) -> Result<Query> {
        let (operator, name) = match select.op() {
            SetOperation::SetopIntersect => (SetOperator::Intersect, "INTERSECT"),
            SetOperation::SetopExcept => (SetOperator::Except, "EXCEPT"),
            _ => (SetOperator::Union, "UNION"),
        };
        if left.targets.len() != right.targets.len() {
            let location = right.targets.first().map_or(-1, |target| target.location);
            fail!(location, SYNTAX_ERROR, "each {name} query must have the same number of columns");
        }
        let mut inputs = Box::new([(left.relation, Vec::new()), (right.relation, Vec::new())]);
        let (mut columns, mut targets) = (Vec::new(), Vec::new());
        for (left, right) in left.targets.into_iter().zip(right.targets) {
            let (label, location) = (left.name.clone(), left.location);
            let (var, ty, values) =
                self.common_column(name, &label, vec![left.into_operand(), right.into_operand()])?;
            if !(operator == SetOperator::Union && select.all) {
                self.require_order(ty, "an equality operator", location)?;
                self.check_comparable(&values)?;
            }
            inputs.iter_mut().zip(values).for_each(|((_, all), value)| all.push(value));
            columns.push(var);
            targets.push(Target { name: label, value: Expr::Var(var, ty), location });
        }
        self.sort_and_limit(select, Relation::Set { operator, all: select.all, inputs, columns }, targets)
    }

    pub(super) fn values(&mut self, select: &SelectStmt) -> Result<Query> {
        if !select.locking_clause.is_empty() {
            self.forbid_locks("VALUES")?;
        }
        self.scopes.current_mut().clause = Clause::Values;
        let mut by_column: Vec<Vec<Operand>> = Vec::new();
        let mut count = 0;
        self.each_item(&select.values_lists, |binder, node, shift| {
            let items = &contents!(node, List)?.items;
            let mut row = binder.expression_list(items)?;
            if count == 0 {
                check_width(row.len())?;
                by_column.resize(row.len(), Vec::new());
            } else if row.len() != by_column.len() {
                fail!(
                    items.first().map_or(-1, tree::location),
                    SYNTAX_ERROR,
                    "VALUES lists must all be the same length"
                );
            }
            row.iter_mut().for_each(|operand| shift.apply(&mut operand.location));
            by_column.iter_mut().zip(row).for_each(|(column, operand)| column.push(operand));
            count += 1;
            Ok(())
        })?;
        let mut rows = Vec::from_iter((0..count).map(|_| Vec::with_capacity(by_column.len())));
        let (mut columns, mut targets) = (Vec::new(), Vec::new());
        for (operands, number) in by_column.into_iter().zip(1..) {
            let name = format!("column{number}").into();
            let (var, ty, values) = self.common_column("VALUES", &name, operands)?;
            rows.iter_mut().zip(values).for_each(|(row, value)| row.push(value));
            columns.push(var);
            targets.push(Target { name, value: Expr::Var(var, ty), location: -1 });
        }
        self.sort_and_limit(select, Relation::Values { rows, columns }, targets)
    }

    fn common_column(
        &mut self,
        construct: &str,
        name: &Arc<str>,
        operands: Vec<Operand>,
    ) -> Result<(Var, Type, Vec<Expr>)> {
        let (values, ty) = self.unify(construct, operands)?;
        let var = self.new_var(name.clone(), Role::Column)?;
        if ty == Type::RECORD {
            self.variables.info_mut(var).fields = self.common_fields(&values);
        }
        Ok((var, ty, values))
    }

    fn sort_and_limit(
        &mut self,
        select: &SelectStmt,
        relation: Relation,
        targets: Vec<Target>,
    ) -> Result<Query> {
        let is_values = matches!(relation, Relation::Values { .. });
        let columns =
            targets.iter().map(|it| Column { name: it.name.clone(), value: it.value.clone() }).collect();
        self.scopes.current_mut().items.push(Item::new(is_values.then_some("*VALUES*"), columns));
        let mut list = SelectList::new(targets);
        let order = self.order_by(&select.sort_clause, &mut list)?;
        if let Some(extra) = list.targets.get(list.width) {
            let level = self.scopes.current();
            if !is_values {
                fail!(
                    extra.location,
                    FEATURE_NOT_SUPPORTED,
                    "invalid UNION/INTERSECT/EXCEPT ORDER BY clause"
                );
            } else if !level.aggregates.is_empty() || level.windows.are_used() || !level.sets.is_empty() {
                fail!(
                    extra.location,
                    FEATURE_NOT_SUPPORTED,
                    "this function is not supported in the ORDER BY of VALUES"
                );
            }
        }
        if !is_values {
            self.scopes.current_mut().items.clear();
        }
        let ending = self.ending(select, order, &mut list)?;
        self.end_query(relation, list, ending)
    }
}
