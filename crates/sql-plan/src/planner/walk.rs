//! Finds and replaces the variables of relations and expressions.

use std::collections::BTreeSet;

use sql_ir::{Expr, OnConflict, Relation, Var, WriteKind};

pub(super) type Vars = BTreeSet<Var>;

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
        Relation::Project { columns, .. } => columns.iter().map(|(var, _)| *var).collect(),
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
        pending.extend(relation.parts().0);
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
