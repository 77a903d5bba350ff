//! Reads the logs. Only the content of entries comes from the files.

use std::io::ErrorKind;
use std::os::unix::fs::FileExt;

use bytes::Bytes;
use raft::codec::decode_entry;
use raft::{Entry, LogIndex, RangeId, ReplicaId};
use storage::log_store::{DiskIdentity, FirstVoters, LogReader, LogStoreError, StoredReplica};

use super::Shared;
use super::change::{Location, verify};
use super::files::Segments;
use crate::disk::Cause;

/// Entries are read together if at most this many bytes lie between them.
const GAP: u32 = 4 << 10;
/// One read takes at most this many bytes, unless a single entry is larger.
const WINDOW: u32 = 64 << 10;

/// The part of a segment that was read last.
#[derive(Default)]
pub(super) struct Window {
    segment: u32,
    offset: u32,
    content: Vec<u8>,
}

impl Window {
    /// Returns what a location holds. If that has to be read, so are those of the `following` locations that are near.
    pub(super) fn read(
        &mut self,
        segments: &Segments,
        location: Location,
        following: impl Iterator<Item = Location>,
    ) -> Result<&[u8], Cause> {
        let Location { segment, offset, bytes } = location;
        let ends_within = (offset + bytes) as usize <= self.offset as usize + self.content.len();
        if segment != self.segment || offset < self.offset || !ends_within {
            let mut end = offset + bytes;
            for next in following {
                let is_near =
                    next.segment == segment && next.offset.checked_sub(end).is_some_and(|gap| gap <= GAP);
                if !is_near || next.offset + next.bytes - offset > WINDOW {
                    break;
                }
                end = next.offset + next.bytes;
            }
            let lost = || Cause::Corruption(format!("segment {segment} has lost byte {}", end - 1));
            (self.segment, self.offset) = (segment, offset);
            self.content.resize((end - offset) as usize, 0);
            let file = &segments.get(&segment).ok_or_else(lost)?.file;
            file.read_exact_at(&mut self.content, offset.into()).map_err(|error| {
                if error.kind() == ErrorKind::UnexpectedEof { lost() } else { error.into() }
            })?;
        }
        Ok(&self.content[(offset - self.offset) as usize..][..bytes as usize])
    }
}

/// Reads a [`DiskLogStore`](crate::log_store::DiskLogStore); cheap to clone.
#[derive(Clone)]
pub struct SegmentReader(pub(super) Shared);

impl LogReader for SegmentReader {
    fn identity(&self) -> Result<Option<(DiskIdentity, u64)>, LogStoreError> {
        Ok(self.0.read().index.identity())
    }

    fn first_voters(&self) -> Result<Option<FirstVoters>, LogStoreError> {
        Ok(self.0.read().index.first_voters())
    }

    fn replicas(&self) -> Result<Vec<(RangeId, StoredReplica)>, LogStoreError> {
        Ok(self.0.read().index.replicas())
    }

    fn removed(&self) -> Result<Vec<(RangeId, ReplicaId)>, LogStoreError> {
        Ok(self.0.read().index.removed())
    }

    fn entries(
        &self,
        range: RangeId,
        first: LogIndex,
        last: LogIndex,
        max_bytes: usize,
    ) -> Result<Vec<Entry>, LogStoreError> {
        let state = self.0.read();
        let Some(log) = state.index.log(range) else { return Ok(Vec::new()) };
        let mut locations = log.places_from(first).take_while(|(index, _)| *index <= last);
        let (mut window, mut found, mut bytes) = (Window::default(), Vec::new(), 0_usize);
        while let Some((index, location)) = locations.next() {
            let stored =
                window.read(&state.segments, location, locations.clone().map(|(_, location)| location));
            let entry = stored.and_then(|stored| decode(range, index, stored)).map_err(Cause::of_log)?;
            bytes = bytes.saturating_add(entry.size());
            if bytes > max_bytes && !found.is_empty() {
                break;
            }
            found.push(entry);
        }
        Ok(found)
    }
}

fn decode(range: RangeId, index: LogIndex, stored: &[u8]) -> Result<Entry, Cause> {
    decode_entry(&Bytes::copy_from_slice(verify(range, index, stored)?))
        .map_err(|error| Cause::Corruption(format!("range {range}: entry {index} cannot be read: {error}")))
}
