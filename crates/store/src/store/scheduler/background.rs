//! Does the paced work: [sweeps](super::sweeps), [unquiescing](super::unquiesce), and the reads for followers that
//! [catch up](super::catch_up).

use raft::{LogRead, NodeId, RangeId, Time};
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::sweeps::Step;
use super::unquiesce::Cause;
use crate::replica::{Now, Replica, SweepProgress};
use crate::snapshot::pace::Load;
use crate::store::Store;

/// An unquiesced range that has found a leader is waited for at most this many election timeouts.
const TIMEOUT_ELECTIONS: u32 = 5;

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes the steps of sweeps that are due.
    pub(crate) fn sweep(&mut self, now: Now) {
        if let Some(step) = self.scheduler.begin_sweep_step(now.time, &self.settings) {
            self.take_sweep_step(now, step);
        }
        while let Some(step) = self.scheduler.begin_paid_sweep_step(&self.settings) {
            self.take_sweep_step(now, step);
        }
    }

    fn take_sweep_step(&mut self, now: Now, step: Step) {
        let Step { range, versions, .. } = step;
        let may_write = !self.throttle.is_stopped();
        let nothing = SweepProgress::Ended(0);
        let progress = self.visit(now, range, |replica, context, out| {
            let is_scanning = replica.scan_size(context, versions)?;
            let swept = if may_write { replica.sweep(context, versions, out)? } else { nothing };
            Ok(if is_scanning { SweepProgress::GoesOn } else { swept })
        });
        match progress.unwrap_or(Ok(nothing)) {
            Ok(SweepProgress::GoesOn) => {}
            Ok(SweepProgress::Ended(examined)) => self.scheduler.finish_sweep(step, examined),
            Err(fault) => {
                self.scheduler.finish_sweep(step, versions);
                self.fail(Err(fault));
            }
        }
    }

    /// Unquiesces the ranges that have no live leader, and those that this node leads and a `returned` node is a member of.
    pub(crate) fn unquiesce_ranges(&mut self, now: Now, returned: Option<NodeId>) {
        self.replicas.liveness_changed();
        for range in self.replicas.user_ranges().map(|replica| replica.state().range()).collect::<Vec<_>>() {
            let found = self.with(now, range, |replica, context, out| {
                replica.look_at_leader(context, out);
                (
                    replica.leader(),
                    returned.is_some_and(|node| replica.configuration().members.contains_key(&node)),
                )
            });
            let cause = match found {
                Some((None, _)) => Cause::Leaderless,
                Some((Some(leader), true)) if leader == self.membership.node() => Cause::MemberReturned,
                _ => continue,
            };
            self.scheduler.unquiescing(cause).push(range);
        }
        self.unquiesce_some(now);
    }

    /// Unquiesces the next ranges. Before its boot is accepted, this node could not take part in their elections.
    pub(super) fn unquiesce_some(&mut self, now: Now) {
        if self.membership.is_accepted() {
            let timeout = TIMEOUT_ELECTIONS * self.settings.raft.election_timeout;
            self.unquiesce_next(now, Cause::Leaderless, |replica, since| {
                replica.leader().is_some() && now.time.since(since) > timeout
            });
            self.unquiesce_next(now, Cause::MemberReturned, |_, _| false);
        }
    }

    /// Replaces the unquiesced ranges of a queue that have quiesced again or are `done`.
    fn unquiesce_next(&mut self, now: Now, cause: Cause, done: impl Fn(&Replica, Time) -> bool) {
        let room = self.scheduler.unquiescing(cause).room(|range, since| {
            self.replicas.get(range).is_some_and(|replica| !replica.is_quiescent() && !done(replica, since))
        });
        // Ranges that stay awake must not keep the others waiting for ever.
        let mut room = room.max(usize::from(self.replicas.system_leader().is_some()));
        while room > 0
            && let Some(range) = self.scheduler.unquiescing(cause).pop()
        {
            if self.with(now, range, |replica, context, _| replica.wake_unless_led(context)) == Some(true) {
                self.scheduler.unquiescing(cause).woken(range, now.time);
                room -= 1;
            }
        }
    }

    /// Adapts the rate at which followers catch up to what clients did since the last call. Call this about ten times a
    /// second.
    pub fn adapt_pace(&mut self, load: Load) {
        self.catch_up.adapt(load);
    }

    /// Reads as much of the log for followers that are behind as the pace allows, and everything that has become urgent.
    pub(crate) fn read_for_followers(&mut self, now: Now) {
        let mut reads = std::mem::take(&mut self.outbox.scheduler.catch_up_reads);
        let room = self.catch_up.room();
        for (range, read) in reads.split_off(room.min(reads.len())) {
            self.read_log(now, range, read);
        }
        if !self.catch_up.update(now.time, reads, self.outbox.applied.bytes) {
            return;
        }
        while let Some((range, read, is_owed)) = self.catch_up.next() {
            let bytes = self.read_log(now, range, read);
            self.catch_up.spend(bytes, is_owed);
        }
        self.read_urgent(now);
    }

    /// Does the reads that writes have come to depend on.
    fn read_urgent(&mut self, now: Now) {
        let Some(mut waiting) = self.catch_up.begin_check(now.time) else { return };
        waiting.retain(|&(range, read)| {
            let is_urgent =
                self.visit(now, range, |replica, _, _| replica.is_urgent(now.time, &read)).unwrap_or(true);
            if is_urgent {
                self.read_log(now, range, read);
            }
            !is_urgent
        });
        self.catch_up.end_check(now.time, waiting);
    }

    /// Returns how many bytes were read.
    fn read_log(&mut self, now: Now, range: RangeId, read: LogRead) -> u64 {
        let done = self.with(now, range, |replica, context, _| replica.read_log(context, read));
        match done.unwrap_or(Ok(0)) {
            Ok(bytes) => bytes as u64,
            Err(fault) => {
                self.fail(Err(fault));
                0
            }
        }
    }
}
