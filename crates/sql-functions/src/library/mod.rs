//! The built-in functions and operators, by subject.

mod arrays;
mod bytea;
mod comparison;
mod datetime;
pub(crate) mod float;
mod integer;
mod json;
mod network;
mod numeric;
mod patterns;
mod results;
mod slots;
mod strings;
mod uuid;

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
    arrays::FUNCTIONS,
    bytea::FUNCTIONS,
    comparison::FUNCTIONS,
    comparison::OPERATORS,
    datetime::FUNCTIONS,
    datetime::arithmetic::FUNCTIONS,
    datetime::extract::FUNCTIONS,
    datetime::from_text::FUNCTIONS,
    datetime::intervals::FUNCTIONS,
    datetime::to_text::FUNCTIONS,
    datetime::truncate::FUNCTIONS,
    float::ARITHMETIC,
    float::FUNCTIONS,
    integer::ARITHMETIC,
    integer::FOR_EACH_WIDTH,
    integer::FOR_WIDE_TYPES,
    json::build::FUNCTIONS,
    json::edit::FUNCTIONS,
    json::read::FUNCTIONS,
    json::search::FUNCTIONS,
    network::FUNCTIONS,
    numeric::FUNCTIONS,
    patterns::FUNCTIONS,
    patterns::like::FUNCTIONS,
    strings::FUNCTIONS,
    strings::format::FUNCTIONS,
    strings::numbers::FUNCTIONS,
    uuid::FUNCTIONS,
];
