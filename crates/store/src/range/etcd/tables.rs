//! The records of the keyspace in the engine.
//!
//! ```text
//! revisions = FORMAT revisions
//! lease     = FORMAT grant keys key-bytes
//! swept     = FORMAT event
//! attached  = FORMAT event                 the last put of the key
//! index     = a native tombstone, or a native value with: position metadata
//! history   = FORMAT timestamp change
//! ```
//!
//! The parts are encoded as in an [update](crate::command::etcd::Update). If a key changes twice in one revision, the
//! history has both changes, and the index the last.

use bytes::Bytes;
use keys::Timestamp;
use storage::FIRST_RANGE;
use storage::engine::{Batch, Cursor, EngineError, Span, View};
use storage::key::etcd::{INDEX_PREFIX, attachment, decode_history, history, index};
use storage::key::{Local, encode_value, local, version};

use crate::command::etcd::{Change, EventId, KeyValue, Metadata, NO_LEASE, Revision, Revisions};
use crate::range::state::codec::{decoded, encode_timestamp, encoded};
use crate::range::{StateError, read};
use crate::types::codec::{Malformed, Reader, Writer};

/// More than the numbers of a record take, in bytes.
const NUMBERS: usize = 96;

/// A put, as the index has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Indexed {
    pub(super) id: EventId,
    pub(super) metadata: Metadata,
}

/// A change, as the history has it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Record {
    /// The timestamp of its entry.
    pub(super) timestamp: Timestamp,
    pub(super) change: Change,
}

/// Returns a revision as the timestamp of a version in the index.
pub(super) fn as_version(revision: Revision) -> Timestamp {
    Timestamp(revision.cast_unsigned())
}

pub(super) fn index_key(key: &[u8], revision: Revision) -> Vec<u8> {
    index(&version(key, as_version(revision)))
}

/// Adds a change to all three tables. Returns the size of its record in the history.
pub(super) fn store(id: EventId, timestamp: Timestamp, change: &Change, batch: &mut Batch) -> usize {
    let Change { key, put, previous } = change;
    let indexed = put.as_ref().map(|(metadata, _)| {
        let mut out = Vec::with_capacity(NUMBERS);
        let mut writer = Writer::new(&mut out);
        writer.number(id.position.into());
        writer.etcd_metadata(metadata);
        out
    });
    batch.put(index_key(key, id.revision), encode_value(indexed.as_deref()));
    let (old, new) =
        (previous.map_or(NO_LEASE, |of| of.lease), put.as_ref().map_or(NO_LEASE, |of| of.0.lease));
    if old != new && old != NO_LEASE {
        batch.delete(attachment(old, key));
    }
    if new != NO_LEASE {
        batch.put(attachment(new, key), encode_timestamp(id.packed()));
    }
    let record = encoded(NUMBERS + key.len() + put.as_ref().map_or(0, |(_, value)| value.len()), |out| {
        out.timestamp(timestamp);
        out.etcd_change(change);
    });
    let bytes = record.len();
    batch.put(history(id.packed()), record);
    bytes
}

pub(super) fn store_revisions(revisions: &Revisions, batch: &mut Batch) {
    batch
        .put(local(FIRST_RANGE, Local::EtcdRevisions), encoded(NUMBERS, |out| out.etcd_revisions(revisions)));
}

pub(super) fn decode_revisions(stored: &Bytes) -> Result<Revisions, StateError> {
    decoded(Local::EtcdRevisions, stored, |from| from.etcd_revisions())
}

/// Returns the revisions of the keyspace in a view.
pub(in crate::range) fn revisions_in<V: View>(view: &V) -> Result<Revisions, StateError> {
    let stored = view.get(&local(FIRST_RANGE, Local::EtcdRevisions))?;
    stored.map_or(Ok(Revisions::default()), |stored| decode_revisions(&stored))
}

/// Reads all of `stored`, which is a part of `whole` if `read` returns any bytes.
pub(super) fn read_all<T>(
    stored: &[u8],
    whole: &Bytes,
    read: impl FnOnce(&mut Reader<'_>) -> Result<T, Malformed>,
) -> Result<T, StateError> {
    let mut reader = Reader::new(stored, whole);
    read(&mut reader).and_then(|found| reader.end().map(|()| found)).map_err(StateError::Etcd)
}

impl Indexed {
    /// Decodes an attachment to a lease. Its metadata have nothing but that lease, which is all that a delete needs.
    pub(super) fn attached(lease: i64, stored: &[u8]) -> Result<Self, StateError> {
        let id = read_all(stored.get(1..).unwrap_or_default(), &Bytes::new(), |from| from.timestamp())?;
        Ok(Self { id: EventId::unpacked(id), metadata: Metadata { lease, ..Metadata::default() } })
    }

    pub(super) fn decode(version: Timestamp, stored: &[u8]) -> Result<Self, StateError> {
        read_all(stored, &Bytes::new(), |from| {
            let id = EventId { revision: version.0.cast_signed(), position: from.small_number()? };
            Ok(Self { id, metadata: from.etcd_metadata()? })
        })
    }
}

impl Record {
    pub(super) fn decode(stored: &Bytes) -> Result<Self, StateError> {
        let read =
            |from: &mut Reader<'_>| Ok(Self { timestamp: from.timestamp()?, change: from.etcd_change()? });
        // The revisions have the same format, and are read first.
        read_all(stored.get(1..).unwrap_or_default(), stored, read)
    }

    /// Returns the record at a cursor in the history, with its encoding.
    pub(super) fn at(cursor: &impl Cursor) -> Result<Option<(EventId, Self, Bytes)>, StateError> {
        let Some((key, stored)) = cursor.entry() else { return Ok(None) };
        let id = decode_history(key).ok_or(StateError::Etcd(Malformed::Truncated))?;
        let stored = Bytes::copy_from_slice(stored);
        Ok(Some((EventId::unpacked(id), Self::decode(&stored)?, stored)))
    }

    /// Returns the encoding of a record that has to exist.
    pub(super) fn stored<V: View>(view: &V, id: EventId) -> Result<Bytes, StateError> {
        let missing = Malformed::NotCanonical { what: "a change is missing from the history" };
        view.get(&history(id.packed()))?.ok_or(StateError::Etcd(missing))
    }

    /// Returns the key as it was put, unless it was deleted.
    pub(super) fn into_put(self) -> Option<KeyValue> {
        self.change.put.map(|(metadata, value)| KeyValue { key: self.change.key, value, metadata })
    }
}

/// The index, as a view whose keys are those of native versions. So it shares their readers.
#[derive(Clone)]
pub(in crate::range) struct Index<V>(pub(in crate::range) V);

/// A position in the [`Index`].
pub(in crate::range) struct IndexCursor<C>(C);

impl<V: View> Index<V> {
    /// Returns the put that is in effect for a key at a revision.
    pub(super) fn put_at(&self, key: &[u8], at: Revision) -> Result<Option<Indexed>, StateError> {
        let decode = |version, stored: &[u8], _| Indexed::decode(version, stored);
        read::find(self, key, as_version(at), || Ok::<_, StateError>(()), decode)?.transpose()
    }

    /// Returns the encoded record in the history that belongs to a version and its value.
    pub(in crate::range) fn record(&self, version: Timestamp, put: &[u8]) -> Result<Bytes, StateError> {
        Record::stored(&self.0, Indexed::decode(version, put)?.id)
    }
}

impl<V: View> View for Index<V> {
    type Cursor<'a> = IndexCursor<V::Cursor<'a>>;

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.0.get(&index(key))
    }

    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.0.seek_version(index(&version), |key, value| found(&key[INDEX_PREFIX.len()..], value))
    }

    fn cursor(&self, span: &Span) -> Self::Cursor<'_> {
        IndexCursor(self.0.cursor(&index_span(span)))
    }

    fn cursor_at(&self, span: &Span, at: Timestamp) -> Self::Cursor<'_> {
        IndexCursor(self.0.cursor_at(&index_span(span), at))
    }
}

fn index_span(span: &Span) -> Span {
    Span { start: index(&span.start), end: index(&span.end) }
}

impl<C: Cursor> Cursor for IndexCursor<C> {
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.0.seek(&index(key))
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.0.seek_before(&index(key))
    }

    fn next(&mut self) -> Result<(), EngineError> {
        self.0.next()
    }

    fn prev(&mut self) -> Result<(), EngineError> {
        self.0.prev()
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.0.entry().map(|(key, value)| (&key[INDEX_PREFIX.len()..], value))
    }
}
