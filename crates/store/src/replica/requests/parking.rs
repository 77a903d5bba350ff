//! Requests that arrive during a split or a merge, while the leader changes, or while the cluster raises its
//! version to a supported one. These take a few round trips, so the requests wait here for a moment instead of making
//! their clients back off.

use raft::Time;

use crate::command::request::{Call, Query, Read, Request};
use crate::mutant::{Mutant, planted};
use crate::replica::reshape::RESHAPING;
use crate::replica::version::RAISING_VERSION;
use crate::replica::{Context, Outbox, Replica, Settings};

/// How long requests wait, in heartbeats. After that they are refused at once until the range has settled.
const TIMEOUT_HEARTBEATS: u32 = 3;

/// The waiting requests.
#[derive(Debug, Default)]
pub(super) struct Parking {
    calls: Vec<Call>,
    /// Their size. More than can be proposed at once would be refused afterwards anyway.
    bytes: usize,
    /// When the timeout passes, counted from the first request that had to wait.
    until: Option<Time>,
}

impl Parking {
    /// Returns when the waiting requests are given up, if there are any.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.until.filter(|_| !self.calls.is_empty())
    }

    /// Parks a request. Gives it back if the timeout has passed, or too many are waiting.
    fn park(&mut self, call: Call, now: Time, settings: &Settings) -> Option<Call> {
        let until = *self.until.get_or_insert(now + TIMEOUT_HEARTBEATS * settings.raft.heartbeat);
        let is_full = self.calls.len() >= settings.waiting || self.bytes >= settings.raft.uncommitted_bytes;
        if now >= until || is_full {
            return Some(call);
        }
        self.bytes += call.request.size();
        self.calls.push(call);
        None
    }

    /// Returns whether a request has had to wait since the range last settled.
    fn is_in_use(&self) -> bool {
        self.until.is_some()
    }

    /// Routes the requests again that need not or cannot wait any longer.
    fn release(&mut self, now: Time, all_wait: bool, splits_wait: bool, out: &mut Outbox) {
        let is_in_time = self.until.is_some_and(|until| now < until);
        if !all_wait && !splits_wait {
            self.until = None;
        }
        let stays = |call: &Call| is_in_time && (all_wait || splits_wait && is_split(call));
        let released = self.calls.extract_if(.., |call| !stays(call));
        out.router.returned.extend(released.inspect(|call| self.bytes -= call.request.size()));
    }

    pub(super) fn retire(&mut self, out: &mut Outbox) {
        out.router.returned.append(&mut std::mem::take(self).calls);
    }
}

impl Replica {
    /// Returns the size of the requests that are parked or wait for a timestamp. They may all reach the log at once.
    pub(crate) fn waiting_bytes(&self) -> usize {
        let parked = if planted(Mutant::BurstGathersWhileParked) { 0 } else { self.pending.parking.bytes };
        let leadership = self.leadership.as_ref().filter(|_| !planted(Mutant::BurstGathersAtOracle));
        parked + leadership.map_or(0, |leadership| leadership.timestamps.waiting_bytes())
    }

    /// Returns whether it is about to change who serves the keys of this range, or how.
    pub(in crate::replica) fn is_unsettled(&self) -> bool {
        self.is_reshaping()
            || self.is_raising_version()
            || match &self.leadership {
                Some(leadership) => leadership.overlay.is_none() || self.group.raft().is_transferring(),
                // Clients look for the leader of the first range themselves.
                None => {
                    self.state.kind().is_placed()
                        && self.group.leader().is_none()
                        && !self.group.has_lost_disk()
                }
            }
    }

    /// Returns the request if it can go on. Otherwise it is parked, routed again or refused.
    pub(in crate::replica) fn let_through<L, E>(
        &mut self,
        context: &Context<'_, L, E>,
        call: Call,
        out: &mut Outbox,
    ) -> Option<Call> {
        if call.request.position().is_some_and(|position| !self.state.descriptor().contains(position)) {
            out.router.returned.push(call);
            return None;
        }
        if self.group.leader().is_none() {
            self.wake(context);
        }
        // Clients that split a range at several keys take turns, so that no range ids are wasted.
        let is_next_split = is_split(&call) && (self.has_split_job() || self.split_waits(context));
        let is_reshaping = self.is_reshaping() || self.is_frozen() || is_next_split;
        let waits = match &call.request {
            Request::CatchUp => false,
            // It only needs a read index, which a leader also gives during a transfer.
            Request::Begin => is_reshaping || self.is_raising_version(),
            Request::Read(Read { query: Query::Changes(_), .. }) => is_reshaping || self.is_unsettled(),
            Request::Read(read) if !self.is_for_leader(context, &read.query, read.consistency) => {
                is_reshaping
            }
            _ => is_reshaping || self.is_unsettled(),
        };
        if !waits {
            return Some(call);
        }
        let call = self.pending.parking.park(call, context.now.time, context.settings)?;
        if is_reshaping {
            out.refuse(call.token, RESHAPING);
        } else if self.is_raising_version() {
            out.refuse(call.token, RAISING_VERSION);
        } else {
            return Some(call);
        }
        None
    }

    pub(in crate::replica) fn is_frozen(&self) -> bool {
        self.state.is_frozen() && !planted(Mutant::FrozenServes)
    }

    fn has_split_job(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.timestamps.has_split())
    }

    /// Routes the waiting requests again once the range has settled or the timeout has passed.
    pub(in crate::replica) fn unpark<L, E>(&mut self, context: &Context<'_, L, E>, out: &mut Outbox) {
        if !self.pending.parking.is_in_use() {
            return;
        }
        let (all_wait, splits_wait) =
            (self.is_unsettled() || self.is_frozen(), self.has_split_job() || self.split_waits(context));
        self.pending.parking.release(context.now.time, all_wait, splits_wait, out);
    }
}

fn is_split(call: &Call) -> bool {
    matches!(call.request, Request::Split { .. })
}
