//! `LIKE` and `ILIKE`, and the rewriting of patterns for `ESCAPE` and `SIMILAR TO`.

use sql_types::{Result, Value, bail, error};

use crate::library::bytea::bytes;
use crate::library::results::text;
use crate::library::slots::{BOOL, BPCHAR, BYTEA, NAME, TEXT};
use crate::{Call, Function};

pub(in crate::library) const FUNCTIONS: &[Function] = &[
    Function::scalar("~~", &[TEXT, TEXT], BOOL, like::<true, false>),
    Function::scalar("~~", &[NAME, TEXT], BOOL, like::<true, false>),
    Function::scalar("~~", &[BPCHAR, TEXT], BOOL, like::<true, false>),
    Function::scalar("~~", &[BYTEA, BYTEA], BOOL, like::<true, false>),
    Function::scalar("!~~", &[TEXT, TEXT], BOOL, like::<false, false>),
    Function::scalar("!~~", &[NAME, TEXT], BOOL, like::<false, false>),
    Function::scalar("!~~", &[BPCHAR, TEXT], BOOL, like::<false, false>),
    Function::scalar("!~~", &[BYTEA, BYTEA], BOOL, like::<false, false>),
    Function::scalar("~~*", &[TEXT, TEXT], BOOL, like::<true, true>),
    Function::scalar("~~*", &[NAME, TEXT], BOOL, like::<true, true>),
    Function::scalar("~~*", &[BPCHAR, TEXT], BOOL, like::<true, true>),
    Function::scalar("!~~*", &[TEXT, TEXT], BOOL, like::<false, true>),
    Function::scalar("!~~*", &[NAME, TEXT], BOOL, like::<false, true>),
    Function::scalar("!~~*", &[BPCHAR, TEXT], BOOL, like::<false, true>),
    Function::scalar("like_escape", &[TEXT, TEXT], TEXT, like_escape),
    Function::scalar("similar_to_escape", &[TEXT], TEXT, similar_to_escape),
    Function::scalar("similar_to_escape", &[TEXT, TEXT], TEXT, similar_to_escape),
];

/// A match can take the product of both lengths, so it looks for an interrupt after this many steps.
const STEPS_PER_CHECK: usize = 1 << 16;

fn like<const MATCHES: bool, const IGNORE_CASE: bool>(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let is_text = !matches!(arguments[0], Value::Bytea(_));
    Ok(Value::Bool(
        is_like(call, bytes(&arguments[0])?, bytes(&arguments[1])?, is_text, IGNORE_CASE)? == MATCHES,
    ))
}

fn is_like(
    call: Call<'_>,
    mut string: &[u8],
    mut pattern: &[u8],
    is_text: bool,
    ignore_case: bool,
) -> Result<bool> {
    let width = |first: u8| if is_text { first.leading_ones().max(1) as usize } else { 1 };
    let same = |left: u8, right: u8| left == right || (ignore_case && left.eq_ignore_ascii_case(&right));
    // Only the latest `%` ever has to take more. This is what follows it in the string and in the pattern.
    let (mut retry, mut steps) = (None, 0);
    loop {
        steps = (steps + 1) % STEPS_PER_CHECK;
        if steps == 0 {
            call.environment.check_interrupt()?;
        }
        (string, pattern) = match (string, pattern) {
            ([], _) => return Ok(pattern.iter().all(|byte| *byte == b'%')),
            (_, [b'%']) => return Ok(true),
            (_, [b'%', rest @ ..]) => *retry.insert((string, rest)),
            ([first, ..], [b'_', rest @ ..]) => (&string[width(*first)..], rest),
            (_, [b'\\']) => bail!(INVALID_ESCAPE_SEQUENCE, "LIKE pattern must not end with escape character"),
            ([first, tail @ ..], [b'\\', wanted, rest @ ..]) if same(*first, *wanted) => (tail, rest),
            ([first, tail @ ..], [wanted, rest @ ..]) if *wanted != b'\\' && same(*first, *wanted) => {
                (tail, rest)
            }
            _ => match retry {
                Some((string @ [first, ..], rest)) => *retry.insert((&string[width(*first)..], rest)),
                _ => return Ok(false),
            },
        };
    }
}

fn escape_character(escape: &str) -> Result<Option<char>> {
    if escape.chars().nth(1).is_some() {
        return Err(error!(INVALID_ESCAPE_SEQUENCE, "invalid escape string")
            .with_hint("Escape string must be empty or one character."));
    }
    Ok(escape.chars().next())
}

/// Rewrites a pattern so that its escape character is the backslash.
fn like_escape(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let (escape, mut out, mut escaped) = (escape_character(arguments[1].as_text()?)?, String::new(), false);
    for c in arguments[0].as_text()?.chars() {
        let escapes = !escaped && Some(c) == escape;
        match c {
            _ if escapes => out.push('\\'),
            '\\' if !escaped => out.push_str("\\\\"),
            _ => out.push(c),
        }
        escaped = escapes;
    }
    text(out)
}

/// Rewrites a pattern of `SIMILAR TO` as a regular expression.
fn similar_to_escape(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let escape = escape_character(arguments.get(1).map_or(Ok("\\"), Value::as_text)?)?;
    let (mut out, mut chars) = ("^(?:".to_owned(), arguments[0].as_text()?.chars());
    // How many brackets are open, and where the contents of the outermost begin.
    let (mut brackets, mut class_start, mut quotes) = (0, 0, 0);
    while let Some(c) = chars.next() {
        match c {
            _ if Some(c) == escape => match chars.next() {
                Some('"') if brackets == 0 => {
                    let Some(separator) = ["){1,1}?(", "){1,1}(?:"].get(quotes) else {
                        bail!(
                            INVALID_USE_OF_ESCAPE_CHARACTER,
                            "SQL regular expression may not contain more than two escape-double-quote separators"
                        );
                    };
                    out.push_str(separator);
                    quotes += 1;
                }
                Some(c) => out.extend(['\\', c]),
                None => {}
            },
            '\\' => out.push_str("\\\\"),
            '[' => {
                out.push(c);
                if brackets == 0 {
                    class_start = out.len();
                }
                brackets += 1;
            }
            _ if brackets > 0 => {
                brackets -= usize::from(c == ']' && !matches!(&out[class_start..], "" | "^"));
                out.push(c);
            }
            '%' => out.push_str(".*"),
            '_' => out.push('.'),
            '(' => out.push_str("(?:"),
            '.' | '^' | '$' => out.extend(['\\', c]),
            _ => out.push(c),
        }
    }
    text(out + ")$")
}
