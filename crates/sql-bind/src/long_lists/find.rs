//! Finds the pieces of long lists among the tokens of a statement.

use std::ops::Range;

use pg_query::protobuf::{ScanToken, Token};
use sql_types::Result;

use super::{ListKind, PLACEHOLDER, Piece, Pieces};
use crate::parse::{Parsed, parse};

/// A piece ends with the item that brings it to this many tokens.
const PIECE_TOKENS: usize = 500;
/// A statement whose brackets nest deeper than this is left whole to the parser.
const MAX_BRACKETS: usize = 1000;

/// Where the pieces of the long lists of a statement are.
#[derive(Default)]
pub struct LongLists {
    /// What each piece contains, and where it is in the text, in bytes.
    spans: Vec<(ListKind, Range<usize>)>,
    tokens: usize,
    most_tokens: usize,
}

/// The statement, or a pair of brackets in it, as far as it has been read.
#[derive(Default)]
struct Bracket {
    list: Option<List>,
    /// Whether the present item has a subquery or a piece, and so has to stay in the tree.
    must_stay: bool,
    /// Whether anything within the brackets has to stay in the tree.
    any_must_stay: bool,
}

struct List {
    kind: ListKind,
    /// The first token of the items that can become the next piece. It is `None` during the first item, which stays in
    /// the tree, as does the last. So a list of several rows never looks like a single row.
    run_start: Option<usize>,
}

impl Bracket {
    fn begin_list(&mut self, kind: ListKind) {
        self.list = Some(List { kind, run_start: None });
    }

    fn keep_item(&mut self) {
        (self.must_stay, self.any_must_stay) = (true, true);
    }

    /// Ends an item at a comma. Returns the tokens of a piece if the item completes one.
    fn end_item(&mut self, comma: usize) -> Option<(ListKind, Range<usize>)> {
        let must_stay = std::mem::take(&mut self.must_stay);
        let list = self.list.as_mut()?;
        let run = list.run_start.filter(|_| !must_stay).map(|start| start..comma);
        if run.as_ref().is_some_and(|run| run.len() < PIECE_TOKENS) {
            return None;
        }
        list.run_start = Some(comma + 1);
        self.any_must_stay |= run.is_some();
        Some((list.kind, run?))
    }
}

impl LongLists {
    /// Finds the pieces among the tokens of a text, if it begins with a query or a write that has any.
    ///
    /// Other statements have none, because they keep their trees or hand parts of them to other code.
    #[must_use]
    pub fn find(mut tokens: Vec<ScanToken>) -> Option<Self> {
        use Token::{
            Array, As, Ascii40, Ascii41, Ascii44, Ascii46, Ascii59, Ascii91, Ascii93, CComment, DeleteP, For,
            InP, Insert, Into, Order, Select, SqlComment, Table, Update, Values, With,
        };
        tokens.retain(|token| !matches!(token.token(), SqlComment | CComment));
        if !matches!(tokens.first()?.token(), Select | Values | With | Insert | Update | DeleteP | Ascii40) {
            return None;
        }
        let (mut found, mut current, mut outer) = (Self::default(), Bracket::default(), Vec::new());
        let mut previous = None;
        for (position, token) in tokens.iter().enumerate() {
            // After a dot or `AS`, a keyword is a name.
            let is_name = matches!(previous, Some(Ascii46 | As)) && token.keyword_kind != 0;
            let kind = if is_name { Token::Ident } else { token.token() };
            if !matches!(kind, Ascii40 | Ascii44) {
                current.list.take_if(|list| list.kind == ListKind::Rows);
            }
            match kind {
                Ascii40 | Ascii91 if outer.len() == MAX_BRACKETS => return None,
                Ascii40 | Ascii91 => {
                    outer.push(std::mem::take(&mut current));
                    if matches!((previous, kind), (Some(InP), Ascii40) | (Some(Array), Ascii91)) {
                        current.begin_list(ListKind::Expressions);
                    }
                    // The rows of an array of several dimensions are no expressions.
                    if matches!((previous, kind), (Some(Ascii44 | Ascii91), Ascii91)) {
                        current.keep_item();
                    }
                }
                Ascii41 | Ascii93 => {
                    if std::mem::replace(&mut current, outer.pop()?).any_must_stay {
                        current.keep_item();
                    }
                }
                Ascii44 => {
                    if let Some((list, run)) = current.end_item(position) {
                        found.tokens += run.len();
                        found.most_tokens = found.most_tokens.max(run.len());
                        found.spans.push((list, tokens[run.start].start as usize..token.start as usize));
                    }
                }
                Values => {
                    current.keep_item();
                    current.begin_list(ListKind::Rows);
                }
                Select | Table => {
                    current.keep_item();
                    current.list = None;
                }
                // These show that the brackets after `IN` hold a query.
                Order | For => current.list = None,
                With if previous == Some(Ascii40) => current.list = None,
                // `SELECT INTO` is a schema change.
                Into if previous != Some(Insert) => return None,
                Ascii59 => break,
                _ => {}
            }
            previous = Some(kind);
        }
        (!found.spans.is_empty()).then_some(found)
    }

    /// Returns how many tokens all pieces have.
    #[must_use]
    pub fn tokens(&self) -> usize {
        self.tokens
    }

    /// Returns how many tokens the largest piece has.
    #[must_use]
    pub fn most_tokens(&self) -> usize {
        self.most_tokens
    }

    /// Like [`parse`], for the text in which the pieces were found. It leaves them unparsed.
    pub fn parse(&self, text: &str) -> Result<Vec<Parsed>> {
        let (mut outline, mut pieces) = (String::with_capacity(text.len()), Pieces::default());
        for (kind, span) in &self.spans {
            outline.push_str(&text[outline.len()..span.start]);
            outline.push_str(PLACEHOLDER);
            // The spaces keep the locations of what follows.
            outline.extend(std::iter::repeat_n(' ', span.len() - PLACEHOLDER.len()));
            let (before, after) = kind.frame();
            let statement = [before, &text[span.clone()], after].concat();
            pieces.0.insert(span.start, Piece { kind: *kind, statement });
        }
        outline.push_str(&text[outline.len()..]);
        let mut statements = parse(&outline)?;
        if let Some(first) = statements.first_mut() {
            first.pieces = pieces;
        }
        Ok(statements)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the kinds of the pieces of a text in which `…` stands for enough items to fill one piece.
    fn pieces(text: &str, item: &str) -> Vec<ListKind> {
        let item_tokens = crate::tokens(item).unwrap().len() + 1;
        let text = text.replace('…', &vec![item; PIECE_TOKENS / item_tokens + 4].join(", "));
        let Some(lists) = LongLists::find(crate::tokens(&text).unwrap()) else { return Vec::new() };
        let parsed = lists.parse(&text).unwrap().remove(0);
        parsed.pieces.0.values().map(|piece| piece.parse().map(|_| piece.kind).unwrap()).collect()
    }

    #[test]
    fn long_lists_are_found_anywhere_in_a_query_or_a_write() {
        use ListKind::{Expressions, Rows};
        for (text, item, expected) in [
            ("/* a */ INSERT INTO t (a) VALUES … ON CONFLICT DO NOTHING", "(f((2)), ')')", &[Rows][..]),
            ("WITH a AS (VALUES …) INSERT INTO t VALUES …", "(1)", &[Rows, Rows]),
            ("UPDATE t SET a = 1 FROM (VALUES … LIMIT 1) v", "(1, 2)", &[Rows]),
            ("SELECT 1 IN (VALUES …)", "(1)", &[Rows]),
            ("DELETE FROM t WHERE a NOT IN (… -- b\n) AND b = ANY (ARRAY[…])", "1", &[Expressions; 2]),
            ("SELECT (a, b) IN (…, (SELECT 1, 2), …)", "(1, '2'::time with time zone)", &[Expressions; 2]),
            // An item that has a piece stays in the tree.
            ("VALUES (true), (1 IN (…)), (true)", "1", &[Expressions]),
        ] {
            assert_eq!(pieces(text, item), expected, "{text}");
        }
    }

    #[test]
    fn other_lists_stay_in_the_tree() {
        for (text, item) in [
            ("SELECT …", "(1)"),
            ("SELECT f(…), s.in(…), s.values …", "(1)"),
            ("SELECT 1 IN (SELECT …)", "1"),
            ("SELECT 1 IN ((SELECT 1) ORDER BY …)", "1"),
            ("SELECT 1 IN (…)", "((SELECT 1))"),
            ("SELECT 1 IN (…) INTO t", "1"),
            ("SELECT ARRAY[…]", "[1]"),
            ("SELECT 1; VALUES …", "(1)"),
            ("SELECT 1) IN (…)", "1"),
            ("INSERT INTO t VALUES (1) RETURNING …", "(1)"),
            ("CREATE VIEW v AS VALUES …", "(1)"),
        ] {
            assert_eq!(pieces(text, item), [], "{text}");
        }
    }
}
