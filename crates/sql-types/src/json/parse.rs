//! Reads JSON. `serde_json` would round numbers, and refuse escapes that the type `json` allows.

use super::{Json, MAX_DEPTH, MAX_VALUES, too_deep, too_large};
use crate::{Error, Numeric, Result, Value, error};

/// Checks the syntax of a value of `json`.
pub fn validate(text: &str) -> Result<()> {
    Parser::whole(text, Parser::skip).map(drop)
}

impl Json {
    /// Reads a value of `jsonb`.
    pub fn parse(text: &str) -> Result<Self> {
        Parser::whole(text, Parser::tree)
    }
}

/// The outermost level of a value of `json`. What it contains stays text, exactly as it was written.
#[derive(Debug)]
pub enum Outline<'a> {
    /// A number, `true`, `false` or `null`.
    Literal(&'a str),
    /// A string, with its escapes resolved.
    String(String),
    /// An array.
    Array(Vec<&'a str>),
    /// An object, whose keys may repeat.
    Object(Vec<(String, &'a str)>),
}

impl<'a> Outline<'a> {
    /// Reads a value of `json`.
    pub fn parse(text: &'a str) -> Result<Self> {
        Parser::whole(text, |parser| {
            Ok(match parser.peek() {
                Some(b'"') => Self::String(unescape(parser.string()?)?),
                Some(b'[') => Self::Array(parser.list(b']', Parser::skip)?),
                Some(b'{') => {
                    Self::Object(parser.list(b'}', |parser| Ok((unescape(parser.key()?)?, parser.skip()?)))?)
                }
                _ => Self::Literal(parser.literal()?),
            })
        })
    }
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
    /// The values so far that take memory.
    values: usize,
    /// The length of the numbers so far that have an exponent, once they are written without it.
    expanded: usize,
}

fn invalid(detail: impl Into<String>) -> Error {
    error!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type json").with_detail(detail)
}

impl<'a> Parser<'a> {
    fn whole<T>(text: &'a str, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let mut parser = Self { rest: text, depth: 0, values: 1, expanded: 0 };
        let value = read(&mut parser)?;
        if parser.peek().is_some() { Err(parser.unexpected()) } else { Ok(value) }
    }

    fn unexpected(&self) -> Error {
        match self.rest.chars().take(20).collect::<String>() {
            near if near.is_empty() => invalid("The input string ended unexpectedly."),
            near => invalid(format!("The input is invalid at \"{near}\".")),
        }
    }

    /// Skips white space, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
        self.rest.bytes().next()
    }

    fn take(&mut self, length: usize) -> &'a str {
        let taken;
        (taken, self.rest) = self.rest.split_at(length);
        taken
    }

    fn eat(&mut self, byte: u8) -> bool {
        let found = self.peek() == Some(byte);
        self.take(found.into());
        found
    }

    fn require(&mut self, byte: u8) -> Result<()> {
        if self.eat(byte) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Reads the items between the bracket that comes next and `close`.
    fn list<T>(&mut self, close: u8, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if self.depth == MAX_DEPTH {
            return Err(too_deep());
        }
        self.take(1);
        self.depth += 1;
        let mut items = Vec::new();
        while !self.eat(close) {
            if !items.is_empty() {
                self.require(b',')?;
            }
            self.values += usize::from(size_of::<T>() > 0);
            if self.values > MAX_VALUES {
                return Err(too_large());
            }
            items.push(item(self)?);
        }
        self.depth -= 1;
        items.shrink_to_fit();
        Ok(items)
    }

    /// Returns the text between two quotes.
    fn string(&mut self) -> Result<&'a str> {
        self.require(b'"')?;
        let mut length = 0;
        loop {
            length += match &self.rest.as_bytes()[length..] {
                [] => return Err(invalid("The input string ended unexpectedly.")),
                [b'"', ..] => return Ok(&self.take(length + 1)[..length]),
                [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                [b'\\', b'u', a, b, c, d, ..] if [a, b, c, d].into_iter().all(u8::is_ascii_hexdigit) => 6,
                [b'\\', ..] => return Err(invalid("An escape sequence is invalid.")),
                [byte @ ..0x20, ..] => {
                    return Err(invalid(format!("Character with value 0x{byte:02x} must be escaped.")));
                }
                _ => 1,
            };
        }
    }

    fn key(&mut self) -> Result<&'a str> {
        let key = self.string()?;
        self.require(b':').map(|()| key)
    }

    fn literal(&mut self) -> Result<&'a str> {
        let length = self
            .rest
            .bytes()
            .take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte))
            .count();
        let word = &self.rest[..length];
        if matches!(word, "true" | "false" | "null") || is_number(word) {
            Ok(self.take(length))
        } else {
            Err(self.unexpected())
        }
    }

    /// Checks a value, and returns its text.
    fn skip(&mut self) -> Result<&'a str> {
        let (first, start) = (self.peek(), self.rest);
        match first {
            Some(b'"') => _ = self.string()?,
            Some(b'[') => drop(self.list(b']', |parser| parser.skip().map(drop))?),
            Some(b'{') => drop(self.list(b'}', |parser| parser.key().and_then(|_| parser.skip()).map(drop))?),
            _ => _ = self.literal()?,
        }
        Ok(&start[..start.len() - self.rest.len()])
    }

    fn tree(&mut self) -> Result<Json> {
        Ok(match self.peek() {
            Some(b'"') => Json::String(unescape(self.string()?)?),
            Some(b'[') => Json::Array(self.list(b']', Self::tree)?),
            Some(b'{') => {
                Json::object(self.list(b'}', |parser| Ok((unescape(parser.key()?)?, parser.tree()?)))?)
            }
            _ => match self.literal()? {
                "null" => Json::Null,
                "true" => Json::Bool(true),
                "false" => Json::Bool(false),
                text => Json::Number(self.number(text)?),
            },
        })
    }

    fn number(&mut self, text: &str) -> Result<Numeric> {
        let number = Numeric::parse(text)?;
        if text.contains(['e', 'E']) {
            self.expanded += number.to_string().len();
        }
        if self.expanded > Value::max_bytes() { Err(too_large()) } else { Ok(number) }
    }
}

fn is_number(word: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let word = word.strip_prefix('-').unwrap_or(word);
    let (mantissa, exponent) = word.split_once(['e', 'E']).unwrap_or((word, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    is_digits(whole)
        && (whole == "0" || !whole.starts_with('0'))
        && is_digits(fraction)
        && is_digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent))
}

/// Resolves the escapes in what [`Parser::string`] returned.
fn unescape(mut text: &str) -> Result<String> {
    let mut out = String::with_capacity(text.len());
    while let Some(start) = text.find('\\') {
        out.push_str(&text[..start]);
        text = &text[start..];
        let mut units = Vec::new();
        while let Some(unit) =
            text.strip_prefix("\\u").and_then(|hex| u16::from_str_radix(hex.get(..4)?, 16).ok())
        {
            units.push(unit);
            text = &text[6..];
        }
        if units.is_empty() {
            out.push(match text.as_bytes()[1] {
                b'b' => '\u{8}',
                b'f' => '\u{c}',
                b'n' => '\n',
                b'r' => '\r',
                b't' => '\t',
                other => other.into(),
            });
            text = &text[2..];
        }
        for c in char::decode_utf16(units) {
            match c.map_err(|_| invalid("Unicode surrogates must come in pairs."))? {
                '\0' => {
                    return Err(error!(UNTRANSLATABLE_CHARACTER, "unsupported Unicode escape sequence")
                        .with_detail("\\u0000 cannot be converted to text."));
                }
                c => out.push(c),
            }
        }
    }
    out.push_str(text);
    Ok(out)
}
