//! The list of a snapshot's tables. The sender extends it while it reads the data, and the receiver fetches tables
//! before the list is complete.
//!
//! ```text
//! list   = frame(head) frame(table)* frame(end)
//! frame  = u32 content                big-endian length of the content
//! table  = LOCAL|USER last bytes hash crc
//! end    = END crc
//! ```

use std::collections::VecDeque;

use bytes::{Buf, Bytes, BytesMut};
use raft::{RangeId, SnapshotFetch};

use super::head::Head;
use super::receipt::Failure;
use super::{FormatError, checksum};
use crate::types::codec::{Malformed, Reader, Writer};

/// The longest frame in bytes.
const MAX_FRAME: usize = 1 << 24;
/// The number of bytes that hold the length of a frame.
const LENGTH: usize = 4;
/// More of the list is requested when fewer tables than this are left.
const FEW: usize = 12;

/// The kinds of frames after the head.
mod kind {
    pub const END: u8 = 0;
    pub const LOCAL: u8 = 1;
    pub const USER: u8 = 2;
}

/// A table in the list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Listed {
    /// Whether it holds range-local state. Such tables come first.
    pub(super) is_local: bool,
    /// The last key.
    pub(super) last: Vec<u8>,
    /// The size of the content in bytes.
    pub(super) bytes: u64,
    /// The hash of the content.
    pub(super) hash: [u8; 32],
}

/// Appends the head to an empty list.
pub(super) fn add_head(head: &Head, list: &mut Vec<u8>) {
    add_frame(&head.encode(), list);
}

/// Appends a table.
pub(super) fn add_table(table: &Listed, list: &mut Vec<u8>) {
    let mut content = Vec::new();
    let mut writer = Writer::new(&mut content);
    writer.byte(if table.is_local { kind::LOCAL } else { kind::USER });
    writer.sized(&table.last);
    writer.number(table.bytes);
    writer.sized(&table.hash);
    add_frame(&checksum::seal(content), list);
}

/// Marks the list as complete.
pub(super) fn add_end(list: &mut Vec<u8>) {
    add_frame(&checksum::seal(vec![kind::END]), list);
}

fn add_frame(content: &[u8], list: &mut Vec<u8>) {
    debug_assert!(content.len() <= MAX_FRAME);
    list.extend_from_slice(&(content.len() as u32).to_be_bytes());
    list.extend_from_slice(content);
}

/// Decodes a table, or returns `None` for the end.
fn decode_table(frame: &Bytes) -> Result<Option<Listed>, FormatError> {
    let mut reader = Reader::new(checksum::verify(frame)?, frame);
    let is_local = match reader.byte()? {
        kind::END => {
            reader.end()?;
            return Ok(None);
        }
        kind::LOCAL => true,
        kind::USER => false,
        found => return Err(Malformed::UnknownFlag { found }.into()),
    };
    let (last, bytes, hash) = (reader.sized()?.to_vec(), reader.number()?, reader.sized()?);
    reader.end()?;
    let not_canonical = Malformed::NotCanonical { what: "a hash of the wrong length" };
    let hash = hash.as_ref().try_into().map_err(|_| not_canonical)?;
    Ok(Some(Listed { is_local, last, bytes, hash }))
}

/// The part of the list that has arrived.
pub(super) struct Listing {
    range: RangeId,
    fetch: SnapshotFetch,
    /// Bytes that have arrived and are not decoded yet.
    buffer: BytesMut,
    /// The number of bytes that have arrived.
    arrived: u64,
    /// Whether the head has arrived.
    is_begun: bool,
    /// The head, until it is taken.
    head: Option<Head>,
    /// Tables that have not been taken yet.
    tables: VecDeque<Listed>,
    is_complete: bool,
    /// The ticks since more of the list was requested, while it has not arrived.
    pub(super) age: Option<u32>,
}

impl Listing {
    pub(super) fn new(range: RangeId, fetch: SnapshotFetch) -> Self {
        Self {
            range,
            fetch,
            buffer: BytesMut::new(),
            arrived: 0,
            is_begun: false,
            head: None,
            tables: VecDeque::new(),
            is_complete: false,
            age: None,
        }
    }

    /// Returns the offset from which to request more, if that is due.
    pub(super) fn request(&mut self) -> Option<u64> {
        if self.is_complete || self.age.is_some() || self.tables.len() >= FEW {
            return None;
        }
        self.age = Some(0);
        Some(self.arrived)
    }

    /// Returns the offset of the request that is not answered yet.
    pub(super) fn requested(&self) -> u64 {
        self.arrived
    }

    /// Takes the head once it has arrived.
    pub(super) fn take_head(&mut self) -> Option<Head> {
        self.head.take()
    }

    pub(super) fn take_table(&mut self) -> Option<Listed> {
        self.tables.pop_front()
    }

    /// Returns whether every table has been taken.
    pub(super) fn is_done(&self) -> bool {
        self.is_complete && self.tables.is_empty()
    }

    /// Takes the next bytes of the list. Returns whether they were requested.
    pub(super) fn on_chunk(&mut self, offset: u64, data: &Bytes) -> Result<bool, Failure> {
        if offset != self.arrived || self.age.is_none() || self.is_complete {
            return Ok(false);
        }
        self.age = None;
        self.buffer.extend_from_slice(data);
        self.arrived += data.len() as u64;
        if data.is_empty() {
            return Err(Failure::NotAsOffered);
        }
        self.read_frames()?;
        Ok(true)
    }

    fn read_frames(&mut self) -> Result<(), Failure> {
        while let Some(length) = self.buffer.first_chunk::<LENGTH>() {
            let length = u32::from_be_bytes(*length) as usize;
            if length > MAX_FRAME {
                return Err(Failure::NotAsOffered);
            }
            if self.buffer.len() < LENGTH + length {
                break;
            }
            self.buffer.advance(LENGTH);
            let frame = self.buffer.split_to(length).freeze();
            self.read_frame(&frame)?;
        }
        Ok(())
    }

    fn read_frame(&mut self, frame: &Bytes) -> Result<(), Failure> {
        if self.is_complete {
            return Err(Failure::NotAsOffered);
        }
        if !self.is_begun {
            let head = Head::decode(frame)?;
            if head.id() != self.fetch.id || head.meta != self.fetch.meta || head.range != self.range {
                return Err(Failure::NotAsOffered);
            }
            (self.is_begun, self.head) = (true, Some(head));
            return Ok(());
        }
        match decode_table(frame)? {
            Some(table) => self.tables.push_back(table),
            None => self.is_complete = true,
        }
        Ok(())
    }
}
