//! Nodes that apply the same log and send each other snapshots.

use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use raft::{
    Boot, Configuration, DiskId, Entry, LogIndex, LogPosition, NodeId, Payload, RangeId, SnapshotFetch,
    SnapshotId, SnapshotMeta, Target, Term,
};
use storage::engine::Engine;
use storage::key::{Local, local};
use storage::memory::MemoryEngine;

use crate::command::effects::{Body, Change, Effects, Record, Written, encode};
use crate::range::{RangeState, apply, state_hash};
use crate::snapshot::{ChunkContent, ChunkRequest, ChunkResponse, Piece, Receiving, Settings, Snapshots};
use crate::types::ClusterVersion;

pub(crate) const RANGE: RangeId = RangeId(7);
pub(crate) const SUPPORTED: ClusterVersion = ClusterVersion(2);
pub(crate) const ENOUGH: u64 = u64::MAX / 4;

/// Small limits, so that a snapshot has several tables of several blocks each.
pub(crate) const SETTINGS: Settings = Settings {
    table_bytes: 600,
    block_bytes: 64,
    part_bytes: 60,
    staged_bytes: 1_000,
    kept: 2,
    window: 4,
    held_bytes: 5_000,
    resend_ticks: 3,
    give_up_ticks: 12,
    offer_ticks: 20,
};

/// Random numbers from a seed (splitmix64).
pub(crate) struct Random(pub(super) u64);

impl Random {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((z ^ (z >> 31)) % bound as u64) as usize
    }

    pub(crate) fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }
}

/// A growing log of sessions, writes that record their outcome, deletions, thresholds and holds.
#[derive(Default)]
pub(crate) struct Log {
    pub(crate) entries: Vec<Entry>,
    sessions: Vec<Timestamp>,
    number: u64,
}

impl Log {
    pub(crate) fn with(entries: usize, seed: u64) -> Self {
        let (mut log, mut random) = (Self::default(), Random(seed));
        for _ in 0..entries {
            log.grow(&mut random);
        }
        log
    }

    pub(crate) fn last(&self) -> LogIndex {
        LogIndex(self.entries.len() as u64)
    }

    pub(crate) fn grow(&mut self, random: &mut Random) {
        let index = self.last().next();
        let timestamp = Timestamp::from_millis(index.0 * 1_000);
        let body = match random.below(40) {
            _ if self.sessions.is_empty() => Body::OpenSession { owner: None },
            0 => Body::OpenSession { owner: None },
            1 => Body::GcThreshold { threshold: Timestamp::from_millis((index.0 - 1) * 500) },
            2 => Body::Hold {
                owner: None,
                id: index.0,
                timestamp: Timestamp::from_millis(index.0 * 900),
                expires: Timestamp::from_millis(index.0 * 2_000),
            },
            _ => self.written(random),
        };
        if body == (Body::OpenSession { owner: None }) {
            self.sessions.push(timestamp);
        }
        let effects = Effects { epoch: 1, timestamp, body, anchor: None };
        self.entries.push(Entry { index, term: Term(1), payload: Payload::Command(encode(&effects)) });
    }

    fn written(&mut self, random: &mut Random) -> Body {
        self.number += 1;
        let session = self.sessions[random.below(self.sessions.len())];
        let acknowledged_below = self.number.saturating_sub(20);
        let record = Some(Record { session, number: self.number, acknowledged_below, request: None });
        let key = Bytes::from(vec![b'k', random.below(60) as u8]);
        let value = Bytes::from(vec![random.below(250) as u8; random.below(60)]);
        let changes = vec![Change::new(key, (!random.one_in(5)).then_some(value))];
        Body::Written(Written { changes, deleted: 0, record })
    }
}

/// Returns the metadata of a snapshot at `index` of the test log.
pub(crate) fn meta(index: LogIndex) -> SnapshotMeta {
    let configuration = Configuration::bootstrap((1..4).map(|node| (NodeId(node), DiskId(node.into()))));
    SnapshotMeta {
        last: LogPosition::new(index, Term(1)),
        configuration: Arc::new(configuration),
        configuration_at: LogPosition::new(LogIndex(1), Term(1)),
    }
}

pub(crate) fn fetch_of(from: NodeId, id: SnapshotId, meta: SnapshotMeta) -> SnapshotFetch {
    let boot = Boot { counter: 1, nonce: 1 };
    SnapshotFetch { from: Target { node: from, disk: DiskId(from.0.into()) }, boot, id, meta }
}

pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) engine: MemoryEngine,
    /// The number of starts.
    boot: u64,
    pub(crate) state: RangeState,
    pub(crate) snapshots: Snapshots<MemoryEngine>,
}

impl Node {
    pub(crate) fn new(id: u64) -> Self {
        Self::start(NodeId(id), MemoryEngine::default(), 1)
    }

    /// Starts a node from what is on its disk.
    fn start(id: NodeId, engine: MemoryEngine, boot: u64) -> Self {
        let state = RangeState::load(&engine.view(), RANGE, SUPPORTED).unwrap();
        let snapshots = Snapshots::new(RANGE, engine.clone(), SETTINGS, boot);
        Self { id, engine, boot, state, snapshots }
    }

    pub(crate) fn restart(&mut self) {
        *self = Self::start(self.id, self.engine.clone(), self.boot + 1);
    }

    pub(crate) fn at(id: u64, log: &Log) -> Self {
        let mut node = Self::new(id);
        node.apply(log, log.last());
        node
    }

    pub(crate) fn applied(&self) -> LogIndex {
        self.state.applied().position.index
    }

    pub(crate) fn apply(&mut self, log: &Log, to: LogIndex) {
        while self.applied() < to {
            let next = &log.entries[self.applied().0 as usize];
            let applied = apply(&mut self.state, std::slice::from_ref(next)).unwrap();
            self.engine.write(applied.batch).unwrap();
        }
    }

    pub(crate) fn hash(&self) -> [u8; 32] {
        state_hash(&self.engine.view(), RANGE).unwrap()
    }

    /// Makes a snapshot, and offers it to `to`.
    pub(crate) fn offer(&mut self, to: NodeId) -> (SnapshotId, SnapshotMeta) {
        self.snapshots.export(self.engine.view(), meta(self.applied()), None, SUPPORTED).unwrap();
        let offer = self.snapshots.reusable(self.applied()).expect("it was just made");
        self.snapshots.offered(to, offer.0);
        offer
    }

    /// Answers a request, after reading more data if that is necessary.
    pub(crate) fn serve(&mut self, from: NodeId, request: ChunkRequest) -> ChunkResponse {
        loop {
            if let Some(response) = self.snapshots.serve(from, &request).unwrap() {
                return response;
            }
            assert!(self.snapshots.is_export_due(), "{request:?} is never answered");
            self.snapshots.export_step(1).unwrap();
        }
    }

    /// Crashes and restarts the node. `choose` decides how much of the unsynced data is lost.
    pub(crate) fn crash(&mut self, choose: &mut dyn FnMut(usize) -> usize) {
        self.engine.crash(choose);
        self.restart();
    }

    /// Installs the received snapshot without faults.
    pub(crate) fn install(&mut self) {
        let install = self.snapshots.install().expect("a snapshot was received");
        install.intent_persisted();
        self.state = loop {
            if let Some(state) = install.step(&self.engine, SUPPORTED).unwrap() {
                break state;
            }
        };
        install.log_reset_persisted();
        self.snapshots.end_install().unwrap();
    }
}

/// Delivers messages between the two until the transfer ends. Also returns the number of bytes sent, without the list.
pub(crate) fn carry(from: &mut Node, to: &mut Node) -> (Receiving, usize) {
    let mut sent = 0;
    loop {
        let receiving = to.snapshots.receive_step(ENOUGH, ENOUGH).unwrap();
        if receiving != Receiving::Waiting {
            return (receiving, sent);
        }
        let requests = to.snapshots.take_requests();
        if requests.is_empty() {
            to.snapshots.tick();
        }
        for (node, request) in requests {
            assert_eq!(node, from.id);
            let response = from.serve(to.id, request);
            sent += data_bytes(&response);
            to.snapshots.on_response(from.id, response);
        }
    }
}

/// Returns the size of the data in a response, without the list of tables.
pub(crate) fn data_bytes(response: &ChunkResponse) -> usize {
    match (&response.content, &response.piece) {
        (_, Piece::List { .. }) | (ChunkContent::Gone, _) => 0,
        (ChunkContent::Chunk { data, .. }, _) => data.len(),
    }
}

/// Returns the durable value that holds the applied position.
pub(crate) fn applied_value(engine: &MemoryEngine) -> Option<Bytes> {
    engine.read_persisted(&local(RANGE, Local::Applied)).unwrap()
}
