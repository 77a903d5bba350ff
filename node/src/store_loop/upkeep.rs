//! Slow work that must not block the store loop: snapshot transfers, and checks of the free disk space.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raft::NodeId;
use store::carrier::{self, Carrier, ChunkMessage, RangeStatus};
use store::engine::Engine;
use store::replica::SnapshotEvent;
use store::snapshot::{Arrived, ChunkContent, ChunkReply, ChunkRequest};
use store::store::{FIRST_RANGE, RangeCounts};
use tokio::sync::{oneshot, watch};

use super::Databases;
use super::ballast::Ballast;
use super::capacity::Capacity;
use super::clock::monotonic_nanos;
use super::fault::Fault;
use super::inbox::{Errand, Input};
use super::load_meter::LoadMeter;
use super::queue::Queue;
use super::start::Shared;
use crate::rocks;

/// The maximum number of snapshot bytes to read or write before the queue is checked again.
const BUDGET: u64 = 1 << 20;
/// The interval between checks of the free space, normally and when little is left: clients can write hundreds of
/// megabytes per second.
const FREE_SPACE_PERIOD: Duration = Duration::from_secs(1);
const SHORT_SPACE_PERIOD: Duration = Duration::from_millis(100);
/// If less than this is left above the reserve, space is checked more often.
const LITTLE: u64 = 2 << 30;
/// The maximum number of peers' requests for pieces that wait for the carrier.
const MAX_WAITING: usize = 256;

/// Snapshots get the processor time that clients leave, but at least a tenth of a busy core.
const NICENESS: i32 = 10;

/// A task for the upkeep thread.
pub(crate) enum Task {
    /// An event of the store.
    Event(SnapshotEvent),
    /// A peer requests a piece of a snapshot.
    Serve(NodeId, ChunkRequest, oneshot::Sender<ChunkContent>),
    /// A peer sent a piece of a snapshot.
    Reply(NodeId, ChunkReply),
}

/// The state of snapshot transfers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SnapshotSummary {
    /// The number of events since startup.
    pub counters: carrier::Counters,
    /// The transfers in progress, by range.
    pub ranges: Vec<RangeStatus>,
}

impl SnapshotSummary {
    /// Returns how much is here of the snapshots that are being fetched or installed, if there are any. This summary
    /// can be up to a second old, so the arguments say whether the first range and the others still need them. A
    /// range that only moves here does not count, because the node serves just as well without it.
    #[must_use]
    pub fn arrived(&self, first_receives: bool, others: RangeCounts) -> Option<Arrived> {
        let receives = |status: &&RangeStatus| match status.range {
            FIRST_RANGE => first_receives,
            _ => (status.fetching || status.installing) && !others.is_caught_up(),
        };
        self.ranges.iter().filter(receives).map(|status| status.arrived).reduce(|sum, next| Arrived {
            bytes: sum.bytes.saturating_add(next.bytes),
            expected: sum.expected.saturating_add(next.expected),
        })
    }

    /// Returns why the last snapshot of some range failed, or an empty string.
    #[must_use]
    pub fn failure(&self) -> String {
        let failure = self.ranges.iter().find_map(|status| status.last_failure.as_ref());
        failure.map(ToString::to_string).unwrap_or_default()
    }
}

/// The state of the upkeep thread.
pub(super) struct Upkeep<E: Engine> {
    pub(super) carrier: Carrier<E>,
    pub(super) ballast: Ballast,
    pub(super) capacity: Capacity,
    /// How often the carrier checks for overdue transfers.
    pub(super) tick: Duration,
    pub(super) tasks: Arc<Queue<Task>>,
    /// A folder on the disk whose free space is checked.
    pub(super) data: PathBuf,
    /// Without them, a snapshot takes twice its size while it is installed.
    pub(super) has_hard_links: bool,
    /// The databases on this disk.
    pub(super) databases: Databases,
    /// The free space that clients may not use.
    pub(super) reserve: u64,
    /// The peers that wait for pieces.
    pub(super) waiting: Vec<(NodeId, ChunkRequest, oneshot::Sender<ChunkContent>)>,
    pub(super) summary: watch::Sender<SnapshotSummary>,
    pub(super) shared: Shared,
}

impl<E: Engine> Upkeep<E> {
    /// Runs until the queue is closed, or something fails.
    pub(super) fn run(mut self) {
        // On Linux, this only concerns the current thread. Every thread may lower its own priority.
        let _ = rustix::process::nice(NICENESS);
        if let Err(fault) = self.work() {
            self.shared.faults.raise(fault);
        }
    }

    fn work(&mut self) -> Result<(), Fault> {
        let mut tasks = Vec::new();
        let mut last = monotonic_nanos();
        let (mut since_look, mut period) = (Duration::ZERO, FREE_SPACE_PERIOD);
        let mut meter = LoadMeter::new(&self.shared.counters);
        loop {
            let more = self.carrier.work(BUDGET)?;
            self.pass_on();
            let patience = if more { Duration::ZERO } else { self.tick.min(period) };
            if !self.tasks.take(&mut tasks, Some(patience)) {
                return Ok(());
            }
            for task in tasks.drain(..) {
                self.task(task)?;
            }
            let now = monotonic_nanos();
            let elapsed = Duration::from_nanos(now.saturating_sub(std::mem::replace(&mut last, now)));
            self.carrier.tick(elapsed)?;
            if let Some(load) = meter.read(now, &self.shared.counters) {
                self.carrier.adapt_pace(load);
            }
            since_look += elapsed;
            if since_look >= period {
                since_look = Duration::ZERO;
                let spare = self.look()?.saturating_sub(self.reserve);
                period = if spare < LITTLE { SHORT_SPACE_PERIOD } else { FREE_SPACE_PERIOD };
            }
        }
    }

    fn task(&mut self, task: Task) -> Result<(), Fault> {
        match task {
            Task::Event(event) => self.carrier.event(event)?,
            Task::Serve(from, request, answered) => {
                if self.waiting.len() < MAX_WAITING {
                    self.waiting.push((from, request.clone(), answered));
                    self.carrier.receive(from, ChunkMessage::Request(request))?;
                }
            }
            Task::Reply(from, reply) => self.carrier.receive(from, ChunkMessage::Reply(reply))?,
        }
        Ok(())
    }

    /// Passes the output of the carrier on to the store and to peers.
    fn pass_on(&mut self) {
        let output = self.carrier.take_output();
        if output.is_empty() {
            return;
        }
        let mut errands: Vec<Errand> = output.calls.into_iter().map(Errand::Call).collect();
        for (node, message) in output.messages {
            match message {
                ChunkMessage::Request(request) => errands.push(Errand::Fetch(node, request)),
                ChunkMessage::Reply(reply) => self.answer(node, reply),
            }
        }
        if !errands.is_empty() {
            self.shared.inbox.run_errands(errands);
        }
    }

    fn answer(&mut self, to: NodeId, reply: ChunkReply) {
        let ChunkReply { range, id, piece, content } = reply;
        let request = ChunkRequest { range, id, piece };
        let waited =
            self.waiting.extract_if(.., |(node, waits_for, _)| (*node, &*waits_for) == (to, &request));
        for (_, _, answered) in waited {
            // A peer that gave up will ask again.
            let _ = answered.send(content.clone());
        }
    }

    /// Checks and publishes the free space, and returns it.
    fn look(&mut self) -> Result<u64, Fault> {
        self.waiting.retain(|(_, _, answered)| !answered.is_closed());
        let free_bytes = self.free_bytes()?;
        self.ballast.keep(free_bytes);
        let for_copies = if self.has_hard_links { 0 } else { free_bytes.saturating_sub(self.reserve) / 2 };
        self.carrier.set_free_bytes(free_bytes - for_copies);
        self.shared.inbox.send_now(Input::FreeBytes(free_bytes));
        if self.capacity.is_due() {
            self.shared.inbox.send_now(Input::CapacityBytes(self.capacity.measure(&self.data)?));
        }
        let summary = SnapshotSummary { counters: *self.carrier.counters(), ranges: self.carrier.status() };
        self.summary.send_if_modified(|published| {
            let changed = *published != summary;
            *published = summary;
            changed
        });
        Ok(free_bytes)
    }

    /// Returns the free space, less what a compaction needs beyond the reserve.
    fn free_bytes(&self) -> Result<u64, Fault> {
        let free = free_bytes(&self.data)?;
        self.databases
            .iter()
            .try_fold(free, |left, (_, database)| Ok(left.saturating_sub(database.look_for_space()?)))
    }
}

/// Returns the number of bytes that can still be written.
pub(super) fn free_bytes(folder: &Path) -> Result<u64, Fault> {
    rocks::free_bytes(folder).map_err(|error| Fault::NoFreeSpace { detail: error.to_string() })
}
