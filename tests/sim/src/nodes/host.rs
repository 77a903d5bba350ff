//! A machine: its disk, its clocks and, while its process runs, a store.

use std::collections::{BTreeMap, VecDeque};

use raft::{DiskId, LogIndex, NodeId, RangeId};
use storage::log_store::{LogReader, LogStore};
use storage::memory::{MemoryEngine, MemoryLogReader, MemoryLogStore};
use store::replica::{Now, SnapshotEvent};
use store::snapshot_worker::SnapshotWorker;
use store::store::{BatchSeq, Store, StoreCall};

use super::control::Told;
use super::event::Event;
use crate::kit::{Armed, Clock, Condition, Rng};

/// A store on the in-memory storage models.
pub type NodeStore = Store<MemoryLogReader, MemoryEngine>;

/// A snapshot worker on the in-memory storage models.
pub type NodeSnapshotWorker = SnapshotWorker<MemoryEngine>;

/// The state that survives a crash.
#[derive(Debug)]
pub struct Disk {
    /// The id that an empty disk gives itself.
    pub id: DiskId,
    /// The log store.
    pub log: MemoryLogStore,
    /// The data engine.
    pub engine: MemoryEngine,
}

impl Disk {
    /// An empty disk.
    #[must_use]
    pub fn empty(id: DiskId) -> Self {
        let (log, engine) = Default::default();
        Self { id, log, engine }
    }

    /// Returns a copy of the disk after the worst possible crash, in which everything unsynced is lost.
    #[must_use]
    pub fn durable_copy(&self) -> Self {
        Self { id: self.id, log: self.log.durable_copy(), engine: self.engine.durable_copy() }
    }

    /// Crashes the disk: an arbitrary part of what is not durable is lost. Returns whether a log record was
    /// torn.
    pub fn crash(&self, rng: &mut Rng) -> bool {
        let mut choose = |bound| rng.index(bound);
        let torn = self.log.crash(&mut choose);
        self.engine.crash(&mut choose);
        torn
    }

    /// Returns the node that owns the disk, if any.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        let (identity, _) = self.log.reader().identity().ok()??;
        identity.member.map(|(_, node)| node)
    }

    /// Returns the number of starts from this disk.
    #[must_use]
    pub fn boots(&self) -> u64 {
        self.log.reader().identity().ok().flatten().map_or(0, |(_, boot)| boot)
    }
}

/// A machine with one disk.
pub struct Host {
    /// The state that survives a crash.
    pub disk: Disk,
    /// The monotonic clock.
    pub clock: Clock,
    /// The offset of the wall clock from the monotonic clock, in milliseconds.
    pub wall: u64,
    /// Free space in bytes, as reported to the store.
    pub free: u64,
    /// Whether the host was ever short of space.
    pub was_short: bool,
    /// The condition of the disk.
    pub condition: Condition,
    /// Whether the process is prevented from starting.
    pub held: bool,
    /// Whether the process runs.
    pub up: bool,
    /// Counts starts and stops. Events with another number are stale.
    pub process: u64,
    /// Whether the process is paused by a signal.
    pub paused: bool,
    /// Events that arrived during the pause.
    pub backlog: Vec<Event>,
    /// The store, while the process runs and the disk is intact.
    pub store: Option<NodeStore>,
    /// Log batches in flight to the disk.
    pub begun: VecDeque<BatchSeq>,
    /// The number of batches covered by the current sync.
    pub syncing: usize,
    /// The applied index of each initialized replica when it was last checked.
    pub applied: BTreeMap<RangeId, LogIndex>,
    /// The snapshot worker, which runs beside the store on its own thread.
    pub snapshot_worker: Option<NodeSnapshotWorker>,
    /// Events from the store that the snapshot worker has not handled yet.
    pub snapshot_events: Vec<SnapshotEvent>,
    /// Calls from the snapshot worker that the store has not handled yet.
    pub snapshot_calls: Vec<StoreCall>,
    /// The time at which the snapshot worker continues; 0 if none is set.
    pub carry_at: u64,
    /// The time at which the snapshot worker last worked.
    pub worked_at: u64,
    /// The time at which the timer fires; 0 if it is not set.
    pub tick_at: u64,
    /// A crash that waits for its crash point.
    pub armed: Option<Armed>,
    /// For each host, the process whose connection was last seen.
    pub heard: Vec<u64>,
    /// What the control messages of other nodes have told the process.
    pub told: Told,
    /// The disk completes nothing before this time.
    pub stalled_until: u64,
    /// The disk is slow until this time.
    pub slow_until: u64,
    /// If set, the disk is about to fail, and the process is then down for this long.
    pub failing: Option<u64>,
    /// The range in whose log an entry was damaged.
    pub damaged: Option<RangeId>,
    /// Whether the disk was rolled back to an older state.
    pub rolled_back: bool,
    /// A copy of the disk for a later rollback.
    pub checkpoint: Option<Box<Disk>>,
}

impl Host {
    /// Returns a host that is switched off.
    #[must_use]
    pub fn new(disk: Disk, clock: Clock, wall: u64, hosts: usize) -> Self {
        Self {
            disk,
            clock,
            wall,
            free: u64::MAX,
            was_short: false,
            condition: Condition::Fine,
            held: false,
            up: false,
            process: 0,
            paused: false,
            backlog: Vec::new(),
            store: None,
            begun: VecDeque::new(),
            syncing: 0,
            applied: BTreeMap::new(),
            snapshot_worker: None,
            snapshot_events: Vec::new(),
            snapshot_calls: Vec::new(),
            carry_at: 0,
            worked_at: 0,
            tick_at: 0,
            armed: None,
            heard: vec![0; hosts],
            told: Told::default(),
            stalled_until: 0,
            slow_until: 0,
            failing: None,
            damaged: None,
            rolled_back: false,
            checkpoint: None,
        }
    }

    /// Returns whether the process runs, is not paused, and takes part.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.up && !self.paused && self.condition == Condition::Fine
    }

    /// Returns the readings of its clocks at real time `now`.
    #[must_use]
    pub fn now(&self, now: u64) -> Now {
        let time = self.clock.at(now);
        Now { time, wall_millis: self.wall + time.as_nanos() / 1_000_000 }
    }
}
