//! Makes JSON from values of SQL. Each function of `json` has its own spacing, and its twin of `jsonb` parses that text.

use sql_types::json::{Json, write_string};
use sql_types::{Context, Error, Result, Scalar, Type, Value, bail};

use super::{jsonb, strings};
use crate::Slot::{Any, AnyArray, AnyElement};
use crate::aggregate::Accumulator;
use crate::library::results::text;
use crate::library::slots::{BOOL, JSON, JSONB, RECORD, TEXT_ARRAY};
use crate::{Body, Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("to_json", &[AnyElement], JSON, convert).stable(),
    Function::scalar("to_jsonb", &[AnyElement], JSONB, convert).stable(),
    Function::scalar("row_to_json", &[RECORD], JSON, convert).stable(),
    Function::scalar("row_to_json", &[RECORD, BOOL], JSON, convert).stable(),
    Function::scalar("array_to_json", &[AnyArray], JSON, convert).stable(),
    Function::scalar("array_to_json", &[AnyArray, BOOL], JSON, convert).stable(),
    Function::scalar("json_build_array", &[], JSON, build_array).stable(),
    Function::scalar("jsonb_build_array", &[], JSONB, build_array).stable(),
    Function::scalar("json_build_array", &[Any], JSON, build_array).variadic().called_on_null().stable(),
    Function::scalar("jsonb_build_array", &[Any], JSONB, build_array).variadic().called_on_null().stable(),
    Function::scalar("json_build_object", &[], JSON, build_object).stable(),
    Function::scalar("jsonb_build_object", &[], JSONB, build_object).stable(),
    Function::scalar("json_build_object", &[Any], JSON, build_object).variadic().called_on_null().stable(),
    Function::scalar("jsonb_build_object", &[Any], JSONB, build_object).variadic().called_on_null().stable(),
    Function::scalar("json_object", &[TEXT_ARRAY], JSON, object_of_arrays),
    Function::scalar("jsonb_object", &[TEXT_ARRAY], JSONB, object_of_arrays),
    Function::scalar("json_object", &[TEXT_ARRAY, TEXT_ARRAY], JSON, object_of_arrays),
    Function::scalar("jsonb_object", &[TEXT_ARRAY, TEXT_ARRAY], JSONB, object_of_arrays),
    Function::new("json_agg", &[AnyElement], JSON, AGGREGATE).called_on_null().stable(),
    Function::new("jsonb_agg", &[AnyElement], JSONB, AGGREGATE).called_on_null().stable(),
    Function::new("json_object_agg", &[Any, Any], JSON, AGGREGATE).called_on_null().stable(),
    Function::new("jsonb_object_agg", &[Any, Any], JSONB, AGGREGATE).called_on_null().stable(),
];

const AGGREGATE: Body = Body::Aggregate(|_| Box::new(Items(String::new())));

fn finish(call: Call<'_>, json: &str) -> Result<Value> {
    if call.result.scalar == Scalar::Jsonb { Json::parse(json).map(jsonb) } else { text(json) }
}

/// Appends a value. `comma` separates its own elements or fields.
fn write(value: &Value, ty: Type, comma: &str, context: Context<'_>, out: &mut String) -> Result<()> {
    match value {
        Value::Null => out.push_str("null"),
        Value::Bool(value) => Json::Bool(*value).write(out),
        Value::Jsonb(json) => json.write(out),
        Value::Text(json) if ty.scalar == Scalar::Json => out.push_str(json),
        Value::Timestamp(timestamp) => {
            out.push('"');
            timestamp.write_iso((ty.scalar == Scalar::TimestampTz).then_some(context.time_zone), out);
            out.push('"');
        }
        Value::Array(array) => {
            let ty = ty.element().ok_or_else(|| Error::internal("an array has no type of elements"))?;
            out.push('[');
            for (index, element) in array.elements.iter().enumerate() {
                out.extend((index > 0).then_some(comma));
                write(element, ty, ",", context, out)?;
            }
            out.push(']');
        }
        Value::Record(fields) => {
            out.push('{');
            for (index, field) in fields.iter().enumerate() {
                out.extend((index > 0).then_some(comma));
                write_string(&field.name, out);
                out.push(':');
                write(&field.value, field.ty, ",", context, out)?;
            }
            out.push('}');
        }
        _ => {
            use Scalar::{Float4, Float8, Int2, Int4, Int8, Numeric};
            let text = sql_types::text::format(value, ty, context)?;
            // NaN and the infinities become strings.
            let is_number = matches!(ty.scalar, Int2 | Int4 | Int8 | Float4 | Float8 | Numeric)
                && text.ends_with(|c: char| c.is_ascii_digit());
            if is_number { out.push_str(&text) } else { write_string(&text, out) }
        }
    }
    Value::check_size(out.len())
}

/// Appends a key and a value from two arguments.
fn write_member(call: Call<'_>, arguments: &[Value], index: usize, out: &mut String) -> Result<()> {
    let (context, ty, mut key) = (call.environment.context(), call.arguments[index], String::new());
    match &arguments[index] {
        Value::Null if call.result.scalar == Scalar::Json => {
            bail!(NULL_VALUE_NOT_ALLOWED, "null value not allowed for object key")
        }
        Value::Null => bail!(INVALID_PARAMETER_VALUE, "key must not be null"),
        _ if ty.element().is_some() || matches!(ty.scalar, Scalar::Record | Scalar::Json | Scalar::Jsonb) => {
            bail!(INVALID_PARAMETER_VALUE, "key value must be scalar, not array, composite, or json")
        }
        value => write(value, ty, ",", context, &mut key)?,
    }
    let quote = if key.starts_with('"') { "" } else { "\"" };
    out.extend([quote, &key, quote, " : "]);
    write(&arguments[index + 1], call.arguments[index + 1], ",", context, out)
}

fn convert(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let comma = if arguments.get(1).map_or(Ok(false), Value::as_bool)? { ",\n " } else { "," };
    let mut out = String::new();
    write(&arguments[0], call.arguments[0], comma, call.environment.context(), &mut out)?;
    finish(call, &out)
}

fn build_array(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let mut out = "[".to_owned();
    for (index, (value, ty)) in arguments.iter().zip(call.arguments).enumerate() {
        out.extend((index > 0).then_some(", "));
        write(value, *ty, ",", call.environment.context(), &mut out)?;
    }
    finish(call, &(out + "]"))
}

fn build_object(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if !arguments.len().is_multiple_of(2) {
        bail!(INVALID_PARAMETER_VALUE, "argument list must have even number of elements");
    }
    let mut out = "{".to_owned();
    for index in (0..arguments.len()).step_by(2) {
        out.extend((index > 0).then_some(", "));
        write_member(call, arguments, index, &mut out)?;
    }
    finish(call, &(out + "}"))
}

/// Takes keys and values in turn from one array, or from an array each.
fn object_of_arrays(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let first = strings(&arguments[0])?;
    let (keys, values): (Vec<_>, Vec<_>) = match arguments.get(1) {
        Some(values) => (first, strings(values)?),
        None => {
            (first.iter().step_by(2).copied().collect(), first.iter().skip(1).step_by(2).copied().collect())
        }
    };
    if keys.len() != values.len() {
        bail!(ARRAY_SUBSCRIPT_ERROR, "there must be as many keys as values");
    }
    let mut out = "{".to_owned();
    for (index, (key, value)) in keys.into_iter().zip(values).enumerate() {
        let Some(key) = key else { bail!(NULL_VALUE_NOT_ALLOWED, "null value not allowed for object key") };
        out.extend((index > 0).then_some(", "));
        write_string(key, &mut out);
        out.push_str(" : ");
        value.map_or(Json::Null, |value| Json::String(value.to_owned())).write(&mut out);
    }
    finish(call, &(out + "}"))
}

/// The text between the brackets of an aggregated array or object.
struct Items(String);

impl Accumulator for Items {
    fn add(&mut self, call: Call<'_>, arguments: &[Value]) -> Result<usize> {
        let before = self.0.len();
        if before > 0 {
            let is_compound = matches!(arguments, [Value::Array(_) | Value::Record(_)]);
            self.0.push_str(if is_compound { ", \n " } else { ", " });
        }
        match arguments {
            [value] => write(value, call.arguments[0], ",", call.environment.context(), &mut self.0)?,
            _ => write_member(call, arguments, 0, &mut self.0)?,
        }
        Ok(self.0.len() - before)
    }

    fn finish(self: Box<Self>, call: Call<'_>) -> Result<Value> {
        match call.arguments {
            _ if self.0.is_empty() => Ok(Value::Null),
            [_] => finish(call, &format!("[{}]", self.0)),
            _ => finish(call, &format!("{{ {} }}", self.0)),
        }
    }
}
