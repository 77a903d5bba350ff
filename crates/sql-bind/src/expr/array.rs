//! Array constructors and subscripts.

use pg_query::NodeEnum;
use pg_query::protobuf::{AArrayExpr, AIndices, Node};
use sql_functions::cast::Coercion;
use sql_ir::Expr;
use sql_types::{Error, Result, Type, Value, error};

use super::Operand;
use super::coerce::can_coerce;
use crate::binder::Binder;
use crate::tree::required;

pub(super) fn multidimensional() -> Error {
    Error::unsupported("an array of several dimensions")
}

impl Binder<'_> {
    /// Binds `ARRAY[…]`. A cast directly around it gives the type, and applies to each element.
    pub(super) fn array(&mut self, array: &AArrayExpr, cast: Option<Type>) -> Result<Expr> {
        let location = array.location;
        if array.elements.iter().any(|node| matches!(node.node, Some(NodeEnum::AArrayExpr(_)))) {
            return Err(multidimensional().at(location));
        }
        let mut operands = Vec::with_capacity(array.elements.len());
        self.each_item(&array.elements, |binder, node, shift| {
            let mut operand = binder.operand(node)?;
            shift.apply(&mut operand.location);
            operands.push(operand);
            Ok(())
        })?;
        if operands.iter().any(|operand| operand.ty().is_array) {
            return Err(multidimensional().at(location));
        }
        let (elements, ty) = match cast.and_then(Type::element) {
            Some(ty) => {
                (operands.into_iter().map(|operand| self.cast(operand, ty)).collect::<Result<_>>()?, ty)
            }
            None if operands.is_empty() => {
                return Err(error!(INDETERMINATE_DATATYPE, "cannot determine type of empty array")
                    .with_hint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
                    .at(location));
            }
            None => self.unify("ARRAY", operands)?,
        };
        if ty == Type::VOID {
            fail!(location, UNDEFINED_OBJECT, "could not find array type for data type void");
        }
        Ok(Expr::Array(elements, ty.array()))
    }

    /// Applies subscripts that follow each other.
    pub(super) fn subscripts(&mut self, base: Operand, subscripts: &[&AIndices]) -> Result<Expr> {
        let ty = base.ty();
        if ty == Type::JSONB {
            return self.nested(subscripts.len(), |binder| {
                subscripts
                    .iter()
                    .try_fold(base.value, |json, subscript| binder.json_subscript(json, subscript))
            });
        }
        let element = self.element_type(ty, base.location)?;
        let [subscript] = subscripts else { return Err(multidimensional().at(base.location)) };
        let mut arguments = vec![base];
        let (function, result) = if subscript.is_slice {
            for (bound, open) in [(&subscript.lidx, i32::MIN), (&subscript.uidx, i32::MAX)] {
                let open = Operand::implied(Expr::Const(Value::Int(open.into()), Type::INT4));
                arguments.push(bound.as_deref().map_or(Ok(open), |node| self.position(node))?);
            }
            ("array_slice", element.array())
        } else {
            arguments.push(self.position(required(subscript.uidx.as_deref())?)?);
            ("array_subscript", element)
        };
        let mut value = self.call_built_in(function, arguments)?;
        if let Expr::Call(call) = &mut value {
            // Unlike the result of a function, an element keeps the modifier of its array.
            call.result = result;
        }
        Ok(value)
    }

    pub(crate) fn element_type(&self, ty: Type, location: i32) -> Result<Type> {
        match ty.element() {
            Some(element) => Ok(element),
            None if ty == Type::NAME => {
                Err(Error::unsupported(format!("this subscript of type {}", self.describe(ty))).at(location))
            }
            None => fail!(
                location,
                DATATYPE_MISMATCH,
                "cannot subscript type {} because it does not support subscripting",
                self.describe(ty)
            ),
        }
    }

    /// Binds a subscript of an array.
    pub(crate) fn position(&mut self, node: &Node) -> Result<Operand> {
        let operand = self.operand(node)?;
        let location = operand.location;
        match self.coerce(operand, Type::INT4, Coercion::Assignment)? {
            Some(value) => Ok(Operand { value, location }),
            None => fail!(location, DATATYPE_MISMATCH, "array subscript must have type integer"),
        }
    }

    fn json_subscript(&mut self, json: Expr, subscript: &AIndices) -> Result<Expr> {
        let key = self.json_key(subscript)?;
        let key = self.convert(key, Type::TEXT, Coercion::Assignment)?;
        self.call_built_in("jsonb_subscript", vec![Operand::implied(json), Operand::implied(key)])
    }

    /// Binds a subscript of `jsonb`, which is an integer or a string.
    pub(crate) fn json_key(&mut self, subscript: &AIndices) -> Result<Operand> {
        if subscript.is_slice {
            fail!(-1, DATATYPE_MISMATCH, "jsonb subscript does not support slices");
        }
        let key = self.operand(required(subscript.uidx.as_deref())?)?;
        if ![Type::INT4, Type::TEXT].iter().any(|ty| can_coerce(key.ty(), *ty, Coercion::Implicit)) {
            fail!(
                key.location,
                DATATYPE_MISMATCH,
                "subscript type {} is not supported",
                self.describe(key.ty())
            );
        }
        self.settle(key).map(Operand::implied)
    }
}
