//! Which casts exist, and where they are allowed.

use sql_types::{Scalar, Type};

use super::Coercion::{self, Assignment, Explicit, Implicit};
use crate::Volatility;

/// How a value is converted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// The types are the same.
    Same,
    /// By a rule for this pair of types, as `pg_cast` lists them.
    Direct(Coercion),
    /// Element by element, with these two types.
    Elements(Type, Type),
    /// By writing its text, and reading that as the other type.
    Text(Coercion),
}

pub(super) fn method(from: Type, to: Type) -> Option<Method> {
    if from.base() == to.base() {
        return Some(Method::Same);
    }
    if let (Some(from), Some(to)) = (from.element(), to.element().filter(|_| to.is_array)) {
        return method(from, to).map(|_| Method::Elements(from, to));
    }
    match direct(from.scalar, to.scalar).filter(|_| !from.is_array && !to.is_array) {
        Some(coercion) => Some(Method::Direct(coercion)),
        None if from == Type::UNKNOWN => Some(Method::Text(Implicit)),
        None if to.category() == 'S' => Some(Method::Text(Assignment)),
        None if from.category() == 'S' => Some(Method::Text(Explicit)),
        None => None,
    }
}

fn direct(from: Scalar, to: Scalar) -> Option<Coercion> {
    use Scalar::*;
    let width =
        |scalar| [Int2, Int4, Int8, Numeric, Float4, Float8].iter().position(|&number| number == scalar);
    if let (Some(from), Some(to)) = (width(from), width(to)) {
        return Some(if from < to { Implicit } else { Assignment });
    }
    Some(match (from, to) {
        (Int2 | Int4 | Int8, _) if is_oid(to) => Implicit,
        (Oid, other) | (other, Oid) if is_oid(other) => Implicit,
        (_, Int4 | Int8) if is_oid(from) => Assignment,
        (Text | Varchar, RegClass) => Implicit,
        (Text | Varchar | Bpchar, Text | Varchar | Bpchar | Name) | (Name | Char, Text) => Implicit,
        (Name | Char, Varchar | Bpchar) | (Text | Varchar | Bpchar, Char) => Assignment,
        (Bool, Text | Varchar | Bpchar) => Assignment,
        (Int4, Bool | Char) | (Bool | Char, Int4) => Explicit,
        (Int2 | Int4 | Int8, Bytea) | (Bytea, Int2 | Int4 | Int8) => Explicit,
        (Date, Timestamp | TimestampTz) | (Timestamp, TimestampTz) | (Time, Interval) => Implicit,
        (Timestamp | TimestampTz, Date | Time) | (TimestampTz, Timestamp) | (Interval, Time) => Assignment,
        (Cidr, Inet) => Implicit,
        (Inet, Cidr) | (Inet | Cidr, Text | Varchar | Bpchar) => Assignment,
        (Json, Jsonb) | (Jsonb, Json) => Assignment,
        (Jsonb, _) if to == Bool || width(to).is_some() => Explicit,
        _ => return None,
    })
}

pub(super) fn is_oid(scalar: Scalar) -> bool {
    matches!(
        scalar,
        Scalar::Oid | Scalar::RegClass | Scalar::RegType | Scalar::RegNamespace | Scalar::RegProc
    )
}

/// Returns the least that a cast needs, or `None` if there is no such cast. Modifiers play no part.
#[must_use]
pub fn coercion(from: Type, to: Type) -> Option<Coercion> {
    match method(from, to)? {
        Method::Same => Some(Implicit),
        Method::Direct(coercion) | Method::Text(coercion) => Some(coercion),
        Method::Elements(from, to) => coercion(from, to),
    }
}

pub(crate) fn is_implicit(from: Type, to: Type) -> bool {
    coercion(from, to) == Some(Implicit)
}

/// Returns whether a cast gives back every value as it is, as that from `integer` to `bigint` does.
#[must_use]
pub fn is_relabel(from: Type, to: Type) -> bool {
    use Scalar::{Float4, Float8, Int2, Int4, Int8, Name, Text, Varchar};
    let keeps_values = match (from.scalar, to.scalar) {
        (Int2, Int4) | (Int2 | Int4, Int8) | (Float4, Float8) | (Text | Varchar | Name, Text | Varchar) => {
            true
        }
        (Scalar::Cidr, Scalar::Inet) => true,
        (from, to) => from == to || is_oid(from) && (is_oid(to) || to == Int8),
    };
    from == to || keeps_values && from.is_array == to.is_array && to.modifier < 0
}

/// Returns what the result of a cast depends on.
#[must_use]
pub fn volatility(from: Type, to: Type) -> Volatility {
    let is_stable = match method(from, to) {
        Some(Method::Elements(from, to)) => return volatility(from, to),
        Some(Method::Text(_)) => has_stable_text(from) || has_stable_text(to),
        Some(Method::Direct(_)) if to.scalar == Scalar::RegClass => from.category() == 'S',
        Some(Method::Direct(_)) => from.scalar == Scalar::TimestampTz || to.scalar == Scalar::TimestampTz,
        Some(Method::Same) | None => false,
    };
    if is_stable { Volatility::Stable } else { Volatility::Immutable }
}

/// Returns whether the text of a value may depend on settings or on the catalog.
fn has_stable_text(ty: Type) -> bool {
    ty.is_array
        || matches!(ty.category(), 'D' | 'T' | 'E' | 'P')
        || is_oid(ty.scalar) && ty.scalar != Scalar::Oid
}
