//! Brings the two halves of a merge together. They have the same members, so each node does that for its own replicas.
//! [`merge`](crate::replica) has the rules of their leaders.

use std::collections::BTreeSet;

use raft::{Body, Entry, Header, LogIndex, Message, Payload, RangeId, Target};

use super::Store;
use crate::canary::{Canary, planted};
use crate::effects::{self, MergeStep};
use crate::engine::Engine;
use crate::log_store::LogReader;
use crate::note::Note;
use crate::range::{Merging, RangeState, flushed_applied};
use crate::replica::{Now, Replica, StoreFault};

/// The merges on this node.
#[derive(Debug, Default)]
pub(super) struct Merges {
    /// The replicas that take part in one.
    pub(super) ranges: BTreeSet<RangeId>,
    /// Whether one of them may be able to go on.
    pub(super) is_due: bool,
}

impl Merges {
    pub(super) fn note(&mut self, range: RangeId, is_merging: bool) {
        self.is_due |= if is_merging { self.ranges.insert(range) } else { self.ranges.remove(&range) };
    }
}

impl<L: LogReader, E: Engine> Store<L, E> {
    pub(super) fn tend_merges(&mut self, now: Now) {
        if std::mem::take(&mut self.merges.is_due) && !self.has_lost_disk {
            for range in self.merges.ranges.clone() {
                let tended = self.tend_merge(now, range);
                self.fail(tended);
            }
        }
    }

    fn tend_merge(&mut self, now: Now, range: RangeId) -> Result<(), StoreFault> {
        let Some(left) = self.replicas.get(range) else { return Ok(()) };
        let Some(Merging::Left { right: other, .. }) = left.state().merging() else { return Ok(()) };
        let Some(right) = self.replicas.get(other).filter(|_| !self.holdings.is_reserved(other)) else {
            return Ok(());
        };
        let (epoch, leader) = (left.state().descriptor().epoch, left.leader_target());
        if !right.state().is_frozen_for(left.state()) {
            let members = left.members().1.members.keys().copied().collect::<Vec<_>>();
            self.with(now, other, |right, host, out| right.freeze_for(host, range, epoch, &members, out));
        } else if self.is_flushed(left.state())? && self.is_flushed(right.state())? {
            leader.into_iter().for_each(|leader| self.tell(now, leader, Note::Frozen { left: range, epoch }));
        } else {
            self.flushing.hurry();
        }
        Ok(())
    }

    /// Returns whether a replica still takes part in its merge after a crash.
    fn is_flushed(&self, state: &RangeState) -> Result<bool, StoreFault> {
        let Some(Merging::Left { at, .. } | Merging::Right { at, .. }) = state.merging() else {
            return Ok(false);
        };
        Ok(flushed_applied(&self.engine, state.range())?.position.index >= at
            || planted(Canary::MergesBeforeFlush))
    }

    /// Returns whether a message brings a committed merge whose right half is not frozen here, and tells the leader so.
    /// That happens on an old copy of a disk. The replica could never apply the entry, so it needs a snapshot instead.
    pub(super) fn declines_merge(&mut self, header: &Header, message: &Message) -> bool {
        let Body::Append(append) = &message.body else { return false };
        let lacks_half = |entry: &&Entry| {
            let Some((right, left)) =
                right_half(entry).and_then(|right| Some((right, self.replicas.get(message.range)?.state())))
            else {
                return false;
            };
            left.is_born()
                && self.holdings.lowest(message.range) == message.to
                && (left.applied().position.index.next()..=append.commit).contains(&entry.index)
                && !self.replicas.get(right).is_some_and(|right| right.state().is_frozen_for(left))
        };
        let Some(merge) = append.entries.iter().find(lacks_half) else { return false };
        if self.links.is_current(header.from.node) {
            let leader = Target { node: header.from.node, disk: header.from.disk };
            self.gathered.notes.push((leader, Note::LacksHalf { left: message.range, merge: merge.index }));
        }
        true
    }

    /// Cuts the log of a range after a merge, so that followers that lack it get a snapshot. They ask until then.
    pub(super) fn cut_off_merge(
        &mut self,
        now: Now,
        left: RangeId,
        merge: LogIndex,
    ) -> Result<(), StoreFault> {
        if !self.replicas.get(left).is_some_and(Replica::leads) {
            return Ok(());
        }
        if flushed_applied(&self.engine, left)?.position.index < merge {
            self.flushing.hurry();
        } else {
            self.with(now, left, |replica, host, out| replica.cut_log(host, merge, out));
        }
        Ok(())
    }

    /// Removes the frozen replicas whose keys another one has taken over: by a snapshot, or just before a crash.
    pub(super) fn remove_absorbed(&mut self, now: Now) {
        let states = || self.replicas.children().map(Replica::state).filter(|state| state.is_born());
        let is_absorbed = |right: &&RangeState| {
            let (start, epoch) = (&right.descriptor().start, right.descriptor().epoch);
            states().any(|left| left.descriptor().epoch > epoch && left.descriptor().bounds().contains(start))
        };
        let merging =
            self.merges.ranges.iter().filter_map(|range| self.replicas.get(*range)).map(Replica::state);
        let absorbed = merging.filter(|state| state.is_frozen()).filter(is_absorbed).map(RangeState::range);
        for range in absorbed.collect::<Vec<_>>() {
            self.remove_replica(now, range);
        }
    }
}

/// Returns the range that an entry takes over, if it commits a merge.
fn right_half(entry: &Entry) -> Option<RangeId> {
    match &entry.payload {
        Payload::Command(command) if effects::stands_alone(command) => {
            match effects::decode(command).ok()?.body {
                effects::Body::Merge(MergeStep::Commit { right }) => Some(right),
                _ => None,
            }
        }
        _ => None,
    }
}
