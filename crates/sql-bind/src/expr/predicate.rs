//! Tests with a syntax of their own: `IN`, `ANY`, `BETWEEN` and `IS`.

use pg_query::NodeEnum;
use pg_query::protobuf::{AExprKind, BoolTestType, BooleanTest, Node, NullTest, NullTestType};
use sql_functions::cast::Coercion;
use sql_functions::resolve;
use sql_ir::Expr;
use sql_types::{Error, Result, Type};

use super::coerce::can_coerce;
use super::operator::Side;
use super::{Operand, Shared, all, any, boolean, not_if};
use crate::binder::{Binder, Role};
use crate::tree::required;

/// The memory that a comparison with an item of `IN` takes beyond the tokens of that item, in bytes.
const COMPARISON_BYTES: usize = 256;

impl Binder<'_> {
    /// Binds `left operator ANY (array)`, or `ALL`.
    pub(super) fn quantified(
        &mut self,
        name: &str,
        all: bool,
        left: Operand,
        array: Operand,
        location: i32,
    ) -> Result<Expr> {
        let given = match array.ty().element() {
            Some(element) => element,
            None if array.ty() == Type::UNKNOWN => Type::UNKNOWN,
            None => fail!(location, WRONG_OBJECT_TYPE, "op ANY/ALL (array) requires array on right side"),
        };
        let resolved = self.resolve_operator(name, &[left.ty(), given], location)?;
        if resolved.result != Type::BOOL {
            fail!(location, WRONG_OBJECT_TYPE, "op ANY/ALL (array) requires operator to yield boolean");
        }
        let wanted = *required(resolved.arguments.get(1))?;
        if wanted.is_array {
            fail!(
                location,
                UNDEFINED_OBJECT,
                "could not find array type for data type {}",
                self.describe(wanted)
            );
        }
        let (array, ty) = if array.ty().is_array && !self.compares_as(given, wanted) || given == Type::UNKNOWN
        {
            (self.convert(array, wanted.array(), Coercion::Implicit)?, wanted)
        } else {
            (array.value, given)
        };
        let mut shared = Shared::default();
        let left = self.share(left, &mut shared)?;
        let element = self.new_var("element", Role::Temporary)?;
        let test = self.apply_operator(resolved, vec![left, Operand::implied(Expr::Var(element, ty))])?;
        Ok(shared.around(Expr::Quantified { all, array: Box::new(array), element, test: Box::new(test) }))
    }

    /// Binds `IN`, whose operator is `=`, or `NOT IN`, whose operator is `<>`. The items without columns become one
    /// array if they have a common type, which is then the type of the literals among them.
    pub(super) fn in_list(&mut self, name: &str, left: &Node, list: &[Node], location: i32) -> Result<Expr> {
        let is_negated = name == "<>";
        let left = self.side(left)?;
        let mut items = Vec::with_capacity(list.len());
        self.each_item(list, |binder, node, shift| {
            let mark = binder.variables.mark();
            let mut item = binder.side(node)?;
            item.fields_mut().iter_mut().for_each(|operand| shift.apply(&mut operand.location));
            items.push((item, binder.find_use(mark, Role::Column).is_none()));
            Ok(())
        })?;
        let common = self.common_type_of_constants(&left, &items);
        let (constants, others): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|(_, is_constant)| *is_constant && common.is_some());
        let mut shared = Shared::default();
        let is_repeated = others.len() + usize::from(common.is_some()) > 1;
        let left = if is_repeated { self.share_side(left, &mut shared)? } else { left };
        let mut tests = Vec::new();
        if let Some(ty) = common {
            let elements =
                constants.into_iter().map(|(it, _)| self.convert(it.into_operand(), ty, Coercion::Implicit));
            let array = Operand::implied(Expr::Array(elements.collect::<Result<_>>()?, ty.array()));
            tests.push(self.quantified(name, is_negated, left.clone().into_operand(), array, location)?);
        }
        for (item, _) in others {
            self.reserve(COMPARISON_BYTES * if let Side::Row(fields) = &item { fields.len() } else { 1 })?;
            if let (Side::Row(fields), Side::Value(_)) = (&left, &item) {
                self.expand(fields.len())?;
            }
            tests.push(self.combine(name, left.clone(), item, location)?);
        }
        Ok(shared.around(if is_negated { all(tests) } else { any(tests) }))
    }

    fn common_type_of_constants(&self, left: &Side, items: &[(Side, bool)]) -> Option<Type> {
        let constants = items.iter().filter(|(_, is_constant)| *is_constant).map(|(item, _)| item);
        let types = [left].into_iter().chain(constants).map(|side| match side {
            Side::Value(operand) => Some(operand.ty()),
            Side::Row(_) => None,
        });
        let types = types.collect::<Option<Vec<_>>>().filter(|types| types.len() > 2)?;
        let common = resolve::common_type("IN", &types, self.names()).ok()?.base();
        let fits = types.iter().all(|ty| can_coerce(*ty, common, Coercion::Implicit));
        (fits && !common.is_array && common != Type::RECORD).then_some(common)
    }

    pub(super) fn between(
        &mut self,
        kind: AExprKind,
        subject: &Node,
        bounds: &[Node],
        location: i32,
    ) -> Result<Expr> {
        let is_negated = matches!(kind, AExprKind::AexprNotBetween | AExprKind::AexprNotBetweenSym);
        let mut shared = Shared::default();
        let subject = self.side(subject)?;
        let subject = self.share_side(subject, &mut shared)?;
        let (low, high) = (self.side(required(bounds.first())?)?, self.side(required(bounds.get(1))?)?);
        let test = if matches!(kind, AExprKind::AexprBetween | AExprKind::AexprNotBetween) {
            self.within(subject, [low, high], is_negated, location)?
        } else {
            let (low, high) = (self.share_side(low, &mut shared)?, self.share_side(high, &mut shared)?);
            let forward = self.within(subject.clone(), [low.clone(), high.clone()], is_negated, location)?;
            let tests = vec![forward, self.within(subject, [high, low], is_negated, location)?];
            if is_negated { all(tests) } else { any(tests) }
        };
        Ok(shared.around(test))
    }

    fn within(
        &mut self,
        subject: Side,
        [low, high]: [Side; 2],
        is_negated: bool,
        location: i32,
    ) -> Result<Expr> {
        let first = self.combine(if is_negated { "<" } else { ">=" }, subject.clone(), low, location)?;
        let subject = match subject {
            Side::Value(Operand { value: Expr::Parameter(index, _), location }) => {
                Side::Value(Operand { value: self.parameters.current(index), location })
            }
            other => other,
        };
        let tests = vec![first, self.combine(if is_negated { ">" } else { "<=" }, subject, high, location)?];
        Ok(if is_negated { any(tests) } else { all(tests) })
    }

    pub(super) fn not_distinct(&mut self, left: &Node, right: &Node, location: i32) -> Result<Expr> {
        // A comparison with the word NULL needs no operator, so it works for any type.
        for (one, other) in [(right, left), (left, right)] {
            if matches!(&one.node, Some(NodeEnum::AConst(constant)) if constant.isnull) {
                return Ok(Expr::IsNull(Box::new(self.expr(other)?)));
            }
        }
        let (left, right) = match (self.side(left)?, self.side(right)?) {
            (Side::Row(left), Side::Row(right)) => (left, right),
            (left, right) => (vec![left.into_operand()], vec![right.into_operand()]),
        };
        if left.len() != right.len() {
            fail!(location, SYNTAX_ERROR, "unequal number of entries in row expressions");
        }
        let tests = left.into_iter().zip(right).map(|(left, right)| {
            match self.binary("=", left, right, location)? {
                Expr::Compare(_, sides) => Ok(Expr::NotDistinct(sides)),
                _ => Err(Error::internal("= is no comparison")),
            }
        });
        tests.collect::<Result<_>>().map(all)
    }

    /// A row is NULL if all its fields are, and `NOT NULL` if none is.
    pub(super) fn null_test(&mut self, test: &NullTest) -> Result<Expr> {
        let is_negated = test.nulltesttype() == NullTestType::IsNotNull;
        let is_null = |value| not_if(is_negated, Expr::IsNull(Box::new(value)));
        let value = self.expr(required(test.arg.as_deref())?)?;
        match value {
            Expr::Record(fields) => Ok(all(fields.into_iter().map(|(_, field)| is_null(field)).collect())),
            Expr::Const(..) => Ok(is_null(value)),
            _ if value.ty() != Type::RECORD => Ok(is_null(value)),
            _ => {
                let fields = self
                    .fields(&value)
                    .ok_or_else(|| Error::unsupported("IS NULL on this kind of record"))?;
                self.expand(fields.len())?;
                let mut shared = Shared::default();
                let record = self.share(Operand::implied(value), &mut shared)?.value;
                let field = |(position, (_, ty)): (_, &(_, Type))| {
                    Expr::Field(Box::new(record.clone()), position, *ty)
                };
                Ok(shared.around(all(fields.iter().enumerate().map(field).map(is_null).collect())))
            }
        }
    }

    pub(super) fn boolean_test(&mut self, test: &BooleanTest) -> Result<Expr> {
        let (name, is_negated, expected) = match test.booltesttype() {
            BoolTestType::IsTrue => ("IS TRUE", false, Some(true)),
            BoolTestType::IsNotTrue => ("IS NOT TRUE", true, Some(true)),
            BoolTestType::IsFalse => ("IS FALSE", false, Some(false)),
            BoolTestType::IsNotFalse => ("IS NOT FALSE", true, Some(false)),
            BoolTestType::IsUnknown => ("IS UNKNOWN", false, None),
            BoolTestType::IsNotUnknown | BoolTestType::Undefined => ("IS NOT UNKNOWN", true, None),
        };
        let value = self.condition(required(test.arg.as_deref())?, name)?;
        let test = match expected {
            Some(expected) => Expr::NotDistinct(Box::new([value, boolean(expected)])),
            None => Expr::IsNull(Box::new(value)),
        };
        Ok(not_if(is_negated, test))
    }
}
