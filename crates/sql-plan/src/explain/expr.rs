//! Expressions as text.

use sql_types::text::{self, quote_literal};
use sql_types::{Type, Value};

use super::Printer;
use sql_ir::{Comparison, Expr, SortKey, Subquery, Var};

impl Printer<'_> {
    pub(super) fn value(&self, value: &Value, ty: Type) -> String {
        let text = || text::format(value, ty, self.environment.context()).unwrap_or_else(|_| "?".to_owned());
        match value {
            Value::Null => "NULL".to_owned(),
            Value::Bool(value) => value.to_string(),
            Value::Int(_) | Value::Float(_) | Value::Numeric(_) => text(),
            _ => quote_literal(&text()),
        }
    }

    pub(super) fn list<'e>(&self, exprs: impl IntoIterator<Item = &'e Expr>) -> String {
        exprs.into_iter().map(|expr| self.expr(expr)).collect::<Vec<_>>().join(", ")
    }

    pub(super) fn sort_key(&self, key: &SortKey) -> String {
        let suffix = match (key.direction.descending, key.direction.nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, true) => " DESC",
            (true, false) => " DESC NULLS LAST",
        };
        self.expr(&key.value) + suffix
    }

    pub(super) fn expr(&self, expr: &Expr) -> String {
        self.expr_with(expr, &[])
    }

    /// Shows some variables as the text that `bound` has for them.
    fn expr_with(&self, expr: &Expr, bound: &[(Var, String)]) -> String {
        let whole = |expr| self.expr_with(expr, bound);
        let operand = |expr| if is_infix(expr) { format!("({})", whole(expr)) } else { whole(expr) };
        let binding = |var, text, expr| self.expr_with(expr, &[bound, &[(var, text)]].concat());
        let arguments = || expr.children().into_iter().map(whole).collect::<Vec<_>>().join(", ");
        let infix = |symbol| {
            expr.children().into_iter().map(operand).collect::<Vec<_>>().join(&format!(" {symbol} "))
        };
        match expr {
            Expr::Const(value, ty) => self.value(value, *ty),
            Expr::Var(var, _) => match bound.iter().find(|(other, _)| other == var) {
                Some((_, text)) => text.clone(),
                None => self.plan.vars[var.0 as usize].clone(),
            },
            Expr::Parameter(position, ty) => match self.parameters.get(*position) {
                Some(value) => self.value(value, *ty),
                None => format!("${}", position + 1),
            },
            Expr::Call(call) if is_infix(expr) => infix(call.function.name),
            Expr::Call(call) => format!("{}({})", call.function.name, arguments()),
            Expr::Cast(value, ty, _) => {
                format!("{}::{}", operand(value), ty.describe(self.environment.context().names))
            }
            Expr::Compare(comparison, _) => infix(symbol(*comparison)),
            Expr::NotDistinct(_) => infix("IS NOT DISTINCT FROM"),
            Expr::Quantified { all, array, element, test } => {
                binding(*element, format!("{} ({})", if *all { "ALL" } else { "ANY" }, whole(array)), test)
            }
            Expr::And(_) => infix("AND"),
            Expr::Or(_) => infix("OR"),
            Expr::Not(value) => match &**value {
                Expr::IsNull(value) => format!("{} IS NOT NULL", operand(value)),
                value => format!("NOT {}", operand(value)),
            },
            Expr::IsNull(value) => format!("{} IS NULL", operand(value)),
            Expr::Case(arms, otherwise, _) => {
                let arms =
                    arms.iter().map(|(when, then)| format!("WHEN {} THEN {} ", whole(when), whole(then)));
                format!("CASE {}ELSE {} END", arms.collect::<String>(), whole(otherwise))
            }
            Expr::Coalesce(operands, _) if operands.len() == 1 => operand(&operands[0]),
            Expr::Coalesce(..) => format!("COALESCE({})", arguments()),
            Expr::Extreme(greatest, ..) => {
                format!("{}({})", if *greatest { "GREATEST" } else { "LEAST" }, arguments())
            }
            // Repeating the value in each place could take exponential space.
            Expr::Let(var, parts) => {
                let name = format!("v{}", var.0);
                format!("LET {name} = {} IN {}", operand(&parts[0]), binding(*var, name.clone(), &parts[1]))
            }
            Expr::Array(..) => format!("ARRAY[{}]", arguments()),
            Expr::Record(_) => format!("ROW({})", arguments()),
            Expr::Field(record, position, _) => format!("({}).f{}", whole(record), position + 1),
            Expr::Subquery(id, usage) => match &**usage {
                Subquery::Exists => format!("EXISTS (Subquery {})", id.0 + 1),
                Subquery::Scalar(_) => format!("(Subquery {})", id.0 + 1),
                Subquery::Array(_) => format!("ARRAY(Subquery {})", id.0 + 1),
                Subquery::Any(test) => format!("ANY ({} in Subquery {})", whole(test), id.0 + 1),
            },
        }
    }
}

fn is_infix(expr: &Expr) -> bool {
    match expr {
        Expr::Call(call) => call.arguments.len() == 2 && !call.function.name.contains(char::is_alphabetic),
        Expr::Compare(..)
        | Expr::NotDistinct(_)
        | Expr::Quantified { .. }
        | Expr::And(_)
        | Expr::Or(_)
        | Expr::Not(_)
        | Expr::IsNull(_)
        | Expr::Let(..) => true,
        _ => false,
    }
}

fn symbol(comparison: Comparison) -> &'static str {
    match comparison {
        Comparison::Equal => "=",
        Comparison::NotEqual => "<>",
        Comparison::Less => "<",
        Comparison::LessOrEqual => "<=",
        Comparison::Greater => ">",
        Comparison::GreaterOrEqual => ">=",
    }
}
