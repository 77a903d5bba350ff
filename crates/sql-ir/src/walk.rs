//! The parts of a relation.

use crate::{Aggregate, Application, ConflictAction, Expr, OnConflict, Relation, SortKey, Write, WriteKind};

/// Declares the methods that list the expressions of a write, and the inputs and expressions of a relation, either
/// to read them or to change them.
macro_rules! parts {
    ($of_write:ident, $of_relation:ident $(, $mut:tt)?) => {
        impl WriteKind {
            /// Returns the expressions of the write.
            pub fn $of_write(&$($mut)? self) -> Vec<&$($mut)? Expr> {
                let mut exprs = Vec::new();
                match self {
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
        }

        impl Relation {
            /// Returns the inputs of the relation, and its own expressions.
            pub fn $of_relation(&$($mut)? self) -> (Vec<&$($mut)? Relation>, Vec<&$($mut)? Expr>) {
                let mut inputs: Vec<&$($mut)? Relation> = Vec::new();
                let mut exprs: Vec<&$($mut)? Expr> = Vec::new();
                match self {
                    Relation::Table { .. } | Relation::System { .. } | Relation::Cte { .. } => {}
                    Relation::Values { rows, .. } => exprs.extend(IntoIterator::into_iter(rows).flatten()),
                    Relation::Functions { calls, .. } => {
                        exprs.extend(IntoIterator::into_iter(calls).map(|(call, _)| call));
                    }
                    Relation::Filter { input, condition } => {
                        inputs.push(input);
                        exprs.push(condition);
                    }
                    Relation::Project { input, columns } => {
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
                        exprs = kind.$of_write();
                    }
                }
                (inputs, exprs)
            }
        }
    };
}

parts!(exprs, parts);
parts!(exprs_mut, parts_mut, mut);
