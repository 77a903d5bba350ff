//! The requests of clients, from their arrival to their response.
//!
//! ```text
//!   parking      requests that wait until the range has settled
//!   prescans     large writes that read their keys in steps
//!   write        evaluates and proposes requests on the leader
//!   proposals    clients that wait until their entry is applied
//!   read         serves reads from MVCC versions; leader_read: those that only the leader of a user range can serve
//!   changes      serves reads of changes; polls: those that wait for one
//!   read_queue   reads and responses that wait for a read index or an entry
//! ```

mod changes;
mod leader_read;
mod parking;
mod polls;
mod prescans;
mod proposals;
mod read;
mod read_queue;
mod write;

use std::time::Duration;

use raft::{LogIndex, NodeId, Term, Time};

use self::parking::Parking;
pub(super) use self::polls::Polls;
use self::prescans::Prescans;
pub(super) use self::proposals::Awaits;
use self::proposals::Proposals;
use self::read_queue::{HELD_RESPONSES, ReadQueue};
pub(super) use self::read_queue::{HeldResponse, Waiting};
pub(super) use self::write::Refused;
use super::{Outbox, Settings};
use crate::command::request::{RequestError, Response, Token};
use crate::range::{AppliedChange, AppliedCommand};

/// Everything that waits in a replica, whether it leads or not. What waits only in a leader is in its
/// [`Leadership`](super::leadership::Leadership).
///
/// The methods that concern all waiters name every field, so that a new kind of waiter cannot be forgotten.
#[derive(Debug)]
pub(super) struct Pending {
    proposals: Proposals,
    reads: ReadQueue,
    parking: Parking,
    prescans: Prescans,
}

impl Pending {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            proposals: Proposals::new(settings.raft.election_timeout),
            reads: ReadQueue::default(),
            parking: Parking::default(),
            prescans: Prescans::default(),
        }
    }

    /// Returns when the next waiter needs a tick.
    pub(super) fn deadline(&self) -> Option<Time> {
        // The core times out the reads.
        let Self { proposals, reads: _, parking, prescans } = self;
        [proposals.deadline(), parking.deadline(), prescans.deadline()].into_iter().flatten().min()
    }

    /// Returns whether no waiter keeps the range from quiescing.
    pub(super) fn is_empty(&self) -> bool {
        // Parked requests are routed again at their deadline, also from a quiescent range.
        let Self { proposals, reads, parking: _, prescans } = self;
        proposals.len() == 0 && reads.len() == 0 && prescans.is_empty()
    }

    /// Ends what depends on a leadership that has ended. `not_ready` is why this replica evaluates no writes now.
    pub(super) fn step_down(
        &mut self,
        now: Time,
        leader: Option<NodeId>,
        not_ready: &RequestError,
        out: &mut Outbox,
    ) {
        // Parked requests wait for the next leader.
        let Self { proposals, reads, parking: _, prescans } = self;
        proposals.step_down(now);
        reads.step_down(leader, out);
        prescans.step_down(not_ready, out);
    }

    /// Answers or routes again all requests, because the replica is about to be dropped. It has stepped down by then.
    pub(super) fn retire(&mut self, out: &mut Outbox) {
        let Self { proposals, reads, parking, prescans } = self;
        debug_assert!(prescans.is_empty(), "only a leader has prescans");
        proposals.overtaken(out);
        reads.retire(out);
        parking.retire(out);
    }

    /// Gives up on the proposals of ended leaderships that have waited too long. `term` is that of the current one.
    pub(super) fn expire(&mut self, now: Time, term: Option<Term>, out: &mut Outbox) {
        self.proposals.expire(now, term, out);
    }

    /// Tells the waiters about the keys that have changed.
    pub(super) fn keys_changed(&mut self, changes: &[AppliedChange]) {
        self.prescans.applied(changes);
    }

    /// Responds to the clients whose entries, up to `index`, are applied.
    pub(super) fn commands_applied(
        &mut self,
        index: LogIndex,
        commands: &[AppliedCommand],
        leader: Option<NodeId>,
        out: &mut Outbox,
    ) {
        self.proposals.settle(index, commands, leader, out);
    }

    /// Notes that a snapshot has replaced the log.
    pub(super) fn snapshot_installed(&mut self, out: &mut Outbox) {
        self.proposals.overtaken(out);
    }

    /// Refuses a request that has waited for a timestamp.
    pub(super) fn refuse(&mut self, token: Token, error: RequestError, out: &mut Outbox) {
        self.prescans.take_finished(token);
        out.refuse(token, error);
    }

    /// Returns whether a response may wait for its entry.
    pub(super) fn has_room_for(&self, response: &Response, settings: &Settings) -> bool {
        let held = self.proposals.response_bytes();
        held == 0
            || held.saturating_add(response.size()) <= settings.response_bytes.saturating_mul(HELD_RESPONSES)
    }

    /// Returns the number of clients that wait for their entry.
    pub(super) fn waiting_writes(&self) -> usize {
        self.proposals.len()
    }

    /// Returns the number of waiting reads and responses.
    pub(super) fn waiting_reads(&self) -> usize {
        self.reads.len()
    }

    /// Returns whether reads are waiting for the next output.
    pub(super) fn has_late_reads(&self) -> bool {
        self.reads.are_late()
    }

    /// Returns an upper bound for the staleness of reads on this replica.
    pub(super) fn staleness(&self, now: Time) -> Option<Duration> {
        self.reads.staleness(now)
    }
}
