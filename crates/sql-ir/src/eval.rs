//! Evaluates the expressions that need nothing from the store.

use std::cmp::Ordering;

use sql_functions::{Body, Call, Environment, cast};
use sql_types::{Error, Field, Result, Value};

use crate::{Application, Comparison, Expr, Var};

/// How many elements `ANY` and `ALL` test before they look for an interrupt.
const CHECK_ELEMENTS: usize = 256;
/// With this many elements, they may take long if each calls a function, although no single call does.
const MANY_CALLS: usize = 32;

/// What expressions are evaluated over.
pub struct Evaluator<'a> {
    /// The value of each variable.
    pub registers: &'a mut [Value],
    /// The value of each parameter.
    pub parameters: &'a [Value],
    /// The session.
    pub environment: &'a dyn Environment,
}

/// The state of an `AND` or an `OR`, while its operands are evaluated.
pub struct Junction {
    decisive: bool,
    result: Option<bool>,
}

impl Junction {
    /// Starts an `OR` if `any` is set, and otherwise an `AND`.
    #[must_use]
    pub fn new(any: bool) -> Self {
        Self { decisive: any, result: Some(!any) }
    }

    /// Adds an operand, and returns whether that decides the result.
    pub fn add(&mut self, operand: &Value) -> bool {
        match operand {
            Value::Bool(value) if *value == self.decisive => self.result = Some(*value),
            Value::Bool(_) => {}
            _ => self.result = None,
        }
        self.result == Some(self.decisive)
    }

    /// Returns the result.
    #[must_use]
    pub fn finish(self) -> Value {
        self.result.map_or(Value::Null, Value::Bool)
    }
}

impl Evaluator<'_> {
    /// Evaluates an expression that does not [wait](Expr::waits).
    pub fn eval(&mut self, expr: &Expr) -> Result<Value> {
        if let Some(value) = self.leaf(expr) {
            return Ok(value.clone());
        }
        match expr {
            Expr::Compare(comparison, sides) => match (self.leaf(&sides[0]), self.leaf(&sides[1])) {
                (Some(left), Some(right)) => Ok(comparison.apply(left, right)),
                _ => Ok(comparison.apply(&self.eval(&sides[0])?, &self.eval(&sides[1])?)),
            },
            Expr::And(operands) => self.junction(false, operands),
            Expr::Or(operands) => self.junction(true, operands),
            Expr::Quantified { all, array, element, test } => {
                let (values, environment) = ([self.eval(array)?], self.environment);
                let Value::Array(array) = &values[0] else { return Ok(Value::Null) };
                let is_long = array.elements.len() >= MANY_CALLS && !matches!(**test, Expr::Compare(..));
                let body = || self.quantified(*all, &array.elements, *element, test);
                if is_long { environment.run_long(body) } else { environment.run(&values, body) }
            }
            Expr::Case(arms, otherwise, _) => {
                for (when, then) in arms {
                    if matches!(self.eval(when)?, Value::Bool(true)) {
                        return self.eval(then);
                    }
                }
                self.eval(otherwise)
            }
            Expr::Coalesce(operands, _) => operands
                .iter()
                .map(|operand| self.eval(operand))
                .find(|value| !matches!(value, Ok(Value::Null)))
                .unwrap_or(Ok(Value::Null)),
            Expr::Let(var, parts) => {
                self.registers[var.0 as usize] = self.eval(&parts[0])?;
                self.eval(&parts[1])
            }
            Expr::Call(call) => self.eval_with(expr, &call.arguments),
            Expr::Cast(one, ..) | Expr::Not(one) | Expr::IsNull(one) | Expr::Field(one, ..) => {
                self.eval_with(expr, std::slice::from_ref(one))
            }
            _ => {
                let operands: Result<Vec<_>> =
                    expr.children().into_iter().map(|child| self.eval(child)).collect();
                self.apply(expr, &operands?)
            }
        }
    }

    fn leaf<'a>(&'a self, expr: &'a Expr) -> Option<&'a Value> {
        match expr {
            Expr::Const(value, _) => Some(value),
            Expr::Var(var, _) => self.registers.get(var.0 as usize),
            Expr::Parameter(position, _) => self.parameters.get(*position),
            _ => None,
        }
    }

    fn junction(&mut self, any: bool, operands: &[Expr]) -> Result<Value> {
        let mut junction = Junction::new(any);
        for operand in operands {
            if junction.add(&self.eval(operand)?) {
                break;
            }
        }
        Ok(junction.finish())
    }

    fn quantified(&mut self, all: bool, values: &[Value], element: Var, test: &Expr) -> Result<Value> {
        let mut junction = Junction::new(!all);
        for (tested, value) in (1..).zip(values) {
            if tested % CHECK_ELEMENTS == 0 {
                self.environment.check_interrupt()?;
            }
            self.registers[element.0 as usize] = value.clone();
            if junction.add(&self.eval(test)?) {
                break;
            }
        }
        Ok(junction.finish())
    }

    /// Keeps the usual one or two operands off the heap.
    fn eval_with(&mut self, expr: &Expr, operands: &[Expr]) -> Result<Value> {
        match operands {
            [one] => {
                let values = [self.eval(one)?];
                self.apply(expr, &values)
            }
            [first, second] => {
                let values = [self.eval(first)?, self.eval(second)?];
                self.apply(expr, &values)
            }
            _ => {
                let values: Result<Vec<_>> = operands.iter().map(|operand| self.eval(operand)).collect();
                self.apply(expr, &values?)
            }
        }
    }

    /// Returns the value of an expression that always evaluates all its children, given their values.
    pub fn apply(&self, expr: &Expr, operands: &[Value]) -> Result<Value> {
        let environment = self.environment;
        environment.admit(match (expr, operands) {
            (Expr::Call(call), _) => match call.function.body {
                _ if call.function.strict && operands.iter().any(Value::is_null) => Value::Null,
                Body::Scalar(body) => {
                    environment.run(operands, || body(call.context(environment), operands))?
                }
                _ => return Err(Error::internal(format!("{} cannot be called here", call.function.name))),
            },
            (Expr::Cast(..) | Expr::Not(_) | Expr::Field(..), [Value::Null]) => Value::Null,
            (Expr::Cast(from, to, coercion), [value]) => environment
                .run(operands, || cast::cast(value, from.ty(), *to, *coercion, environment.context()))?,
            (Expr::Compare(comparison, _), [left, right]) => comparison.apply(left, right),
            (Expr::NotDistinct(_), [left, right]) => Value::Bool(left == right),
            (Expr::Not(_), [value]) => Value::Bool(!value.as_bool()?),
            (Expr::IsNull(_), [value]) => Value::Bool(value.is_null()),
            (Expr::Extreme(greatest, ..), _) => {
                let better = if *greatest { Ordering::Greater } else { Ordering::Less };
                let values = operands.iter().filter(|value| !value.is_null());
                let best = values.reduce(|best, value| if value.cmp(best) == better { value } else { best });
                best.cloned().unwrap_or_default()
            }
            (Expr::Array(..), _) => bounded(Value::array(operands.iter().cloned()))?,
            (Expr::Record(fields), _) => {
                let field = |((name, expr), value): (&(_, Expr), &Value)| Field {
                    name: Clone::clone(name),
                    ty: expr.ty(),
                    value: value.clone(),
                };
                bounded(Value::Record(fields.iter().zip(operands).map(field).collect()))?
            }
            (Expr::Field(_, position, _), [Value::Record(fields)]) if *position < fields.len() => {
                fields[*position].value.clone()
            }
            _ => return Err(Error::internal("an expression cannot be evaluated here")),
        })
    }
}

fn bounded(value: Value) -> Result<Value> {
    Value::check_size(value.size()).map(|()| value)
}

impl Expr {
    /// Returns whether it may have to wait for the store, because it has a subquery or uses a sequence.
    #[must_use]
    pub fn waits(&self) -> bool {
        match self {
            Self::Subquery(..) => true,
            Self::Call(call) if call.function.body.waits() => true,
            _ => self.children().into_iter().any(Self::waits),
        }
    }
}

impl Application {
    /// Returns what the function is told about this call.
    pub fn context<'a>(&'a self, environment: &'a dyn Environment) -> Call<'a> {
        Call { environment, arguments: &self.types, result: self.result }
    }
}

impl Comparison {
    fn apply(self, left: &Value, right: &Value) -> Value {
        if left.is_null() || right.is_null() {
            return Value::Null;
        }
        let order = left.cmp(right);
        Value::Bool(match self {
            Self::Equal => order.is_eq(),
            Self::NotEqual => order.is_ne(),
            Self::Less => order.is_lt(),
            Self::LessOrEqual => order.is_le(),
            Self::Greater => order.is_gt(),
            Self::GreaterOrEqual => order.is_ge(),
        })
    }

    /// Returns the comparison that says the same with the sides swapped.
    #[must_use]
    pub fn mirrored(self) -> Self {
        match self {
            Self::Equal | Self::NotEqual => self,
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
        }
    }

    /// Returns the comparison that is false where this comparison is true.
    #[must_use]
    pub fn negated(self) -> Self {
        match self {
            Self::Equal => Self::NotEqual,
            Self::NotEqual => Self::Equal,
            Self::Less => Self::GreaterOrEqual,
            Self::LessOrEqual => Self::Greater,
            Self::Greater => Self::LessOrEqual,
            Self::GreaterOrEqual => Self::Less,
        }
    }
}
