//! Transfers and installs snapshots, without blocking the store loop.

use std::sync::Arc;
use std::time::Duration;

use raft::NodeId;
use storage::engine::Engine;
use store::range::RangeKind;
use store::replica::SnapshotEvent;
use store::snapshot::{Arrived, ChunkContent, ChunkRequest, ChunkResponse};
use store::snapshot_worker::{self, ChunkMessage, RangeStatus, SnapshotWorker};
use store::store::RangeCounts;
use tokio::sync::{oneshot, watch};

use super::capacity::Capacity;
use super::clock::monotonic_nanos;
use super::fault::Fault;
use super::inbox::{Input, SnapshotInput};
use super::load_meter::LoadMeter;
use super::priority::{Throughput, start_bulk_thread};
use super::queue::Queue;
use super::space::{self, Volume};
use super::start::Shared;

/// The maximum number of snapshot bytes to read or write before the queue is checked again.
const BUDGET: u64 = 1 << 20;
/// The maximum number of peers' requests for pieces that wait for the snapshot worker.
const MAX_WAITING: usize = 256;

/// A task for the background thread.
pub(crate) enum Task {
    /// An event of the store.
    Event(SnapshotEvent),
    /// A peer requests a piece of a snapshot.
    Serve(NodeId, ChunkRequest, oneshot::Sender<ChunkContent>),
    /// A peer sent a piece of a snapshot.
    Response(NodeId, ChunkResponse),
}

/// The state of snapshot transfers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SnapshotSummary {
    /// The number of events since startup.
    pub counters: snapshot_worker::Counters,
    /// The transfers in progress, by range.
    pub ranges: Vec<RangeStatus>,
}

impl SnapshotSummary {
    /// Returns how much is here of the snapshots that are being fetched or installed, if there are any. This summary
    /// can be up to a second old, so the arguments say whether the first range and the others still need them. A
    /// range that only moves here does not count, because the node serves just as well without it.
    #[must_use]
    pub fn arrived(&self, first_receives: bool, others: RangeCounts) -> Option<Arrived> {
        let receives = |status: &&RangeStatus| match RangeKind::initial(status.range) {
            RangeKind::Unsplit | RangeKind::System => first_receives,
            RangeKind::User => (status.fetching || status.installing) && !others.is_caught_up(),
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

/// The state of the background thread.
pub(super) struct Background<E: Engine> {
    pub(super) snapshot_worker: SnapshotWorker<E>,
    /// Measured on this thread, because files would be miscounted while a snapshot moves them.
    pub(super) capacity: Capacity,
    /// How often the snapshot worker checks for overdue transfers.
    pub(super) tick: Duration,
    pub(super) tasks: Arc<Queue<Task>>,
    pub(super) volume: Arc<Volume>,
    /// Whether that volume has hard links.
    pub(super) has_hard_links: bool,
    /// The peers that wait for pieces.
    pub(super) waiting: Vec<(NodeId, ChunkRequest, oneshot::Sender<ChunkContent>)>,
    pub(super) summary: watch::Sender<SnapshotSummary>,
    pub(super) shared: Shared,
}

/// What lasts from one turn of the background thread to the next.
struct Turns {
    tasks: Vec<Task>,
    /// The time of the last turn, in nanoseconds.
    last: u64,
    /// The time since the last check of the free space, and the interval between two.
    since_look: Duration,
    period: Duration,
    meter: LoadMeter,
}

impl<E: Engine<View: Send> + Send> Background<E> {
    /// Runs until the queue is closed, or something fails.
    pub(super) fn run(mut self) {
        if let Err(fault) = self.work() {
            self.shared.faults.raise(fault);
        }
    }

    fn work(&mut self) -> Result<(), Fault> {
        let (bulk, mut throughput) = (start_bulk_thread()?, Throughput::default());
        let mut turns = Turns {
            tasks: Vec::new(),
            last: monotonic_nanos(),
            since_look: Duration::ZERO,
            period: space::PERIOD,
            meter: LoadMeter::new(&self.shared.counters),
        };
        loop {
            let snapshot_worker::Counters { sent_bytes, received_bytes, .. } =
                *self.snapshot_worker.counters();
            let is_open = if throughput.is_bulk(turns.last, sent_bytes + received_bytes) {
                bulk.install(|| self.turn(&mut turns))?
            } else {
                self.turn(&mut turns)?
            };
            if !is_open {
                return Ok(());
            }
        }
    }

    /// Does some work, and takes the tasks that are waiting. Returns false if the queue is closed.
    fn turn(&mut self, Turns { tasks, last, since_look, period, meter }: &mut Turns) -> Result<bool, Fault> {
        let more = self.snapshot_worker.work(BUDGET)?;
        self.pass_on();
        let timeout = if more { Duration::ZERO } else { self.tick.min(*period) };
        if !self.tasks.take(tasks, Some(timeout)) {
            return Ok(false);
        }
        for task in tasks.drain(..) {
            self.task(task)?;
        }
        let now = monotonic_nanos();
        let elapsed = Duration::from_nanos(now.saturating_sub(std::mem::replace(last, now)));
        self.snapshot_worker.tick(elapsed)?;
        if let Some(load) = meter.read(now, &self.shared.counters) {
            self.snapshot_worker.adapt_pace(load);
        }
        *since_look += elapsed;
        if since_look >= period {
            *since_look = Duration::ZERO;
            let free = self.look()?;
            *period = self.volume.period(free);
        }
        Ok(true)
    }

    fn task(&mut self, task: Task) -> Result<(), Fault> {
        match task {
            Task::Event(event) => self.snapshot_worker.event(event)?,
            Task::Serve(from, request, answered) => {
                if self.waiting.len() < MAX_WAITING {
                    self.waiting.push((from, request.clone(), answered));
                    self.snapshot_worker.receive(from, ChunkMessage::Request(request))?;
                }
            }
            Task::Response(from, response) => {
                self.snapshot_worker.receive(from, ChunkMessage::Response(response))?
            }
        }
        Ok(())
    }

    /// Passes the output of the snapshot worker on to the store and to peers.
    fn pass_on(&mut self) {
        let output = self.snapshot_worker.take_output();
        if output.is_empty() {
            return;
        }
        let mut inputs: Vec<SnapshotInput> = output.calls.into_iter().map(SnapshotInput::Call).collect();
        for (node, message) in output.messages {
            match message {
                ChunkMessage::Request(request) => inputs.push(SnapshotInput::Fetch(node, request)),
                ChunkMessage::Response(response) => self.respond(node, response),
            }
        }
        if !inputs.is_empty() {
            self.shared.inbox.push_snapshot_inputs(inputs);
        }
    }

    fn respond(&mut self, to: NodeId, response: ChunkResponse) {
        let ChunkResponse { range, id, piece, content } = response;
        let request = ChunkRequest { range, id, piece };
        let waited =
            self.waiting.extract_if(.., |(node, waits_for, _)| (*node, &*waits_for) == (to, &request));
        for (_, _, answered) in waited {
            // A peer that gave up will ask again.
            let _ = answered.send(content.clone());
        }
    }

    /// Publishes the capacity and the state of the transfers. Tells the worker how much space is free, and returns that.
    fn look(&mut self) -> Result<u64, Fault> {
        self.waiting.retain(|(_, _, answered)| !answered.is_closed());
        // The space thread's figure would not do: it lacks what the worker has written since.
        let free = self.volume.free_bytes()?;
        self.snapshot_worker.set_free_bytes(free_for_snapshots(
            free,
            self.volume.reserve,
            self.has_hard_links,
        ));
        if self.capacity.is_due() {
            self.shared.inbox.send_now(Input::CapacityBytes(self.capacity.measure(&self.volume.data)?));
        }
        let summary = SnapshotSummary {
            counters: *self.snapshot_worker.counters(),
            ranges: self.snapshot_worker.status(),
        };
        self.summary.send_if_modified(|published| {
            let changed = *published != summary;
            *published = summary;
            changed
        });
        Ok(free)
    }
}

/// Returns the free space that the snapshot worker may count on, including the `reserve`. Without hard links, a
/// snapshot takes twice its size while it is installed.
pub(super) fn free_for_snapshots(free: u64, reserve: u64, has_hard_links: bool) -> u64 {
    let for_copies = if has_hard_links { 0 } else { free.saturating_sub(reserve) / 2 };
    free - for_copies
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_that_cannot_be_linked_leaves_room_for_its_copy() {
        let largest =
            |free, has_hard_links| free_for_snapshots(free, 100, has_hard_links).saturating_sub(100);
        assert_eq!((largest(1_100, true), largest(1_100, false)), (1_000, 500));
        assert_eq!(free_for_snapshots(60, 100, false), 60, "the reserve is in use");
    }
}
