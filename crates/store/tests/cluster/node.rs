//! A node: its disk, and its store and snapshot worker while it runs.

use std::collections::VecDeque;
use std::time::Duration;

use raft::{DiskId, NodeId};
use storage::FIRST_RANGE;
use storage::engine::{Engine, Span};
use storage::key::{local_span, user_span};
use storage::memory::{MemoryEngine, MemoryLogReader, MemoryLogStore};
use store::replica::{Compaction, Now, Settings, SnapshotEvent};
use store::snapshot;
use store::snapshot_worker::{self, SnapshotWorker, finish_open_intents};
use store::store::{BatchSeq, Planned, Start, Store, StoreCall};

use crate::cluster::random::Random;

pub type MemoryStore = Store<MemoryLogReader, MemoryEngine>;

pub struct Node {
    pub log: MemoryLogStore,
    pub engine: MemoryEngine,
    pub free_bytes: u64,
    /// The settings from the next start on.
    pub settings: Settings,
    pub snapshot_settings: snapshot_worker::Settings,
    /// `None` while the node is down.
    pub store: Option<MemoryStore>,
    pub snapshot_worker: Option<SnapshotWorker<MemoryEngine>>,
    /// Events in transit from the store to the snapshot worker, which runs at its own pace.
    pub events: VecDeque<SnapshotEvent>,
    /// Calls in transit from the snapshot worker to the store.
    pub calls: VecDeque<StoreCall>,
    pub begun: VecDeque<BatchSeq>,
    /// A plan that the store has yet to get.
    pub planned: Option<Planned>,
    /// The counters of the snapshot workers that have stopped.
    pub snapshot_counters: snapshot_worker::Counters,
    /// The error of the wall clock, in milliseconds.
    pub offset: i64,
}

pub fn spans() -> [Span; 2] {
    [local_span(FIRST_RANGE), user_span(b"", b"")]
}

pub fn disk(node: usize) -> DiskId {
    DiskId(node as u128 + 1_000)
}

pub fn id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

pub fn settings() -> Settings {
    let mut settings = Settings::default();
    settings.raft = raft::Settings {
        heartbeat: Duration::from_millis(20),
        election_timeout: Duration::from_millis(200),
        promise: Duration::from_millis(200),
        cache_bytes: 2_000,
        caught_up_entries: 10,
        transfer_log_bytes: 5_000,
        ..(*settings.raft).clone()
    }
    .into();
    settings.compaction = Compaction { bytes: 1 << 20, entries: 20, tail_bytes: 1 << 18, tail_entries: 6 };
    settings.flush_entries = 12;
    settings.response_bytes = 200;
    settings.session_expiry = Duration::from_millis(1_200);
    settings.retention = Duration::from_secs(60);
    settings
}

/// Settings with many small tables and blocks.
pub fn snapshot_settings() -> snapshot_worker::Settings {
    snapshot_worker::Settings {
        snapshots: snapshot::Settings {
            table_bytes: 3_000,
            block_bytes: 400,
            part_bytes: 200,
            staged_bytes: 2_000,
            kept: 2,
            window: 8,
            held_bytes: 20_000,
            resend_ticks: 3,
            give_up_ticks: 30,
            offer_ticks: 500,
        },
        bytes_per_second: Some(2_000_000),
        tick: Duration::from_millis(10),
        retry_ticks: 5,
        ..snapshot_worker::Settings::default()
    }
}

impl Node {
    pub fn new(offset: i64) -> Self {
        Self {
            log: MemoryLogStore::default(),
            engine: MemoryEngine::default(),
            free_bytes: 1 << 40,
            settings: Settings { maintenance_interval: Duration::from_millis(50), ..settings() },
            snapshot_settings: snapshot_settings(),
            store: None,
            snapshot_worker: None,
            events: VecDeque::new(),
            calls: VecDeque::new(),
            begun: VecDeque::new(),
            planned: None,
            snapshot_counters: snapshot_worker::Counters::default(),
            offset,
        }
    }

    /// Starts the process, which first finishes interrupted snapshot installs.
    pub fn start(&mut self, at: usize, now: Now, random: &mut Random) {
        let snapshot_settings = self.snapshot_settings();
        for _ in 0..random.below(3) {
            // The process may crash again at this point.
            self.finish_open_intents();
            self.stop(random);
        }
        self.finish_open_intents();
        let (nonce, seed) = (random.number(), random.number());
        let start = Start { now, disk: disk(at), nonce, seed, free_bytes: self.free_bytes };
        self.store =
            Some(Store::open(&mut self.log, self.engine.clone(), self.settings.clone(), start).unwrap());
        self.snapshot_worker = Some(
            SnapshotWorker::open(self.engine.clone(), snapshot_settings, self.free_bytes, nonce).unwrap(),
        );
    }

    /// Returns the total counters of all snapshot workers that this node has had.
    pub fn snapshot_counters(&self) -> snapshot_worker::Counters {
        let now = self
            .snapshot_worker
            .as_ref()
            .map(|snapshot_worker| *snapshot_worker.counters())
            .unwrap_or_default();
        snapshot_worker::Counters {
            exported: self.snapshot_counters.exported + now.exported,
            sent_bytes: self.snapshot_counters.sent_bytes + now.sent_bytes,
            received_bytes: self.snapshot_counters.received_bytes + now.received_bytes,
            received: self.snapshot_counters.received + now.received,
            failed: self.snapshot_counters.failed + now.failed,
            no_space: self.snapshot_counters.no_space + now.no_space,
            installed: self.snapshot_counters.installed + now.installed,
            dropped_requests: self.snapshot_counters.dropped_requests + now.dropped_requests,
        }
    }

    fn finish_open_intents(&mut self) {
        let no_files = |name: &str| panic!("{name}: no file was ever written");
        finish_open_intents(&mut self.log, &self.engine, self.settings.supported, &no_files).unwrap();
    }

    fn snapshot_settings(&self) -> snapshot_worker::Settings {
        snapshot_worker::Settings { supported: self.settings.supported, ..self.snapshot_settings }
    }

    pub fn remove(&self) {
        self.engine.remove(&spans()).unwrap();
    }

    pub fn crash(&mut self, random: &mut Random) {
        self.snapshot_counters = self.snapshot_counters();
        (self.store, self.snapshot_worker) = (None, None);
        self.planned = None;
        self.begun.clear();
        self.events.clear();
        self.calls.clear();
        self.stop(random);
    }

    /// Crashes the disk: data that were not synced may be lost.
    fn stop(&mut self, random: &mut Random) {
        self.log.crash(&mut |bound| random.below(bound));
        self.engine.crash(&mut |bound| random.below(bound));
    }
}
