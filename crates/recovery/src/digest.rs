//! The digest of a set of rows. It is part of the format of backups.

use std::ops::AddAssign;

use bytes::Bytes;
use proto::backup::v1::Row;

/// The sum of the BLAKE3 hashes of some rows, as four little-endian numbers that wrap around. It is the same however
/// the rows are ordered or divided.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Digest([u64; 4]);

impl Digest {
    /// Returns the digest of one version. It has no value if the key was deleted.
    #[must_use]
    pub fn of(key: &[u8], version: u64, value: Option<&[u8]>) -> Self {
        // In one piece, a long value is hashed twice as fast.
        let (version, length) = (version.to_le_bytes(), (key.len() as u64).to_le_bytes());
        let row =
            [&version[..], &length, key, &[u8::from(value.is_some())], value.unwrap_or_default()].concat();
        Self::from_bytes(blake3::hash(&row).as_bytes()).unwrap_or_default()
    }

    /// Returns the digest of one row.
    #[must_use]
    pub fn of_row(row: &Row) -> Self {
        Self::of(&row.key, row.version, row.value.as_deref())
    }

    /// Reads a digest. Returns `None` unless it has 32 bytes.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (&[a, b, c, d], []) = bytes.as_chunks() else { return None };
        Some(Self([a, b, c, d].map(u64::from_le_bytes)))
    }

    /// Returns its 32 bytes.
    #[must_use]
    pub fn to_bytes(self) -> Bytes {
        Bytes::copy_from_slice(self.0.map(u64::to_le_bytes).as_flattened())
    }
}

impl AddAssign for Digest {
    fn add_assign(&mut self, other: Self) {
        for (own, other) in self.0.iter_mut().zip(other.0) {
            *own = own.wrapping_add(other);
        }
    }
}
