//! Divides a line of text or CSV into its fields.

use std::borrow::Cow;

use sql_types::{Result, bail, text};

use super::{Format, Layout};

/// The fields of a line. `None` is NULL.
pub(super) type Fields<'a> = Vec<Option<Cow<'a, str>>>;

/// Returns up to `most` fields.
pub(super) fn split<'a>(line: &'a str, layout: &Layout, most: usize) -> Result<Fields<'a>> {
    let (mut start, mut fields) = (0, Vec::with_capacity(most));
    let mark = if let Format::Csv { quote, .. } = layout.format { quote } else { b'\\' };
    while fields.len() < most
        && let Some(rest) = line.as_bytes().get(start..)
    {
        let plain = rest.iter().take_while(|byte| **byte != layout.delimiter && **byte != mark).count();
        let whole = line.get(start..start + plain).filter(|_| rest.get(plain) != Some(&mark));
        let mut field = Vec::new();
        let length = match layout.format {
            _ if whole.is_some() => plain,
            Format::Csv { quote, escape } => unquote(rest, layout.delimiter, quote, escape, &mut field)?,
            _ => unescape(rest, layout.delimiter, &mut field),
        };
        fields.push(match whole {
            // A field with quotes is never NULL, because what stands for that has none.
            _ if rest[..length] == *layout.null.as_bytes() => None,
            Some(whole) => Some(whole.into()),
            None => Some(text::from_bytes(&field)?.to_owned().into()),
        });
        start += length + 1;
    }
    Ok(fields)
}

/// Reads a field of CSV, and returns its length in the line.
fn unquote(line: &[u8], delimiter: u8, quote: u8, escape: u8, out: &mut Vec<u8>) -> Result<usize> {
    let (mut at, mut is_quoted) = (0, false);
    while let Some(&byte) = line.get(at).filter(|byte| is_quoted || **byte != delimiter) {
        at += 1;
        match line.get(at) {
            Some(&next) if is_quoted && byte == escape && (next == escape || next == quote) => {
                out.push(next);
                at += 1;
            }
            _ if byte == quote => is_quoted = !is_quoted,
            _ => out.push(byte),
        }
    }
    if is_quoted {
        bail!(BAD_COPY_FILE_FORMAT, "unterminated CSV quoted field");
    }
    Ok(at)
}

/// Reads a field of text, and returns its length in the line.
fn unescape(line: &[u8], delimiter: u8, out: &mut Vec<u8>) -> usize {
    let mut at = 0;
    while let Some(&byte) = line.get(at).filter(|byte| **byte != delimiter) {
        at += 1;
        if byte != b'\\' {
            out.push(byte);
            continue;
        }
        let (byte, length) = match line[at..] {
            [] => break,
            [b'0'..=b'7', ..] => number(&line[at..], 8, 3),
            [b'x', digit, ..] if digit.is_ascii_hexdigit() => {
                at += 1;
                number(&line[at..], 16, 2)
            }
            [b'b', ..] => (8, 1),
            [b't', ..] => (b'\t', 1),
            [b'n', ..] => (b'\n', 1),
            [b'v', ..] => (11, 1),
            [b'f', ..] => (12, 1),
            [b'r', ..] => (b'\r', 1),
            [other, ..] => (other, 1),
        };
        out.push(byte);
        at += length;
    }
    at
}

/// Returns the lowest byte of the number that `text` begins with, and how many digits that has.
fn number(text: &[u8], radix: u32, most: usize) -> (u8, usize) {
    let digits = text.iter().take(most).map_while(|byte| char::from(*byte).to_digit(radix));
    let (value, length) = digits.fold((0, 0), |(value, length), digit| (value * radix + digit, length + 1));
    (value as u8, length)
}
