//! The parts of bound trees.

use sql_plan::{Expr, Relation, Var, WriteKind};

/// Calls `visit` for each variable in an expression, but not in the relations of its subqueries.
pub(crate) fn vars(value: &Expr, visit: &mut dyn FnMut(Var)) {
    match value {
        Expr::Var(var, _) => visit(*var),
        _ => value.children().into_iter().for_each(|child| vars(child, visit)),
    }
}

/// Declares a function that returns the inputs and the expressions of a relation, by either kind of reference.
macro_rules! parts {
    ($name:ident $($mutable:tt)?) => {
        pub(crate) fn $name(
            relation: &$($mutable)? Relation,
        ) -> (Vec<&$($mutable)? Relation>, Vec<&$($mutable)? Expr>) {
            let mut inputs: Vec<&$($mutable)? Relation> = Vec::new();
            let mut exprs: Vec<&$($mutable)? Expr> = Vec::new();
            match relation {
                Relation::Table { .. } | Relation::System { .. } | Relation::Cte { .. } => {}
                Relation::Values { rows, .. } => exprs.extend(rows.into_iter().flatten()),
                Relation::Functions { calls, .. } => exprs.extend(calls.into_iter().map(|(call, _)| call)),
                Relation::Filter { input, condition } => {
                    inputs.push(input);
                    exprs.push(condition);
                }
                Relation::Compute { input, columns } => {
                    inputs.push(input);
                    exprs.extend(columns.into_iter().map(|(_, value)| value));
                }
                Relation::Join { left, right, condition, .. } => {
                    inputs.push(left);
                    inputs.push(right);
                    exprs.extend(condition);
                }
                Relation::Group { input, keys, aggregates, .. } => {
                    inputs.push(input);
                    exprs.extend(keys.into_iter().map(|(_, key)| key));
                    for sql_plan::Aggregate { call, order, filter, .. } in aggregates {
                        exprs.extend(&$($mutable)? call.arguments);
                        exprs.extend(order.into_iter().map(|key| &$($mutable)? key.value));
                        exprs.extend(filter);
                    }
                }
                Relation::Window { input, partition, order, .. } => {
                    inputs.push(input);
                    exprs.extend(partition);
                    exprs.extend(order.into_iter().map(|key| &$($mutable)? key.value));
                }
                Relation::Distinct { input, keys } => {
                    inputs.push(input);
                    exprs.extend(keys);
                }
                Relation::Sort { input, keys } => {
                    inputs.push(input);
                    exprs.extend(keys.into_iter().map(|key| &$($mutable)? key.value));
                }
                Relation::Limit { input, limit, offset } => {
                    inputs.push(input);
                    exprs.extend(limit.into_iter().chain(offset));
                }
                Relation::Set { inputs: sides, .. } | Relation::Recursion { inputs: sides, .. } => {
                    for (input, values) in &$($mutable)? **sides {
                        inputs.push(input);
                        exprs.extend(values);
                    }
                }
                Relation::Write(write) => {
                    inputs.push(&$($mutable)? write.input);
                    match &$($mutable)? write.kind {
                        WriteKind::Insert { values, on_conflict } => {
                            exprs.extend(values);
                            if let Some(sql_plan::OnConflict { update: Some(action), .. }) = on_conflict {
                                for (_, value) in &$($mutable)? action.assignments {
                                    exprs.push(value);
                                }
                                exprs.extend(&$($mutable)? action.condition);
                            }
                        }
                        WriteKind::Update { assignments, .. } => {
                            exprs.extend(assignments.into_iter().map(|(_, value)| value));
                        }
                        WriteKind::Delete { .. } => {}
                    }
                }
            }
            (inputs, exprs)
        }
    };
}

parts!(parts);
parts!(parts_mut mut);
