//! What a watch yields, and how that is put together from responses.

use std::mem::replace;
use std::time::Duration;

use bytes::Bytes;
use proto::v1::{self, WatchResponse};

use crate::error::Error;
use crate::response::ttl;

/// The limit for the events that wait for a checkpoint. They are those of one transaction, and only SQL has larger ones.
const MAX_HELD_BYTES: usize = 1 << 30;

/// A put or a delete. The expiry of a lease is a delete.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Event {
    /// The key.
    pub key: Bytes,
    /// The new value, or `None` if the key was deleted.
    pub value: Option<Bytes>,
    /// The timestamp of the write.
    pub version: u64,
    /// The TTL that the value was put with, if any.
    pub ttl: Option<Duration>,
}

impl Event {
    pub(super) fn from_proto(v1::Event { key, version, deleted, value, ttl_millis, .. }: v1::Event) -> Self {
        Self { key, value: (!deleted).then_some(value), version, ttl: ttl(ttl_millis) }
    }
}

/// The events of whole transactions.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Changes {
    /// The events, ordered by version and then by key.
    pub events: Vec<Event>,
    /// After these events, the watch has yielded all that are at or below this timestamp, and no others.
    pub checkpoint: u64,
}

impl Changes {
    /// Returns the events of one version after another. A transaction is never divided.
    pub fn transactions(&self) -> impl Iterator<Item = &[Event]> {
        self.events.chunk_by(|a, b| a.version == b.version)
    }
}

/// The events of one stream that no checkpoint covers yet.
#[derive(Debug, Default)]
pub(super) struct Held {
    events: Vec<Event>,
    bytes: usize,
}

impl Held {
    /// Takes a response, and returns the events that its checkpoint covers.
    pub(super) fn release(&mut self, response: WatchResponse) -> Result<Changes, Error> {
        let WatchResponse { events, checkpoint } = response;
        for event in events.into_iter().map(Event::from_proto) {
            self.bytes += size(&event);
            self.events.push(event);
        }
        let events = match self.events.partition_point(|event| event.version <= checkpoint) {
            0 => Vec::new(),
            covered => {
                let rest = self.events.split_off(covered);
                self.bytes = rest.iter().map(size).sum();
                replace(&mut self.events, rest)
            }
        };
        if self.bytes > MAX_HELD_BYTES {
            let (size, limit) = (self.bytes as u64, MAX_HELD_BYTES as u64);
            return Err(Error::TooLarge { what: "a watched transaction".to_owned(), size, limit });
        }
        Ok(Changes { events, checkpoint })
    }
}

fn size(event: &Event) -> usize {
    size_of::<Event>() + event.key.len() + event.value.as_ref().map_or(0, Bytes::len)
}
