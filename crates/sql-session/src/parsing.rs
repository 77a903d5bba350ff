//! Parses texts within the memory of a session. The parser cannot be stopped, so its memory is reserved beforehand.

use std::ops::Range;

use pg_query::protobuf::ScanToken;
use sql_bind::{LaterRows, Parsed};
use sql_types::{Budget, Reservation, Result};

use crate::reserve;

/// The most memory that parsing, binding and planning take for a token, and for a byte of the text.
const TOKEN_BYTES: usize = 1536;
const COPIES_OF_TEXT: usize = 8;
/// The same for a token of [`LaterRows`], whose parse trees are not kept.
const ROW_TOKEN_BYTES: usize = 192;
/// The memory that checking the syntax takes for a token.
const CHECKED_TOKEN_BYTES: usize = 256;
/// The memory that the scanner takes for a token.
const SCANNED_TOKEN_BYTES: usize = 64;
/// Up to this number of tokens, a rough count will do.
const FEW_TOKENS: usize = 1000;

/// Parses any number of statements. The reservation covers binding and planning them too.
pub(crate) fn parse(text: &str, budget: &Budget) -> Result<(Vec<Parsed>, Reservation)> {
    let (count, tokens) = scan(text, budget)?;
    let rows = tokens.and_then(LaterRows::find);
    let bytes = match &rows {
        Some(rows) => (count - rows.tokens + rows.piece_tokens) * TOKEN_BYTES + rows.tokens * ROW_TOKEN_BYTES,
        None => count * TOKEN_BYTES,
    };
    let memory = reserve(budget, bytes + text.len() * COPIES_OF_TEXT)?;
    Ok((rows.map_or_else(|| sql_bind::parse(text), |rows| rows.parse(text))?, memory))
}

/// Returns where the statements of a text are, if it has several. As in PostgreSQL, a syntax error in one fails all.
pub(crate) fn split_script(text: &str, budget: &Budget) -> Result<Option<Vec<Range<usize>>>> {
    if !text.trim_ascii_end().trim_end_matches(';').contains(';') {
        return Ok(None);
    }
    let count = scan(text, budget)?.0;
    let _memory = reserve(budget, count * CHECKED_TOKEN_BYTES + text.len() * COPIES_OF_TEXT)?;
    Ok(Some(sql_bind::split(text)?).filter(|statements| statements.len() > 1))
}

/// Returns at least the number of tokens in a text, and the tokens themselves if they are many.
fn scan(text: &str, budget: &Budget) -> Result<(usize, Option<Vec<ScanToken>>)> {
    let is_in_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii();
    let mut previous = b' ';
    let starts_token = |byte: &u8| {
        let continues = is_in_word(std::mem::replace(&mut previous, *byte)) && is_in_word(*byte);
        !continues && !byte.is_ascii_whitespace()
    };
    let at_most = text.bytes().filter(starts_token).count();
    if at_most <= FEW_TOKENS {
        return Ok((at_most, None));
    }
    // The words may be in a string, which only the scanner knows.
    let _memory = reserve(budget, at_most * SCANNED_TOKEN_BYTES + text.len() * COPIES_OF_TEXT)?;
    let tokens = sql_bind::tokens(text).ok();
    Ok((tokens.as_ref().map_or(at_most, Vec::len), tokens))
}
