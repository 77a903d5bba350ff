//! The [`Replicas`] of a node, and what has to stay in step with them: the counts, the owners of the keys, and the routes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use bytes::Bytes;
use keys::{Bounds, KeyPosition, LOWEST_KEY};
use raft::{NodeId, Peer, RangeId, ReplicaId, SnapshotId, Target};
use storage::engine::Span;
use storage::log_store::LogItem;
use storage::{FIRST_RANGE, LookupMap};

use super::counts::RangeCounts;
use super::removals::Removals;
use super::unowned::UnownedSpans;
use crate::command::directory::Directory;
use crate::mutant::{Mutant, planted};
use crate::range::{Merging, RangeKind, RangeState};
use crate::replica::{History, KeyOwners, MAX_REPLICAS, Replica, SnapshotEvent, Standing};
use crate::store::BatchSeq;

/// The replicas by range.
#[derive(Debug, Default)]
pub(crate) struct Replicas {
    /// Kept apart, because the others read its state while they change their own.
    first: Option<Replica>,
    /// A replica that is [lent](Replicas::lend) leaves its place empty, and is still counted.
    user: LookupMap<RangeId, (Option<Box<Replica>>, Standing)>,
    counts: RangeCounts,
    key_owners: KeyOwners,
    unowned_spans: UnownedSpans,
    removals: Removals,
    /// The ranges in which the directory gives this node a vote, but which have no data here.
    missing: BTreeSet<RangeId>,
    /// The replicas that take part in a merge.
    merging: BTreeSet<RangeId>,
    /// Whether one of them may be able to go on.
    is_merge_due: bool,
    /// Received snapshots that wait until their replica has applied its own log.
    received: BTreeMap<RangeId, (SnapshotId, History)>,
    /// Intents to install snapshots, with the batch that makes each durable.
    intents: Vec<(BatchSeq, RangeId)>,
    routes_version: u64,
    /// The seed for election timeouts.
    seed: u64,
}

/// What the directory means for a replica.
#[derive(Clone, Copy, Debug)]
pub(super) enum Verdict {
    Keep,
    /// It has to go, but an install or a merge still needs it.
    Postpone,
    Remove,
}

/// Lookups.
impl Replicas {
    pub(crate) fn new(seed: u64) -> Self {
        Self { seed, ..Self::default() }
    }

    pub(crate) fn first(&self) -> Option<&Replica> {
        self.first.as_ref()
    }

    /// Returns the first replica once it has applied its split.
    pub(crate) fn system(&self) -> Option<&Replica> {
        self.first().filter(|first| match first.state().kind() {
            RangeKind::System => true,
            RangeKind::Unsplit | RangeKind::User => false,
        })
    }

    pub(crate) fn is_split(&self) -> bool {
        self.system().is_some()
    }

    /// Returns the replica in which `range` looks up what concerns the whole cluster, unless it holds that itself.
    pub(crate) fn system_for(&self, range: RangeId) -> Option<&Replica> {
        self.first().filter(|_| !RangeKind::initial(range).holds_cluster_state())
    }

    pub(crate) fn get(&self, range: RangeId) -> Option<&Replica> {
        match RangeKind::initial(range) {
            RangeKind::Unsplit | RangeKind::System => self.first(),
            RangeKind::User => self.user.get(range)?.0.as_deref(),
        }
    }

    /// Returns a replica for a call, with what it may read meanwhile: its [system range](Replicas::system_for), and the
    /// owners of the keys.
    pub(crate) fn enter(&mut self, range: RangeId) -> Option<(&mut Replica, Option<&Replica>, &KeyOwners)> {
        Some(match RangeKind::initial(range) {
            RangeKind::Unsplit | RangeKind::System => (self.first.as_mut()?, None, &self.key_owners),
            RangeKind::User => (self.user.get_mut(range)?.0.as_mut()?, self.first.as_ref(), &self.key_owners),
        })
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = RangeId> {
        self.first.iter().map(|_| FIRST_RANGE).chain(self.user.sorted().map(|(range, _)| range))
    }

    pub(crate) fn user_ranges(&self) -> impl Iterator<Item = &Replica> {
        self.user.sorted().filter_map(|(_, (replica, _))| replica.as_deref())
    }

    /// Returns the counts by which the user ranges here share the budgets of the node.
    pub(crate) fn sharing(&self) -> RangeCounts {
        self.counts
    }

    /// Returns the size of all requests that are parked or wait for a timestamp.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.counts.waiting_bytes + self.first().map_or(0, Replica::waiting_bytes)
    }

    pub(crate) fn counts(&self) -> RangeCounts {
        let Some(system) = self.system() else {
            return RangeCounts { total: 1, replicas: 1, ..RangeCounts::default() };
        };
        let total = system.state().directory().len().max(self.counts.replicas).max(1);
        RangeCounts { is_split: true, total, behind: self.counts.behind + self.missing.len(), ..self.counts }
    }

    pub(crate) fn key_owners(&self) -> &KeyOwners {
        &self.key_owners
    }

    /// Returns a number that rises when the bounds, the members or the leader of a range may have changed.
    pub(crate) fn routes_version(&self) -> u64 {
        self.routes_version
    }

    /// Returns this node's copy of the directory.
    pub(crate) fn directory(&self) -> &Directory {
        static EMPTY: LazyLock<Directory> = LazyLock::new(Directory::default);
        self.first().map_or(&EMPTY, |first| first.state().directory())
    }

    /// Returns where messages for a member of the cluster go.
    pub(crate) fn target(&self, node: NodeId) -> Option<Target> {
        Some(Target { node, disk: self.first()?.configuration().members.get(&node)?.disk })
    }

    /// Returns whether a node is a member with this disk, or may have joined without this node knowing yet.
    pub(crate) fn may_be_member(&self, Peer { node, disk, .. }: Peer) -> bool {
        let Some((_, members)) = self.first().map(|first| first.members()) else { return false };
        let is_new = node >= members.next_node || members.reserved == Some(node);
        members.members.get(&node).map_or(is_new, |member| member.disk == disk)
    }

    pub(crate) fn system_leader(&self) -> Option<Target> {
        self.system()?.leader_target()
    }

    /// Returns a seed that gives a range its own random timeouts.
    pub(super) fn seed_for(&self, range: RangeId) -> u64 {
        self.seed ^ range.0.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}

/// Events.
impl Replicas {
    pub(super) fn insert(&mut self, id: ReplicaId, replica: Replica, standing: Standing) {
        let (range, state) = (replica.state().range(), replica.state());
        self.key_owners.update(state);
        self.key_owners.raise(range, id);
        self.set_merging(range, state.merging().is_some());
        self.routes_version += 1;
        match RangeKind::initial(range) {
            RangeKind::Unsplit | RangeKind::System => self.first = Some(replica),
            RangeKind::User => {
                self.user.insert(range, (Some(Box::new(replica)), standing));
                self.counts.add(standing);
            }
        }
    }

    /// Takes the replica of a user range away for a step of work.
    pub(crate) fn lend(&mut self, range: RangeId) -> Option<Box<Replica>> {
        self.user.get_mut(range)?.0.take()
    }

    pub(crate) fn give_back(&mut self, replica: Box<Replica>) {
        let Some((place, _)) = self.user.get_mut(replica.state().range()) else {
            unreachable!("a lent replica keeps its place")
        };
        *place = Some(replica);
    }

    /// Takes the standing of a replica that has done its work.
    pub(crate) fn served(&mut self, range: RangeId, standing: Standing) {
        if let Some((_, counted)) = self.user.get_mut(range).filter(|(_, counted)| *counted != standing) {
            let before = std::mem::replace(counted, standing);
            self.counts.subtract(before);
            self.counts.add(standing);
            self.routes_version += u64::from(before.leader != standing.leader);
        }
        self.set_merging(range, standing.is_merging);
        if !standing.has_open_install {
            self.key_owners.release(range);
        }
    }

    /// Notes that a split, a merge or a snapshot may have changed the bounds of a replica.
    pub(crate) fn reshaped(&mut self, range: RangeId) {
        let before = self.update_key_owners(range);
        let before = before.map(|before| Bounds { start: before.start.max(LOWEST_KEY.into()), ..before });
        self.unowned_spans.add(before.filter(|before| before.contains(&before.start)));
        self.removals.review_later([range]);
        self.routes_version += 1;
    }

    /// Makes a replica the owner of its current keys, and returns those that it had before.
    fn update_key_owners(&mut self, range: RangeId) -> Option<Bounds> {
        let replica = match RangeKind::initial(range) {
            RangeKind::Unsplit | RangeKind::System => self.first.as_ref()?,
            RangeKind::User => self.user.get(range)?.0.as_ref()?,
        };
        self.key_owners.update(replica.state())
    }

    /// Notes that a node has come or gone, and with it the routes to the ranges that it leads.
    pub(crate) fn liveness_changed(&mut self) {
        self.routes_version += 1;
    }

    /// Has the removals and merges looked at again that had to wait.
    pub(crate) fn retry(&mut self) {
        self.removals.retry();
        self.is_merge_due = true;
    }

    pub(crate) fn flush_begun(&mut self) {
        self.removals.flush_begun();
    }

    /// Goes on with what has waited for a flush of the engine. `items` go into the log batch `batch`.
    pub(crate) fn flushed(&mut self, batch: BatchSeq, items: &mut Vec<LogItem>) {
        self.mark_removed(batch, items);
        self.is_merge_due = true;
    }

    /// Goes on with what has waited for the log batches up to `seq`.
    pub(crate) fn log_persisted(&mut self, seq: BatchSeq, me: NodeId, events: &mut Vec<SnapshotEvent>) {
        let durable = self.intents.extract_if(.., |(until, _)| *until <= seq);
        events.extend(durable.map(|(_, range)| SnapshotEvent::IntentDurable { range }));
        self.removals.log_persisted(seq);
        self.clear_marked(me, events);
    }
}

/// Snapshots.
impl Replicas {
    /// Keeps a received snapshot until its replica is ready for it.
    pub(super) fn hold_snapshot(&mut self, range: RangeId, id: SnapshotId, history: History) {
        self.received.insert(range, (id, history));
    }

    pub(super) fn take_snapshot(&mut self, range: RangeId) -> Option<(SnapshotId, History)> {
        self.received.remove(&range)
    }

    /// Returns whether a snapshot would replace no data that another replica needs. One from after a merge may replace
    /// the right half that its replica waits for.
    pub(super) fn has_room_for(&self, range: RangeId, history: &History) -> bool {
        let Some(state) = self.get(range).map(Replica::state) else { return false };
        let is_merged = |other| {
            !self.key_owners.is_reserved(other)
                && self.get(other).is_some_and(|of| of.state().is_frozen_for(state))
        };
        let is_free =
            self.key_owners.overlapping(&history.bounds).all(|(_, other)| other == range || is_merged(other));
        // The core refuses one that is older than the data.
        history.last <= state.applied().position.index
            || (is_free || planted(Mutant::FedBeforeParent)) && !self.is_awaited(range)
    }

    /// Reserves the keys that a snapshot replaces, until the install is over.
    pub(super) fn install_begun(&mut self, range: RangeId, bounds: Bounds) {
        self.key_owners.reserve(range, bounds);
    }

    /// Notes that the intent to install a snapshot goes into the log batch `batch`.
    pub(super) fn intent_written(&mut self, range: RangeId, batch: BatchSeq) {
        self.intents.push((batch, range));
    }
}

/// Merges.
impl Replicas {
    fn set_merging(&mut self, range: RangeId, is_merging: bool) {
        self.is_merge_due |=
            if is_merging { self.merging.insert(range) } else { self.merging.remove(&range) };
    }

    /// Returns the replicas that take part in a merge, if one of them may have become able to go on.
    pub(super) fn take_due_merges(&mut self) -> Option<BTreeSet<RangeId>> {
        std::mem::take(&mut self.is_merge_due).then(|| self.merging.clone())
    }

    /// Returns whether a replica is frozen, and the one before it may yet apply the entry that takes over its data.
    fn is_awaited(&self, range: RangeId) -> bool {
        let Some(right) = self.get(range).map(Replica::state) else { return false };
        let Some(Merging::Right { left, .. }) = right.merging() else { return false };
        self.get(left).is_some_and(|left| right.is_frozen_for(left.state()))
    }

    /// Returns the frozen replicas whose keys another one has taken over: by a snapshot, or just before a crash.
    pub(super) fn absorbed(&self) -> Vec<RangeId> {
        let states = || self.user_ranges().map(Replica::state).filter(|state| state.is_initialized());
        let is_absorbed = |right: &&RangeState| {
            let (start, epoch) = (&right.descriptor().start, right.descriptor().epoch);
            states().any(|left| left.descriptor().epoch > epoch && left.descriptor().bounds().contains(start))
        };
        let merging = self.merging.iter().filter_map(|range| self.get(*range)).map(Replica::state);
        merging.filter(|state| state.is_frozen()).filter(is_absorbed).map(RangeState::range).collect()
    }
}

/// Removals.
impl Replicas {
    /// Has all ranges reviewed, after the directory was loaded.
    pub(super) fn review_all(&mut self) {
        let described = self.directory().iter().map(|description| description.range);
        let all: Vec<_> = described.chain(self.ids()).chain(self.missing.iter().copied()).collect();
        self.removals.review_later(all);
        self.routes_version += 1;
    }

    /// Has the ranges reviewed about which the directory has news.
    pub(super) fn described(&mut self, ranges: &[RangeId]) {
        self.routes_version += u64::from(!ranges.is_empty());
        self.removals.review_later(ranges.iter().copied());
    }

    /// Returns the replica whose keys end where the directory has those of `range` begin.
    pub(super) fn left_of(&self, range: RangeId) -> Option<RangeId> {
        self.key_owners.find(KeyPosition::Below(&self.directory().get(range)?.bounds.start))
    }

    pub(super) fn has_unreviewed(&self) -> bool {
        self.removals.has_unreviewed()
    }

    pub(super) fn take_unreviewed(&mut self) -> BTreeSet<RangeId> {
        self.removals.take_unreviewed()
    }

    /// Compares a replica with the directory. One whose removal is postponed is reviewed again after a
    /// [retry](Replicas::retry).
    pub(super) fn review(&mut self, range: RangeId, me: NodeId) -> Verdict {
        if !self.has_ended(range, me, self.key_owners.lowest(range)) {
            Verdict::Keep
        } else if self.key_owners.is_reserved(range)
            || self.is_awaited(range) && !planted(Mutant::RightHalfRemovedEarly)
        {
            self.removals.postpone(range);
            Verdict::Postpone
        } else {
            Verdict::Remove
        }
    }

    /// Notes whether the directory gives this node a vote in a range of which it has no data.
    pub(super) fn check_missing(&mut self, range: RangeId, me: NodeId) {
        let seat = self.directory().get(range).and_then(|description| description.seat(me));
        let has_data = self.get(range).is_some_and(|replica| replica.state().is_initialized());
        if seat.is_some_and(|seat| seat.is_voter) && !has_data {
            self.missing.insert(range);
        } else {
            self.missing.remove(&range);
        }
    }

    /// Returns whether the directory proves that a replica on this node is no longer needed.
    fn has_ended(&self, range: RangeId, me: NodeId, replica: ReplicaId) -> bool {
        self.directory().is_merged(range) || self.directory().has_removed(range, me, replica)
    }

    /// Returns whether a message may create this replica of a user range.
    pub(super) fn may_create(&self, range: RangeId, me: NodeId, replica: ReplicaId) -> bool {
        // Splits on several nodes at once may exceed the limit.
        self.get(range).is_none()
            && self.counts.replicas < 2 * MAX_REPLICAS
            && self.key_owners.admits(range, replica)
            && !self.removals.has(range)
            && (!self.has_ended(range, me, replica) || planted(Mutant::RemovedReplicaReturns))
    }

    /// Keeps a removed replica, and all earlier ones of its range, from being created again.
    pub(crate) fn rule_out(&mut self, range: RangeId, removed: ReplicaId) {
        self.key_owners.raise(range, ReplicaId(removed.0.saturating_add(1)));
    }

    /// Begins to remove the replica of a user range, and returns its id.
    pub(super) fn remove(&mut self, range: RangeId) -> Option<ReplicaId> {
        let replica = self.lend(range)?;
        let (_, standing) = self.user.remove(range)?;
        self.counts.subtract(standing);
        let id = self.key_owners.lowest(range);
        self.key_owners.retire(replica.state());
        self.rule_out(range, id);
        if planted(Mutant::KeysFreedBeforeMark) {
            self.unowned_spans.add(self.key_owners.release(range));
        }
        self.received.remove(&range);
        self.merging.remove(&range);
        self.routes_version += 1;
        self.removals.begin(range, id);
        Some(id)
    }

    /// Replaces the logs that the last flush has made needless. `items` go into the log batch `batch`.
    pub(super) fn mark_removed(&mut self, batch: BatchSeq, items: &mut Vec<LogItem>) {
        self.removals.flushed(batch, items);
    }

    /// Goes on with the removals that a start has found marked, but not cleared. Any keys may be left over.
    pub(crate) fn resume_removals(
        &mut self,
        ranges: Vec<RangeId>,
        me: NodeId,
        events: &mut Vec<SnapshotEvent>,
    ) {
        self.unowned_spans.add(Some(Bounds { start: LOWEST_KEY.into(), end: Bytes::new() }));
        self.removals.resume(ranges);
        self.clear_marked(me, events);
        self.review_all();
    }

    /// Ends the removal of a replica of which nothing is left.
    pub(super) fn cleared(&mut self, range: RangeId, me: NodeId, events: &mut Vec<SnapshotEvent>) {
        self.removals.cleared(range);
        self.clear_marked(me, events);
    }

    /// Passes the next removed replicas to the snapshot worker, unless it still has some.
    fn clear_marked(&mut self, me: NodeId, events: &mut Vec<SnapshotEvent>) {
        let ranges = self.removals.begin_clearing();
        for range in &ranges {
            self.unowned_spans.add(self.key_owners.release(*range));
        }
        if !ranges.is_empty() {
            events.push(SnapshotEvent::Clear { ranges, keys: self.take_unowned(me) });
        }
    }

    /// Has the keys cleared that no replica owns or is about to get.
    pub(crate) fn clear_unowned(&mut self, me: NodeId, events: &mut Vec<SnapshotEvent>) {
        let keys = self.take_unowned(me);
        if !keys.is_empty() {
            events.push(SnapshotEvent::Clear { ranges: Vec::new(), keys });
        }
    }

    fn take_unowned(&mut self, me: NodeId) -> Vec<Span> {
        let mut spans = std::mem::take(&mut self.unowned_spans);
        let clearable = spans.take_clearable(&self.key_owners, self.directory(), me);
        self.unowned_spans = spans;
        clearable
    }
}
