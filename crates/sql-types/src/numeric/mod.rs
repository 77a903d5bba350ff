//! Decimal numbers of any precision.

/// A value of `numeric`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Numeric;
