//! Requests that arrive during a split or a merge, while the leader of a child changes, or while a cluster begins. These
//! take a few round trips, so the requests wait here for a moment instead of making their clients back off.

use raft::Time;

use super::Replica;
use super::host::{Gathered, Host};
use super::split::RESHAPING;
use super::version::BEGINNING;
use crate::canary::{Canary, planted};
use crate::request::{Call, Request};

/// How long requests wait, in heartbeats. After that they are refused at once until the range has settled.
const PATIENCE: u32 = 3;

/// The waiting requests.
#[derive(Debug, Default)]
pub(super) struct Parking {
    calls: Vec<Call>,
    /// When the patience ends, counted from the first request that had to wait.
    until: Option<Time>,
}

impl Parking {
    /// Returns when the waiting requests are given up, if there are any.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.until.filter(|_| !self.calls.is_empty())
    }

    pub(super) fn return_all(&mut self, out: &mut Gathered) {
        out.returned.append(&mut self.calls);
    }
}

impl Replica {
    /// Returns whether it is about to change who serves the keys of this range, or how.
    pub(super) fn is_unsettled(&self) -> bool {
        self.is_reshaping()
            || self.is_beginning()
            || self.state.is_child()
                && match &self.leadership {
                    Some(leadership) => leadership.overlay.is_none() || self.raft.is_transferring(),
                    None => self.leader.is_none() && !self.lost_disk,
                }
    }

    /// Returns the request if it can go on. Otherwise it is parked, routed again or refused.
    pub(super) fn let_through<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        call: Call,
        out: &mut Gathered,
    ) -> Option<Call> {
        if call.request.place().is_some_and(|place| !self.state.descriptor().contains(place)) {
            out.returned.push(call);
            return None;
        }
        if self.leader.is_none() {
            self.wake(host);
        }
        // Clients that split a range at several keys take turns, so that no range ids are wasted.
        let is_next_split = is_split(&call) && (self.has_split_job() || self.split_waits(host));
        let is_reshaping = self.is_reshaping() || self.is_frozen() || is_next_split;
        let waits = match &call.request {
            Request::CatchUp => false,
            Request::Read(read) if !self.is_for_leader(host, &read.query, read.consistency) => is_reshaping,
            _ => is_reshaping || self.is_unsettled(),
        };
        if !waits {
            return Some(call);
        }
        let until =
            *self.parking.until.get_or_insert(host.now.time + PATIENCE * host.settings.raft.heartbeat);
        if host.now.time < until && self.parking.calls.len() < host.settings.waiting {
            self.parking.calls.push(call);
        } else if is_reshaping {
            out.refuse(call.token, RESHAPING);
        } else if self.is_beginning() {
            out.refuse(call.token, BEGINNING);
        } else {
            return Some(call);
        }
        None
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.state.is_frozen() && !planted(Canary::FrozenServes)
    }

    fn has_split_job(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.jobs.has_split())
    }

    /// Routes the waiting requests again once the range has settled or the patience is over.
    pub(super) fn unpark<L, E>(&mut self, host: &Host<'_, L, E>, out: &mut Gathered) {
        let Some(until) = self.parking.until else { return };
        let (all_wait, splits_wait) =
            (self.is_unsettled() || self.is_frozen(), self.has_split_job() || self.split_waits(host));
        if !all_wait && !splits_wait {
            self.parking.until = None;
        }
        let stays = |call: &Call| host.now.time < until && (all_wait || splits_wait && is_split(call));
        out.returned.extend(self.parking.calls.extract_if(.., |call| !stays(call)));
    }
}

fn is_split(call: &Call) -> bool {
    matches!(call.request, Request::Split { .. })
}
