//! Creates the replicas of children.
//!
//! Replicas of one node never overlap, because data are stored by key alone. So a child takes a snapshot only once its
//! parent on this node, if there is one, is past the split.

use raft::{Body, Message, RangeId, ReplicaId, Target};

use super::{FIRST_RANGE, Store};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::{LogItem, LogReader};
use crate::note::Note;
use crate::range::RangeState;
use crate::replica::{MAX_RANGES, Now, Replica, StoreFault};
use crate::transaction::Bounds;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Creates a replica that is not born yet, if a leader or a candidate addresses one that does not exist.
    pub(super) fn expect_child(&mut self, now: Now, message: &Message) -> Result<(), StoreFault> {
        let creates =
            matches!(message.body, Body::PreVote(_) | Body::Vote(_) | Body::Heartbeat(_) | Body::Append(_));
        // Splits on several nodes at once may exceed the limit.
        let (range, replica) = (message.range, message.to);
        if creates
            && self.replicas.get(range).is_none()
            && self.replicas.sharing().0 < 2 * MAX_RANGES
            && self.holdings.admits(range, replica)
            && !self.removals.has(range)
            && (!self.has_ended(range, replica) || planted(Canary::RemovedReplicaReturns))
        {
            self.create_child(now, range, replica)?;
        }
        Ok(())
    }

    fn create_child(&mut self, now: Now, range: RangeId, replica: ReplicaId) -> Result<(), StoreFault> {
        if self.replicas.get(range).is_some() {
            return Ok(());
        }
        // Nothing waits for this item: whatever the replica promises waits for a write that comes after it.
        self.gathered.items.push(LogItem::Create(range, replica));
        self.start_replica(now, RangeState::empty(range, self.settings.supported), replica, None)?;
        if self.has_lost_disk {
            // The parent still applies what it had committed before the verdict, which may be a split.
            let overruled = self.is_overruled(now, FIRST_RANGE);
            self.with(now, range, |child, _, _| child.lose_disk(overruled));
        }
        Ok(())
    }

    /// Starts the children of the splits that were just applied.
    pub(super) fn deliver_children(&mut self, now: Now) -> Result<(), StoreFault> {
        for state in std::mem::take(&mut self.gathered.born) {
            let (range, Some(replica)) = (state.range(), state.first_replica_on(self.peer().node)) else {
                continue;
            };
            let parent = state.birth().and_then(|birth| self.replicas.get(birth.parent));
            let parent_leads = parent.is_some_and(Replica::leads);
            self.create_child(now, range, replica)?;
            self.with(now, range, |child, host, _| child.be_born(host, state, parent_leads));
            self.update_holdings(range);
            self.counters.splits += 1;
        }
        Ok(())
    }

    /// Says how far a range was applied, according to its replica on this node and to its children.
    pub(super) fn tell_applied(&mut self, now: Now, to: Target, range: RangeId, bounds: &Bounds) {
        let known = |replica: &Replica| match replica.state() {
            own if own.range() == range => Some(own.applied().position),
            other => other.birth().filter(|birth| birth.parent == range).map(|birth| birth.at),
        };
        let within = self.holdings.overlapping(bounds).filter_map(|(_, other)| self.replicas.get(other));
        if let Some(position) = within.filter_map(known).max_by_key(|position| position.index) {
            self.tell(now, to, Note::Applied { range, position });
        }
    }

    pub(super) fn told_bounds(&mut self, now: Now, range: RangeId, bounds: &Bounds) {
        let is_orphan = self.holdings.overlapping(bounds).next().is_none();
        self.with(now, range, |child, _, _| child.set_orphan(is_orphan));
    }
}
