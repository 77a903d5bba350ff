//! Evaluates constant expressions, and brings conditions into the forms that the other rules look for.
//!
//! An error here fails the statement even if it has no rows, so this evaluates what PostgreSQL does and no more.

use std::collections::BTreeMap;
use std::mem;

use sql_functions::{Body, Environment, LARGE_BYTES, cast};
use sql_types::{Error, Result, Type, Value};

use super::modifier::narrow;
use super::walk::{is_simple, retyped, substitute};
use sql_ir::{Evaluator, Expr, Relation, Statement, Var};

/// Folds a statement. Returns the errors of computed columns, which only count if the column is used.
pub(super) fn fold(statement: &mut Statement, environment: &dyn Environment) -> Result<BTreeMap<Var, Error>> {
    let mut registers = vec![Value::Null; statement.vars.len()];
    let mut folder = Folder {
        evaluator: Evaluator { registers: &mut registers, parameters: &[], environment },
        outcomes: vec![None; statement.subqueries.len()],
        subqueries: &mut statement.subqueries,
        failures: BTreeMap::new(),
    };
    statement.outputs.iter_mut().flatten().try_for_each(|output| folder.expr(&mut output.value))?;
    folder.relation(&mut statement.root)?;
    for (relation, values) in &mut statement.ctes {
        folder.relation(relation)?;
        values.iter_mut().try_for_each(|value| folder.expr(value))?;
    }
    Ok(folder.failures)
}

struct Folder<'a> {
    evaluator: Evaluator<'a>,
    subqueries: &'a mut [Relation],
    /// How it went for each subquery that has been reached.
    outcomes: Vec<Option<Result<()>>>,
    failures: BTreeMap<Var, Error>,
}

impl Folder<'_> {
    fn relation(&mut self, relation: &mut Relation) -> Result<()> {
        if let Relation::Project { input, columns } = relation {
            for (var, value) in columns {
                if let Err(error) = self.expr(value) {
                    self.failures.insert(*var, error);
                }
            }
            return self.relation(input);
        }
        let (inputs, exprs) = relation.parts_mut();
        exprs.into_iter().try_for_each(|expr| self.expr(expr))?;
        inputs.into_iter().try_for_each(|input| self.relation(input))
    }

    fn expr(&mut self, expr: &mut Expr) -> Result<()> {
        let ty = expr.ty();
        let simpler = match expr {
            Expr::Const(..) | Expr::Var(..) | Expr::Parameter(..) => None,
            Expr::And(operands) => Some(self.junction(false, operands)?),
            Expr::Or(operands) => Some(self.junction(true, operands)?),
            Expr::Not(operand) => {
                self.expr(operand)?;
                Some(negated(take(operand)))
            }
            Expr::Case(arms, otherwise, _) => self.case(arms, otherwise)?,
            Expr::Coalesce(operands, _) => self.coalesce(operands)?,
            Expr::Let(var, parts) => {
                let [value, body] = &mut **parts;
                self.expr(value)?;
                let inline = is_simple(value);
                if inline {
                    substitute(body, &|other| (other == *var).then(|| value.clone()));
                }
                self.expr(body)?;
                // The relation of a subquery may still use the variable.
                (inline && !body.waits()).then(|| take(body))
            }
            _ => self.operation(expr)?,
        };
        let is_conditional =
            matches!(expr, Expr::Case(..) | Expr::Coalesce(..) | Expr::Let(..) | Expr::Extreme(..));
        match simpler {
            Some(simpler) if is_conditional && simpler.ty().base() == ty => *expr = simpler,
            Some(simpler) => *expr = retyped(simpler, ty),
            None => narrow(expr),
        }
        Ok(())
    }

    /// Folds an expression all of whose children are evaluated.
    fn operation(&mut self, expr: &mut Expr) -> Result<Option<Expr>> {
        expr.children_mut().into_iter().try_for_each(|child| self.expr(child))?;
        narrow(expr);
        let children = expr.children();
        let has_null = children.iter().any(|child| matches!(child, Expr::Const(Value::Null, _)));
        let mut is_constant = children.iter().all(|child| matches!(child, Expr::Const(..)));
        match expr {
            Expr::Subquery(id, _) => return self.subquery(id.0).map(|()| None),
            Expr::Call(call) if matches!(call.function.body, Body::Set(_)) => return Ok(None),
            Expr::Call(call) if has_null && call.function.strict => return Ok(Some(NULL)),
            Expr::Compare(..) | Expr::Cast(..) if has_null => return Ok(Some(NULL)),
            Expr::Cast(operand, to, _) if is_simple(operand) && cast::is_relabel(operand.ty(), *to) => {
                return Ok(Some(take(operand)));
            }
            Expr::Quantified { array, element, test, .. } => {
                is_constant = matches!(**array, Expr::Const(..)) && depends_only_on(test, *element);
            }
            _ => {}
        }
        if is_constant && expr.is_immutable_operation() {
            let value = self.evaluator.eval(expr)?;
            return Ok(is_worth_keeping(&value, expr).then(|| Expr::Const(value, expr.ty())));
        }
        Ok(None)
    }

    fn subquery(&mut self, id: usize) -> Result<()> {
        if let Some(outcome) = &self.outcomes[id] {
            return outcome.clone();
        }
        let nothing = Relation::Values { rows: Vec::new(), columns: Vec::new() };
        let mut relation = mem::replace(&mut self.subqueries[id], nothing);
        let outcome = self.relation(&mut relation);
        self.subqueries[id] = relation;
        self.outcomes[id].insert(outcome).clone()
    }

    fn junction(&mut self, any: bool, operands: &mut Vec<Expr>) -> Result<Expr> {
        for operand in operands.iter_mut() {
            self.expr(operand)?;
            if matches!(operand, Expr::Const(Value::Bool(value), _) if *value == any) {
                return Ok(take(operand));
            }
        }
        operands.retain(|operand| !matches!(operand, Expr::Const(Value::Bool(_), _)));
        if !operands.is_empty() && operands.iter().all(|operand| matches!(operand, Expr::Const(..))) {
            return Ok(NULL);
        }
        Ok(junction(any, mem::take(operands)))
    }

    fn case(&mut self, arms: &mut Vec<(Expr, Expr)>, otherwise: &mut Expr) -> Result<Option<Expr>> {
        for position in 0..arms.len() {
            let (when, then) = &mut arms[position];
            self.expr(when)?;
            match when {
                Expr::Const(Value::Bool(true), _) => {
                    *otherwise = take(then);
                    arms.truncate(position);
                    break;
                }
                Expr::Const(..) => {}
                _ => self.expr(then)?,
            }
        }
        arms.retain(|(when, _)| !matches!(when, Expr::Const(..)));
        self.expr(otherwise)?;
        Ok(arms.is_empty().then(|| take(otherwise)))
    }

    fn coalesce(&mut self, operands: &mut Vec<Expr>) -> Result<Option<Expr>> {
        for position in 0..operands.len() {
            self.expr(&mut operands[position])?;
            if matches!(&operands[position], Expr::Const(value, _) if !value.is_null()) {
                operands.truncate(position + 1);
                break;
            }
        }
        operands.retain(|operand| !matches!(operand, Expr::Const(Value::Null, _)));
        Ok((operands.len() <= 1).then(|| operands.pop().unwrap_or(NULL)))
    }
}

const NULL: Expr = Expr::Const(Value::Null, Type::BOOL);

fn take(expr: &mut Expr) -> Expr {
    mem::replace(expr, NULL)
}

/// Returns the `OR` of the operands if `any` is set, and otherwise their `AND`.
pub(super) fn junction(any: bool, operands: impl IntoIterator<Item = Expr>) -> Expr {
    let mut flat = Vec::new();
    for operand in operands {
        match operand {
            Expr::Or(inner) if any => flat.extend(inner),
            Expr::And(inner) if !any => flat.extend(inner),
            _ => flat.push(operand),
        }
    }
    match flat.len() {
        0 | 1 => flat.pop().unwrap_or(Expr::Const(Value::Bool(!any), Type::BOOL)),
        _ if any => Expr::Or(flat),
        _ => Expr::And(flat),
    }
}

/// Moves `NOT` as far inwards as it goes.
fn negated(expr: Expr) -> Expr {
    match expr {
        Expr::Const(Value::Bool(value), ty) => Expr::Const(Value::Bool(!value), ty),
        Expr::Const(..) => expr,
        Expr::Not(operand) => *operand,
        Expr::Compare(comparison, sides) => Expr::Compare(comparison.negated(), sides),
        Expr::And(operands) => junction(true, operands.into_iter().map(negated)),
        Expr::Or(operands) => junction(false, operands.into_iter().map(negated)),
        Expr::Quantified { all, array, element, test } => {
            Expr::Quantified { all: !all, array, element, test: Box::new(negated(*test)) }
        }
        _ => Expr::Not(Box::new(expr)),
    }
}

/// Returns whether a plan should have this value in place of its expression. Plans are cached, so they must not be much
/// larger than their text, as they would be with the result of `repeat`.
fn is_worth_keeping(value: &Value, expr: &Expr) -> bool {
    let size = |child: &Expr| if let Expr::Const(value, _) = child { value.size() } else { 0 };
    !matches!(expr, Expr::Call(_))
        || value.size() <= LARGE_BYTES + expr.children().into_iter().map(size).sum::<usize>()
}

fn depends_only_on(expr: &Expr, var: Var) -> bool {
    matches!(expr, Expr::Var(other, _) if *other == var)
        || expr.is_immutable_operation()
            && expr.children().into_iter().all(|child| depends_only_on(child, var))
}
