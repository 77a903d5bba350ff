//! The body of a record: changes, which apply in order. Numbers are little-endian.
//!
//! ```text
//! change = u8 kind | u64 range | u32 length | content         the range is 0 for those of the disk
//! entry  = u64 index | CRC-32 | the encoding of the core      the content of `Append` and `Move`
//! ```
//!
//! Entries are read one by one, so each has a checksum of its own. It also covers the range and the index.

use bytes::{Buf, BufMut, Bytes};
use raft::codec::{
    decode_hard_state, decode_snapshot_meta, encode_entry, encode_hard_state, encode_snapshot_meta,
};
use raft::{Entry, HardState, LogIndex, RangeId, ReplicaId, SnapshotMeta};
use storage::log_store::{DiskIdentity, FirstVoters, LogItem};

use super::record::{Cursor, HEAD};
use crate::disk::Cause;
use crate::log_store::identity::{
    decode_first_voters, decode_identity, encode_first_voters, encode_identity,
};

const IDENTITY: u8 = 1;
const BOOT: u8 = 2;
const FIRST_VOTERS: u8 = 3;
const CREATE: u8 = 4;
const REMOVE: u8 = 5;
const HARD_STATE: u8 = 6;
const CUT: u8 = 7;
const RESET: u8 = 8;
const TRUNCATE: u8 = 9;
const INTENT: u8 = 10;
const APPEND: u8 = 11;
const MOVE: u8 = 12;
const EXTEND: u8 = 13;

const DISK: RangeId = RangeId(0);
const CHECKSUM: usize = 4;
/// The kind, the range, the length and the index of an entry.
const FRAMING: u64 = 1 + 8 + 4 + 8;

/// Where the checksum and the encoding of an entry are.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Location {
    pub(super) segment: u32,
    pub(super) offset: u32,
    pub(super) bytes: u32,
}

impl Location {
    /// Returns the size of the whole change. Without its framing, a segment of tiny entries would look mostly empty, and
    /// be cleaned for ever.
    pub(super) fn change_bytes(self) -> u64 {
        FRAMING + u64::from(self.bytes)
    }
}

/// A change, without the content of its entry.
#[derive(Debug)]
pub(super) enum Change {
    Identity(DiskIdentity),
    Boot(u64),
    FirstVoters(FirstVoters),
    Create(RangeId, ReplicaId),
    /// Removes the replica if it exists, and leaves its mark.
    Remove(RangeId, ReplicaId),
    Log(RangeId, LogChange),
}

/// A change of a replica that exists.
#[derive(Debug)]
pub(super) enum LogChange {
    HardState(HardState),
    /// Deletes the entries up to a new base.
    Cut(SnapshotMeta),
    /// Deletes all entries and the intent, and sets a new base.
    Reset(SnapshotMeta),
    /// Deletes the entries from this index on.
    Truncate(LogIndex),
    Intent(Bytes),
    Append(LogIndex, Location),
    /// A newer copy of an entry that is in the log.
    Move(LogIndex, Location),
    /// In a checkpoint: the entries up to this index are in earlier segments.
    Extend(LogIndex),
}

/// Appends changes to a body.
pub(super) struct Encoder<'a>(pub(super) &'a mut Vec<u8>);

impl Encoder<'_> {
    pub(super) fn item(&mut self, item: &LogItem) {
        match item {
            LogItem::Identity(identity) => {
                self.change(IDENTITY, DISK, |out| encode_identity(identity, out));
            }
            LogItem::Boot(counter) => self.number(BOOT, DISK, *counter),
            LogItem::FirstVoters(voters) => {
                self.change(FIRST_VOTERS, DISK, |out| encode_first_voters(voters, out));
            }
            LogItem::Create(range, replica) => self.number(CREATE, *range, replica.0),
            LogItem::Remove(range, replica) => self.number(REMOVE, *range, replica.0),
            LogItem::Intent(range, intent) => self.change(INTENT, *range, |out| out.put_slice(intent)),
            LogItem::Write(range, write) => {
                write.hard_state.iter().for_each(|hard_state| self.hard_state(*range, hard_state));
                write.base.iter().for_each(|base| self.base(*range, &base.meta, base.reset));
                write.truncate_from.iter().for_each(|from| self.number(TRUNCATE, *range, from.0));
                write.entries.iter().for_each(|entry| self.append(*range, entry));
            }
        }
    }

    pub(super) fn hard_state(&mut self, range: RangeId, hard_state: &HardState) {
        self.change(HARD_STATE, range, |out| encode_hard_state(hard_state, out));
    }

    pub(super) fn base(&mut self, range: RangeId, base: &SnapshotMeta, reset: bool) {
        self.change(if reset { RESET } else { CUT }, range, |out| encode_snapshot_meta(base, out));
    }

    pub(super) fn extend(&mut self, range: RangeId, last: LogIndex) {
        self.number(EXTEND, range, last.0);
    }

    /// Copies an entry. `stored` is what its location holds.
    pub(super) fn moved(&mut self, range: RangeId, index: LogIndex, stored: &[u8]) {
        self.change(MOVE, range, |out| {
            out.put_u64_le(index.0);
            out.put_slice(stored);
        });
    }

    fn append(&mut self, range: RangeId, entry: &Entry) {
        self.change(APPEND, range, |out| {
            out.put_u64_le(entry.index.0);
            prefixed(out, |out| encode_entry(entry, out), |encoded| checksum(range, entry.index, encoded));
        });
    }

    fn number(&mut self, kind: u8, range: RangeId, number: u64) {
        self.change(kind, range, |out| out.put_u64_le(number));
    }

    fn change(&mut self, kind: u8, range: RangeId, write: impl FnOnce(&mut Vec<u8>)) {
        self.0.put_u8(kind);
        self.0.put_u64_le(range.0);
        // A record whose length overflows is refused as a whole.
        prefixed(self.0, write, |content| content.len() as u32);
    }
}

/// Appends what `write` appends, after a number that depends on it.
fn prefixed(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>), number: impl FnOnce(&[u8]) -> u32) {
    let start = out.len();
    out.put_u32_le(0);
    write(out);
    let (prefix, content) = out[start..].split_at_mut(size_of::<u32>());
    prefix.copy_from_slice(&number(content).to_le_bytes());
}

fn checksum(range: RangeId, index: LogIndex, encoded: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update([range.0, index.0].map(u64::to_le_bytes).as_flattened());
    hasher.update(encoded);
    hasher.finalize()
}

/// Verifies what the location of an entry holds, and returns the encoding of the entry.
pub(super) fn verify(range: RangeId, index: LogIndex, stored: &[u8]) -> Result<&[u8], Cause> {
    match stored.split_first_chunk::<CHECKSUM>() {
        Some((found, encoded)) if u32::from_le_bytes(*found) == checksum(range, index, encoded) => {
            Ok(encoded)
        }
        _ => Err(Cause::Corruption(format!("range {range}: entry {index} has a wrong checksum"))),
    }
}

/// Decodes the body of the record that begins at `start`.
pub(super) fn decode(start: Cursor, body: &[u8]) -> Result<Vec<Change>, Cause> {
    let (mut rest, mut changes) = (body, Vec::new());
    while !rest.is_empty() {
        let end_of_body = start.offset + (HEAD + body.len()) as u32;
        changes.push(next(&mut rest, start.segment, end_of_body).ok_or_else(|| {
            let Cursor { segment, offset, .. } = start;
            Cause::Corruption(format!("the record at byte {offset} of segment {segment} cannot be decoded"))
        })?);
    }
    Ok(changes)
}

/// Takes a change from the `rest` of a body, which ends at the offset `end` of a segment.
fn next(rest: &mut &[u8], segment: u32, end: u32) -> Option<Change> {
    let (kind, range) = (rest.try_get_u8().ok()?, RangeId(rest.try_get_u64_le().ok()?));
    let length = rest.try_get_u32_le().ok()?;
    let content = rest.split_off(..length as usize)?;
    let number = || content.try_into().ok().map(u64::from_le_bytes);
    let entry = || {
        let (index, stored) = content.split_first_chunk()?;
        let offset = end - (rest.len() + stored.len()) as u32;
        Some((LogIndex(u64::from_le_bytes(*index)), Location { segment, offset, bytes: stored.len() as u32 }))
    };
    let change = match kind {
        IDENTITY => return decode_identity(content).map(Change::Identity),
        BOOT => return number().map(Change::Boot),
        FIRST_VOTERS => return decode_first_voters(content).map(Change::FirstVoters),
        CREATE => return Some(Change::Create(range, ReplicaId(number()?))),
        REMOVE => return Some(Change::Remove(range, ReplicaId(number()?))),
        HARD_STATE => LogChange::HardState(decode_hard_state(content).ok()?),
        CUT => LogChange::Cut(decode_snapshot_meta(content).ok()?),
        RESET => LogChange::Reset(decode_snapshot_meta(content).ok()?),
        TRUNCATE => LogChange::Truncate(LogIndex(number()?)),
        INTENT => LogChange::Intent(Bytes::copy_from_slice(content)),
        APPEND => entry().map(|(index, location)| LogChange::Append(index, location))?,
        MOVE => entry().map(|(index, location)| LogChange::Move(index, location))?,
        EXTEND => LogChange::Extend(LogIndex(number()?)),
        _ => return None,
    };
    Some(Change::Log(range, change))
}
