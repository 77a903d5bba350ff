//! Asks whether a `jsonb` has a key, or contains another.

use std::collections::BTreeSet;

use sql_types::json::Json;
use sql_types::{Result, Value, error};

use super::strings;
use crate::library::slots::{BOOL, JSONB, TEXT, TEXT_ARRAY};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("@>", &[JSONB, JSONB], BOOL, |_, a| document_contains(&a[0], &a[1])),
    Function::scalar("<@", &[JSONB, JSONB], BOOL, |_, a| document_contains(&a[1], &a[0])),
    Function::scalar("?", &[JSONB, TEXT], BOOL, has_key),
    Function::scalar("?|", &[JSONB, TEXT_ARRAY], BOOL, has_any),
    Function::scalar("?&", &[JSONB, TEXT_ARRAY], BOOL, has_all),
    Function::scalar("jsonb_contains", &[JSONB, JSONB], BOOL, |_, a| document_contains(&a[0], &a[1])),
    Function::scalar("jsonb_contained", &[JSONB, JSONB], BOOL, |_, a| document_contains(&a[1], &a[0])),
    Function::scalar("jsonb_exists", &[JSONB, TEXT], BOOL, has_key),
    Function::scalar("jsonb_exists_any", &[JSONB, TEXT_ARRAY], BOOL, has_any),
    Function::scalar("jsonb_exists_all", &[JSONB, TEXT_ARRAY], BOOL, has_all),
];

/// How many values one test may visit. It cannot be cancelled, and can take the product of both sizes.
const MAX_STEPS: usize = 1 << 26;

fn document_contains(outer: &Value, inner: &Value) -> Result<Value> {
    let (outer, inner, mut steps) = (&**outer.as_jsonb()?, &**inner.as_jsonb()?, 0);
    Ok(Value::Bool(match outer {
        // Only at the top does an array contain a bare scalar.
        Json::Array(elements) if inner.is_scalar() => elements.contains(inner),
        _ => match contains(outer, inner, &mut steps) {
            _ if steps > MAX_STEPS => {
                return Err(error!(STATEMENT_TOO_COMPLEX, "the test for containment takes too long"));
            }
            found => found,
        },
    }))
}

fn contains(outer: &Json, inner: &Json, steps: &mut usize) -> bool {
    *steps += 1;
    match (outer, inner) {
        _ if *steps > MAX_STEPS => false,
        (Json::Object(_), Json::Object(wanted)) => wanted
            .iter()
            .all(|(key, wanted)| outer.get(key).is_some_and(|value| contains(value, wanted, steps))),
        (Json::Array(elements), Json::Array(wanted)) => {
            wanted.iter().all(|wanted| elements.iter().any(|element| contains(element, wanted, steps)))
        }
        _ => outer == inner,
    }
}

/// Returns the keys of an object, the strings in an array, or a string itself.
fn keys(document: &Value) -> Result<BTreeSet<&str>> {
    let elements = match &**document.as_jsonb()? {
        Json::Object(members) => return Ok(members.iter().map(|(key, _)| key.as_str()).collect()),
        Json::Array(elements) => elements,
        scalar => std::slice::from_ref(scalar),
    };
    Ok(elements
        .iter()
        .filter_map(|json| if let Json::String(text) = json { Some(text.as_str()) } else { None })
        .collect())
}

fn has_key(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(Value::Bool(keys(&arguments[0])?.contains(arguments[1].as_text()?)))
}

fn has_any(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let keys = keys(&arguments[0])?;
    Ok(Value::Bool(strings(&arguments[1])?.into_iter().flatten().any(|key| keys.contains(key))))
}

fn has_all(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let keys = keys(&arguments[0])?;
    Ok(Value::Bool(strings(&arguments[1])?.into_iter().flatten().all(|key| keys.contains(key))))
}
