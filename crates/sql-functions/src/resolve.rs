//! Chooses a function for the types of its arguments, by the rules of PostgreSQL.

use sql_types::{Names, Result, Type};

use crate::Function;

/// The function that a call means.
#[derive(Clone, PartialEq, Debug)]
pub struct Resolved {
    /// The function.
    pub function: &'static Function,
    /// The types to which the arguments have to be cast.
    pub arguments: Vec<Type>,
    /// The type of the result.
    pub result: Type,
}

/// Chooses among the functions of [`crate::FUNCTIONS`] and of `more`. A function that only PostgreSQL has gets `0A000`.
pub fn function(
    _name: &str,
    _arguments: &[Type],
    _more: &[&'static [Function]],
    _names: &dyn Names,
) -> Result<Resolved> {
    todo!()
}

/// Chooses an operator, for one argument or two. The six comparisons of a type that [is ordered](Type::is_ordered) get
/// arguments that can be compared as values, and agree with that order.
pub fn operator(_name: &str, _arguments: &[Type], _names: &dyn Names) -> Result<Resolved> {
    todo!()
}

/// Returns the type that the branches of a `construct`, such as `CASE` or `UNION`, are cast to.
pub fn common_type(_construct: &str, _types: &[Type], _names: &dyn Names) -> Result<Type> {
    todo!()
}
