//! The functions that describe the catalog and the session.

mod definitions;
mod keywords;
mod locks;
mod notifications;
mod objects;
mod privileges;
mod session;
mod signals;
mod storage;

use sql_functions::{Call, Function, Slot};
use sql_types::{Error, Field, Oid, Result, Type, Value};

/// The functions that describe the catalog, such as `format_type`.
pub static FUNCTIONS: &[&[Function]] = &[
    definitions::FUNCTIONS,
    keywords::FUNCTIONS,
    locks::FUNCTIONS,
    locks::BY_BIGINT,
    locks::BY_PAIR,
    notifications::FUNCTIONS,
    objects::FUNCTIONS,
    privileges::FUNCTIONS,
    session::FUNCTIONS,
    signals::FUNCTIONS,
    storage::FUNCTIONS,
];

const BOOL: Slot = Slot::Is(Type::BOOL);
const INT2: Slot = Slot::Is(Type::INT2);
const INT4: Slot = Slot::Is(Type::INT4);
const INT8: Slot = Slot::Is(Type::INT8);
const NAME: Slot = Slot::Is(Type::NAME);
const OID: Slot = Slot::Is(Type::OID);
const REGCLASS: Slot = Slot::Is(Type::REGCLASS);
const TEXT: Slot = Slot::Is(Type::TEXT);

/// Declares a strict function whose result depends on the catalog or on the session.
const fn stable(
    name: &'static str,
    parameters: &'static [Slot],
    result: Slot,
    body: fn(Call<'_>, &[Value]) -> Result<Value>,
) -> Function {
    Function::scalar(name, parameters, result, body).stable()
}

/// The body of a function that describes a kind of object that does not exist here.
fn null(_: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(Value::Null)
}

fn oid(value: &Value) -> Result<Oid> {
    value.as_int()?.try_into().map_err(|_| Error::internal("an oid is out of range"))
}

fn record(columns: &[(&str, Type)], values: impl IntoIterator<Item = Value>) -> Value {
    let fields =
        columns.iter().zip(values).map(|(&(name, ty), value)| Field { name: name.into(), ty, value });
    Value::Record(fields.collect())
}
