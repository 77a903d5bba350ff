//! Parses texts within the memory of a session. The parser cannot be stopped, so its memory is reserved beforehand.

use std::ops::Range;

use pg_query::protobuf::{ScanToken, Token};
use sql_bind::{LongLists, Parsed};
use sql_types::{Budget, Reservation, Result};

use crate::reserve;

/// The most memory that parsing, binding and planning take for a token, and for a byte of the text.
const TOKEN_BYTES: usize = 1536;
const COPIES_OF_TEXT: usize = 8;
/// The same for a token in the pieces of [`LongLists`], whose parse trees are not kept.
const LIST_TOKEN_BYTES: usize = 192;
/// The memory that checking the syntax takes for a token.
const CHECKED_TOKEN_BYTES: usize = 256;
/// The memory that the scanner takes for a token.
const SCANNED_TOKEN_BYTES: usize = 64;
/// Up to this number of tokens, a rough count will do.
const FEW_TOKENS: usize = 1000;

/// Parses any number of statements. The reservation covers binding and planning them too.
pub(crate) fn parse(text: &str, budget: &Budget) -> Result<(Vec<Parsed>, Reservation)> {
    let (count, tokens) = scan(text, budget)?;
    let lists = tokens.and_then(LongLists::find);
    let bytes = match &lists {
        // One piece at a time has a parse tree.
        Some(lists) => {
            (count - lists.tokens() + lists.most_tokens()) * TOKEN_BYTES + lists.tokens() * LIST_TOKEN_BYTES
        }
        None => count * TOKEN_BYTES,
    };
    let memory = reserve(budget, bytes + text.len() * COPIES_OF_TEXT)?;
    Ok((lists.map_or_else(|| sql_bind::parse(text), |lists| lists.parse(text))?, memory))
}

/// Returns where the statements of a text are, if it has several. As in PostgreSQL, a syntax error in one fails all.
pub(crate) fn split_script(text: &str, budget: &Budget) -> Result<Option<Vec<Range<usize>>>> {
    if !text.trim_ascii_end().trim_end_matches(';').contains(';') {
        return Ok(None);
    }
    let (count, tokens) = scan(text, budget)?;
    // The semicolons may all be in strings and comments. A long statement need not pay for the check then.
    if tokens.is_some_and(|tokens| !continues_after_semicolon(&tokens)) {
        return Ok(None);
    }
    let _memory = reserve(budget, count * CHECKED_TOKEN_BYTES + text.len() * COPIES_OF_TEXT)?;
    Ok(Some(sql_bind::split(text)?).filter(|statements| statements.len() > 1))
}

fn continues_after_semicolon(tokens: &[ScanToken]) -> bool {
    let mut rest = tokens.iter().map(ScanToken::token).skip_while(|token| *token != Token::Ascii59);
    rest.any(|token| !matches!(token, Token::Ascii59 | Token::SqlComment | Token::CComment))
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
