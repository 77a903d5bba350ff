//! Splits the text of a date, a time or an interval into tokens, and reads the numbers in them.

use super::calendar::{MONTHS, WEEKDAYS};
use super::{HOUR, MINUTE, SECOND};
use crate::{Error, error};

const MAX_TOKENS: usize = 25;

/// Why a text is not a value.
pub(super) enum Fault {
    Syntax,
    /// A field is out of range.
    Range,
    /// The offset from UTC is out of range.
    Offset,
    Other(Error),
}

pub(super) type Parsed<T> = Result<T, Fault>;

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        Self::Other(error)
    }
}

impl Fault {
    pub(super) fn describe(self, ty: &str, text: &str) -> Error {
        match self {
            Self::Syntax => error!(INVALID_DATETIME_FORMAT, "invalid input syntax for type {ty}: \"{text}\""),
            Self::Range if ty == "interval" => {
                error!(INTERVAL_FIELD_OVERFLOW, "interval field value out of range: \"{text}\"")
            }
            Self::Range => error!(DATETIME_FIELD_OVERFLOW, "date/time field value out of range: \"{text}\""),
            Self::Offset => {
                error!(
                    INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                    "time zone displacement out of range: \"{text}\""
                )
            }
            Self::Other(error) => error,
        }
    }
}

/// The shape of a token.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// `12` or `1.5`.
    Number,
    /// `04:05:06.7`.
    Clock,
    /// `2001-02-03`, `3/feb/2001` or `europe/paris`.
    Compound,
    /// `+05:30` or `-1.5`.
    Signed,
    /// `today` or `-infinity`.
    Word,
}

#[derive(Clone, Copy)]
pub(super) struct Token<'a> {
    pub(super) kind: Kind,
    /// Whether a minus sign precedes the text.
    pub(super) negative: bool,
    pub(super) text: &'a str,
}

/// Splits a text in lower case.
pub(super) fn split(text: &str) -> Parsed<Vec<Token<'_>>> {
    let bytes = text.as_bytes();
    let at = |index: usize| bytes.get(index).copied().unwrap_or(0);
    let skip = |from: usize, class: fn(&u8) -> bool, more: &[u8]| {
        from + bytes.iter().skip(from).take_while(|byte| class(byte) || more.contains(byte)).count()
    };
    let (digit, letter, either) = (u8::is_ascii_digit, u8::is_ascii_alphabetic, u8::is_ascii_alphanumeric);
    let (mut tokens, mut start) = (Vec::new(), 0);
    while let Some(&first) = bytes.get(start) {
        let (kind, end) = match first {
            b'0'..=b'9' => {
                let end = skip(start, digit, b"");
                match at(end) {
                    b':' => (Kind::Clock, skip(end, digit, b":.")),
                    mark @ (b'-' | b'/' | b'.') if digit(&at(end + 1)) => match skip(end + 1, digit, b"") {
                        end if at(end) == mark => (Kind::Compound, skip(end, digit, &[mark])),
                        end => (if mark == b'.' { Kind::Number } else { Kind::Compound }, end),
                    },
                    mark @ (b'-' | b'/' | b'.') => (Kind::Compound, skip(end, either, &[mark])),
                    _ => (Kind::Number, end),
                }
            }
            b'.' => (Kind::Number, skip(start + 1, digit, b"")),
            b'a'..=b'z' => {
                let end = skip(start, letter, b"");
                let continues = match at(end) {
                    b'-' | b'/' | b'.' => true,
                    b'+' | b'0'..=b'9' => !is_keyword(&text[start..end]),
                    _ => false,
                };
                if continues { (Kind::Compound, skip(end, either, b"+-/_.:")) } else { (Kind::Word, end) }
            }
            b'+' | b'-' => {
                start = skip(start + 1, u8::is_ascii_whitespace, b"");
                match at(start) {
                    b'0'..=b'9' => (Kind::Signed, skip(start, digit, b":.-")),
                    b'i' => (Kind::Word, skip(start, letter, b"")),
                    _ => return Err(Fault::Syntax),
                }
            }
            _ if first.is_ascii_whitespace() || first == 0x0b || first.is_ascii_punctuation() => {
                start += 1;
                continue;
            }
            _ => return Err(Fault::Syntax),
        };
        let token = Token { kind, negative: first == b'-', text: &text[start..end] };
        let stray_sign = kind == Kind::Word && !letter(&first) && token.text != "infinity";
        if stray_sign || tokens.len() == MAX_TOKENS {
            return Err(Fault::Syntax);
        }
        tokens.push(token);
        start = end;
    }
    Ok(tokens)
}

/// Returns whether a word ends before a digit, as in `t10:00` and `1h30m`, and so does not begin the name of a zone.
fn is_keyword(word: &str) -> bool {
    const WORDS: &str =
        "t j jd julian y m d h mm s am pm ad bc at on now today tomorrow yesterday epoch allballs";
    WORDS.split(' ').any(|keyword| keyword == word) || month(word).is_some() || is_weekday(word)
}

fn abbreviates(word: &str, name: &str) -> bool {
    word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(&name[..3])
}

/// Returns the number of the month that a word names.
pub(super) fn month(word: &str) -> Option<i64> {
    let word = if word == "sept" { "sep" } else { word };
    MONTHS.iter().zip(1..).find(|(name, _)| abbreviates(word, name)).map(|(_, number)| number)
}

pub(super) fn is_weekday(word: &str) -> bool {
    matches!(word, "tues" | "weds" | "thur" | "thurs") || WEEKDAYS.iter().any(|name| abbreviates(word, name))
}

/// Reads the digits at the start of a text, of which there may be none, and returns the rest too.
pub(super) fn integer(text: &str) -> Parsed<(i64, &str)> {
    let (digits, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    Ok((if digits.is_empty() { 0 } else { digits.parse().map_err(|_| Fault::Range)? }, rest))
}

/// Reads a point and digits, or nothing.
pub(super) fn fraction(text: &str) -> Parsed<f64> {
    match text.strip_prefix('.') {
        None if text.is_empty() => Ok(0.0),
        Some("") => Ok(0.0),
        Some(digits) if digits.bytes().all(|byte| byte.is_ascii_digit()) => {
            text.parse().map_err(|_| Fault::Syntax)
        }
        _ => Err(Fault::Syntax),
    }
}

/// Reads the fraction of a second as microseconds.
pub(super) fn micros(text: &str) -> Parsed<i64> {
    Ok((fraction(text)? * 1e6).round_ties_even() as i64)
}

/// Reads `h:m`, `h:m:s.f` or `m:s.f`, and returns the hours and the remaining microseconds. With `minutes_first`, two
/// fields are always minutes and seconds.
pub(super) fn clock(text: &str, minutes_first: bool) -> Parsed<(i64, i64)> {
    let (first, rest) = integer(text)?;
    let (second, rest) = integer(rest.strip_prefix(':').ok_or(Fault::Syntax)?)?;
    let (hours, minutes, (seconds, rest)) = match rest.strip_prefix(':') {
        Some(rest) => (first, second, integer(rest)?),
        None if rest.is_empty() && !minutes_first => (first, second, (0, rest)),
        None => (0, first, (second, rest)),
    };
    let micros = micros(rest)?;
    if minutes > 59 || seconds > 60 || hours > i64::MAX / HOUR {
        return Err(Fault::Range);
    }
    Ok((hours, minutes * MINUTE + seconds * SECOND + micros))
}
