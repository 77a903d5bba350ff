//! Garbage collection on a replica: ends holds, raises the threshold, and removes garbage in small steps.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::Time;

use super::Replica;
use super::error::StoreFault;
use super::host::{Gathered, Host};
use crate::canary::{Canary, planted};
use crate::engine::{Engine, View};
use crate::range::gc::{LEAST_RETENTION, flushed_threshold, gc_batch, wanted_threshold};
use crate::range::{Hold, effort};
use crate::timestamp::Timestamp;

/// A sweep reads all data. The next one starts once one part in `CHANGED_PART` of the data may have changed.
const CHANGED_PART: usize = 8;
/// The next sweep also starts after a rest of this many times the duration of the last one.
const REST: u32 = 10;

/// The approximate size of a removal in memory and in the next flush.
const REMOVAL_BYTES: usize = 64;

/// When this replica first saw each hold.
#[derive(Debug, Default)]
pub(super) struct Held(BTreeMap<u64, Time>);

impl Held {
    pub(super) fn observe(&mut self, now: Time, holds: &BTreeMap<u64, Hold>) {
        self.0.retain(|id, _| holds.contains_key(id));
        for id in holds.keys() {
            self.0.entry(*id).or_insert(now);
        }
    }

    /// Returns the holds whose duration is over.
    fn over(&self, now: Time, holds: &BTreeMap<u64, Hold>) -> Vec<u64> {
        let part = if planted(Canary::HoldEndsEarly) { 100 } else { 1 };
        let is_over = |(id, since): &(&u64, &Time)| {
            holds.get(id).is_some_and(|hold| now.since(**since) >= hold.duration(**id) / part)
        };
        self.0.iter().filter(is_over).map(|(id, _)| *id).collect()
    }
}

/// The progress of garbage removal.
#[derive(Debug, Default)]
pub(super) struct Sweeping {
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
    rests_until: Time,
    /// The amount of data written since the last sweep started, in the same unit as `effort`.
    written: usize,
}

impl Sweeping {
    /// Counts applied changes and their total size.
    pub(super) fn applied(&mut self, changes: usize, bytes: usize) {
        self.written += changes + effort(bytes);
    }

    fn is_worth_it(&self, now: Time) -> bool {
        now >= self.rests_until || self.written >= self.effort / CHANGED_PART
    }

    fn begin(&mut self, now: Time, threshold: Timestamp, from: Vec<u8>) {
        (self.begun, self.threshold, self.from) = (now, threshold, Some(from));
        (self.effort, self.written) = (0, 0);
    }

    fn end(&mut self, now: Time) {
        self.done = self.threshold;
        self.rests_until = now + REST * now.since(self.begun);
    }
}

impl Replica {
    /// Releases holds after their duration in elapsed time. Timestamps are not used, because they follow clocks that
    /// may jump.
    pub(super) fn end_holds<L, E: Engine>(&mut self, host: &Host<'_, L, E>) -> Result<(), StoreFault> {
        for id in self.held.over(host.now.time, self.state.holds()) {
            self.propose_unasked(host, |evaluator, clock| evaluator.release_hold(id, clock))?;
        }
        Ok(())
    }

    /// Returns the GC threshold that the retention time allows.
    pub(super) fn wanted_threshold<L, E>(&self, host: &Host<'_, L, E>) -> Timestamp {
        wanted_threshold(&self.versions, host.now.time, self.retention(host)).unwrap_or_default()
    }

    /// Returns the retention time: the configured one, or the minimum while disk space is low.
    fn retention<L, E>(&self, host: &Host<'_, L, E>) -> Duration {
        let window = host.settings.raft.election_timeout;
        match host.peers.short_of_space(host.now, &self.configuration, window) {
            Some(_) => LEAST_RETENTION,
            None => host.settings.retention,
        }
    }

    /// Returns whether the threshold has risen since the last sweep.
    pub(super) fn may_have_garbage(&self) -> bool {
        self.state.gc_threshold() > self.sweeping.done
    }

    /// Removes some garbage below the flushed threshold. Returns whether the sweep has more steps.
    pub(crate) fn sweep<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<bool, StoreFault> {
        let now = host.now.time;
        if self.installing || self.lost_disk || self.state.is_frozen() {
            return Ok(false);
        }
        let span = self.span();
        if self.sweeping.from.is_none() {
            let threshold = flushed_threshold(host.engine, self.state.range())?;
            let is_short = host.peers.spare_bytes() == 0;
            if threshold <= self.sweeping.done || !is_short && !self.sweeping.is_worth_it(now) {
                return Ok(false);
            }
            self.sweeping.begin(now, threshold, span.start.clone());
        }
        let Some(from) = self.sweeping.from.take() else { return Ok(false) };
        let (threshold, budget) = (self.sweeping.threshold, host.settings.sweep_versions);
        let step = gc_batch(&host.engine.view().in_passing(), &span, &from, threshold, budget)?;
        self.sweeping.effort += step.effort;
        if !step.batch.is_empty() {
            out.applied_bytes += step.batch.changes.len() * REMOVAL_BYTES;
            host.engine.write(step.batch)?;
            self.size.swept(&from, step.bytes);
        }
        self.sweeping.from = step.next;
        if self.sweeping.from.is_none() {
            self.sweeping.end(now);
        }
        Ok(self.sweeping.from.is_some())
    }
}
