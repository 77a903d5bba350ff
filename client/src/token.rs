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
    let mut text = String::new();
    let read = File::open(file).and_then(|file| file.take(MAX_BYTES as u64).read_to_string(&mut text));
    read.map_err(|error| wrong(&error.to_string()))?;
    let token = text.trim_start_matches('\u{feff}').trim();
    // If the wrong file was named, such as that of a key, its contents must not leave this machine.
    let is_token = text.len() < MAX_BYTES
        && token.split('.').count() == 3
        && token.bytes().all(|byte| byte.is_ascii_graphic());
    let value = format!("Bearer {token}").parse().ok().filter(|_| is_token);
    let mut value: AsciiMetadataValue =
        value.ok_or_else(|| wrong("it must contain a JSON Web Token and nothing else"))?;
    value.set_sensitive(true);
    Ok(value)
}
