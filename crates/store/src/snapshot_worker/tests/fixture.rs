//! Snapshot workers that exchange messages. The tests stand in for their stores.

use std::time::Duration;

use raft::{LogIndex, NodeId, RangeId};
use storage::memory::MemoryEngine;

use crate::replica::SnapshotEvent;
use crate::snapshot::pace::Urgency;
use crate::snapshot::tests::fixture::{self, Log, Node, RANGE, SUPPORTED, fetch_of, meta};
use crate::snapshot_worker::{ChunkMessage, Output, Settings, SnapshotWorker};
use crate::store::StoreCall;

pub(super) const TICK: Duration = Duration::from_millis(10);

pub(super) fn settings() -> Settings {
    Settings {
        snapshots: fixture::SETTINGS,
        supported: SUPPORTED,
        tick: TICK,
        retry_ticks: 4,
        reserve_bytes: 1_000,
        ..Settings::default()
    }
}

pub(super) struct Side {
    pub(super) node: Node,
    pub(super) worker: SnapshotWorker<MemoryEngine>,
}

impl Side {
    /// Creates a node that has applied this many entries.
    pub(super) fn new(id: u64, entries: usize, settings: Settings, free_bytes: u64) -> Self {
        let node = Node::at(id, &Log::with(entries, 1));
        let worker = SnapshotWorker::open(node.engine.clone(), settings, free_bytes, 1).unwrap();
        Self { node, worker }
    }

    /// Restarts the worker on the same disk.
    pub(super) fn restart(&mut self, settings: Settings, free_bytes: u64) {
        self.worker = SnapshotWorker::open(self.node.engine.clone(), settings, free_bytes, 2).unwrap();
    }

    pub(super) fn event(&mut self, event: SnapshotEvent) {
        self.worker.event(event).unwrap();
    }

    /// Does all work that is possible right now.
    pub(super) fn run(&mut self) -> Output {
        while self.worker.work(200).unwrap() {}
        self.worker.take_output()
    }

    pub(super) fn calls(&mut self) -> Vec<StoreCall> {
        self.run().calls
    }

    /// Makes a snapshot and offers it to `to`.
    pub(super) fn offer(&mut self, to: NodeId) -> StoreCall {
        self.offer_with(to, Urgency::Needed)
    }

    pub(super) fn offer_with(&mut self, to: NodeId, urgency: Urgency) -> StoreCall {
        let index = self.node.applied();
        self.event(wanted_of(RANGE, to, urgency));
        assert_eq!(self.calls(), [StoreCall::Cover { range: RANGE, index }]);
        self.event(SnapshotEvent::Covers { range: RANGE, index, meta: Some(meta(index)), bytes: None });
        let [offer] = <[_; 1]>::try_from(self.calls()).unwrap();
        offer
    }

    /// Starts to fetch an offered snapshot.
    pub(super) fn fetch(&mut self, from: NodeId, offer: &StoreCall) {
        let StoreCall::Offer { id, meta, .. } = offer else { panic!("{offer:?}") };
        self.event(SnapshotEvent::Fetch { range: RANGE, fetch: fetch_of(from, *id, meta.clone()) });
    }
}

pub(super) fn wanted(to: NodeId, base: LogIndex) -> SnapshotEvent {
    SnapshotEvent::Wanted { range: RANGE, to, base, urgency: Urgency::Needed }
}

pub(super) fn wanted_of(range: RangeId, to: NodeId, urgency: Urgency) -> SnapshotEvent {
    SnapshotEvent::Wanted { range, to, base: LogIndex::ZERO, urgency }
}

/// Delivers messages until the receiver calls its store. Returns that call, and the ticks that passed.
pub(super) fn carry(from: &mut Side, to: &mut Side) -> (StoreCall, u32) {
    for ticks in 0..10_000 {
        for _ in 0..20 {
            let [_, calls] = round(from, to);
            if let Some(call) = calls.into_iter().next() {
                return (call, ticks);
            }
        }
        from.worker.tick(TICK).unwrap();
        to.worker.tick(TICK).unwrap();
    }
    panic!("the transfer never ends");
}

/// Delivers all pending requests and the responses to them. Returns the calls of the sender and of the receiver to
/// their stores.
pub(super) fn round(from: &mut Side, to: &mut Side) -> [Vec<StoreCall>; 2] {
    let asked = to.run();
    for (_, message) in asked.messages {
        assert!(matches!(message, ChunkMessage::Request(_)));
        from.worker.receive(to.node.id, message).unwrap();
    }
    let answered = from.run();
    for (_, message) in answered.messages {
        to.worker.receive(from.node.id, message).unwrap();
    }
    [answered.calls, asked.calls]
}
