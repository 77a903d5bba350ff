//! The keys that backups are encrypted with.

use std::fmt;

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};

use crate::Error;

/// Tells keys apart without revealing them.
pub(super) type KeyId = [u8; 8];
/// Makes the key of one object.
pub(super) type Salt = [u8; 32];

/// A secret of 32 bytes.
#[derive(Clone)]
pub(super) struct Key([u8; 32]);

/// The keys for a place. The first one encrypts, and all of them decrypt. The default has none.
#[derive(Clone, Default)]
pub struct KeyRing(Vec<Key>);

impl fmt::Debug for KeyRing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} keys", self.0.len())
    }
}

impl KeyRing {
    /// Reads a key file: one key on each line, as 64 hexadecimal digits or in base64. A `#` begins a comment.
    ///
    /// # Errors
    /// A line is something else, or there is no key.
    pub fn parse(file: &[u8]) -> Result<Self, Error> {
        let wrong =
            |problem: String| Error::Setting(format!("{problem}: make a key with `openssl rand -hex 32`"));
        let text =
            charset::decode(file).map_err(|error| wrong(format!("the key file is no text ({error})")))?;
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim()).zip(1..);
        let key = |(line, number): (&str, usize)| {
            let decoded =
                HEXLOWER_PERMISSIVE.decode(line.as_bytes()).or_else(|_| BASE64.decode(line.as_bytes()));
            let key = decoded.ok().and_then(|bytes| bytes.try_into().ok()).map(Key);
            key.ok_or_else(|| wrong(format!("line {number} of the key file is not a key of 32 bytes")))
        };
        let keys = lines.filter(|(line, _)| !line.is_empty()).map(key).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() { Err(wrong("the key file has no key".to_owned())) } else { Ok(Self(keys)) }
    }

    pub(super) fn first(&self) -> Option<&Key> {
        self.0.first()
    }

    pub(super) fn find(&self, id: &KeyId) -> Option<&Key> {
        self.0.iter().find(|key| key.id() == *id)
    }
}

impl Key {
    pub(super) fn id(&self) -> KeyId {
        let derived = blake3::derive_key("KvCluster backup format 1: key id", &self.0);
        std::array::from_fn(|at| derived[at])
    }

    /// Returns the cipher of one object. No other has its key, so its blocks can simply be numbered.
    pub(super) fn cipher(&self, salt: &Salt) -> Option<LessSafeKey> {
        let derived =
            blake3::derive_key("KvCluster backup format 1: object key", [self.0, *salt].as_flattened());
        UnboundKey::new(&AES_256_GCM, &derived).ok().map(LessSafeKey::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_files_are_read_as_editors_save_them() {
        let ids =
            |file: &[u8]| KeyRing::parse(file).map(|ring| ring.0.iter().map(Key::id).collect::<Vec<_>>());
        let (hex, expected) = ("Ab".repeat(32), [Key([0xab; 32]).id()]);
        let utf16: Vec<u8> = format!("\u{feff}{hex}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        let commented = format!("# of 2026\n\n {} # new\r\n", BASE64.encode(&[0xab; 32]));
        for file in [hex.as_bytes(), &utf16, commented.as_bytes()] {
            assert_eq!(ids(file).unwrap(), expected);
        }
        for file in ["", "# none", "a password", &hex[2..]] {
            let error = ids(file.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("openssl rand") && !error.contains("password"), "{error}");
        }
    }
}
