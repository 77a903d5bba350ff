//! Operators and functions on `numeric`.

use sql_types::{Numeric, Result, Type, Value, bail};

use super::float::bucket;
use crate::Slot::Is;
use crate::{Body, Call, Function, Rows, Slot};

const NUMERIC: Slot = Is(Type::NUMERIC);
const INT4: Slot = Is(Type::INT4);

/// Declares a function from one number to a `Result<Numeric>`.
macro_rules! unary {
    ($name:literal, $function:expr) => {
        Function::scalar($name, &[NUMERIC], NUMERIC, |_, a| {
            let function: fn(&Numeric) -> Result<Numeric> = $function;
            function(a[0].as_numeric()?).map(Value::Numeric)
        })
    };
}

/// Declares a function from two numbers to a `Result<Numeric>`.
macro_rules! binary {
    ($name:literal, $function:expr) => {
        Function::scalar($name, &[NUMERIC, NUMERIC], NUMERIC, |_, a| {
            let function: fn(&Numeric, &Numeric) -> Result<Numeric> = $function;
            function(a[0].as_numeric()?, a[1].as_numeric()?).map(Value::Numeric)
        })
    };
}

pub(super) const FUNCTIONS: &[Function] = &[
    binary!("+", Numeric::add),
    binary!("-", Numeric::sub),
    binary!("*", Numeric::mul),
    binary!("/", Numeric::div),
    binary!("%", Numeric::rem),
    binary!("^", Numeric::pow),
    binary!("div", Numeric::div_trunc),
    binary!("mod", Numeric::rem),
    binary!("pow", Numeric::pow),
    binary!("power", Numeric::pow),
    binary!("log", |base, number| number.log(base)),
    Function::scalar("gcd", &[NUMERIC, NUMERIC], NUMERIC, |call, a| {
        a[0].as_numeric()?.gcd(a[1].as_numeric()?, || call.environment.check_interrupt()).map(Value::Numeric)
    }),
    Function::scalar("lcm", &[NUMERIC, NUMERIC], NUMERIC, |call, a| {
        a[0].as_numeric()?.lcm(a[1].as_numeric()?, || call.environment.check_interrupt()).map(Value::Numeric)
    }),
    unary!("+", |number| Ok(number.clone())),
    unary!("-", |number| Ok(number.neg())),
    unary!("@", |number| Ok(number.abs())),
    unary!("abs", |number| Ok(number.abs())),
    unary!("sign", |number| Ok(sign(number))),
    unary!("ceil", Numeric::ceil),
    unary!("ceiling", Numeric::ceil),
    unary!("floor", Numeric::floor),
    unary!("round", |number| number.round(0)),
    unary!("trunc", |number| Ok(number.trunc(0))),
    unary!("trim_scale", |number| Ok(number.trim_scale())),
    unary!("sqrt", Numeric::sqrt),
    unary!("exp", Numeric::exp),
    unary!("ln", Numeric::ln),
    unary!("log", |number| number.log(&10.into())),
    unary!("log10", |number| number.log(&10.into())),
    Function::scalar("round", &[NUMERIC, INT4], NUMERIC, |_, a| {
        a[0].as_numeric()?.round(a[1].as_int()?).map(Value::Numeric)
    }),
    Function::scalar("trunc", &[NUMERIC, INT4], NUMERIC, |_, a| {
        Ok(Value::Numeric(a[0].as_numeric()?.trunc(a[1].as_int()?)))
    }),
    Function::scalar("scale", &[NUMERIC], INT4, |_, a| Ok(scale(a[0].as_numeric()?))),
    Function::scalar("min_scale", &[NUMERIC], INT4, |_, a| Ok(scale(&a[0].as_numeric()?.trim_scale()))),
    Function::scalar("factorial", &[Is(Type::INT8)], NUMERIC, |_, a| {
        Numeric::factorial(a[0].as_int()?).map(Value::Numeric)
    }),
    Function::scalar("width_bucket", &[NUMERIC, NUMERIC, NUMERIC, INT4], INT4, width_bucket),
    Function::new("generate_series", &[NUMERIC, NUMERIC], NUMERIC, Body::Set(series)),
    Function::new("generate_series", &[NUMERIC, NUMERIC, NUMERIC], NUMERIC, Body::Set(series)),
];

fn sign(number: &Numeric) -> Numeric {
    if number.is_nan() { Numeric::NAN } else { (number.cmp(&0.into()) as i32).into() }
}

fn scale(number: &Numeric) -> Value {
    if number.is_finite() { Value::Int(number.scale()) } else { Value::Null }
}

fn width_bucket(_: Call<'_>, a: &[Value]) -> Result<Value> {
    let (number, first, last) = (a[0].as_numeric()?, a[1].as_numeric()?, a[2].as_numeric()?);
    let has_nan = number.is_nan() || first.is_nan() || last.is_nan();
    bucket(a, has_nan, first.is_finite() && last.is_finite(), |count| {
        Ok(number.sub(first)?.mul(&count.into())?.div_trunc(&last.sub(first)?)?.to_i64().unwrap_or(count))
    })
}

fn series(_: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let (first, last) = (arguments[0].as_numeric()?.clone(), arguments[1].as_numeric()?.clone());
    let step = arguments.get(2).map_or(Ok(1.into()), |step| step.as_numeric().cloned())?;
    for (what, number) in [("start value", &first), ("stop value", &last), ("step size", &step)] {
        if !number.is_finite() {
            bail!(
                INVALID_PARAMETER_VALUE,
                "{what} cannot be {}",
                if number.is_nan() { "NaN" } else { "infinity" }
            );
        }
    }
    if step.is_zero() {
        bail!(INVALID_PARAMETER_VALUE, "step size cannot equal zero");
    }
    let is_falling = step.is_negative();
    let numbers = std::iter::successors(Some(first), move |number| number.add(&step).ok());
    let numbers =
        numbers.take_while(move |number| if is_falling { *number >= last } else { *number <= last });
    Ok(Box::new(numbers.map(|number| Ok(Value::Numeric(number)))))
}
