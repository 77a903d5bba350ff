//! The pretty form of stored expressions. Those have parentheses around each operator and each operand of a cast.
//! PostgreSQL's pretty form drops them where it finds the precedence obvious, which is not everywhere it could.

use sql_types::{Result, bail};

/// How deep parentheses may be nested. A statement cannot reach this, but a text for `pg_get_expr` can.
const MAX_DEPTH: usize = 200;
/// The length of the longest expression, in bytes. Its parts take many times as much memory.
const MAX_BYTES: usize = 256 << 10;

/// A piece of an expression.
enum Part<'a> {
    /// A word, an operator, something in quotes, or another single character.
    Token(&'a str),
    /// Parentheses that may be needless.
    Group(Vec<Part<'a>>),
    /// Arguments, subscripts or the arms of a `CASE`, with the tokens that open and close them.
    List(Vec<Part<'a>>),
}

/// What an expression does last.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Node {
    /// A column, a constant or a call, or one of the arguments of a call.
    Term,
    Cast,
    /// `+` or `-`, with two operands.
    Sum,
    /// `*`, `/` or `%`.
    Product,
    /// Any other operator, or a test with `IS`.
    Operator,
    /// A comparison with `ANY` or `ALL`.
    Quantified,
    Not,
    And,
    Or,
}

/// Returns the pretty form of an expression.
pub(crate) fn without_needless_parentheses(mut text: &str) -> Result<String> {
    if text.len() > MAX_BYTES {
        return Ok(text.to_owned());
    }
    let mut out = String::new();
    write(&parse(&mut text, "", 0)?.0, Node::Term, &mut out);
    Ok(out)
}

pub(crate) fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '$'
}

fn is_operator(c: char) -> bool {
    "+-*/<>=~!@#%^&|`?".contains(c)
}

/// Takes a token from the front of a text.
pub(crate) fn token<'a>(text: &mut &'a str) -> Option<&'a str> {
    let first = text.chars().next()?;
    let end = match first {
        '\'' | '"' => text[1..].find(first).map(|quote| quote + 2),
        _ if is_word(first) => text.find(|c| !is_word(c)),
        _ if is_operator(first) => text.find(|c| !is_operator(c)),
        _ if text.starts_with("::") => Some(2),
        _ => Some(first.len_utf8()),
    };
    let (token, rest) = text.split_at(end.unwrap_or(text.len()));
    *text = rest;
    Some(token)
}

/// Reads parts up to the token `close`, which it returns as well.
fn parse<'a>(text: &mut &'a str, close: &str, depth: usize) -> Result<(Vec<Part<'a>>, &'a str)> {
    if depth > MAX_DEPTH {
        bail!(STATEMENT_TOO_COMPLEX, "the expression is nested too deeply");
    }
    let mut parts = Vec::new();
    while let Some(open) = token(text) {
        let closing = match open {
            _ if open == close => return Ok((parts, open)),
            "(" => ")",
            "[" => "]",
            "CASE" => "END",
            _ => {
                parts.push(Part::Token(open));
                continue;
            }
        };
        let follows_name = match parts.as_slice() {
            [.., Part::Token("ANY" | "ALL" | "IN"), Part::Token(" ")] => true,
            [.., Part::Token(last)] => last.ends_with(|c| is_word(c) || c == '"'),
            _ => false,
        };
        let (mut inner, closed) = parse(text, closing, depth + 1)?;
        if open == "(" && !follows_name && !text.starts_with(['[', '.']) && !text.starts_with(" IN ") {
            parts.push(Part::Group(inner));
        } else {
            inner.insert(0, Part::Token(open));
            inner.push(Part::Token(closed));
            parts.push(Part::List(inner));
        }
    }
    Ok((parts, ""))
}

fn classify(parts: &[Part<'_>]) -> Node {
    let tokens = || {
        parts.iter().enumerate().filter_map(|(position, part)| match part {
            Part::Token(token) => Some((position, *token)),
            _ => None,
        })
    };
    let has = |word| tokens().any(|(_, token)| token == word);
    match tokens().find(|(_, token)| token.starts_with(is_operator)) {
        _ if has("OR") => Node::Or,
        _ if has("AND") => Node::And,
        _ if matches!(parts.first(), Some(Part::Token("NOT"))) => Node::Not,
        _ if has("ANY") || has("ALL") => Node::Quantified,
        Some((1.., "+" | "-")) => Node::Sum,
        Some((1.., "*" | "/" | "%")) => Node::Product,
        Some(_) => Node::Operator,
        None if has("IS") || has("AT") || has("COLLATE") => Node::Operator,
        None => Node::Term,
    }
}

fn needs_parentheses(child: Node, parent: Node, is_first: bool) -> bool {
    use Node::{And, Cast, Not, Operator, Or, Product, Quantified, Sum, Term};
    match (child, parent) {
        (Term | Cast, _) | (_, Term) | (Product, Sum) => false,
        (Sum, Sum) | (Product, Product) => !is_first,
        (Sum | Product | Operator, Not | And | Or) | (Not | And, And | Or) | (Or, Or) => false,
        (Sum | Product | Operator | Quantified | Not | And | Or, _) => true,
    }
}

/// Returns the position of the last token of a cast, if it converts the result of an operator to or from text. Unlike
/// a cast that calls a function, that needs parentheses of its own.
fn cast_without_function(operand: &[Part<'_>], cast: &[Part<'_>]) -> Option<usize> {
    use Part::Token;
    let (name, last) = match cast {
        [_, _, Token(name), Token(" "), Token("varying" | "precision"), ..] => (*name, 4),
        [_, _, Token(name), ..] => (*name, 2),
        _ => return None,
    };
    let is_from_text = operand.iter().any(|part| matches!(part, Token("||" | "->>" | "#>>")));
    let is_to_text =
        matches!(name, "text" | "character") && matches!(classify(operand), Node::Sum | Node::Product);
    let has_more = matches!(cast.get(last + 1), Some(Part::List(_) | Token("::" | ".")));
    ((is_from_text || is_to_text) && !has_more).then_some(last)
}

fn write(parts: &[Part<'_>], parent: Node, out: &mut String) {
    let mut end_of_cast = None;
    for (position, part) in parts.iter().enumerate() {
        match part {
            Part::Token(token) => out.push_str(token),
            Part::List(inner) => write(inner, Node::Term, out),
            Part::Group(inner) => {
                let is_cast = matches!(parts.get(position + 1), Some(Part::Token("::")));
                // The operand of a cast has a second pair if it is an operator.
                let inner = match inner.as_slice() {
                    [Part::Group(operand)] if is_cast => operand,
                    _ => inner,
                };
                let child = classify(inner);
                let keep = needs_parentheses(child, if is_cast { Node::Cast } else { parent }, position == 0)
                    || inner.iter().any(|part| matches!(part, Part::Token("AT" | "COLLATE")));
                if is_cast && parent != Node::Term {
                    end_of_cast =
                        cast_without_function(inner, &parts[position..]).map(|last| position + last);
                    out.extend(end_of_cast.map(|_| '('));
                }
                out.extend(keep.then_some('('));
                write(inner, child, out);
                out.extend(keep.then_some(')'));
            }
        }
        out.extend(end_of_cast.take_if(|end| *end == position).map(|_| ')'));
    }
}

#[cfg(test)]
mod tests {
    use super::without_needless_parentheses;

    #[test]
    fn malformed_text_is_no_problem() {
        for text in ["", "(", ")", "((a", "'", "\"é", "CASE", "a[(1]", "(é)::"] {
            assert!(without_needless_parentheses(text).is_ok(), "{text}");
        }
        assert_eq!(without_needless_parentheses(&"(".repeat(100_000)).unwrap_err().state.0, "54001");
    }
}
