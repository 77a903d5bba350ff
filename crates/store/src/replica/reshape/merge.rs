//! Merges, as the leaders of the two halves see them.
//!
//! ```text
//! left:   Begin ───────────────────────────────────────────► Commit   or, after a while, Abort
//! right:     └─► Freeze ─► every node has flushed both ─► Frozen ┘                        └─► directory ─► Thaw
//! ```
//!
//! Both halves keep their bounds and members meanwhile. Every replica of the left one therefore finds the same frozen
//! right half beside it when it applies the commit, and no replica of the right one can serve its keys any more.

use std::collections::BTreeSet;
use std::sync::Arc;

use keys::KeyPosition;
use raft::{NodeId, RangeId, Time};
use storage::engine::{Batch, Engine};

use super::size::Size;
use crate::command::control::Fence;
use crate::command::effects::{Body, MergeStep};
use crate::mutant::{Mutant, planted};
use crate::range::{Merging, RecentChanges, TombstoneSpans};
use crate::replica::oracle::Job;
use crate::replica::{Context, Outbox, Replica, SnapshotEvent, StoreFault};

/// A merge is given up after this many election timeouts.
const MERGE_TIMEOUT_ELECTIONS: u32 = 3;

/// What the leader of the left half knows about an attempt.
#[derive(Debug)]
pub(in crate::replica) struct MergeAttempt {
    epoch: u64,
    since: Time,
    /// The nodes whose right half is frozen.
    frozen: BTreeSet<NodeId>,
}

impl Replica {
    /// Returns the current attempt and the right half, if this replica leads the left one.
    fn attempt(&mut self, now: Time) -> Option<(&mut MergeAttempt, RangeId)> {
        let Some(Merging::Left { right, .. }) = self.state.merging() else { return None };
        let (epoch, attempt) = (self.state.descriptor().epoch, &mut self.leadership.as_mut()?.merge);
        attempt.take_if(|attempt| attempt.epoch != epoch);
        Some((
            attempt.get_or_insert_with(|| MergeAttempt { epoch, since: now, frozen: BTreeSet::new() }),
            right,
        ))
    }

    /// Freezes this range for the one before it, which has these `members`.
    pub(crate) fn freeze_for<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        left: RangeId,
        epoch: u64,
        members: &[NodeId],
        out: &mut Outbox,
    ) {
        self.follow_role(context, out);
        let step = MergeStep::Freeze { left, epoch };
        if self.group.members().members.keys().eq(members) && self.may_take(context, step) {
            self.queue(Job::Merge(self.fence(), step), out);
        }
    }

    /// Notes that a node has durably frozen the right half, and commits the merge once all have.
    pub(crate) fn told_frozen<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        node: NodeId,
        epoch: u64,
        out: &mut Outbox,
    ) {
        let members = Arc::clone(self.group.members());
        let Some((attempt, right)) = self.attempt(context.now.time).filter(|(of, _)| of.epoch == epoch)
        else {
            return;
        };
        attempt.frozen.insert(node);
        if members.members.keys().all(|node| attempt.frozen.contains(node))
            || planted(Mutant::MergesBeforeAllFrozen)
        {
            self.queue(Job::Merge(self.fence(), MergeStep::Commit { right }), out);
        }
    }

    /// Gives up a merge that takes too long, or thaws once the left half has.
    pub(in crate::replica) fn look_at_merge<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        let (now, timeout) =
            (context.now.time, MERGE_TIMEOUT_ELECTIONS * context.settings.raft.election_timeout);
        if self.attempt(now).is_some_and(|(attempt, _)| now.since(attempt.since) >= timeout) {
            self.queue(Job::Merge(self.fence(), MergeStep::Abort), out);
        } else if self.may_take(context, MergeStep::Thaw) {
            self.queue(Job::Merge(self.fence(), MergeStep::Thaw), out);
        }
    }

    /// Proposes a step, if it is still right. Otherwise it is asked for again, or no longer needed.
    pub(in crate::replica) fn take_merge_step<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        fence: Fence,
        step: MergeStep,
    ) -> Result<(), StoreFault> {
        if self.is_at(fence) && self.may_take(context, step) {
            let proposal = self.evaluate_even_frozen(context, |evaluator, clock| {
                evaluator.propose(Body::Merge(step), clock)
            })?;
            let _ = proposal.and_then(|proposal| self.propose(context, Some(proposal), None));
        }
        Ok(())
    }

    fn may_take<L, E>(&self, context: &Context<'_, L, E>, step: MergeStep) -> bool {
        let (Some(overlay), Some(system)) = (self.overlay(), context.system) else { return false };
        let has_many_leases = self.state.leases().len() > context.settings.limits.leases / 2;
        let has_intents = !overlay.holders().is_empty() && !planted(Mutant::FreezesWithIntents);
        match (step, self.state.merging()) {
            (MergeStep::Begin { .. } | MergeStep::Freeze { .. }, _) if has_many_leases || has_intents => {
                false
            }
            (MergeStep::Begin { .. }, None) => self.is_in_directory(context),
            (MergeStep::Commit { .. } | MergeStep::Abort, Some(Merging::Left { .. })) => true,
            (MergeStep::Freeze { epoch, .. }, None) => {
                let is_pinned = self.state.is_pinned()
                    || system.state().layout().splits_at(&self.state.descriptor().start);
                let has_transactions = !self.state.locks().is_empty() || !self.state.commits().is_empty();
                overlay.is_empty()
                    && (!self.has_row_locks() || planted(Mutant::FreezesWithRowLocks))
                    && (!is_pinned || planted(Mutant::PinIgnored))
                    && (!has_transactions || planted(Mutant::FreezesWithLocks))
                    && self.is_in_directory(context)
                    && !self.is_given_up(context, epoch)
            }
            (MergeStep::Thaw, Some(Merging::Right { epoch, .. })) => {
                self.is_given_up(context, epoch) || planted(Mutant::ThawsUnasked)
            }
            _ => false,
        }
    }

    /// Returns whether the range before this one has left an epoch without taking it over. Had it done so, it would
    /// have said so in the directory before any other change.
    fn is_given_up<L, E>(&self, context: &Context<'_, L, E>, epoch: u64) -> bool {
        let Some(directory) = context.system.map(|system| system.state().directory()) else { return false };
        let left = directory.nearest(KeyPosition::Below(&self.state.descriptor().start));
        directory.get(self.state.range()).is_some() && left.is_some_and(|left| left.epoch > epoch)
    }

    /// Adds the right half to the batch of its merge.
    pub(in crate::replica) fn absorb<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        right: RangeId,
        batch: &mut Batch,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        self.state.absorb(right, &context.engine.view(), batch)?;
        self.size = Size::default();
        self.gc.data_replaced();
        if !planted(Mutant::FloorSurvivesMerge) {
            self.recent = RecentChanges::after(&self.state);
        }
        if !planted(Mutant::TombstoneSpansSurviveMerge) {
            self.tombstone_spans = TombstoneSpans::new(context.settings.tombstone_span_keys);
        }
        self.timers.start_missing(&self.state, context.now.time);
        out.snapshots.push(SnapshotEvent::Obsolete { range: self.state.range() });
        out.ranges.absorbed.push(right);
        Ok(())
    }
}
