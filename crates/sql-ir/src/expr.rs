//! Expressions, with all names and types resolved. Every conversion is a [`Expr::Cast`].

use sql_functions::cast::{self, Coercion};
use sql_functions::{Body, Function, Volatility};
use sql_types::{Scalar, Type, Value};

/// A column of an intermediate result. One relation of a statement defines it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Var(pub u32);

/// A position in [`crate::Statement::subqueries`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SubqueryId(pub usize);

/// An expression.
#[derive(Clone, PartialEq, Debug)]
pub enum Expr {
    /// A constant.
    Const(Value, Type),
    /// A column of this query or of one around it.
    Var(Var, Type),
    /// A parameter, counted from 0.
    Parameter(usize, Type),
    /// A function or an operator that returns one value.
    Call(Box<Application>),
    /// A conversion to another type or modifier.
    Cast(Box<Expr>, Type, Coercion),
    /// A comparison by the order of values. The sides have one type, or are both integers or both floats.
    Compare(Comparison, Box<[Expr; 2]>),
    /// `IS NOT DISTINCT FROM`, with sides as for a comparison.
    NotDistinct(Box<[Expr; 2]>),
    /// `left operator ANY (array)`, or `ALL`. A list after `IN` becomes this, too.
    Quantified {
        /// Whether it is `ALL`.
        all: bool,
        /// The array.
        array: Box<Expr>,
        /// Holds each element in turn.
        element: Var,
        /// What is tested for each element.
        test: Box<Expr>,
    },
    /// `AND`.
    And(Vec<Expr>),
    /// `OR`.
    Or(Vec<Expr>),
    /// `NOT`.
    Not(Box<Expr>),
    /// Whether the value is NULL. The fields of a record do not count.
    IsNull(Box<Expr>),
    /// `CASE`, with its conditions and results, and then the result of `ELSE`.
    Case(Vec<(Expr, Expr)>, Box<Expr>, Type),
    /// `COALESCE`.
    Coalesce(Vec<Expr>, Type),
    /// `GREATEST` if the flag is set, and otherwise `LEAST`.
    Extreme(bool, Vec<Expr>, Type),
    /// Evaluates the first expression once, for a second one that needs it several times.
    Let(Var, Box<[Expr; 2]>),
    /// `ARRAY[…]`, with the type of the array.
    Array(Vec<Expr>, Type),
    /// `ROW(…)`, with the names of the fields.
    Record(Vec<(std::sync::Arc<str>, Expr)>),
    /// A field of a record, counted from 0.
    Field(Box<Expr>, usize, Type),
    /// A subquery, and what is made of its rows.
    Subquery(SubqueryId, Box<Subquery>),
}

/// A function with its arguments.
#[derive(Clone, PartialEq, Debug)]
pub struct Application {
    /// The function.
    pub function: &'static Function,
    /// The arguments.
    pub arguments: Vec<Expr>,
    /// The types of the arguments.
    pub types: Vec<Type>,
    /// The type of the result.
    pub result: Type,
    /// Whether it was written with keywords, as `CURRENT_TIMESTAMP` is. That only matters for showing it again.
    pub has_keywords: bool,
}

/// A comparison.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// What is made of the rows of a subquery. Its expressions use the columns of that subquery.
#[derive(Clone, PartialEq, Debug)]
pub enum Subquery {
    /// Whether there is a row.
    Exists,
    /// The value for the only row, or NULL if there is none.
    Scalar(Expr),
    /// The array of the values for all rows.
    Array(Expr),
    /// `OR` of the test for all rows. `ALL` is the negation of this for the negated test.
    Any(Expr),
}

impl Expr {
    /// Returns the type of the result.
    #[must_use]
    pub fn ty(&self) -> Type {
        match self {
            Self::Const(_, ty)
            | Self::Var(_, ty)
            | Self::Parameter(_, ty)
            | Self::Cast(_, ty, _)
            | Self::Case(_, _, ty)
            | Self::Coalesce(_, ty)
            | Self::Extreme(_, _, ty)
            | Self::Array(_, ty)
            | Self::Field(_, _, ty) => *ty,
            Self::Call(call) => call.result,
            Self::Compare(..)
            | Self::NotDistinct(_)
            | Self::Quantified { .. }
            | Self::And(_)
            | Self::Or(_)
            | Self::Not(_)
            | Self::IsNull(_) => Type::BOOL,
            Self::Let(_, parts) => parts[1].ty(),
            Self::Record(_) => Type::RECORD,
            Self::Subquery(_, subquery) => match &**subquery {
                Subquery::Exists | Subquery::Any(_) => Type::BOOL,
                Subquery::Scalar(value) => value.ty(),
                Subquery::Array(value) => value.ty().array(),
            },
        }
    }

    /// Returns the operands of an `AND`, or else the condition itself.
    #[must_use]
    pub fn terms(&self) -> &[Self] {
        match self {
            Self::And(terms) => terms,
            _ => std::slice::from_ref(self),
        }
    }

    /// Returns whether its value depends on nothing but its variables.
    #[must_use]
    pub fn is_immutable(&self) -> bool {
        matches!(self, Self::Var(..))
            || self.is_immutable_operation() && self.children().into_iter().all(Self::is_immutable)
    }

    /// Returns whether its value depends on nothing but the values of its children.
    #[must_use]
    pub fn is_immutable_operation(&self) -> bool {
        match self {
            Self::Call(call) => {
                call.function.volatility == Volatility::Immutable
                    && matches!(call.function.body, Body::Scalar(_))
            }
            // An index may have this cast, but it follows `extra_float_digits`, and sessions share their plans.
            Self::Cast(operand, to, _)
                if matches!(operand.ty().scalar, Scalar::Float4 | Scalar::Float8)
                    && Type::of(to.scalar).category() == 'S' =>
            {
                false
            }
            Self::Cast(operand, to, _) => cast::volatility(operand.ty(), *to) == Volatility::Immutable,
            Self::Var(..) | Self::Parameter(..) | Self::Subquery(..) => false,
            _ => true,
        }
    }

    /// Returns the expressions directly below this one.
    pub fn children(&self) -> Vec<&Self> {
        match self {
            Self::Const(..) | Self::Var(..) | Self::Parameter(..) => Vec::new(),
            Self::Call(call) => call.arguments.iter().collect(),
            Self::Cast(one, ..) | Self::Not(one) | Self::IsNull(one) | Self::Field(one, ..) => vec![one],
            Self::Compare(_, two) | Self::NotDistinct(two) | Self::Let(_, two) => two.iter().collect(),
            Self::Quantified { array, test, .. } => vec![array, test],
            Self::And(all)
            | Self::Or(all)
            | Self::Coalesce(all, _)
            | Self::Extreme(_, all, _)
            | Self::Array(all, _) => all.iter().collect(),
            Self::Case(arms, otherwise, _) => {
                arms.iter().flat_map(|(when, then)| [when, then]).chain([&**otherwise]).collect()
            }
            Self::Record(fields) => fields.iter().map(|(_, field)| field).collect(),
            Self::Subquery(_, subquery) => match &**subquery {
                Subquery::Exists => Vec::new(),
                Subquery::Scalar(one) | Subquery::Array(one) | Subquery::Any(one) => vec![one],
            },
        }
    }

    /// Like [`Expr::children`], to change them.
    pub fn children_mut(&mut self) -> Vec<&mut Self> {
        match self {
            Self::Const(..) | Self::Var(..) | Self::Parameter(..) => Vec::new(),
            Self::Call(call) => call.arguments.iter_mut().collect(),
            Self::Cast(one, ..) | Self::Not(one) | Self::IsNull(one) | Self::Field(one, ..) => vec![one],
            Self::Compare(_, two) | Self::NotDistinct(two) | Self::Let(_, two) => two.iter_mut().collect(),
            Self::Quantified { array, test, .. } => vec![array, test],
            Self::And(all)
            | Self::Or(all)
            | Self::Coalesce(all, _)
            | Self::Extreme(_, all, _)
            | Self::Array(all, _) => all.iter_mut().collect(),
            Self::Case(arms, otherwise, _) => {
                arms.iter_mut().flat_map(|(when, then)| [when, then]).chain([&mut **otherwise]).collect()
            }
            Self::Record(fields) => fields.iter_mut().map(|(_, field)| field).collect(),
            Self::Subquery(_, subquery) => match &mut **subquery {
                Subquery::Exists => Vec::new(),
                Subquery::Scalar(one) | Subquery::Array(one) | Subquery::Any(one) => vec![one],
            },
        }
    }
}
