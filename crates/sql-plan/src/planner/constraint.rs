//! Finds what a condition says about one column, in a form from which a scan can compute its spans.

use sql_types::{Scalar, Type, Value};

use super::analysis::Analysis;
use super::walk::Vars;
use sql_ir::{Comparison, Constraint, Expr, Subquery, Var};

/// The number of values that an array or a subquery is taken to have, if that is not known.
const UNKNOWN_LIST: f64 = 5.0;

/// A column of a table that is to be scanned.
pub(super) struct Column<'a> {
    pub analysis: &'a Analysis,
    pub var: Var,
    /// The variables of the table, none of which is known when the scan starts.
    pub table: &'a Vars,
}

/// The values that a condition allows, and whether it is true for all of them.
pub(super) struct Found {
    pub constraint: Constraint,
    pub exact: bool,
}

impl Column<'_> {
    pub fn constraint(&self, condition: &Expr) -> Option<Found> {
        let exact = |constraint| Some(Found { constraint, exact: true });
        let is = |value| {
            exact(Constraint::Compare(Comparison::Equal, Expr::Const(Value::Bool(value), Type::BOOL)))
        };
        match condition {
            Expr::Compare(comparison, sides) => self.comparison(*comparison, sides),
            Expr::NotDistinct(sides) => {
                let equal = self.comparison(Comparison::Equal, sides)?.constraint;
                let constraint = match sides.iter().find(|side| self.is_known(side))? {
                    Expr::Const(value, _) if !value.is_null() => equal,
                    value => {
                        let is_null = Constraint::When(Expr::IsNull(Box::new(value.clone())));
                        Constraint::Any(vec![equal, Constraint::All(vec![Constraint::Null, is_null])])
                    }
                };
                Some(Found { constraint, exact: false })
            }
            Expr::Var(..) if self.is(condition) => is(true),
            Expr::IsNull(operand) if self.is(operand) => exact(Constraint::Null),
            Expr::Not(operand) => match &**operand {
                Expr::IsNull(operand) if self.is(operand) => exact(Constraint::NotNull),
                operand if self.is(operand) => is(false),
                _ => None,
            },
            Expr::And(terms) => {
                let found: Vec<_> = terms.iter().filter_map(|term| self.constraint(term)).collect();
                let exact = found.len() == terms.len() && found.iter().all(|found| found.exact);
                Some(Found {
                    constraint: all(found.into_iter().map(|found| found.constraint).collect())?,
                    exact,
                })
            }
            Expr::Or(arms) => {
                // Optional filters are written as `$1 IS NULL OR id = $1`.
                let is_switch = |arm: &Expr| !arm.waits() && self.analysis.is_within(arm, &Vars::new());
                let of_arm = |arm: &Expr| {
                    if is_switch(arm) { exact(Constraint::When(arm.clone())) } else { self.constraint(arm) }
                };
                let found: Vec<_> = arms.iter().map(of_arm).collect::<Option<_>>()?;
                let exact = found.iter().all(|found| found.exact);
                let constraint = Constraint::Any(found.into_iter().map(|found| found.constraint).collect());
                Some(Found { constraint, exact })
            }
            Expr::Quantified { all: false, array, element, test } => {
                let Found { constraint, exact } = self.constraint(test).filter(|_| self.is_known(array))?;
                Some(Found {
                    constraint: Constraint::Elements((**array).clone(), *element, constraint.into()),
                    exact,
                })
            }
            Expr::Subquery(id, usage) => {
                let Subquery::Any(test) = &**usage else { return None };
                let Found { constraint, exact } = self.constraint(test)?;
                let subquery = self.analysis.subquery(*id);
                let is_known =
                    subquery.free.is_empty() || !subquery.volatile && subquery.free.is_disjoint(self.table);
                (is_known && points(&constraint).is_some())
                    .then(|| Found { constraint: Constraint::Rows(*id, constraint.into()), exact })
            }
            Expr::Call(call) if call.function.name == "~~" => match &call.arguments[..] {
                [_, Expr::Const(Value::Text(pattern), _)] if pattern.starts_with(['%', '_']) => None,
                [text, pattern]
                    if self.is(text) && text.ty().base() == Type::TEXT && self.is_known(pattern) =>
                {
                    Some(Found { constraint: Constraint::Like(pattern.clone()), exact: false })
                }
                _ => None,
            },
            _ => None,
        }
    }

    /// Finds what a condition such as `a > 1 OR b > 2` says about the `next` column, where this one is 1. That is how
    /// rows are compared, and how clients ask for the page after a row.
    pub fn tie(&self, next: &Self, condition: &Expr) -> Option<Constraint> {
        let Expr::Or(arms) = condition else { return None };
        let excluded = |arm: &Expr| match self.constraint(arm)?.constraint {
            Constraint::Compare(Comparison::Less | Comparison::Greater, value) => Some(value),
            _ => None,
        };
        let value = arms.iter().find_map(excluded)?;
        let others = arms.iter().filter(|arm| excluded(arm).as_ref() != Some(&value));
        let mut parts: Vec<_> =
            others.map(|arm| Some(next.constraint(arm)?.constraint)).collect::<Option<_>>()?;
        let union = if parts.len() > 1 { Constraint::Any(parts) } else { parts.pop()? };
        Some(Constraint::Tie(value, Box::new(union)))
    }

    fn comparison(&self, comparison: Comparison, [left, right]: &[Expr; 2]) -> Option<Found> {
        if comparison == Comparison::NotEqual {
            return None;
        }
        [(left, comparison, right), (right, comparison.mirrored(), left)].into_iter().find_map(
            |(column, comparison, value)| {
                let (constraint, exact): (fn(_, _) -> _, _) = match column {
                    _ if self.is(column) => (Constraint::Compare, true),
                    Expr::Cast(column, to, _) if self.is(column) && keeps_order(column.ty(), *to) => {
                        (Constraint::Rounded, false)
                    }
                    _ => return None,
                };
                self.is_known(value)
                    .then(|| Found { constraint: constraint(comparison, value.clone()), exact })
            },
        )
    }

    fn is(&self, expr: &Expr) -> bool {
        matches!(expr, Expr::Var(var, _) if *var == self.var)
    }

    fn is_known(&self, expr: &Expr) -> bool {
        self.analysis.is_independent(expr, self.table)
    }
}

/// Returns whether a cast is to a finer type, whose values can be rounded back.
fn keeps_order(from: Type, to: Type) -> bool {
    match from.scalar {
        Scalar::Int2 | Scalar::Int4 => to == Type::NUMERIC || to == Type::FLOAT8,
        Scalar::Int8 => to == Type::NUMERIC,
        Scalar::Date | Scalar::Timestamp => to == Type::TIMESTAMP || to == Type::TIMESTAMPTZ,
        _ => false,
    }
}

/// Returns the intersection, unless there is nothing to intersect.
pub(super) fn all(mut constraints: Vec<Constraint>) -> Option<Constraint> {
    if constraints.len() > 1 { Some(Constraint::All(constraints)) } else { constraints.pop() }
}

/// Guesses the number of values that a constraint allows, unless it allows ranges.
pub(super) fn points(constraint: &Constraint) -> Option<f64> {
    match constraint {
        Constraint::Compare(Comparison::Equal, _)
        | Constraint::Rounded(Comparison::Equal, _)
        | Constraint::Null => Some(1.0),
        Constraint::Compare(..)
        | Constraint::Rounded(..)
        | Constraint::Like(_)
        | Constraint::NotNull
        | Constraint::When(_)
        | Constraint::Tie(..) => None,
        Constraint::All(parts) => parts.iter().filter_map(points).reduce(f64::min),
        Constraint::Any(parts) => parts.iter().map(points).sum(),
        Constraint::Elements(array, _, each) => Some(length(array) * points(each)?),
        Constraint::Rows(_, each) => Some(UNKNOWN_LIST * points(each)?),
    }
}

/// Guesses the share of rows that a constraint allows.
pub(super) fn share(constraint: &Constraint) -> f64 {
    match constraint {
        Constraint::NotNull => 0.9,
        Constraint::All(parts) => parts.iter().map(share).product::<f64>().max(0.005),
        Constraint::Any(parts) => parts.iter().map(share).sum::<f64>().min(0.3),
        Constraint::Elements(array, _, each) => (length(array) * share(each)).min(0.3),
        Constraint::Like(_) => 0.01,
        Constraint::When(_) => 0.25,
        _ if points(constraint).is_some() => 0.005,
        _ => 0.1,
    }
}

fn length(array: &Expr) -> f64 {
    match array {
        Expr::Const(Value::Array(array), _) => array.elements.len() as f64,
        Expr::Array(elements, _) => elements.len() as f64,
        _ => UNKNOWN_LIST,
    }
}
