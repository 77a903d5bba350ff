//! Notifications as they are stored.
//!
//! A value is a format byte, the id of the database and the process id (4 bytes each), and then channels and payloads in
//! turn, each followed by a zero byte. The notifications of a commit fill as many keys as they need, in their order.

use std::sync::Arc;

use bytes::Bytes;
use sql_catalog::keys;
use sql_txn::Database;
use sql_types::Oid;

use crate::Login;

const FORMAT: u8 = 1;
/// A value is full once it takes this fraction of what the store allows.
const VALUE_SHARE: usize = 4;
/// Roughly the memory that a notification takes beside its texts, in bytes.
const OVERHEAD_BYTES: usize = 192;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Notification {
    pub channel: String,
    pub payload: String,
}

impl Notification {
    pub fn bytes(&self) -> usize {
        OVERHEAD_BYTES + self.channel.len() + self.payload.len()
    }
}

/// Returns the keys and values for the notifications of a commit.
pub(super) fn encode(
    database: &Database,
    login: &Login,
    notifications: &[Arc<Notification>],
) -> Vec<(Bytes, Bytes)> {
    let (process_id, full) = (login.process_id.to_be_bytes(), database.limits().value_bytes / VALUE_SHARE);
    let mut values = Vec::<Vec<u8>>::new();
    for notification in notifications {
        let open = values.pop_if(|value| value.len() < full);
        let mut value =
            open.unwrap_or_else(|| [&[FORMAT][..], &login.database.to_be_bytes(), &process_id].concat());
        for text in [&notification.channel, &notification.payload] {
            value.extend(text.bytes().chain([0]));
        }
        values.push(value);
    }
    let key = |count: u32| {
        [keys::NOTIFICATIONS, &database.gateway().to_be_bytes(), &process_id, &count.to_be_bytes()].concat()
    };
    (0..).zip(values).map(|(count, value)| (key(count).into(), value.into())).collect()
}

/// Returns the database, the process id and the notifications in a value, unless that has another format.
pub(super) fn decode(value: &[u8]) -> Option<(Oid, i32, impl Iterator<Item = Notification>)> {
    let (database, rest) = value.strip_prefix(&[FORMAT])?.split_first_chunk()?;
    let (process_id, rest) = rest.split_first_chunk()?;
    let mut texts = str::from_utf8(rest).ok()?.split_terminator('\0').map(str::to_owned);
    let notifications =
        std::iter::from_fn(move || Some(Notification { channel: texts.next()?, payload: texts.next()? }));
    Some((Oid::from_be_bytes(*database), i32::from_be_bytes(*process_id), notifications))
}

#[cfg(test)]
mod tests {
    #[test]
    fn notifications_keep_their_format() {
        let (database, process_id, notifications) =
            super::decode(b"\x01\0\0\0\x05\0\x10\0\x02a\0one\0b\0\0").unwrap();
        let texts = Vec::from_iter(notifications.map(|it| format!("{}: {}", it.channel, it.payload)));
        assert_eq!(
            (database, process_id, texts),
            (5, 0x10_0002, vec!["a: one".to_owned(), "b: ".to_owned()])
        );
    }
}
