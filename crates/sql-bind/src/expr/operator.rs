//! Operators, on values and on rows.

use pg_query::NodeEnum;
use pg_query::protobuf::{AExpr, AExprKind, Node, SubLinkType};
use sql_functions::cast::Coercion;
use sql_functions::resolve::{self, Resolved};
use sql_ir::{Comparison, Expr};
use sql_types::{Error, Result, Scalar, Type};

use super::{Operand, Shared, all, any, record};
use crate::binder::Binder;
use crate::tree::{required, strings};

/// An operand as it is written. Two row constructors are compared field by field.
#[derive(Clone)]
pub(super) enum Side {
    Value(Operand),
    Row(Vec<Operand>),
}

impl Side {
    pub(super) fn into_operand(self) -> Operand {
        match self {
            Self::Value(operand) => operand,
            Self::Row(fields) => Operand::implied(record::anonymous(fields)),
        }
    }

    pub(super) fn fields_mut(&mut self) -> &mut [Operand] {
        match self {
            Self::Value(operand) => std::slice::from_mut(operand),
            Self::Row(fields) => fields,
        }
    }

    pub(super) fn into_fields(self) -> Vec<Operand> {
        match self {
            Self::Value(operand) => vec![operand],
            Self::Row(fields) => fields,
        }
    }
}

fn comparison(name: &str) -> Option<Comparison> {
    Some(match name {
        "=" => Comparison::Equal,
        "<>" => Comparison::NotEqual,
        "<" => Comparison::Less,
        "<=" => Comparison::LessOrEqual,
        ">" => Comparison::Greater,
        ">=" => Comparison::GreaterOrEqual,
        _ => return None,
    })
}

/// Returns whether both are integers, or both are floats.
pub(super) fn are_numbers_of_one_kind(left: Type, right: Type) -> bool {
    let kind = |ty: Type| match ty.scalar {
        _ if ty.is_array => None,
        Scalar::Int2 | Scalar::Int4 | Scalar::Int8 => Some(Type::INT8),
        Scalar::Float4 | Scalar::Float8 => Some(Type::FLOAT8),
        _ => None,
    };
    kind(left).is_some() && kind(left) == kind(right)
}

impl Binder<'_> {
    /// Returns whether a comparison does without a cast that would leave the value as it is, and so can use an index.
    /// Checks and defaults keep such casts of text, because `pg_get_expr` shows them.
    pub(super) fn compares_as(&self, from: Type, to: Type) -> bool {
        let is_stored = self.scopes.current().clause.is_stored();
        are_numbers_of_one_kind(from, to) || (from.base() == Type::VARCHAR && to == Type::TEXT && !is_stored)
    }

    pub(super) fn operation(&mut self, operation: &AExpr) -> Result<Expr> {
        let location = operation.location;
        let name = self.operator_name(&operation.name).map_err(|error| error.at(location))?;
        let right = required(operation.rexpr.as_deref())?;
        let Some(left) = operation.lexpr.as_deref() else {
            let operand = self.operand(right)?;
            let resolved = self.resolve_operator(name, &[operand.ty()], location)?;
            return self.apply(resolved, vec![operand]).map(|call| Expr::Call(Box::new(call)));
        };
        match operation.kind() {
            AExprKind::AexprOp | AExprKind::AexprLike | AExprKind::AexprIlike | AExprKind::AexprSimilar => {
                self.infix(name, left, right, location)
            }
            AExprKind::AexprOpAny | AExprKind::AexprOpAll => {
                let (left, right) = (self.operand(left)?, self.operand(right)?);
                self.quantified(name, operation.kind() == AExprKind::AexprOpAll, left, right, location)
            }
            AExprKind::AexprDistinct => self.not_distinct(left, right, location).map(super::not),
            AExprKind::AexprNotDistinct => self.not_distinct(left, right, location),
            AExprKind::AexprNullif => {
                let (left, right) = (self.operand(left)?, self.operand(right)?);
                self.null_if(left, right, location)
            }
            AExprKind::AexprIn => self.in_list(name, left, &contents!(right, List)?.items, location),
            AExprKind::AexprBetween
            | AExprKind::AexprNotBetween
            | AExprKind::AexprBetweenSym
            | AExprKind::AexprNotBetweenSym => {
                self.between(operation.kind(), left, &contents!(right, List)?.items, location)
            }
            AExprKind::Undefined => Err(Error::internal("an operation has no kind")),
        }
    }

    pub(crate) fn operator_name<'n>(&self, name: &'n [Node]) -> Result<&'n str> {
        match self.qualified(&strings(name))? {
            (None | Some("pg_catalog"), name) => Ok(name),
            (Some(schema), name) => {
                self.require_schema(schema)?;
                fail!(-1, UNDEFINED_FUNCTION, "operator does not exist: {schema}.{name}")
            }
        }
    }

    fn infix(&mut self, name: &str, left: &Node, right: &Node, location: i32) -> Result<Expr> {
        if let (Some(NodeEnum::RowExpr(_)), Some(NodeEnum::SubLink(link))) = (&left.node, &right.node)
            && link.sub_link_type() == SubLinkType::ExprSublink
        {
            return self.compare_with_subquery(name, left, link);
        }
        let (left, right) = (self.side(left)?, self.side(right)?);
        self.combine(name, left, right, location)
    }

    pub(super) fn side(&mut self, node: &Node) -> Result<Side> {
        match &node.node {
            Some(NodeEnum::RowExpr(row)) => self.nested(1, |binder| binder.row_fields(row)).map(Side::Row),
            _ => self.operand(node).map(Side::Value),
        }
    }

    pub(super) fn share_side(&mut self, side: Side, shared: &mut Shared) -> Result<Side> {
        match side {
            Side::Value(operand) => self.share(operand, shared).map(Side::Value),
            Side::Row(fields) => {
                fields.into_iter().map(|it| self.share(it, shared)).collect::<Result<_>>().map(Side::Row)
            }
        }
    }

    pub(super) fn combine(&mut self, name: &str, left: Side, right: Side, location: i32) -> Result<Expr> {
        match (left, right) {
            (Side::Row(left), Side::Row(right)) => self.compare_rows(name, left, right, location),
            (left, right) => self.binary(name, left.into_operand(), right.into_operand(), location),
        }
    }

    pub(super) fn resolve_operator(&self, name: &str, types: &[Type], location: i32) -> Result<Resolved> {
        resolve::operator(name, types, self.names()).map_err(|error| error.at(location))
    }

    pub(crate) fn binary(
        &mut self,
        name: &str,
        left: Operand,
        right: Operand,
        location: i32,
    ) -> Result<Expr> {
        let resolved = self.resolve_operator(name, &[left.ty(), right.ty()], location)?;
        self.apply_operator(resolved, vec![left, right])
    }

    pub(super) fn apply_operator(&mut self, resolved: Resolved, operands: Vec<Operand>) -> Result<Expr> {
        let Some(comparison) = comparison(resolved.function.name) else {
            return self.apply(resolved, operands).map(|call| Expr::Call(Box::new(call)));
        };
        let sides = operands.into_iter().zip(resolved.arguments).map(|(operand, to)| match operand.ty() {
            from if self.compares_as(from, to) => Ok(operand.value),
            _ => self.convert(operand, to, Coercion::Implicit),
        });
        let sides: Vec<_> = sides.collect::<Result<_>>()?;
        self.check_comparable(&sides)?;
        Ok(Expr::Compare(
            comparison,
            sides.try_into().map_err(|_| Error::internal("a comparison has one side"))?,
        ))
    }

    pub(super) fn compare_rows(
        &mut self,
        name: &str,
        left: Vec<Operand>,
        right: Vec<Operand>,
        location: i32,
    ) -> Result<Expr> {
        if left.len() != right.len() {
            fail!(location, SYNTAX_ERROR, "unequal number of entries in row expressions");
        }
        if left.is_empty() {
            fail!(location, FEATURE_NOT_SUPPORTED, "cannot compare rows of zero length");
        }
        let mut tests = Vec::new();
        for (left, right) in left.into_iter().zip(right) {
            let test = self.binary(name, left, right, location)?;
            if test.ty() != Type::BOOL {
                let ty = self.describe(test.ty());
                fail!(
                    location,
                    DATATYPE_MISMATCH,
                    "row comparison operator must yield type boolean, not type {ty}"
                );
            }
            tests.push(test);
        }
        match comparison(name) {
            _ if tests.len() == 1 => Ok(all(tests)),
            Some(Comparison::Equal) => Ok(all(tests)),
            Some(Comparison::NotEqual) => Ok(any(tests)),
            Some(Comparison::Less | Comparison::LessOrEqual) => {
                self.lexicographic(tests, Comparison::Less, Comparison::LessOrEqual)
            }
            Some(Comparison::Greater | Comparison::GreaterOrEqual) => {
                self.lexicographic(tests, Comparison::Greater, Comparison::GreaterOrEqual)
            }
            None => fail!(
                location,
                FEATURE_NOT_SUPPORTED,
                "could not determine interpretation of row comparison operator {name}"
            ),
        }
    }

    /// Turns `(a, b) < (x, y)` into `a <= x AND (a < x OR b < y)`, whose first term can bound a scan.
    fn lexicographic(&mut self, mut tests: Vec<Expr>, strict: Comparison, weak: Comparison) -> Result<Expr> {
        self.nested(2 * tests.len(), |binder| {
            let mut rest = all(tests.pop().into_iter().collect());
            for test in tests.into_iter().rev() {
                let Expr::Compare(_, sides) = test else {
                    return Err(Error::internal("a test is no comparison"));
                };
                let ([left, right], mut shared) = (*sides, Shared::default());
                let left = binder.share(Operand::implied(left), &mut shared)?.value;
                let right = binder.share(Operand::implied(right), &mut shared)?.value;
                let sides = Box::new([left, right]);
                let decided = Expr::Or(vec![Expr::Compare(strict, sides.clone()), rest]);
                rest = shared.around(Expr::And(vec![Expr::Compare(weak, sides), decided]));
            }
            Ok(rest)
        })
    }
}
