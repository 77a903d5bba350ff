//! The snapshots of all ranges of a node. Sending, receiving and installing them takes long, so it all happens on a
//! separate thread. The store and the worker exchange messages, and neither waits for the other.
//!
//! ```text
//!           SnapshotEvent                   ChunkMessage
//! Store ───────────────────► ┌─────────┐ ◄────────────────► workers of other nodes
//!       ◄─────────────────── │ worker  │
//!            StoreCall       └────┬────┘ ◄── tick, free space, log writes
//!                               engine
//!
//! sender    Wanted ─► Cover ─► Covers ─► Offer ─► serves requests … ─► Unwanted
//! receiver  Fetch ─► requests … ─► Received ─► Install ─► Intend ─► IntentDurable ─► remove, adopt
//!           ─► Ingested ─► Installed: the staging area is deleted    Failed, Unneeded: nothing is installed
//! removal   Clear ─► Cleared
//! ```
//!
//! The caller passes in events, messages and ticks, calls [`SnapshotWorker::work`] while there is work to do, and
//! delivers what [`SnapshotWorker::take_output`] returns, in order and each call exactly once. Messages between workers
//! may be lost, duplicated or delayed. The worker is deterministic: it has no clock, threads or source of randomness.
//! On a start, call [`finish_open_intents`] before `Store::open`, and then [`SnapshotWorker::new`].

mod events;
mod intents;
mod range;
mod status;
#[cfg(test)]
mod tests;

pub use intents::finish_open_intents;
pub use status::{Counters, RangeStatus};

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{NodeId, RangeId};
use storage::FIRST_RANGE;
use storage::engine::{Engine, EngineError};

use self::range::{RangeSnapshots, Surroundings};
use crate::range::RangeKind;
use crate::replica::StoreFault;
use crate::snapshot::allowance::Allowance;
use crate::snapshot::pace::{Load, Pace, Urgency};
use crate::snapshot::{self, ChunkRequest, ChunkResponse, Snapshots};
use crate::store::StoreCall;
use crate::types::ClusterVersion;

/// The settings of a snapshot worker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// Settings for the snapshots of each range. Their ticks are those of `tick`.
    pub snapshots: snapshot::Settings,
    /// The newest cluster version that this program supports.
    pub supported: ClusterVersion,
    /// The number of bytes that the snapshots of all ranges may send and receive per second. If `None`, the rate adapts
    /// to the writes of the log.
    pub bytes_per_second: Option<u64>,
    /// The number of bytes per second that copies for balancing may send while there are clients, unless these write more.
    pub gentle_bytes_per_second: u64,
    /// Free space that snapshots must leave alone.
    pub reserve_bytes: u64,
    /// How often timeouts are checked.
    pub tick: Duration,
    /// How many ticks to wait before fetching a snapshot again that did not fit or was damaged.
    pub retry_ticks: u32,
    /// The number of ranges that may have snapshots for other nodes at the same time. Each of them holds a view of the
    /// engine.
    pub exports: usize,
    /// The number of requests that may wait to be served, per range. Further requests are dropped, and the receiver
    /// sends them again.
    pub requests: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            snapshots: snapshot::Settings::default(),
            supported: ClusterVersion::NEWEST,
            bytes_per_second: None,
            gentle_bytes_per_second: 8 << 20,
            reserve_bytes: 64 << 20,
            tick: Duration::from_millis(100),
            retry_ticks: 50,
            exports: 2,
            requests: 128,
        }
    }
}

/// A message between workers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ChunkMessage {
    /// A request for a piece of a snapshot.
    Request(ChunkRequest),
    /// The response to a request.
    Response(ChunkResponse),
}

/// Work for the caller, in order.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// Messages to send.
    pub messages: Vec<(NodeId, ChunkMessage)>,
    /// Calls for [`Store::snapshot_call`](crate::store::Store::snapshot_call).
    pub calls: Vec<StoreCall>,
}

impl Output {
    /// Returns whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty() && self.calls.is_empty()
    }
}

/// The snapshots of a node.
pub struct SnapshotWorker<E: Engine> {
    engine: E,
    settings: Settings,
    /// The nonce of this boot.
    boot: u64,
    ranges: BTreeMap<RangeId, RangeSnapshots<E>>,
    /// The ranges that are not idle.
    busy: BTreeSet<RangeId>,
    /// The ranges that wait until they may export.
    queued: BTreeSet<RangeId>,
    /// The first of them from here on is next.
    next_export: RangeId,
    /// The number of ranges that have snapshots for other nodes.
    exporting: usize,
    allowance: Allowance,
    /// How much of `allowance` may go to copies that nobody waits for.
    optional: Allowance,
    /// Whether there were transfers since the last call of [`SnapshotWorker::adapt_pace`].
    has_moved: bool,
    pace: Pace,
    /// The time since the ranges last ticked.
    since_tick: Duration,
    free_bytes: u64,
    /// The range to serve next.
    turn: RangeId,
    counters: Counters,
    output: Output,
}

impl<E: Engine> SnapshotWorker<E> {
    /// Creates the worker. `boot` is a number that differs between any two starts of a node.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn open(engine: E, settings: Settings, free_bytes: u64, boot: u64) -> Result<Self, EngineError> {
        let pace = Pace::new(settings.bytes_per_second);
        let mut worker = Self {
            engine,
            settings,
            boot,
            ranges: BTreeMap::new(),
            busy: BTreeSet::new(),
            queued: BTreeSet::new(),
            next_export: RangeId(0),
            exporting: 0,
            allowance: Allowance::new(pace.rate()),
            optional: Allowance::new(pace.optional_rate(settings.gentle_bytes_per_second)),
            has_moved: false,
            pace,
            since_tick: Duration::ZERO,
            free_bytes,
            turn: RangeId(0),
            counters: Counters::default(),
            output: Output::default(),
        };
        // What is left of transfers is cleared by their ranges.
        for range in snapshot::staged_ranges(&worker.engine)? {
            worker.ranges.insert(range, Self::empty(&worker.engine, &settings, boot, range));
        }
        Ok(worker)
    }

    /// Returns the state for a range that has had no snapshots here yet.
    fn empty(engine: &E, settings: &Settings, boot: u64, range: RangeId) -> RangeSnapshots<E> {
        RangeSnapshots::new(range, Snapshots::new(range, engine.clone(), settings.snapshots, boot))
    }

    /// Calls a range with everything it needs.
    fn with<T>(
        &mut self,
        range: RangeId,
        call: impl FnOnce(&mut RangeSnapshots<E>, &mut Surroundings<'_, E>) -> Result<T, StoreFault>,
    ) -> Result<T, StoreFault> {
        let arriving = self.busy.iter().filter_map(|range| self.ranges.get(range)?.snapshots.fetching());
        let promised = arriving.map(|of| of.expected.saturating_sub(of.bytes)).fold(0, u64::saturating_add);
        let Self { engine, settings, ranges, exporting, allowance, free_bytes, counters, output, .. } = self;
        let of_range = ranges.entry(range).or_insert_with(|| Self::empty(engine, settings, self.boot, range));
        let before = usize::from(of_range.is_exporting());
        // All other ranges depend on the state of the cluster, so its export never waits in line.
        let skips_queue = RangeKind::initial(range).holds_cluster_state();
        let mut surroundings = Surroundings {
            engine,
            settings,
            may_export: skips_queue
                || before > 0
                || *exporting < settings.exports && (self.queued.is_empty() || range == self.next_export),
            free: free_bytes.saturating_sub(settings.reserve_bytes),
            promised,
            counters,
            output,
        };
        let result = call(of_range, &mut surroundings)?;
        *exporting = *exporting - before + usize::from(of_range.is_exporting());
        let (moved, written) = of_range.take_used();
        allowance.spend(moved);
        if of_range.urgency() == Urgency::Optional {
            self.optional.spend(moved);
        }
        self.has_moved |= moved > 0;
        *free_bytes = free_bytes.saturating_sub(written);
        of_range.take_requests(&mut output.messages);
        if before == 0 && of_range.is_exporting() && !skips_queue {
            self.next_export = RangeId(range.0.saturating_add(1));
        }
        if of_range.wants_to_export() {
            self.queued.insert(range);
        } else {
            self.queued.remove(&range);
        }
        if of_range.is_idle() {
            self.busy.remove(&range);
        } else {
            self.busy.insert(range);
        }
        Ok(result)
    }

    /// Takes a message from the worker of another node.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn receive(&mut self, from: NodeId, message: ChunkMessage) -> Result<(), StoreFault> {
        match message {
            ChunkMessage::Request(request) if self.ranges.contains_key(&request.range) => {
                self.with(request.range, |of_range, around| {
                    of_range.request(from, request, around);
                    Ok(())
                })
            }
            ChunkMessage::Request(request) => {
                self.output.messages.push((from, ChunkMessage::Response(ChunkResponse::gone(request))));
                Ok(())
            }
            ChunkMessage::Response(response) if self.ranges.contains_key(&response.range) => {
                self.with(response.range, |of_range, around| {
                    of_range.take_response(from, response, around);
                    Ok(())
                })
            }
            ChunkMessage::Response(_) => Ok(()),
        }
    }

    /// Advances the time by `elapsed`: checks timeouts, and allows more bytes to be moved. Call this about every
    /// [`Settings::tick`].
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn tick(&mut self, elapsed: Duration) -> Result<(), StoreFault> {
        self.allowance.refill(elapsed);
        self.optional.refill(elapsed);
        self.since_tick += elapsed;
        if self.since_tick < self.settings.tick {
            return Ok(());
        }
        // Missed ticks are not made up for: nothing could arrive in the meantime, so nothing is late.
        self.since_tick = Duration::ZERO;
        let mut ranges = self.busy.clone();
        if self.free_bytes <= self.settings.reserve_bytes {
            // Idle ranges may have left something behind that has to go now.
            ranges.extend(snapshot::staged_ranges(&self.engine)?);
        }
        let is_contended = !self.queued.is_empty();
        for range in ranges {
            self.with(range, |of_range, around| {
                of_range.tick(around)?;
                if is_contended
                    && of_range.is_exporting()
                    && of_range.unused_ticks > around.settings.snapshots.give_up_ticks
                {
                    of_range.abandon_exports();
                }
                Ok(())
            })?;
        }
        self.start_exports()
    }

    /// Lets the waiting ranges export in turn, as far as the limit allows.
    fn start_exports(&mut self) -> Result<(), StoreFault> {
        for _ in self.exporting..self.settings.exports {
            let Some(&range) = self.queued.range(self.next_export..).next().or(self.queued.first()) else {
                break;
            };
            self.next_export = range;
            self.with(range, |of_range, around| of_range.offer_or_make(around))?;
            self.next_export = RangeId(range.0.saturating_add(1));
        }
        Ok(())
    }

    /// Adapts the rate of transfers to what clients did since the last call. Call this about ten times a second.
    pub fn adapt_pace(&mut self, load: Load) {
        // In some periods, a transfer only waits for its allowance.
        let is_used =
            std::mem::take(&mut self.has_moved) || self.allowance.left() == 0 || self.optional.left() == 0;
        self.pace.adapt(load, is_used);
        let is_overdue = self.most_urgent(&self.busy) == Urgency::Overdue;
        let rate = if is_overdue { self.pace.overdue_rate() } else { self.pace.rate() };
        self.allowance.set_rate(rate);
        // A range that waits for its turn gets it sooner if the others are faster.
        self.optional.set_rate(match self.most_urgent(&self.queued) {
            Urgency::Optional => self.pace.optional_rate(self.settings.gentle_bytes_per_second),
            Urgency::Needed | Urgency::Overdue => rate,
        });
    }

    fn most_urgent(&self, ranges: &BTreeSet<RangeId>) -> Urgency {
        let ranges = ranges.iter().filter_map(|range| self.ranges.get(range));
        ranges.map(RangeSnapshots::urgency).max().unwrap_or(Urgency::Optional)
    }

    /// Returns how many bytes a range may move now.
    fn allowed(&self, range: RangeId) -> u64 {
        match self.ranges.get(&range).map(RangeSnapshots::urgency) {
            Some(Urgency::Optional) => self.allowance.left().min(self.optional.left()),
            _ => self.allowance.left(),
        }
    }

    /// Updates the free space on the disk.
    pub fn set_free_bytes(&mut self, free_bytes: u64) {
        self.free_bytes = free_bytes;
    }

    /// Does some of the pending work: about `budget` bytes of reads and writes, or one step of an install. Returns
    /// whether there is more to do right now.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn work(&mut self, budget: u64) -> Result<bool, StoreFault> {
        let ranges: Vec<RangeId> = self.busy.iter().copied().collect();
        let next = ranges.partition_point(|range| *range < self.turn);
        let mut unfinished = Vec::new();
        for range in ranges[next..].iter().chain(&ranges[..next]) {
            let following = RangeId(range.0.saturating_add(1));
            // The range serves nothing until the install is done, so it is not throttled.
            if self.with(*range, |of_range, around| of_range.step_install(around))? {
                self.turn = following;
                return Ok(true);
            }
            let budget = self.allowed(*range).min(budget);
            if budget > 0 && self.with(*range, |of_range, around| of_range.work(budget, around))? {
                unfinished.push(*range);
            }
            // Otherwise the same range would use up every refill.
            if budget > 0 && self.allowed(*range) == 0 {
                self.turn = following;
            }
        }
        Ok(unfinished.into_iter().any(|range| self.allowed(range) > 0))
    }

    /// Returns the work for the caller that has come up since the last call.
    pub fn take_output(&mut self) -> Output {
        std::mem::take(&mut self.output)
    }

    /// Returns the event counters since the start.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// Returns the snapshot status of the first range, and of those that are busy or have failed.
    #[must_use]
    pub fn status(&self) -> Vec<RangeStatus> {
        let is_shown = |status: &RangeStatus| {
            status.range == FIRST_RANGE || self.busy.contains(&status.range) || status.last_failure.is_some()
        };
        self.ranges.values().map(RangeSnapshots::status).filter(is_shown).collect()
    }
}
