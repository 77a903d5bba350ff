//! MVCC garbage collection on a replica: tells when holds, sessions and versions are old enough, and removes garbage in
//! small steps.

use std::collections::BTreeMap;

use raft::{Configuration, Time};

use super::context::{Context, Outbox};
use super::error::StoreFault;
use super::reshape::Size;
use super::settings::Settings;
use crate::canary::{Canary, planted};
use crate::range::gc::{Ages, LEAST_RETENTION, flushed_threshold, gc_batch, wanted_threshold};
use crate::range::{Hold, RangeState, effort};
use crate::storage::engine::{Engine, View};
use crate::types::Timestamp;

/// A sweep reads all data. The next one starts once one part in `CHANGED_PART` of the data may have changed.
const CHANGED_PART: usize = 8;
/// The next sweep also starts after a pause of this many times the duration of the last one.
const PAUSE: u32 = 10;

/// The approximate size of a removal in memory and in the next flush.
const REMOVAL_BYTES: usize = 64;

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
}

impl Gc {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            versions: Ages::new(settings.retention.max(LEAST_RETENTION)),
            activity: Ages::new(settings.session_expiry),
            held: BTreeMap::new(),
            sweeping: Sweeping::default(),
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

    /// Counts applied changes to the engine, and the total size of their entries.
    pub(super) fn applied(&mut self, changes: usize, bytes: usize) {
        self.sweeping.written += changes + effort(bytes);
    }

    /// Notes that a snapshot or a merge has brought data that were never swept here.
    pub(super) fn data_replaced(&mut self) {
        self.sweeping = Sweeping::default();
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

    /// Returns whether the threshold has risen since the last sweep.
    pub(super) fn may_have_garbage(&self, state: &RangeState) -> bool {
        state.gc_threshold() > self.sweeping.done
    }

    /// Removes some garbage below the flushed threshold. Returns whether the sweep has more steps.
    pub(super) fn sweep<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        state: &RangeState,
        size: &mut Size,
        out: &mut Outbox,
    ) -> Result<bool, StoreFault> {
        let (now, span) = (context.now.time, state.span());
        if self.sweeping.from.is_none() {
            let threshold = flushed_threshold(context.engine, state.range())?;
            let is_short = context.peers.spare_bytes() == 0;
            if threshold <= self.sweeping.done || !is_short && !self.sweeping.is_worth_it(now) {
                return Ok(false);
            }
            self.sweeping.begin(now, threshold, span.start.clone());
        }
        let Some(from) = self.sweeping.from.take() else { return Ok(false) };
        let (threshold, budget) = (self.sweeping.threshold, context.settings.sweep_versions);
        let step = gc_batch(&context.engine.view().in_passing(), &span, &from, threshold, budget)?;
        self.sweeping.effort += step.effort;
        if !step.batch.is_empty() {
            out.applied_bytes += step.batch.changes.len() * REMOVAL_BYTES;
            context.engine.write(step.batch)?;
            size.swept(&from, step.bytes);
        }
        self.sweeping.from = step.next;
        if self.sweeping.from.is_none() {
            self.sweeping.end(now);
        }
        Ok(self.sweeping.from.is_some())
    }

    /// Returns the holds whose duration is over in elapsed time. Timestamps are not used, because they follow clocks
    /// that may jump.
    pub(super) fn expired_holds(&self, now: Time, holds: &BTreeMap<u64, Hold>) -> Vec<u64> {
        let part = if planted(Canary::HoldEndsEarly) { 100 } else { 1 };
        let is_over = |(id, since): &(&u64, &Time)| {
            holds.get(id).is_some_and(|hold| now.since(**since) >= hold.duration(**id) / part)
        };
        self.held.iter().filter(is_over).map(|(id, _)| *id).collect()
    }
}

/// The progress of garbage removal.
#[derive(Debug, Default)]
struct Sweeping {
    /// Where the next step starts. `None` between two sweeps.
    from: Option<Vec<u8>>,
    /// The threshold of the current sweep.
    threshold: Timestamp,
    /// When the current sweep started.
    begun: Time,
    /// The work of reading all data, as measured by [`effort`].
    effort: usize,
    /// Garbage below this threshold has been removed.
    done: Timestamp,
    /// The next sweep does not start before this, unless much has changed.
    pauses_until: Time,
    /// The amount of data written since the last sweep started, in the same unit as `effort`.
    written: usize,
}

impl Sweeping {
    fn is_worth_it(&self, now: Time) -> bool {
        now >= self.pauses_until || self.written >= self.effort / CHANGED_PART
    }

    fn begin(&mut self, now: Time, threshold: Timestamp, from: Vec<u8>) {
        (self.begun, self.threshold, self.from) = (now, threshold, Some(from));
        (self.effort, self.written) = (0, 0);
    }

    fn end(&mut self, now: Time) {
        self.done = self.threshold;
        self.pauses_until = now + PAUSE * now.since(self.begun);
    }
}
