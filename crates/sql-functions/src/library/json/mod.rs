//! Functions on `json` and `jsonb`.

pub(super) mod build;
pub(super) mod edit;
pub(super) mod read;
pub(super) mod search;

use std::sync::Arc;

use sql_types::json::Json;
use sql_types::{Result, Value};

/// Returns a `jsonb` that is no larger than one that exists.
fn jsonb(json: Json) -> Value {
    Value::Jsonb(Arc::new(json))
}

/// Returns the steps of a path, or a list of keys.
fn strings(array: &Value) -> Result<Vec<Option<&str>>> {
    array
        .as_array()?
        .elements
        .iter()
        .map(|value| (!value.is_null()).then(|| value.as_text()).transpose())
        .collect()
}

/// Reads a step of a path as a subscript.
fn subscript(step: &str) -> Option<i64> {
    step.trim_ascii_start().parse::<i32>().ok().map(i64::from)
}

/// Returns the index of the element that a subscript means. A negative one counts from the end.
fn index(subscript: i64, length: usize) -> Option<usize> {
    usize::try_from(if subscript < 0 { subscript + length as i64 } else { subscript })
        .ok()
        .filter(|index| *index < length)
}
