//! The snapshots of one replica, in both directions.

use raft::{LogIndex, NodeId, RangeId, SnapshotFetch, SnapshotId, SnapshotMeta};
use storage::engine::{Engine, EngineError};

use super::head::Head;
use super::install::{Install, Stage};
use super::message::{ChunkContent, ChunkRequest, ChunkResponse};
use super::outgoing::Outgoing;
use super::receipt::{Arrived, Failure, Progress, Receipt};
use super::source::{Served, Source};
use super::{Settings, staging};
use crate::range::StateError;
use crate::range::gc::threshold_in;
use crate::types::ClusterVersion;

/// The state of a transfer after a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Receiving {
    /// Nothing to do until more data arrive.
    Waiting,
    /// The budget is used up, and there is more to do.
    Busy,
    /// The snapshot is complete, verified and durable: call `Raft::snapshot_received`.
    Received(SnapshotId),
    /// The transfer failed: call `Raft::snapshot_failed`.
    Failed(SnapshotId, Failure),
}

/// The snapshots of one replica.
pub struct Snapshots<E: Engine> {
    range: RangeId,
    engine: E,
    settings: Settings,
    /// The nonce of this boot.
    boot: u64,
    /// The number of snapshots that this boot has made.
    made: u64,
    outgoing: Outgoing<E::View>,
    receipt: Option<Receipt<E>>,
    /// The received snapshot, until the log is reset.
    install: Option<Install>,
    /// The bytes sent and received.
    moved: u64,
    /// The bytes written to staging areas.
    written: u64,
}

impl<E: Engine> Snapshots<E> {
    /// Creates the snapshots of a range. An open intent must be [finished](super::finish_intent) first. `boot` is a
    /// number that differs between any two starts of a node.
    pub fn new(range: RangeId, engine: E, settings: Settings, boot: u64) -> Self {
        let (outgoing, receipt, install) = (Outgoing::new(), None, None);
        Self { range, engine, settings, boot, made: 0, outgoing, receipt, install, moved: 0, written: 0 }
    }

    // ---- sending --------------------------------------------------------------------------------------

    /// Returns the newest snapshot, if a log that begins after `base` still continues from it.
    #[must_use]
    pub fn reusable(&self, base: LogIndex) -> Option<(SnapshotId, SnapshotMeta)> {
        self.outgoing.reusable(base)
    }

    /// Begins a snapshot of `view`, which must have applied exactly what `meta` covers. `bytes` is the size of its
    /// versions, if that is known better than the engine could estimate it.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn export(
        &mut self,
        view: E::View,
        meta: SnapshotMeta,
        bytes: Option<u64>,
        supported: ClusterVersion,
    ) -> Result<(), StateError> {
        self.made += 1;
        let described = Head::of(&view, self.range, meta, supported)?;
        let estimate = self.engine.estimate(&described.spans())?;
        // A receiver takes 0 for a transfer that has not begun.
        let content_bytes = bytes.map_or(estimate.content_bytes, |bytes| bytes.max(1));
        let head = Head {
            block_bytes: self.settings.block_bytes,
            part_bytes: self.settings.part_bytes,
            stored_bytes: estimate.stored_bytes_of(content_bytes),
            content_bytes,
            boot: self.boot,
            number: self.made,
            ..described
        };
        let threshold = threshold_in(&view, self.range)?;
        self.outgoing.add(Source::begin(view, threshold, head), self.settings.kept);
        Ok(())
    }

    /// Returns whether there are snapshots for others, each of which holds a view.
    #[must_use]
    pub fn is_exporting(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Drops all snapshots made here, because the data is being replaced, or because their views take up space.
    pub fn abandon_exports(&mut self) {
        self.outgoing.clear();
    }

    /// Returns whether [`Snapshots::export_step`] has something to do.
    #[must_use]
    pub fn is_export_due(&self) -> bool {
        self.outgoing.is_due()
    }

    /// Reads about `budget` bytes of the data that will be sent next.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn export_step(&mut self, budget: u64) -> Result<(), EngineError> {
        self.outgoing.cut(&self.settings, budget)
    }

    /// Records that a snapshot was offered to a node. The snapshot is kept until [`Snapshots::withdraw`] is called,
    /// the node is offered another one, its requests stop for too long, or there are too many snapshots.
    pub fn offered(&mut self, to: NodeId, id: SnapshotId) {
        self.outgoing.offer(to, id);
    }

    /// Ends the offer to a node, which has installed the snapshot or is no longer a member.
    pub fn withdraw(&mut self, to: NodeId) {
        self.outgoing.withdraw(to);
    }

    /// Answers a request, or returns `None` if the piece does not exist yet. If the response is [`ChunkContent::Gone`],
    /// the node needs an offer of another snapshot.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn serve(
        &mut self,
        from: NodeId,
        request: &ChunkRequest,
    ) -> Result<Option<ChunkResponse>, EngineError> {
        let ChunkRequest { range, id, piece } = request.clone();
        let content = match self.outgoing.read(from, id, &piece)? {
            Served::Later => return Ok(None),
            Served::Content(content) => content,
        };
        if let ChunkContent::Chunk { data, .. } = &content {
            self.moved += data.len() as u64;
        }
        Ok(Some(ChunkResponse { range, id, piece, content }))
    }

    // ---- receiving ------------------------------------------------------------------------------------

    /// Begins to fetch a snapshot. This abandons any other fetch in progress, and any received snapshot whose install
    /// has not begun.
    pub fn fetch(&mut self, fetch: SnapshotFetch) {
        self.install.take_if(|install| install.stage() == Stage::Received);
        self.receipt = Some(Receipt::begin(self.range, fetch));
    }

    /// Returns how much has arrived of the snapshot that is being fetched, if any.
    #[must_use]
    pub fn fetching(&self) -> Option<Arrived> {
        self.receipt.as_ref().map(Receipt::arrived)
    }

    /// Takes a response. Call [`Snapshots::receive_step`] afterwards.
    pub fn on_response(&mut self, from: NodeId, response: ChunkResponse) {
        if let ChunkContent::Chunk { data, .. } = &response.content {
            self.moved += data.len() as u64;
        }
        if let Some(receipt) = &mut self.receipt {
            receipt.on_response(from, response);
        }
    }

    /// Notes which snapshot the leader offers. Call [`Snapshots::receive_step`] afterwards.
    pub fn on_offer(&mut self, id: SnapshotId) {
        if let Some(receipt) = &mut self.receipt {
            receipt.on_offer(id, &self.settings);
        }
    }

    /// Advances the timeouts by one tick, whose length is up to the caller. Call [`Snapshots::receive_step`]
    /// afterwards.
    pub fn tick(&mut self) {
        if let Some(receipt) = &mut self.receipt {
            receipt.tick(&self.settings);
        }
        self.outgoing.tick(self.settings.offer_ticks);
    }

    /// Returns the requests to send, and the node to send each of them to.
    pub fn take_requests(&mut self) -> Vec<(NodeId, ChunkRequest)> {
        let Some(receipt) = &mut self.receipt else { return Vec::new() };
        let from = receipt.from();
        receipt.take_requests().into_iter().map(|request| (from, request)).collect()
    }

    /// Continues the transfer, up to about `budget` bytes of reads and writes. `free` is the space above the reserve.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn receive_step(&mut self, budget: u64, free: u64) -> Result<Receiving, EngineError> {
        let Some(receipt) = &mut self.receipt else { return Ok(Receiving::Waiting) };
        let id = receipt.id();
        let progress = receipt.step(&self.engine, &self.settings, budget, free)?;
        self.written += receipt.take_written();
        match progress {
            Progress::Waiting => Ok(Receiving::Waiting),
            Progress::Busy => Ok(Receiving::Busy),
            Progress::Failed(failure) => {
                self.receipt = None;
                if matches!(failure, Failure::NoSpace { .. } | Failure::Staging) {
                    self.clear_leftovers()?;
                }
                Ok(Receiving::Failed(id, failure))
            }
            Progress::Complete => {
                self.install = self.receipt.take().and_then(Receipt::into_head).map(Install::new);
                Ok(Receiving::Received(id))
            }
        }
    }

    // ---- installing -----------------------------------------------------------------------------------

    /// Returns the stage of the install in progress.
    #[must_use]
    pub fn installing(&self) -> Option<Stage> {
        self.install.as_ref().map(Install::stage)
    }

    /// Returns the install in progress.
    pub fn install(&mut self) -> Option<&mut Install> {
        self.install.as_mut()
    }

    /// Ends an install and deletes its staging area: either the log batch with the reset is durable, or the received
    /// snapshot is not needed.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn end_install(&mut self) -> Result<(), EngineError> {
        self.install = None;
        self.clear_leftovers()
    }

    /// Deletes the remains of transfers that will not continue. Also call this when the replica has caught up by other
    /// means.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn clear_leftovers(&mut self) -> Result<(), EngineError> {
        if self.receipt.is_some() || self.install.is_some() {
            return Ok(());
        }
        for name in staging::names(&self.engine, self.range)? {
            self.engine.discard_staging(&name)?;
        }
        Ok(())
    }

    /// Returns the number of bytes that were sent or received since the last call, and the number of bytes written.
    pub fn take_used(&mut self) -> (u64, u64) {
        (std::mem::take(&mut self.moved), std::mem::take(&mut self.written))
    }
}
