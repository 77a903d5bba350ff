//! Rewrites the `IN`s of a filter that would go through all their values for each row.

use sql_functions::resolve;
use sql_types::{NoNames, Value};

use super::Planner;
use super::conditions::terms;
use crate::{Application, Comparison, Expr, Relation, Subquery, SubqueryId};

/// A list of up to this many constants is faster to go through than to look up.
const SHORT_LIST: usize = 16;

impl Planner {
    /// Rewrites a condition for which NULL counts as false.
    pub(super) fn speed_up_membership(&mut self, condition: &mut Expr) {
        if let Expr::And(operands) | Expr::Or(operands) = condition {
            operands.iter_mut().for_each(|operand| self.speed_up_membership(operand));
        } else if let Some(faster) =
            self.any_to_exists(condition).or_else(|| self.list_to_subquery(condition))
        {
            *condition = faster;
        }
    }

    /// Moves the test of an `IN` into its subquery, where it can use an index or a cache.
    fn any_to_exists(&mut self, condition: &Expr) -> Option<Expr> {
        let Expr::Subquery(id, usage) = condition else { return None };
        let Subquery::Any(test) = &**usage else { return None };
        if !terms(test).iter().all(|term| matches!(term, Expr::Compare(Comparison::Equal, _)))
            || self.analysis.members(*id).is_some()
            || self.analysis.subquery(*id).volatile
            || self.analysis.is_volatile(test)
        {
            return None;
        }
        let input = Box::new(self.subqueries[id.0].clone()?);
        Some(self.new_subquery(Relation::Filter { input, condition: test.clone() }, Subquery::Exists))
    }

    /// Turns `= ANY (array)` into `IN (SELECT unnest(array))`, whose values are kept as a set.
    fn list_to_subquery(&mut self, condition: &Expr) -> Option<Expr> {
        let Expr::Quantified { all, array, element, test } = condition else { return None };
        let sides = match (all, &**test) {
            (false, Expr::Compare(Comparison::Equal, sides))
            | (true, Expr::Compare(Comparison::NotEqual, sides)) => sides,
            _ => return None,
        };
        let may_be_long = match &**array {
            Expr::Const(Value::Array(list), _) => list.elements.len() > SHORT_LIST,
            Expr::Array(list, _) => list.len() > SHORT_LIST,
            // It may be NULL, and `NOT IN` would take that for an empty list.
            Expr::Parameter(..) | Expr::Cast(..) => !all,
            _ => false,
        };
        if !may_be_long || !self.analysis.is_within(array, &[].into()) || self.analysis.is_volatile(test) {
            return None;
        }
        let unnest = resolve::function("unnest", &[array.ty()], &[], &NoNames).ok()?;
        let call = Expr::Call(Box::new(Application {
            has_keywords: false,
            function: unnest.function,
            arguments: vec![(**array).clone()],
            types: unnest.arguments,
            result: unnest.result,
        }));
        let relation = Relation::Functions { calls: vec![(call, vec![*element])], ordinality: None };
        let any = self.new_subquery(relation, Subquery::Any(Expr::Compare(Comparison::Equal, sides.clone())));
        Some(if *all { Expr::Not(Box::new(any)) } else { any })
    }

    fn new_subquery(&mut self, relation: Relation, usage: Subquery) -> Expr {
        self.analysis.add_subquery(&relation, &usage);
        self.subqueries.push(Some(relation));
        Expr::Subquery(SubqueryId(self.subqueries.len() - 1), Box::new(usage))
    }
}
