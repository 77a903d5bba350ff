//! Functions on arrays, which have one dimension, or none if they are empty.

use std::collections::BTreeSet;
use std::iter::repeat_n;
use std::sync::Arc;

use sql_types::{Error, Result, Type, Value, bail};

use super::results::{count, push, text};
use super::slots::{BOOL, INT4, INT4_ARRAY, TEXT};
use crate::Slot::{AnyArray, AnyCompatible, AnyCompatibleArray, AnyElement};
use crate::{Body, Call, Function, Rows, Slot};

/// A shorter name for the arrays whose elements are cast to a common type.
const LIST: Slot = AnyCompatibleArray;

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("array_subscript", &[AnyArray, INT4], AnyElement, subscript),
    Function::scalar("array_slice", &[AnyArray, INT4, INT4], AnyArray, slice),
    Function::scalar("array_set_element", &[AnyArray, INT4, AnyElement], AnyArray, set_element)
        .called_on_null(),
    Function::scalar("||", &[LIST, LIST], LIST, concatenate).called_on_null(),
    Function::scalar("||", &[LIST, AnyCompatible], LIST, append).called_on_null(),
    Function::scalar("||", &[AnyCompatible, LIST], LIST, prepend).called_on_null(),
    Function::scalar("array_cat", &[LIST, LIST], LIST, concatenate).called_on_null(),
    Function::scalar("array_append", &[LIST, AnyCompatible], LIST, append).called_on_null(),
    Function::scalar("array_prepend", &[AnyCompatible, LIST], LIST, prepend).called_on_null(),
    Function::scalar("@>", &[AnyArray, AnyArray], BOOL, |call, a| {
        Ok(Value::Bool(found(call, &a[1], &a[0])?.all(|is| is)))
    }),
    Function::scalar("<@", &[AnyArray, AnyArray], BOOL, |call, a| {
        Ok(Value::Bool(found(call, &a[0], &a[1])?.all(|is| is)))
    }),
    Function::scalar("&&", &[AnyArray, AnyArray], BOOL, |call, a| {
        Ok(Value::Bool(found(call, &a[0], &a[1])?.any(|is| is)))
    }),
    Function::scalar("cardinality", &[AnyArray], INT4, |_, a| count(a[0].as_array()?.elements.len())),
    Function::scalar("array_ndims", &[AnyArray], INT4, |_, a| dimension(a, |_, _| Value::Int(1))),
    Function::scalar("array_dims", &[AnyArray], TEXT, |_, a| {
        dimension(a, |low, high| Value::text(format!("[{low}:{high}]")))
    }),
    Function::scalar("array_lower", &[AnyArray, INT4], INT4, |_, a| dimension(a, |low, _| Value::Int(low))),
    Function::scalar("array_upper", &[AnyArray, INT4], INT4, |_, a| dimension(a, |_, high| Value::Int(high))),
    Function::scalar("array_length", &[AnyArray, INT4], INT4, |_, a| {
        dimension(a, |low, high| Value::Int(high - low + 1))
    }),
    Function::scalar("array_position", &[LIST, AnyCompatible], INT4, position).called_on_null(),
    Function::scalar("array_position", &[LIST, AnyCompatible, INT4], INT4, position).called_on_null(),
    Function::scalar("array_positions", &[LIST, AnyCompatible], INT4_ARRAY, positions).called_on_null(),
    Function::scalar("array_remove", &[LIST, AnyCompatible], LIST, replace).called_on_null(),
    Function::scalar("array_replace", &[LIST, AnyCompatible, AnyCompatible], LIST, replace).called_on_null(),
    Function::scalar("array_reverse", &[AnyArray], AnyArray, reverse),
    Function::scalar("array_sort", &[AnyArray], AnyArray, sort),
    Function::scalar("array_fill", &[AnyElement, INT4_ARRAY], AnyArray, fill).called_on_null(),
    Function::scalar("trim_array", &[AnyArray, INT4], AnyArray, trim),
    Function::scalar("array_to_string", &[AnyArray, TEXT], TEXT, join).stable(),
    Function::scalar("array_to_string", &[AnyArray, TEXT, TEXT], TEXT, join).called_on_null().stable(),
    Function::new("unnest", &[AnyArray], AnyElement, Body::Set(unnest)),
    Function::new("generate_subscripts", &[AnyArray, INT4], INT4, Body::Set(subscripts)),
    Function::new("generate_subscripts", &[AnyArray, INT4, BOOL], INT4, Body::Set(subscripts)),
];

/// Returns the first subscript and the elements. NULL counts as empty.
fn parts(value: &Value) -> Result<(i64, &[Value])> {
    if value.is_null() {
        return Ok((1, &[]));
    }
    value.as_array().map(|array| (array.lower_bound.into(), &array.elements[..]))
}

fn build<'a>(lower_bound: i64, elements: impl IntoIterator<Item = &'a Value>) -> Result<Value> {
    Value::try_array_from(lower_bound as i32, elements.into_iter().cloned().map(Ok))
}

/// Like [`build`], for elements that PostgreSQL copies from the `sources` along with their flag for NULLs.
fn copy<'a>(
    lower_bound: i64,
    elements: impl IntoIterator<Item = &'a Value>,
    sources: &[Value],
) -> Result<Value> {
    let mut result = build(lower_bound, elements)?;
    if let Value::Array(array) = &mut result
        && !array.elements.is_empty()
    {
        Arc::make_mut(array).had_nulls =
            sources.iter().any(|it| matches!(it, Value::Array(it) if it.may_have_nulls()));
    }
    Ok(result)
}

fn element_type(call: Call<'_>) -> Result<Type> {
    call.arguments[0].element().ok_or_else(|| Error::internal("an argument is not an array"))
}

/// Checks that the elements of the first argument can be compared.
fn check_equality(call: Call<'_>) -> Result<()> {
    let ty = element_type(call)?;
    if !ty.is_ordered() {
        let name = ty.describe(call.environment.context().names);
        bail!(UNDEFINED_FUNCTION, "could not identify an equality operator for type {name}");
    }
    Ok(())
}

fn subscript(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    let index = usize::try_from(arguments[1].as_int()? - low).ok();
    Ok(index.and_then(|index| elements.get(index)).cloned().unwrap_or_default())
}

fn slice(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    let offset = |subscript: i64| (subscript - low).clamp(0, elements.len() as i64) as usize;
    let part = elements.get(offset(arguments[1].as_int()?)..offset(arguments[2].as_int()? + 1));
    copy(1, part.unwrap_or(&[]), arguments)
}

/// Assigns to an element. The array grows to reach it, by NULLs.
fn set_element(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[1].is_null() {
        bail!(NULL_VALUE_NOT_ALLOWED, "array subscript in assignment must not be null");
    }
    let ((low, elements), target) = (parts(&arguments[0])?, arguments[1].as_int()?);
    let low = if elements.is_empty() { target } else { low };
    let (first, last) = (low.min(target), (low + elements.len() as i64 - 1).max(target));
    let old = |subscript: i64| usize::try_from(subscript - low).ok().and_then(|index| elements.get(index));
    build(
        first,
        (first..=last).map(|at| if at == target { &arguments[2] } else { old(at).unwrap_or(&Value::Null) }),
    )
}

fn concatenate(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    match (parts(&arguments[0])?, parts(&arguments[1])?) {
        ((_, []), _) if !arguments[1].is_null() => Ok(arguments[1].clone()),
        (_, (_, [])) => Ok(arguments[0].clone()),
        ((low, left), (_, right)) => copy(low, left.iter().chain(right), arguments),
    }
}

fn append(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    copy(low, elements.iter().chain([&arguments[1]]), arguments)
}

fn prepend(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[1])?;
    copy(low, [&arguments[0]].into_iter().chain(elements), arguments)
}

/// Returns for each element of `wanted` whether `all` has it. NULL is never found.
fn found<'a>(
    call: Call<'_>,
    wanted: &'a Value,
    all: &'a Value,
) -> Result<impl Iterator<Item = bool> + use<'a>> {
    check_equality(call)?;
    let all: BTreeSet<&Value> = parts(all)?.1.iter().collect();
    Ok(parts(wanted)?.1.iter().map(move |element| !element.is_null() && all.contains(element)))
}

/// Returns whether an array has the dimension that the second argument names, or any if there is no such argument.
fn has_dimension(arguments: &[Value]) -> Result<bool> {
    Ok(!parts(&arguments[0])?.1.is_empty() && arguments.get(1).map_or(Ok(1), Value::as_int)? == 1)
}

/// Computes something from the first and the last subscript.
fn dimension(arguments: &[Value], compute: fn(i64, i64) -> Value) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    Ok(if has_dimension(arguments)? { compute(low, low + elements.len() as i64 - 1) } else { Value::Null })
}

/// Returns the subscripts of the elements that equal the second argument, or are NULL like it.
fn matches<'a>(call: Call<'_>, arguments: &'a [Value]) -> Result<impl Iterator<Item = i64> + use<'a>> {
    let (low, elements) = parts(&arguments[0])?;
    if !elements.is_empty() {
        check_equality(call)?;
    }
    Ok((low..).zip(elements).filter(|(_, element)| **element == arguments[1]).map(|(subscript, _)| subscript))
}

fn position(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let start = match arguments.get(2) {
        Some(Value::Null) if parts(&arguments[0])?.1.is_empty() => return Ok(Value::Null),
        Some(Value::Null) => bail!(NULL_VALUE_NOT_ALLOWED, "initial position must not be null"),
        Some(start) => start.as_int()?,
        None => i64::MIN,
    };
    Ok(matches(call, arguments)?.find(|subscript| *subscript >= start).map_or(Value::Null, Value::Int))
}

fn positions(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(if arguments[0].is_null() {
        Value::Null
    } else {
        Value::array(matches(call, arguments)?.map(Value::Int))
    })
}

/// Replaces the elements that equal the second argument by the third, or removes them if there is none.
fn replace(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    if elements.is_empty() {
        return Ok(arguments[0].clone());
    }
    check_equality(call)?;
    if !elements.contains(&arguments[1]) {
        return Ok(arguments[0].clone());
    }
    build(
        low,
        elements.iter().filter_map(|old| if *old == arguments[1] { arguments.get(2) } else { Some(old) }),
    )
}

fn reverse(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    build(low, elements.iter().rev())
}

fn sort(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (low, elements) = parts(&arguments[0])?;
    if elements.len() > 1 {
        check_equality(call)?;
    }
    let mut sorted: Vec<&Value> = elements.iter().collect();
    sorted.sort();
    build(low, sorted)
}

fn fill(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    match parts(&arguments[1])?.1 {
        [] if !arguments[1].is_null() => build(1, []),
        [] | [Value::Null] => bail!(NULL_VALUE_NOT_ALLOWED, "dimension values cannot be null"),
        [length] => {
            build(1, repeat_n(&arguments[0], usize::try_from(length.as_int()?).unwrap_or(usize::MAX)))
        }
        _ => Err(Error::unsupported("an array with more than one dimension")),
    }
}

fn trim(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let elements = parts(&arguments[0])?.1;
    match usize::try_from(arguments[1].as_int()?).ok().and_then(|trimmed| elements.len().checked_sub(trimmed))
    {
        Some(kept) => build(1, &elements[..kept]),
        None => bail!(
            ARRAY_SUBSCRIPT_ERROR,
            "number of elements to trim must be between 0 and {}",
            elements.len()
        ),
    }
}

fn join(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() || arguments[1].is_null() {
        return Ok(Value::Null);
    }
    let (ty, mut out, mut separator) = (element_type(call)?, String::new(), "");
    for element in parts(&arguments[0])?.1 {
        let part = match (element, arguments.get(2)) {
            (Value::Null, None | Some(Value::Null)) => continue,
            (Value::Null, Some(null)) => null.as_text()?.to_owned(),
            _ => sql_types::text::format(element, ty, call.environment.context())?,
        };
        push(&mut out, separator)?;
        push(&mut out, &part)?;
        separator = arguments[1].as_text()?;
    }
    text(out)
}

fn unnest(_: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    Ok(Box::new(arguments[0].clone().into_elements()?.map(Ok)))
}

fn subscripts(_: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let (low, elements) = parts(&arguments[0])?;
    let length = if has_dimension(arguments)? { elements.len() as i64 } else { 0 };
    let rows = (low..low + length).map(|subscript| Ok(Value::Int(subscript)));
    Ok(if arguments.get(2).map_or(Ok(false), Value::as_bool)? {
        Box::new(rows.rev())
    } else {
        Box::new(rows)
    })
}
