//! Parses the rows of a long `INSERT … VALUES` piece by piece.
//!
//! A parse tree takes over ten times the memory of the bound rows. So the tree gets only the first row, and the others
//! stay in it as pieces of text, which are parsed one at a time while they are bound.

use std::ops::Range;

use pg_query::NodeEnum;
use pg_query::protobuf::{self, AConst, Node, ScanToken, Token, a_const};
use sql_types::{Error, Result};

use crate::parse::{Parsed, parse};

/// A piece ends with the row that brings it to this many tokens.
const PIECE_TOKENS: usize = 2000;
/// What makes a statement of a piece.
const VALUES: &str = "VALUES ";

/// The rows of an `INSERT … VALUES` after the first.
pub struct LaterRows {
    /// Where they are in the text, with the comma before them, in bytes.
    span: Range<usize>,
    pieces: Vec<Range<usize>>,
    /// How many tokens they have.
    pub tokens: usize,
    /// How many of these the largest piece has.
    pub piece_tokens: usize,
}

impl LaterRows {
    /// Finds them among the tokens of a text, if that begins with such an `INSERT` and they have no subquery.
    #[must_use]
    pub fn find(mut tokens: Vec<ScanToken>) -> Option<Self> {
        use Token::{Ascii44, Ascii59, CComment, Insert, On, Returning, SqlComment, Values, With};
        tokens.retain(|token| !matches!(token.token(), SqlComment | CComment));
        let kind = |at: usize| tokens.get(at).map(ScanToken::token);
        let values =
            tokens.iter().position(|token| begins_query(token) || matches!(token.token(), With | Ascii59))?;
        if (kind(0), kind(values)) != (Some(Insert), Some(Values)) {
            return None;
        }
        let first_end = end_of_row(&tokens, values + 1)?;
        let (mut pieces, mut start, mut end) = (Vec::new(), first_end + 1, first_end);
        while kind(end) == Some(Ascii44) {
            end = end_of_row(&tokens, end + 1)?;
            if end - start >= PIECE_TOKENS || kind(end) != Some(Ascii44) {
                pieces.push(start..end);
                start = end + 1;
            }
        }
        // Anything else makes the rows part of a larger query.
        if !matches!(kind(end), None | Some(Ascii59 | On | Returning)) {
            return None;
        }
        let bytes = |part: Range<usize>| tokens[part.start].start as usize..tokens[part.end - 1].end as usize;
        Some(Self {
            piece_tokens: pieces.iter().map(Range::len).max()?,
            tokens: end - first_end,
            span: bytes(first_end..end),
            pieces: pieces.into_iter().map(bytes).collect(),
        })
    }

    /// Like [`parse`], for the text in which they were found. Only the binder finds syntax errors within them.
    pub fn parse(&self, text: &str) -> Result<Vec<Parsed>> {
        // The spaces keep the locations of what follows.
        let blank = " ".repeat(self.span.len());
        let mut statements = parse(&[&text[..self.span.start], &blank, &text[self.span.end..]].concat())?;
        let query = match statements.first_mut().and_then(|first| first.node.node.as_mut()) {
            Some(NodeEnum::InsertStmt(insert)) => {
                insert.select_stmt.as_mut().and_then(|query| query.node.as_mut())
            }
            _ => None,
        };
        let Some(NodeEnum::SelectStmt(query)) = query else {
            return Err(Error::internal("a long INSERT has lost its rows"));
        };
        query.values_lists.extend(self.pieces.iter().map(|piece| {
            let val =
                Some(a_const::Val::Sval(protobuf::String { sval: [VALUES, &text[piece.clone()]].concat() }));
            Node { node: Some(NodeEnum::AConst(AConst { val, isnull: false, location: piece.start as i32 })) }
        }));
        Ok(statements)
    }
}

fn begins_query(token: &ScanToken) -> bool {
    matches!(token.token(), Token::Select | Token::Values | Token::Table)
}

/// Returns the position after the row in parentheses that begins at `start`, unless there is none or it has a subquery.
fn end_of_row(tokens: &[ScanToken], start: usize) -> Option<usize> {
    let mut depth = 0_usize;
    for (position, token) in tokens.iter().enumerate().skip(start) {
        match token.token() {
            Token::Ascii40 => depth += 1,
            Token::Ascii41 if depth == 1 => return Some(position + 1),
            _ if depth == 0 || begins_query(token) => return None,
            Token::Ascii41 => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Calls `bind` for an item of a `VALUES` list if that is a row, or for each of its rows if it is a piece.
pub(crate) fn each_row(item: &Node, mut bind: impl FnMut(&Node) -> Result<()>) -> Result<()> {
    let Some(NodeEnum::AConst(AConst { val: Some(a_const::Val::Sval(piece)), location, .. })) = &item.node
    else {
        return bind(item);
    };
    let result =
        parse(&piece.sval).and_then(|mut statements| match statements.pop().and_then(|it| it.node.node) {
            Some(NodeEnum::SelectStmt(query)) => query.values_lists.iter().try_for_each(bind),
            _ => Err(Error::internal("a piece of a long INSERT has no rows")),
        });
    result.map_err(|error| error.moved(VALUES.len(), *location as usize))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plain_rows_of_an_insert_are_put_off() {
        let find =
            |text: &'static str| LaterRows::find(crate::tokens(text).unwrap()).map(|rows| &text[rows.span]);
        let text = "/* a */ INSERT INTO t (a) VALUES (1), -- b\n (f((2))), (')') ON CONFLICT DO NOTHING";
        assert_eq!(find(text), Some(", -- b\n (f((2))), (')')"));
        for text in [
            "INSERT INTO t VALUES (1)",
            "INSERT INTO t VALUES (1), (2",
            "INSERT INTO t VALUES (1), (2),",
            "INSERT INTO t VALUES (1), 2",
            "INSERT INTO t VALUES (1), ((SELECT 2))",
            "INSERT INTO t VALUES (1), (2) LIMIT 1",
            "INSERT INTO t (VALUES (1), (2))",
            "INSERT INTO t SELECT 1 UNION VALUES (1), (2)",
            "INSERT INTO t DEFAULT VALUES; VALUES (1), (2)",
            "VALUES (1), (2)",
        ] {
            assert_eq!(find(text), None, "{text}");
        }
    }
}
