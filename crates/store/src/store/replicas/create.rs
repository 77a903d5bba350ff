//! Creates replicas.
//!
//! Replicas of one node never overlap, because data are stored by key alone. So the child of a split takes a snapshot only
//! once its parent on this node, if there is one, is past the split.

use keys::Bounds;
use raft::{
    Body, Entry, HardState, Identity, LogIndex, Message, Raft, RangeId, ReplicaId, Restored, SnapshotMeta,
    Target,
};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::{LogItem, LogReader};

use crate::command::control::ControlMessage;
use crate::range::RangeState;
use crate::replica::{Now, Replica, StoreFault};
use crate::store::Store;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Puts a replica into service.
    pub(crate) fn add_replica(&mut self, id: ReplicaId, replica: Replica) {
        let range = replica.state().range();
        self.scheduler.schedule(range, replica.next_deadline());
        self.scheduler.mark(range);
        let standing = replica.standing(&self.context(self.last, range));
        self.replicas.insert(id, replica, standing);
    }

    /// Starts a replica whose log is empty, or only has the `first` entry of a cluster.
    pub(crate) fn start_replica(
        &mut self,
        now: Now,
        state: RangeState,
        replica: ReplicaId,
        first: Option<(HardState, Entry)>,
    ) -> Result<(), StoreFault> {
        let range = state.range();
        let (hard_state, entries) =
            first.map_or_else(Default::default, |(state, entry)| (state, vec![entry]));
        let restored = Restored::scan(hard_state, SnapshotMeta::empty(), entries, LogIndex::ZERO);
        let raft = restored
            .and_then(|restored| self.start_core(now, range, replica, restored))
            .map_err(|cause| StoreFault::DamagedLog { range, cause })?;
        self.add_replica(
            replica,
            Replica::new(raft, state, &self.settings, now, (LogIndex::ZERO, Vec::new())),
        );
        Ok(())
    }

    pub(crate) fn start_core(
        &self,
        now: Now,
        range: RangeId,
        replica: ReplicaId,
        restored: Restored,
    ) -> Result<Raft, raft::RestoreError> {
        let (cluster, peer) = (self.membership.cluster(), self.membership.peer());
        let (identity, seed) = (Identity { cluster, peer, range, replica }, self.replicas.seed_for(range));
        Raft::restore(now.time, seed, identity, self.settings.raft.clone(), restored)
    }

    /// Creates an uninitialized replica, if a leader or a candidate addresses one that does not exist.
    pub(crate) fn create_if_addressed(&mut self, now: Now, message: &Message) -> Result<(), StoreFault> {
        let creates =
            matches!(message.body, Body::PreVote(_) | Body::Vote(_) | Body::Heartbeat(_) | Body::Append(_));
        if creates && self.replicas.may_create(message.range, self.membership.node(), message.to) {
            self.create_replica(now, message.range, message.to)?;
        }
        Ok(())
    }

    fn create_replica(&mut self, now: Now, range: RangeId, replica: ReplicaId) -> Result<(), StoreFault> {
        if self.replicas.get(range).is_some() {
            return Ok(());
        }
        // Nothing waits for this item: whatever the replica promises waits for a write that comes after it.
        self.outbox.log.items.push(LogItem::Create(range, replica));
        self.start_replica(now, RangeState::empty(range, self.settings.supported), replica, None)?;
        if self.membership.has_lost_disk() {
            // The parent still applies what it had committed before the verdict, which may be a split.
            let overruled = self.is_overruled(now, FIRST_RANGE);
            self.with(now, range, |replica, _, _| replica.lose_disk(overruled));
        }
        Ok(())
    }

    /// Starts the children of the splits that were just applied.
    pub(crate) fn start_split_children(&mut self, now: Now) -> Result<(), StoreFault> {
        for child in std::mem::take(&mut self.outbox.ranges.split_children) {
            let state = &child.state;
            let (range, Some(replica)) = (state.range(), state.first_replica_on(self.membership.node()))
            else {
                continue;
            };
            let parent = state.origin().and_then(|origin| self.replicas.get(origin.parent));
            let parent_leads = parent.is_some_and(Replica::leads);
            self.create_replica(now, range, replica)?;
            self.with(now, range, |replica, context, _| replica.initialize(context, child, parent_leads));
            self.replicas.reshaped(range);
            self.counters.splits += 1;
        }
        Ok(())
    }

    /// Says how far a range was applied, according to its replica on this node and to its children.
    pub(crate) fn tell_applied(&mut self, now: Now, to: Target, range: RangeId, bounds: &Bounds) {
        let known = |replica: &Replica| match replica.state() {
            own if own.range() == range => Some(own.applied().position),
            other => other.origin().filter(|origin| origin.parent == range).map(|origin| origin.at),
        };
        let within =
            self.replicas.key_owners().overlapping(bounds).filter_map(|(_, other)| self.replicas.get(other));
        if let Some(position) = within.filter_map(known).max_by_key(|position| position.index) {
            self.tell(now, to, ControlMessage::Applied { range, position });
        }
    }

    pub(crate) fn told_bounds(&mut self, now: Now, range: RangeId, bounds: &Bounds) {
        let needs_snapshot = self.replicas.key_owners().overlapping(bounds).next().is_none();
        self.with(now, range, |replica, _, _| replica.set_needs_snapshot(needs_snapshot));
    }
}
