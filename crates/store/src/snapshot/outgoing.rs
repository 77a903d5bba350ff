//! The snapshots that a replica offers to others. Each holds a view, so it is dropped as soon as no node needs it.

use std::collections::BTreeMap;

use raft::{LogIndex, NodeId, SnapshotId, SnapshotMeta};
use storage::engine::{EngineError, View};

use super::Settings;
use super::message::{ChunkContent, Piece};
use super::source::{Served, Source};

/// Offers to at most this many nodes are tracked; a range never has that many members.
const MAX_OFFERS: usize = 256;

/// The snapshots of a replica, oldest first.
pub(super) struct Outgoing<V> {
    sources: Vec<Source<V>>,
    /// The snapshot last offered to each node, and the ticks since it last requested a piece.
    offers: BTreeMap<NodeId, (SnapshotId, u32)>,
}

impl<V: View> Outgoing<V> {
    pub(super) fn new() -> Self {
        Self { sources: Vec::new(), offers: BTreeMap::new() }
    }

    /// Adds a snapshot. If there are more than `limit`, the oldest is dropped, even if it is on offer.
    pub(super) fn add(&mut self, source: Source<V>, limit: usize) {
        self.sources.push(source);
        self.sources.drain(..self.sources.len().saturating_sub(limit.max(1)));
    }

    /// Returns the newest snapshot, if a log that begins after `base` still continues from it.
    pub(super) fn reusable(&self, base: LogIndex) -> Option<(SnapshotId, SnapshotMeta)> {
        let source = self.sources.iter().rev().find(|source| source.index() >= base)?;
        Some((source.id(), source.meta().clone()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    /// Returns whether tables are to be cut now.
    pub(super) fn is_due(&self) -> bool {
        self.sources.iter().any(Source::is_due)
    }

    /// Cuts at least one table, and further ones up to about `budget` bytes.
    pub(super) fn cut(&mut self, settings: &Settings, budget: u64) -> Result<(), EngineError> {
        let mut used = 0;
        while used < budget.max(1)
            && let Some(source) = self.sources.iter_mut().find(|source| source.is_due())
        {
            used += source.cut(settings)?;
        }
        Ok(())
    }

    pub(super) fn offer(&mut self, to: NodeId, id: SnapshotId) {
        let has_room = self.offers.len() < MAX_OFFERS || self.offers.contains_key(&to);
        if has_room && self.sources.iter().any(|source| source.id() == id) {
            self.offers.insert(to, (id, 0));
        }
    }

    /// Drops offers for which no request has arrived for `limit` ticks. A node that is no longer leader does not learn
    /// when the followers have finished.
    pub(super) fn tick(&mut self, limit: u32) {
        self.offers.retain(|_, (_, age)| {
            *age += 1;
            *age < limit
        });
        self.prune();
    }

    pub(super) fn withdraw(&mut self, to: NodeId) {
        self.offers.remove(&to);
        self.prune();
    }

    /// Drops everything, offered or not.
    pub(super) fn clear(&mut self) {
        self.sources.clear();
        self.offers.clear();
    }

    /// Drops snapshots that are no longer on offer.
    fn prune(&mut self) {
        let offers = &self.offers;
        self.sources.retain(|source| offers.values().any(|(offered, _)| *offered == source.id()));
    }

    /// Reads a piece of a snapshot for a node.
    pub(super) fn read(&mut self, to: NodeId, id: SnapshotId, piece: &Piece) -> Result<Served, EngineError> {
        let Some(source) = self.sources.iter_mut().find(|source| source.id() == id) else {
            return Ok(Served::Content(ChunkContent::Gone));
        };
        // Whoever only reads the beginning may not have enough space for the rest.
        let is_used = *piece != Piece::List { offset: 0 };
        let served = source.read(piece)?;
        if is_used && matches!(served, Served::Content(_)) {
            self.offer(to, id);
        }
        Ok(served)
    }
}
