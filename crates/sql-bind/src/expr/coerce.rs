//! Conversions between types, written or implied.

use pg_query::NodeEnum;
use pg_query::protobuf::{CollateClause, TypeCast};
use sql_functions::cast::{self, Coercion};
use sql_functions::resolve;
use sql_ir::Expr;
use sql_types::{Error, Result, Scalar, Type, Value, error};

use super::Operand;
use crate::binder::Binder;
use crate::tree::{required, strings};

impl Binder<'_> {
    /// Converts an operand for which there is known to be a cast.
    pub(crate) fn convert(&mut self, operand: Operand, to: Type, coercion: Coercion) -> Result<Expr> {
        let typed = match operand.value {
            value if to == Type::UNKNOWN && value.ty() == to => return Ok(value),
            Expr::Const(Value::Null, Type::UNKNOWN) => Ok(Expr::Const(Value::Null, to)),
            Expr::Const(text @ Value::Text(_), Type::UNKNOWN) if to == Type::TEXT => {
                Ok(Expr::Const(text, to))
            }
            Expr::Const(Value::Text(text), Type::UNKNOWN) => {
                // The fields of an interval say what a bare number means.
                let ty = if to.scalar == Scalar::Interval { to } else { to.base() };
                self.read_literal(&text, ty).map(|value| Expr::Const(value, to.base()))
            }
            Expr::Parameter(index, Type::UNKNOWN) => self.parameters.infer(index, to.base()),
            value => Ok(value),
        };
        let value = typed.map_err(|error| error.at(operand.location))?;
        let from = value.ty();
        let fits = from == to || (from.base() == to && coercion != Coercion::Explicit);
        Ok(if fits { value } else { Expr::Cast(Box::new(value), to, coercion) })
    }

    /// Converts an operand, or returns `None` if `coercion` does not allow that.
    pub(crate) fn coerce(&mut self, operand: Operand, to: Type, coercion: Coercion) -> Result<Option<Expr>> {
        can_coerce(operand.ty(), to, coercion).then(|| self.convert(operand, to, coercion)).transpose()
    }

    /// Makes `text` of a literal or a parameter whose context gives it no type.
    pub(crate) fn settle(&mut self, operand: Operand) -> Result<Expr> {
        match operand.ty() {
            Type::UNKNOWN => self.convert(operand, Type::TEXT, Coercion::Implicit),
            _ => Ok(operand.value),
        }
    }

    /// Converts an argument of a `construct`, such as `WHERE` or `LIMIT`, that needs a certain type.
    pub(crate) fn argument_of(&mut self, construct: &str, operand: Operand, to: Type) -> Result<Expr> {
        let (from, location) = (operand.ty(), operand.location);
        self.coerce(operand, to, Coercion::Assignment)?.ok_or_else(|| {
            let (to, from) = (self.describe(to), self.describe(from));
            error!(DATATYPE_MISMATCH, "argument of {construct} must be type {to}, not type {from}")
                .at(location)
        })
    }

    /// Converts the branches of a `construct` to one type. That keeps a modifier only if all of them have it.
    pub(crate) fn unify(&mut self, construct: &str, operands: Vec<Operand>) -> Result<(Vec<Expr>, Type)> {
        let types: Vec<_> = operands.iter().map(Operand::ty).collect();
        let common = resolve::common_type(construct, &types, self.names()).map_err(|error| {
            let mut typed = operands.iter().filter(|operand| operand.ty() != Type::UNKNOWN);
            let category = typed.next().map(|first| first.ty().category());
            let culprit = typed.find(|operand| Some(operand.ty().category()) != category);
            error.at(culprit.map_or(-1, |operand| operand.location))
        })?;
        let common = common.base();
        let values = operands.into_iter().map(|operand| {
            let (from, location) = (operand.ty(), operand.location);
            self.coerce(operand, common, Coercion::Implicit)?.ok_or_else(|| {
                let (from, to) = (self.describe(from), self.describe(common));
                error!(CANNOT_COERCE, "{construct} could not convert type {from} to {to}").at(location)
            })
        });
        let values = values.collect::<Result<_>>()?;
        let shared =
            types.first().filter(|first| first.base() == common && types.iter().all(|ty| ty == *first));
        Ok((values, shared.copied().unwrap_or(common)))
    }

    pub(super) fn type_cast(&mut self, cast: &TypeCast) -> Result<Expr> {
        let name = required(cast.type_name.as_ref())?;
        let to = self.type_name(name)?;
        let node = required(cast.arg.as_deref())?;
        let operand = match &node.node {
            Some(NodeEnum::AArrayExpr(array)) if to.is_array => {
                Operand::implied(self.array(array, Some(to))?)
            }
            _ => self.operand(node)?,
        };
        self.cast(operand, to).map_err(|error| error.at(cast.location).at(name.location))
    }

    pub(crate) fn cast(&mut self, operand: Operand, to: Type) -> Result<Expr> {
        let from = operand.ty();
        self.coerce(operand, to, Coercion::Explicit)?.ok_or_else(|| {
            error!(CANNOT_COERCE, "cannot cast type {} to {}", self.describe(from), self.describe(to))
        })
    }

    /// All text has the collation `C`, so naming that changes nothing.
    pub(super) fn collate(&mut self, collate: &CollateClause) -> Result<Expr> {
        let value = self.expr(required(collate.arg.as_deref())?)?;
        let ty = value.ty();
        if !matches!(
            ty.scalar,
            Scalar::Text | Scalar::Varchar | Scalar::Bpchar | Scalar::Name | Scalar::Unknown
        ) {
            fail!(
                collate.location,
                DATATYPE_MISMATCH,
                "collations are not supported by type {}",
                self.describe(ty)
            );
        }
        match self.qualified(&strings(&collate.collname))? {
            (None | Some("pg_catalog"), "C" | "POSIX" | "ucs_basic" | "default") => Ok(value),
            (_, name) => Err(Error::unsupported(format!("the collation \"{name}\"")).at(collate.location)),
        }
    }
}

pub(super) fn can_coerce(from: Type, to: Type, coercion: Coercion) -> bool {
    from == Type::UNKNOWN
        || from.base() == to.base()
        || cast::coercion(from, to).is_some_and(|needed| needed <= coercion)
}
