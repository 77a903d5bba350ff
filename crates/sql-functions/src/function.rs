//! How a function is declared.

use std::fmt;

use sql_types::{Result, Type, Value};

use crate::aggregate::Accumulator;
use crate::{Environment, Waiting};

/// One signature of a function or an operator. The name of an operator is its symbol. Prefix operators have one
/// parameter, and the others two.
#[derive(Clone, Copy)]
pub struct Function {
    /// The name, in lower case.
    pub name: &'static str,
    /// The parameters.
    pub parameters: &'static [Slot],
    /// Whether the last parameter can be repeated.
    pub variadic: bool,
    /// The result.
    pub result: Slot,
    /// The columns of a function that returns records, with their names.
    pub columns: &'static [(&'static str, Type)],
    /// Whether the result is NULL, or has no rows, if an argument is NULL. The body is then not called. A strict
    /// aggregate skips the rows whose first argument is NULL.
    pub strict: bool,
    /// What the result depends on.
    pub volatility: Volatility,
    /// The implementation.
    pub body: Body,
}

/// The type of a parameter or of a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Slot {
    /// This type.
    Is(Type),
    /// `"any"`: the argument keeps its type.
    Any,
    /// `anyelement`.
    AnyElement,
    /// `anynonarray`.
    AnyNonArray,
    /// `anyenum`.
    AnyEnum,
    /// `anyarray`.
    AnyArray,
    /// `anycompatible`.
    AnyCompatible,
    /// `anycompatiblearray`.
    AnyCompatibleArray,
}

/// What the result of a function depends on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Volatility {
    /// Only on its arguments.
    Immutable,
    /// Also on things that stay the same during a statement.
    Stable,
    /// Each call may differ, or have an effect.
    Volatile,
}

/// The results of a function that returns a set. They are `Value::Record`s if the function has `columns`.
pub type Rows = Box<dyn Iterator<Item = Result<Value>> + Send + Sync>;

/// The implementation of a function.
#[derive(Clone, Copy)]
pub enum Body {
    /// Returns a value.
    Scalar(fn(Call<'_>, &[Value]) -> Result<Value>),
    /// Returns a set.
    Set(fn(Call<'_>, &[Value]) -> Result<Rows>),
    /// Returns the state of an aggregate over no rows.
    Aggregate(fn(Call<'_>) -> Box<dyn Accumulator>),
    /// Returns a value, for which it may have to ask other gateways.
    Asking(for<'a> fn(Call<'a>, &'a [Value]) -> Waiting<'a, Value>),
    /// Needs the store, so the executor runs it.
    Sequence(SequenceCall),
    /// `pg_sleep`, which the executor runs, too.
    Sleep,
    /// `pg_export_snapshot`, likewise.
    ExportSnapshot,
    /// The functions on advisory locks, likewise.
    Advisory(AdvisoryCall),
}

impl Body {
    /// Returns whether a call may have to wait.
    #[must_use]
    pub fn waits(self) -> bool {
        matches!(
            self,
            Self::Asking(_) | Self::Sequence(_) | Self::Sleep | Self::ExportSnapshot | Self::Advisory(_)
        )
    }
}

/// The functions on advisory locks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the comments of the variants explain their fields")]
pub enum AdvisoryCall {
    /// Takes a lock. It either `waits` or returns whether it has succeeded. The lock of a session `outlasts` the transaction.
    Lock { is_shared: bool, waits: bool, outlasts: bool },
    /// Releases a lock of the session once.
    Unlock { is_shared: bool },
    /// Releases all locks of the session.
    UnlockAll,
}

/// The functions on sequences.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "the names are those of SQL")]
pub enum SequenceCall {
    Nextval,
    Currval,
    Lastval,
    Setval,
}

/// What a function knows about a call, apart from the values of its arguments.
#[derive(Clone, Copy)]
pub struct Call<'a> {
    /// The session.
    pub environment: &'a dyn Environment,
    /// The types of the arguments, after their casts.
    pub arguments: &'a [Type],
    /// The type of the result.
    pub result: Type,
}

impl Function {
    /// Declares a strict and immutable function.
    #[must_use]
    pub const fn new(name: &'static str, parameters: &'static [Slot], result: Slot, body: Body) -> Self {
        let volatility = Volatility::Immutable;
        Self { name, parameters, variadic: false, result, columns: &[], strict: true, volatility, body }
    }

    /// Declares a strict and immutable function that returns a value.
    #[must_use]
    pub const fn scalar(
        name: &'static str,
        parameters: &'static [Slot],
        result: Slot,
        body: fn(Call<'_>, &[Value]) -> Result<Value>,
    ) -> Self {
        Self::new(name, parameters, result, Body::Scalar(body))
    }

    /// Makes it see NULL arguments.
    #[must_use]
    pub const fn called_on_null(self) -> Self {
        Self { strict: false, ..self }
    }

    /// Makes it stable.
    #[must_use]
    pub const fn stable(self) -> Self {
        Self { volatility: Volatility::Stable, ..self }
    }

    /// Makes it volatile.
    #[must_use]
    pub const fn volatile(self) -> Self {
        Self { volatility: Volatility::Volatile, ..self }
    }

    /// Lets its last parameter be repeated.
    #[must_use]
    pub const fn variadic(self) -> Self {
        Self { variadic: true, ..self }
    }

    /// Names the columns of its result.
    #[must_use]
    pub const fn with_columns(self, columns: &'static [(&'static str, Type)]) -> Self {
        Self { columns, ..self }
    }

    /// Returns whether it is one of the six operators that compare by the order of values.
    #[must_use]
    pub fn is_comparison(&self) -> bool {
        matches!(self.name, "=" | "<>" | "<" | "<=" | ">" | ">=")
    }
}

impl PartialEq for Function {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.parameters == other.parameters
    }
}

impl fmt::Debug for Function {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
