//! The modifiers of the types of a result, such as the length of a `varchar`.
//!
//! PostgreSQL describes a prepared statement as it was bound, but a result as it was planned. By then, a `CASE` may have
//! lost the arms that had no modifier, and `INTERSECT` and `EXCEPT` are known to return values of their left side.

use std::collections::BTreeMap;

use sql_types::Type;

use sql_ir::{Expr, Relation, SetOperator, Statement, Var};

/// Returns the type of each column of the result, after constants have been folded.
pub(super) fn result_types(statement: &Statement) -> Vec<Type> {
    let mut types = Types::default();
    types.collect(&statement.root);
    statement.outputs.iter().flatten().map(|output| types.of(&output.value)).collect()
}

/// The variables whose types have gained a modifier.
#[derive(Default)]
struct Types(BTreeMap<Var, Type>);

impl Types {
    fn collect(&mut self, relation: &Relation) {
        match relation {
            Relation::Project { input, columns } | Relation::Group { input, keys: columns, .. } => {
                self.collect(input);
                columns.iter().for_each(|(var, value)| self.define(*var, value));
            }
            Relation::Set {
                operator: SetOperator::Intersect | SetOperator::Except, inputs, columns, ..
            } => {
                let (left, values) = &inputs[0];
                self.collect(left);
                columns.iter().zip(values).for_each(|(var, value)| self.define(*var, value));
            }
            Relation::Filter { input, .. }
            | Relation::Window { input, .. }
            | Relation::Distinct { input, .. }
            | Relation::Sort { input, .. }
            | Relation::Limit { input, .. } => self.collect(input),
            _ => {}
        }
    }

    fn define(&mut self, var: Var, value: &Expr) {
        let ty = self.of(value);
        if ty != ty.base() {
            self.0.insert(var, ty);
        }
    }

    fn of(&self, expr: &Expr) -> Type {
        match expr {
            Expr::Var(var, ty) => self.0.get(var).copied().filter(|known| known.base() == *ty).unwrap_or(*ty),
            _ => expr.ty(),
        }
    }
}

/// Gives a conditional expression the modifier that all its remaining results have.
pub(super) fn narrow(expr: &mut Expr) {
    let (types, ty): (Vec<_>, _) = match expr {
        Expr::Case(arms, otherwise, ty) => {
            (arms.iter().map(|(_, then)| then.ty()).chain([otherwise.ty()]).collect(), ty)
        }
        Expr::Coalesce(operands, ty) | Expr::Extreme(_, operands, ty) => {
            (operands.iter().map(Expr::ty).collect(), ty)
        }
        _ => return,
    };
    if let Some(first) = types.first().filter(|first| first.base() == *ty)
        && types.iter().all(|other| other == first)
    {
        *ty = *first;
    }
}
