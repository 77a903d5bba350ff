//! Removes the replicas that the directory shows to be removed or merged.
//!
//! ```text
//! out of service ─► the engine is flushed ─► the log is replaced by a mark ─► its state and its keys are cleared
//! ```
//!
//! The flush comes first, because the children and the merges that were applied from the log must outlive it. A start
//! that finds no mark runs the replica again, and one that finds a mark clears what is left.

use std::collections::{BTreeMap, BTreeSet};

use raft::{RangeId, ReplicaId};

use super::log_writes::BatchSeq;
use super::{FIRST_RANGE, Store, mirror};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::{LogItem, LogReader};
use crate::range::Merging;
use crate::replica::{Now, Replica, SnapshotEvent};
use crate::request::Place;

/// How many replicas the carrier clears at a time. It moves no snapshots meanwhile.
const AT_ONCE: usize = 8;

/// The removals in progress.
#[derive(Debug, Default)]
pub(super) struct Removals {
    /// No new replica of these ranges is created.
    stages: BTreeMap<RangeId, Stage>,
    /// The ranges that have to be compared with the directory.
    pub(super) unreviewed: BTreeSet<RangeId>,
    /// Those whose removal has to wait for an install, or for a merge.
    postponed: BTreeSet<RangeId>,
    /// The ranges in which the directory gives this node a vote, but which have no data here.
    pub(super) missing: BTreeSet<RangeId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Retired(ReplicaId),
    Flushing(ReplicaId),
    Marking(BatchSeq),
    Marked,
    Clearing,
}

impl Removals {
    pub(super) fn has(&self, range: RangeId) -> bool {
        self.stages.contains_key(&range)
    }

    pub(super) fn flush_begun(&mut self) {
        for stage in self.stages.values_mut() {
            if let Stage::Retired(replica) = *stage {
                *stage = Stage::Flushing(replica);
            }
        }
    }

    pub(super) fn try_again(&mut self) {
        self.unreviewed.append(&mut self.postponed);
    }

    /// Notes the replicas that a start has found marked, but not cleared.
    pub(super) fn resume(&mut self, ranges: Vec<RangeId>) {
        self.stages.extend(ranges.into_iter().map(|range| (range, Stage::Marked)));
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Has all ranges reviewed, after the directory was loaded.
    pub(super) fn review_all(&mut self) {
        let described = self.directory().iter().map(|description| description.range);
        let all: Vec<_> =
            described.chain(self.replicas.ids()).chain(self.removals.missing.iter().copied()).collect();
        self.removals.unreviewed.extend(all);
        self.routes_version += 1;
    }

    pub(super) fn is_review_due(&self) -> bool {
        !self.gathered.described.is_empty() || !self.removals.unreviewed.is_empty()
    }

    /// Compares the replicas with the news in the directory.
    pub(super) fn review(&mut self, now: Now) {
        self.routes_version += u64::from(!self.gathered.described.is_empty());
        for range in std::mem::take(&mut self.gathered.described) {
            self.removals.unreviewed.insert(range);
            // The parent of a range waits for its description.
            let start = self.directory().get(range).map(|description| &description.bounds.start);
            self.dirty.extend(start.and_then(|start| self.holdings.find(Place::Below(start))));
        }
        for range in
            std::mem::take(&mut self.removals.unreviewed).into_iter().filter(|range| *range != FIRST_RANGE)
        {
            if self.replicas.get(range).is_some() && !self.has_lost_disk {
                self.review_replica(now, range);
            }
            let seat = self.directory().get(range).and_then(|description| description.seat(self.peer().node));
            let has_data = self.replicas.get(range).is_some_and(|replica| replica.state().is_born());
            if seat.is_some_and(|seat| seat.is_voter) && !has_data {
                self.removals.missing.insert(range);
            } else {
                self.removals.missing.remove(&range);
            }
        }
    }

    fn review_replica(&mut self, now: Now, range: RangeId) {
        if !self.has_ended(range, self.holdings.lowest(range)) {
            self.dirty.insert(range);
        } else if self.holdings.is_reserved(range)
            || self.is_awaited(range) && !planted(Canary::RightHalfRemovedEarly)
        {
            self.removals.postponed.insert(range);
        } else {
            self.remove_replica(now, range);
        }
    }

    /// Returns whether the directory proves that a replica on this node is no longer needed.
    pub(super) fn has_ended(&self, range: RangeId, replica: ReplicaId) -> bool {
        self.directory().is_merged(range) || self.directory().has_removed(range, self.peer().node, replica)
    }

    /// Returns whether a replica is frozen, and the one before it may yet apply the entry that takes over its data.
    pub(super) fn is_awaited(&self, range: RangeId) -> bool {
        let Some(right) = self.replicas.get(range).map(Replica::state) else { return false };
        let Some(Merging::Right { left, .. }) = right.merging() else { return false };
        self.replicas.get(left).is_some_and(|left| right.is_frozen_for(left.state()))
    }

    /// Takes a replica out of service, and begins to remove it.
    pub(super) fn remove_replica(&mut self, now: Now, range: RangeId) {
        self.visit(now, range, |replica, host, out| replica.retire(host, out));
        let Some(replica) = self.replicas.remove(range) else { return };
        let id = self.holdings.lowest(range);
        self.holdings.retire(replica.state());
        self.holdings.raise(range, ReplicaId(id.0.saturating_add(1)));
        if planted(Canary::KeysFreedBeforeMark) {
            self.strays.extend(self.holdings.release(range));
        }
        self.received.remove(&range);
        self.merges.ranges.remove(&range);
        self.routes_version += 1;
        self.counters.removed_replicas += 1;
        let noted = mirror::write_removed(&self.engine, range, id);
        self.fail(noted.map_err(Into::into));
        self.removals.stages.insert(range, Stage::Retired(id));
        self.flushing.hurry();
        if planted(Canary::MarkedBeforeFlush) {
            self.removals.flush_begun();
            self.mark_flushed();
        }
    }

    /// Replaces the logs that the last flush has made needless.
    pub(super) fn mark_flushed(&mut self) {
        for (range, stage) in &mut self.removals.stages {
            if let Stage::Flushing(replica) = *stage {
                self.gathered.items.push(LogItem::Remove(*range, replica));
                *stage = Stage::Marking(self.writes.next());
            }
        }
    }

    /// Has the replicas cleared whose marks are durable with the batch `seq`.
    pub(super) fn marks_persisted(&mut self, seq: BatchSeq) {
        for stage in self.removals.stages.values_mut() {
            if matches!(stage, Stage::Marking(batch) if *batch <= seq) {
                *stage = Stage::Marked;
            }
        }
        self.clear_marked();
    }

    pub(super) fn cleared(&mut self, range: RangeId) {
        self.removals.stages.remove(&range);
        self.clear_marked();
    }

    /// Passes the next replicas to the carrier, unless it still has some.
    pub(super) fn clear_marked(&mut self) {
        let stages = &mut self.removals.stages;
        if stages.values().any(|stage| *stage == Stage::Clearing) {
            return;
        }
        let mut ranges = Vec::new();
        for (range, stage) in stages.iter_mut().filter(|(_, stage)| **stage == Stage::Marked).take(AT_ONCE) {
            *stage = Stage::Clearing;
            self.strays.extend(self.holdings.release(*range));
            ranges.push(*range);
        }
        if !ranges.is_empty() {
            let keys = self.take_strays();
            self.gathered.snapshots.push(SnapshotEvent::Clear { ranges, keys });
        }
    }
}
