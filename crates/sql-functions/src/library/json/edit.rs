//! Makes JSON from other JSON: merges, deletions, assignments and indentation.

use std::collections::BTreeSet;

use sql_types::json::{Json, Outline, write_string};
use sql_types::{Error, Result, Value, bail, error};

use super::{index, jsonb, strings, subscript};
use crate::Slot::Any;
use crate::library::results::text;
use crate::library::slots::{BOOL, INT4, JSON, JSONB, TEXT, TEXT_ARRAY};
use crate::{Call, Function};

/// The most nulls that an assignment pads an array with.
const MAX_GAP: usize = 1000;

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("jsonb_assign", &[JSONB, JSONB, Any], JSONB, assign).variadic().called_on_null(),
    Function::scalar("||", &[JSONB, JSONB], JSONB, concatenate),
    Function::scalar("jsonb_concat", &[JSONB, JSONB], JSONB, concatenate),
    Function::scalar("-", &[JSONB, TEXT], JSONB, |_, a| delete_keys(&a[0], [a[1].as_text()?].into())),
    Function::scalar("-", &[JSONB, TEXT_ARRAY], JSONB, |_, a| {
        delete_keys(&a[0], strings(&a[1])?.into_iter().flatten().collect())
    }),
    Function::scalar("-", &[JSONB, INT4], JSONB, delete_element),
    Function::scalar("#-", &[JSONB, TEXT_ARRAY], JSONB, |_, a| edit(a, Edit::Delete)),
    Function::scalar("jsonb_set", &[JSONB, TEXT_ARRAY, JSONB], JSONB, set),
    Function::scalar("jsonb_set", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, set),
    Function::scalar("jsonb_insert", &[JSONB, TEXT_ARRAY, JSONB], JSONB, insert),
    Function::scalar("jsonb_insert", &[JSONB, TEXT_ARRAY, JSONB, BOOL], JSONB, insert),
    Function::scalar("json_strip_nulls", &[JSON], JSON, strip_nulls),
    Function::scalar("json_strip_nulls", &[JSON, BOOL], JSON, strip_nulls),
    Function::scalar("jsonb_strip_nulls", &[JSONB], JSONB, strip_nulls),
    Function::scalar("jsonb_strip_nulls", &[JSONB, BOOL], JSONB, strip_nulls),
    Function::scalar("jsonb_pretty", &[JSONB], TEXT, pretty),
];

fn copy(value: &Value) -> Result<Json> {
    Ok(Json::clone(value.as_jsonb()?))
}

fn concatenate(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let elements = |json| match json {
        Json::Array(elements) => elements,
        other => vec![other],
    };
    let joined = match (copy(&arguments[0])?, copy(&arguments[1])?) {
        (Json::Object(left), Json::Object(right)) => Json::object(left.into_iter().chain(right).collect()),
        (left, right) => Json::Array([left, right].into_iter().flat_map(elements).collect()),
    };
    joined.checked().map(jsonb)
}

fn delete_keys(document: &Value, keys: BTreeSet<&str>) -> Result<Value> {
    let mut json = copy(document)?;
    match &mut json {
        Json::Object(members) => members.retain(|(key, _)| !keys.contains(key.as_str())),
        Json::Array(elements) => {
            elements.retain(|json| !matches!(json, Json::String(key) if keys.contains(key.as_str())))
        }
        _ => bail!(INVALID_PARAMETER_VALUE, "cannot delete from scalar"),
    }
    Ok(jsonb(json))
}

fn delete_element(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    match copy(&arguments[0])? {
        Json::Array(mut elements) => {
            if let Some(index) = index(arguments[1].as_int()?, elements.len()) {
                elements.remove(index);
            }
            Ok(jsonb(Json::Array(elements)))
        }
        Json::Object(_) => bail!(INVALID_PARAMETER_VALUE, "cannot delete from object using integer index"),
        _ => bail!(INVALID_PARAMETER_VALUE, "cannot delete from scalar"),
    }
}

/// What to do at the end of a path.
enum Edit {
    Delete,
    Set { new: Json, create: bool },
    Insert { new: Json, after: bool },
}

fn set(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    edit(
        arguments,
        Edit::Set { new: copy(&arguments[2])?, create: arguments.get(3).map_or(Ok(true), Value::as_bool)? },
    )
}

fn insert(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    edit(
        arguments,
        Edit::Insert {
            new: copy(&arguments[2])?,
            after: arguments.get(3).map_or(Ok(false), Value::as_bool)?,
        },
    )
}

/// Assigns to subscripts, which follow the document and the new value. What is missing on the way is created.
fn assign(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let container = |step: &str| {
        if subscript(step).is_some() { Json::Array(Vec::new()) } else { Json::Object(Vec::new()) }
    };
    let mut steps = Vec::new();
    for step in &arguments[2..] {
        steps.push(match step {
            Value::Null => bail!(NULL_VALUE_NOT_ALLOWED, "jsonb subscript in assignment must not be null"),
            Value::Int(number) => number.to_string(),
            _ => step.as_text()?.to_owned(),
        });
    }
    let mut document = match (&arguments[0], &arguments[2]) {
        (Value::Null, Value::Int(_)) => Json::Array(Vec::new()),
        (Value::Null, _) => Json::Object(Vec::new()),
        (document, _) => copy(document)?,
    };
    let (mut json, mut is_new) = (&mut document, false);
    for step in &steps {
        if is_new {
            *json = container(step);
        }
        (json, is_new) = slot(json, step)?;
    }
    *json = if arguments[1].is_null() { Json::Null } else { copy(&arguments[1])? };
    document.checked().map(jsonb)
}

/// Returns the member or the element to assign to, and whether it had to be added.
fn slot<'a>(json: &'a mut Json, step: &str) -> Result<(&'a mut Json, bool)> {
    match json {
        Json::Object(members) => {
            let place = members.binary_search_by_key(&(step.len(), step), |(key, _)| (key.len(), key));
            let (Ok(at) | Err(at)) = place;
            if place.is_err() {
                members.insert(at, (step.to_owned(), Json::Null));
            }
            Ok((&mut members[at].1, place.is_err()))
        }
        Json::Array(elements) => {
            let Some(subscript) = subscript(step) else {
                bail!(INVALID_TEXT_REPRESENTATION, "path element is not an integer: \"{step}\"")
            };
            if let Some(at) = index(subscript, elements.len()) {
                return Ok((&mut elements[at], false));
            }
            let Ok(at) = usize::try_from(subscript) else {
                bail!(INVALID_PARAMETER_VALUE, "path element is out of range: {step}")
            };
            if at > elements.len() + MAX_GAP {
                return Err(Error::unsupported("assigning so far beyond the end of a JSON array"));
            }
            elements.resize(at + 1, Json::Null);
            Ok((&mut elements[at], true))
        }
        _ => bail!(INVALID_PARAMETER_VALUE, "cannot replace existing key"),
    }
}

fn edit(arguments: &[Value], edit: Edit) -> Result<Value> {
    let (mut document, path) = (copy(&arguments[0])?, strings(&arguments[1])?);
    let only_changes = matches!(edit, Edit::Delete | Edit::Set { create: false, .. });
    match &document {
        Json::Array(elements) if elements.is_empty() && only_changes => {}
        Json::Object(members) if members.is_empty() && only_changes => {}
        Json::Array(_) | Json::Object(_) => follow(&mut document, &path, edit)?,
        _ => bail!(INVALID_PARAMETER_VALUE, "cannot change a path in a scalar"),
    }
    document.checked().map(jsonb)
}

/// Makes an edit, unless the path leads nowhere before its last step.
fn follow(mut json: &mut Json, path: &[Option<&str>], edit: Edit) -> Result<()> {
    for (number, step) in (1..).zip(path) {
        let step =
            step.ok_or_else(|| error!(NULL_VALUE_NOT_ALLOWED, "path element at position {number} is null"))?;
        json = match json {
            Json::Array(elements) => {
                let subscript = subscript(step).ok_or_else(|| {
                    error!(
                        INVALID_TEXT_REPRESENTATION,
                        "path element at position {number} is not an integer: \"{step}\""
                    )
                })?;
                match index(subscript, elements.len()) {
                    index if number == path.len() => {
                        edit_array(elements, index, subscript < 0, edit);
                        break;
                    }
                    Some(index) => &mut elements[index],
                    None => break,
                }
            }
            Json::Object(members) => {
                match members.binary_search_by_key(&(step.len(), step), |(key, _)| (key.len(), key)) {
                    place if number == path.len() => return edit_object(members, place, step, edit),
                    Ok(index) => &mut members[index].1,
                    Err(_) => break,
                }
            }
            _ => break,
        };
    }
    Ok(())
}

fn edit_array(elements: &mut Vec<Json>, index: Option<usize>, from_end: bool, edit: Edit) {
    match (index, edit) {
        (Some(index), Edit::Delete) => drop(elements.remove(index)),
        (Some(index), Edit::Set { new, .. }) => elements[index] = new,
        (Some(index), Edit::Insert { new, after }) => elements.insert(index + usize::from(after), new),
        (None, Edit::Set { new, create: true } | Edit::Insert { new, .. }) => {
            elements.insert(if from_end { 0 } else { elements.len() }, new);
        }
        (None, _) => {}
    }
}

fn edit_object(
    members: &mut Vec<(String, Json)>,
    place: Result<usize, usize>,
    key: &str,
    edit: Edit,
) -> Result<()> {
    match (place, edit) {
        (Ok(index), Edit::Delete) => drop(members.remove(index)),
        (Ok(index), Edit::Set { new, .. }) => members[index].1 = new,
        (Ok(_), Edit::Insert { .. }) => bail!(INVALID_PARAMETER_VALUE, "cannot replace existing key"),
        (Err(index), Edit::Set { new, create: true } | Edit::Insert { new, .. }) => {
            members.insert(index, (key.to_owned(), new))
        }
        (Err(_), _) => {}
    }
    Ok(())
}

fn strip_nulls(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (in_arrays, mut out) = (arguments.get(1).map_or(Ok(false), Value::as_bool)?, String::new());
    match &arguments[0] {
        Value::Jsonb(json) => {
            write_stripped(&json.text(), in_arrays, &mut out)?;
            Json::parse(&out).map(jsonb)
        }
        value => {
            write_stripped(value.as_text()?, in_arrays, &mut out)?;
            text(out)
        }
    }
}

fn write_stripped(json: &str, in_arrays: bool, out: &mut String) -> Result<()> {
    match Outline::parse(json)? {
        Outline::Literal(literal) => out.push_str(literal),
        Outline::String(string) => write_string(&string, out),
        Outline::Array(elements) => {
            out.push('[');
            for (index, element) in
                elements.iter().filter(|element| !in_arrays || **element != "null").enumerate()
            {
                out.extend((index > 0).then_some(','));
                write_stripped(element, in_arrays, out)?;
            }
            out.push(']');
        }
        Outline::Object(members) => {
            out.push('{');
            for (index, (key, value)) in members.iter().filter(|(_, value)| *value != "null").enumerate() {
                out.extend((index > 0).then_some(','));
                write_string(key, out);
                out.push(':');
                write_stripped(value, in_arrays, out)?;
            }
            out.push('}');
        }
    }
    Ok(())
}

fn pretty(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut out = String::new();
    write_indented(arguments[0].as_jsonb()?, 0, &mut out)?;
    text(out)
}

fn write_indented(json: &Json, depth: usize, out: &mut String) -> Result<()> {
    let (open, items, close): (_, Vec<_>, _) = match json {
        Json::Array(elements) => ('[', elements.iter().map(|element| (None, element)).collect(), ']'),
        Json::Object(members) => ('{', members.iter().map(|(key, value)| (Some(key), value)).collect(), '}'),
        scalar => {
            scalar.write(out);
            return Ok(());
        }
    };
    let new_line = |depth| std::iter::once("\n").chain(std::iter::repeat_n("    ", depth));
    out.push(open);
    for (index, (key, value)) in items.into_iter().enumerate() {
        out.extend((index > 0).then_some(','));
        out.extend(new_line(depth + 1));
        if let Some(key) = key {
            write_string(key, out);
            out.push_str(": ");
        }
        write_indented(value, depth + 1, out)?;
        Value::check_size(out.len())?;
    }
    out.extend(new_line(depth));
    out.push(close);
    Ok(())
}
