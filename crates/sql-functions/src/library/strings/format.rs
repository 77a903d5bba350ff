//! Functions that put values of any type into text: concatenation, quoting and `format`.

use sql_types::text::{self as output, quote_identifier, quote_literal};
use sql_types::{Result, Type, Value, bail, error};

use crate::Slot::{Any, AnyElement, AnyNonArray};
use crate::cast::{Coercion, cast};
use crate::library::results::{push, text};
use crate::library::slots::TEXT;
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("||", &[TEXT, TEXT], TEXT, |_, a| join(&a[0], &a[1])),
    Function::scalar("||", &[TEXT, AnyNonArray], TEXT, |call, a| join(&a[0], &to_text(call, a, 1)?)).stable(),
    Function::scalar("||", &[AnyNonArray, TEXT], TEXT, |call, a| join(&to_text(call, a, 0)?, &a[1])).stable(),
    Function::scalar("concat", &[Any], TEXT, |call, a| concat(call, a, 0, ""))
        .variadic()
        .called_on_null()
        .stable(),
    Function::scalar("concat_ws", &[TEXT, Any], TEXT, concat_ws).variadic().called_on_null().stable(),
    Function::scalar("format", &[TEXT], TEXT, format).called_on_null().stable(),
    Function::scalar("format", &[TEXT, Any], TEXT, format).variadic().called_on_null().stable(),
    Function::scalar("quote_ident", &[TEXT], TEXT, |_, a| text(quote_identifier(a[0].as_text()?))),
    Function::scalar("quote_literal", &[TEXT], TEXT, quote),
    Function::scalar("quote_literal", &[AnyElement], TEXT, quote).stable(),
    Function::scalar("quote_nullable", &[TEXT], TEXT, quote).called_on_null(),
    Function::scalar("quote_nullable", &[AnyElement], TEXT, quote).called_on_null().stable(),
];

/// Casts an argument. That differs from its output for `boolean` and `char(n)`.
fn to_text(call: Call<'_>, arguments: &[Value], index: usize) -> Result<Value> {
    cast(&arguments[index], call.arguments[index], Type::TEXT, Coercion::Explicit, call.environment.context())
}

fn output(call: Call<'_>, arguments: &[Value], index: usize) -> Result<String> {
    output::format(&arguments[index], call.arguments[index], call.environment.context())
}

fn join(left: &Value, right: &Value) -> Result<Value> {
    let parts = [left.as_text()?, right.as_text()?];
    Value::check_size(parts[0].len() + parts[1].len())?;
    text(parts.concat())
}

fn concat(call: Call<'_>, arguments: &[Value], first: usize, separator: &str) -> Result<Value> {
    let (mut out, mut before) = (String::new(), "");
    for index in (first..arguments.len()).filter(|index| !arguments[*index].is_null()) {
        push(&mut out, before)?;
        push(&mut out, &output(call, arguments, index)?)?;
        before = separator;
    }
    text(out)
}

fn concat_ws(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() { Ok(Value::Null) } else { concat(call, arguments, 1, arguments[0].as_text()?) }
}

fn quote(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() {
        text("NULL")
    } else {
        text(quote_literal(to_text(call, arguments, 0)?.as_text()?))
    }
}

/// Fills in specifiers of the form `%[position$][-][width]kind`.
fn format(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    if arguments[0].is_null() {
        return Ok(Value::Null);
    }
    let (mut rest, mut out, mut last) = (arguments[0].as_text()?, String::new(), 0);
    let mut choose = |position: Option<usize>| {
        last = position.unwrap_or(last + 1);
        if last < arguments.len() {
            Ok(last)
        } else {
            Err(error!(INVALID_PARAMETER_VALUE, "too few arguments for format()"))
        }
    };
    while let Some((literal, specifier)) = rest.split_once('%') {
        push(&mut out, literal)?;
        rest = specifier;
        if eat(&mut rest, '%') {
            out.push('%');
            continue;
        }
        let position = take_position(&mut rest)?;
        let mut aligns_left = false;
        while eat(&mut rest, '-') {
            aligns_left = true;
        }
        let width = if eat(&mut rest, '*') {
            let index = choose(take_position(&mut rest)?)?;
            let width = match arguments[index] {
                Value::Null => 0,
                _ => output::parse(&output(call, arguments, index)?, Type::INT4, call.environment.context())?
                    .as_int()?,
            };
            aligns_left |= width < 0;
            width.unsigned_abs() as usize
        } else {
            take_number(&mut rest)?.unwrap_or(0)
        };
        let kind = match rest.chars().next() {
            Some(kind @ ('s' | 'I' | 'L')) => kind,
            Some(other) => bail!(INVALID_PARAMETER_VALUE, "unrecognized format() type specifier \"{other}\""),
            None => bail!(INVALID_PARAMETER_VALUE, "unterminated format() type specifier"),
        };
        rest = &rest[1..];
        let index = choose(position)?;
        let field = match (kind, arguments[index].is_null()) {
            ('I', true) => {
                bail!(NULL_VALUE_NOT_ALLOWED, "null values cannot be formatted as an SQL identifier")
            }
            ('I', false) => quote_identifier(&output(call, arguments, index)?),
            ('L', true) => "NULL".to_owned(),
            ('L', false) => quote_literal(&output(call, arguments, index)?),
            (_, true) => String::new(),
            (_, false) => output(call, arguments, index)?,
        };
        Value::check_size(width)?;
        let padding = " ".repeat(width.saturating_sub(field.chars().count()));
        push(&mut out, &if aligns_left { field + &padding } else { padding + &field })?;
    }
    text(out + rest)
}

fn eat(rest: &mut &str, c: char) -> bool {
    rest.strip_prefix(c).map(|after| *rest = after).is_some()
}

fn take_number(rest: &mut &str) -> Result<Option<usize>> {
    let digits;
    (digits, *rest) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    match digits.parse::<i32>() {
        Ok(number) => Ok(Some(number as usize)),
        Err(_) if digits.is_empty() => Ok(None),
        Err(_) => bail!(NUMERIC_VALUE_OUT_OF_RANGE, "number is out of range"),
    }
}

fn take_position(rest: &mut &str) -> Result<Option<usize>> {
    let mut after = *rest;
    match take_number(&mut after)?.filter(|_| eat(&mut after, '$')) {
        Some(0) => {
            bail!(INVALID_PARAMETER_VALUE, "format specifies argument 0, but arguments are numbered from 1")
        }
        Some(position) => {
            *rest = after;
            Ok(Some(position))
        }
        None => Ok(None),
    }
}
