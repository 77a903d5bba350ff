//! Guesses how much a relation reads under some conditions, without planning it.

use super::access::{Access, Source, TABLE_ROWS};
use super::walk::defined;
use super::{Planner, Want};
use sql_ir::{Comparison, Expr, JoinKind, Relation, SetOperator};

#[derive(Clone, Copy)]
pub(super) struct Estimate {
    /// The rows that it reads, or that the first table of a join does.
    pub read: f64,
    /// The rows that it returns.
    pub rows: f64,
}

impl Estimate {
    fn of(rows: f64) -> Self {
        Self { read: rows, rows }
    }

    fn filtered<'a>(self, conditions: impl IntoIterator<Item = &'a &'a Expr>) -> Self {
        let share: f64 = conditions.into_iter().map(|condition| share(condition)).product();
        Self { rows: (self.rows * share).max(1.0), ..self }
    }
}

/// Guesses the share of rows for which a condition is true.
fn share(condition: &Expr) -> f64 {
    match condition {
        Expr::Compare(Comparison::Equal, _) => 0.002,
        Expr::Quantified { all: false, test, .. } => (share(test) * 5.0).min(0.5),
        Expr::And(terms) => terms.iter().map(share).product(),
        Expr::Or(arms) => arms.iter().map(share).sum::<f64>().min(0.9),
        _ => 0.5,
    }
}

impl Planner {
    pub(super) fn estimate(&self, relation: &Relation, conditions: &[&Expr]) -> Estimate {
        match relation {
            Relation::Table { table, columns, .. } => {
                let access = Source::new(self, table, columns).access(conditions, &Want::default());
                let is_implied =
                    |position| matches!(&access, Access::One(path) if path.implied.contains(&position));
                let rest = conditions.iter().enumerate().filter(|(position, _)| !is_implied(*position));
                Estimate::of(access.read()).filtered(rest.map(|(_, condition)| condition))
            }
            Relation::Values { rows, .. } => Estimate::of((rows.len() as f64).min(TABLE_ROWS / 10.0)),
            Relation::Functions { .. } | Relation::Limit { .. } | Relation::Recursion { .. } => {
                Estimate::of(100.0).filtered(conditions)
            }
            Relation::System { table, columns } if self.system_key(table, columns, conditions).is_some() => {
                Estimate::of(5.0)
            }
            Relation::System { .. } | Relation::Cte { .. } | Relation::Write(_) => {
                Estimate::of(TABLE_ROWS / 2.0).filtered(conditions)
            }
            Relation::Filter { input, condition } => self.estimate(
                input,
                &condition.terms().iter().chain(conditions.iter().copied()).collect::<Vec<_>>(),
            ),
            Relation::Group { keys, .. } if keys.is_empty() => Estimate::of(1.0),
            Relation::Project { input, .. }
            | Relation::Group { input, .. }
            | Relation::Window { input, .. }
            | Relation::Distinct { input, .. }
            | Relation::Sort { input, .. } => {
                let (below, above) = self.push_down(relation, conditions.iter().copied().cloned().collect());
                let input = self.estimate(input, &below.iter().collect::<Vec<_>>());
                input.filtered(&above.iter().collect::<Vec<_>>())
            }
            Relation::Join { kind: JoinKind::Full, .. }
            | Relation::Set { operator: SetOperator::Except, .. } => {
                Estimate::of(TABLE_ROWS).filtered(conditions)
            }
            Relation::Join { kind, left, right, condition } => {
                let on = condition.iter().filter(|_| *kind == JoinKind::Inner).flat_map(Expr::terms);
                let side = |side, other| {
                    let other = defined(other);
                    let own = on.clone().chain(conditions.iter().copied());
                    let own: Vec<_> = own.filter(|term| self.analysis.is_independent(term, &other)).collect();
                    self.estimate(side, &own)
                };
                let first = side(left, right);
                let second = (*kind == JoinKind::Inner && self.analysis.summary(right).free.is_empty())
                    .then(|| side(right, left));
                second.filter(|second| second.read < first.read).unwrap_or(first)
            }
            Relation::Set { inputs, columns, .. } => {
                let [first, second] = inputs.each_ref().map(|(input, values)| {
                    let definitions: Vec<_> = columns.iter().copied().zip(values.iter().cloned()).collect();
                    let below: Vec<_> = conditions
                        .iter()
                        .filter_map(|term| self.rewrite(term, &definitions, columns))
                        .collect();
                    self.estimate(input, &below.iter().collect::<Vec<_>>())
                });
                Estimate { read: first.read + second.read, rows: first.rows + second.rows }
            }
        }
    }

    /// Returns whether the conditions that use outer variables let an index find the rows of a relation.
    pub(super) fn seeks(&self, relation: &Relation, conditions: &[Expr]) -> bool {
        let summary = self.analysis.summary(relation);
        let all: Vec<_> = conditions.iter().collect();
        let local: Vec<_> =
            conditions.iter().filter(|term| self.analysis.is_within(term, &summary.defined)).collect();
        local.len() < all.len()
            && !summary.volatile
            && self.estimate(relation, &all).read < self.estimate(relation, &local).read
    }

    /// Returns whether an index has the rows of a relation in the wanted order.
    pub(super) fn has_order(&self, relation: &Relation, conditions: &[&Expr], want: &Want) -> bool {
        match relation {
            Relation::Table { table, columns, .. } => {
                Source::new(self, table, columns).access(conditions, want).is_ordered()
            }
            Relation::Filter { input, condition } => {
                let all: Vec<_> = condition.terms().iter().chain(conditions.iter().copied()).collect();
                self.has_order(input, &all, want)
            }
            Relation::Project { input, .. } | Relation::Join { kind: JoinKind::Left, left: input, .. } => {
                self.has_order(input, &[], want)
            }
            _ => false,
        }
    }
}
