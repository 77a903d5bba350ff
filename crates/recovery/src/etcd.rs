//! The etcd keyspace as rows. This is a part of the formats of backups and exports, which `EtcdLayer` describes.

use bytes::Bytes;
use prost::Message;
use proto::backup::v1::{EtcdLease, EtcdValue, Row};

/// The first byte of the key of a row. Leases sort before their keys.
const LEASE: u8 = 1;
const KEY: u8 = 2;

/// What a row stands for.
#[derive(Clone, PartialEq, Debug)]
pub enum Item {
    /// A lease, with its id.
    Lease(i64, EtcdLease),
    /// A key, and what it holds unless it was deleted.
    Key(Bytes, Option<EtcdValue>),
}

impl Item {
    /// Returns it as a row with this version.
    #[must_use]
    pub fn row(&self, version: u64) -> Row {
        let (key, value) = match self {
            Self::Lease(id, lease) => {
                ([&[LEASE][..], &id.to_be_bytes()].concat(), Some(lease.encode_to_vec()))
            }
            Self::Key(key, value) => ([&[KEY][..], key].concat(), value.as_ref().map(Message::encode_to_vec)),
        };
        Row { key: key.into(), version, value: value.map(Bytes::from), ttl_millis: 0 }
    }

    /// Reads the key and the value of a row. Returns `None` if it is not one of the keyspace.
    #[must_use]
    pub fn read(key: &Bytes, value: Option<Bytes>) -> Option<Self> {
        match &key[..] {
            [LEASE, id @ ..] => {
                let (id, lease) = (i64::from_be_bytes(id.try_into().ok()?), EtcdLease::decode(value?).ok()?);
                (id != 0 && lease.ttl > 0).then_some(Self::Lease(id, lease))
            }
            [KEY, _, ..] => Some(Self::Key(key.slice(1..), value.map(EtcdValue::decode).transpose().ok()?)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_keep_their_format() {
        let value =
            EtcdValue { value: "v".into(), create_revision: 2, mod_revision: 3, version: 4, lease: 5 };
        let lease = EtcdLease { ttl: 9, owner: Bytes::new() };
        let rows: [(_, &[u8], Option<&[u8]>); 3] = [
            (Item::Lease(5, lease), b"\x01\0\0\0\0\0\0\0\x05", Some(b"\x08\x09")),
            (
                Item::Key("k".into(), Some(value)),
                b"\x02k",
                Some(b"\x0a\x01v\x10\x02\x18\x03\x20\x04\x28\x05"),
            ),
            (Item::Key("k".into(), None), b"\x02k", None),
        ];
        for (item, key, value) in rows {
            let row = item.row(7);
            assert_eq!((&row.key[..], row.value.as_deref()), (key, value));
            assert_eq!(Item::read(&row.key, row.value), Some(item));
        }
        for key in ["", "\x01short", "\x02", "native"] {
            assert_eq!(Item::read(&key.into(), Some("\x08\x09".into())), None, "{key:?}");
        }
    }
}
