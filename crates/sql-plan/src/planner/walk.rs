//! The parts of a relation.

use std::collections::BTreeSet;

use crate::{
    Aggregate, Application, ConflictAction, Expr, OnConflict, Relation, SortKey, Var, Write, WriteKind,
};

pub(super) type Vars = BTreeSet<Var>;

/// Declares the functions that list the expressions of a write, and the inputs and expressions of a relation, either
/// to read them or to change them.
macro_rules! parts {
    ($of_write:ident, $of_relation:ident $(, $mut:tt)?) => {
        pub(super) fn $of_write(kind: &$($mut)? WriteKind) -> Vec<&$($mut)? Expr> {
            let mut exprs = Vec::new();
            match kind {
                WriteKind::Insert { values, on_conflict } => {
                    exprs.extend(values);
                    if let Some(OnConflict { update: Some(action), .. }) = on_conflict {
                        let ConflictAction { assignments, condition, .. } = action;
                        exprs.extend(IntoIterator::into_iter(assignments).map(|(_, value)| value));
                        exprs.extend(condition);
                    }
                }
                WriteKind::Update { assignments, .. } => {
                    exprs.extend(IntoIterator::into_iter(assignments).map(|(_, value)| value));
                }
                WriteKind::Delete { .. } => {}
            }
            exprs
        }

        pub(super) fn $of_relation(relation: &$($mut)? Relation) -> (Vec<&$($mut)? Relation>, Vec<&$($mut)? Expr>) {
            let mut inputs: Vec<&$($mut)? Relation> = Vec::new();
            let mut exprs: Vec<&$($mut)? Expr> = Vec::new();
            match relation {
                Relation::Table { .. } | Relation::System { .. } | Relation::Cte { .. } => {}
                Relation::Values { rows, .. } => exprs.extend(IntoIterator::into_iter(rows).flatten()),
                Relation::Functions { calls, .. } => {
                    exprs.extend(IntoIterator::into_iter(calls).map(|(call, _)| call));
                }
                Relation::Filter { input, condition } => {
                    inputs.push(input);
                    exprs.push(condition);
                }
                Relation::Compute { input, columns } => {
                    inputs.push(input);
                    exprs.extend(IntoIterator::into_iter(columns).map(|(_, value)| value));
                }
                Relation::Join { left, right, condition, .. } => {
                    inputs.push(left);
                    inputs.push(right);
                    exprs.extend(condition);
                }
                Relation::Group { input, keys, aggregates, .. } => {
                    inputs.push(input);
                    exprs.extend(IntoIterator::into_iter(keys).map(|(_, key)| key));
                    for Aggregate { call: Application { arguments, .. }, order, filter, .. } in aggregates {
                        exprs.extend(arguments);
                        exprs.extend(IntoIterator::into_iter(order).map(|SortKey { value, .. }| value));
                        exprs.extend(filter);
                    }
                }
                Relation::Window { input, partition, order, .. } => {
                    inputs.push(input);
                    exprs.extend(partition);
                    exprs.extend(IntoIterator::into_iter(order).map(|SortKey { value, .. }| value));
                }
                Relation::Distinct { input, keys } => {
                    inputs.push(input);
                    exprs.extend(keys);
                }
                Relation::Sort { input, keys } => {
                    inputs.push(input);
                    exprs.extend(IntoIterator::into_iter(keys).map(|SortKey { value, .. }| value));
                }
                Relation::Limit { input, limit, offset } => {
                    inputs.push(input);
                    exprs.extend(limit);
                    exprs.extend(offset);
                }
                Relation::Set { inputs: arms, .. } | Relation::Recursion { inputs: arms, .. } => {
                    for (input, values) in &$($mut)? **arms {
                        inputs.push(input);
                        exprs.extend(values);
                    }
                }
                Relation::Write(write) => {
                    let Write { input, kind, .. } = &$($mut)? **write;
                    inputs.push(input);
                    exprs = $of_write(kind);
                }
            }
            (inputs, exprs)
        }
    };
}

parts!(write_exprs, parts);
parts!(write_exprs_mut, parts_mut, mut);

/// Returns the variables that a relation defines itself, without those of its inputs.
pub(super) fn own_vars(relation: &Relation) -> Vec<Var> {
    match relation {
        Relation::Table { columns, .. } => columns.iter().map(|(_, var)| *var).collect(),
        Relation::System { columns, .. }
        | Relation::Values { columns, .. }
        | Relation::Cte { columns, .. }
        | Relation::Set { columns, .. } => columns.clone(),
        Relation::Functions { calls, ordinality } => {
            calls.iter().flat_map(|(_, vars)| vars).chain(ordinality).copied().collect()
        }
        Relation::Compute { columns, .. } => columns.iter().map(|(var, _)| *var).collect(),
        Relation::Group { keys, aggregates, .. } => keys
            .iter()
            .map(|(var, _)| *var)
            .chain(aggregates.iter().map(|aggregate| aggregate.result))
            .collect(),
        Relation::Recursion { columns, previous, .. } => [&columns[..], previous].concat(),
        Relation::Window { result, .. } => vec![*result],
        Relation::Write(write) => {
            let mut vars = write.result.clone();
            if let WriteKind::Insert { on_conflict: Some(OnConflict { update: Some(action), .. }), .. } =
                &write.kind
            {
                vars.extend(action.existing.iter().chain(&action.excluded));
            }
            vars
        }
        Relation::Filter { .. }
        | Relation::Join { .. }
        | Relation::Distinct { .. }
        | Relation::Sort { .. }
        | Relation::Limit { .. } => Vec::new(),
    }
}

/// Returns the variables that a relation or anything below it defines.
pub(super) fn defined(relation: &Relation) -> Vars {
    let (mut vars, mut pending) = (Vec::new(), vec![relation]);
    while let Some(relation) = pending.pop() {
        vars.extend(own_vars(relation));
        pending.extend(parts(relation).0);
    }
    vars.into_iter().collect()
}

/// Replaces the variables for which there is a `replacement`. The relations of subqueries stay as they are.
pub(super) fn substitute(expr: &mut Expr, replacement: &impl Fn(Var) -> Option<Expr>) {
    if let Expr::Var(var, ty) = *expr {
        if let Some(value) = replacement(var) {
            *expr = retyped(value, ty);
        }
    } else {
        expr.children_mut().into_iter().for_each(|child| substitute(child, replacement));
    }
}

/// Gives an expression a type whose values look the same. Clients see the types, so no rewrite may change them.
pub(super) fn retyped(expr: Expr, ty: sql_types::Type) -> Expr {
    match expr {
        _ if expr.ty() == ty => expr,
        Expr::Const(value, _) => Expr::Const(value, ty),
        Expr::Var(var, _) => Expr::Var(var, ty),
        Expr::Parameter(position, _) => Expr::Parameter(position, ty),
        _ => Expr::Coalesce(vec![expr], ty),
    }
}

/// Returns whether an expression is so small that it can be repeated in place of a variable.
pub(super) fn is_simple(expr: &Expr) -> bool {
    let is_leaf = |expr: &Expr| matches!(expr, Expr::Const(..) | Expr::Var(..) | Expr::Parameter(..));
    is_leaf(expr) || matches!(expr, Expr::Cast(inner, ..) if is_leaf(inner))
}
