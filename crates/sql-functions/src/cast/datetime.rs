//! Casts that are refused.

use sql_types::{Context, Error, Result, Type, Value};

pub(super) fn convert(_: &Value, from: Type, to: Type, context: Context<'_>) -> Result<Value> {
    let (from, to) = (from.describe(context.names), to.describe(context.names));
    Err(Error::unsupported(format!("a cast from {from} to {to}")))
}
