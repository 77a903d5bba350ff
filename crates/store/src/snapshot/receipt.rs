//! Receives a snapshot. A transfer is tied to a sender and a snapshot id, not to a term. The receiver looks for each
//! table in its staging areas and in its copy of the range before it fetches the table. What is staged is therefore not
//! sent again, even if either side restarts or another node sends the next snapshot.

use std::collections::VecDeque;

use raft::{NodeId, RangeId, SnapshotFetch, SnapshotId};
use storage::engine::{Engine, EngineError};
use storage::table::Content;
use thiserror::Error;

use super::FormatError;
use super::Settings;
use super::fetching::{Assembled, Fetching};
use super::head::Head;
use super::listing::{Listed, Listing};
use super::message::{ChunkContent, ChunkRequest, ChunkResponse, Piece};
use super::staging::{Staged, Staging};
use crate::mutant::{Mutant, planted};

/// The largest number of blocks that a table may have.
const MAX_BLOCKS: u64 = 4_096;
/// Only tables up to this size are fetched in parts. Those of a larger one might not fit into a message.
const MAX_BYTES_IN_PARTS: u64 = 8 << 20;
/// Once a piece was late, the timeout is this many times as long, because the link may just be slow. It grows no further,
/// so that a transfer goes on soon after an outage.
const SLOW_LINK_FACTOR: u32 = 2;

/// The reason why a transfer ended without the snapshot. Data that has arrived is kept for the next transfer, except
/// after [`Failure::NoSpace`] and [`Failure::Staging`].
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Failure {
    /// The sender no longer has the snapshot.
    #[error("the sender no longer has the snapshot")]
    Gone,
    /// No data arrived for too long.
    #[error("the sender is not responding")]
    TimedOut,
    /// The list of tables is invalid.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The data is valid, but does not belong to the snapshot that was offered: a bug in the sender.
    #[error("the snapshot is not the one that was offered")]
    NotAsOffered,
    /// A table arrived completely twice, and had a wrong hash both times.
    #[error("table {table} of the snapshot is damaged at the sender")]
    Damaged {
        /// The index of the table.
        table: u32,
    },
    /// Data that arrived before a restart is damaged, and was deleted.
    #[error("a part of the snapshot that had already arrived is damaged on this disk; fetching it again")]
    Staging,
    /// This node makes no snapshots for others, because its disk is low on space.
    #[error("the disk is low on space, and a snapshot would keep removed data on it")]
    Reserve,
    /// There is not enough disk space.
    #[error("the snapshot needs {needed} bytes, but only {free} are free; free space or grow the volume")]
    NoSpace {
        /// The expected size of the snapshot.
        needed: u64,
        /// The free space.
        free: u64,
    },
}

/// The state of a transfer after a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    /// Nothing to do until more data arrive.
    Waiting,
    /// The budget is used up.
    Busy,
    /// Every table is in the staging area.
    Complete,
    Failed(Failure),
}

/// How much of a snapshot has arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Arrived {
    /// The size of the tables that this node has received, or already had, in bytes.
    pub bytes: u64,
    /// The expected size of all tables in bytes.
    pub expected: u64,
}

/// A snapshot being received.
pub(super) struct Receipt<E> {
    range: RangeId,
    fetch: SnapshotFetch,
    listing: Listing,
    /// Set once the head has arrived.
    begun: Option<Begun<E>>,
    failed: Option<Failure>,
    /// The ticks since the last requested piece arrived.
    idle_ticks: u32,
    /// Whether a piece had to be requested again.
    was_late: bool,
    requests: Vec<ChunkRequest>,
}

struct Begun<E> {
    head: Head,
    staging: Staging<E>,
    /// The tables that are being fetched, in order.
    tables: VecDeque<Fetching>,
    /// The index of the next table.
    next: u32,
    /// The last key of the previous table.
    last: Option<Vec<u8>>,
    arrived: Arrived,
    /// The number of bytes staged since the last call of [`Receipt::take_written`].
    written: u64,
}

impl<E: Engine> Receipt<E> {
    pub(super) fn begin(range: RangeId, fetch: SnapshotFetch) -> Self {
        let listing = Listing::new(range, fetch.clone());
        let (begun, failed, idle_ticks, was_late) = (None, None, 0, false);
        let mut receipt =
            Self { range, fetch, listing, begun, failed, idle_ticks, was_late, requests: Vec::new() };
        receipt.request_list();
        receipt
    }

    pub(super) fn id(&self) -> SnapshotId {
        self.fetch.id
    }

    pub(super) fn from(&self) -> NodeId {
        self.fetch.from.node
    }

    pub(super) fn arrived(&self) -> Arrived {
        let Arrived { bytes, expected } = self.begun.as_ref().map(|begun| begun.arrived).unwrap_or_default();
        Arrived { bytes, expected: expected.max(bytes) }
    }

    /// Returns the number of bytes that were staged since the last call.
    pub(super) fn take_written(&mut self) -> u64 {
        self.begun.as_mut().map_or(0, |begun| std::mem::take(&mut begun.written))
    }

    /// Returns the head of a complete snapshot, and closes its staging area.
    pub(super) fn into_head(self) -> Option<Head> {
        self.begun.map(|begun| begun.head)
    }

    pub(super) fn take_requests(&mut self) -> Vec<ChunkRequest> {
        std::mem::take(&mut self.requests)
    }

    fn request(&mut self, piece: Piece) {
        self.requests.push(ChunkRequest { range: self.range, id: self.fetch.id, piece });
    }

    fn request_list(&mut self) {
        if let Some(offset) = self.listing.request() {
            self.request(Piece::List { offset });
        }
    }

    /// Takes a response. Damaged pieces, and pieces that were not requested, are dropped.
    pub(super) fn on_response(&mut self, from: NodeId, response: ChunkResponse) {
        if from != self.from() || response.id != self.id() || response.range != self.range {
            return;
        }
        let data = match response.content {
            ChunkContent::Gone => {
                self.failed = Some(Failure::Gone);
                return;
            }
            ChunkContent::Chunk { data, crc, .. } if crc32fast::hash(&data) != crc => return,
            ChunkContent::Chunk { data, .. } => data,
        };
        let arrived = match (response.piece, &mut self.begun) {
            (Piece::List { offset }, _) => match self.listing.on_chunk(offset, &data) {
                Ok(arrived) => arrived,
                Err(failure) => {
                    self.failed = Some(failure);
                    return;
                }
            },
            (piece, Some(begun)) => begun.tables.iter_mut().any(|table| table.on_piece(&piece, &data)),
            _ => false,
        };
        if arrived {
            self.idle_ticks = 0;
            self.request_list();
        }
    }

    /// Notes which snapshot the leader offers. If that is another one, a sender that has fallen silent is not waited for.
    pub(super) fn on_offer(&mut self, id: SnapshotId, settings: &Settings) {
        if id != self.id() && self.idle_ticks >= settings.resend_ticks.saturating_mul(SLOW_LINK_FACTOR) {
            self.failed.get_or_insert(Failure::TimedOut);
        }
    }

    /// Advances the timeouts by one tick, and requests late pieces again.
    pub(super) fn tick(&mut self, settings: &Settings) {
        let timeout = settings.resend_ticks.saturating_mul(if self.was_late { SLOW_LINK_FACTOR } else { 1 });
        let mut late = |age: &mut u32| {
            *age += 1;
            let late = *age >= timeout;
            if late {
                *age = 0;
            }
            late
        };
        let offset = self.listing.requested();
        let mut again = Vec::new();
        if self.listing.age.as_mut().is_some_and(&mut late) {
            again.push(Piece::List { offset });
        }
        let mut is_waiting = self.listing.age.is_some();
        for table in self.begun.iter_mut().flat_map(|begun| &mut begun.tables) {
            is_waiting |= table.in_flight() > 0;
            again.extend(table.late(&mut late));
        }
        if !is_waiting {
            // Nothing is in flight, so the sender cannot be late.
            return;
        }
        self.was_late |= !again.is_empty();
        for piece in again {
            self.request(piece);
        }
        self.idle_ticks += 1;
        if self.idle_ticks >= settings.give_up_ticks {
            self.failed.get_or_insert(Failure::TimedOut);
        }
    }

    /// Stages the tables that have arrived, compares existing data and requests more, up to about `budget` bytes of
    /// reads and writes. `free` is the space that may be used.
    pub(super) fn step(
        &mut self,
        engine: &E,
        settings: &Settings,
        budget: u64,
        free: u64,
    ) -> Result<Progress, EngineError> {
        if let Some(failure) = self.failed.clone() {
            return Ok(Progress::Failed(failure));
        }
        if let Some(head) = self.listing.take_head() {
            let begun = Begun::open(engine, head)?;
            let needed = begun.head.stored_bytes;
            if needed > free.saturating_add(begun.staging.reusable_bytes()?) {
                return Ok(Progress::Failed(Failure::NoSpace { needed, free }));
            }
            self.begun = Some(begun);
        }
        let Some(begun) = &mut self.begun else { return Ok(Progress::Waiting) };
        let mut used = 0;
        let progress = loop {
            if used >= budget.max(1) {
                break Progress::Busy;
            }
            match begun.step(engine, settings, &mut self.listing, free)? {
                ReceiveStep::Did(bytes) => used += bytes,
                ReceiveStep::Waits => break Progress::Waiting,
                ReceiveStep::Completed => return Ok(Progress::Complete),
                ReceiveStep::Failed(failure) => return Ok(Progress::Failed(failure)),
            }
        };
        let mut in_flight: usize = begun.tables.iter().map(Fetching::in_flight).sum();
        let mut wanted = Vec::new();
        for table in &mut begun.tables {
            while in_flight < settings.window.max(1)
                && let Some(piece) = table.next_request()
            {
                wanted.push(piece);
                in_flight += 1;
            }
        }
        wanted.into_iter().for_each(|piece| self.request(piece));
        self.request_list();
        Ok(progress)
    }
}

/// The result of one step.
enum ReceiveStep {
    /// Something was done that read or wrote this many bytes.
    Did(u64),
    Waits,
    Completed,
    Failed(Failure),
}

impl<E: Engine> Begun<E> {
    fn open(engine: &E, head: Head) -> Result<Self, EngineError> {
        let staging = Staging::open(engine, &head)?;
        let arrived = Arrived { bytes: 0, expected: head.content_bytes };
        let (tables, next, last, written) = (VecDeque::new(), 0, None, 0);
        Ok(Self { head, staging, tables, next, last, arrived, written })
    }

    fn step(
        &mut self,
        engine: &E,
        settings: &Settings,
        listing: &mut Listing,
        free: u64,
    ) -> Result<ReceiveStep, EngineError> {
        let Head { block_bytes, part_bytes, .. } = self.head;
        self.tables.iter_mut().for_each(|table| table.compare(block_bytes, part_bytes));
        if let Some(first) = self.tables.front_mut() {
            let hash = first.of.hash;
            match first.assemble(block_bytes, |content| content.hash() == hash) {
                Assembled::Whole(content) => return self.stage(content, settings, free),
                Assembled::Again => return Ok(ReceiveStep::Did(first.of.bytes)),
                Assembled::Damaged => {
                    return Ok(ReceiveStep::Failed(Failure::Damaged { table: first.index }));
                }
                Assembled::Missing => {}
            }
        }
        let bytes: u64 = self.tables.iter().map(Fetching::held_bytes).sum();
        if self.tables.len() >= settings.window.max(1) || bytes >= settings.held_bytes {
            return Ok(ReceiveStep::Waits);
        }
        match listing.take_table() {
            Some(table) => self.begin(engine, table),
            None if listing.is_done() && self.tables.is_empty() => {
                self.written += self.staging.flush()?;
                Ok(ReceiveStep::Completed)
            }
            None => Ok(ReceiveStep::Waits),
        }
    }

    /// Begins with the next table, unless it is staged already.
    fn begin(&mut self, engine: &E, of: Listed) -> Result<ReceiveStep, EngineError> {
        let is_possible = self.head.section_of(&of.last).is_some()
            && of.is_local == self.head.is_local(&of.last)
            && self.last.as_ref().is_none_or(|last| *last < of.last)
            && of.bytes.div_ceil(u64::from(self.head.block_bytes)) <= MAX_BLOCKS;
        if !is_possible {
            return Ok(ReceiveStep::Failed(Failure::NotAsOffered));
        }
        let span = self.head.span_of_table(self.last.as_deref(), &of.last);
        self.last = Some(of.last.clone());
        let index = self.next;
        self.next = index.saturating_add(1);
        let is_same = |content: &Content| content.hash() == of.hash;
        match self.staging.find(&span, of.bytes, is_same)? {
            Staged::Nothing => {}
            Staged::Whole => {
                self.arrived.bytes += of.bytes;
                return Ok(ReceiveStep::Did(of.bytes));
            }
            Staged::Other => return Ok(ReceiveStep::Failed(Failure::Staging)),
        }
        let has_parts = of.bytes <= MAX_BYTES_IN_PARTS;
        let mut own = self.staging.own(engine, &span, of.bytes)?;
        let read = own.iter().map(Content::size).sum::<u64>().max(1);
        let same = own.iter().position(|own| is_same(own) || planted(Mutant::OwnDataBelieved));
        self.tables.push_back(match same {
            Some(same) => Fetching::found(index, of, span, own.swap_remove(same)),
            None if has_parts && !own.is_empty() => Fetching::similar(index, of, span, own),
            None => Fetching::whole(index, of, span, self.head.block_bytes),
        });
        Ok(ReceiveStep::Did(read))
    }

    /// Stages the first table.
    fn stage(
        &mut self,
        content: Content,
        settings: &Settings,
        free: u64,
    ) -> Result<ReceiveStep, EngineError> {
        let Some(Fetching { of, span, .. }) = self.tables.pop_front() else { return Ok(ReceiveStep::Waits) };
        let needed = self.staging.pending_bytes + content.size();
        if needed > free {
            return Ok(ReceiveStep::Failed(Failure::NoSpace { needed, free }));
        }
        self.arrived.bytes += of.bytes;
        let written = self.staging.add(content, span, of.is_local, settings)?;
        self.written += written;
        Ok(ReceiveStep::Did(written.max(1)))
    }
}
