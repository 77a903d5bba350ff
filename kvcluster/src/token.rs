//! The token of a Kubernetes ServiceAccount.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use tonic::metadata::AsciiMetadataValue;

use crate::error::Error;

/// The maximum size of a token. Nodes accept 16 KiB for all headers together.
const MAX_BYTES: usize = 12 << 10;

/// Reads a token from a file, and returns it as the value of the metadata `authorization`. Send it only over TLS.
///
/// # Errors
/// The file cannot be read, or has something else than a token.
pub fn authorization(file: &Path) -> Result<AsciiMetadataValue, Error> {
    let wrong =
        |problem: &str| Error::Invalid { message: format!("token file {}: {problem}", file.display()) };
    let mut bytes = Vec::new();
    let read = File::open(file).and_then(|file| file.take(MAX_BYTES as u64).read_to_end(&mut bytes));
    read.map_err(|error| wrong(&error.to_string()))?;
    let text = decode(&bytes);
    // It may have been copied from JSON, or from the header of a request.
    let token =
        text.trim_matches(|letter: char| letter.is_whitespace() || "\u{feff}\u{200b}\"'".contains(letter));
    let token = token.strip_prefix("Bearer ").unwrap_or(token);
    // If the wrong file was named, such as that of a key, its contents must not leave this machine.
    let is_token = bytes.len() < MAX_BYTES
        && token.split('.').count() == 3
        && token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.=".contains(&byte));
    let value = format!("Bearer {token}").parse().ok().filter(|_| is_token);
    let mut value: AsciiMetadataValue =
        value.ok_or_else(|| wrong("it must contain a JSON Web Token and nothing else"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Decodes UTF-8, or the UTF-16 that `>` writes in PowerShell.
fn decode(bytes: &[u8]) -> String {
    let unit = match bytes {
        [0xFF, 0xFE, ..] => u16::from_le_bytes,
        [0xFE, 0xFF, ..] => u16::from_be_bytes,
        _ => return String::from_utf8_lossy(bytes).into_owned(),
    };
    String::from_utf16_lossy(&Vec::from_iter(bytes.as_chunks().0.iter().copied().map(unit)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_token_is_read_or_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text| std::fs::write(&file, text).map(|()| authorization(file.path())).unwrap();
        for text in ["\"a.b.c\"\n", "'a.b.c'", "Bearer a.b.c\n"] {
            assert_eq!(read(text).unwrap(), "Bearer a.b.c");
        }
        for text in ["a.b.c%", "token:a.b.c", "a.b\n.c"] {
            assert!(read(text).unwrap_err().to_string().contains("and nothing else"), "{text}");
        }
    }

    #[test]
    fn a_token_saved_by_windows_is_read() {
        let (file, text) = (tempfile::NamedTempFile::new().unwrap(), "\u{feff}a.b.c\r\n");
        let utf_16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
        for contents in [text.into(), utf_16(u16::to_le_bytes), utf_16(u16::to_be_bytes)] {
            std::fs::write(&file, contents).unwrap();
            assert_eq!(authorization(file.path()).unwrap(), "Bearer a.b.c");
        }
    }
}
