//! From text to parse trees, with PostgreSQL's own grammar.

use std::ops::Range;

use pg_query::ParserOptions;
use pg_query::protobuf::Node;
use sql_types::{Error, Result, SqlState, error};

use crate::Pieces;

/// One statement of a text.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The parse tree.
    pub node: Node,
    /// Where the statement is in the text, in bytes.
    pub span: Range<usize>,
    /// The pieces of long lists that the tree lacks. Only [`LongLists::parse`](crate::LongLists::parse) leaves any out.
    pub pieces: Pieces,
}

/// A statement to bind.
#[derive(Clone, Copy)]
pub struct Syntax<'a> {
    /// The parse tree.
    pub node: &'a Node,
    /// The pieces of long lists that the tree lacks.
    pub pieces: Option<&'a Pieces>,
}

impl<'a> From<&'a Node> for Syntax<'a> {
    fn from(node: &'a Node) -> Self {
        Self { node, pieces: None }
    }
}

/// Parses any number of statements.
pub fn parse(text: &str) -> Result<Vec<Parsed>> {
    // The C library watches its own stack, and the decoder of its output stops at 100 nested messages.
    let tree = pg_query::parse(text, ParserOptions::DEFAULT).map_err(|error| failure(error, text))?;
    let statements = tree.protobuf.stmts.into_iter().filter_map(|statement| {
        let start = usize::try_from(statement.stmt_location).unwrap_or(0);
        let length = usize::try_from(statement.stmt_len).ok().filter(|length| *length > 0);
        Some(Parsed {
            node: *statement.stmt?,
            span: start..length.map_or(text.len(), |length| start + length),
            pieces: Pieces::default(),
        })
    });
    Ok(statements.collect())
}

/// Checks the syntax of a text, and returns where its statements are. That takes far less memory than [`parse`].
pub fn split(text: &str) -> Result<Vec<Range<usize>>> {
    let statements = pg_query::split_with_parser(text).map_err(|error| failure(error, text))?;
    let span = |statement: &str| {
        let start = statement.as_ptr().addr() - text.as_ptr().addr();
        start..start + statement.len()
    };
    Ok(statements.into_iter().map(span).collect())
}

fn failure(error: pg_query::Error, text: &str) -> Error {
    match error {
        pg_query::Error::Parse(message) | pg_query::Error::Split(message) => rejection(message, text),
        pg_query::Error::Decode(_) => too_deep(),
        pg_query::Error::Conversion(_) => {
            error!(CHARACTER_NOT_IN_REPERTOIRE, "invalid byte sequence for encoding \"UTF8\": 0x00")
        }
        other => Error::internal(other),
    }
}

/// Splits a text into tokens, which include its comments.
pub fn tokens(text: &str) -> pg_query::Result<Vec<pg_query::protobuf::ScanToken>> {
    // The library makes a slice of a null pointer if there are no tokens.
    if text.trim_start().is_empty() { Ok(Vec::new()) } else { pg_query::scan_tokens(text) }
}

pub(crate) fn too_deep() -> Error {
    error!(STATEMENT_TOO_COMPLEX, "the statement is nested too deeply")
        .with_hint("Each operator in a chain such as a + b + c is one level, except for AND and OR.")
}

/// The parser only reports messages. These are the beginnings of those that are not syntax errors.
const STATES: &[(&str, SqlState)] = &[
    ("invalid byte sequence", SqlState::CHARACTER_NOT_IN_REPERTOIRE),
    ("invalid Unicode escape value", SqlState::SYNTAX_ERROR),
    ("invalid Unicode escape character", SqlState::SYNTAX_ERROR),
    ("precision for type float", SqlState::INVALID_PARAMETER_VALUE),
    ("column number must be", SqlState::INVALID_PARAMETER_VALUE),
    ("unrecognized partitioning strategy", SqlState::INVALID_PARAMETER_VALUE),
    ("frame start", SqlState::WINDOWING_ERROR),
    ("frame end", SqlState::WINDOWING_ERROR),
    ("role name \"", SqlState::RESERVED_NAME),
    ("CHECK constraints cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("UNIQUE constraints cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("PRIMARY KEY constraints cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("FOREIGN KEY constraints cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("NOT NULL constraints cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("CREATE SCHEMA IF NOT EXISTS cannot", SqlState::FEATURE_NOT_SUPPORTED),
    ("a column list with", SqlState::FEATURE_NOT_SUPPORTED),
    ("current database cannot be changed", SqlState::FEATURE_NOT_SUPPORTED),
    ("out of memory", SqlState::OUT_OF_MEMORY),
];

fn rejection(message: String, text: &str) -> Error {
    if ["stack depth limit", "parse tree is nested", "memory exhausted"]
        .iter()
        .any(|it| message.starts_with(it))
    {
        return too_deep();
    }
    let state = match STATES.iter().find(|(start, _)| message.starts_with(start)) {
        Some((_, state)) => *state,
        None if message.ends_with("not yet implemented") || message.ends_with("is not implemented") => {
            SqlState::FEATURE_NOT_SUPPORTED
        }
        None if message == "invalid Unicode escape" && !text.contains("&'") && !text.contains("&\"") => {
            SqlState::INVALID_ESCAPE_SEQUENCE
        }
        None => SqlState::SYNTAX_ERROR,
    };
    let location = position(&message, text).and_then(|position| i32::try_from(position).ok());
    Error::new(state, message).at(location.unwrap_or(-1))
}

/// Finds the token that a message quotes, because the library drops the position.
fn position(message: &str, text: &str) -> Option<usize> {
    /// Each step of the search parses a part of the text again, so longer texts get no position. In bytes.
    const MAX_SEARCHED: usize = 64 << 10;

    if message.ends_with(" at end of input") {
        return Some(text.len());
    }
    let token = message.split_once(" at or near \"")?.1.strip_suffix('"')?;
    if text.len() > MAX_SEARCHED {
        return None;
    }
    let Ok(tokens) = tokens(text) else { return text.rfind(token) };
    let spans =
        tokens.iter().filter_map(|it| Some(usize::try_from(it.start).ok()?..usize::try_from(it.end).ok()?));
    let candidates: Vec<_> = spans.filter(|span| text.get(span.clone()) == Some(token)).collect();
    // The parser stops at the first token that cannot continue a statement, whatever follows it.
    let before_error = |span: &Range<usize>| {
        let result = pg_query::split_with_parser(text.get(..span.end).unwrap_or(text));
        !matches!(result, Err(pg_query::Error::Split(other)) if other == message)
    };
    let (last, others) = candidates.split_last()?;
    Some(others.get(others.partition_point(before_error)).unwrap_or(last).start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_have_their_spans() {
        let text = "select 1; ; select 2";
        let texts: Vec<_> = parse(text).unwrap().into_iter().map(|it| text[it.span].trim()).collect();
        assert_eq!(texts, ["select 1", "select 2"]);
        assert!(split(text).unwrap().into_iter().map(|span| text[span].trim()).eq(texts));
    }

    #[test]
    fn a_syntax_error_points_at_its_token() {
        for (text, position) in [("select a, b, , c, d", 13), ("select (", 8), ("select 'a", 7)] {
            let error = parse(text).unwrap_err();
            assert_eq!((error.state, error.position), (SqlState::SYNTAX_ERROR, Some(position)), "{text}");
        }
    }

    #[test]
    fn deep_nesting_is_refused_without_overflowing_the_stack() {
        let shapes = [
            ("", "+1"),
            ("", "::int"),
            ("", " is null"),
            ("", " union select 1"),
            ("not ", ""),
            ("(select ", ")"),
            ("array[", "]"),
            ("abs(", ")"),
        ];
        for (before, after) in shapes {
            for count in [120, 3_000, 100_000] {
                let text = format!("select {}1{}", before.repeat(count), after.repeat(count));
                assert_eq!(
                    parse(&text).unwrap_err().state,
                    SqlState::STATEMENT_TOO_COMPLEX,
                    "{before}{after}"
                );
            }
        }
    }
}
