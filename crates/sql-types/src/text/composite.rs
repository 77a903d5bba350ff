//! Arrays, vectors and records as text.

use super::{append, is_space, parse, split_sign, trim, write};
use crate::{Array, Context, Error, Field, Result, Type, Value, bail, error};

/// Refuses an array of arrays.
#[must_use]
pub fn several_dimensions() -> Error {
    Error::unsupported("an array of more than one dimension")
}

pub(crate) fn record_input() -> Error {
    error!(FEATURE_NOT_SUPPORTED, "input of anonymous composite types is not implemented")
}

/// Reads an array such as `{1,NULL,"a b"}` or `[0:1]={1,2}`.
pub(super) fn parse_array(text: &str, element: Type, context: Context<'_>) -> Result<Value> {
    let mut parser = ArrayParser { text, rest: text };
    let bounds = parser.bounds()?;
    parser.expect('{')?;
    if parser.accept('{') {
        return Err(several_dimensions());
    }
    let mut is_done = parser.accept('}');
    let mut next = || {
        if is_done {
            return Ok(None);
        }
        let value = parser.element()?.map_or(Ok(Value::Null), |text| parse(&text, element, context))?;
        is_done = parser.accept('}');
        if !is_done {
            parser.expect(',')?;
        }
        Ok(Some(value))
    };
    let elements = std::iter::from_fn(|| next().transpose());
    let array = Value::try_array_from(bounds.map_or(1, |(lower, _)| lower), elements)?;
    let length = array.as_array()?.elements.len() as i64;
    if bounds.is_some_and(|(lower, upper)| i64::from(upper) - i64::from(lower) + 1 != length) {
        return Err(parser
            .malformed()
            .with_detail("Specified array dimensions do not match array contents."));
    }
    if !trim(parser.rest).is_empty() {
        return Err(parser.malformed().with_detail("Junk after closing right brace."));
    }
    Ok(array)
}

struct ArrayParser<'a> {
    text: &'a str,
    rest: &'a str,
}

impl ArrayParser<'_> {
    fn malformed(&self) -> Error {
        error!(INVALID_TEXT_REPRESENTATION, "malformed array literal: \"{}\"", self.text)
    }

    /// Skips spaces, and then `symbol` if it comes next.
    fn accept(&mut self, symbol: char) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, symbol: char) -> Result<()> {
        if self.accept(symbol) { Ok(()) } else { Err(self.malformed()) }
    }

    fn next(&mut self) -> Result<char> {
        let mut characters = self.rest.chars();
        let next =
            characters.next().ok_or_else(|| self.malformed().with_detail("Unexpected end of input."))?;
        self.rest = characters.as_str();
        Ok(next)
    }

    /// Reads the first and the last subscript, if they are given.
    fn bounds(&mut self) -> Result<Option<(i32, i32)>> {
        if !self.accept('[') {
            return Ok(None);
        }
        let (inside, rest) = self.rest.split_once(']').ok_or_else(|| self.malformed())?;
        let (lower, upper) = inside.split_once(':').unwrap_or(("1", inside));
        let (lower, upper) = (self.bound(lower)?, self.bound(upper)?);
        if upper < lower {
            bail!(ARRAY_SUBSCRIPT_ERROR, "upper bound cannot be less than lower bound");
        }
        self.rest = rest;
        if self.accept('[') {
            return Err(several_dimensions());
        }
        self.expect('=')?;
        Ok(Some((lower, upper)))
    }

    fn bound(&self, text: &str) -> Result<i32> {
        let (_, digits) = split_sign(text);
        if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(self.malformed());
        }
        text.parse().map_err(|_| error!(PROGRAM_LIMIT_EXCEEDED, "array bound is out of integer range"))
    }

    /// Reads the text of an element, or `None` for NULL.
    fn element(&mut self) -> Result<Option<String>> {
        let mut text = String::new();
        if self.accept('"') {
            loop {
                match self.next()? {
                    '"' if self.rest.trim_start_matches(is_space).starts_with([',', '}']) => {
                        return Ok(Some(text));
                    }
                    '"' => return Err(self.malformed().with_detail("Incorrectly quoted array element.")),
                    '\\' => text.push(self.next()?),
                    other => text.push(other),
                }
            }
        }
        // Spaces at the end are dropped, but only those after the last escape.
        let mut escaped = 0;
        while !self.rest.starts_with([',', '}']) {
            match self.next()? {
                '"' | '{' => return Err(self.malformed()),
                '\\' => {
                    text.push(self.next()?);
                    escaped = text.len();
                }
                other => text.push(other),
            }
        }
        text.truncate(text.trim_end_matches(is_space).len().max(escaped));
        if text.is_empty() {
            return Err(self.malformed());
        }
        Ok((escaped > 0 || !text.eq_ignore_ascii_case("null")).then_some(text))
    }
}

pub(super) fn write_array(
    array: &Array,
    element: Type,
    context: Context<'_>,
    out: &mut String,
) -> Result<()> {
    let (start, mut text) = (out.len(), String::new());
    let (length, lower) = array.shape();
    if lower != 1 {
        append(format_args!("[{lower}:{}]=", i64::from(lower) + length as i64 - 1), out);
    }
    out.push('{');
    for (position, value) in array.elements.iter().enumerate() {
        if position > 0 {
            out.push(',');
        }
        if value.is_null() {
            out.push_str("NULL");
            continue;
        }
        text.clear();
        write(value, element, context, &mut text)?;
        Value::check_size(out.len() - start + text.len())?;
        if text.eq_ignore_ascii_case("null") || needs_quotes(&text, ['{', '}']) {
            write_quoted(&text, |_| '\\', out);
        } else {
            out.push_str(&text);
        }
    }
    out.push('}');
    Ok(())
}

pub(super) fn write_record(fields: &[Field], context: Context<'_>, out: &mut String) -> Result<()> {
    let (start, mut text) = (out.len(), String::new());
    out.push('(');
    for (position, field) in fields.iter().enumerate() {
        if position > 0 {
            out.push(',');
        }
        text.clear();
        write(&field.value, field.ty, context, &mut text)?;
        Value::check_size(out.len() - start + text.len())?;
        if !field.value.is_null() && needs_quotes(&text, ['(', ')']) {
            write_quoted(&text, |special| special, out);
        } else {
            out.push_str(&text);
        }
    }
    out.push(')');
    Ok(())
}

fn needs_quotes(text: &str, brackets: [char; 2]) -> bool {
    text.is_empty()
        || text.contains(|c| matches!(c, '"' | '\\' | ',') || brackets.contains(&c) || is_space(c))
}

/// Appends a text in quotes. `escape` returns what precedes a quote or a backslash.
fn write_quoted(text: &str, escape: fn(char) -> char, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        if matches!(character, '"' | '\\') {
            out.push(escape(character));
        }
        out.push(character);
    }
    out.push('"');
}

/// Reads numbers with spaces between them.
pub(super) fn parse_vector(text: &str, element: Type, context: Context<'_>) -> Result<Value> {
    let words = text.split(is_space).filter(|word| !word.is_empty());
    Value::try_array_from(0, words.map(|word| parse(word, element, context)))
}

pub(super) fn write_vector(vector: &Array, out: &mut String) -> Result<()> {
    for (position, element) in vector.elements.iter().enumerate() {
        if position > 0 {
            out.push(' ');
        }
        append(element.as_int()?, out);
    }
    Ok(())
}
