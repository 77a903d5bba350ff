//! The variables of expressions.

use sql_ir::{Expr, Var};

/// Calls `visit` for each variable in an expression, but not in the relations of its subqueries.
pub(crate) fn vars(value: &Expr, visit: &mut dyn FnMut(Var)) {
    match value {
        Expr::Var(var, _) => visit(*var),
        _ => value.children().into_iter().for_each(|child| vars(child, visit)),
    }
}
