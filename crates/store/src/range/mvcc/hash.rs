//! A hash of everything in a range that can still be read. It is equal on all replicas at the same applied position, no
//! matter which garbage each of them has removed.

use blake3::Hasher;
use keys::Timestamp;
use raft::RangeId;
use storage::engine::{Cursor, Span, View};
use storage::key::{Local, decode_value, etcd, local, local_span, split_version, user_span};

use crate::command::etcd::EventId;
use crate::range::etcd::{Index, revisions_in};
use crate::range::gc::threshold_in;
use crate::range::state::codec;
use crate::range::{StateError, stored_intents};

/// Returns the hash of a range in `view`. It covers all range-local state, the intents, and the user data that can be read at the GC
/// threshold or above.
///
/// # Errors
/// Every error is fatal: the replica must stop.
pub fn state_hash<V: View>(view: &V, range: RangeId) -> Result<[u8; 32], StateError> {
    let threshold = threshold_in(view, range)?;
    let descriptor = codec::decode_descriptor_or_whole(range, view.get(&local(range, Local::Descriptor))?)?;
    let mut hash = Hasher::new();
    let (own, swept) = (local_span(range), etcd::swept_span());
    if own.contains(&swept.start) {
        add_all(&mut hash, view, &Span { end: swept.start, ..own.clone() })?;
        add_etcd(&mut hash, view)?;
        add_all(&mut hash, view, &Span { start: swept.end, ..own })?;
    } else {
        add_all(&mut hash, view, &own)?;
    }
    let versions = user_span(&descriptor.start, &descriptor.end);
    stored_intents(view, &versions)?.iter().try_for_each(|span| add_all(&mut hash, view, span))?;
    each_readable(view, &versions, threshold, |key, value| {
        add(&mut hash, key, value);
        Ok(())
    })?;
    Ok(hash.finalize().into())
}

/// Adds the tables of the etcd keyspace, without their garbage.
fn add_etcd<V: View>(hash: &mut Hasher, view: &V) -> Result<(), StateError> {
    let threshold = revisions_in(view)?.threshold;
    add_all(hash, view, &etcd::attachments_span(None))?;
    add_all(hash, view, &etcd::history_span(EventId::end_of(threshold).packed(), Timestamp::MAX))?;
    let index = Index(view.clone());
    each_readable(&index, &user_span(b"", b""), Timestamp(threshold.cast_unsigned()), |key, stored| {
        add(hash, key, stored);
        if let Some(put) = decode_value(stored)? {
            add(hash, key, &index.record(split_version(key)?.1, put)?);
        }
        Ok(())
    })
}

fn add_all<V: View>(hash: &mut Hasher, view: &V, span: &Span) -> Result<(), StateError> {
    each(view, span, |key, value| {
        add(hash, key, value);
        Ok(())
    })
}

/// Visits the versions that can be read at the threshold or above.
fn each_readable<V: View>(
    view: &V,
    span: &Span,
    threshold: Timestamp,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), StateError>,
) -> Result<(), StateError> {
    // The prefix of the last key, and whether its remaining versions are shadowed at the threshold.
    let (mut last, mut shadowed) = (Vec::<u8>::new(), false);
    each(view, span, |key, value| {
        let (prefix, version) = split_version(key)?;
        if last != prefix {
            last.clear();
            last.extend(prefix);
            shadowed = false;
        }
        // A tombstone at or below the threshold is equivalent to no version at all.
        if !shadowed && (version > threshold || decode_value(value)?.is_some()) {
            visit(key, value)?;
        }
        shadowed |= version <= threshold;
        Ok(())
    })
}

fn each<V: View>(
    view: &V,
    span: &Span,
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), StateError>,
) -> Result<(), StateError> {
    let mut cursor = view.cursor(span);
    cursor.seek(&span.start)?;
    while let Some((key, value)) = cursor.entry() {
        visit(key, value)?;
        cursor.next()?;
    }
    Ok(())
}

fn add(hash: &mut Hasher, key: &[u8], value: &[u8]) {
    for part in [key, value] {
        hash.update(&(part.len() as u64).to_le_bytes());
        hash.update(part);
    }
}
