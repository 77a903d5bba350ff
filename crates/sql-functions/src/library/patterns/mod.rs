//! Pattern matching: `LIKE`, `SIMILAR TO` and regular expressions.

pub(super) mod like;
mod regex;
mod syntax;

use std::ops::Range;
use std::sync::Arc;

use sql_types::{Result, Value, bail};

use self::regex::Pattern;
use self::syntax::Flags;
use super::results::{collect, count, push, rows, text};
use super::slots::{BOOL, BPCHAR, INT4, NAME, TEXT, TEXT_ARRAY};
use crate::{Body, Call, Function, Rows};

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("~", &[TEXT, TEXT], BOOL, test::<true, false>),
    Function::scalar("~", &[NAME, TEXT], BOOL, test::<true, false>),
    Function::scalar("~", &[BPCHAR, TEXT], BOOL, test::<true, false>),
    Function::scalar("~*", &[TEXT, TEXT], BOOL, test::<true, true>),
    Function::scalar("~*", &[NAME, TEXT], BOOL, test::<true, true>),
    Function::scalar("~*", &[BPCHAR, TEXT], BOOL, test::<true, true>),
    Function::scalar("!~", &[TEXT, TEXT], BOOL, test::<false, false>),
    Function::scalar("!~", &[NAME, TEXT], BOOL, test::<false, false>),
    Function::scalar("!~", &[BPCHAR, TEXT], BOOL, test::<false, false>),
    Function::scalar("!~*", &[TEXT, TEXT], BOOL, test::<false, true>),
    Function::scalar("!~*", &[NAME, TEXT], BOOL, test::<false, true>),
    Function::scalar("!~*", &[BPCHAR, TEXT], BOOL, test::<false, true>),
    Function::scalar("substring", &[TEXT, TEXT], TEXT, substring),
    Function::scalar("regexp_like", &[TEXT, TEXT], BOOL, regexp_like),
    Function::scalar("regexp_like", &[TEXT, TEXT, TEXT], BOOL, regexp_like),
    Function::scalar("regexp_match", &[TEXT, TEXT], TEXT_ARRAY, regexp_match),
    Function::scalar("regexp_match", &[TEXT, TEXT, TEXT], TEXT_ARRAY, regexp_match),
    Function::new("regexp_matches", &[TEXT, TEXT], TEXT_ARRAY, Body::Set(regexp_matches)),
    Function::new("regexp_matches", &[TEXT, TEXT, TEXT], TEXT_ARRAY, Body::Set(regexp_matches)),
    Function::scalar("regexp_replace", &[TEXT, TEXT, TEXT], TEXT, regexp_replace),
    Function::scalar("regexp_replace", &[TEXT, TEXT, TEXT, TEXT], TEXT, regexp_replace),
    Function::scalar("regexp_replace", &[TEXT, TEXT, TEXT, INT4], TEXT, regexp_replace),
    Function::scalar("regexp_replace", &[TEXT, TEXT, TEXT, INT4, INT4], TEXT, regexp_replace),
    Function::scalar("regexp_replace", &[TEXT, TEXT, TEXT, INT4, INT4, TEXT], TEXT, regexp_replace),
    Function::scalar("regexp_count", &[TEXT, TEXT], INT4, regexp_count),
    Function::scalar("regexp_count", &[TEXT, TEXT, INT4], INT4, regexp_count),
    Function::scalar("regexp_count", &[TEXT, TEXT, INT4, TEXT], INT4, regexp_count),
    Function::scalar("regexp_substr", &[TEXT, TEXT], TEXT, regexp_substr),
    Function::scalar("regexp_substr", &[TEXT, TEXT, INT4], TEXT, regexp_substr),
    Function::scalar("regexp_substr", &[TEXT, TEXT, INT4, INT4], TEXT, regexp_substr),
    Function::scalar("regexp_substr", &[TEXT, TEXT, INT4, INT4, TEXT], TEXT, regexp_substr),
    Function::scalar("regexp_substr", &[TEXT, TEXT, INT4, INT4, TEXT, INT4], TEXT, regexp_substr),
    Function::scalar("regexp_split_to_array", &[TEXT, TEXT], TEXT_ARRAY, |call, a| {
        split(call, a).map(Value::array)
    }),
    Function::scalar("regexp_split_to_array", &[TEXT, TEXT, TEXT], TEXT_ARRAY, |call, a| {
        split(call, a).map(Value::array)
    }),
    Function::new("regexp_split_to_table", &[TEXT, TEXT], TEXT, Body::Set(split_to_table)),
    Function::new("regexp_split_to_table", &[TEXT, TEXT, TEXT], TEXT, Body::Set(split_to_table)),
];

fn test<const MATCHES: bool, const IGNORE_CASE: bool>(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let pattern =
        Pattern::get(arguments[1].as_text()?, Flags { ignore_case: IGNORE_CASE, ..Flags::default() })?;
    Ok(Value::Bool(pattern.is_match(arguments[0].as_text()?) == MATCHES))
}

/// Returns the pattern in the second argument, and whether the flags have a `g`.
fn with_flags(arguments: &[Value], flags: Option<&Value>) -> Result<(Arc<Pattern>, bool)> {
    let (letters, mut flags) = (flags.map_or(Ok(""), Value::as_text)?, Flags::default());
    for letter in letters.chars().filter(|letter| *letter != 'g') {
        if !flags.set(letter)? {
            bail!(INVALID_PARAMETER_VALUE, "invalid regular expression option: \"{letter}\"");
        }
    }
    Ok((Pattern::get(arguments[1].as_text()?, flags)?, letters.contains('g')))
}

/// Returns the pattern for a function that has no use for the flag `g`.
fn pattern(arguments: &[Value], flags: usize) -> Result<Arc<Pattern>> {
    match with_flags(arguments, arguments.get(flags))? {
        (_, true) => bail!(INVALID_PARAMETER_VALUE, "this function does not support the \"global\" option"),
        (pattern, false) => Ok(pattern),
    }
}

/// Returns an optional number, whose default is also the least that is allowed.
fn number(value: Option<&Value>, name: &str, least: i64) -> Result<usize> {
    let number = value.map_or(Ok(least), Value::as_int)?;
    if number < least {
        bail!(INVALID_PARAMETER_VALUE, "invalid value for parameter \"{name}\": {number}");
    }
    Ok(number as usize)
}

/// Returns the offset of the character at which a search starts. It lies past the end if there is no such place.
fn start(string: &str, position: Option<&Value>) -> Result<usize> {
    let mut offsets = string.char_indices().map(|(offset, _)| offset).chain([string.len()]);
    Ok(offsets.nth(number(position, "start", 1)? - 1).unwrap_or(usize::MAX))
}

fn part(string: &str, range: Option<Range<usize>>) -> Value {
    range.map_or(Value::Null, |range| Value::text(&string[range]))
}

/// Returns a group of one of the matches, where 0 is the whole match.
fn group(pattern: &Pattern, string: &str, found: Option<Range<usize>>, group: usize) -> Result<Value> {
    Ok(match found {
        Some(found) if group > 0 => {
            part(string, pattern.groups(string, found)?.into_iter().nth(group - 1).flatten())
        }
        found => part(string, found),
    })
}

/// Returns the groups of a match, or the match itself if there are none.
fn group_array(pattern: &Pattern, string: &str, found: Range<usize>) -> Result<Value> {
    let groups = if pattern.has_groups() { pattern.groups(string, found)? } else { vec![Some(found)] };
    collect(groups.into_iter().map(|range| Ok(part(string, range)))).map(Value::array)
}

fn substring(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, pattern) = (arguments[0].as_text()?, pattern(arguments, 2)?);
    let found = pattern.matches(call, string, 0).next().transpose()?;
    group(&pattern, string, found, pattern.has_groups().into())
}

fn regexp_like(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Ok(Value::Bool(pattern(arguments, 2)?.is_match(arguments[0].as_text()?)))
}

fn regexp_match(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, pattern) = (arguments[0].as_text()?, pattern(arguments, 2)?);
    let found = pattern.matches(call, string, 0).next();
    found.map_or(Ok(Value::Null), |found| group_array(&pattern, string, found?))
}

fn regexp_matches(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    let (string, (pattern, global)) = (arguments[0].as_text()?, with_flags(arguments, arguments.get(2))?);
    let matches = pattern.matches(call, string, 0).take(if global { usize::MAX } else { 1 });
    rows(call, matches.map(|found| group_array(&pattern, string, found?)))
}

fn regexp_count(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let string = arguments[0].as_text()?;
    let start = start(string, arguments.get(2))?;
    count(
        pattern(arguments, 3)?
            .matches(call, string, start)
            .try_fold(0, |count, found| found.map(|_| count + 1))?,
    )
}

fn regexp_substr(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let string = arguments[0].as_text()?;
    let (start, nth) = (start(string, arguments.get(2))?, number(arguments.get(3), "n", 1)?);
    let (wanted, pattern) = (number(arguments.get(5), "subexpr", 0)?, pattern(arguments, 4)?);
    let found = pattern
        .matches(call, string, start)
        .take(nth)
        .enumerate()
        .try_fold(None, |_, (index, found)| found.map(|found| (index + 1 == nth).then_some(found)))?;
    group(&pattern, string, found, if wanted == 1 && !pattern.has_groups() { 0 } else { wanted })
}

fn regexp_replace(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (string, template) = (arguments[0].as_text()?, arguments[2].as_text()?);
    let (position, nth, flags) = match &arguments[3..] {
        [flags @ Value::Text(_)] => (None, None, Some(flags)),
        rest => (rest.first(), rest.get(1), rest.get(2)),
    };
    let (start, (pattern, global)) = (start(string, position)?, with_flags(arguments, flags)?);
    // 0 stands for all matches.
    let nth = if nth.is_some() { number(nth, "n", 0)? } else { usize::from(!global) };
    let (mut out, mut copied) = (String::new(), 0);
    for (number, found) in (1..).zip(pattern.matches(call, string, start)) {
        let found = found?;
        if number >= nth {
            push(&mut out, &string[copied..found.start])?;
            copied = found.end;
            expand(template, &pattern, string, &found, &mut out)?;
        }
        if number == nth {
            break;
        }
    }
    text(out + &string[copied..])
}

/// Appends a replacement, in which `\1` to `\9` are groups and `\&` is the match.
fn expand(
    mut template: &str,
    pattern: &Pattern,
    string: &str,
    found: &Range<usize>,
    out: &mut String,
) -> Result<()> {
    let mut groups = Vec::new();
    while let Some((literal, rest)) = template.split_once('\\') {
        push(out, literal)?;
        let (inserted, length) = match rest.bytes().next() {
            Some(digit @ b'1'..=b'9') => {
                if groups.is_empty() {
                    groups = pattern.groups(string, found.clone())?;
                }
                (
                    groups
                        .get(usize::from(digit - b'1'))
                        .cloned()
                        .flatten()
                        .map_or("", |range| &string[range]),
                    1,
                )
            }
            Some(b'&') => (&string[found.clone()], 1),
            next => ("\\", usize::from(next == Some(b'\\'))),
        };
        push(out, inserted)?;
        template = &rest[length..];
    }
    push(out, template)
}

fn split(call: Call<'_>, arguments: &[Value]) -> Result<Vec<Value>> {
    let (string, pattern) = (arguments[0].as_text()?, pattern(arguments, 2)?);
    let mut start = 0;
    // An empty match at either end, or right after another match, separates nothing.
    let parts = pattern.matches(call, string, 0).filter_map(|found| match found {
        Ok(found) if found.start == string.len() || found.end == start => None,
        Ok(found) => Some(text(&string[std::mem::replace(&mut start, found.end)..found.start])),
        Err(error) => Some(Err(error)),
    });
    let mut parts = collect(parts)?;
    parts.push(text(&string[start..])?);
    Ok(parts)
}

fn split_to_table(call: Call<'_>, arguments: &[Value]) -> Result<Rows> {
    rows(call, split(call, arguments)?.into_iter().map(Ok))
}
