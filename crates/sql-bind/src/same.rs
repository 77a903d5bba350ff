//! Whether two expressions are the same, as `GROUP BY` and `ORDER BY` have to know.
//!
//! Binding a text twice gives different numbers to the variables that it defines, so `==` does not tell.

use std::mem::discriminant;
use std::ops::Range;

use sql_ir::{Aggregate, Expr, Relation, SortKey, SubqueryId, Var};

use crate::binder::Binder;

impl Binder<'_> {
    pub(crate) fn same(&self, left: &Expr, right: &Expr) -> bool {
        Matcher { binder: self, renamed: Vec::new() }.expr(left, right)
    }

    pub(crate) fn same_aggregate(&self, left: &Aggregate, right: &Aggregate) -> bool {
        same_shape(left, right)
            && pairwise(&left.call.arguments, &right.call.arguments, |a, b| self.same(a, b))
            && pairwise(&left.order, &right.order, |a, b| self.same(&a.value, &b.value))
            && pairwise(left.filter.as_slice(), right.filter.as_slice(), |a, b| self.same(a, b))
    }
}

fn pairwise<T>(left: &[T], right: &[T], mut same: impl FnMut(&T, &T) -> bool) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(a, b)| same(a, b))
}

fn same_directions(left: &[SortKey], right: &[SortKey]) -> bool {
    pairwise(left, right, |a, b| a.direction == b.direction)
}

/// Compares aggregates apart from their expressions.
fn same_shape(left: &Aggregate, right: &Aggregate) -> bool {
    left.call.function == right.call.function
        && left.distinct == right.distinct
        && left.filter.is_some() == right.filter.is_some()
        && same_directions(&left.order, &right.order)
}

struct Matcher<'a> {
    binder: &'a Binder<'a>,
    /// Runs of variables that the left side defines, each with the first of their counterparts.
    renamed: Vec<(Range<usize>, usize)>,
}

impl Matcher<'_> {
    fn expr(&mut self, left: &Expr, right: &Expr) -> bool {
        let outer = self.renamed.len();
        let alike = match (left, right) {
            (Expr::Const(a, s), Expr::Const(b, t)) => return s == t && a.is_identical(b),
            (Expr::Var(a, _), Expr::Var(b, _)) => return a == b || self.is_renamed(*a, *b),
            (Expr::Parameter(a, _), Expr::Parameter(b, _)) => return a == b,
            (Expr::Call(a), Expr::Call(b)) => a.function == b.function,
            (Expr::Cast(_, a, _), Expr::Cast(_, b, _)) | (Expr::Array(_, a), Expr::Array(_, b)) => a == b,
            (Expr::Compare(a, _), Expr::Compare(b, _)) => a == b,
            (Expr::Extreme(a, ..), Expr::Extreme(b, ..)) => a == b,
            (Expr::Field(_, a, _), Expr::Field(_, b, _)) => a == b,
            (Expr::Record(a), Expr::Record(b)) => pairwise(a, b, |a, b| a.0 == b.0),
            (Expr::Let(a, _), Expr::Let(b, _)) => {
                self.rename(*a, *b);
                true
            }
            (Expr::Quantified { all: s, element: a, .. }, Expr::Quantified { all: t, element: b, .. }) => {
                self.rename(*a, *b);
                s == t
            }
            (Expr::Subquery(a, s), Expr::Subquery(b, t)) => {
                discriminant(&**s) == discriminant(&**t) && (a == b || self.subquery(*a, *b))
            }
            _ => discriminant(left) == discriminant(right),
        };
        let same = alike && pairwise(&left.children(), &right.children(), |a, b| self.expr(a, b));
        self.renamed.truncate(outer);
        same
    }

    fn rename(&mut self, left: Var, right: Var) {
        self.renamed.push((left.0 as usize..left.0 as usize + 1, right.0 as usize));
    }

    fn is_renamed(&self, left: Var, right: Var) -> bool {
        let (left, right) = (left.0 as usize, right.0 as usize);
        self.renamed.iter().any(|(run, first)| run.contains(&left) && first + (left - run.start) == right)
    }

    fn subquery(&mut self, left: SubqueryId, right: SubqueryId) -> bool {
        let (left, right) = (self.binder.subqueries.get(left), self.binder.subqueries.get(right));
        self.renamed.push((left.vars.clone(), right.vars.start));
        left.vars.len() == right.vars.len() && self.relation(&left.relation, &right.relation)
    }

    fn relation(&mut self, left: &Relation, right: &Relation) -> bool {
        use Relation::{Cte, Group, Join, Limit, Recursion, Set, Sort, System, Table, Values, Window};
        let alike = match (left, right) {
            (Table { table: a, .. }, Table { table: b, .. }) => a.id == b.id,
            (System { table: a, .. }, System { table: b, .. }) => a.id == b.id,
            (Values { rows: a, .. }, Values { rows: b, .. }) => a.len() == b.len(),
            (Cte { id: a, .. }, Cte { id: b, .. }) => a == b,
            (Join { kind: a, .. }, Join { kind: b, .. }) => a == b,
            (Group { aggregates: a, .. }, Group { aggregates: b, .. }) => pairwise(a, b, same_shape),
            (Window { ranking: s, order: a, .. }, Window { ranking: t, order: b, .. }) => {
                s == t && same_directions(a, b)
            }
            (Sort { keys: a, .. }, Sort { keys: b, .. }) => same_directions(a, b),
            (Limit { limit: a, .. }, Limit { limit: b, .. }) => a.is_some() == b.is_some(),
            (Set { operator: a, all: s, .. }, Set { operator: b, all: t, .. }) => (a, s) == (b, t),
            (Recursion { all: a, .. }, Recursion { all: b, .. }) => a == b,
            _ => discriminant(left) == discriminant(right),
        };
        let (left, right) = (left.parts(), right.parts());
        alike
            && pairwise(&left.1, &right.1, |a, b| self.expr(a, b))
            && pairwise(&left.0, &right.0, |a, b| self.relation(a, b))
    }
}
