//! The [`Scheduler`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use keys::Timestamp;
use raft::{RangeId, Time};
use storage::FIRST_RANGE;

use super::deadlines::Deadlines;
use super::sweeps::{Step, Sweeps};
use super::unquiesce::{Cause, Queue};
use crate::command::effects::SessionUse;
use crate::range::FIRST_USER_RANGE;
use crate::replica::{Settings, SweepPriority};

/// What is due, and when.
#[derive(Debug, Default)]
pub(crate) struct Scheduler {
    /// The ranges that may have work to do.
    dirty: BTreeSet<RangeId>,
    /// The user range to serve first. They take turns, because the size of the responses in an output is limited.
    turn: RangeId,
    deadlines: Deadlines,
    round_due: Time,
    /// When a round next does the periodic maintenance.
    maintenance_due: Time,
    /// What that round reports to the system range.
    session_uses: BTreeMap<Timestamp, SessionUse>,
    sweeps: Sweeps,
    /// The ranges to unquiesce, for each [`Cause`].
    leaderless: Queue,
    led: Queue,
}

/// The user ranges that have work to do in one step.
#[derive(Debug)]
pub(crate) struct Runnable {
    ranges: BTreeSet<RangeId>,
    turn: RangeId,
}

impl Runnable {
    pub(crate) fn in_turn(&self) -> impl Iterator<Item = RangeId> {
        self.ranges.range(self.turn..).chain(self.ranges.range(..self.turn)).copied()
    }
}

impl Scheduler {
    /// Notes that a range may have work to do.
    pub(crate) fn mark(&mut self, range: RangeId) {
        self.dirty.insert(range);
    }

    pub(crate) fn has_work(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// Unmarks the first range, and returns whether it was marked.
    pub(crate) fn take_first(&mut self) -> bool {
        self.dirty.remove(&FIRST_RANGE)
    }

    /// Unmarks the user ranges, and returns those that were marked.
    pub(crate) fn take_user_ranges(&mut self) -> Runnable {
        Runnable { ranges: self.dirty.split_off(&FIRST_USER_RANGE), turn: self.turn }
    }

    /// Lets the next step begin after the `last` range that had room for its responses.
    pub(crate) fn pass_turn(&mut self, last: RangeId) {
        self.turn = RangeId(last.0.saturating_add(1));
    }

    /// Sets when a range needs its next tick.
    pub(crate) fn schedule(&mut self, range: RangeId, deadline: Time) {
        self.deadlines.schedule(range, deadline);
    }

    /// Returns the ranges that need a tick. The caller must schedule each of them again.
    pub(crate) fn take_due(&mut self, now: Time) -> Vec<RangeId> {
        self.deadlines.due(now)
    }

    /// Returns when the next tick, round or sweep is due. Only a split cluster has rounds.
    pub(crate) fn next_deadline(&self, is_split: bool) -> Option<Time> {
        [self.deadlines.next(), is_split.then_some(self.round_due), self.sweeps.due()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Begins a round if one is due, and returns whether it did.
    pub(super) fn begin_round(&mut self, now: Time, interval: Duration) -> bool {
        let is_due = self.round_due <= now;
        if is_due {
            self.round_due = now + interval;
        }
        is_due
    }

    /// Begins the maintenance if it is due, and returns the sessions that have written since the last one.
    pub(super) fn begin_maintenance(&mut self, now: Time, interval: Duration) -> Option<Vec<SessionUse>> {
        (self.maintenance_due <= now).then(|| {
            self.maintenance_due = now + interval;
            std::mem::take(&mut self.session_uses).into_values().collect()
        })
    }

    pub(crate) fn sessions_used(&mut self, uses: Vec<SessionUse>) {
        for used in uses {
            let merged = self.session_uses.entry(used.session).or_insert(used);
            merged.last_active = merged.last_active.max(used.last_active);
            merged.acknowledged_below = merged.acknowledged_below.max(used.acknowledged_below);
        }
    }

    /// Queues ranges for a sweep, and lets changes with this `effort` pay for steps.
    pub(crate) fn add_sweeps(
        &mut self,
        ranges: Vec<(RangeId, SweepPriority)>,
        effort: usize,
        settings: &Settings,
    ) {
        ranges.into_iter().for_each(|(range, priority)| self.sweeps.add(range, priority));
        self.sweeps.pay(effort, settings);
    }

    /// Returns a step for which writers have paid. `None` ends a row of them.
    pub(super) fn begin_paid_sweep_step(&mut self, settings: &Settings) -> Option<Step> {
        self.sweeps.begin_paid_step(settings)
    }

    /// Returns a step that is due because the pause is over.
    pub(super) fn begin_sweep_step(&mut self, now: Time, settings: &Settings) -> Option<Step> {
        self.sweeps.begin_step(now, settings)
    }

    pub(super) fn finish_sweep(&mut self, last: Step, examined: usize) {
        self.sweeps.finish(last, examined);
    }

    /// Returns the queue of the ranges that have to be unquiesced for this cause.
    pub(super) fn unquiescing(&mut self, cause: Cause) -> &mut Queue {
        match cause {
            Cause::Leaderless => &mut self.leaderless,
            Cause::MemberReturned => &mut self.led,
        }
    }
}
