//! Converts keys and values from arguments and for output.

use bytes::Bytes;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use serde_json::{Map, Value};

use crate::failure::Failure;

/// Parses a key or value given on the command line.
pub fn parse(text: &str, hex: bool) -> Result<Bytes, Failure> {
    if hex { from_hex(text).map(Bytes::from) } else { Ok(Bytes::copy_from_slice(text.as_bytes())) }
}

fn from_hex(text: &str) -> Result<Vec<u8>, Failure> {
    let wrong = |_| Failure::Usage(format!("{text:?} is not an even number of hexadecimal digits"));
    HEXLOWER_PERMISSIVE.decode(text.as_bytes()).map_err(wrong)
}

pub fn to_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

/// Formats bytes on one line. Printable text is unchanged; everything else is escaped, as `\n`, `\t`, `\\` or `\x00`.
pub fn line(bytes: &[u8], hex: bool) -> String {
    if hex {
        return to_hex(bytes);
    }
    let mut line = String::new();
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '\\' => line.push_str(r"\\"),
                '\n' | '\r' | '\t' => line.extend(c.escape_default()),
                c if c.is_control() => line.extend(c.to_string().bytes().map(hex_escape)),
                c => line.push(c),
            }
        }
        line.extend(chunk.invalid().iter().copied().map(hex_escape));
    }
    line
}

/// Like [`line()`], but text is put in quotes, so that spaces at its ends are visible.
pub fn quoted(bytes: &[u8], hex: bool) -> String {
    if hex { to_hex(bytes) } else { format!("\"{}\"", line(bytes, false).replace('"', "\\\"")) }
}

fn hex_escape(byte: u8) -> String {
    format!(r"\x{byte:02x}")
}

/// Adds bytes to a JSON object: as text under `name`, or as hexadecimal digits under `name_hex` if they are not valid
/// UTF-8 or `hex` is set.
pub fn insert(object: &mut Map<String, Value>, name: &str, bytes: &[u8], hex: bool) {
    let (name, text) = match std::str::from_utf8(bytes) {
        Ok(text) if !hex => (name.to_owned(), text.to_owned()),
        _ => (format!("{name}_hex"), to_hex(bytes)),
    };
    object.insert(name, Value::String(text));
}

/// Removes and returns bytes from a JSON object in the format of [`insert`]. If `hex` is set, the value of `name`
/// consists of hexadecimal digits, too.
pub fn take(object: &mut Map<String, Value>, name: &str, hex: bool) -> Result<Bytes, Failure> {
    let hex_name = format!("{name}_hex");
    match (object.remove(name), object.remove(&hex_name)) {
        (Some(Value::String(text)), None) => parse(&text, hex),
        (None, Some(Value::String(text))) => parse(&text, true),
        _ => Err(Failure::Usage(format!("use either {name:?} or {hex_name:?}, with a string"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_bytes_can_be_parsed_and_printed_on_one_line() {
        assert_eq!(parse("00fF", true).unwrap(), &b"\x00\xff"[..]);
        for wrong in ["0", "0g", "é0"] {
            assert!(matches!(parse(wrong, true), Err(Failure::Usage(_))), "{wrong}");
        }
        assert_eq!(line("é\\\n\t".as_bytes(), false), r"é\\\n\t");
        assert_eq!(line(b"a\xff\x00", false), r"a\xff\x00");
        assert_eq!(line(b"a\xff", true), "61ff");
    }

    #[test]
    fn json_can_hold_any_bytes() {
        for bytes in [&b"text"[..], b"\xff\x00", b""] {
            for hex in [false, true] {
                let mut object = Map::new();
                insert(&mut object, "key", bytes, hex);
                assert_eq!(object.contains_key("key_hex"), hex || bytes == b"\xff\x00");
                assert_eq!(take(&mut object, "key", hex).unwrap(), bytes);
                assert!(object.is_empty());
            }
        }
        assert!(take(&mut Map::new(), "key", false).is_err());
    }
}
