//! The basic operations and rounding, with the scale that PostgreSQL gives to each result.

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, Signed, ToPrimitive, Zero};

use super::{Kind, MAX_INTEGER_DIGITS, MAX_SCALE, Numeric, power_of_ten};
use crate::{Error, Result, error};

/// The largest scale of a result that is not exact.
pub(super) const MAX_INEXACT_SCALE: i64 = 1000;
/// The greatest common divisor of smaller numbers takes only milliseconds.
const CHECKED_BITS: u64 = 4096;

impl Numeric {
    /// Returns the number with the other sign.
    #[must_use]
    pub fn neg(&self) -> Self {
        match &self.0 {
            Kind::Finite(number) => (-&**number).into(),
            Kind::NaN => Self::NAN,
            _ => Self::infinity(!self.is_negative()),
        }
    }

    /// Returns the number without its sign.
    #[must_use]
    pub fn abs(&self) -> Self {
        if self.is_negative() { self.neg() } else { self.clone() }
    }

    /// Returns the sum, with the larger scale of the two.
    pub fn add(&self, other: &Self) -> Result<Self> {
        match (self.as_decimal(), other.as_decimal()) {
            (Some(a), Some(b)) => {
                let (a, b, scale) = align(a, b);
                Self::new(a + b, scale).checked()
            }
            (Some(_), None) => Ok(other.clone()),
            (None, None) if self != other => Ok(Self::NAN),
            (None, _) => Ok(self.clone()),
        }
    }

    /// Returns the difference, with the larger scale of the two.
    pub fn sub(&self, other: &Self) -> Result<Self> {
        self.add(&other.neg())
    }

    /// Returns the product, with the sum of the two scales.
    pub fn mul(&self, other: &Self) -> Result<Self> {
        match (self.as_decimal(), other.as_decimal()) {
            (Some(a), Some(b)) => match multiply(a, b) {
                product if product.fractional_digit_count() > MAX_SCALE => rounded(&product, MAX_SCALE),
                product => product.into(),
            }
            .checked(),
            _ if self.is_nan() || other.is_nan() || self.is_zero() || other.is_zero() => Ok(Self::NAN),
            _ => Ok(Self::infinity(self.is_negative() != other.is_negative())),
        }
    }

    /// Returns the quotient, with at least 16 significant digits.
    pub fn div(&self, other: &Self) -> Result<Self> {
        self.quotient(other, |a, b| divide(a, b, quotient_scale(a, b)))
    }

    /// Returns the integer part of the quotient.
    pub fn div_trunc(&self, other: &Self) -> Result<Self> {
        self.quotient(other, |a, b| {
            let (a, b, _) = align(a, b);
            Self::new(a / b, 0)
        })
    }

    fn quotient(&self, other: &Self, finite: fn(&BigDecimal, &BigDecimal) -> Self) -> Result<Self> {
        match (self.as_decimal(), other.as_decimal()) {
            _ if self.is_nan() || other.is_nan() => Ok(Self::NAN),
            _ if other.is_zero() => Err(Error::division_by_zero()),
            (Some(a), Some(b)) => finite(a, b).checked(),
            (Some(_), None) => Ok(Self::zero(0)),
            (None, Some(_)) => Ok(Self::infinity(self.is_negative() != other.is_negative())),
            (None, None) => Ok(Self::NAN),
        }
    }

    /// Returns the remainder, which has the sign of this number.
    pub fn rem(&self, other: &Self) -> Result<Self> {
        match (self.as_decimal(), other.as_decimal()) {
            _ if self.is_nan() || other.is_nan() => Ok(Self::NAN),
            _ if other.is_zero() => Err(Error::division_by_zero()),
            (Some(a), Some(b)) => {
                let (a, b, scale) = align(a, b);
                Ok(Self::new(a % b, scale))
            }
            (Some(_), None) => Ok(self.clone()),
            (None, _) => Ok(Self::NAN),
        }
    }

    /// Rounds to `scale` digits after the point, and halves away from zero. A negative scale rounds to tens and so on.
    pub fn round(&self, scale: i64) -> Result<Self> {
        let scale = scale.clamp(-MAX_INTEGER_DIGITS - 1, MAX_SCALE);
        self.as_decimal().map_or_else(|| self.clone(), |number| rounded(number, scale)).checked()
    }

    /// Rounds towards zero, to `scale` digits after the point.
    #[must_use]
    pub fn trunc(&self, scale: i64) -> Self {
        let scale = scale.clamp(-MAX_INTEGER_DIGITS, MAX_SCALE);
        self.as_decimal().map_or_else(|| self.clone(), |number| number.with_scale(scale).into())
    }

    /// Rounds down to an integer.
    pub fn floor(&self) -> Result<Self> {
        let integer = self.trunc(0);
        if integer > *self { integer.sub(&1.into()) } else { Ok(integer) }
    }

    /// Rounds up to an integer.
    pub fn ceil(&self) -> Result<Self> {
        Ok(self.neg().floor()?.neg())
    }

    /// Returns the number without the zeros at the end of its fraction.
    #[must_use]
    pub fn trim_scale(&self) -> Self {
        self.as_decimal().map_or_else(|| self.clone(), |number| number.normalized().into())
    }

    /// Rounds the number for a column of `numeric(precision, scale)`, or refuses it if it is too large.
    pub fn fit(&self, precision: i32, scale: i32) -> Result<Self> {
        let problem = match self.as_decimal() {
            None if self.is_nan() => return Ok(Self::NAN),
            None => "cannot hold an infinite value".to_owned(),
            Some(number) => {
                let digits = rescale(number, scale.into());
                if digits.magnitude() < power_of_ten(precision.into()).magnitude() {
                    return Ok(Self::new(digits, scale.into()));
                }
                match precision - scale {
                    0 => "must round to an absolute value less than 1".to_owned(),
                    exponent => format!("must round to an absolute value less than 10^{exponent}"),
                }
            }
        };
        Err(error!(NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow")
            .with_detail(format!("A field with precision {precision}, scale {scale} {problem}.")))
    }

    /// Returns the greatest common divisor, with the larger scale of the two. For large numbers that takes seconds, so it
    /// calls `check_interrupt` in between.
    pub fn gcd(&self, other: &Self, check_interrupt: impl Fn() -> Result<()>) -> Result<Self> {
        let (Some(a), Some(b)) = (self.as_decimal(), other.as_decimal()) else { return Ok(Self::NAN) };
        let (mut a, mut b, scale) = align(a, b);
        while !b.is_zero() {
            if b.bits() > CHECKED_BITS {
                check_interrupt()?;
            }
            let rest = a % &b;
            a = std::mem::replace(&mut b, rest);
        }
        Ok(Self::new(a.abs(), scale))
    }

    /// Returns the least common multiple, with the larger scale of the two.
    pub fn lcm(&self, other: &Self, check_interrupt: impl Fn() -> Result<()>) -> Result<Self> {
        let divisor = self.gcd(other, check_interrupt)?;
        if divisor.is_zero() {
            return Ok(divisor);
        }
        self.div_trunc(&divisor)?.mul(other)?.abs().round(divisor.scale())
    }
}

/// Returns the digits of two numbers at the larger of their scales, and that scale.
fn align(a: &BigDecimal, b: &BigDecimal) -> (BigInt, BigInt, i64) {
    let scale = a.fractional_digit_count().max(b.fractional_digit_count());
    (rescale(a, scale), rescale(b, scale), scale)
}

/// Returns the digits of a number, rounded to `scale`.
pub(super) fn rescale(number: &BigDecimal, scale: i64) -> BigInt {
    let (digits, old) = number.as_bigint_and_scale();
    match scale - old {
        0 => digits.into_owned(),
        more @ 1.. => &*digits * power_of_ten(more),
        fewer => nearest_quotient(&digits, &power_of_ten(-fewer)),
    }
}

pub(super) fn rounded(number: &BigDecimal, scale: i64) -> Numeric {
    Numeric::new(rescale(number, scale), scale)
}

/// Divides by a number that is not zero, and rounds halves away from zero.
pub(super) fn nearest_quotient(dividend: &BigInt, divisor: &BigInt) -> BigInt {
    let magnitude = (dividend.magnitude() + (divisor.magnitude() >> 1)) / divisor.magnitude();
    BigInt::from_biguint(dividend.sign() * divisor.sign(), magnitude)
}

/// Multiplies exactly. The operator of `BigDecimal` does not keep the scale of zeros and ones.
pub(super) fn multiply(a: &BigDecimal, b: &BigDecimal) -> BigDecimal {
    let ((a, a_scale), (b, b_scale)) = (a.as_bigint_and_scale(), b.as_bigint_and_scale());
    BigDecimal::new(&*a * &*b, a_scale + b_scale)
}

/// Divides by a number that is not zero, and rounds to `scale`.
pub(super) fn divide(a: &BigDecimal, b: &BigDecimal, scale: i64) -> Numeric {
    let ((a, a_scale), (b, b_scale)) = (a.as_bigint_and_scale(), b.as_bigint_and_scale());
    let shift = scale + b_scale - a_scale;
    Numeric::new(nearest_quotient(&(&*a * power_of_ten(shift)), &(&*b * power_of_ten(-shift))), scale)
}

/// Returns the position and the value of the first digit in base 10,000. PostgreSQL computes in that base, and the
/// scales of its results show it.
pub(super) fn leading_group(number: &BigDecimal) -> (i64, i64) {
    if number.is_zero() {
        return (0, 0);
    }
    let weight = number.order_of_magnitude().div_euclid(4);
    let (group, _) = number.with_scale(-4 * weight).into_bigint_and_scale();
    (weight, group.magnitude().to_i64().unwrap_or(0))
}

/// Returns the scale that gives 16 significant digits to a result of about ten to the power of `magnitude`, or the
/// scale of the operands if that is larger.
pub(super) fn inexact_scale(magnitude: i64, operands: &[&BigDecimal]) -> i64 {
    let scales = operands.iter().map(|operand| operand.fractional_digit_count());
    scales.fold(16 - magnitude, i64::max).clamp(0, MAX_INEXACT_SCALE)
}

fn quotient_scale(a: &BigDecimal, b: &BigDecimal) -> i64 {
    let ((a_weight, a_group), (b_weight, b_group)) = (leading_group(a), leading_group(b));
    inexact_scale(4 * (a_weight - b_weight - i64::from(a_group <= b_group)), &[a, b])
}
