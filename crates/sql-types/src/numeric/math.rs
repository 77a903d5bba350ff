//! Roots, logarithms and powers. They are computed with spare digits, and rounded to the scale that PostgreSQL chooses.

use std::f64::consts::{LN_10, LOG2_10, LOG10_2, LOG10_E};

use bigdecimal::num_bigint::BigInt;
use bigdecimal::{BigDecimal, One, Signed, ToPrimitive, Zero};

use super::arithmetic::{
    MAX_INEXACT_SCALE, divide, inexact_scale, leading_group, multiply, nearest_quotient, rounded,
};
use super::{MAX_INTEGER_DIGITS, Numeric, bits, overflow, power_of_ten};
use crate::{Error, Result, bail};

/// The argument of `exp` from which on it overflows.
const MAX_EXPONENT: f64 = 6000.0;
/// The digits that intermediate results have beyond those that are needed.
const SPARE_DIGITS: i64 = 20;

impl Numeric {
    /// Returns the square root.
    pub fn sqrt(&self) -> Result<Self> {
        if self.is_negative() {
            bail!(INVALID_ARGUMENT_FOR_POWER_FUNCTION, "cannot take square root of a negative number");
        }
        let Some(number) = self.as_decimal() else { return Ok(self.clone()) };
        Ok(self.sqrt_to_scale(inexact_scale(2 * leading_group(number).0 + 1, &[number])))
    }

    /// Returns the square root of the absolute value, with `scale` digits after the point.
    #[must_use]
    pub fn sqrt_to_scale(&self, scale: i64) -> Self {
        let Some(number) = self.as_decimal() else { return self.abs() };
        let (square, _) = number.with_scale(2 * (scale + 1)).into_bigint_and_scale();
        rounded(&BigDecimal::new(square.abs().sqrt(), scale + 1), scale)
    }

    /// Returns e to the power of this number.
    pub fn exp(&self) -> Result<Self> {
        match self.as_decimal() {
            Some(number) => {
                let magnitude = (self.to_f64() * LOG10_E).clamp(-2000.0, 2000.0);
                exp(number, inexact_scale(magnitude as i64, &[number]))
            }
            None if self.is_negative() => Ok(Self::zero(0)),
            None => Ok(self.clone()),
        }
    }

    /// Returns the natural logarithm.
    pub fn ln(&self) -> Result<Self> {
        self.check_logarithm()?;
        let Some(number) = self.as_decimal() else { return Ok(self.clone()) };
        let scale = inexact_scale(ln_magnitude(number), &[number]);
        Ok(ln(number, scale).into())
    }

    /// Returns the logarithm to a base.
    pub fn log(&self, base: &Self) -> Result<Self> {
        if self.is_nan() || base.is_nan() {
            return Ok(Self::NAN);
        }
        base.check_logarithm()?;
        self.check_logarithm()?;
        let (number, base) = match (self.as_decimal(), base.as_decimal()) {
            (Some(number), Some(base)) => (number, base),
            (Some(_), None) => return Ok(Self::zero(0)),
            (None, Some(_)) => return Ok(Self::INFINITY),
            (None, None) => return Ok(Self::NAN),
        };
        if base.is_one() {
            return Err(Error::division_by_zero());
        }
        let (above, below) = (ln_magnitude(number), ln_magnitude(base));
        let scale = inexact_scale(above - below, &[number, base]);
        let significant = (scale + above - below).max(0) + SPARE_DIGITS;
        Ok(divide(&ln(number, significant - above), &ln(base, significant - below), scale))
    }

    fn check_logarithm(&self) -> Result<()> {
        if self.is_zero() {
            bail!(INVALID_ARGUMENT_FOR_LOGARITHM, "cannot take logarithm of zero");
        }
        if self.is_negative() {
            bail!(INVALID_ARGUMENT_FOR_LOGARITHM, "cannot take logarithm of a negative number");
        }
        Ok(())
    }

    /// Returns this number to the power of `exponent`.
    pub fn pow(&self, exponent: &Self) -> Result<Self> {
        let one = Self::from(1);
        if self.is_nan() || exponent.is_nan() {
            return Ok(if *self == one || exponent.is_zero() { one } else { Self::NAN });
        }
        if self.is_zero() && exponent.is_negative() {
            bail!(INVALID_ARGUMENT_FOR_POWER_FUNCTION, "zero raised to a negative power is undefined");
        }
        let is_integer = exponent.trunc(0) == *exponent;
        if self.is_negative() && !is_integer {
            bail!(
                INVALID_ARGUMENT_FOR_POWER_FUNCTION,
                "a negative number raised to a non-integer power yields a complex result"
            );
        }
        let base = self.abs();
        let small_integer = exponent.to_i64().and_then(|n| i32::try_from(n).ok()).filter(|_| is_integer);
        let power = match (base.as_decimal(), exponent.as_decimal(), small_integer) {
            (Some(base), Some(exponent), Some(times)) => integer_power(base, exponent, times)?,
            (Some(_), Some(_), None) if base.is_zero() => Self::zero(16),
            (Some(base), Some(exponent), None) => real_power(base, exponent)?,
            _ if base == one || exponent.is_zero() => one.clone(),
            _ if (base > one) == exponent.is_negative() => Self::zero(0),
            _ => Self::INFINITY,
        };
        let is_negative = self.is_negative() && exponent.rem(&2.into())?.abs() == one;
        Ok(if is_negative { power.neg() } else { power })
    }

    /// Returns the product of the numbers from 1 to `n`.
    pub fn factorial(n: i64) -> Result<Self> {
        match n {
            ..0 => bail!(NUMERIC_VALUE_OUT_OF_RANGE, "factorial of a negative number is undefined"),
            32_178.. => Err(overflow()),
            _ => Ok(Self::new((2..=n).product(), 0)),
        }
    }
}

/// Estimates the decimal logarithm of a positive number, which may be beyond the range of floats.
fn log10(number: &BigDecimal) -> f64 {
    let magnitude = number.order_of_magnitude();
    let (leading, _) = number.with_scale(15 - magnitude).into_bigint_and_scale();
    (leading.to_f64().unwrap_or(1e15) / 1e15).log10() + magnitude as f64
}

/// Estimates the position of the first digit of the natural logarithm of a positive number.
fn ln_magnitude(number: &BigDecimal) -> i64 {
    let distance = (number - BigDecimal::one()).abs();
    if distance.is_zero() {
        0
    } else if distance <= BigDecimal::new(1.into(), 1) {
        distance.order_of_magnitude()
    } else {
        (log10(number) * LN_10).abs().log10() as i64
    }
}

/// Raises a number that is not negative to the power of `exponent`, whose value is `times`.
fn integer_power(base: &BigDecimal, exponent: &BigDecimal, times: i32) -> Result<Numeric> {
    let magnitude = if base.is_zero() { 0.0 } else { f64::from(times) * log10(base) };
    if magnitude > MAX_INTEGER_DIGITS as f64 {
        return Err(overflow());
    }
    if magnitude + 1.0 < -MAX_INEXACT_SCALE as f64 {
        return Ok(Numeric::zero(MAX_INEXACT_SCALE));
    }
    let scale = inexact_scale(magnitude as i64, &[base, exponent]);
    // The exponent has up to ten digits, and multiplies each error.
    let significant = (scale + magnitude as i64).max(0) + 10 + SPARE_DIGITS;
    let shorten = |number: BigDecimal| match (bits(&number) as f64 * LOG10_2) as i64 - significant {
        ..=0 => number,
        excess => number.with_scale(number.fractional_digit_count() - excess),
    };
    let mut power = BigDecimal::one();
    for bit in (0..u32::BITS).rev() {
        power = shorten(multiply(&power, &power));
        if times.unsigned_abs() >> bit & 1 == 1 {
            power = shorten(multiply(&power, base));
        }
    }
    if times < 0 { divide(&BigDecimal::one(), &power, scale) } else { rounded(&power, scale) }.checked()
}

/// Raises a positive number to any power.
fn real_power(base: &BigDecimal, exponent: &BigDecimal) -> Result<Numeric> {
    let rough_scale = (8 - ln_magnitude(base)).max(0);
    let rough = rounded(&multiply(&ln(base, rough_scale), exponent), rough_scale).to_f64();
    if rough.abs() > MAX_EXPONENT + 20.0 {
        return if rough > 0.0 { Err(overflow()) } else { Ok(Numeric::zero(MAX_INEXACT_SCALE)) };
    }
    let magnitude = (rough * LOG10_E) as i64;
    let scale = inexact_scale(magnitude, &[base, exponent]);
    let precise_scale = (scale + magnitude).max(0) + exponent.order_of_magnitude().max(0) + SPARE_DIGITS;
    exp(&multiply(&ln(base, precise_scale), exponent), scale)
}

/// Fixed-point arithmetic, on integers with this many bits after the point.
#[derive(Clone, Copy)]
struct Fixed(i64);

impl Fixed {
    fn with_digits(digits: i64) -> Self {
        Self(((digits.max(0) + SPARE_DIGITS) as f64 * LOG2_10) as i64)
    }

    fn one(self) -> BigInt {
        BigInt::one() << self.0
    }

    fn encode(self, number: &BigDecimal) -> BigInt {
        let (digits, scale) = number.as_bigint_and_scale();
        (&*digits << self.0.max(0)) / (power_of_ten(scale) << (-self.0).max(0))
    }

    fn decode(self, number: &BigInt, scale: i64) -> BigDecimal {
        BigDecimal::new(nearest_quotient(&(number * power_of_ten(scale)), &self.one()), scale)
    }

    /// Rounds towards zero, so that the terms of a series end up as zero.
    fn multiply(self, a: &BigInt, b: &BigInt) -> BigInt {
        BigInt::from_biguint(a.sign() * b.sign(), (a.magnitude() * b.magnitude()) >> self.0)
    }

    /// Returns the logarithm of a number near 1, as twice the series of `atanh((x - 1) / (x + 1))`.
    fn ln(self, number: &BigInt) -> BigInt {
        let mut power = ((number - self.one()) << self.0) / (number + self.one());
        let square = self.multiply(&power, &power);
        let (mut sum, mut divisor) = (BigInt::ZERO, 1_u64);
        while !power.is_zero() {
            sum += &power / divisor;
            power = self.multiply(&power, &square);
            divisor += 2;
        }
        sum * 2
    }
}

/// Returns the logarithm of a positive number, rounded to a `scale` that is not negative.
fn ln(number: &BigDecimal, scale: i64) -> BigDecimal {
    let fixed = Fixed::with_digits(scale);
    let doublings = (log10(number) * LOG2_10).round() as i64;
    let mut logarithm = fixed.ln(&Fixed(fixed.0 - doublings).encode(number));
    if doublings != 0 {
        logarithm += fixed.ln(&(fixed.one() * 2)) * doublings;
    }
    fixed.decode(&logarithm, scale)
}

fn exp(exponent: &BigDecimal, scale: i64) -> Result<Numeric> {
    /// How often the exponent is halved, so that the series converges quickly, and the result is then squared.
    const HALVINGS: i64 = 20;

    let rough = rounded(exponent, 6).to_f64();
    if rough.abs() >= MAX_EXPONENT {
        return if rough > 0.0 { Err(overflow()) } else { Ok(Numeric::zero(scale)) };
    }
    let fixed = Fixed::with_digits(scale + (rough.max(0.0) * LOG10_E) as i64 + HALVINGS / 3);
    let reduced = Fixed(fixed.0 - HALVINGS).encode(exponent);
    let (mut sum, mut term, mut index) = (BigInt::ZERO, fixed.one(), 0_u64);
    while !term.is_zero() {
        sum += &term;
        index += 1;
        term = fixed.multiply(&term, &reduced) / index;
    }
    for _ in 0..HALVINGS {
        sum = fixed.multiply(&sum, &sum);
    }
    Ok(fixed.decode(&sum, scale).into())
}
