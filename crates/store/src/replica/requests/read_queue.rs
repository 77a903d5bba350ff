//! Reads, and responses that have to wait like reads: until the leadership is confirmed, and until the state that they
//! show can no longer be lost.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use keys::Timestamp;
use raft::{Confirmation, LogIndex, NodeId, Target, Time};

use crate::command::control::TimestampRequest;
use crate::command::request::{self, Call, Consistency, Query, Read, RequestError, Response, Token};
use crate::mutant::{Mutant, planted};
use crate::range::Applied;
use crate::replica::{Outbox, SHORT_MILLIS, Settings};

/// The limit for the keys and values in waiting responses, as a multiple of [`Settings::response_bytes`].
pub(super) const HELD_RESPONSES: usize = 8;

/// A response of the leader that needs no log entry of its own.
#[derive(Debug)]
pub(in crate::replica) struct HeldResponse {
    pub(in crate::replica) token: Token,
    pub(in crate::replica) response: request::Result<Response>,
    /// The last entry that the response depends on. It may still be in flight.
    pub(in crate::replica) on: LogIndex,
}

impl HeldResponse {
    fn size(&self) -> usize {
        self.response.as_ref().map_or(0, Response::size)
    }
}

/// A read or response that waits for a confirmed read index.
#[derive(Debug)]
pub(in crate::replica) enum Waiting {
    Read {
        token: Token,
        query: Query,
        consistency: Consistency,
    },
    Response(HeldResponse),
    /// A read by the leader of a user range, which must show the entries up to `on`.
    LeaderRead {
        token: Token,
        read: Read,
        on: LogIndex,
    },
    CatchUp(Token),
    Begin(Token),
    TimestampRequest(Target, TimestampRequest),
    /// Only makes the replica fresher, ahead of the stale reads that would have to wait for that.
    Renewal,
}

impl Waiting {
    /// Returns how the leadership has to be confirmed. etcd's clients expect reads that do not depend on clocks.
    pub(super) fn confirmation(&self) -> Confirmation {
        match self {
            Self::CatchUp(_) if !planted(Mutant::CatchesUpByLease) => Confirmation::Round,
            Self::Response(HeldResponse { response: Ok(Response::Etcd(_)), .. })
                if !planted(Mutant::EtcdResponseByLease) =>
            {
                Confirmation::Round
            }
            _ => Confirmation::Lease,
        }
    }

    fn size(&self) -> usize {
        if let Self::Response(response) = self { response.size() } else { 0 }
    }
}

/// All waiting reads and responses.
#[derive(Debug, Default)]
pub(super) struct ReadQueue {
    /// The last token given to the core. It also distinguishes entries with equal keys.
    last: u64,
    /// Waiting for a confirmed read index, with the time at which it was requested.
    asked: BTreeMap<u64, (Time, Waiting)>,
    /// Confirmed, and waiting for an index to be applied.
    responses: BTreeMap<(LogIndex, u64), HeldResponse>,
    /// The size of the keys and values in all waiting responses.
    response_bytes: usize,
    /// Reads by the leader of a user range that are confirmed, and wait for an index to be applied.
    leader_reads: BTreeMap<(LogIndex, u64), (Token, Read)>,
    /// Waiting for a timestamp to be applied.
    timed: BTreeMap<(Timestamp, u64), (Token, Query)>,
    /// Confirmed and applied, but waiting for the next output because the current one is full.
    late: VecDeque<(Token, Query, Consistency)>,
    /// Everything that was committed on any node at this time is applied here.
    fresh: Option<Time>,
    /// When the last [`Waiting::Renewal`] began.
    renewed: Option<Time>,
}

impl ReadQueue {
    pub(super) fn len(&self) -> usize {
        self.asked.len() + self.responses.len() + self.leader_reads.len() + self.timed.len() + self.late.len()
    }

    /// Returns whether reads are waiting for the next output.
    pub(super) fn are_late(&self) -> bool {
        !self.late.is_empty()
    }

    /// Returns an upper bound for the staleness of reads on this replica.
    pub(super) fn staleness(&self, now: Time) -> Option<Duration> {
        self.fresh.map(|fresh| now.since(fresh))
    }

    /// Returns whether to renew the freshness now, for reads with this bound.
    pub(super) fn begin_renewal(&mut self, now: Time, bound: Duration) -> bool {
        let is_due = self.fresh.max(self.renewed).is_some_and(|last| now.since(last) > bound / 2);
        if is_due {
            self.renewed = Some(now);
        }
        is_due
    }

    fn next(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// Returns the id with which to request a read index, if there is room for one more waiter.
    pub(super) fn admit(&mut self, waiting: &Waiting, settings: &Settings) -> Result<u64, RequestError> {
        if self.len() >= settings.waiting {
            return Err(RequestError::Busy {
                what: "too many responses are waiting",
                delay_millis: SHORT_MILLIS,
            });
        }
        let size = waiting.size();
        let held = self.response_bytes;
        if held > 0 && held.saturating_add(size) > settings.response_bytes.saturating_mul(HELD_RESPONSES) {
            return Err(RequestError::Busy {
                what: "too many values of failed conditions are waiting to be returned",
                delay_millis: SHORT_MILLIS,
            });
        }
        Ok(self.next())
    }

    /// Adds a waiter whose read index was requested.
    pub(super) fn await_index(&mut self, id: u64, now: Time, waiting: Waiting) {
        self.response_bytes += waiting.size();
        self.asked.insert(id, (now, waiting));
    }

    /// Removes a waiter for a read index. Returns it with the time of its request.
    pub(super) fn take(&mut self, id: u64) -> Option<(Time, Waiting)> {
        let (asked, waiting) = self.asked.remove(&id)?;
        self.response_bytes -= waiting.size();
        Some((asked, waiting))
    }

    /// [Takes](ReadQueue::take) a waiter whose read index is confirmed and applied.
    pub(super) fn take_confirmed(&mut self, id: u64, now: Time) -> Option<(Time, Waiting)> {
        let (asked, waiting) = self.take(id)?;
        let since = if planted(Mutant::StaleFromAnswer) { now } else { asked };
        self.fresh = self.fresh.max(Some(since));
        Some((asked, waiting))
    }

    /// Sends a response once the entries that it depends on are applied.
    pub(super) fn hold(&mut self, response: HeldResponse, applied: LogIndex, out: &mut Outbox) {
        let id = self.next();
        self.hold_as(id, response, applied, out);
    }

    /// The same for a response that has waited under this id, and keeps its turn.
    pub(super) fn hold_as(&mut self, id: u64, response: HeldResponse, applied: LogIndex, out: &mut Outbox) {
        self.response_bytes += response.size();
        self.responses.insert((response.on, id), response);
        self.release_responses(applied, out);
    }

    /// Sends the responses that depend on no entry after `applied`.
    pub(super) fn release_responses(&mut self, applied: LogIndex, out: &mut Outbox) {
        while let Some(entry) = self.responses.first_entry().filter(|entry| entry.key().0 <= applied) {
            let response = entry.remove();
            self.response_bytes -= response.size();
            out.clients.responses.push((response.token, response.response));
        }
    }

    /// Keeps a confirmed read of the leader until the entry at `on` is applied.
    pub(super) fn await_entry(&mut self, id: u64, on: LogIndex, token: Token, read: Read) {
        self.leader_reads.insert((on, id), (token, read));
    }

    /// Keeps a read until its timestamp is applied.
    pub(super) fn await_timestamp(&mut self, at: Timestamp, token: Token, query: Query) {
        let id = self.next();
        self.timed.insert((at, id), (token, query));
    }

    /// Removes the next read whose entry or timestamp is applied.
    pub(super) fn pop_applied(&mut self, applied: Applied) -> Option<(Token, Read)> {
        if let Some(entry) =
            self.leader_reads.first_entry().filter(|entry| entry.key().0 <= applied.position.index)
        {
            return Some(entry.remove());
        }
        let entry = self.timed.first_entry().filter(|entry| entry.key().0 <= applied.timestamp)?;
        let ((at, _), (token, query)) = entry.remove_entry();
        Some((token, Read { query, consistency: Consistency::Snapshot(at) }))
    }

    /// Keeps a read for the next output.
    pub(super) fn push_late(&mut self, token: Token, query: Query, consistency: Consistency) {
        self.late.push_back((token, query, consistency));
    }

    pub(super) fn pop_late(&mut self) -> Option<(Token, Query, Consistency)> {
        self.late.pop_front()
    }

    /// Refuses the waiting responses and timed reads at the end of a leadership, because the effects in flight that
    /// they show may be lost.
    pub(super) fn step_down(&mut self, leader: Option<NodeId>, out: &mut Outbox) {
        self.response_bytes = 0;
        let mut asked = Vec::new();
        let mut leader_reads: Vec<_> = std::mem::take(&mut self.leader_reads).into_values().collect();
        for (id, (since, waiting)) in std::mem::take(&mut self.asked) {
            match waiting {
                Waiting::Response(response) => asked.push(response.token),
                Waiting::LeaderRead { token, read, .. } => leader_reads.push((token, read)),
                Waiting::TimestampRequest(..) | Waiting::Renewal => {}
                Waiting::Read { .. } | Waiting::CatchUp(_) | Waiting::Begin(_) => {
                    self.asked.insert(id, (since, waiting));
                }
            }
        }
        out.router.returned.extend(
            leader_reads.into_iter().map(|(token, read)| Call::read(token, read.query, read.consistency)),
        );
        let responses = std::mem::take(&mut self.responses).into_values().map(|response| response.token);
        let timed = std::mem::take(&mut self.timed).into_values().map(|(token, _)| token);
        for token in asked.into_iter().chain(responses).chain(timed) {
            out.refuse(token, not_leader(leader));
        }
    }

    /// Routes the reads again that still wait when this replica is dropped. It no longer leads by then.
    pub(super) fn retire(&mut self, out: &mut Outbox) {
        let Self { asked, late, .. } = std::mem::take(self);
        let asked = asked.into_values().filter_map(|(_, waiting)| match waiting {
            Waiting::Read { token, query, consistency } => Some((token, query, consistency)),
            _ => None,
        });
        out.router.returned.extend(
            asked.chain(late).map(|(token, query, consistency)| Call::read(token, query, consistency)),
        );
    }
}

fn not_leader(leader: Option<NodeId>) -> RequestError {
    match leader {
        Some(_) => RequestError::NotLeader { leader },
        None => RequestError::NoLeader,
    }
}
