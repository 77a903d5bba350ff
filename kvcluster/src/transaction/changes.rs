//! The writes of a transaction, which stay in the client until the commit.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use super::spans::{Spans, after, below};
use crate::error::Error;
use crate::query::Write;

#[derive(Debug, Default)]
pub(super) struct Changes {
    /// `None` deletes the key. These are newer than `cleared`.
    keys: BTreeMap<Bytes, Option<Bytes>>,
    /// The TTLs of those values in `keys` that have one.
    ttls: BTreeMap<Bytes, Duration>,
    cleared: Spans,
    /// Whether a span ended before its start, which the commit reports.
    backwards: bool,
}

impl Changes {
    pub(super) fn set(&mut self, key: Bytes, value: Option<Bytes>) {
        self.ttls.remove(&key);
        if value.is_none() && self.cleared.contains(&key) {
            self.keys.remove(&key);
        } else {
            self.keys.insert(key, value);
        }
    }

    pub(super) fn set_with_ttl(&mut self, key: Bytes, value: Bytes, ttl: Duration) {
        self.set(key.clone(), Some(value));
        self.ttls.insert(key, ttl);
    }

    pub(super) fn clear(&mut self, start: Bytes, end: Bytes) {
        self.backwards |= !end.is_empty() && start > end;
        // The nodes leave out SQL's keys, so the reads of the transaction must still find them.
        for (start, end) in proto::sql::deletable_ranges(start, end) {
            for key in Vec::from_iter(self.within(&start, &end).map(|(key, _)| key.clone())) {
                self.keys.remove(&key);
                self.ttls.remove(&key);
            }
            self.cleared.add(start, end);
        }
    }

    /// Returns what a key has after these changes, or `None` if they do not affect it.
    pub(super) fn get(&self, key: &Bytes) -> Option<Option<Bytes>> {
        self.keys.get(key).cloned().or_else(|| self.cleared.contains(key).then_some(None))
    }

    /// Returns the changes of single keys in a span, in ascending order.
    pub(super) fn within(
        &self,
        start: &Bytes,
        end: &Bytes,
    ) -> impl Iterator<Item = (&Bytes, &Option<Bytes>)> {
        self.keys.range::<Bytes, _>(start..).take_while(move |(key, _)| below(key, end))
    }

    pub(super) fn spans(&self) -> Spans {
        let mut spans = self.cleared.clone();
        self.keys.keys().for_each(|key| spans.add_key(key));
        spans
    }

    /// Returns operations that do not overlap: deleted spans are cut around the keys that were set later.
    pub(super) fn to_write(&self) -> Result<Write, Error> {
        if self.backwards {
            return Err(Error::Invalid {
                message: "a deleted range ends before its start: swap them".to_owned(),
            });
        }
        let mut write =
            self.keys.iter().fold(Write::new(), |write, (key, value)| match (value, self.ttls.get(key)) {
                (Some(value), Some(ttl)) => write.put_with_ttl(key.clone(), value.clone(), *ttl),
                (Some(value), None) => write.put(key.clone(), value.clone()),
                (None, _) => write.delete(key.clone()),
            });
        for (start, end) in self.cleared.bounds() {
            let mut from = start.clone();
            for (key, _) in self.within(start, end) {
                if from < key {
                    write = write.delete_range(from, key.clone());
                }
                from = after(key);
            }
            if below(&from, end) {
                write = write.delete_range(from, end.clone());
            }
        }
        Ok(write)
    }
}
