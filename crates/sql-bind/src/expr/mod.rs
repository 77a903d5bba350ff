//! Expressions.

mod aggregate;
mod array;
mod call;
mod clause;
mod coerce;
mod conditional;
mod label;
mod literal;
mod operator;
mod ordered_set;
mod parameter;
mod predicate;
mod record;
mod sets;
mod subquery;
mod window;

use pg_query::NodeEnum;
use pg_query::protobuf::{BoolExpr, BoolExprType, Node};
use sql_ir::{Expr, Var};
use sql_types::{Result, Type, Value};

pub(crate) use self::clause::Clause;
pub(crate) use self::parameter::Parameters;
pub(crate) use self::record::Fields;
pub(crate) use self::sets::{SetCall, join_sets};
pub(crate) use self::subquery::{BoundSubquery, Subqueries};
pub(crate) use self::window::Windows;
use crate::binder::{Binder, Role};
use crate::tree::{self, required};

/// An expression, and where to point if its type does not fit.
#[derive(Clone)]
pub(crate) struct Operand {
    pub value: Expr,
    pub location: i32,
}

impl Operand {
    /// Returns an operand that is not in the text.
    pub(crate) fn implied(value: Expr) -> Self {
        Self { value, location: -1 }
    }

    pub(crate) fn ty(&self) -> Type {
        self.value.ty()
    }
}

/// Values that an expression needs several times, but must evaluate once.
#[derive(Default)]
struct Shared(Vec<(Var, Expr)>);

impl Shared {
    fn around(self, body: Expr) -> Expr {
        self.0.into_iter().rfold(body, |body, (var, value)| Expr::Let(var, Box::new([value, body])))
    }
}

/// Returns whether an expression costs nothing to repeat.
pub(crate) fn is_trivial(value: &Expr) -> bool {
    matches!(value, Expr::Const(..) | Expr::Var(..) | Expr::Parameter(..))
}

pub(crate) fn boolean(value: bool) -> Expr {
    Expr::Const(Value::Bool(value), Type::BOOL)
}

/// Returns `AND` of any number of conditions.
pub(crate) fn all(mut conditions: Vec<Expr>) -> Expr {
    if conditions.len() > 1 {
        Expr::And(conditions)
    } else {
        conditions.pop().unwrap_or_else(|| boolean(true))
    }
}

/// Returns `OR` of any number of conditions.
fn any(mut conditions: Vec<Expr>) -> Expr {
    if conditions.len() > 1 {
        Expr::Or(conditions)
    } else {
        conditions.pop().unwrap_or_else(|| boolean(false))
    }
}

fn not(condition: Expr) -> Expr {
    Expr::Not(Box::new(condition))
}

fn not_if(negated: bool, condition: Expr) -> Expr {
    if negated { not(condition) } else { condition }
}

impl Binder<'_> {
    pub(crate) fn expr(&mut self, node: &Node) -> Result<Expr> {
        self.nested(1, |binder| binder.expr_by_kind(node))
    }

    pub(crate) fn operand(&mut self, node: &Node) -> Result<Operand> {
        Ok(Operand { value: self.expr(node)?, location: tree::location(node) })
    }

    fn operands(&mut self, nodes: &[Node]) -> Result<Vec<Operand>> {
        nodes.iter().map(|node| self.operand(node)).collect()
    }

    /// Binds an argument of `construct` that must be a boolean.
    pub(crate) fn condition(&mut self, node: &Node, construct: &str) -> Result<Expr> {
        let operand = self.operand(node)?;
        self.argument_of(construct, operand, Type::BOOL)
    }

    fn expr_by_kind(&mut self, node: &Node) -> Result<Expr> {
        match required(node.node.as_ref())? {
            NodeEnum::ColumnRef(reference) => self.column_ref(reference),
            NodeEnum::AConst(constant) => self.literal(constant),
            NodeEnum::ParamRef(parameter) => self.parameters.reference(parameter),
            NodeEnum::AExpr(operation) => self.operation(operation),
            NodeEnum::BoolExpr(logic) => self.logic(logic),
            NodeEnum::FuncCall(call) => self.function_call(call),
            NodeEnum::SqlvalueFunction(function) => self.value_function(function),
            NodeEnum::TypeCast(cast) => self.type_cast(cast),
            NodeEnum::CollateClause(collate) => self.collate(collate),
            NodeEnum::NullTest(test) => self.null_test(test),
            NodeEnum::BooleanTest(test) => self.boolean_test(test),
            NodeEnum::CaseExpr(case) => self.case(case),
            NodeEnum::CoalesceExpr(coalesce) => self.coalesce(coalesce),
            NodeEnum::MinMaxExpr(extreme) => self.extreme(extreme),
            NodeEnum::SubLink(link) => self.sublink(link),
            NodeEnum::AArrayExpr(array) => self.array(array, None),
            NodeEnum::RowExpr(row) => self.row_fields(row).map(record::anonymous),
            NodeEnum::AIndirection(path) => {
                self.indirection(required(path.arg.as_deref())?, &path.indirection)
            }
            NodeEnum::SetToDefault(it) => {
                fail!(it.location, SYNTAX_ERROR, "DEFAULT is not allowed in this context")
            }
            _ => Err(tree::unsupported(node)),
        }
    }

    fn logic(&mut self, logic: &BoolExpr) -> Result<Expr> {
        let (name, combine): (_, fn(Vec<Expr>) -> Expr) = match logic.boolop() {
            BoolExprType::AndExpr => ("AND", all),
            BoolExprType::OrExpr => ("OR", any),
            _ => ("NOT", |operand| not(all(operand))),
        };
        logic.args.iter().map(|node| self.condition(node, name)).collect::<Result<_>>().map(combine)
    }

    /// Returns a stand-in for an operand that can be repeated within [`Shared::around`].
    fn share(&mut self, operand: Operand, shared: &mut Shared) -> Result<Operand> {
        if is_trivial(&operand.value) { Ok(operand) } else { self.bind_once(operand, shared) }
    }

    fn bind_once(&mut self, operand: Operand, shared: &mut Shared) -> Result<Operand> {
        self.nested(shared.0.len(), |binder| {
            let var = binder.var_for("value", Role::Temporary, &operand.value)?;
            let value = Expr::Var(var, operand.ty());
            shared.0.push((var, operand.value));
            Ok(Operand { value, location: operand.location })
        })
    }
}
