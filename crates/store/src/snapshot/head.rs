//! The head of a snapshot, which says what the snapshot contains. It is the first thing that is sent, and the receiver
//! writes it to its log as the intent to install the snapshot.
//!
//! ```text
//! head = FORMAT range meta epoch start end timestamp block-bytes part-bytes stored-bytes content-bytes
//!        boot number [count holder*] crc
//! ```
//!
//! Numbers are LEB128. Keys and `meta` are prefixed by their length in bytes. The timestamp takes eight bytes,
//! little-endian. Each value has exactly one encoding, and everything else is rejected.

use bytes::Bytes;
use keys::Timestamp;
use raft::codec::{decode_snapshot_meta, encode_snapshot_meta};
use raft::{RangeId, SnapshotId, SnapshotMeta};
use storage::engine::{EngineError, Span, View};
use storage::key::{intents_span, local_span, user_span};
use storage::table::behind;

use super::{FormatError, checksum};
use crate::mutant::{Mutant, planted};
use crate::range::{Descriptor, RangeState, StateError};
use crate::types::ClusterVersion;
use crate::types::codec::{Malformed, Reader, Writer};

/// The first byte of every encoding. An intent that begins with 1 is a manifest of version 0.1.0.
pub const FORMAT: u8 = 2;

/// Describes the contents of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Head {
    /// The range.
    pub range: RangeId,
    /// The log position and the configuration that the snapshot covers.
    pub meta: SnapshotMeta,
    /// The epoch of the range's descriptor.
    pub epoch: u64,
    /// First user key of the range.
    pub start: Bytes,
    /// End of the range's user keys (exclusive), or empty if the range has no end.
    pub end: Bytes,
    /// The timestamp of the last command that the snapshot covers.
    pub timestamp: Timestamp,
    /// The ids of the holders of intents, in ascending order. There are none before [`ClusterVersion::INTENTS`].
    pub holders: Vec<Timestamp>,
    /// The size of the blocks in which tables are sent.
    pub block_bytes: u32,
    /// The approximate size of the [parts](storage::table::Content::parts) of a table.
    pub part_bytes: u32,
    /// About how much space the tables take on the sender's disk, where they may be compressed.
    pub stored_bytes: u64,
    /// About how many bytes all tables have when they are sent.
    pub content_bytes: u64,
    /// The nonce of the boot that offers the snapshot. Together with `number`, it distinguishes snapshots of the same
    /// state, which may contain different garbage and end their tables at different keys.
    pub boot: u64,
    /// The number of the snapshot, which this boot uses only once.
    pub number: u64,
}

impl Head {
    /// Describes the state of a range in `view`, which must have applied exactly what `meta` covers. The caller sets
    /// the last six fields.
    pub(super) fn of<V: View>(
        view: &V,
        range: RangeId,
        meta: SnapshotMeta,
        supported: ClusterVersion,
    ) -> Result<Self, StateError> {
        let state = RangeState::load(view, range, supported)?;
        let applied = state.applied();
        if applied.position != meta.last {
            let detail =
                format!("cannot export a snapshot at {} from a view at {}", meta.last, applied.position);
            return Err(EngineError::Refused { detail }.into());
        }
        let descriptor = state.descriptor();
        let holders = state.holders().iter().filter(|_| !planted(Mutant::SnapshotOmitsIntents));
        Ok(Self {
            range,
            meta,
            epoch: descriptor.epoch,
            start: descriptor.start.clone(),
            end: descriptor.end.clone(),
            timestamp: applied.timestamp,
            holders: holders.map(|holder| holder.id).collect(),
            block_bytes: 0,
            part_bytes: 0,
            stored_bytes: 0,
            content_bytes: 0,
            boot: 0,
            number: 0,
        })
    }

    /// Returns whether the range has been split, or comes from a split.
    pub(crate) fn is_after_split(&self) -> bool {
        self.epoch > Descriptor::whole().epoch
    }

    /// Returns the spans that the snapshot covers completely, in order: range-local state, intents, and versions.
    #[must_use]
    pub fn spans(&self) -> Vec<Span> {
        let versions = self.versions();
        let intents = self.holders.iter().map(|holder| intents_span(*holder, &versions));
        [local_span(self.range)].into_iter().chain(intents).chain([versions.clone()]).collect()
    }

    pub(super) fn versions(&self) -> Span {
        user_span(&self.start, &self.end)
    }

    /// Returns the one of these spans that has a key.
    pub(super) fn section_of(&self, key: &[u8]) -> Option<Span> {
        self.spans().into_iter().find(|section| section.contains(key))
    }

    pub(super) fn is_local(&self, key: &[u8]) -> bool {
        local_span(self.range).contains(key)
    }

    /// Returns the keys that the table with the key `last` covers, which are all after the previous table. `before` is
    /// the last key of that one. No table has keys of two sections.
    pub(super) fn span_of_table(&self, before: Option<&[u8]>, last: &[u8]) -> Span {
        let section = self.section_of(last).unwrap_or_else(|| self.versions());
        let start = before.filter(|before| section.contains(before)).map_or(section.start, behind);
        Span { start, end: behind(last) }
    }

    /// Returns the id of the snapshot, which is derived from all fields.
    #[must_use]
    pub fn id(&self) -> SnapshotId {
        let hash: [u8; 32] = blake3::hash(&self.encode()).into();
        SnapshotId(hash.first_chunk().map_or(0, |chunk| u64::from_be_bytes(*chunk)))
    }

    /// Returns the name of the staging area in which the snapshot arrives.
    #[must_use]
    pub fn staging(&self) -> String {
        format!("{}{:016x}", staging_prefix(self.range), self.id().0)
    }

    /// Returns the encoded head.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let (mut meta, mut out) = (Vec::new(), Vec::new());
        encode_snapshot_meta(&self.meta, &mut meta);
        let mut writer = Writer::new(&mut out);
        writer.byte(FORMAT);
        writer.number(self.range.0);
        writer.sized(&meta);
        writer.number(self.epoch);
        writer.sized(&self.start);
        writer.sized(&self.end);
        writer.timestamp(self.timestamp);
        writer.number(u64::from(self.block_bytes));
        writer.number(u64::from(self.part_bytes));
        writer.number(self.stored_bytes);
        writer.number(self.content_bytes);
        writer.number(self.boot);
        writer.number(self.number);
        if !self.holders.is_empty() {
            writer.list(&self.holders, |out, holder| out.timestamp(*holder));
        }
        checksum::seal(out)
    }

    /// Decodes a head, after verifying its checksum.
    ///
    /// # Errors
    /// The bytes are not a complete encoding as produced by [`Head::encode`].
    pub fn decode(bytes: &Bytes) -> Result<Self, FormatError> {
        let mut reader = Reader::new(checksum::verify(bytes)?, bytes);
        match reader.byte()? {
            FORMAT => {}
            found => return Err(FormatError::NewerFormat { found }),
        }
        let head = Self {
            range: RangeId(reader.number()?),
            meta: decode_snapshot_meta(&reader.sized()?)?,
            epoch: reader.number()?,
            start: reader.sized()?,
            end: reader.sized()?,
            timestamp: reader.timestamp()?,
            block_bytes: reader.small_number()?,
            part_bytes: reader.small_number()?,
            stored_bytes: reader.number()?,
            content_bytes: reader.number()?,
            boot: reader.number()?,
            number: reader.number()?,
            holders: if reader.remaining() > 0 { holders(&mut reader)? } else { Vec::new() },
        };
        reader.end()?;
        if head.block_bytes == 0 {
            return Err(Malformed::NotCanonical { what: "blocks of zero bytes" }.into());
        }
        Ok(head)
    }
}

fn holders(reader: &mut Reader<'_>) -> Result<Vec<Timestamp>, Malformed> {
    let holders = reader.list(Reader::timestamp)?;
    if holders.is_empty() || !holders.is_sorted_by(|one, next| one < next) {
        return Err(Malformed::NotCanonical { what: "the holders of intents do not rise" });
    }
    Ok(holders)
}

/// Returns the prefix that the names of all staging areas for a range have.
pub(super) fn staging_prefix(range: RangeId) -> String {
    format!("{:016x}-", range.0)
}
