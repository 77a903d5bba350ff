//! Operators and functions on integers. They compute with 128 bits, and then check the range of the result.

use sql_types::{Error, Result, Type, Value, bail};

use crate::Slot::Is;
use crate::cast::number::{integer, wrap};
use crate::{Body, Call, Function, Rows, Slot};

const INT2: Slot = Is(Type::INT2);
const INT4: Slot = Is(Type::INT4);
const INT8: Slot = Is(Type::INT8);

pub(super) const ARITHMETIC: &[Function] = [
    arithmetic(&[INT4, INT4], INT4),
    arithmetic(&[INT4, INT8], INT8),
    arithmetic(&[INT4, INT2], INT4),
    arithmetic(&[INT8, INT4], INT8),
    arithmetic(&[INT8, INT8], INT8),
    arithmetic(&[INT8, INT2], INT8),
    arithmetic(&[INT2, INT4], INT4),
    arithmetic(&[INT2, INT8], INT8),
    arithmetic(&[INT2, INT2], INT2),
]
.as_flattened();

pub(super) const FOR_EACH_WIDTH: &[Function] = [
    of_one_width(&[INT2], &[INT2, INT2], &[INT2, INT4]),
    of_one_width(&[INT4], &[INT4, INT4], &[INT4, INT4]),
    of_one_width(&[INT8], &[INT8, INT8], &[INT8, INT4]),
]
.as_flattened();

pub(super) const FOR_WIDE_TYPES: &[Function] =
    [of_wide_type(&[INT4, INT4], &[INT4, INT4, INT4]), of_wide_type(&[INT8, INT8], &[INT8, INT8, INT8])]
        .as_flattened();

const fn arithmetic(two: &'static [Slot], result: Slot) -> [Function; 4] {
    [
        Function::scalar("+", two, result, |call, a| binary(call, a, |a, b| a + b)),
        Function::scalar("-", two, result, |call, a| binary(call, a, |a, b| a - b)),
        Function::scalar("*", two, result, |call, a| binary(call, a, |a, b| a * b)),
        Function::scalar("/", two, result, |call, a| division(call, a, i128::checked_div)),
    ]
}

const fn of_one_width(one: &'static [Slot], two: &'static [Slot], shift: &'static [Slot]) -> [Function; 12] {
    let result = one[0];
    [
        Function::scalar("+", one, result, |_, a| Ok(a[0].clone())),
        Function::scalar("-", one, result, |call, a| unary(call, a, |a| -a)),
        Function::scalar("@", one, result, |call, a| unary(call, a, i128::abs)),
        Function::scalar("abs", one, result, |call, a| unary(call, a, i128::abs)),
        Function::scalar("~", one, result, |call, a| unary(call, a, |a| !a)),
        Function::scalar("%", two, result, |call, a| division(call, a, i128::checked_rem)),
        Function::scalar("mod", two, result, |call, a| division(call, a, i128::checked_rem)),
        Function::scalar("&", two, result, |call, a| binary(call, a, |a, b| a & b)),
        Function::scalar("|", two, result, |call, a| binary(call, a, |a, b| a | b)),
        Function::scalar("#", two, result, |call, a| binary(call, a, |a, b| a ^ b)),
        Function::scalar("<<", shift, result, |call, a| shifted(call, a, i64::wrapping_shl)),
        Function::scalar(">>", shift, result, |call, a| shifted(call, a, i64::wrapping_shr)),
    ]
}

const fn of_wide_type(two: &'static [Slot], three: &'static [Slot]) -> [Function; 5] {
    let result = two[0];
    [
        Function::scalar("gcd", two, result, |call, a| binary(call, a, gcd)),
        Function::scalar("lcm", two, result, |call, a| {
            binary(call, a, |a, b| (a * b).abs() / gcd(a, b).max(1))
        }),
        Function::scalar("random", two, result, random).volatile(),
        Function::new("generate_series", two, result, Body::Set(series)),
        Function::new("generate_series", three, result, Body::Set(series)),
    ]
}

fn unary(call: Call<'_>, arguments: &[Value], operation: fn(i128) -> i128) -> Result<Value> {
    integer(operation(arguments[0].as_int()?.into()), call.result)
}

fn binary(call: Call<'_>, arguments: &[Value], operation: impl Fn(i128, i128) -> i128) -> Result<Value> {
    integer(operation(arguments[0].as_int()?.into(), arguments[1].as_int()?.into()), call.result)
}

fn division(call: Call<'_>, arguments: &[Value], operation: fn(i128, i128) -> Option<i128>) -> Result<Value> {
    let result = operation(arguments[0].as_int()?.into(), arguments[1].as_int()?.into());
    integer(result.ok_or_else(Error::division_by_zero)?, call.result)
}

/// Shifts as processors do, and so PostgreSQL: only the low bits of the distance count, and bits may be lost.
fn shifted(call: Call<'_>, arguments: &[Value], operation: fn(i64, u32) -> i64) -> Result<Value> {
    let distance = arguments[1].as_int()? & if call.result == Type::INT8 { 63 } else { 31 };
    Ok(wrap(operation(arguments[0].as_int()?, distance as u32), call.result))
}

fn gcd(a: i128, b: i128) -> i128 {
    if b == 0 { a.abs() } else { gcd(b, a % b) }
}

fn random(call: Call<'_>, bounds: &[Value]) -> Result<Value> {
    if bounds[0] > bounds[1] {
        bail!(INVALID_PARAMETER_VALUE, "lower bound must be less than or equal to upper bound");
    }
    // With so many more bits than any range has, the remainder has no bias that could be measured.
    let bits = i128::from(call.environment.random() >> 1) << 64 | i128::from(call.environment.random());
    binary(call, bounds, |lower, upper| lower + bits % (upper - lower + 1))
}

fn series(_: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let (first, last) = (arguments[0].as_int()?, arguments[1].as_int()?);
    let step = arguments.get(2).map_or(Ok(1), Value::as_int)?;
    if step == 0 {
        bail!(INVALID_PARAMETER_VALUE, "step size cannot equal zero");
    }
    let numbers = std::iter::successors(Some(first), move |number| number.checked_add(step));
    let numbers = numbers.take_while(move |&number| if step > 0 { number <= last } else { number >= last });
    Ok(Box::new(numbers.map(|number| Ok(Value::Int(number)))))
}
