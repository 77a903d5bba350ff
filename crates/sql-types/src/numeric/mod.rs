//! Decimal numbers of any precision.

mod arithmetic;
mod encoding;
mod math;
mod text;

use std::sync::Arc;

use bigdecimal::num_bigint::{BigInt, Sign};
use bigdecimal::{BigDecimal, ToPrimitive};

use crate::{Error, Result, error};

/// The most digits before the decimal point.
const MAX_INTEGER_DIGITS: i64 = 131_072;
/// The most digits after the decimal point.
const MAX_SCALE: i64 = 16_383;

/// A value of `numeric`. NaN equals itself, and is larger than all other values.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Numeric(Kind);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    NegativeInfinity,
    /// Its scale is the number of digits shown after the point, and so never negative.
    Finite(Arc<BigDecimal>),
    Infinity,
    NaN,
}

impl Numeric {
    /// Not a number.
    pub const NAN: Self = Self(Kind::NaN);
    /// Positive infinity.
    pub const INFINITY: Self = Self(Kind::Infinity);
    /// Negative infinity.
    pub const NEG_INFINITY: Self = Self(Kind::NegativeInfinity);

    /// Returns `digits` divided by ten to the power of `scale`.
    fn new(digits: BigInt, scale: i64) -> Self {
        let digits = if scale < 0 { digits * power_of_ten(-scale) } else { digits };
        Self(Kind::Finite(Arc::new(BigDecimal::new(digits, scale.max(0)))))
    }

    fn zero(scale: i64) -> Self {
        Self::new(BigInt::ZERO, scale.max(0))
    }

    fn infinity(negative: bool) -> Self {
        if negative { Self::NEG_INFINITY } else { Self::INFINITY }
    }

    /// Refuses a number that is too large for the type.
    fn checked(self) -> Result<Self> {
        match self.as_decimal() {
            // Counting bits is cheaper than counting digits, and a digit has more than three.
            Some(number) if bits(number) / 3 < MAX_INTEGER_DIGITS => Ok(self),
            Some(number) if number.order_of_magnitude() >= MAX_INTEGER_DIGITS => Err(overflow()),
            _ => Ok(self),
        }
    }

    /// Returns the number, unless it is NaN or infinite.
    #[must_use]
    pub fn as_decimal(&self) -> Option<&BigDecimal> {
        match &self.0 {
            Kind::Finite(number) => Some(number),
            _ => None,
        }
    }

    /// Returns whether it is neither NaN nor infinite.
    #[must_use]
    pub fn is_finite(&self) -> bool {
        matches!(self.0, Kind::Finite(_))
    }

    /// Returns whether it is NaN.
    #[must_use]
    pub fn is_nan(&self) -> bool {
        matches!(self.0, Kind::NaN)
    }

    /// Returns whether it is zero, of any scale.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.as_decimal().is_some_and(|number| number.sign() == Sign::NoSign)
    }

    /// Returns whether it is below zero.
    #[must_use]
    pub fn is_negative(&self) -> bool {
        match &self.0 {
            Kind::Finite(number) => number.sign() == Sign::Minus,
            kind => matches!(kind, Kind::NegativeInfinity),
        }
    }

    /// Returns the number of digits shown after the point, which is 0 for NaN and the infinities.
    #[must_use]
    pub fn scale(&self) -> i64 {
        self.as_decimal().map_or(0, BigDecimal::fractional_digit_count)
    }

    /// Returns the nearest integer, if the number is finite and that fits.
    #[must_use]
    pub fn to_i64(&self) -> Option<i64> {
        arithmetic::rescale(self.as_decimal()?, 0).to_i64()
    }

    /// Returns the nearest float, which may be infinite or zero although the number is not.
    #[must_use]
    pub fn to_f64(&self) -> f64 {
        self.to_string().parse().unwrap_or(f64::NAN)
    }

    /// Returns a `double precision`, rounded to the 15 digits that it is sure to keep.
    #[must_use]
    pub fn from_f64(number: f64) -> Self {
        Self::parse(&format!("{number:.14e}")).map_or(Self::NAN, |number| number.trim_scale())
    }

    /// Returns a `real`, rounded to the 6 digits that it is sure to keep.
    #[must_use]
    pub fn from_f32(number: f32) -> Self {
        Self::parse(&format!("{number:.5e}")).map_or(Self::NAN, |number| number.trim_scale())
    }

    /// Returns roughly how many bytes of memory it points to.
    #[must_use]
    pub fn size(&self) -> usize {
        self.as_decimal().map_or(0, |number| 72 + bits(number) as usize / 8)
    }

    pub(crate) fn is_unique(&self) -> bool {
        matches!(&self.0, Kind::Finite(number) if Arc::strong_count(number) == 1)
    }
}

impl Default for Numeric {
    fn default() -> Self {
        Self::zero(0)
    }
}

impl From<i32> for Numeric {
    fn from(number: i32) -> Self {
        Self::new(number.into(), 0)
    }
}

impl From<i64> for Numeric {
    fn from(number: i64) -> Self {
        Self::new(number.into(), 0)
    }
}

impl From<i128> for Numeric {
    fn from(number: i128) -> Self {
        Self::new(number.into(), 0)
    }
}

impl From<BigDecimal> for Numeric {
    fn from(number: BigDecimal) -> Self {
        let (digits, scale) = number.into_bigint_and_scale();
        Self::new(digits, scale)
    }
}

/// Returns the length in bits of a number without its point.
fn bits(number: &BigDecimal) -> i64 {
    number.as_bigint_and_scale().0.bits() as i64
}

/// Returns 1 for a negative exponent.
fn power_of_ten(exponent: i64) -> BigInt {
    let exponent = u32::try_from(exponent).unwrap_or(0);
    10_u64.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from)
}

fn overflow() -> Error {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "value overflows numeric format")
}
