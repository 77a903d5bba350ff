//! Applies a split. User keys stay where they are in the engine; only the range-local state of the child is written.

use keys::{KeyPosition, Timestamp};
use raft::{Entry, LogPosition, NodeId, Payload, RangeId, ReplicaId};
use storage::engine::{Batch, View};
use storage::key::{Local, lease, local};

use super::state::codec;
use super::{Applied, Descriptor, RangeKind, RangeState, SplitOrigin, StateError};
use crate::command::effects::{Split, stands_alone};
use crate::mutant::{Mutant, planted};

/// The range that takes over all keys when the first range becomes the system range.
pub const FIRST_USER_RANGE: RangeId = RangeId(2);

/// Cuts entries into the runs that can be [applied](super::apply) together. A split or a step of a merge is a run of
/// its own.
pub fn runs(entries: &[Entry]) -> impl Iterator<Item = &[Entry]> {
    let is_alone =
        |entry: &Entry| matches!(&entry.payload, Payload::Command(command) if stands_alone(command));
    entries.chunk_by(move |one, next| !is_alone(one) && !is_alone(next))
}

impl RangeState {
    /// Ends this range at the key of the split, and returns the state of the child.
    pub(super) fn split(
        &mut self,
        split: Split,
        at: LogPosition,
        timestamp: Timestamp,
        batch: &mut Batch,
    ) -> Self {
        // A copy, so that the descriptors do not keep the whole message in memory that the entry arrived in.
        let key = bytes::Bytes::copy_from_slice(&split.key);
        self.descriptor.epoch += 1;
        let mut child = Self {
            applied: Applied { position: at, timestamp, ..self.applied },
            descriptor: Descriptor { kind: RangeKind::User, start: key.clone(), ..self.descriptor.clone() },
            origin: Some(SplitOrigin { parent: self.range, at, configuration: split.configuration }),
            cluster_version: self.cluster_version,
            gc_threshold: self.gc_threshold,
            is_pinned: split.is_pinned,
            sessions: self.sessions.clone(),
            terms: [(at.index, at.term)].into(),
            ..Self::empty(split.child, self.supported)
        };
        if planted(Mutant::ChildForgetsOutcomes) {
            child.sessions.clear();
        }
        if planted(Mutant::ChildForgetsThreshold) {
            child.gc_threshold = Timestamp::ZERO;
        }
        self.descriptor.end = key;
        self.divide_transactions(&mut child, batch);
        self.divide_leases(&mut child, batch);
        self.divide_row_locks(&mut child, batch);
        self.descriptor.kind = match self.kind() {
            RangeKind::Unsplit | RangeKind::System => RangeKind::System,
            RangeKind::User => RangeKind::User,
        };
        self.divide_holders(&mut child, batch);
        batch.put(local(self.range, Local::Descriptor), codec::encode_descriptor(&self.descriptor));
        child
    }

    /// Gives the child the locks on its keys, and the commits that are anchored there.
    fn divide_transactions(&mut self, child: &mut Self, batch: &mut Batch) {
        let (lower, upper) = (self.descriptor.bounds(), child.descriptor.bounds());
        let kept = self.locks.within(&lower);
        for lock in self.locks.iter() {
            let key = local(self.range, Local::Lock(lock.transaction));
            match kept.get(lock.transaction) {
                Some(kept) => batch.put(key, codec::encode_lock(kept)),
                None => batch.delete(key),
            }
        }
        if !planted(Mutant::ChildForgetsLocks) {
            child.locks = self.locks.within(&upper);
        }
        self.locks = kept;
        child.commits = self.commits.extract_if(.., |_, commit| upper.contains(&commit.anchor)).collect();
        child.commits.keys().for_each(|id| batch.delete(local(self.range, Local::Commit(*id))));
        if planted(Mutant::ChildForgetsCommits) {
            child.commits.clear();
        }
    }

    /// Returns the replica that the split gave to a node, if it was a member then.
    pub(crate) fn first_replica_on(&self, node: NodeId) -> Option<ReplicaId> {
        Some(self.origin.as_ref()?.configuration.members.get(&node)?.replica)
    }

    /// Divides the outcomes between this range and the child of the split that it has just applied. `view` holds
    /// everything before the split. Adds the changes of this range to `batch`, and returns those that create the child.
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub fn finish_split<V: View>(
        &mut self,
        child: &mut Self,
        view: &V,
        batch: &mut Batch,
    ) -> Result<Batch, StateError> {
        let mut created = child.stored();
        for (id, session) in &mut child.sessions {
            created.put(local(child.range, Local::Session(*id)), codec::encode_session(session));
            for number in std::mem::take(&mut session.writes) {
                let (what, recorded) =
                    (Local::SessionWrite(*id, number), Self::recorded_in(view, self.range, *id, number)?);
                // An outcome without an anchor is kept by both halves.
                let belongs_to = |half: &Descriptor| {
                    recorded.anchor.as_ref().is_none_or(|key| half.contains(KeyPosition::At(key)))
                };
                if belongs_to(&child.descriptor) {
                    session.writes.insert(number);
                    created.put(local(child.range, what), codec::encode_outcome(&recorded));
                }
                if !belongs_to(&self.descriptor)
                    && let Some(own) = self.sessions.get_mut(id)
                {
                    own.writes.remove(&number);
                    batch.delete(local(self.range, what));
                }
            }
        }
        Ok(created)
    }

    /// Returns the changes that store the state of a new range, except for its sessions.
    pub(super) fn stored(&self) -> Batch {
        let mut batch = Batch::default();
        self.leases.iter().for_each(|(key, of)| batch.put(lease(self.range, key), codec::encode_lease(*of)));
        self.store_holders(&mut batch);
        let mut put = |what, value| batch.put(local(self.range, what), value);
        put(Local::Descriptor, codec::encode_descriptor(&self.descriptor));
        put(Local::ClusterVersion, codec::encode_cluster_version(self.cluster_version));
        put(Local::GcThreshold, codec::encode_timestamp(self.gc_threshold));
        if self.is_pinned {
            put(Local::Pinned, codec::encode_mark());
        }
        if let Some(origin) = &self.origin {
            put(Local::SplitOrigin, codec::encode_origin(origin));
            put(Local::Term(origin.at.index), codec::encode_term(origin.at.term));
        }
        self.locks.iter().for_each(|lock| put(Local::Lock(lock.transaction), codec::encode_lock(lock)));
        self.commits.iter().for_each(|(id, commit)| put(Local::Commit(*id), codec::encode_commit(commit)));
        self.row_locks().for_each(|lock| put(Local::RowLock(lock.grant.0), codec::encode_row_lock(lock)));
        put(Local::Applied, codec::encode_applied(&self.applied));
        batch
    }
}
