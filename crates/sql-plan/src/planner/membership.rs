//! Rewrites the `IN`s of a filter that would go through all their values for each row.

use sql_functions::resolve;
use sql_types::{NoNames, Value};

use super::Planner;
use super::fold::junction;
use super::walk::is_simple;
use sql_ir::{Application, Comparison, Expr, Relation, Subquery, SubqueryId};

/// A list of up to this many constants is faster to go through than to look up.
const SHORT_LIST: usize = 16;

impl Planner {
    /// Rewrites a condition for which NULL counts as false.
    pub(super) fn speed_up_membership(&mut self, condition: &mut Expr) {
        let faster = match &*condition {
            Expr::Or(arms) => self.rows_to_subquery(arms),
            Expr::Subquery(id, usage) => match &**usage {
                Subquery::Any(test) if !self.analysis.has_members(*id) => self.correlated(*id, test),
                _ => None,
            },
            _ => self.list_to_subquery(condition),
        };
        if let Some(faster) = faster {
            *condition = faster;
        } else if let Expr::And(operands) | Expr::Or(operands) = condition {
            operands.iter_mut().for_each(|operand| self.speed_up_membership(operand));
        }
    }

    /// Moves the test of an `IN` into its subquery, where it can use an index or a cache.
    pub(super) fn correlated(&mut self, id: SubqueryId, test: &Expr) -> Option<Expr> {
        if !test.terms().iter().all(|term| equality(term).is_some())
            || self.analysis.subquery(id).volatile
            || self.analysis.is_volatile(test)
        {
            return None;
        }
        let input = Box::new(self.subqueries[id.0].clone()?);
        Some(self.new_subquery(Relation::Filter { input, condition: test.clone() }, Subquery::Exists))
    }

    /// Turns `(a = 1 AND b = 2) OR (a = 3 AND b = 4) OR …` into `(a, b) IN (VALUES …)`.
    fn rows_to_subquery(&mut self, arms: &[Expr]) -> Option<Expr> {
        let first = arms.first().filter(|_| arms.len() > SHORT_LIST)?;
        let first: Vec<_> = first.terms().iter().map(equality).collect::<Option<_>>()?;
        let value = |(term, [key, _]): (&Expr, &&[Expr; 2])| {
            let [other, value] = equality(term)?;
            let is_fixed = is_simple(value) && self.analysis.is_within(value, &[].into());
            (other == key && is_simple(key) && is_fixed).then(|| value.clone())
        };
        let row = |arm: &Expr| {
            let terms = Some(arm.terms()).filter(|terms| terms.len() == first.len())?;
            terms.iter().zip(&first).map(value).collect()
        };
        let rows = arms.iter().map(row).collect::<Option<_>>()?;
        let columns: Vec<_> = first.iter().map(|_| self.new_var("value")).collect();
        let test = first.iter().zip(&columns).map(|([key, value], var)| {
            Expr::Compare(Comparison::Equal, Box::new([key.clone(), Expr::Var(*var, value.ty())]))
        });
        let test = junction(false, test);
        Some(self.new_subquery(Relation::Values { rows, columns }, Subquery::Any(test)))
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
            Expr::Parameter(..) => true,
            // For `ALL`, it would still be computed for each row, to see whether it is NULL.
            _ => !all,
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
        // `NOT IN` would take an array that is NULL for an empty one.
        let not = |operand| Expr::Not(Box::new(operand));
        Some(if *all { Expr::And(vec![not(Expr::IsNull(array.clone())), not(any)]) } else { any })
    }

    pub(super) fn new_subquery(&mut self, relation: Relation, usage: Subquery) -> Expr {
        self.analysis.add_subquery(&relation, &usage);
        self.subqueries.push(Some(relation));
        Expr::Subquery(SubqueryId(self.subqueries.len() - 1), Box::new(usage))
    }
}

fn equality(term: &Expr) -> Option<&[Expr; 2]> {
    match term {
        Expr::Compare(Comparison::Equal, sides) => Some(sides),
        _ => None,
    }
}
