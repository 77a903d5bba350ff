//! The keys that backups are encrypted with.

use std::fmt;

use data_encoding::{BASE64, BASE64URL, HEXLOWER_PERMISSIVE};
use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};

use super::pasted::bare;
use crate::Error;

/// Tells keys apart without revealing them.
pub(super) type KeyId = [u8; 8];
/// Makes the key of one object.
pub(super) type Salt = [u8; 32];

/// A secret of 32 bytes.
#[derive(Clone)]
pub(super) struct Key([u8; 32]);

/// The keys for a destination. The first one encrypts, and all of them decrypt. The default has none.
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
        let text = user_input::file_text(file)
            .map_err(|error| wrong(format!("the key file cannot be read ({error})")))?;
        let text = text.replace("\r\n", "\n");
        let lines =
            text.split(['\n', '\r']).map(|line| bare(line.split('#').next().unwrap_or_default())).zip(1..);
        let key = |(line, number): (&str, usize)| match Key::parse(line.as_bytes()) {
            Some(key) => Ok(key),
            // `kubectl get secret` prints a file like this.
            None if BASE64.decode(line.as_bytes()).is_ok_and(|file| Self::parse(&file).is_ok()) => {
                Err(Error::Setting(format!(
                    "line {number} is a whole key file in base64: decode it with `base64 -d`"
                )))
            }
            None => Err(wrong(format!("line {number} of the key file is not a key of 32 bytes"))),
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
    fn parse(text: &[u8]) -> Option<Self> {
        // Base64 needs its padding. Otherwise a hexadecimal key that was cut off could pass for it.
        let encodings = [HEXLOWER_PERMISSIVE, BASE64, BASE64URL];
        encodings.iter().find_map(|encoding| encoding.decode(text).ok()?.try_into().ok()).map(Self)
    }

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
        for file in [format!("# new\r{hex}\r"), format!("\"{hex}\""), format!("#\n\u{feff}{hex}\u{200b}")] {
            assert_eq!(ids(file.as_bytes()).unwrap(), expected, "{file:?}");
        }
        assert_eq!(ids(format!("{hex} # new\r{hex} # old").as_bytes()).unwrap().len(), 2);
        let secret = BASE64.encode(format!("{hex}\n").as_bytes());
        assert!(ids(secret.as_bytes()).unwrap_err().to_string().contains("base64 -d"));
        for file in ["", "# none", "a password", &hex[2..]] {
            let error = ids(file.as_bytes()).unwrap_err().to_string();
            assert!(error.contains("openssl rand") && !error.contains("password"), "{error}");
        }
    }
}
