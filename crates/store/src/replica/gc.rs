//! MVCC garbage collection on a replica: tells when holds, sessions and versions are old enough, lets compactions drop
//! garbage, and removes the rest in small steps.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::Timestamp;
use raft::{Configuration, Time};
use storage::engine::{Engine, View};

use super::context::Context;
use super::error::StoreFault;
use super::outbox::Outbox;
use super::reshape::Size;
use super::settings::Settings;
use super::sweeping::{Changes, SweepPriority, SweepProgress, Sweeping};
use crate::mutant::{Mutant, planted};
use crate::range::gc::{
    Ages, LEAST_RETENTION, compaction_threshold, flushed_threshold, gc_batch, wanted_threshold,
};
use crate::range::{AppliedChange, Hold, RangeState, effort};

/// How often in a retention time the engine can be told a new threshold. Finding the flushed one may read from the disk.
const LOOKS: u32 = 32;

/// The ages of versions, sessions and holds on a replica, and its progress in removing garbage.
#[derive(Debug)]
pub(super) struct Gc {
    /// The ages of timestamps, for the retention of versions.
    versions: Ages,
    /// The ages of timestamps, for the expiry of sessions.
    activity: Ages,
    /// When this replica first saw each hold.
    held: BTreeMap<u64, Time>,
    sweeping: Sweeping,
    /// The threshold that the engine knows, and the epoch of its span.
    told: (Timestamp, u64),
    /// When to look for a newer one.
    look_due: Time,
}

impl Gc {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            versions: Ages::new(settings.retention.max(LEAST_RETENTION)),
            activity: Ages::new(settings.session_expiry),
            held: BTreeMap::new(),
            sweeping: Sweeping::default(),
            told: Default::default(),
            look_due: Time::ZERO,
        }
    }

    /// Notes the applied timestamp and the holds, whose ages count from now.
    pub(super) fn observe(&mut self, now: Time, state: &RangeState) {
        self.versions.observe(now, state.applied().timestamp);
        self.activity.observe(now, state.applied().timestamp);
        self.held.retain(|id, _| state.holds().contains_key(id));
        for id in state.holds().keys() {
            self.held.entry(*id).or_insert(now);
        }
    }

    /// Counts the changes of entries that were applied up to the timestamp `newest`. Returns their effort.
    pub(super) fn applied<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        newest: Timestamp,
        applied: &[AppliedChange],
    ) -> usize {
        let changes = Changes {
            effort: applied.iter().map(|change| effort(change.value.as_ref().map_or(0, Bytes::len))).sum(),
            deletes: applied.iter().filter(|change| change.value.is_none()).count(),
        };
        if !applied.is_empty() {
            self.sweeping.applied(context.now.time, newest, changes, context.settings.retention);
        }
        changes.effort
    }

    /// Notes that a snapshot or a merge has brought data that were never swept here.
    pub(super) fn data_replaced(&mut self) {
        (self.sweeping, self.told) = Default::default();
    }

    /// Tells the engine the threshold below which its compactions may drop garbage.
    pub(super) fn tell_engine<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        state: &RangeState,
    ) -> Result<(), StoreFault> {
        let (now, applied, epoch) = (context.now.time, state.gc_threshold(), state.descriptor().epoch);
        if applied == Timestamp::ZERO || self.told == (applied, epoch) || now < self.look_due {
            return Ok(());
        }
        self.look_due = now + context.settings.retention.max(LEAST_RETENTION) / LOOKS;
        if let Some(threshold) = compaction_threshold(context.engine, state)? {
            context.engine.set_gc_threshold(state.span(), threshold)?;
            self.told = (threshold, epoch);
        }
        Ok(())
    }

    /// Counts the garbage that compactions have dropped since the last call.
    pub(super) fn count_dropped<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        state: &RangeState,
        size: &mut Size,
    ) -> Result<(), StoreFault> {
        let dropped = context.engine.take_dropped(&state.span());
        let versions = dropped.iter().map(|group| group.versions).sum();
        self.sweeping.dropped(context.now.time, self.told.0, versions);
        Ok(size.dropped(&dropped)?)
    }

    /// Returns the GC threshold that the retention time allows. That is the minimum while disk space is low.
    pub(super) fn wanted_threshold<L, E>(
        &self,
        context: &Context<'_, L, E>,
        configuration: &Configuration,
    ) -> Timestamp {
        let window = context.settings.raft.election_timeout;
        let retention = match context.peers.short_of_space(context.now, configuration, window) {
            Some(_) => LEAST_RETENTION,
            None => context.settings.retention,
        };
        wanted_threshold(&self.versions, context.now.time, retention).unwrap_or_default()
    }

    /// Returns the timestamp that was applied one session expiry ago.
    pub(super) fn session_floor(&self, now: Time, settings: &Settings) -> Option<Timestamp> {
        self.activity.older_than(now, settings.session_expiry)
    }

    /// Returns how urgently the range should be swept, if its threshold has risen since the last sweep.
    pub(super) fn sweep_priority(&self, state: &RangeState) -> Option<SweepPriority> {
        self.sweeping.priority(state.gc_threshold())
    }

    /// Removes some garbage below the flushed threshold.
    pub(super) fn sweep<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        state: &RangeState,
        size: &mut Size,
        budget: usize,
        out: &mut Outbox,
    ) -> Result<SweepProgress, StoreFault> {
        let (now, span) = (context.now.time, state.span());
        // A sweep can last for minutes, so each step uses the latest threshold.
        let threshold = flushed_threshold(context.engine, state.range())?;
        if !self.sweeping.is_running() {
            let is_short = context.peers.spare_bytes() == 0;
            self.sweeping.begin(now, threshold, &span.start, context.settings.retention, is_short);
        }
        let Some(from) = self.sweeping.next_step() else { return Ok(SweepProgress::Ended(0)) };
        let mut step = gc_batch(&context.engine.view().in_passing(), &span, &from, threshold, budget)?;
        let goes_on = self.sweeping.stepped(now, &mut step);
        if !step.batch.is_empty() {
            out.applied.removals += step.batch.changes.len();
            size.swept(&step)?;
            context.engine.write(step.batch)?;
        }
        Ok(if goes_on { SweepProgress::GoesOn } else { SweepProgress::Ended(step.effort) })
    }

    /// Returns the holds whose duration is over in elapsed time. Timestamps are not used, because they follow clocks
    /// that may jump.
    pub(super) fn expired_holds(&self, now: Time, holds: &BTreeMap<u64, Hold>) -> Vec<u64> {
        let part = if planted(Mutant::HoldEndsEarly) { 100 } else { 1 };
        let is_over = |(id, since): &(&u64, &Time)| {
            holds.get(id).is_some_and(|hold| now.since(**since) >= hold.duration(**id) / part)
        };
        self.held.iter().filter(is_over).map(|(id, _)| *id).collect()
    }
}
