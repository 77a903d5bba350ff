//! `CASE` and its abbreviations.

use pg_query::protobuf::{CaseExpr, CoalesceExpr, MinMaxExpr, MinMaxOp};
use sql_functions::cast::Coercion;
use sql_ir::Expr;
use sql_types::{Result, Type, Value};

use super::operator::are_numbers_of_one_kind;
use super::{Operand, Shared};
use crate::binder::Binder;
use crate::tree::{self, required};

impl Binder<'_> {
    pub(super) fn case(&mut self, case: &CaseExpr) -> Result<Expr> {
        let mark = self.variables.mark();
        let mut shared = Shared::default();
        let mut subject = None;
        if let Some(node) = case.arg.as_deref() {
            let operand = self.operand(node)?;
            let value = self.settle(operand)?;
            let operand = Operand { value, location: tree::location(node) };
            // The variable tells the printer of a stored expression which form of CASE it was.
            let share = if self.scopes.current().clause.is_stored() { Self::bind_once } else { Self::share };
            subject = Some(share(self, operand, &mut shared)?);
        }
        let (mut conditions, mut results) = (Vec::new(), Vec::new());
        for node in &case.args {
            let arm = contents!(node, CaseWhen)?;
            let when = self.operand(required(arm.expr.as_deref())?)?;
            conditions.push(match &subject {
                Some(subject) => self.binary("=", subject.clone(), when, arm.location)?,
                None => self.argument_of("CASE/WHEN", when, Type::BOOL)?,
            });
            results.push(self.operand(required(arm.result.as_deref())?)?);
        }
        // ELSE has the first say in the type.
        let otherwise = case.defresult.as_deref().map(|node| self.operand(node)).transpose()?;
        results.insert(0, otherwise.unwrap_or(Operand::implied(Expr::Const(Value::Null, Type::UNKNOWN))));
        let (mut results, ty) = self.unify("CASE", results)?;
        let otherwise = Box::new(results.remove(0));
        self.forbid_sets(mark, "CASE")?;
        Ok(shared.around(Expr::Case(conditions.into_iter().zip(results).collect(), otherwise, ty)))
    }

    pub(super) fn coalesce(&mut self, coalesce: &CoalesceExpr) -> Result<Expr> {
        let mark = self.variables.mark();
        let operands = self.operands(&coalesce.args)?;
        let (values, ty) = self.unify("COALESCE", operands)?;
        self.forbid_sets(mark, "COALESCE")?;
        Ok(Expr::Coalesce(values, ty))
    }

    pub(super) fn extreme(&mut self, extreme: &MinMaxExpr) -> Result<Expr> {
        let is_greatest = extreme.op() == MinMaxOp::IsGreatest;
        let operands = self.operands(&extreme.args)?;
        let (values, ty) = self.unify(if is_greatest { "GREATEST" } else { "LEAST" }, operands)?;
        self.require_order(ty, "a comparison function", -1)?;
        Ok(Expr::Extreme(is_greatest, values, ty))
    }

    /// The result has the type that `=` gives to the first operand.
    pub(super) fn null_if(&mut self, left: Operand, right: Operand, location: i32) -> Result<Expr> {
        let resolved = self.resolve_operator("=", &[left.ty(), right.ty()], location)?;
        let wanted = *required(resolved.arguments.first())?;
        let wanted = if are_numbers_of_one_kind(left.ty(), right.ty()) { left.ty() } else { wanted };
        let mut shared = Shared::default();
        let value = self.convert(left, wanted, Coercion::Implicit)?;
        let left = self.share(Operand::implied(value), &mut shared)?;
        let ty = left.ty();
        let equal = self.apply_operator(resolved, vec![left.clone(), right])?;
        Ok(shared.around(Expr::Case(vec![(equal, Expr::Const(Value::Null, ty))], Box::new(left.value), ty)))
    }
}
