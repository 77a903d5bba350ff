//! Predicts what the store will read for a request. The store reads whatever a wrong or incomplete guess leaves out.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, Engine, EngineError, View};
use storage::key::etcd::index;
use storage::key::{user_span, version};
use store::command::etcd::{self, Command, Delete, KeyRange, Range, Txn};
use store::command::request::{Operation, Query, Read, Request, Scan, Test, Write};

/// The most lookups for one request. Those of other requests queue behind them.
const MAX_KEYS: usize = 64;
/// A scan is only read until it has passed this many bytes. The store decides where a longer page ends.
const SCAN_BYTES: usize = 64 << 10;

/// A read of the engine.
pub(super) enum Lookup {
    /// The newest version of a key.
    Key(Bytes),
    /// The same in the index of the etcd keyspace.
    EtcdKey(Bytes),
    /// The beginning of a page.
    Scan(Scan),
}

/// The part of a request that leads to at least one lookup. Finding it allocates nothing, as that is done for every
/// request.
pub(super) enum Reads<'a> {
    Get(&'a Bytes),
    Scan(&'a Scan),
    Write(&'a Write),
    Txn(&'a Txn),
}

impl<'a> Reads<'a> {
    pub(super) fn of(request: &'a Request) -> Option<Self> {
        match request {
            Request::Read(Read { query: Query::Get { key }, .. }) => Some(Self::Get(key)),
            Request::Read(Read { query: Query::Scan(scan), .. }) => Some(Self::Scan(scan)),
            Request::Write(write) => keys_of_write(write).next().map(|_| Self::Write(write)),
            Request::Etcd(command) => match &**command {
                Command::Txn(txn) => keys_of_txn(txn).next().map(|_| Self::Txn(txn)),
                _ => None,
            },
            _ => None,
        }
    }

    /// Returns the lookups, of which there is at least one.
    pub(super) fn lookups(self) -> Vec<Lookup> {
        match self {
            Self::Get(key) => vec![Lookup::Key(key.clone())],
            Self::Scan(scan) => vec![Lookup::Scan(scan.clone())],
            Self::Write(write) => distinct(keys_of_write(write)).map(Lookup::Key).collect(),
            Self::Txn(txn) => distinct(keys_of_txn(txn)).map(Lookup::EtcdKey).collect(),
        }
    }
}

impl Lookup {
    /// Reads the data, which leaves them in the cache. The engine may also keep the result for a key.
    pub(super) fn read(&self, engine: &impl Engine) -> Result<(), EngineError> {
        match self {
            Self::Key(key) => engine.prefetch_version(version(key, Timestamp::MAX)),
            Self::EtcdKey(key) => engine.prefetch_version(index(&version(key, Timestamp::MAX))),
            Self::Scan(scan) => read_scan(scan, &engine.view()),
        }
    }
}

/// A put reads nothing, but a delete only leaves a tombstone if its key exists.
fn keys_of_write(write: &Write) -> impl Iterator<Item = &Bytes> {
    let tested = write.conditions.iter().filter(|condition| {
        !matches!(
            condition.test,
            Test::Unchanged { end: Some(_), .. } | Test::BarrierAtMost(_) | Test::Held(_)
        )
    });
    let deleted = write.operations.iter().filter_map(|operation| match operation {
        Operation::Delete { key } => Some(key),
        Operation::Put { .. } | Operation::PutWithTtl { .. } | Operation::DeleteRange { .. } => None,
    });
    tested.map(|condition| &condition.key).chain(deleted)
}

/// Here a put reads its key too, for the create revision and the version.
fn keys_of_txn(txn: &Txn) -> impl Iterator<Item = &Bytes> {
    fn single(keys: &KeyRange) -> Option<&Bytes> {
        keys.end.is_empty().then_some(&keys.key)
    }
    let used = txn.operations().filter_map(|operation| match operation {
        etcd::Operation::Put(put) => Some(&put.key),
        etcd::Operation::Range(Range { keys, .. }) | etcd::Operation::Delete(Delete { keys, .. }) => {
            single(keys)
        }
        etcd::Operation::Txn(_) => None,
    });
    txn.compares.iter().filter_map(|compare| single(&compare.keys)).chain(used)
}

fn distinct<'a>(keys: impl Iterator<Item = &'a Bytes>) -> impl Iterator<Item = Bytes> {
    let mut keys: Vec<_> = keys.take(MAX_KEYS).collect();
    keys.sort_unstable();
    keys.dedup();
    keys.into_iter().cloned()
}

/// Like the store, this steps past the last row. But it counts versions as rows, so it may stop too early.
fn read_scan(scan: &Scan, view: &impl View) -> Result<(), EngineError> {
    let span = user_span(&scan.start, &scan.end);
    let mut cursor = view.cursor(&span);
    if scan.reverse { cursor.seek_before(&span.end) } else { cursor.seek(&span.start) }?;
    let (mut rows, mut bytes) = (0, 0);
    while let Some((key, value)) = cursor.entry() {
        (rows, bytes) = (rows + 1, bytes + key.len() + value.len());
        if scan.limit > 0 && rows > scan.limit || bytes >= SCAN_BYTES {
            break;
        }
        if scan.reverse { cursor.prev() } else { cursor.next() }?;
    }
    Ok(())
}
