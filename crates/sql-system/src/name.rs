//! Reads the names of objects from values, as in `'public."My table"'::regclass`.

use sql_catalog::Name;
use sql_types::{Error, Result, bail, error};

/// The length of the longest name, in bytes.
pub(crate) const MAX_BYTES: usize = 63;

/// Returns as much of a name as fits into `bytes`.
pub(crate) fn clip(name: &str, bytes: usize) -> &str {
    &name[..name.floor_char_boundary(bytes)]
}

/// Returns a name as error messages have it.
pub(crate) fn display(name: &Name) -> String {
    name.schema.as_ref().map_or_else(|| name.name.clone(), |schema| format!("{schema}.{}", name.name))
}

/// Reads a name that may have a schema.
pub(crate) fn qualified(text: &str) -> Result<Name> {
    let mut parts = Vec::new();
    let mut rest = text;
    loop {
        parts.push(identifier(&mut rest).ok_or_else(invalid)?);
        match rest.strip_prefix('.') {
            Some(_) if parts.len() == 3 => {
                bail!(SYNTAX_ERROR, "improper qualified name (too many dotted names): {text}")
            }
            Some(after) => rest = after,
            None if rest.is_empty() => break,
            None => return Err(invalid()),
        }
    }
    match (parts.pop(), parts.pop(), parts.pop()) {
        (Some(name), schema, None) => Ok(Name { schema, name }),
        _ => Err(Error::unsupported(format!("the name of a database in \"{text}\""))),
    }
}

/// Reads a name without a schema.
pub(crate) fn simple(mut text: &str) -> Result<String> {
    identifier(&mut text).filter(|_| text.is_empty()).ok_or_else(invalid)
}

fn invalid() -> Error {
    error!(INVALID_NAME, "invalid name syntax")
}

/// Takes an identifier, and the spaces around it, from the front of a text.
fn identifier(text: &mut &str) -> Option<String> {
    let mut rest = text.trim_ascii_start();
    let mut name = String::new();
    if rest.starts_with('"') {
        // A doubled quote looks like two quoted parts in a row.
        while let Some(quoted) = rest.strip_prefix('"') {
            let (part, after) = quoted.split_once('"')?;
            name.push_str(part);
            name.extend(after.starts_with('"').then_some('"'));
            rest = after;
        }
    } else {
        let end = rest.find(|c: char| c == '.' || c.is_ascii_whitespace()).unwrap_or(rest.len());
        if end == 0 {
            return None;
        }
        name = rest[..end].to_ascii_lowercase();
        rest = &rest[end..];
    }
    *text = rest.trim_ascii_start();
    Some(clip(&name, MAX_BYTES).to_owned())
}

/// The name of a type, with the numbers in its parentheses.
pub(crate) struct TypeName {
    pub(crate) name: Name,
    pub(crate) arguments: Vec<i32>,
    pub(crate) is_array: bool,
}

/// Reads the name of a type, in any spelling of SQL.
pub(crate) fn of_type(text: &str) -> Result<TypeName> {
    let malformed = || error!(SYNTAX_ERROR, "invalid type name \"{text}\"");
    // Brackets before the last quote are part of the name.
    let (quoted, rest) = text.split_at(text.rfind('"').map_or(0, |quote| quote + 1));
    let (rest, mut is_array) = match rest.split_once('[') {
        Some((before, bounds)) if are_bounds(bounds) => (before, true),
        Some(_) => return Err(malformed()),
        None => (rest, false),
    };
    let (rest, mut arguments) = match rest.split_once('(') {
        Some((before, after)) => {
            let (numbers, after) = after.split_once(')').ok_or_else(malformed)?;
            let numbers = numbers.split(',').map(|number| number.trim().parse().map_err(|_| malformed()));
            (format!("{before} {after}"), numbers.collect::<Result<Vec<i32>>>()?)
        }
        None => (rest.to_owned(), Vec::new()),
    };
    let rest = rest.to_ascii_lowercase();
    let mut words: Vec<_> = rest.split_ascii_whitespace().collect();
    if words.last() == Some(&"array") {
        words.pop();
        is_array = true;
    }
    let spelled = format!("{quoted}{}", words.join(" "));
    let name = match standard_type(&spelled, &mut arguments) {
        Some(name) => Name { schema: Some("pg_catalog".to_owned()), name: name.to_owned() },
        None => qualified(&spelled).map_err(|_| malformed())?,
    };
    Ok(TypeName { name, arguments, is_array })
}

/// Returns whether a text can follow the first `[` of an array type.
fn are_bounds(text: &str) -> bool {
    text.trim_end().ends_with(']') && text.chars().all(|c| c.is_ascii_digit() || "[] ".contains(c))
}

/// Returns the `typname` for a spelling that is made of keywords, and adjusts the arguments to it.
fn standard_type(spelled: &str, arguments: &mut Vec<i32>) -> Option<&'static str> {
    Some(match spelled {
        "boolean" => "bool",
        "smallint" => "int2",
        "int" | "integer" => "int4",
        "bigint" => "int8",
        "real" => "float4",
        "double precision" => "float8",
        "float" if arguments.pop().is_some_and(|bits| bits <= 24) => "float4",
        "float" => "float8",
        "dec" | "decimal" => "numeric",
        "char" | "character" | "nchar" | "national char" | "national character" => {
            if arguments.is_empty() {
                arguments.push(1);
            }
            "bpchar"
        }
        "char varying" | "character varying" | "national character varying" => "varchar",
        "bit varying" => "varbit",
        "time without time zone" => "time",
        "time with time zone" => "timetz",
        "timestamp without time zone" => "timestamp",
        "timestamp with time zone" => "timestamptz",
        _ if spelled.split(' ').next() == Some("interval")
            && spelled.split(' ').skip(1).all(is_interval_word) =>
        {
            arguments.clear();
            "interval"
        }
        _ => return None,
    })
}

fn is_interval_word(word: &str) -> bool {
    matches!(word, "year" | "month" | "day" | "hour" | "minute" | "second" | "to")
}
