//! Takes JSON apart. Parts of `json` keep their text. A function whose result is `text` removes the quotes of a string.

use std::sync::Arc;

use sql_types::json::{Json, Outline};
use sql_types::{Context, Error, Field, Result, Scalar, Type, Value, error};

use super::{index, jsonb, strings, subscript};
use crate::Slot::AnyElement;
use crate::cast::{Coercion, cast};
use crate::library::results::{count, rows, text};
use crate::library::slots::{INT4, JSON, JSONB, RECORD, TEXT, TEXT_ARRAY};
use crate::{Body, Call, Function, Rows};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("->", &[JSON, TEXT], JSON, child),
    Function::scalar("->", &[JSON, INT4], JSON, child),
    Function::scalar("->", &[JSONB, TEXT], JSONB, child),
    Function::scalar("->", &[JSONB, INT4], JSONB, child),
    Function::scalar("->>", &[JSON, TEXT], TEXT, child),
    Function::scalar("->>", &[JSON, INT4], TEXT, child),
    Function::scalar("->>", &[JSONB, TEXT], TEXT, child),
    Function::scalar("->>", &[JSONB, INT4], TEXT, child),
    Function::scalar("#>", &[JSON, TEXT_ARRAY], JSON, at_path),
    Function::scalar("#>", &[JSONB, TEXT_ARRAY], JSONB, at_path),
    Function::scalar("#>>", &[JSON, TEXT_ARRAY], TEXT, at_path),
    Function::scalar("#>>", &[JSONB, TEXT_ARRAY], TEXT, at_path),
    Function::scalar("jsonb_subscript", &[JSONB, TEXT], JSONB, at_steps),
    Function::scalar("json_extract_path", &[JSON, TEXT], JSON, at_steps).variadic(),
    Function::scalar("jsonb_extract_path", &[JSONB, TEXT], JSONB, at_steps).variadic(),
    Function::scalar("json_extract_path_text", &[JSON, TEXT], TEXT, at_steps).variadic(),
    Function::scalar("jsonb_extract_path_text", &[JSONB, TEXT], TEXT, at_steps).variadic(),
    Function::scalar("json_record_field", &[JSON, TEXT, AnyElement], AnyElement, field)
        .called_on_null()
        .stable(),
    Function::scalar("json_record_field", &[JSONB, TEXT, AnyElement], AnyElement, field)
        .called_on_null()
        .stable(),
    Function::scalar("json_typeof", &[JSON], TEXT, kind),
    Function::scalar("jsonb_typeof", &[JSONB], TEXT, kind),
    Function::scalar("json_array_length", &[JSON], INT4, length),
    Function::scalar("jsonb_array_length", &[JSONB], INT4, length),
    Function::new("json_array_elements", &[JSON], JSON, Body::Set(elements))
        .with_columns(&[("value", Type::JSON)]),
    Function::new("jsonb_array_elements", &[JSONB], JSONB, Body::Set(elements))
        .with_columns(&[("value", Type::JSONB)]),
    Function::new("json_array_elements_text", &[JSON], TEXT, Body::Set(elements))
        .with_columns(&[("value", Type::TEXT)]),
    Function::new("jsonb_array_elements_text", &[JSONB], TEXT, Body::Set(elements))
        .with_columns(&[("value", Type::TEXT)]),
    Function::new("json_object_keys", &[JSON], TEXT, Body::Set(keys)),
    Function::new("jsonb_object_keys", &[JSONB], TEXT, Body::Set(keys)),
    Function::new("json_each", &[JSON], RECORD, Body::Set(|call, a| each(call, &a[0], Type::JSON)))
        .with_columns(&[("key", Type::TEXT), ("value", Type::JSON)]),
    Function::new("jsonb_each", &[JSONB], RECORD, Body::Set(|call, a| each(call, &a[0], Type::JSONB)))
        .with_columns(&[("key", Type::TEXT), ("value", Type::JSONB)]),
    Function::new("json_each_text", &[JSON], RECORD, Body::Set(|call, a| each(call, &a[0], Type::TEXT)))
        .with_columns(&[("key", Type::TEXT), ("value", Type::TEXT)]),
    Function::new("jsonb_each_text", &[JSONB], RECORD, Body::Set(|call, a| each(call, &a[0], Type::TEXT)))
        .with_columns(&[("key", Type::TEXT), ("value", Type::TEXT)]),
];

/// A part of a value of either type.
#[derive(Clone, Copy)]
enum Node<'a> {
    Text(&'a str),
    Tree(&'a Json),
}

impl<'a> Node<'a> {
    fn of(value: &'a Value) -> Result<Self> {
        match value {
            Value::Jsonb(json) => Ok(Self::Tree(json)),
            _ => Ok(Self::Text(value.as_text()?.trim_ascii())),
        }
    }

    fn kind(self) -> &'static str {
        match self {
            Self::Tree(json) => json.kind(),
            Self::Text(text) => match text.bytes().next() {
                Some(b'{') => "object",
                Some(b'[') => "array",
                Some(b'"') => "string",
                Some(b't' | b'f') => "boolean",
                Some(b'n') => "null",
                _ => "number",
            },
        }
    }

    /// Returns the value of a key if this is an object, and an element if it is an array.
    fn child(self, key: Option<&str>, subscript: Option<i64>) -> Result<Option<Self>> {
        let index = |length| index(subscript?, length);
        Ok(match self {
            Self::Tree(Json::Array(elements)) => {
                index(elements.len()).map(|index| Self::Tree(&elements[index]))
            }
            Self::Tree(json) => key.and_then(|key| json.get(key)).map(Self::Tree),
            Self::Text(text) => match Outline::parse(text)? {
                Outline::Array(elements) => index(elements.len()).map(|index| Self::Text(elements[index])),
                Outline::Object(members) => members
                    .iter()
                    .rfind(|(name, _)| Some(name.as_str()) == key)
                    .map(|(_, value)| Self::Text(value)),
                _ => None,
            },
        })
    }

    fn wrong_kind(self, wanted: &str) -> Error {
        error!(INVALID_PARAMETER_VALUE, "cannot extract {wanted} from a JSON {}", self.kind())
    }

    fn elements(self) -> Result<Vec<Self>> {
        match self {
            Self::Tree(Json::Array(elements)) => Ok(elements.iter().map(Self::Tree).collect()),
            Self::Text(text) if let Outline::Array(elements) = Outline::parse(text)? => {
                Ok(elements.into_iter().map(Self::Text).collect())
            }
            _ => Err(self.wrong_kind("elements")),
        }
    }

    fn members(self) -> Result<Vec<(String, Self)>> {
        match self {
            Self::Tree(Json::Object(members)) => {
                Ok(members.iter().map(|(key, value)| (key.clone(), Self::Tree(value))).collect())
            }
            Self::Text(text) if let Outline::Object(members) = Outline::parse(text)? => {
                Ok(members.into_iter().map(|(key, value)| (key, Self::Text(value))).collect())
            }
            _ => Err(self.wrong_kind("keys")),
        }
    }

    fn value(self, ty: Type) -> Result<Value> {
        match (self, ty.scalar == Scalar::Text) {
            (Self::Tree(json), false) => Ok(jsonb(json.clone())),
            (Self::Tree(Json::Null) | Self::Text("null"), true) => Ok(Value::Null),
            (Self::Tree(Json::String(string)), true) => text(string),
            (Self::Tree(json), true) => text(json.text()),
            (Self::Text(raw), true)
                if raw.starts_with('"')
                    && let Outline::String(string) = Outline::parse(raw)? =>
            {
                text(string)
            }
            (Self::Text(raw), _) => text(raw),
        }
    }

    /// Returns it as a column of any type, as `json_to_record` does.
    fn column(self, ty: Type, context: Context<'_>) -> Result<Value> {
        let text = match (self.kind(), self) {
            ("null", _) => return Ok(Value::Null),
            ("array", _) if ty.is_array => {
                let element = |node: Self| match node.kind() {
                    "array" => Err(sql_types::text::several_dimensions()),
                    _ => node.column(Type { is_array: false, ..ty }, context),
                };
                return Value::try_array_from(1, self.elements()?.into_iter().map(element));
            }
            (kind, _) if ty.is_array && kind != "string" => {
                return Err(error!(INVALID_TEXT_REPRESENTATION, "expected JSON array"));
            }
            (_, Self::Tree(json)) if ty == Type::JSON || ty == Type::JSONB => text(json.text())?,
            (_, Self::Text(raw)) if ty == Type::JSON || ty == Type::JSONB => text(raw)?,
            _ => self.value(Type::TEXT)?,
        };
        cast(&text, Type::UNKNOWN, ty, Coercion::Assignment, context)
    }
}

fn child(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let child = match (Node::of(&arguments[0])?, &arguments[1]) {
        // To this operator, a scalar of `jsonb` is an array of itself.
        (node @ Node::Tree(json), Value::Int(0 | -1)) if json.is_scalar() => Some(node),
        (node, Value::Int(subscript)) => node.child(None, Some(*subscript))?,
        (node, key) => node.child(Some(key.as_text()?), None)?,
    };
    child.map_or(Ok(Value::Null), |child| child.value(call.result))
}

fn descend(call: Call<'_>, document: &Value, path: Vec<Option<&str>>) -> Result<Value> {
    let mut node = Node::of(document)?;
    for step in path {
        let Some(child) = node.child(step, step.and_then(subscript))? else { return Ok(Value::Null) };
        node = child;
    }
    node.value(call.result)
}

fn at_path(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    descend(call, &arguments[0], strings(&arguments[1])?)
}

fn at_steps(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    descend(
        call,
        &arguments[0],
        arguments[1..].iter().map(|step| step.as_text().map(Some)).collect::<Result<_>>()?,
    )
}

/// Returns a column of `json_to_record` or of its like. The last argument only gives the type.
fn field(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() || arguments[1].is_null() {
        return Ok(Value::Null);
    }
    let node = Node::of(&arguments[0])?;
    if node.kind() != "object" {
        return Err(node.wrong_kind("a record"));
    }
    let child = node.child(Some(arguments[1].as_text()?), None)?;
    child.map_or(Ok(Value::Null), |child| child.column(call.result, call.environment.context()))
}

fn kind(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    text(Node::of(&arguments[0])?.kind())
}

fn length(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    count(Node::of(&arguments[0])?.elements()?.len())
}

fn elements(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    rows(call, Node::of(&arguments[0])?.elements()?.into_iter().map(|element| element.value(call.result)))
}

fn keys(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    rows(call, Node::of(&arguments[0])?.members()?.into_iter().map(|(key, _)| text(key)))
}

fn each(call: Call<'_>, document: &Value, ty: Type) -> Result<Rows> {
    let (key_name, value_name): (Arc<str>, Arc<str>) = ("key".into(), "value".into());
    rows(
        call,
        Node::of(document)?.members()?.into_iter().map(|(key, value)| {
            Ok(Value::Record(Arc::new([
                Field { name: key_name.clone(), ty: Type::TEXT, value: text(key)? },
                Field { name: value_name.clone(), ty, value: value.value(ty)? },
            ])))
        }),
    )
}
