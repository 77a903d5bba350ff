//! Operators and functions on floats.

use std::f64::consts::PI;

use sql_types::{Error, Result, Type, Value, bail};

use crate::Slot::Is;
use crate::cast::number::{float, integer};
use crate::{Call, Function, Slot};

const FLOAT4: Slot = Is(Type::FLOAT4);
const FLOAT8: Slot = Is(Type::FLOAT8);
const INT4: Slot = Is(Type::INT4);

const RADIANS_PER_DEGREE: f64 = PI / 180.0;

pub(super) const ARITHMETIC: &[Function] = [
    arithmetic(&[FLOAT8, FLOAT8], FLOAT8),
    arithmetic(&[FLOAT8, FLOAT4], FLOAT8),
    arithmetic(&[FLOAT4, FLOAT8], FLOAT8),
    arithmetic(&[FLOAT4, FLOAT4], FLOAT4),
    signs(&[FLOAT8]),
    signs(&[FLOAT4]),
]
.as_flattened();

pub(super) const FUNCTIONS: &[Function] = &[
    unary("ceil", |_, a| total(a, f64::ceil)),
    unary("ceiling", |_, a| total(a, f64::ceil)),
    unary("floor", |_, a| total(a, f64::floor)),
    unary("round", |_, a| total(a, f64::round_ties_even)),
    unary("trunc", |_, a| total(a, f64::trunc)),
    unary("sign", |_, a| total(a, |x| f64::from(i8::from(x > 0.0) - i8::from(x < 0.0)))),
    unary("sqrt", sqrt),
    unary("|/", sqrt),
    unary("cbrt", |_, a| total(a, f64::cbrt)),
    unary("||/", |_, a| total(a, f64::cbrt)),
    unary("exp", |_, a| growing(a, f64::exp)),
    unary("ln", |_, a| logarithm(a, f64::ln)),
    unary("log", |_, a| logarithm(a, f64::log10)),
    unary("log10", |_, a| logarithm(a, f64::log10)),
    unary("degrees", |_, a| growing(a, |x| x / RADIANS_PER_DEGREE)),
    unary("radians", |_, a| growing(a, |x| x * RADIANS_PER_DEGREE)),
    unary("sin", |_, a| partial(a, f64::sin)),
    unary("cos", |_, a| partial(a, f64::cos)),
    unary("tan", |_, a| partial(a, f64::tan)),
    unary("cot", |_, a| partial(a, |x| x.tan().recip())),
    unary("asin", |_, a| partial(a, f64::asin)),
    unary("acos", |_, a| partial(a, f64::acos)),
    unary("atan", |_, a| total(a, f64::atan)),
    unary("sinh", |_, a| total(a, f64::sinh)),
    unary("cosh", |_, a| total(a, f64::cosh)),
    unary("tanh", |_, a| total(a, f64::tanh)),
    binary("atan2", |_, a| Ok(Value::Float(a[0].as_float()?.atan2(a[1].as_float()?)))),
    binary("^", power),
    binary("pow", power),
    binary("power", power),
    Function::scalar("pi", &[], FLOAT8, |_, _| Ok(Value::Float(PI))),
    Function::scalar("random", &[], FLOAT8, random).volatile(),
    Function::scalar("width_bucket", &[FLOAT8, FLOAT8, FLOAT8, INT4], INT4, width_bucket),
];

type Implementation = fn(Call<'_>, &[Value]) -> Result<Value>;

const fn unary(name: &'static str, body: Implementation) -> Function {
    Function::scalar(name, &[FLOAT8], FLOAT8, body)
}

const fn binary(name: &'static str, body: Implementation) -> Function {
    Function::scalar(name, &[FLOAT8, FLOAT8], FLOAT8, body)
}

const fn arithmetic(two: &'static [Slot], result: Slot) -> [Function; 4] {
    [
        Function::scalar("+", two, result, |call, a| add(a[0].as_float()?, a[1].as_float()?, call.result)),
        Function::scalar("-", two, result, subtract),
        Function::scalar("*", two, result, multiply),
        Function::scalar("/", two, result, divide),
    ]
}

const fn signs(one: &'static [Slot]) -> [Function; 4] {
    [
        Function::scalar("+", one, one[0], |_, a| Ok(a[0].clone())),
        Function::scalar("-", one, one[0], |_, a| total(a, |x| -x)),
        Function::scalar("@", one, one[0], |_, a| total(a, f64::abs)),
        Function::scalar("abs", one, one[0], |_, a| total(a, f64::abs)),
    ]
}

/// Rounds a result to its type. For the four basic operations, that is as good as computing in that type.
fn narrow(result: f64, ty: Type) -> f64 {
    if ty == Type::FLOAT4 { (result as f32).into() } else { result }
}

pub(crate) fn add(a: f64, b: f64, ty: Type) -> Result<Value> {
    float(narrow(a + b, ty), a.is_infinite() || b.is_infinite(), true)
}

fn subtract(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (a, b) = (arguments[0].as_float()?, arguments[1].as_float()?);
    float(narrow(a - b, call.result), a.is_infinite() || b.is_infinite(), true)
}

fn multiply(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (a, b) = (arguments[0].as_float()?, arguments[1].as_float()?);
    float(narrow(a * b, call.result), a.is_infinite() || b.is_infinite(), a == 0.0 || b == 0.0)
}

fn divide(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (a, b) = (arguments[0].as_float()?, arguments[1].as_float()?);
    if b == 0.0 && !a.is_nan() {
        return Err(Error::division_by_zero());
    }
    float(narrow(a / b, call.result), a.is_infinite(), a == 0.0 || b.is_infinite())
}

/// Applies a function that cannot fail.
fn total(arguments: &[Value], function: fn(f64) -> f64) -> Result<Value> {
    Ok(Value::Float(function(arguments[0].as_float()?)))
}

/// Applies a function that gives NaN for a number outside its domain.
fn partial(arguments: &[Value], function: fn(f64) -> f64) -> Result<Value> {
    let number = arguments[0].as_float()?;
    match function(number) {
        result if result.is_nan() && !number.is_nan() => {
            bail!(NUMERIC_VALUE_OUT_OF_RANGE, "input is out of range")
        }
        result => Ok(Value::Float(result)),
    }
}

/// Applies a function that can overflow and underflow.
fn growing(arguments: &[Value], function: fn(f64) -> f64) -> Result<Value> {
    let number = arguments[0].as_float()?;
    float(function(number), number.is_infinite(), number.is_infinite() || number == 0.0)
}

fn sqrt(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].as_float()? < 0.0 {
        bail!(INVALID_ARGUMENT_FOR_POWER_FUNCTION, "cannot take square root of a negative number");
    }
    total(arguments, f64::sqrt)
}

fn logarithm(arguments: &[Value], function: fn(f64) -> f64) -> Result<Value> {
    match arguments[0].as_float()? {
        0.0 => bail!(INVALID_ARGUMENT_FOR_LOGARITHM, "cannot take logarithm of zero"),
        ..0.0 => bail!(INVALID_ARGUMENT_FOR_LOGARITHM, "cannot take logarithm of a negative number"),
        number => Ok(Value::Float(function(number))),
    }
}

fn power(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (base, exponent) = (arguments[0].as_float()?, arguments[1].as_float()?);
    if base == 0.0 && exponent < 0.0 {
        bail!(INVALID_ARGUMENT_FOR_POWER_FUNCTION, "zero raised to a negative power is undefined");
    }
    if base < 0.0 && exponent.floor() < exponent {
        bail!(
            INVALID_ARGUMENT_FOR_POWER_FUNCTION,
            "a negative number raised to a non-integer power yields a complex result"
        );
    }
    let has_infinity = base.is_infinite() || exponent.is_infinite();
    // The binary format shows the sign of a NaN, and here PostgreSQL's has none.
    let result = Some(base.powf(exponent)).filter(|result| !result.is_nan()).unwrap_or(f64::NAN);
    float(result, has_infinity, has_infinity || base == 0.0)
}

fn random(call: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(Value::Float((call.environment.random() >> 12) as f64 * f64::EPSILON))
}

fn width_bucket(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (number, first, last) =
        (arguments[0].as_float()?, arguments[1].as_float()?, arguments[2].as_float()?);
    let has_nan = number.is_nan() || first.is_nan() || last.is_nan();
    bucket(arguments, has_nan, first.is_finite() && last.is_finite(), |count| {
        // Halving keeps the difference of two large bounds finite.
        let factor = if (last - first).is_infinite() { 0.5 } else { 1.0 };
        Ok((count as f64 * ((number * factor - first * factor) / (last * factor - first * factor))) as i64)
    })
}

/// Does what `width_bucket` has in common for all types. `inside` counts the whole buckets before a number that lies
/// between the bounds.
pub(super) fn bucket(
    arguments: &[Value],
    has_nan: bool,
    has_finite_bounds: bool,
    inside: impl FnOnce(i64) -> Result<i64>,
) -> Result<Value> {
    let (number, first, last, count) = (&arguments[0], &arguments[1], &arguments[2], arguments[3].as_int()?);
    let direction = first.cmp(last);
    let problem = match count {
        ..=0 => "count must be greater than zero",
        _ if has_nan => "operand, lower bound, and upper bound cannot be NaN",
        _ if !has_finite_bounds => "lower and upper bounds must be finite",
        _ if direction.is_eq() => "lower bound cannot equal upper bound",
        _ if number.cmp(first) == direction => return Ok(Value::Int(0)),
        _ if number.cmp(last) != direction => return integer(i128::from(count) + 1, Type::INT4),
        _ => return Ok(Value::Int(inside(count)?.min(count - 1) + 1)),
    };
    bail!(INVALID_ARGUMENT_FOR_WIDTH_BUCKET_FUNCTION, "{problem}")
}
