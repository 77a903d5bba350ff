//! Takes conditions apart, moves them towards the tables, and draws conclusions from them.

use std::collections::BTreeMap;

use sql_types::{Type, Value};

use super::Planner;
use super::fold::junction;
use super::walk::{Vars, is_simple, own_vars, substitute};
use sql_ir::{Comparison, Expr, Operator, Relation, Subquery, Var};

/// Searching an `OR` for common terms takes quadratic time, so it is only done if its first arm has at most this many.
const MAX_COMMON_TERMS: usize = 16;

/// Splits a condition into those that must all be true.
pub(super) fn conjuncts(condition: Expr) -> Vec<Expr> {
    match condition {
        Expr::And(terms) => terms.into_iter().flat_map(conjuncts).collect(),
        Expr::Const(Value::Bool(true), _) => Vec::new(),
        Expr::Or(arms) => factor(arms),
        _ => vec![condition],
    }
}

/// Turns `(a AND b) OR (a AND c)` into `a` and `b OR c`.
fn factor(arms: Vec<Expr>) -> Vec<Expr> {
    let candidates =
        arms.first().map(Expr::terms).filter(|terms| terms.len() <= MAX_COMMON_TERMS).unwrap_or_default();
    let is_common = |term: &&Expr| {
        matches!(term, Expr::Compare(_, sides) if sides.iter().all(is_simple))
            && arms.iter().all(|arm| arm.terms().contains(term))
    };
    let mut common: Vec<_> = candidates.iter().filter(is_common).cloned().collect();
    if common.is_empty() {
        return vec![Expr::Or(arms)];
    }
    let rest =
        |arm: &Expr| junction(false, arm.terms().iter().filter(|term| !common.contains(term)).cloned());
    let rest = junction(true, arms.iter().map(rest));
    common.push(rest);
    common
}

/// Takes the filters off the top of a relation. Their conditions come first, because they may guard the others.
pub(super) fn peel(mut relation: Relation, mut conditions: Vec<Expr>) -> (Relation, Vec<Expr>) {
    while let Relation::Filter { input, condition } = relation {
        conditions.splice(0..0, conjuncts(condition));
        relation = *input;
    }
    (relation, conditions)
}

/// Returns whether a condition cannot be true if all these variables are NULL.
pub(super) fn rejects_null(condition: &Expr, vars: &Vars) -> bool {
    match condition {
        Expr::And(terms) => terms.iter().any(|term| rejects_null(term, vars)),
        Expr::Or(arms) => arms.iter().all(|arm| rejects_null(arm, vars)),
        Expr::Quantified { all: false, test, .. } => rejects_null(test, vars),
        Expr::Subquery(_, usage) => matches!(&**usage, Subquery::Any(test) if rejects_null(test, vars)),
        Expr::Not(operand) => match &**operand {
            Expr::IsNull(value) => is_null(value, vars),
            operand => is_null(operand, vars),
        },
        _ => is_null(condition, vars),
    }
}

fn is_null(expr: &Expr, vars: &Vars) -> bool {
    match expr {
        Expr::Var(var, _) => vars.contains(var),
        Expr::Call(call) => call.function.strict && call.arguments.iter().any(|value| is_null(value, vars)),
        Expr::Cast(operand, ..) | Expr::Not(operand) => is_null(operand, vars),
        Expr::Compare(_, sides) => sides.iter().any(|side| is_null(side, vars)),
        _ => false,
    }
}

fn may_fail(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(_) | Expr::Cast(..)) || expr.children().into_iter().any(may_fail)
}

/// The equalities by which rows can be found in memory, and the other conditions.
#[derive(Default)]
pub(super) struct Equalities {
    /// The sides that are computed from the rows.
    pub keys: Vec<Expr>,
    /// The sides that are known beforehand.
    pub probes: Vec<Expr>,
    pub rest: Vec<Expr>,
}

impl Planner {
    /// Returns a condition on the rows of a relation as one on the rows of its input, if it can be tested there.
    pub(super) fn below(&self, relation: &Relation, condition: &Expr) -> Option<Expr> {
        match relation {
            Relation::Sort { .. } => Some(condition.clone()),
            Relation::Project { columns, .. } => self.rewrite(condition, columns, &own_vars(relation)),
            _ if self.analysis.is_volatile(condition) => None,
            Relation::Group { keys, .. } if !keys.is_empty() => {
                self.rewrite(condition, keys, &own_vars(relation))
            }
            Relation::Distinct { input, keys } | Relation::Window { input, partition: keys, .. } => {
                let mut others = super::walk::defined(input);
                others.extend(own_vars(relation));
                others.retain(|var| !keys.iter().any(|key| matches!(key, Expr::Var(key, _) if key == var)));
                self.analysis.is_independent(condition, &others).then(|| condition.clone())
            }
            _ => None,
        }
    }

    /// Replaces variables by their definitions, and returns `None` if one of the `hidden` ones remains.
    pub(super) fn rewrite(&self, expr: &Expr, definitions: &[(Var, Expr)], hidden: &[Var]) -> Option<Expr> {
        let mut expr = expr.clone();
        substitute(&mut expr, &|var| {
            let (_, value) = definitions.iter().find(|(defined, _)| *defined == var)?;
            is_simple(value).then(|| value.clone())
        });
        let uses = self.analysis.uses(&expr);
        hidden.iter().all(|var| !uses.contains(var)).then_some(expr)
    }

    /// Splits conditions into those for the input of a relation, and those that stay above it.
    pub(super) fn push_down(&self, relation: &Relation, conditions: Vec<Expr>) -> (Vec<Expr>, Vec<Expr>) {
        let (mut below, mut above) = (Vec::new(), Vec::new());
        for condition in conditions {
            match self.below(relation, &condition) {
                Some(rewritten) => below.push(rewritten),
                None => above.push(condition),
            }
        }
        (below, above)
    }

    /// Finds the equalities between rows with these variables and anything else.
    pub(super) fn equalities(&self, conditions: Vec<Expr>, vars: &Vars) -> Equalities {
        let mut found = Equalities::default();
        for condition in conditions {
            let sides = match &condition {
                Expr::Compare(Comparison::Equal, sides) => {
                    [(&sides[0], &sides[1]), (&sides[1], &sides[0])].into_iter().find(|(key, probe)| {
                        self.analysis.is_within(key, vars)
                            && !self.analysis.is_independent(key, vars)
                            && self.analysis.is_independent(probe, vars)
                    })
                }
                _ => None,
            };
            match sides {
                Some((key, probe)) => {
                    found.keys.push(key.clone());
                    found.probes.push(probe.clone());
                }
                None => found.rest.push(condition),
            }
        }
        found
    }

    /// Concludes `b = 1` from `a = b` and `a = 1`, for a join with these variables.
    pub(super) fn propagate_constants(&self, conditions: &mut Vec<Expr>, vars: &Vars) {
        let mut equals: BTreeMap<Var, Vec<(Var, Type)>> = BTreeMap::new();
        let mut constants = BTreeMap::new();
        for condition in conditions.iter() {
            let Expr::Compare(Comparison::Equal, sides) = condition else { continue };
            for sides in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
                match sides {
                    (Expr::Var(var, _), _) if !vars.contains(var) => {}
                    (Expr::Var(var, _), Expr::Var(other, ty)) if vars.contains(other) => {
                        equals.entry(*var).or_default().push((*other, *ty));
                    }
                    (Expr::Var(var, _), value)
                        if is_simple(value) && self.analysis.is_independent(value, vars) =>
                    {
                        constants.insert(*var, value.clone());
                    }
                    _ => {}
                }
            }
        }
        let mut pending: Vec<_> = constants.iter().map(|(var, value)| (*var, value.clone())).collect();
        while let Some((var, value)) = pending.pop() {
            for (other, ty) in equals.remove(&var).unwrap_or_default() {
                if constants.insert(other, value.clone()).is_none() {
                    conditions.push(Expr::Compare(
                        Comparison::Equal,
                        Box::new([Expr::Var(other, ty), value.clone()]),
                    ));
                    pending.push((other, value.clone()));
                }
            }
        }
    }

    /// Returns one condition for all of these, which tests the cheap ones first. As in PostgreSQL, `x <> 0` thus guards
    /// `1 / x > 0` even if it is written after it.
    pub(super) fn conjunction(&mut self, mut conditions: Vec<Expr>) -> Option<Expr> {
        conditions.sort_by_cached_key(|condition| (condition.waits(), may_fail(condition)));
        conditions.iter_mut().for_each(|condition| self.speed_up_membership(condition));
        (!conditions.is_empty()).then(|| junction(false, conditions))
    }

    pub(super) fn filter(&mut self, input: Operator, conditions: Vec<Expr>) -> Operator {
        match self.conjunction(conditions) {
            Some(condition) => Operator::Filter { input: Box::new(input), condition },
            None => input,
        }
    }
}
