//! Tables: runs of sorted entries that carry a range to another node.
//!
//! ```text
//! content = MAGIC FORMAT entry*        the hash covers all of it
//! entry   = u32 u32 key value          lengths of key and value, little-endian; keys rise strictly
//! ```
//!
//! The bytes depend only on the entries, so equal content has the same hash on all nodes, and does not have to be sent.
//! For the same reason, the keys determine where a table ends, and not only its size: after an insertion, the tables
//! soon end at the same keys as before. A table consists of small parts, which end in the same way. If two nodes have
//! almost the same entries, only the parts that differ are sent.
//!
//! Tables leave out the versions that are shadowed at a GC threshold. A compaction may drop those from the view, and a
//! table has to be the same when it is read again.

use bytes::{Buf, Bytes};
use keys::Timestamp;

use crate::engine::{Cursor, EngineError, IngestEntry, STEPS_BEFORE_SEEK, Span, View};
use crate::garbage::Shadowing;
use crate::key::after_versions;

const MAGIC: &[u8; 7] = b"KVTABLE";
const FORMAT: u8 = 1;
/// The length of the magic bytes and the format.
const HEADER: usize = MAGIC.len() + 1;
/// Number of bytes before the key of an entry.
const LENGTHS: usize = 8;
/// The longest key or value. Longer ones are refused, so that every length fits.
const MAX_LENGTH: usize = 1 << 30;

/// The hash of a part.
pub type PartHash = [u8; 16];

/// The content of a table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Content(Bytes);

/// A table that was cut from a view.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cut {
    /// The first key.
    pub first: Vec<u8>,
    /// The last key.
    pub last: Vec<u8>,
    /// The number of entries.
    pub entries: u64,
    /// The entries.
    pub content: Content,
}

/// Returns the lowest key that sorts after `key`.
#[must_use]
pub fn behind(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Reads the first table of the entries of `view` in `span`, or `None` if there are no entries. It has about
/// `table_bytes`, and at most twice that plus one entry. The next table starts [`behind`] its last key.
///
/// # Errors
/// Every error is fatal: the process must stop.
pub fn cut<V: View>(
    view: &V,
    span: &Span,
    threshold: Timestamp,
    table_bytes: u64,
) -> Result<Option<Cut>, EngineError> {
    collect(view, span, threshold, |size, key, entry_bytes| ends(size, key, entry_bytes, table_bytes))
}

/// Reads the entries of `view` in `span` as one table, or `None` if there are no entries. Stops after about `limit`
/// bytes.
///
/// # Errors
/// Every error is fatal: the process must stop.
pub fn read<V: View>(
    view: &V,
    span: &Span,
    threshold: Timestamp,
    limit: u64,
) -> Result<Option<Content>, EngineError> {
    let whole = collect(view, span, threshold, |size, _, _| size >= limit)?;
    Ok(whole.map(|cut| cut.content))
}

fn collect<V: View>(
    view: &V,
    span: &Span,
    threshold: Timestamp,
    is_last: impl Fn(u64, &[u8], u64) -> bool,
) -> Result<Option<Cut>, EngineError> {
    let (mut cursor, mut shadowing) = (view.cursor(span), Shadowing::default());
    // The last version of the table before may shadow the first ones of this table.
    if let Some(last) = span.start.strip_suffix(&[0]) {
        shadowing.is_shadowed(last, threshold);
    }
    cursor.seek(&span.start)?;
    skip_shadowed(&mut cursor, &mut shadowing, threshold)?;
    let Some((first, _)) = cursor.entry() else { return Ok(None) };
    let (first, mut last, mut entries) = (first.to_vec(), Vec::new(), 0);
    let mut content = [MAGIC.as_slice(), &[FORMAT]].concat();
    while let Some((key, value)) = cursor.entry() {
        push(&mut content, key, value)?;
        entries += 1;
        last.clear();
        last.extend_from_slice(key);
        if is_last(content.len() as u64, key, (LENGTHS + key.len() + value.len()) as u64) {
            break;
        }
        cursor.next()?;
        skip_shadowed(&mut cursor, &mut shadowing, threshold)?;
    }
    Ok(Some(Cut { first, last, entries, content: Content(content.into()) }))
}

fn skip_shadowed(
    cursor: &mut impl Cursor,
    shadowing: &mut Shadowing,
    threshold: Timestamp,
) -> Result<(), EngineError> {
    let mut steps = 0;
    while cursor.entry().is_some_and(|(key, _)| shadowing.is_shadowed(key, threshold)) {
        steps += 1;
        if steps < STEPS_BEFORE_SEEK {
            cursor.next()?;
        } else {
            let mut next_key = Vec::new();
            after_versions(shadowing.prefix(), &mut next_key);
            cursor.seek(&next_key)?;
        }
    }
    Ok(())
}

fn push(content: &mut Vec<u8>, key: &[u8], value: &[u8]) -> Result<(), EngineError> {
    for part in [key, value] {
        let length = u32::try_from(part.len()).ok().filter(|length| *length as usize <= MAX_LENGTH);
        let too_long = || EngineError::Refused { detail: "an entry is too long for a table".into() };
        content.extend_from_slice(&length.ok_or_else(too_long)?.to_le_bytes());
    }
    content.extend_from_slice(key);
    content.extend_from_slice(value);
    Ok(())
}

/// Returns whether a run of `size` bytes ends with this entry. From half of the target size on, every byte is equally
/// likely to end it, so that the average run has about the target size.
fn ends(size: u64, key: &[u8], entry_bytes: u64, target: u64) -> bool {
    let half = (target / 2).max(1);
    let drawn = u64::from(crc32fast::hash(key)).saturating_mul(half);
    size >= half && (drawn >> 32 < entry_bytes || size >= target.saturating_mul(2))
}

impl Content {
    /// Returns the BLAKE3 hash, by which the list of a snapshot names the table.
    #[must_use]
    pub fn hash(&self) -> [u8; 32] {
        blake3::hash(&self.0).into()
    }

    /// Wraps bytes that another node has sent. Call [`Content::is_valid`] before anything else.
    #[must_use]
    pub fn received(bytes: Bytes) -> Self {
        Self(bytes)
    }

    /// Puts parts together.
    #[must_use]
    pub fn of_parts(parts: &[Bytes]) -> Self {
        let mut content = Vec::with_capacity(HEADER + parts.iter().map(Bytes::len).sum::<usize>());
        content.extend_from_slice(MAGIC);
        content.push(FORMAT);
        parts.iter().for_each(|part| content.extend_from_slice(part));
        Self(content.into())
    }

    /// Returns the encoded content.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// Returns the size in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns whether this is a complete table whose keys rise, start in `span`, and end with `last`.
    #[must_use]
    pub fn is_valid(&self, span: &Span, last: &[u8]) -> bool {
        if self.0.get(..HEADER).is_none_or(|header| header != [MAGIC.as_slice(), &[FORMAT]].concat()) {
            return false;
        }
        let (mut rest, mut before) = (&self.0[HEADER..], None::<&[u8]>);
        while !rest.is_empty() {
            let Some((key, value)) = split(&mut rest) else { return false };
            let is_in_order = before.is_none_or(|before| before < key);
            if !is_in_order || !span.contains(key) || value.len() > MAX_LENGTH {
                return false;
            }
            before = Some(key);
        }
        before == Some(last)
    }

    /// Returns the entries of a valid table.
    pub fn entries(&self) -> impl Iterator<Item = IngestEntry> + use<> {
        let (content, mut at) = (self.0.clone(), HEADER);
        std::iter::from_fn(move || {
            let mut rest = content.get(at..).filter(|rest| !rest.is_empty())?;
            let Some((key, value)) = split(&mut rest) else {
                at = content.len();
                return Some(Err(EngineError::Corruption { detail: "a table ends within an entry".into() }));
            };
            at = content.len() - rest.len();
            Some(Ok((content.slice_ref(key), content.slice_ref(value))))
        })
    }

    /// Returns the parts of a valid table. Each is a run of whole entries of about `part_bytes`, but at least one.
    #[must_use]
    pub fn parts(&self, part_bytes: u32) -> Vec<Bytes> {
        let mut parts = Vec::new();
        let mut rest = &self.0[HEADER.min(self.0.len())..];
        let mut part = rest;
        while let Some((key, value)) = split(&mut rest) {
            let size = (part.len() - rest.len()) as u64;
            if ends(size, key, (LENGTHS + key.len() + value.len()) as u64, part_bytes.into())
                || rest.is_empty()
            {
                parts.push(self.0.slice_ref(&part[..size as usize]));
                part = rest;
            }
        }
        parts
    }
}

/// Returns the hash of a part.
#[must_use]
pub fn part_hash(part: &[u8]) -> PartHash {
    let hash: [u8; 32] = blake3::hash(part).into();
    // 128 bits are enough, because the hash of the whole table is checked as well.
    hash.first_chunk().copied().unwrap_or_default()
}

/// Splits the first entry off.
fn split<'a>(rest: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let (lengths, entry) = rest.split_first_chunk::<LENGTHS>()?;
    let mut lengths = &lengths[..];
    let (key, value) = (lengths.get_u32_le() as usize, lengths.get_u32_le() as usize);
    let (key, entry) = entry.split_at_checked(key)?;
    let (value, entry) = entry.split_at_checked(value)?;
    *rest = entry;
    Some((key, value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Batch, Engine};
    use crate::key::version;
    use crate::memory::MemoryEngine;
    use std::collections::BTreeSet;

    const TARGET: u64 = 10_000;
    const PART: u32 = 2_000;

    fn span() -> Span {
        Span { start: vec![0], end: vec![0xff] }
    }

    /// Returns an engine with many entries, and one more with the key `extra`.
    fn engine(extra: &[u8]) -> MemoryEngine {
        let engine = MemoryEngine::default();
        let mut batch = Batch::default();
        for number in 0..5_000u32 {
            batch.put(number.to_be_bytes().to_vec(), vec![number as u8; 100]);
        }
        batch.put(extra.to_vec(), Bytes::new());
        engine.write(batch).expect("memory does not fail");
        engine
    }

    fn tables(extra: &[u8]) -> Vec<Cut> {
        let (view, mut rest, mut tables) = (engine(extra).view(), span(), Vec::new());
        while let Some(table) = cut(&view, &rest, Timestamp::ZERO, TARGET).expect("memory does not fail") {
            rest.start = behind(&table.last);
            tables.push(table);
        }
        tables
    }

    #[test]
    fn an_insertion_leaves_most_tables_and_parts_unchanged() {
        let (one, two) = (tables(b"\0\0\0\0first"), tables(b"\0\0\x09middle"));
        let hashes = |tables: &[Cut]| {
            let hash = |table: &Cut| table.content.hash();
            tables.iter().map(hash).collect::<BTreeSet<_>>()
        };
        let (one_table, two_tables) = (hashes(&one), hashes(&two));
        assert!(one_table.len() > 30);
        assert!(two_tables.difference(&one_table).count() <= 6);
        let parts = |tables: &[Cut]| {
            let parts = tables.iter().flat_map(|table| table.content.parts(PART));
            parts.map(|part| part_hash(&part)).collect::<BTreeSet<_>>()
        };
        let (one, two) = (parts(&one), parts(&two));
        assert!(one.len() > 200);
        assert!(two.difference(&one).count() <= 8, "{}", two.difference(&one).count());
    }

    #[test]
    fn tables_have_the_target_size_and_hold_every_entry_once() {
        let tables = tables(b"\0\0\0\0first");
        let (last, others) = tables.split_last().expect("there are tables");
        let size = |table: &Cut| table.content.size();
        assert!(others.iter().all(|table| (5_000..20_200).contains(&size(table))) && size(last) < 20_200);
        assert!(tables.is_sorted_by(|one, next| one.last < next.first));
        let entries = tables.iter().flat_map(|table| table.content.entries());
        assert_eq!(entries.filter(Result::is_ok).count(), 5_001);
        assert_eq!(tables.iter().map(|table| table.entries).sum::<u64>(), 5_001);
    }

    #[test]
    fn parts_add_up_to_their_table() {
        for table in tables(b"\0\0\0\0first") {
            assert_eq!(Content::of_parts(&table.content.parts(PART)), table.content);
            assert!(table.content.is_valid(&span(), &table.last));
        }
        assert!(Content::of_parts(&[]).parts(PART).is_empty());
    }

    #[test]
    fn anything_else_than_a_whole_table_is_invalid() {
        let table = tables(b"\0\0\0\0first").swap_remove(3);
        let bytes = table.content.bytes();
        let is_valid = |bytes: Bytes| Content::received(bytes).is_valid(&span(), &table.last);
        assert!(is_valid(bytes.clone()));
        assert!(!is_valid(Bytes::new()) && !is_valid(bytes.slice(..HEADER)));
        for cut in [1, 7, 9, 50, bytes.len() - 1] {
            assert!(!is_valid(bytes.slice(..cut)), "{cut}");
        }
        // The format, the length of the first key, and its first byte.
        for at in [HEADER - 1, HEADER + 3, HEADER + LENGTHS] {
            let mut changed = bytes.to_vec();
            changed[at] ^= 0xff;
            assert!(!is_valid(changed.into()), "{at}");
        }
        assert!(!table.content.is_valid(&span(), &table.first), "another last key");
        let elsewhere = Span { start: behind(&table.first), end: vec![0xff] };
        assert!(!table.content.is_valid(&elsewhere, &table.last));
        let parts = table.content.parts(PART);
        assert!(!Content::of_parts(&[parts[1].clone(), parts[0].clone()]).is_valid(&span(), &table.last));
    }

    #[test]
    fn an_empty_span_yields_no_table() {
        let view = MemoryEngine::default().view();
        assert_eq!(cut(&view, &span(), Timestamp::ZERO, TARGET), Ok(None));
        assert_eq!(read(&view, &span(), Timestamp::ZERO, TARGET), Ok(None));
    }

    #[test]
    fn tables_stay_the_same_while_compactions_drop_garbage() {
        let (engine, mut batch, threshold) = (MemoryEngine::default(), Batch::default(), Timestamp(20));
        for key in 0..30_u8 {
            (u64::from(key)..25).for_each(|at| batch.put(version(&[key], Timestamp(at + 1)), vec![key; 50]));
        }
        engine.write(batch).and_then(|()| engine.flush()).unwrap();
        engine.set_gc_threshold(span(), threshold).unwrap();
        // Some of these tables end with a version that shadows others.
        let tables = || {
            let (view, mut rest, mut tables) = (engine.view(), span(), Vec::new());
            while let Some(table) = cut(&view, &rest, threshold, 100).unwrap() {
                let own = Span { end: behind(&table.last), ..rest.clone() };
                assert_eq!(read(&view, &own, threshold, u64::MAX), Ok(Some(table.content.clone())));
                rest.start = own.end;
                tables.push(table);
            }
            tables
        };
        let before = tables();
        assert_eq!(before.iter().map(|table| table.entries).sum::<u64>(), 20 * 6 + 15);
        for part in [3, 2, 1] {
            let mut numbers = 0..;
            assert!(engine.compact(|| numbers.next().unwrap() % part == 0) > 0);
            assert_eq!(tables(), before);
        }
    }
}
