//! Inputs of the store. After a fault, all of them are ignored.

use std::time::Duration;

use raft::{Body, Header, Message, RangeId, Time};

use super::Store;
use super::admin::{AdminError, AdminReply, AdminRequest, FIRST_RANGE};
use super::envelope::NodeEnvelope;
use super::log_writes::BatchSeq;
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::log_store::{self, LogReader};
use crate::replica::{Now, Replica, Report};
use crate::request::{Address, Request, RequestError, Requester, Token};

/// The number of replicas that are prefetched into the CPU cache together.
const WARM: usize = 8;
/// The wall clock counts as set if, between two inputs, it moves this much more or less than the monotonic clock.
const JUMP: Duration = Duration::from_millis(100);

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes an envelope from a peer.
    pub fn receive(&mut self, now: Now, received: NodeEnvelope) {
        self.advance(now);
        let NodeEnvelope { envelope, clock_millis, spare_bytes, supported } = received;
        let header = envelope.header;
        if self.fault.is_some() || !self.is_for_me(&header) {
            self.counters.identity_drops += 1;
            return;
        }
        let (disk, at) = (header.from.disk, now.time);
        self.peers.heard(header.from.node, Report { disk, at, clock_millis, spare_bytes, supported });
        let mut messages = envelope.messages.into_iter();
        while messages.len() > 0 {
            messages.as_slice().iter().take(WARM).for_each(|message| self.warm(message.range));
            for message in messages.by_ref().take(WARM) {
                self.step(now, &header, message);
            }
        }
        if self.belonging.is_removed() {
            // The envelope may have come from a leader.
            self.judge_membership(now);
        }
    }

    fn warm(&self, range: RangeId) {
        if let Some(replica) = self.replicas.get(&range) {
            replica.warm();
        }
    }

    fn step(&mut self, now: Now, header: &Header, message: Message) {
        // Damaged entries must not reach the log: once appended, they would be acknowledged.
        if !is_intact(&message) && !planted(Canary::AppendsDamaged) {
            self.counters.damaged_messages += 1;
        } else if self.replicas.contains_key(&message.range) {
            self.with(now, message.range, |replica, _, _| replica.step(now, header, message));
        } else {
            self.admit(header, &message);
        }
    }

    /// Returns whether a message is addressed to exactly this disk, as far as the disk knows its own identity.
    fn is_for_me(&self, header: &Header) -> bool {
        header.to.disk == self.identity.disk
            && self.identity.member.is_none_or(|member| member == (header.cluster, header.to.node))
    }

    /// Handles a new connection from a peer.
    pub fn connected(&mut self, now: Now, header: &Header) {
        self.advance(now);
        if self.is_for_me(header) {
            self.each(now, |replica| replica.connected(now, header));
        }
    }

    /// Takes a client request. The reply carries the same `token`.
    pub fn request(&mut self, now: Now, token: Token, address: Address, request: Request) {
        self.request_by(now, token, address, Requester::default(), request);
    }

    /// Like [`Store::request`], for a caller that may own sessions and holds.
    pub fn request_by(&mut self, now: Now, token: Token, address: Address, by: Requester, request: Request) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        if self.belonging.is_removed() {
            return self.gathered.refuse(token, RequestError::Removed);
        }
        let Address { range, epoch } = address;
        let taken = self.with(now, range, |replica, host, out| {
            let present = replica.state().descriptor().epoch;
            if epoch != present {
                out.refuse(token, RequestError::WrongEpoch { epoch: present });
                return Ok(());
            }
            replica.request(host, token, by, request, out)
        });
        match taken {
            Some(result) => self.fail(result),
            None => self.gathered.refuse(token, RequestError::NotLeader { leader: None }),
        }
    }

    /// Takes an administrative request. The reply carries the same `token`.
    pub fn admin(&mut self, now: Now, token: Token, request: AdminRequest) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        let answer = match request {
            AdminRequest::Bootstrap { cluster, voters } => self.bootstrap(token, cluster, voters),
            AdminRequest::Change { range, planned_on, changes } => {
                match self.with(now, range, |replica, _, _| replica.change(now, token, planned_on, changes)) {
                    Some(Ok(())) => None,
                    Some(Err(error)) => Some(Err(error.into())),
                    None => Some(Err(AdminError::NoReplica { range })),
                }
            }
            AdminRequest::Transfer { range, to } => {
                Some(match self.with(now, range, |replica, _, _| replica.transfer_leadership(now, to)) {
                    Some(Ok(())) => Ok(AdminReply::TransferStarted),
                    Some(Err(error)) => Err(error.into()),
                    None => Err(AdminError::NoReplica { range }),
                })
            }
        };
        self.admin_replies.extend(answer.map(|answer| (token, answer)));
    }

    /// Advances the clock. Call this at [`Store::next_deadline`]; calling it more often does no harm.
    pub fn tick(&mut self, now: Now) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        for ranges in self.deadlines.due(now.time).chunks(WARM) {
            ranges.iter().for_each(|range| self.warm(*range));
            for range in ranges {
                let ticked = self.with(now, *range, |replica, host, out| replica.tick(host, out));
                self.fail(ticked.unwrap_or(Ok(())));
                if *range == FIRST_RANGE {
                    self.judge_membership(now);
                }
            }
        }
    }

    /// Returns when [`Store::tick`] next has work to do.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        [self.deadlines.next(), self.catching_up.due()].into_iter().flatten().min()
    }

    /// Reports that the log batches up to `seq` are durable.
    pub fn log_persisted(&mut self, now: Now, seq: BatchSeq) {
        self.advance(now);
        for (range, write) in self.writes.completed(seq) {
            self.with(now, range, |replica, _, _| replica.log_persisted(now, write));
        }
        self.intents_persisted(seq);
        let admitted = self.join_persisted(now, seq);
        self.fail(admitted);
    }

    /// Reports that the flush requested by an output is complete.
    pub fn flushed(&mut self) {
        self.flushing.done();
    }

    /// Updates the free space on the disk.
    pub fn set_free_bytes(&mut self, free_bytes: u64) {
        self.peers.set_free_bytes(free_bytes);
    }

    /// Detects a wall clock that was set. The replicas must then distrust earlier readings of the clocks.
    pub(super) fn advance(&mut self, now: Now) {
        let elapsed = now.time.since(self.last.time);
        let wall = Duration::from_millis(now.wall_millis.abs_diff(self.last.wall_millis));
        let back = now.wall_millis < self.last.wall_millis;
        let apart = if back { wall + elapsed } else { wall.abs_diff(elapsed) };
        self.last = Now { time: self.last.time.max(now.time), ..now };
        if apart > JUMP {
            self.counters.clock_jumps += 1;
            self.each(now, |replica| replica.clock_jumped(now));
        }
    }

    fn each(&mut self, now: Now, call: impl Fn(&mut Replica)) {
        let ranges: Vec<RangeId> = self.replicas.keys().copied().collect();
        for range in ranges {
            self.with(now, range, |replica, _, _| call(replica));
        }
    }
}

/// Returns whether the commands in a message are undamaged.
fn is_intact(message: &Message) -> bool {
    let Body::Append(append) = &message.body else { return true };
    append.entries.iter().all(log_store::is_intact)
}
