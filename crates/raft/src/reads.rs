//! Linearizable reads: by lease, by a round of heartbeats, and on followers (§6.4).

use std::collections::VecDeque;

use crate::durability::Gate;
use crate::error::ReadError;
use crate::message::{Body, ReadReply, ReadRequest};
use crate::mutant::Mutant;
use crate::output::ReadReady;
use crate::raft::Raft;
use crate::role::{ReplyTo, Role};
use crate::types::{LogIndex, NodeId, ReadId, Round, Time};

/// How the leader makes sure that it still leads, before it confirms a read. The later variant is the stricter one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Confirmation {
    /// By its lease if it has one, and otherwise by a round of heartbeats.
    #[default]
    Lease,
    /// Always by a round of heartbeats, which does not depend on clocks.
    Round,
}

/// Where a read comes from.
#[derive(Clone, Copy, Debug)]
enum Origin {
    /// A local caller, with its token.
    Local(u64),
    /// A follower, with the id of its request.
    Remote(ReplyTo, ReadId),
}

/// The reads that wait on a leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderReads {
    /// Reads that wait until an entry of the leader's own term is committed. Only then is the commit index
    /// known to be current.
    parked: Vec<Origin>,
    /// Reads that wait for the next round, with the commit index of their arrival.
    queued: Vec<(LogIndex, Origin)>,
    /// Reads that wait until a majority has acked a round that began after they arrived.
    asked: VecDeque<(Round, LogIndex, Origin)>,
}

impl LeaderReads {
    fn len(&self) -> usize {
        self.parked.len() + self.queued.len() + self.asked.len()
    }

    pub(crate) fn into_tokens(self) -> Vec<u64> {
        let waiting = self.queued.into_iter().map(|(_, origin)| origin);
        let asked = self.asked.into_iter().map(|(_, _, origin)| origin);
        let local = |origin| match origin {
            Origin::Local(token) => Some(token),
            Origin::Remote(..) => None,
        };
        self.parked.into_iter().chain(waiting).chain(asked).filter_map(local).collect()
    }
}

/// The reads that wait on a follower, which sends them to the leader in batches.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForwardedReads {
    queued: Vec<u64>,
    /// The strictest confirmation that one of the queued reads needs.
    confirmation: Confirmation,
    asked: VecDeque<(ReadId, Time, Vec<u64>)>,
}

impl ForwardedReads {
    fn len(&self) -> usize {
        self.queued.len() + self.asked.iter().map(|(_, _, tokens)| tokens.len()).sum::<usize>()
    }

    /// Returns when the oldest unanswered batch was sent.
    fn oldest(&self) -> Option<Time> {
        self.asked.front().map(|(_, at, _)| *at)
    }

    pub(crate) fn into_tokens(self) -> Vec<u64> {
        self.queued.into_iter().chain(self.asked.into_iter().flat_map(|(_, _, tokens)| tokens)).collect()
    }
}

impl Raft {
    /// Requests a linearizable read, on any replica. `token` comes back in [`crate::Output::reads`] once the
    /// local state machine may serve the read, or in [`crate::Output::failed_reads`].
    ///
    /// # Errors
    /// Returns an error if the read was refused, in which case `token` does not come back.
    pub fn read_index(&mut self, now: Time, token: u64) -> Result<(), ReadError> {
        self.read_index_by(now, token, Confirmation::Lease)
    }

    /// Like [`Raft::read_index`], with a choice of how the read is confirmed.
    ///
    /// # Errors
    /// The same as for [`Raft::read_index`].
    pub fn read_index_by(
        &mut self,
        now: Time,
        token: u64,
        confirmation: Confirmation,
    ) -> Result<(), ReadError> {
        self.advance(now);
        self.check_read_budget()?;
        match &mut self.role {
            Role::Leader(_) => {
                self.read_as_leader(Origin::Local(token), confirmation);
                Ok(())
            }
            Role::Follower(follower) if follower.leader.is_some() => {
                follower.reads.queued.push(token);
                follower.reads.confirmation = follower.reads.confirmation.max(confirmation);
                Ok(())
            }
            Role::LostDisk => Err(ReadError::LostDisk),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => Err(ReadError::NoLeader),
        }
    }

    fn check_read_budget(&self) -> Result<(), ReadError> {
        let of_role = match &self.role {
            Role::Leader(leader) => leader.reads.len(),
            Role::Follower(follower) => follower.reads.len(),
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => 0,
        };
        let limit = self.settings.pending_reads;
        if of_role + self.confirmed_reads.len() >= limit { Err(ReadError::Busy { limit }) } else { Ok(()) }
    }

    fn read_as_leader(&mut self, origin: Origin, confirmation: Confirmation) {
        let before_noop = self.planted(Mutant::ReadBeforeNoop) || self.planted(Mutant::LeaseBeforeNoop);
        // Check the lease now, after the request has arrived (§6.4.1).
        if let Some(index) = self.lease_read_index().filter(|_| confirmation == Confirmation::Lease) {
            self.counters.lease_reads += 1;
            self.confirm(origin, index, true);
            return;
        }
        let (commit, stale) = (self.commit, self.planted(Mutant::StaleReadIndex));
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.timeout_now_sent {
            self.counters.reads_after_transfer += 1;
        }
        if commit < leader.term_start && !before_noop {
            leader.reads.parked.push(origin);
        } else if stale {
            leader.reads.asked.push_back((leader.rounds.latest(), commit, origin));
            self.confirm_reads();
        } else {
            leader.reads.queued.push((commit, origin));
        }
    }

    /// Queues the parked reads if the no-op is committed, because the commit index is current from then on.
    pub(crate) fn unpark_reads(&mut self) {
        let commit = self.commit;
        if let Role::Leader(leader) = &mut self.role
            && commit >= leader.term_start
        {
            let parked = std::mem::take(&mut leader.reads.parked);
            leader.reads.queued.extend(parked.into_iter().map(|origin| (commit, origin)));
        }
    }

    /// Starts the round of heartbeats, or sends the request, that the reads since the last output wait for.
    pub(crate) fn send_reads(&mut self) {
        match &mut self.role {
            Role::Leader(leader) => {
                // New reads gather while a round is in flight, so that load makes larger batches and not more
                // rounds.
                if leader.reads.queued.is_empty() || !leader.reads.asked.is_empty() {
                    return;
                }
                self.begin_round();
                if let Role::Leader(leader) = &mut self.role {
                    let round = leader.rounds.latest();
                    let queued = std::mem::take(&mut leader.reads.queued);
                    leader
                        .reads
                        .asked
                        .extend(queued.into_iter().map(|(index, origin)| (round, index, origin)));
                }
                self.confirm_reads();
            }
            Role::Follower(follower) => {
                let Some(leader) = follower.leader.filter(|_| !follower.reads.queued.is_empty()) else {
                    return;
                };
                // Ids keep rising across the terms of this boot, so that a late reply cannot answer another
                // request.
                self.last_read = ReadId(self.last_read.0 + 1);
                let request =
                    ReadRequest::new(self.last_read, std::mem::take(&mut follower.reads.confirmation));
                let tokens = std::mem::take(&mut follower.reads.queued);
                follower.reads.asked.push_back((request.id, self.now, tokens));
                self.send(leader.target, leader.replica, self.term(), Body::ReadRequest(request));
            }
            Role::PreCandidate(_) | Role::Candidate(_) | Role::LostDisk => {}
        }
    }

    /// Confirms every read whose round was acked by a majority: this replica was still the leader when the
    /// read arrived.
    pub(crate) fn confirm_reads(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.reads.asked.is_empty() {
            return;
        }
        let acked = leader.confirmed_round();
        let done = leader.reads.asked.partition_point(|(round, _, _)| *round <= acked);
        let confirmed: Vec<_> = leader.reads.asked.drain(..done).collect();
        for (_, index, origin) in confirmed {
            self.counters.index_reads += 1;
            self.confirm(origin, index, false);
        }
    }

    fn confirm(&mut self, origin: Origin, index: LogIndex, by_lease: bool) {
        match origin {
            Origin::Local(token) => {
                let read = ReadReady { token, index, by_lease };
                self.confirmed_reads.push((self.now, read));
            }
            Origin::Remote(to, id) => {
                if let Role::Leader(leader) = &mut self.role
                    && leader.awaited < index
                {
                    (leader.awaited, leader.replicate_due) = (index, true);
                }
                self.reply(&to, Gate::HardState, |to_boot| {
                    Body::ReadReply(ReadReply { to_boot, id, index: Some(index) })
                });
            }
        }
    }

    /// Hands out the confirmed reads whose index is applied, but none while the state machine is being
    /// replaced.
    pub(crate) fn release_reads(&mut self) {
        if self.confirmed_reads.is_empty() || self.inbound.is_installing() {
            return;
        }
        let applied = self.applied;
        let ready = self.confirmed_reads.extract_if(.., |(_, read)| read.index <= applied);
        self.out.add().reads.extend(ready.map(|(_, read)| read));
    }

    pub(crate) fn abort_reads(&mut self, tokens: Vec<u64>) {
        self.give_up(tokens, ReadError::Aborted);
    }

    fn give_up(&mut self, tokens: Vec<u64>, why: ReadError) {
        if !tokens.is_empty() {
            self.out.add().failed_reads.extend(tokens.into_iter().map(|token| (token, why)));
        }
    }

    /// Returns whether this replica leads and `node` gets the entries that its reads have to reflect. A
    /// follower that is held back does not get them.
    fn confirms_for(&self, node: NodeId) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        !leader.progress.iter().any(|p| p.node == node && p.held_back && p.matched < self.commit)
    }

    pub(crate) fn on_read_request(&mut self, from: &ReplyTo, request: ReadRequest) {
        if self.confirms_for(from.target.node) && self.check_read_budget().is_ok() {
            self.read_as_leader(Origin::Remote(*from, request.id), request.confirmation());
        } else {
            self.reply(from, Gate::HardState, |to_boot| {
                Body::ReadReply(ReadReply { to_boot, id: request.id, index: None })
            });
        }
    }

    pub(crate) fn on_read_reply(&mut self, from: &ReplyTo, reply: ReadReply) {
        if self.settle_dispute(from, &reply) {
            return;
        }
        if reply.index.is_some_and(|index| self.is_contradicted_by_read(index)) {
            self.dispute(from);
            return;
        }
        let Role::Follower(follower) = &mut self.role else { return };
        let found = follower.reads.asked.iter().position(|(id, _, _)| *id == reply.id);
        let Some((_, _, tokens)) = found.and_then(|at| follower.reads.asked.remove(at)) else {
            self.counters.stale_replies += 1;
            return;
        };
        match reply.index {
            Some(index) => {
                let (now, by_lease) = (self.now, false);
                let confirmed = tokens.into_iter().map(|token| (now, ReadReady { token, index, by_lease }));
                self.confirmed_reads.extend(confirmed);
            }
            None => self.give_up(tokens, ReadError::NotHere),
        }
    }

    /// Returns when the next read expires on a replica that does not lead.
    pub(crate) fn reads_expire_at(&self) -> Option<Time> {
        let asked = if let Role::Follower(follower) = &self.role { follower.reads.oldest() } else { None };
        let confirmed = self.confirmed_reads.first().map(|(since, _)| *since);
        asked.into_iter().chain(confirmed).min().map(|oldest| oldest + self.settings.election_timeout)
    }

    /// Gives up reads that the leader has not answered within an election timeout, and confirmed reads whose
    /// index was not applied within another. A replica that does not lead may be sent no entries for a long
    /// time.
    pub(crate) fn expire_reads(&mut self) {
        let (now, timeout) = (self.now, self.settings.election_timeout);
        let late = self.confirmed_reads.partition_point(|(since, _)| now.since(*since) >= timeout);
        self.give_up_confirmed(late);
        let Role::Follower(follower) = &mut self.role else { return };
        let mut expired = Vec::new();
        while follower.reads.oldest().is_some_and(|at| now.since(at) >= timeout) {
            expired.extend(follower.reads.asked.pop_front().into_iter().flat_map(|(_, _, tokens)| tokens));
        }
        self.abort_reads(expired);
    }

    /// Gives up the oldest `count` confirmed reads.
    pub(crate) fn give_up_confirmed(&mut self, count: usize) {
        let tokens = self.confirmed_reads.drain(..count).map(|(_, read)| read.token).collect();
        self.give_up(tokens, ReadError::NotHere);
    }
}
