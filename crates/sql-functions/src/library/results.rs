//! Builds the results of functions, and refuses those that are too large.

use sql_types::{Result, Value};

use crate::{Call, Rows};

/// Appends to a result.
pub(super) fn push(out: &mut String, text: &str) -> Result<()> {
    Value::check_size(out.len() + text.len())?;
    out.push_str(text);
    Ok(())
}

/// Returns a `text`.
pub(super) fn text(text: impl AsRef<str>) -> Result<Value> {
    Value::check_size(text.as_ref().len())?;
    Ok(Value::text(text.as_ref()))
}

/// Returns a `bytea`.
pub(super) fn bytea(bytes: Vec<u8>) -> Result<Value> {
    Value::check_size(bytes.len())?;
    Ok(Value::Bytea(bytes.into()))
}

/// Returns a length or a position as an integer.
pub(super) fn count(count: usize) -> Result<Value> {
    Ok(Value::Int(count as i64))
}

/// Collects the elements of an array, or the rows of a set that is computed at once.
pub(super) fn collect(values: impl IntoIterator<Item = Result<Value>>) -> Result<Vec<Value>> {
    let mut bytes = 0;
    let counted = values.into_iter().map(|value| {
        let value = value?;
        bytes += value.size();
        Value::check_size(bytes).map(|()| value)
    });
    counted.collect()
}

/// Returns a set that is computed at once. It is kept as an array, so that it counts against the session's memory.
pub(super) fn rows(call: Call<'_>, values: impl IntoIterator<Item = Result<Value>>) -> Result<Rows> {
    let set = call.environment.admit(Value::array(collect(values)?))?;
    Ok(Box::new(set.into_elements()?.map(Ok)))
}
