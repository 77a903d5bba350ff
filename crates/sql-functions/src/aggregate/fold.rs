//! Aggregates whose state is one value of their argument's type.

use std::cmp::Ordering;

use sql_types::{Result, Scalar, Type, Value, bail};

use super::{Accumulator, Peak, aggregate};
use crate::Slot::{self, AnyArray, AnyElement, AnyEnum, Is};
use crate::{Call, Function};

const BOOL: Slot = Is(Type::BOOL);

macro_rules! extremes {
    ($($ty:ident)+) => {
        [$(extremes(&[Is(Type::$ty)]),)+ extremes(&[AnyArray]), extremes(&[AnyEnum])].as_flattened()
    };
}

pub(crate) const EXTREMES: &[Function] = extremes!(
    INT2 INT4 INT8 FLOAT4 FLOAT8 NUMERIC OID TEXT BPCHAR BYTEA DATE TIME TIMESTAMP TIMESTAMPTZ INTERVAL INET
    RECORD
);

pub(crate) const BITWISE: &[Function] =
    [bitwise(&[Is(Type::INT2)]), bitwise(&[Is(Type::INT4)]), bitwise(&[Is(Type::INT8)])].as_flattened();

pub(crate) const FUNCTIONS: &[Function] = &[
    aggregate("bool_and", &[BOOL], BOOL, |_| fold(least)),
    aggregate("every", &[BOOL], BOOL, |_| fold(least)),
    aggregate("bool_or", &[BOOL], BOOL, |_| fold(greatest)),
    aggregate("any_value", &[AnyElement], AnyElement, |_| fold(|_, _, _| Ok(None))),
];

const fn extremes(one: &'static [Slot]) -> [Function; 2] {
    [aggregate("min", one, one[0], |_| fold(least)), aggregate("max", one, one[0], |_| fold(greatest))]
}

const fn bitwise(one: &'static [Slot]) -> [Function; 3] {
    [
        aggregate("bit_and", one, one[0], |_| {
            fold(|_, a, b| Ok(Some(Value::Int(a.as_int()? & b.as_int()?))))
        }),
        aggregate("bit_or", one, one[0], |_| fold(|_, a, b| Ok(Some(Value::Int(a.as_int()? | b.as_int()?))))),
        aggregate("bit_xor", one, one[0], |_| {
            fold(|_, a, b| Ok(Some(Value::Int(a.as_int()? ^ b.as_int()?))))
        }),
    ]
}

/// Takes the state and the next value. Returns the new state, or `None` if it stays.
type Step = fn(Call<'_>, &Value, &Value) -> Result<Option<Value>>;

/// Returns an aggregate whose state starts as the first value.
pub(super) fn fold(step: Step) -> Box<dyn Accumulator> {
    Box::new(Fold { state: Value::Null, step, peak: Peak(size_of::<Value>()) })
}

struct Fold {
    state: Value,
    step: Step,
    peak: Peak,
}

impl Accumulator for Fold {
    fn add(&mut self, call: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let next = match &self.state {
            Value::Null => Some(arguments[0].clone()),
            state => (self.step)(call, state, &arguments[0])?,
        };
        let Some(next) = next else { return Ok(0) };
        self.state = next;
        Ok(self.peak.raise(self.state.size()))
    }

    fn finish(self: Box<Self>, _: Call<'_>) -> Result<Value> {
        Ok(self.state)
    }
}

fn least(call: Call<'_>, state: &Value, next: &Value) -> Result<Option<Value>> {
    extreme(call, state, next, Ordering::Less)
}

fn greatest(call: Call<'_>, state: &Value, next: &Value) -> Result<Option<Value>> {
    extreme(call, state, next, Ordering::Greater)
}

fn extreme(call: Call<'_>, state: &Value, next: &Value, wanted: Ordering) -> Result<Option<Value>> {
    if !call.result.is_ordered() {
        bail!(UNDEFINED_FUNCTION, "could not identify a comparison function for type json");
    }
    // Of equal values such as 1.0 and 1.00, PostgreSQL keeps the last, except for `char(n)`.
    let wins = match next.cmp(state) {
        Ordering::Equal => call.result.scalar != Scalar::Bpchar,
        order => order == wanted,
    };
    Ok(wins.then(|| next.clone()))
}
