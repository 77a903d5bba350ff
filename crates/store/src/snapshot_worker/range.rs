//! The state of the snapshot worker for one range: the followers that need a snapshot, and what to serve, fetch and
//! install.

use std::collections::{BTreeMap, VecDeque};

use raft::{LogIndex, NodeId, RangeId, SnapshotId};
use storage::engine::{Engine, View};

use super::{ChunkMessage, Counters, Output, RangeStatus, Settings};
use crate::range::{RangeState, applied_in};
use crate::replica::{History, StoreFault};
use crate::snapshot::pace::Urgency;
use crate::snapshot::{
    Arrived, ChunkContent, ChunkRequest, ChunkResponse, Failure, Piece, Receiving, Snapshots, Stage,
};
use crate::store::StoreCall;

/// What a range may use, and where it puts its output.
pub(super) struct Surroundings<'a, E> {
    pub(super) engine: &'a E,
    pub(super) settings: &'a Settings,
    /// Whether the limit on concurrent exports allows another one.
    pub(super) may_export: bool,
    /// Free space above the reserve.
    pub(super) free: u64,
    /// How much of it the snapshots that are arriving will still take.
    pub(super) promised: u64,
    pub(super) counters: &'a mut Counters,
    pub(super) output: &'a mut Output,
}

/// The snapshots of one range.
pub(super) struct RangeSnapshots<E: Engine> {
    pub(super) range: RangeId,
    pub(super) snapshots: Snapshots<E>,
    /// The index that the log begins after, as last reported by the store.
    pub(super) base: LogIndex,
    /// The followers that need a snapshot.
    pub(super) followers: BTreeMap<NodeId, Follower>,
    /// The view to export once the store has said what it covers.
    pub(super) view: Option<(LogIndex, E::View)>,
    /// The last log entry at the time of the first compaction after the start or the last fetch.
    pub(super) without_fetch: Option<LogIndex>,
    requests: VecDeque<(NodeId, ChunkRequest)>,
    /// The snapshot that failed, and the ticks until the store is told.
    failed: Option<(SnapshotId, u32)>,
    last_failure: Option<Failure>,
    /// The expected size of the snapshot that was received last, in bytes.
    received_bytes: u64,
    /// Set if the disk is too full to make a snapshot: the ticks until the next attempt. It is cleared early when space
    /// is freed.
    pub(super) too_little: Option<u32>,
    /// The ticks since a follower last fetched data from the snapshots that were made here.
    pub(super) unused_ticks: u32,
}

/// A follower that needs a snapshot.
#[derive(Clone, Copy, Debug)]
pub(super) struct Follower {
    /// Whether it is waiting for an offer.
    pub(super) waits: bool,
    pub(super) urgency: Urgency,
}

impl<E: Engine> RangeSnapshots<E> {
    pub(super) fn new(range: RangeId, snapshots: Snapshots<E>) -> Self {
        Self {
            range,
            snapshots,
            base: LogIndex::ZERO,
            followers: BTreeMap::new(),
            view: None,
            without_fetch: None,
            requests: VecDeque::new(),
            failed: None,
            last_failure: None,
            received_bytes: 0,
            too_little: None,
            unused_ticks: 0,
        }
    }

    /// Returns whether this range holds a view of the engine for snapshots.
    pub(super) fn is_exporting(&self) -> bool {
        self.view.is_some() || self.snapshots.is_exporting()
    }

    /// Returns how urgent the work of this range is. Only the sender of a snapshot knows that, so a receiver is never
    /// the slower one.
    pub(super) fn urgency(&self) -> Urgency {
        match self.followers.values().map(|follower| follower.urgency).max() {
            Some(urgency) if self.is_exporting() => urgency,
            Some(Urgency::Optional) if self.wants_to_export() => Urgency::Optional,
            _ => Urgency::Needed,
        }
    }

    /// Returns whether a follower waits for a snapshot that has not been begun.
    pub(super) fn wants_to_export(&self) -> bool {
        !self.is_exporting() && self.followers.values().any(|follower| follower.waits)
    }

    /// Returns whether nothing happens until the next event or message, or until this range may export.
    pub(super) fn is_idle(&self) -> bool {
        self.requests.is_empty()
            && !self.is_exporting()
            && self.snapshots.fetching().is_none()
            && self.snapshots.installing().is_none()
            && self.failed.is_none()
            && self.too_little.is_none()
    }

    /// Drops the snapshots that were made here. Their followers wait for new ones.
    pub(super) fn abandon_exports(&mut self) {
        self.view = None;
        self.snapshots.abandon_exports();
        self.followers.values_mut().for_each(|follower| follower.waits = true);
    }

    /// Reads the history of the received snapshot, if there may be a split in it.
    fn history(&mut self, around: &Surroundings<'_, E>) -> Result<Option<History>, StoreFault> {
        let head = self.snapshots.install().map(|install| install.head());
        let Some(head) = head.filter(|head| head.is_after_split()) else { return Ok(None) };
        let staging = around.engine.staging(&head.staging())?;
        let state = RangeState::load(&staging.view(), self.range, around.settings.supported)?;
        Ok(Some(History {
            terms: state.terms().collect(),
            last: head.meta.last.index,
            bounds: state.descriptor().bounds(),
        }))
    }

    pub(super) fn status(&self) -> RangeStatus {
        let stage = self.snapshots.installing();
        RangeStatus {
            range: self.range,
            exporting: self.is_exporting(),
            fetching: self.snapshots.fetching().is_some() || stage == Some(Stage::Received),
            installing: stage.is_some_and(|stage| stage != Stage::Received),
            arrived: match self.snapshots.fetching() {
                Some(arrived) => arrived,
                None if stage.is_some() => {
                    Arrived { bytes: self.received_bytes, expected: self.received_bytes }
                }
                None => Arrived::default(),
            },
            last_failure: self.last_failure.clone(),
        }
    }

    /// See [`Snapshots::take_used`].
    pub(super) fn take_used(&mut self) -> (u64, u64) {
        self.snapshots.take_used()
    }

    pub(super) fn take_requests(&mut self, messages: &mut Vec<(NodeId, ChunkMessage)>) {
        let requests = self.snapshots.take_requests().into_iter();
        messages.extend(requests.map(|(to, request)| (to, ChunkMessage::Request(request))));
    }

    pub(super) fn request(&mut self, from: NodeId, request: ChunkRequest, around: &mut Surroundings<'_, E>) {
        // A follower without enough space only ever reads the beginning.
        if request.piece != (Piece::List { offset: 0 }) {
            self.unused_ticks = 0;
        }
        if self.requests.iter().any(|(node, waiting)| (*node, waiting) == (from, &request)) {
            return;
        }
        if self.requests.len() >= around.settings.requests {
            around.counters.dropped_requests += 1;
            return;
        }
        self.requests.push_back((from, request));
    }

    pub(super) fn take_response(
        &mut self,
        from: NodeId,
        response: ChunkResponse,
        around: &mut Surroundings<'_, E>,
    ) {
        if let ChunkContent::Chunk { data, .. } = &response.content {
            around.counters.received_bytes += data.len() as u64;
        }
        self.snapshots.on_response(from, response);
    }

    pub(super) fn tick(&mut self, around: &mut Surroundings<'_, E>) -> Result<(), StoreFault> {
        self.snapshots.tick();
        self.unused_ticks = self.unused_ticks.saturating_add(1);
        if let Some((id, ticks)) = &mut self.failed {
            *ticks = ticks.saturating_sub(1);
            if *ticks == 0 {
                around.output.calls.push(StoreCall::Failed { range: self.range, id: *id });
                self.failed = None;
            }
        }
        if let Some(ticks) = &mut self.too_little {
            *ticks = ticks.saturating_sub(1);
        }
        self.too_little.take_if(|ticks| *ticks == 0 || around.free > 0);
        if around.free == 0 && self.is_exporting() {
            // Their views keep removed data on the disk.
            self.abandon_exports();
            self.has_no_room(around);
        }
        if around.free == 0 {
            // Otherwise the leader would hold this node back for want of space, and never offer what continues them.
            self.snapshots.clear_leftovers()?;
        }
        self.offer_or_make(around)
    }

    /// Offers the newest usable snapshot to the waiting followers, or starts to make one.
    pub(super) fn offer_or_make(&mut self, around: &mut Surroundings<'_, E>) -> Result<(), StoreFault> {
        let range = self.range;
        for (to, follower) in self.followers.iter_mut().filter(|(_, follower)| follower.waits) {
            if let Some((id, meta)) = self.snapshots.reusable(self.base) {
                follower.waits = false;
                self.snapshots.offered(*to, id);
                around.output.calls.push(StoreCall::Offer { range, to: *to, id, meta });
            }
        }
        if !self.followers.values().any(|follower| follower.waits)
            || self.view.is_some()
            || !around.may_export
            || self.snapshots.installing().is_some()
            || self.too_little.is_some()
        {
            return Ok(());
        }
        if around.free == 0 {
            self.has_no_room(around);
            return Ok(());
        }
        let view = around.engine.view().in_passing();
        let index = applied_in(&view, range)?.position.index;
        self.view = Some((index, view));
        self.unused_ticks = 0;
        around.output.calls.push(StoreCall::Cover { range, index });
        Ok(())
    }

    /// Reports that no snapshot can be made for the waiting followers.
    fn has_no_room(&mut self, around: &mut Surroundings<'_, E>) {
        self.too_little = Some(around.settings.retry_ticks);
        self.last_failure = Some(Failure::Reserve);
        around.counters.no_space += 1;
        around.output.calls.push(StoreCall::NoSpace { range: self.range });
    }

    /// Reads the data that will be sent next. Returns whether there was any to read.
    fn export_on(&mut self, budget: u64) -> Result<bool, StoreFault> {
        let is_due = self.snapshots.is_export_due();
        self.snapshots.export_step(budget)?;
        Ok(is_due)
    }

    /// Does one step of an install, if one is waiting for the engine. Returns whether it did.
    pub(super) fn step_install(&mut self, around: &mut Surroundings<'_, E>) -> Result<bool, StoreFault> {
        let Some(install) = self.snapshots.install() else { return Ok(false) };
        if !matches!(install.stage(), Stage::Remove | Stage::Adopt) {
            return Ok(false);
        }
        if install.step(around.engine, around.settings.supported)?.is_some() {
            around.output.calls.push(StoreCall::Ingested { range: self.range });
        }
        Ok(true)
    }

    /// Serves, receives and exports, each up to about `budget` bytes. Returns whether there is more to do.
    pub(super) fn work(&mut self, budget: u64, around: &mut Surroundings<'_, E>) -> Result<bool, StoreFault> {
        let is_serving = self.serve(budget, around)?;
        let is_busy = self.fetch_on(budget, around)?;
        // Requests may have waited for what was just read.
        let has_read = self.export_on(budget)?;
        Ok(is_serving || is_busy || has_read)
    }

    /// Answers requests. Returns whether there are more that can be answered now.
    fn serve(&mut self, budget: u64, around: &mut Surroundings<'_, E>) -> Result<bool, StoreFault> {
        let mut served = 0;
        let mut later = VecDeque::new();
        while served < budget
            && let Some((from, request)) = self.requests.pop_front()
        {
            let Some(response) = self.snapshots.serve(from, &request)? else {
                later.push_back((from, request));
                continue;
            };
            match &response.content {
                ChunkContent::Chunk { data, .. } => {
                    around.counters.sent_bytes += data.len() as u64;
                    served += data.len().max(1) as u64;
                }
                ChunkContent::Gone => {
                    served += 1;
                    // A new snapshot is only made for followers that the store has named.
                    if let Some(follower) = self.followers.get_mut(&from) {
                        follower.waits = true;
                        self.offer_or_make(around)?;
                    }
                }
            }
            around.output.messages.push((from, ChunkMessage::Response(response)));
        }
        let is_more = !self.requests.is_empty();
        self.requests.append(&mut later);
        Ok(is_more)
    }

    fn fetch_on(&mut self, budget: u64, around: &mut Surroundings<'_, E>) -> Result<bool, StoreFault> {
        let (range, before) = (self.range, self.snapshots.fetching().unwrap_or_default());
        // A snapshot begins only if it fits beside those that have begun.
        let free = around.free.saturating_sub(if before.expected == 0 { around.promised } else { 0 });
        match self.snapshots.receive_step(budget, free)? {
            Receiving::Waiting => Ok(false),
            Receiving::Busy => Ok(true),
            Receiving::Received(id) => {
                around.counters.received += 1;
                self.last_failure = None;
                let estimate = self.snapshots.install().map_or(0, |install| install.head().content_bytes);
                self.received_bytes = estimate.max(before.expected);
                let history = self.history(around)?;
                around.output.calls.push(StoreCall::Received { range, id, history });
                Ok(false)
            }
            Receiving::Failed(id, failure) => {
                around.counters.failed += 1;
                if matches!(failure, Failure::NoSpace { .. }) {
                    around.counters.no_space += 1;
                }
                match &failure {
                    Failure::Gone | Failure::TimedOut => {
                        around.output.calls.push(StoreCall::Failed { range, id });
                    }
                    // The next offer would fail in the same way, so the store is told after a pause.
                    _ => self.failed = Some((id, around.settings.retry_ticks)),
                }
                self.last_failure = Some(failure);
                Ok(false)
            }
        }
    }
}
