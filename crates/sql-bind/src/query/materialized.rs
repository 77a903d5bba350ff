//! Splits the query of a materialized view into what writers store, and what readers make of that.
//!
//! The stored rows depend on the order of the keys and counters here, so that is a part of the stored format.

use std::mem;
use std::sync::Arc;

use sql_catalog::{Column, ColumnId, Index, IndexKind, KeyColumn, Table, View, slots};
use sql_functions::cast::Coercion;
use sql_ir::{Aggregate, Comparison, Expr, Relation, Var, ViewRules};
use sql_types::key::Direction;
use sql_types::{Error, Numeric, Oid, Result, Scalar, Type, Value};

use super::{Query, compute, filter, one_row};
use crate::binder::{Binder, Role};
use crate::expr::Operand;

fn refusal(what: &str) -> Error {
    Error::unsupported(format!("a materialized view with {what}")).with_hint(
        "It may filter and project one table, or group that with count, sum and avg. A plain view on top can do the rest.",
    )
}

fn number(value: i32) -> Expr {
    Expr::Const(Value::Numeric(value.into()), Type::NUMERIC)
}

fn compare(comparison: Comparison, left: &Expr, right: Expr) -> Expr {
    Expr::Compare(comparison, Box::new([left.clone(), right]))
}

fn cast(value: Expr, to: Type) -> Expr {
    if value.ty().base() == to { value } else { Expr::Cast(Box::new(value), to, Coercion::Explicit) }
}

/// Returns the grouping of a query, below all that readers do to its result. Without one, it returns the whole query.
fn stored_part(relation: &mut Relation) -> &mut Relation {
    fn is_grouped(relation: &Relation) -> bool {
        matches!(relation, Relation::Group { .. }) || relation.parts().0.into_iter().any(is_grouped)
    }
    if !is_grouped(relation) {
        return relation;
    }
    match relation {
        Relation::Filter { input, .. }
        | Relation::Project { input, .. }
        | Relation::Window { input, .. }
        | Relation::Distinct { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, .. } => stored_part(input),
        _ => relation,
    }
}

fn is_immutable(relation: &Relation) -> bool {
    let (inputs, exprs) = relation.parts();
    exprs.into_iter().all(Expr::is_immutable) && inputs.into_iter().all(is_immutable)
}

/// Returns the table that a relation filters, and rules without keys and values.
fn source(relation: Relation, storage: Oid) -> Result<(Arc<Table>, ViewRules)> {
    let (relation, filter) = match relation {
        Relation::Filter { input, condition } => (*input, Some(condition)),
        other => (other, None),
    };
    let (table, columns) = match relation {
        Relation::Table { table, columns, locking: None } => (table, columns),
        Relation::Sort { .. } | Relation::Limit { .. } | Relation::Distinct { .. } => {
            return Err(refusal("ORDER BY, LIMIT or DISTINCT on single rows"));
        }
        _ => return Err(refusal("anything but one table in FROM")),
    };
    let (row, keys, values) = (columns.into_iter().map(|(_, var)| var).collect(), Vec::new(), Vec::new());
    let rules =
        ViewRules { table: table.id, storage, registers: 0, row, filter, keys, values, is_grouped: false };
    Ok((table, rules))
}

/// The counters of a group.
#[derive(Default)]
struct Counters {
    /// What a row adds to each.
    terms: Vec<Expr>,
    /// Gets the total of each.
    totals: Vec<Var>,
}

impl Binder<'_> {
    /// Makes the query of a view read its `storage`, and returns how to maintain that.
    pub(crate) fn split_view(&mut self, view: &View, query: &mut Query, storage: Oid) -> Result<ViewRules> {
        if !is_immutable(&query.relation) || !query.targets.iter().all(|target| target.value.is_immutable()) {
            return Err(refusal("a subquery, or an expression that is not immutable,"));
        }
        let part = stored_part(&mut query.relation);
        let rules = match mem::replace(part, one_row()) {
            Relation::Group { dependents, .. } if !dependents.is_empty() => {
                return Err(refusal("a column that is not listed after GROUP BY"));
            }
            Relation::Group { input, keys, aggregates, .. } => {
                let (table, mut rules) = source(*input, storage)?;
                *part = self.read_groups(view, &table, &mut rules, keys, aggregates)?;
                rules
            }
            other => {
                let (table, mut rules) = source(other, storage)?;
                for part in &table.primary.columns {
                    let var = table.position(part.column).map(|at| rules.row[at]);
                    let ty = table.column(part.column).map_or(Type::INT8, |column| column.ty);
                    rules.keys.extend(var.map(|var| (Expr::Var(var, ty), part.direction)));
                }
                let is_key = |value: &Expr| rules.keys.iter().any(|(key, _)| key == value);
                let values = query.targets.iter().map(|target| &target.value).filter(|value| !is_key(value));
                rules.values = values.cloned().collect();
                let (scan, keys, values) = self.scan_view(view, &table, &rules)?;
                let mut values = values.into_iter();
                for target in &mut query.targets {
                    let key = rules.keys.iter().position(|(key, _)| *key == target.value);
                    let stored = key.map(|at| keys[at].clone()).or_else(|| values.next());
                    target.value = stored.ok_or_else(|| Error::internal("a view has lost a column"))?;
                }
                query.relation = scan;
                rules
            }
        };
        Ok(ViewRules { registers: self.variables.count(), ..rules })
    }

    /// Completes the rules of a grouping, and returns what takes its place: the sums of the slots of each group.
    fn read_groups(
        &mut self,
        view: &View,
        table: &Table,
        rules: &mut ViewRules,
        keys: Vec<(Var, Expr)>,
        aggregates: Vec<Aggregate>,
    ) -> Result<Relation> {
        if keys.iter().any(|(_, key)| key.ty().scalar == Scalar::Record) {
            return Err(refusal("a row after GROUP BY"));
        }
        let mut counters = Counters::default();
        let rows = self.counter(&mut counters, &[], number(1))?;
        let results = aggregates.iter().map(|it| Ok((it.result, self.finish_aggregate(it, &mut counters)?)));
        let results = results.collect::<Result<_>>()?;
        rules.keys = keys.iter().map(|(_, key)| (key.clone(), Direction::default())).collect();
        (rules.values, rules.is_grouped) = (counters.terms, true);

        let (scan, stored_keys, stored_counters) = self.scan_view(view, table, rules)?;
        let mut sums = Vec::new();
        for (counter, result) in stored_counters.into_iter().zip(counters.totals) {
            let Expr::Call(call) = self.call_built_in("sum", vec![Operand::implied(counter)])? else {
                return Err(Error::internal("sum is no function"));
            };
            sums.push(Aggregate { call: *call, distinct: false, order: Vec::new(), filter: None, result });
        }
        let exists = (!keys.is_empty()).then(|| compare(Comparison::Greater, &rows, number(0)));
        let keys = keys.into_iter().map(|(var, _)| var).zip(stored_keys).collect();
        let groups =
            Relation::Group { input: Box::new(scan), keys, dependents: Vec::new(), aggregates: sums };
        Ok(compute(filter(groups, exists), results))
    }

    /// Adds a counter to which the rows that meet all `conditions` add a `term`, and returns its total.
    fn counter(&mut self, counters: &mut Counters, conditions: &[Expr], mut term: Expr) -> Result<Expr> {
        if !conditions.is_empty() {
            term =
                Expr::Case(vec![(Expr::And(conditions.to_vec()), term)], Box::new(number(0)), Type::NUMERIC);
        }
        let at =
            counters.terms.iter().position(|other| self.same(other, &term)).unwrap_or(counters.terms.len());
        if at == counters.terms.len() {
            counters.terms.push(term);
            counters.totals.push(self.new_var("total", Role::Temporary)?);
        }
        Ok(Expr::Var(counters.totals[at], Type::NUMERIC))
    }

    /// Adds the counters that an aggregate needs, and returns its value in terms of their totals.
    fn finish_aggregate(&mut self, aggregate: &Aggregate, counters: &mut Counters) -> Result<Expr> {
        let Aggregate { call, distinct, filter, .. } = aggregate;
        let (name, argument) = (call.function.name, call.arguments.first());
        if *distinct || !matches!(name, "count" | "sum" | "avg") {
            return Err(refusal(&format!("{name}({})", if *distinct { "DISTINCT" } else { "" })));
        }
        let is_present = argument.map(|value| Expr::Not(Box::new(Expr::IsNull(Box::new(value.clone())))));
        let mut conditions = Vec::from_iter(filter.iter().cloned().chain(is_present));
        let count = self.counter(counters, &conditions, number(1))?;
        let Some(argument) = argument.filter(|_| name != "count") else {
            return Ok(cast(Expr::Coalesce(vec![count, number(0)], Type::NUMERIC), call.result));
        };
        let mut arms = Vec::new();
        if argument.ty().precision_and_scale().is_some() {
            // NaN could never be subtracted again, so it is counted.
            let nan = Expr::Const(Value::Numeric(Numeric::parse("NaN")?), Type::NUMERIC);
            let is_nan = [&conditions[..], &[compare(Comparison::Equal, argument, nan.clone())]].concat();
            conditions.push(compare(Comparison::NotEqual, argument, nan.clone()));
            arms.push((
                compare(Comparison::Greater, &self.counter(counters, &is_nan, number(1))?, number(0)),
                nan,
            ));
        } else if !matches!(argument.ty(), Type::INT2 | Type::INT4 | Type::INT8) {
            return Err(refusal(&format!("{name} of {}", self.describe(argument.ty()))).with_hint(
                "Cast the argument to an integer, or to numeric with a scale, as in numeric(18, 2).",
            ));
        }
        let mut value = self.counter(counters, &conditions, cast(argument.clone(), Type::NUMERIC))?;
        if name == "avg" {
            value = self.binary("/", Operand::implied(value), Operand::implied(count.clone()), -1)?;
        }
        arms.push((compare(Comparison::Greater, &count, number(0)), cast(value, call.result)));
        Ok(Expr::Case(arms, Box::new(Expr::Const(Value::Null, call.result)), call.result))
    }

    /// Returns the stored rows of a view as those of a table, with the columns for its keys and for its values.
    fn scan_view(
        &mut self,
        view: &View,
        table: &Table,
        rules: &ViewRules,
    ) -> Result<(Relation, Vec<Expr>, Vec<Expr>)> {
        // The slot has no value in the row, but it keeps the planner from taking a group for a single key.
        let slot = (rules.is_grouped).then_some((slots::FIRST_VALUE - 1, Type::INT2, Direction::default()));
        let key = rules.keys.iter().zip(1..).map(|((key, direction), id)| (id, key.ty(), *direction));
        let key = Vec::from_iter(key.chain(slot));
        let values = rules.values.iter().zip(slots::FIRST_VALUE..).map(|(value, id)| (id, value.ty()));
        let all: Vec<(ColumnId, Type)> = key.iter().map(|(id, ty, _)| (*id, *ty)).chain(values).collect();

        let (vars, columns) = self.new_columns(all.iter().map(|(_, ty)| (&*view.name, *ty)))?;
        let parts = key.iter().map(|&(column, _, direction)| KeyColumn { column, direction, class: None });
        let primary = Index {
            storage: rules.storage,
            kind: IndexKind::Unique,
            columns: parts.collect(),
            ..table.primary.clone()
        };
        let stored = Table {
            name: view.name.clone(),
            columns: all.iter().map(|(id, ty)| Column::new(*id, view.id, String::new(), *ty)).collect(),
            primary,
            indexes: Vec::new(),
            ..table.clone()
        };
        let mut columns = Vec::from_iter(columns.into_iter().map(|column| column.value));
        let values = columns.split_off(key.len());
        Ok((super::scan(&Arc::new(stored), &vars, None), columns, values))
    }
}
