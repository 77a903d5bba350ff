//! The built-in functions and operators, by subject.

use crate::Function;

/// All functions and operators, except those that describe the catalog.
pub static FUNCTIONS: &[&[Function]] = &[];
