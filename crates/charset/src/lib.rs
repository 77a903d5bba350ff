//! Decodes text files in the encodings in which people save them: UTF-8 and UTF-16, with or without a byte order mark.
//! Windows programs write both, and `>` in PowerShell writes UTF-16.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};
use thiserror::Error;

/// Why a file cannot be decoded.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum NotText {
    /// The file is in this encoding, which is not supported.
    #[error("it is encoded in {0}: save it as UTF-8")]
    Encoding(&'static str),
    /// The file is probably in this encoding, which cannot be recognised with certainty.
    #[error("it is not UTF-8 but probably {0}: save it as UTF-8")]
    Probably(&'static str),
    /// The file begins like text in this encoding, but has invalid characters.
    #[error("it is damaged, or only partly {0}: save it as UTF-8")]
    Damaged(&'static str),
    /// The file has bytes that do not occur in text.
    #[error("it is not a text file")]
    Binary,
}

/// Decodes the contents of a file, and removes the byte order mark. The first character must be in ASCII, as it is in
/// YAML, JSON and similar formats: this is how UTF-16 without a mark is recognised.
///
/// # Errors
/// Returns an error if the file is in another encoding or is not text.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    // Checks for UTF-32 first, because its byte order mark begins like that of UTF-16.
    if let [0, 0, 0xFE, 0xFF, ..] | [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0, 1..=255, ..] | [1..=255, 0, 0, 0, ..] =
        bytes
    {
        return Err(NotText::Encoding("UTF-32"));
    }
    let (encoding, mark) = match (Encoding::for_bom(bytes), bytes) {
        (Some(found), _) => found,
        (None, [0, 1..=255, ..]) => (UTF_16BE, 0),
        (None, [1..=255, 0, ..]) => (UTF_16LE, 0),
        (None, _) => (UTF_8, 0),
    };
    match encoding.decode_without_bom_handling_and_without_replacement(&bytes[mark..]) {
        Some(text) => Ok(text),
        None if encoding == UTF_8 && mark == 0 => Err(legacy(bytes)),
        None => Err(NotText::Damaged(encoding.name())),
    }
}

/// Guesses the legacy encoding from the characters that the file would contain.
fn legacy(bytes: &[u8]) -> NotText {
    let is_text = |byte: &u8| matches!(byte, b'\t' | b'\n' | b'\r' | 0x0C | b' '..);
    if !bytes.iter().all(is_text) {
        return NotText::Binary;
    }
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    NotText::Probably(detector.guess(None, Utf8Detection::Deny).name())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "put name Zoë\r\nput sign ☃😀\r\n";

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    fn utf_32(text: &str, bytes: fn(u32) -> [u8; 4]) -> Vec<u8> {
        text.chars().map(u32::from).flat_map(bytes).collect()
    }

    #[test]
    fn unicode_is_decoded_with_and_without_a_mark() {
        for text in [TEXT, "a", ""] {
            for text_of_file in [text.to_owned(), format!("\u{feff}{text}")] {
                assert_eq!(decode(text_of_file.as_bytes()).unwrap(), text);
                for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                    assert_eq!(decode(&utf_16(&text_of_file, bytes)).unwrap(), text);
                }
            }
        }
    }

    #[test]
    fn other_encodings_are_named() {
        for text in [TEXT.to_owned(), format!("\u{feff}{TEXT}")] {
            for bytes in [u32::to_le_bytes, u32::to_be_bytes] {
                assert_eq!(decode(&utf_32(&text, bytes)), Err(NotText::Encoding("UTF-32")));
            }
        }
        let german = "put straße \"Grüße aus Köln, für später\"\n";
        let (legacy, _, _) = encoding_rs::WINDOWS_1252.encode(german);
        assert_eq!(decode(&legacy), Err(NotText::Probably("windows-1252")));
        let (legacy, _, _) = encoding_rs::SHIFT_JIS.encode("put 名前 \"これは日本語のテキストです\"\n");
        assert_eq!(decode(&legacy), Err(NotText::Probably("Shift_JIS")));
    }

    #[test]
    fn binary_and_damaged_files_are_refused() {
        assert_eq!(decode(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"), Err(NotText::Binary));
        // The file ends in the middle of a character.
        let cut = utf_16(TEXT, u16::to_le_bytes);
        assert_eq!(decode(&cut[..cut.len() - 1]), Err(NotText::Damaged("UTF-16LE")));
    }
}
