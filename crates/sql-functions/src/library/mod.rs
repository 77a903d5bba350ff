//! The built-in functions and operators, by subject.

mod comparison;
pub(crate) mod float;
mod integer;
mod numeric;

use crate::{Function, aggregate};

/// All functions and operators, except those that describe the catalog.
pub static FUNCTIONS: &[&[Function]] = &[
    aggregate::collect::FUNCTIONS,
    aggregate::fold::BITWISE,
    aggregate::fold::EXTREMES,
    aggregate::fold::FUNCTIONS,
    aggregate::sum::FUNCTIONS,
    aggregate::variance::AVERAGES,
    aggregate::variance::SPREADS,
    comparison::FUNCTIONS,
    comparison::OPERATORS,
    float::ARITHMETIC,
    float::FUNCTIONS,
    integer::ARITHMETIC,
    integer::FOR_EACH_WIDTH,
    integer::FOR_WIDE_TYPES,
    numeric::FUNCTIONS,
];
