//! Reads options and text files as people write them, in the same way for all programs. Spaces and line breaks around a
//! value do not count: files of variables that were saved on Windows and values from Secrets end with them.

use std::borrow::Cow;
use std::fmt::Display;
use std::time::Duration;

use jiff::SignedDuration;
use thiserror::Error;

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

/// How to correct a value.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Misspelt {
    /// It is not a duration.
    #[error("use a number followed by ms, s, m or h, as in 100ms, 1.5s or 1h30m")]
    Duration,
    /// It is not a size.
    #[error("use a whole number of bytes, or one followed by KiB, MiB or GiB, as in 64MiB")]
    Size,
    /// It is not an address.
    #[error("use host:port, as in kv-1.example:7400 or [::1]:7400")]
    Address,
    /// It is a URL with this scheme.
    #[error("use host:port without {0}://; TLS has options of its own")]
    Scheme(String),
}

/// A file is not text in a supported encoding.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("it is not valid text: save the file as UTF-8")]
pub struct NotText;

/// Decodes a text file. The file is UTF-8, unless its byte order mark says UTF-16, as with `>` in PowerShell.
///
/// # Errors
/// The file is in another encoding, or is not text.
pub fn file_text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    // UTF-32, and UTF-16 without a byte order mark, can decode without an error, but the result has NUL characters.
    if is_malformed || text.contains('\0') { Err(NotText) } else { Ok(text) }
}

/// Returns the entries of a list that are not blank. Commas, semicolons and line breaks separate them.
pub fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ';', '\n', '\r']).map(str::trim).filter(|entry| !entry.is_empty())
}

/// Parses a duration of whole milliseconds.
///
/// # Errors
/// It is something else, negative, or ambiguous.
pub fn duration(text: &str) -> Result<Duration, Misspelt> {
    let text = text.trim();
    // `1,000ms` may be a second or a millisecond, and `1M` a minute or a month.
    if text.contains([',', ':']) || text.ends_with('M') {
        return Err(Misspelt::Duration);
    }
    let signed: SignedDuration = text.to_ascii_lowercase().parse().map_err(|_| Misspelt::Duration)?;
    let millis = u64::try_from(signed.as_millis()).ok().filter(|_| signed.subsec_nanos() % 1_000_000 == 0);
    millis.map(Duration::from_millis).ok_or(Misspelt::Duration)
}

/// Parses a number of bytes.
///
/// # Errors
/// It is something else. That includes `64MB` and `64M`, because programs differ on whether they count in thousands.
pub fn size(text: &str) -> Result<u64, Misspelt> {
    let text = text.trim().to_ascii_lowercase();
    let text = text.strip_suffix('b').unwrap_or(&text);
    let units = [("gi", 1 << 30), ("mi", 1 << 20), ("ki", 1 << 10)];
    let unit = units.into_iter().find_map(|(unit, size)| Some((text.strip_suffix(unit)?, size)));
    let (digits, unit) = unit.unwrap_or((text, 1));
    digits.trim().parse().ok().and_then(|count: u64| count.checked_mul(unit)).ok_or(Misspelt::Size)
}

/// Returns an address as host:port. It may also be written as a URL with `http`, as for other gRPC servers.
///
/// # Errors
/// It is something else. That includes `https`, which must not lead to a connection without TLS.
pub fn address(text: &str) -> Result<&str, Misspelt> {
    let address = match text.trim().split_once("://") {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest.strip_suffix('/').unwrap_or(rest),
        Some((scheme, _)) => return Err(Misspelt::Scheme(scheme.to_owned())),
        None => text.trim(),
    };
    let (host, port) = address.rsplit_once(':').ok_or(Misspelt::Address)?;
    let is_foreign = |letter: char| letter.is_whitespace() || "/,;\"'".contains(letter);
    let is_bracketed = host.starts_with('[') && host.ends_with(']');
    let is_host = !host.is_empty() && !host.contains(is_foreign) && (is_bracketed || !host.contains(':'));
    let is_port = port.parse::<u16>().is_ok_and(|port| port > 0);
    if is_host && is_port { Ok(address) } else { Err(Misspelt::Address) }
}

/// Returns a filter of the log in the syntax of `tracing`. A blank one is `info`. A single word that is no level names a
/// module. It may be a misspelt level, which must not silence the log, so the other modules get `info`.
#[must_use]
pub fn log_filter(text: &str) -> String {
    let level = |word: &str| {
        let word = word.trim();
        let name = if word.eq_ignore_ascii_case("warning") { "warn" } else { word };
        LEVELS.into_iter().find(|level| level.eq_ignore_ascii_case(name)).unwrap_or(word).to_owned()
    };
    let directive = |entry: &str| match entry.rsplit_once('=') {
        Some((module, word)) => format!("{}={}", module.trim(), level(word)),
        None => level(entry),
    };
    let filter = list(text).map(directive).collect::<Vec<_>>().join(",");
    if filter.is_empty() {
        return "info".to_owned();
    }
    let is_word = !filter.contains([',', '=', '[']) && !filter.contains("::");
    // The levels also have the numbers 0 to 5.
    let is_level =
        LEVELS.contains(&filter.as_str()) || filter.parse().is_ok_and(|at: usize| at < LEVELS.len());
    if is_word && !is_level { format!("info,{filter}") } else { filter }
}

/// Returns the error of a YAML parser with its likely cause, if the text has a mistake that editors do not show or that
/// comes with pasting.
pub fn explain_yaml(text: &str, error: impl Display) -> String {
    let cause = |line: &str| match line.trim_start_matches(' ') {
        rest if rest.starts_with('#') => None,
        rest if rest.starts_with('\t') => Some("is indented with a tab: use spaces"),
        rest if rest.starts_with("```") => Some("is a fence from Markdown: remove it"),
        rest if rest.contains('\u{a0}') => Some("has a no-break space: use an ordinary one"),
        _ => None,
    };
    match text.lines().zip(1..).find_map(|(line, number): (_, usize)| Some((number, cause(line)?))) {
        Some((number, cause)) => format!("{error}; line {number} {cause}"),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_file_is_utf_8_unless_its_byte_order_mark_says_utf_16() {
        let text = "put name Zoë\r\nput sign ☃😀\r\n";
        let marked = format!("\u{feff}{text}");
        let (little, big) = (utf_16(&marked, u16::to_le_bytes), utf_16(&marked, u16::to_be_bytes));
        for file in [text.as_bytes(), marked.as_bytes(), &little, &big] {
            assert_eq!(file_text(file).unwrap(), text);
        }
    }

    #[test]
    fn other_encodings_are_refused() {
        let unmarked = utf_16("put a b", u16::to_le_bytes);
        let utf_32 = Vec::from_iter("\u{feff}put a b".chars().map(u32::from).flat_map(u32::to_le_bytes));
        for file in [b"put name Zo\xEB".as_slice(), b"\xFF\xFEp\0u", &unmarked, &utf_32] {
            assert_eq!(file_text(file), Err(NotText), "{file:?}");
        }
    }

    #[test]
    fn blank_entries_of_a_list_do_not_count() {
        for text in ["a,b", " a , b, ", ",a,,b", "a\r\n\r\nb\r\n", "a; b", "a,\n  b"] {
            assert_eq!(Vec::from_iter(list(text)), ["a", "b"], "{text:?}");
        }
    }

    #[test]
    fn a_duration_has_many_spellings() {
        for text in
            ["90s", "90000ms", "1m30s", "1m 30s", "1.5m", " 90 S\r\n", "90 seconds", "0h1m30s", "PT90S"]
        {
            assert_eq!(duration(text), Ok(Duration::from_secs(90)), "{text:?}");
        }
        for text in
            ["", "90", "s", "-1s", "1s ago", "1,000ms", "1M", "1d", "1us", "01:30:00", "9999999999999999s0"]
        {
            assert_eq!(duration(text), Err(Misspelt::Duration), "{text:?}");
        }
    }

    #[test]
    fn an_address_may_be_a_url_without_tls() {
        for text in ["a:1", " a:1\r\n", "http://a:1", "HTTP://a:1/"] {
            assert_eq!(address(text), Ok("a:1"), "{text:?}");
        }
        assert_eq!(address("https://a:1"), Err(Misspelt::Scheme("https".into())));
        for text in ["", "a", "a:0", ":1", "::1:80", "a:1 b:1", "a,b:1", "http://a", "http://a:1/kv", "\"a:1"]
        {
            assert_eq!(address(text), Err(Misspelt::Address), "{text:?}");
        }
    }

    #[test]
    fn a_misspelt_level_does_not_silence_the_log() {
        for (text, filter) in [
            ("WARNING\r\n", "warn"),
            ("", "info"),
            ("info, raft = Debug,", "info,raft=debug"),
            ("node::transport", "node::transport"),
            ("warn,audit", "warn,audit"),
        ] {
            assert_eq!(log_filter(text), filter);
        }
        assert_eq!(log_filter("verbose"), "info,verbose");
    }
}
