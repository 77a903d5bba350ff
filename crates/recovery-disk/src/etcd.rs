//! Reads the etcd keyspace as rows, and builds a new one from them.
//!
//! Loaded rows are collected as versions, so they may come in any order and more than once. The tables are built from
//! these in the order of their keys, which makes them the same on every node.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::Timestamp;
use proto::admin::v1::{DescribeEtcdResponse, EtcdPage, FoundingPlan, ReadEtcdChangesResponse};
use proto::backup::v1::{EtcdLease, EtcdValue, Row};
use recovery::Digest;
use recovery::etcd::Item;
use storage::engine::{Batch, Cursor, Engine, Span, View};
use storage::key::{Tag, decode_value, decode_version, encode_value, version};
use store::command::etcd::{Grant, KeyRange, KeyValue, Metadata, NO_LEASE, REVISION_JUMP, Revision};
use store::range::StateError;
use store::range::etcd::{Failure, NewKeyspace, Reader};
use store::types::Owner;

use crate::Error;

/// About the size of a page, and of a write to the engine.
const PAGE_BYTES: usize = 1 << 20;
/// The TTL in seconds of a lease that a key names, but that had ended before a backup listed the leases.
const UNKNOWN_TTL: i64 = 60;
const FOREIGN: Error = Error::Row("is neither a key nor a lease of the etcd keyspace");

/// Returns the revision of a keyspace with so many leases, or 0 if it is not in use.
pub(crate) fn if_used(revision: Revision, leases: usize) -> Revision {
    if revision > 1 || leases > 0 { revision } else { 0 }
}

/// Returns a key as the store has it.
#[must_use]
pub fn key_value(key: Bytes, of: EtcdValue) -> KeyValue {
    let EtcdValue { value, create_revision, mod_revision, version, lease } = of;
    KeyValue { key, value, metadata: Metadata { create_revision, mod_revision, version, lease } }
}

fn put(KeyValue { key, value, metadata }: KeyValue) -> Item {
    let Metadata { create_revision, mod_revision, version, lease } = metadata;
    Item::Key(key, Some(EtcdValue { value, create_revision, mod_revision, version, lease }))
}

/// Describes the keyspace at a timestamp.
///
/// # Errors
/// The data cannot be read.
pub fn describe<V: View>(
    reader: &Reader<V>,
    timestamp: Timestamp,
) -> Result<DescribeEtcdResponse, StateError> {
    let oldest = reader.revisions().threshold;
    if reader.revisions().import.is_some() {
        return Ok(DescribeEtcdResponse { revision: oldest, oldest, importing: true, leases: Vec::new() });
    }
    let lease = |Grant { id, ttl, owner }| {
        let owner = owner.map(|Owner(hash)| Bytes::copy_from_slice(&hash)).unwrap_or_default();
        Item::Lease(id, EtcdLease { ttl, owner }).row(0)
    };
    let leases: Vec<_> = reader.leases()?.into_iter().map(|of| lease(of.grant)).collect();
    let revision = if_used(reader.revision_at(timestamp)?, leases.len());
    Ok(DescribeEtcdResponse { revision, oldest, importing: false, leases })
}

/// Returns the page of the keys at a revision that begins at `start`.
///
/// # Errors
/// The revision is not kept, or the data cannot be read.
pub fn scan<V: View>(reader: &Reader<V>, revision: Revision, start: Bytes) -> Result<EtcdPage, Failure> {
    let all = KeyRange::all();
    let keys = KeyRange { key: start.max(all.key), ..all };
    let (kvs, more) = reader.chunk(&keys, revision, false, (usize::MAX, PAGE_BYTES))?;
    let resume = kvs.last().filter(|_| more).map(|last| [&last.key[..], &[0]].concat().into());
    Ok(EtcdPage { rows: kvs.into_iter().map(|kv| put(kv).row(0)).collect(), resume })
}

/// Returns the first page of the changes between two revisions.
///
/// # Errors
/// They are not kept, or the data cannot be read.
pub fn changes<V: View>(
    reader: &Reader<V>,
    after: Revision,
    until: Revision,
) -> Result<ReadEtcdChangesResponse, Failure> {
    let (events, reached) = reader.changes(after, until, PAGE_BYTES)?;
    // Of two changes of a key in one revision, the last counts.
    let mut rows = BTreeMap::new();
    for event in events {
        let item = if event.is_delete { Item::Key(event.kv.key, None) } else { put(event.kv) };
        let row = item.row(event.timestamp.0);
        rows.insert((event.revision, row.key.clone()), row);
    }
    Ok(ReadEtcdChangesResponse { rows: rows.into_values().collect(), reached })
}

/// Returns a page of the keyspace that [`adopt`](crate::adopt) or [`found`](crate::found) has left in an engine. Both
/// give the same rows. The first page begins with the leases.
///
/// # Errors
/// The data cannot be read.
pub fn read<E: Engine>(engine: &E, start: Bytes) -> Result<EtcdPage, Error> {
    let reader = Reader::open(engine.view().in_passing())?;
    if reader.revisions().import.is_some() {
        return Ok(EtcdPage::default());
    }
    let leases = if start.is_empty() { describe(&reader, Timestamp::MAX)?.leases } else { Vec::new() };
    let mut page = scan(&reader, reader.revisions().current, start)?;
    page.rows.splice(..0, leases);
    Ok(page)
}

fn collected() -> Span {
    Span { start: vec![Tag::Etcd as u8], end: vec![Tag::Etcd as u8 + 1] }
}

/// Collects rows for [`found`](crate::found). Loading one again changes nothing.
///
/// # Errors
/// The disk has failed, or a row does not fit the plan.
pub fn load<E: Engine>(engine: &E, plan: &FoundingPlan, rows: &[Row]) -> Result<(), Error> {
    if plan.etcd_revision == 0 {
        return Err(Error::DropsEtcd);
    }
    let mut batch = Batch { changes: Vec::with_capacity(rows.len()) };
    for row in rows {
        Item::read(&row.key, row.value.clone()).ok_or(FOREIGN)?;
        let key = [collected().start, version(&row.key, Timestamp(row.version))].concat();
        batch.put(key, encode_value(row.value.as_deref()));
    }
    Ok(engine.write(batch)?)
}

/// Visits the loaded rows, by key and then from new to old.
fn each_loaded<E: Engine>(
    engine: &E,
    mut visit: impl FnMut(&[u8], u64, Option<&[u8]>) -> Result<(), Error>,
) -> Result<(), Error> {
    let (view, span) = (engine.view().in_passing(), collected());
    let (mut cursor, mut buffer) = (view.cursor(&span), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, value)) = cursor.entry() {
        let (key, version) =
            decode_version(&key[span.start.len()..], &mut buffer).map_err(StateError::from)?;
        visit(key, version.0, decode_value(value).map_err(StateError::from)?)?;
        cursor.next()?;
    }
    Ok(())
}

/// Returns the digest of the loaded rows.
///
/// # Errors
/// They cannot be read.
pub fn digest<E: Engine>(engine: &E) -> Result<Digest, Error> {
    let mut digest = Digest::default();
    each_loaded(engine, |key, version, value| {
        digest += Digest::of(key, version, value);
        Ok(())
    })?;
    Ok(digest)
}

/// Turns the newest loaded version of each row into the keyspace, durably.
pub(crate) fn build<E: Engine>(engine: &E, plan: &FoundingPlan) -> Result<(), Error> {
    let restored_at = plan.origin.as_ref().map_or(0, |origin| origin.timestamp);
    let mut keyspace = NewKeyspace::new(plan.etcd_revision + REVISION_JUMP);
    // Leases have no history. One that was seen at another time only counts if a key names it.
    let mut seen = BTreeMap::new();
    let (mut last, mut batch, mut bytes) = (Bytes::new(), Batch::default(), 0);
    each_loaded(engine, |key, version, value| {
        if last == key {
            return Ok(());
        }
        last = Bytes::copy_from_slice(key);
        match Item::read(&last, value.map(Bytes::copy_from_slice)).ok_or(FOREIGN)? {
            Item::Lease(id, EtcdLease { ttl, owner }) => {
                let grant = Grant { id, ttl, owner: owner[..].try_into().ok().map(Owner) };
                if version == restored_at { keyspace.add_lease(grant) } else { _ = seen.insert(id, grant) }
            }
            Item::Key(key, Some(value)) => {
                let (id, kv) = (value.lease, key_value(key, value));
                if id != NO_LEASE && !keyspace.has_lease(id) {
                    keyspace.add_lease(seen.remove(&id).unwrap_or(Grant {
                        id,
                        ttl: UNKNOWN_TTL,
                        owner: None,
                    }));
                }
                bytes += kv.size();
                keyspace.add_key(kv, &mut batch)?;
            }
            Item::Key(_, None) => {}
        }
        if bytes >= PAGE_BYTES {
            bytes = 0;
            engine.write(std::mem::take(&mut batch))?;
        }
        Ok(())
    })?;
    engine.write(batch)?;
    engine.write(keyspace.finish())?;
    Ok(engine.remove(&[collected()])?)
}
