//! Aggregates that keep all their values.

use sql_types::{Error, Result, Type, Value};

use super::{Accumulator, aggregate};
use crate::Slot::{self, AnyArray, AnyNonArray, Is};
use crate::{Call, Function};

const TEXT: Slot = Is(Type::TEXT);
const BYTEA: Slot = Is(Type::BYTEA);

pub(crate) const FUNCTIONS: &[Function] = &[
    super::ordered_set::MODE,
    super::ordered_set::DISCRETE,
    super::ordered_set::CONTINUOUS,
    aggregate("string_agg", &[TEXT, TEXT], TEXT, |_| Box::new(Joined(None))),
    aggregate("string_agg", &[BYTEA, BYTEA], BYTEA, |_| Box::new(Joined(None))),
    aggregate("array_agg", &[AnyNonArray], AnyArray, |_| Box::<Elements>::default()).called_on_null(),
];

struct Joined(Option<Vec<u8>>);

impl Accumulator for Joined {
    fn add(&mut self, _: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let separator = if self.0.is_some() { bytes(&arguments[1])? } else { &[] };
        let (next, joined) = (bytes(&arguments[0])?, self.0.get_or_insert_default());
        Value::check_size(joined.len() + separator.len() + next.len())?;
        let capacity = joined.capacity();
        joined.extend_from_slice(separator);
        joined.extend_from_slice(next);
        Ok(joined.capacity() - capacity)
    }

    fn finish(self: Box<Self>, call: Call<'_>) -> Result<Value> {
        match self.0 {
            None => Ok(Value::Null),
            Some(joined) if call.result == Type::BYTEA => Ok(Value::Bytea(joined.into())),
            Some(joined) => String::from_utf8(joined).map(Value::text).map_err(Error::internal),
        }
    }
}

fn bytes(value: &Value) -> Result<&[u8]> {
    match value {
        Value::Null => Ok(&[]),
        Value::Bytea(bytes) => Ok(bytes),
        text => text.as_text().map(str::as_bytes),
    }
}

#[derive(Default)]
struct Elements {
    values: Vec<Value>,
    size: usize,
}

impl Accumulator for Elements {
    fn add(&mut self, _: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let growth = arguments[0].size();
        self.size += growth;
        Value::check_size(self.size)?;
        self.values.push(arguments[0].clone());
        Ok(growth)
    }

    fn finish(self: Box<Self>, _: Call<'_>) -> Result<Value> {
        Ok(if self.values.is_empty() { Value::Null } else { Value::array(self.values) })
    }
}
