//! The encodings of files. In all of them, a byte below 128 is always a character of ASCII.

use std::borrow::Cow;

use encoding_rs::mem;
use sql_types::{Error, Result, bail, text};

/// The names that PostgreSQL has for them, without punctuation.
const SINGLE_BYTE: [(&str, &encoding_rs::Encoding); 14] = [
    ("LATIN2", encoding_rs::ISO_8859_2),
    ("ISO88592", encoding_rs::ISO_8859_2),
    ("LATIN9", encoding_rs::ISO_8859_15),
    ("ISO885915", encoding_rs::ISO_8859_15),
    ("KOI8R", encoding_rs::KOI8_R),
    ("WIN866", encoding_rs::IBM866),
    ("WIN1250", encoding_rs::WINDOWS_1250),
    ("WIN1251", encoding_rs::WINDOWS_1251),
    ("WIN1252", encoding_rs::WINDOWS_1252),
    ("WIN1253", encoding_rs::WINDOWS_1253),
    ("WIN1254", encoding_rs::WINDOWS_1254),
    ("WIN1255", encoding_rs::WINDOWS_1255),
    ("WIN1256", encoding_rs::WINDOWS_1256),
    ("WIN1257", encoding_rs::WINDOWS_1257),
];

#[derive(Clone, Copy)]
pub(crate) enum Encoding {
    Utf8,
    /// The library takes this name for another one of `WIN1252`.
    Latin1,
    Other(&'static str, &'static encoding_rs::Encoding),
}

/// The library maps the bytes that a code page of Windows leaves out to control characters, which PostgreSQL does not.
fn is_left_out(name: &str, letter: char) -> bool {
    name.starts_with("WIN") && ('\u{80}'..'\u{a0}').contains(&letter)
}

impl Encoding {
    pub fn named(name: &str) -> Result<Self> {
        let plain = name.replace(|letter: char| !letter.is_alphanumeric(), "").to_ascii_uppercase();
        match &*plain.replace("WINDOWS", "WIN") {
            "UTF8" | "UNICODE" => Ok(Self::Utf8),
            "LATIN1" | "ISO88591" => Ok(Self::Latin1),
            plain => match SINGLE_BYTE.iter().find(|(known, _)| *known == plain) {
                Some((name, encoding)) => Ok(Self::Other(name, encoding)),
                None => Err(Error::unsupported(format!("the encoding \"{name}\"")).with_hint(
                    "Convert the file to UTF-8, or use LATIN1, LATIN2, LATIN9 or WIN1250 to WIN1257.",
                )),
            },
        }
    }

    pub(super) fn decode(self, bytes: &[u8]) -> Result<Cow<'_, str>> {
        let decoded = match self {
            Self::Utf8 => return text::from_bytes(bytes).map(Cow::Borrowed),
            Self::Latin1 => mem::decode_latin1(bytes),
            Self::Other(name, encoding) => {
                let decoded = encoding.decode_without_bom_handling_and_without_replacement(bytes);
                match decoded.filter(|text| !text.contains(|letter| is_left_out(name, letter))) {
                    Some(decoded) => decoded,
                    None => bail!(
                        UNTRANSLATABLE_CHARACTER,
                        "a character in encoding \"{name}\" has no equivalent in encoding \"UTF8\""
                    ),
                }
            }
        };
        text::from_bytes(decoded.as_bytes())?;
        Ok(decoded)
    }

    pub(super) fn encode(self, text: &str) -> Result<Cow<'_, [u8]>> {
        let name = match self {
            Self::Utf8 => return Ok(text.as_bytes().into()),
            Self::Latin1 if mem::is_str_latin1(text) => return Ok(mem::encode_latin1_lossy(text)),
            Self::Latin1 => "LATIN1",
            Self::Other(name, encoding) => match encoding.encode(text) {
                (bytes, _, false) if !text.contains(|letter| is_left_out(name, letter)) => return Ok(bytes),
                _ => name,
            },
        };
        bail!(
            UNTRANSLATABLE_CHARACTER,
            "a character in encoding \"UTF8\" has no equivalent in encoding \"{name}\""
        )
    }
}
