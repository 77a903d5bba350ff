//! Decides whether an `IN` or an `EXISTS` runs its subquery once, or once for each row around it.
//!
//! The two say the same in a filter, so whichever side reads fewer rows can look up the other.

use sql_types::Value;

use super::Planner;
use super::conditions::{Equalities, peel};
use super::fold::junction;
use sql_ir::{Comparison, Expr, Relation, Subquery, SubqueryId};

/// The form is only changed if one side reads this many times more than the other.
const MARGIN: f64 = 5.0;

impl Planner {
    /// Gives the subqueries among the conditions of a relation the form that reads less.
    pub(super) fn orient_subqueries(&mut self, relation: &Relation, conditions: &mut [Expr]) {
        let is_subquery = |condition: &&Expr| matches!(condition, Expr::Subquery(..));
        if !conditions.iter().any(|condition| is_subquery(&condition)) {
            return;
        }
        let others: Vec<_> = conditions.iter().filter(|condition| !is_subquery(condition)).collect();
        let outer = self.estimate(relation, &others).read;
        for condition in conditions {
            let Expr::Subquery(id, usage) = &*condition else { continue };
            let better = match &**usage {
                Subquery::Any(test) if self.is_better_looked_up(*id, test, outer) => {
                    self.correlated(*id, test)
                }
                Subquery::Exists => self
                    .uncorrelated(*id, outer)
                    .filter(|any| self.estimate(relation, &[any]).read * MARGIN < outer),
                _ => None,
            };
            if let Some(better) = better {
                *condition = better;
            }
        }
    }

    /// Returns whether an index finds the values of an `IN`, which are many more than the `outer` rows that are tested.
    fn is_better_looked_up(&self, id: SubqueryId, test: &Expr, outer: f64) -> bool {
        let Some(relation) = self.subqueries[id.0].as_ref().filter(|_| !self.repeated) else { return false };
        let is_constant = self.analysis.is_within(test, &self.analysis.subquery(id).defined);
        let inner = self.estimate(relation, &[]).read;
        (is_constant || outer * MARGIN < inner) && self.estimate(relation, &[test]).read * MARGIN < inner
    }

    /// Turns `EXISTS (SELECT … WHERE a = outer)` into `outer IN (SELECT a …)`, if that reads much less than `outer` rows.
    fn uncorrelated(&mut self, id: SubqueryId, outer: f64) -> Option<Expr> {
        let relation = self.subqueries[id.0].as_ref().filter(|_| !self.analysis.subquery(id).volatile)?;
        let (input, conditions) = peel(without_outputs(relation).clone(), Vec::new());
        let summary = self.analysis.summary(&input);
        let (local, correlated): (Vec<_>, _) =
            conditions.into_iter().partition(|term| self.analysis.is_within(term, &summary.defined));
        let Equalities { keys, probes, rest } = self.equalities(correlated, &summary.defined);
        let inner = self.estimate(&input, &local.iter().collect::<Vec<_>>()).read;
        if keys.is_empty() || !rest.is_empty() || !summary.free.is_empty() || inner * MARGIN >= outer {
            return None;
        }
        let equal = |(probe, key)| Expr::Compare(Comparison::Equal, Box::new([probe, key]));
        let test = junction(false, probes.into_iter().zip(keys).map(equal));
        let relation = Relation::Filter { input: Box::new(input), condition: junction(false, local) };
        Some(self.new_subquery(relation, Subquery::Any(test)))
    }
}

/// Leaves out what does not change whether there is a row.
fn without_outputs(relation: &Relation) -> &Relation {
    match relation {
        Relation::Project { input, .. }
        | Relation::Sort { input, .. }
        | Relation::Limit { input, limit: Some(Expr::Const(Value::Int(1..), _)), offset: None } => {
            without_outputs(input)
        }
        _ => relation,
    }
}
