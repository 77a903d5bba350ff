//! Applies the steps of a merge. Like a split, it moves no user keys.

use raft::{LogIndex, RangeId};
use storage::engine::{Batch, View};
use storage::key::{Local, local};

use super::state::codec;
use super::{Merging, RangeState, Session, StateError};
use crate::command::effects::MergeStep;
use crate::mutant::{Mutant, planted};

impl RangeState {
    /// Applies a step at index `at`. Returns the right half if this range has to [absorb](RangeState::absorb) it.
    pub(super) fn merge(&mut self, step: MergeStep, at: LogIndex, batch: &mut Batch) -> Option<RangeId> {
        self.merging = match step {
            MergeStep::Begin { right } => Some(Merging::Left { right, at }),
            MergeStep::Freeze { left, epoch } => Some(Merging::Right { left, epoch, at }),
            MergeStep::Commit { .. } | MergeStep::Abort | MergeStep::Thaw => None,
        };
        match &self.merging {
            Some(merging) => batch.put(local(self.range, Local::Merging), codec::encode_merging(merging)),
            None => batch.delete(local(self.range, Local::Merging)),
        }
        if step == MergeStep::Abort {
            // The right half sees the new epoch in the directory, and thaws.
            self.descriptor.epoch += 1;
            batch.put(local(self.range, Local::Descriptor), codec::encode_descriptor(&self.descriptor));
        }
        if let MergeStep::Commit { right } = step { Some(right) } else { None }
    }

    /// Returns whether this range is frozen for the current attempt of `left` to take it over.
    pub(crate) fn is_frozen_for(&self, left: &Self) -> bool {
        matches!(self.merging, Some(Merging::Right { left: range, epoch, .. })
            if (range, epoch) == (left.range, left.descriptor.epoch))
    }

    /// Takes over the keys and the state of the frozen range `right` in `view`. Its own state stays in the engine until
    /// its replica is removed.
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub fn absorb<V: View>(&mut self, right: RangeId, view: &V, batch: &mut Batch) -> Result<(), StateError> {
        let right = Self::load(view, right, self.supported)?;
        if !right.is_frozen_for(self) {
            return Err(StateError::NotFrozen { left: self.range, right: right.range });
        }
        self.descriptor.epoch = self.descriptor.epoch.max(right.descriptor.epoch) + 1;
        self.descriptor.end = right.descriptor.end.clone();
        if !planted(Mutant::MergeForgetsThreshold) {
            self.gc_threshold = self.gc_threshold.max(right.gc_threshold);
        }
        self.cluster_version = self.cluster_version.max(right.cluster_version);
        self.applied.last_write = self.applied.last_write.max(right.applied.last_write);
        if !planted(Mutant::MergeForgetsOutcomes) {
            self.absorb_sessions(&right, view, batch)?;
        }
        right.leases.into_iter().for_each(|(key, lease)| self.insert_lease(key, lease, batch));
        let mut put = |what, value| batch.put(local(self.range, what), value);
        put(Local::Descriptor, codec::encode_descriptor(&self.descriptor));
        put(Local::GcThreshold, codec::encode_timestamp(self.gc_threshold));
        put(Local::ClusterVersion, codec::encode_cluster_version(self.cluster_version));
        put(Local::Applied, codec::encode_applied(&self.applied));
        Ok(())
    }

    fn absorb_sessions<V: View>(
        &mut self,
        right: &Self,
        view: &V,
        batch: &mut Batch,
    ) -> Result<(), StateError> {
        for (&id, other) in &right.sessions {
            let own =
                self.sessions.entry(id).or_insert_with(|| Session { writes: Default::default(), ..*other });
            own.last_active = own.last_active.max(other.last_active);
            own.acknowledged_below = own.acknowledged_below.max(other.acknowledged_below);
            batch.put(local(self.range, Local::Session(id)), codec::encode_session(own));
            for &number in &other.writes {
                if own.writes.insert(number) {
                    let recorded = Self::recorded_in(view, right.range, id, number)?;
                    batch.put(
                        local(self.range, Local::SessionWrite(id, number)),
                        codec::encode_outcome(&recorded),
                    );
                }
            }
        }
        Ok(())
    }
}
