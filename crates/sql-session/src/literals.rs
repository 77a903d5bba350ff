//! Turns literals into parameters, so that queries that differ only in the keys that they look up share a plan.
//!
//! In many places a literal is not the same as a parameter: `ORDER BY 1` names a column, `GROUP BY` compares
//! expressions, and `1 / 0` fails even without rows. So this takes only what a column is compared with after `WHERE`.

use std::fmt::Write;

use pg_query::protobuf::{ScanToken, Token};
use sql_types::{Context, Result, Type, Value, text};

/// The length of the longest text that is tried, in bytes.
const TEXT_BYTES: usize = 2 << 10;

/// A statement with parameters in place of some literals.
pub(crate) struct Lifted<'a> {
    pub text: String,
    /// The types that the literals had: `integer`, or `unknown` for a string.
    pub types: Vec<Type>,
    literals: Vec<&'a str>,
}

impl<'a> Lifted<'a> {
    /// Returns `None` if the statement has no literal that can be lifted.
    pub fn new(text: &'a str) -> Option<Self> {
        if text.len() > TEXT_BYTES {
            return None;
        }
        let tokens = sql_bind::tokens(text).ok()?;
        let mut kinds = Vec::from_iter(tokens.iter().map(ScanToken::token));
        kinds.pop_if(|last| *last == Token::Ascii59);
        let [Token::Select | Token::Update | Token::DeleteP, rest @ ..] = kinds.as_slice() else {
            return None;
        };
        if rest.iter().any(|kind| prevents_lifting(*kind)) {
            return None;
        }
        let condition = kinds.iter().position(|kind| *kind == Token::Where)?;
        let (mut lifted, mut copied) =
            (Self { text: String::new(), types: Vec::new(), literals: Vec::new() }, 0);
        for at in (condition..kinds.len()).filter(|at| is_compared(&kinds[..*at], kinds.get(at + 1))) {
            let (start, end) =
                (usize::try_from(tokens[at].start).ok()?, usize::try_from(tokens[at].end).ok()?);
            let spelt = text.get(start..end)?;
            let quoted = spelt.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
            let (literal, ty) = match (kinds[at], quoted) {
                (Token::Iconst, _) if spelt.bytes().all(|byte| byte.is_ascii_digit()) => (spelt, Type::INT4),
                (Token::Sconst, Some(string)) if !string.contains('\'') => (string, Type::UNKNOWN),
                _ => continue,
            };
            lifted.literals.push(literal);
            lifted.types.push(ty);
            write!(lifted.text, "{} ${} ", text.get(copied..start)?, lifted.types.len()).ok()?;
            copied = end;
        }
        lifted.text.push_str(text.get(copied..)?);
        Some(lifted).filter(|lifted| !lifted.types.is_empty())
    }

    /// Returns the values of the parameters, whose types the binder has settled.
    pub fn values(&self, types: &[Type], context: Context<'_>) -> Result<Vec<Value>> {
        self.literals.iter().zip(types).map(|(literal, ty)| text::parse(literal, *ty, context)).collect()
    }
}

/// Returns whether a token means a parameter, a second query or statement, or a clause that compares expressions.
fn prevents_lifting(kind: Token) -> bool {
    use Token::{Ascii59, Distinct, Filter, GroupP, Having, Into, Over, Param, Select, Values};
    matches!(kind, Param | Ascii59 | Select | Values | Into | GroupP | Having | Distinct | Filter | Over)
}

/// Returns whether the token between these is a whole side of a comparison with a column.
fn is_compared(before: &[Token], after: Option<&Token>) -> bool {
    use Token::{
        And, Ascii41, Ascii60, Ascii61, Ascii62, Between, For, GreaterEquals, Iconst, Ident, LessEquals,
        Limit, Or, Order, Returning, Sconst,
    };
    let is_whole = matches!(after, None | Some(And | Or | Ascii41 | Order | Limit | For | Returning));
    is_whole
        && matches!(
            before,
            [.., Ident, Ascii61 | Ascii60 | Ascii62 | LessEquals | GreaterEquals | Between]
                | [.., Ident, Between, Iconst | Sconst, And]
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_lifted() {
        let lifted =
            Lifted::new("SELECT 1 FROM t WHERE a='x' AND b BETWEEN 2 AND 3 ORDER BY 1 LIMIT 4;").unwrap();
        assert_eq!(
            lifted.text,
            "SELECT 1 FROM t WHERE a= $1  AND b BETWEEN  $2  AND  $3  ORDER BY 1 LIMIT 4;"
        );
        assert_eq!(lifted.literals, ["x", "2", "3"]);
    }

    #[test]
    fn literals_that_may_mean_more_stay() {
        for text in [
            "SELECT a = 1 FROM t",
            "SELECT a FROM t WHERE a = 1 / 0",
            "SELECT a FROM t WHERE a = -1 OR a = 1.5 OR a = 3000000000 OR a = 0x10",
            "SELECT a FROM t WHERE a = 'it''s' OR a = E'\\n' OR a = '1'::int OR a = 'a'\n'b'",
            "SELECT a FROM t WHERE a = 1 AND b = $1",
            "SELECT a FROM t WHERE a = 1 GROUP BY a",
            "SELECT a FROM t WHERE a = 1 AND true; DROP TABLE t",
            "UPDATE t SET a = 100000 WHERE false",
        ] {
            assert!(Lifted::new(text).is_none(), "{text}");
        }
    }
}
