//! Finds the type that several values have in common.

use sql_types::{Names, Result, Type, error};

use crate::cast::is_implicit;

/// Two types that do not go together.
pub(super) enum Conflict {
    /// They are of different categories.
    Categories(Type, Type),
    /// The first cannot be cast to the second, which was chosen.
    NoCast(Type, Type),
}

/// Returns the type that the branches of a `construct`, such as `CASE` or `UNION`, are cast to. It has a modifier if
/// all branches have the same one.
pub fn common_type(construct: &str, types: &[Type], names: &dyn Names) -> Result<Type> {
    match find(types) {
        Ok(common) => Ok(match types {
            [first, rest @ ..] if first.base() == common && rest.iter().all(|other| other == first) => *first,
            _ => common,
        }),
        Err(Conflict::Categories(a, b)) => {
            let (a, b) = (a.describe(names), b.describe(names));
            Err(error!(DATATYPE_MISMATCH, "{construct} types {a} and {b} cannot be matched"))
        }
        Err(Conflict::NoCast(from, to)) => {
            let (from, to) = (from.describe(names), to.describe(names));
            Err(error!(CANNOT_COERCE, "{construct} could not convert type {from} to {to}"))
        }
    }
}

pub(super) fn find(types: &[Type]) -> Result<Type, Conflict> {
    let known = || types.iter().map(|ty| ty.base()).filter(|&ty| ty != Type::UNKNOWN);
    let mut common = known().next().unwrap_or(Type::TEXT);
    for ty in known() {
        if ty.category() != common.category() {
            return Err(Conflict::Categories(common, ty));
        }
        if !common.is_preferred() && is_implicit(common, ty) && !is_implicit(ty, common) {
            common = ty;
        }
    }
    known().find(|&ty| !is_implicit(ty, common)).map_or(Ok(common), |ty| Err(Conflict::NoCast(ty, common)))
}
