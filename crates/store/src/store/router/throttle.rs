//! Slows down writers while the disk is behind. The engine could only do that by blocking the store, which has to send
//! heartbeats. And if too much is queued for its log, a leader steps down as if its disk had hung.

use std::collections::VecDeque;
use std::time::Duration;

use raft::Time;

use crate::command::request::{Call, RequestError, Token};
use crate::mutant::{Mutant, planted};
use crate::replica::Settings;

/// The delay of a write just before writes are refused.
const LONGEST_DELAY: Duration = Duration::from_millis(800);
/// A write waits for flushes and syncs for at most this many election timeouts.
const TIMEOUT_ELECTIONS: u32 = 3;
/// The same for a single sync. By then a leader with a hung disk has stepped down, and redirects the write.
const SYNC_TIMEOUT_ELECTIONS: u32 = 2;
/// However long the backlog of the log is, one part in so many of the usual writes passes per sync.
const LEAST_PART: usize = 8;
/// When a refused client may try again, in milliseconds.
const RETRY_MILLIS: u64 = 200;
/// The congestion from which writes are refused.
pub const STOPPED_PERCENT: u32 = 100;
/// The congestion from which the system range may lag. All reads and writes of the node may have to wait for that one.
pub const OVERRUN_PERCENT: u32 = 130;

/// The writes that are being delayed.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// How far the compactions are behind.
    congestion_percent: u32,
    /// Whether the engine has only enough memory left for the writes in progress.
    are_flushes_behind: bool,
    /// The size of the writes that have passed since the last sync of the log, plus the excess of the backlog then.
    passed_bytes: usize,
    /// If that is enough for one sync: until when the next writes wait for it.
    awaits_sync_until: Option<Time>,
    /// Whether a replica has got a write since the replicas were last served. Only serving counts the waiting ones.
    has_uncounted: bool,
    /// In the order of their arrival, each with the end of its delay.
    delayed: VecDeque<(Time, Call)>,
    bytes: usize,
}

impl Throttle {
    pub(crate) fn set_congestion(&mut self, percent: u32) {
        self.congestion_percent = percent;
    }

    pub(crate) fn set_flushes_behind(&mut self, are_behind: bool) {
        self.are_flushes_behind = are_behind && !planted(Mutant::WritesOutrunFlushes);
    }

    /// Counts a write that passes.
    pub(super) fn pass(&mut self, now: Time, call: &Call, settings: &Settings) {
        self.passed_bytes += call.request.size();
        if self.passed_bytes >= settings.sync_bytes && !planted(Mutant::WritesOutrunLog) {
            self.awaits_sync_until
                .get_or_insert(now + settings.raft.election_timeout * SYNC_TIMEOUT_ELECTIONS);
        }
    }

    pub(crate) fn set_has_uncounted(&mut self, has_uncounted: bool) {
        self.has_uncounted = has_uncounted && !planted(Mutant::BurstGathersOnRelease);
    }

    /// Notes that the log has completed a sync, while `backlog` bytes are still on their way to it. What exceeds one
    /// sync's worth counts against the writes that may pass next.
    pub(crate) fn log_synced(&mut self, backlog: usize, settings: &Settings) {
        let usual = settings.sync_bytes;
        let excess = if planted(Mutant::BacklogIgnored) { 0 } else { backlog.saturating_sub(usual) };
        (self.passed_bytes, self.awaits_sync_until) = (excess.min(usual - usual / LEAST_PART), None);
    }

    /// Notes that the log has nothing to write. Of the writes that have passed, only the `waiting` bytes can still reach
    /// it. The others were refused or changed nothing, and lead to no sync.
    pub(crate) fn log_idle(&mut self, waiting: usize, settings: &Settings) {
        if self.has_uncounted {
            return;
        }
        self.passed_bytes = self.passed_bytes.min(waiting);
        if self.passed_bytes < settings.sync_bytes {
            self.awaits_sync_until = None;
        }
    }

    /// Returns whether writes have to go through [`Throttle::delay`].
    pub(super) fn is_slowing(&self) -> bool {
        let has_queue = !self.delayed.is_empty() && !planted(Mutant::DelayedOvertaken);
        self.congestion_percent > 0
            || self.are_flushes_behind
            || self.awaits_sync_until.is_some()
            || has_queue
    }

    /// Returns whether this node takes no new writes, except for those in a follower of the system range.
    pub(crate) fn is_stopped(&self) -> bool {
        self.congestion_percent >= STOPPED_PERCENT || self.are_flushes_behind
    }

    /// Returns whether the engine has no room even for that exception.
    pub(crate) fn is_overrun(&self) -> bool {
        self.congestion_percent >= OVERRUN_PERCENT || self.are_flushes_behind
    }

    /// Delays a write, or refuses it.
    pub(super) fn delay(&mut self, now: Time, call: Call, settings: &Settings) -> Result<(), RequestError> {
        // Small writes usually still fit when large ones have filled the queue.
        let bytes = self.bytes + call.request.size();
        let is_full = !self.delayed.is_empty() && bytes > settings.raft.uncommitted_bytes
            || self.delayed.len() >= settings.waiting;
        // Flushes and syncs catch up much sooner than compactions, so writes can wait for them.
        if self.congestion_percent >= STOPPED_PERCENT || is_full {
            return Err(self.refusal());
        }
        self.bytes = bytes;
        self.delayed.push_back((now + LONGEST_DELAY * self.congestion_percent.pow(2) / 10_000, call));
        Ok(())
    }

    /// Returns when the next write goes on, or is refused.
    pub(crate) fn due(&self, settings: &Settings) -> Option<Time> {
        let &(due, _) = self.delayed.front()?;
        let last = due + settings.raft.election_timeout * TIMEOUT_ELECTIONS;
        if self.are_flushes_behind {
            return (!planted(Mutant::WaitsForFlushesForever)).then_some(last);
        }
        let next = self.awaits_sync_until.map_or(due, |until| until.max(due));
        Some(if planted(Mutant::WaitsForSyncsForever) { next } else { next.min(last) })
    }

    /// Returns the next write whose delay is over, or the refusal of one that has waited for the disk in vain.
    pub(super) fn pop(
        &mut self,
        now: Time,
        settings: &Settings,
    ) -> Option<Result<Call, (Token, RequestError)>> {
        self.due(settings).filter(|due| *due <= now)?;
        let (_, call) = self.delayed.pop_front()?;
        self.bytes -= call.request.size();
        if self.are_flushes_behind || self.awaits_sync_until.is_some_and(|until| now < until) {
            return Some(Err((call.token, self.refusal())));
        }
        self.pass(now, &call, settings);
        Some(Ok(call))
    }

    fn refusal(&self) -> RequestError {
        let what = if self.are_flushes_behind {
            "this node's flushes are behind"
        } else if self.congestion_percent > 0 {
            "this node's compactions are behind"
        } else {
            "too many writes are waiting for this node's disk"
        };
        RequestError::Busy { what, delay_millis: RETRY_MILLIS }
    }
}
