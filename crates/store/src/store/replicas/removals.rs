//! The stages in which a replica is removed.
//!
//! ```text
//! out of service ─► the engine is flushed ─► the log is replaced by a mark ─► its state and its keys are cleared
//! ```
//!
//! The flush comes first, because the children and the merges that were applied from the log must outlive it. A start
//! that finds no mark runs the replica again, and one that finds a mark clears what is left.

use std::collections::{BTreeMap, BTreeSet};

use raft::{RangeId, ReplicaId};
use storage::log_store::LogItem;

use crate::store::BatchSeq;

/// How many replicas the snapshot worker clears at a time. It moves no snapshots meanwhile.
const AT_ONCE: usize = 8;

/// The removals in progress.
#[derive(Debug, Default)]
pub(super) struct Removals {
    /// No new replica of these ranges is created.
    stages: BTreeMap<RangeId, Stage>,
    /// The ranges that have to be compared with the directory.
    unreviewed: BTreeSet<RangeId>,
    /// Those whose removal has to wait for an install, or for a merge.
    postponed: BTreeSet<RangeId>,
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
    pub(super) fn review_later(&mut self, ranges: impl IntoIterator<Item = RangeId>) {
        self.unreviewed.extend(ranges);
    }

    pub(super) fn has_unreviewed(&self) -> bool {
        !self.unreviewed.is_empty()
    }

    pub(super) fn take_unreviewed(&mut self) -> BTreeSet<RangeId> {
        std::mem::take(&mut self.unreviewed)
    }

    pub(super) fn postpone(&mut self, range: RangeId) {
        self.postponed.insert(range);
    }

    pub(super) fn retry(&mut self) {
        self.unreviewed.append(&mut self.postponed);
    }

    pub(super) fn begin(&mut self, range: RangeId, replica: ReplicaId) {
        self.stages.insert(range, Stage::Retired(replica));
    }

    /// Notes the replicas that a start has found marked, but not cleared.
    pub(super) fn resume(&mut self, ranges: Vec<RangeId>) {
        self.stages.extend(ranges.into_iter().map(|range| (range, Stage::Marked)));
    }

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

    /// Replaces the logs that the last flush has made needless.
    pub(super) fn flushed(&mut self, batch: BatchSeq, items: &mut Vec<LogItem>) {
        for (range, stage) in &mut self.stages {
            if let Stage::Flushing(replica) = *stage {
                items.push(LogItem::Remove(*range, replica));
                *stage = Stage::Marking(batch);
            }
        }
    }

    /// Notes the marks that are durable with the batch `seq`.
    pub(super) fn log_persisted(&mut self, seq: BatchSeq) {
        for stage in self.stages.values_mut() {
            if matches!(stage, Stage::Marking(batch) if *batch <= seq) {
                *stage = Stage::Marked;
            }
        }
    }

    pub(super) fn cleared(&mut self, range: RangeId) {
        self.stages.remove(&range);
    }

    /// Returns the next replicas to clear. There are none while the last ones are not done.
    pub(super) fn begin_clearing(&mut self) -> Vec<RangeId> {
        let mut ranges = Vec::new();
        if self.stages.values().all(|stage| *stage != Stage::Clearing) {
            for (range, stage) in
                self.stages.iter_mut().filter(|(_, stage)| **stage == Stage::Marked).take(AT_ONCE)
            {
                *stage = Stage::Clearing;
                ranges.push(*range);
            }
        }
        ranges
    }
}
