//! Casts between types.

use sql_types::{Context, Result, Type, Value};

use crate::Volatility;

/// Where a cast is allowed. Each allows more than the one before.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Coercion {
    /// In any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// With `CAST` or `::`.
    Explicit,
}

/// Returns the least that a cast needs, or `None` if there is no such cast. Modifiers play no part.
#[must_use]
pub fn coercion(_from: Type, _to: Type) -> Option<Coercion> {
    todo!()
}

/// Returns what the result of a cast depends on.
#[must_use]
pub fn volatility(_from: Type, _to: Type) -> Volatility {
    todo!()
}

/// Converts a value, and applies the modifier of `to`. Only an explicit cast cuts a string that is too long.
pub fn cast(
    _value: &Value,
    _from: Type,
    _to: Type,
    _coercion: Coercion,
    _context: Context<'_>,
) -> Result<Value> {
    todo!()
}
