//! Inputs of the store. After a fault, all of them are ignored.

use std::time::Duration;

use raft::{Append, Body, Entry, Header, Message, NodeId, Payload, RangeId, Time};
use storage::FIRST_RANGE;
use storage::engine::Engine;
use storage::log_store::LogReader;

use super::Store;
use super::admin::{AdminError, AdminRequest, AdminResponse};
use super::disk::BatchSeq;
use super::membership::Removal;
use super::network::NodeEnvelope;
use crate::command::control::ControlMessage;
use crate::command::effects;
use crate::command::request::Token;
use crate::mutant::{Mutant, planted};
use crate::range::{FIRST_USER_RANGE, RangeKind};
use crate::replica::{Now, Report};

/// The number of replicas that are prefetched into the CPU cache together.
const WARM: usize = 8;
/// The wall clock counts as set if, between two inputs, it moves more or less than the monotonic clock by the drift margin
/// of a lease. That is kept within these bounds: smaller differences arise just from reading the clocks.
const JUMP: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(100));

impl<L: LogReader, E: Engine> Store<L, E> {
    /// Takes an envelope from a peer.
    pub fn receive(&mut self, now: Now, received: NodeEnvelope) {
        self.advance(now);
        if received.check_version().is_err() {
            return;
        }
        let NodeEnvelope { envelope, mut control_messages, clock_millis, spare_bytes, supported } = received;
        let header = envelope.header;
        if self.fault.is_some() || !self.membership.is_addressed(&header) {
            self.counters.identity_drops += 1;
            return;
        }
        let (disk, at) = (header.from.disk, now.time);
        self.peers.heard(header.from.node, Report { disk, at, clock_millis, spare_bytes, supported });
        if !self.replicas.may_be_member(header.from) {
            control_messages.clear();
        }
        // It may allow this node to vote, whereas the other control messages build on the Raft messages.
        for alive in control_messages.extract_if(.., |control| matches!(control, ControlMessage::Alive(_))) {
            self.take_control_message(now, header.from, alive);
        }
        let mut messages = envelope.messages.into_iter();
        while messages.len() > 0 {
            messages.as_slice().iter().take(WARM).for_each(|message| self.warm(message.range));
            for message in messages.by_ref().take(WARM) {
                self.step(now, &header, message);
            }
        }
        for control in control_messages {
            self.take_control_message(now, header.from, control);
        }
        if self.membership.is_removed() {
            // The envelope may have come from a leader.
            self.judge_membership(now);
        }
    }

    fn warm(&self, range: RangeId) {
        if let Some(replica) = self.replicas.get(range) {
            replica.warm();
        }
    }

    fn step(&mut self, now: Now, header: &Header, mut message: Message) {
        // Damaged entries must not reach the log: once appended, they would be acknowledged.
        if !is_intact(&message) && !planted(Mutant::AppendsDamaged) {
            self.counters.damaged_messages += 1;
            return;
        }
        if !self.may_elect(&message) || self.is_too_much(&message) {
            return;
        }
        match RangeKind::initial(message.range) {
            RangeKind::Unsplit | RangeKind::System => {
                if self.replicas.first().is_none() {
                    return self.membership.admit(
                        header,
                        &message,
                        self.disk.next_batch(),
                        &mut self.outbox.log.items,
                    );
                }
            }
            RangeKind::User => {
                if !self.is_for_user_range(header, &message) || self.declines_merge(header, &mut message) {
                    return;
                }
                let created = self.create_if_addressed(now, &message);
                self.fail(created);
            }
        }
        self.with(now, message.range, |replica, context, out| replica.step(context, header, message, out));
    }

    /// Returns whether a message brings commands that the engine cannot take now. The leader will send them again. But a
    /// new leader serves no reads until it has committed the entries of earlier terms.
    fn is_too_much(&self, message: &Message) -> bool {
        let Body::Append(Append { entries, .. }) = &message.body else { return false };
        let is_new_command = |entry: &Entry| {
            (entry.term == message.term || planted(Mutant::CongestedRefusesOldTerms))
                && matches!(entry.payload, Payload::Command(_))
        };
        let is_refused = if message.range == FIRST_RANGE && self.replicas.is_split() {
            // All other ranges depend on the system range. Its commands are few and small, except for those of etcd.
            self.throttle.is_overrun()
                && entries.iter().any(effects::is_etcd)
                && !planted(Mutant::OverrunTakesEtcd)
        } else {
            self.throttle.is_stopped() && !entries.is_empty() && !planted(Mutant::CongestedTakesCommands)
        };
        is_refused && entries.iter().all(is_new_command)
    }

    /// Returns whether a user range may get a message. These checks concern the whole node, so the core cannot make them.
    fn is_for_user_range(&self, header: &Header, message: &Message) -> bool {
        let may_take = match message.body {
            Body::PreVote(_)
            | Body::Vote(_)
            | Body::PreVoteReply(_)
            | Body::VoteReply(_)
            | Body::TimeoutNow(_) => self.membership.is_accepted() || planted(Mutant::VotesBeforeAccepted),
            Body::Append(_) => self.disk.unpersisted_bytes() <= self.settings.raft.unpersisted_bytes,
            _ => true,
        };
        may_take
            && message.range >= FIRST_USER_RANGE
            && !self.membership.has_lost_disk()
            && self.replicas.may_be_member(header.from)
    }

    /// Handles a new connection from a peer.
    pub fn connected(&mut self, now: Now, header: &Header) {
        self.advance(now);
        if self.membership.is_addressed(header) {
            self.each(now, |replica, _| replica.connected(now, header));
        }
    }

    /// Reports that a node seems to be down, so that its ranges elect new leaders as soon as their promises allow. The
    /// report is ignored if an envelope of that node has arrived within `unless_heard_within`.
    pub fn suspect(&mut self, now: Now, node: NodeId, unless_heard_within: Duration) {
        self.advance(now);
        if self.fault.is_some() || self.peers.was_heard_within(now, node, unless_heard_within) {
            return;
        }
        self.each(now, |replica, _| replica.suspect(now, node));
        if self.peers.liveness.suspect(node) && !planted(Mutant::QuiescentWithoutLeader) {
            self.unquiesce_ranges(now, None);
        }
    }

    /// Takes an administrative request. The response carries the same `token`.
    pub fn admin(&mut self, now: Now, token: Token, request: AdminRequest) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        let answer = match request {
            AdminRequest::Bootstrap { cluster, voters } => self.bootstrap(token, cluster, voters),
            AdminRequest::Change { range: FIRST_RANGE, planned_on, changes } => {
                self.change_members(now, token, planned_on, changes, Removal::Drained).err().map(Err)
            }
            AdminRequest::ChangeWithGone { planned_on, changes } => {
                self.change_members(now, token, planned_on, changes, Removal::Gone).err().map(Err)
            }
            AdminRequest::ChangeAcceptingLoss { planned_on, changes } => {
                self.change_members(now, token, planned_on, changes, Removal::Forced).err().map(Err)
            }
            AdminRequest::Change { range, .. } => Some(Err(AdminError::Placed { range })),
            AdminRequest::Resign => {
                self.leaders.resign();
                self.yield_if_unfit(now);
                Some(Ok(AdminResponse::TransferStarted))
            }
            AdminRequest::Transfer { range, to } => Some(
                match self.with(now, range, |replica, context, _| replica.transfer_leadership(context, to)) {
                    Some(Ok(())) => Ok(AdminResponse::TransferStarted),
                    Some(Err(error)) => Err(error.into()),
                    None => Err(AdminError::NoReplica { range }),
                },
            ),
        };
        self.admin_responses.extend(answer.map(|answer| (token, answer)));
    }

    /// Advances the clock. Call this at [`Store::next_deadline`]; calling it more often does no harm.
    pub fn tick(&mut self, now: Now) {
        self.advance(now);
        if self.fault.is_some() {
            return;
        }
        self.peers.review_overdraft(now, self.settings.raft.election_timeout);
        self.do_round(now);
        self.sweep(now);
        self.route_delayed(now);
        for ranges in self.scheduler.take_due(now.time).chunks(WARM) {
            ranges.iter().for_each(|range| self.warm(*range));
            for range in ranges {
                let ticked = self.with(now, *range, |replica, context, out| replica.tick(context, out));
                self.fail(ticked.unwrap_or(Ok(())));
                if RangeKind::initial(*range).holds_cluster_state() {
                    self.judge_membership(now);
                }
            }
        }
    }

    /// Returns when [`Store::tick`] next has work to do.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        let scheduled = self.scheduler.next_deadline(self.replicas.is_split());
        // A request that was due at once would look like a stall.
        let request = self.oracle.request_due().map(|due| due.max(self.last.time));
        [scheduled, self.catch_up.due(), self.throttle.due(&self.settings), request]
            .into_iter()
            .flatten()
            .min()
    }

    /// Reports that the log batches up to `seq` are durable.
    pub fn log_persisted(&mut self, now: Now, seq: BatchSeq) {
        self.advance(now);
        for (range, write) in self.disk.log_persisted(now.time, seq) {
            self.with(now, range, |replica, _, _| replica.log_persisted(now, write));
        }
        self.replicas.log_persisted(seq, self.membership.node(), &mut self.outbox.snapshots);
        let admitted = self.join_persisted(now, seq);
        self.fail(admitted);
        // This includes the entries of other leaders, which no throttle on this node holds back.
        let backlog = self.disk.unpersisted_bytes() + self.replicas.waiting_bytes();
        self.throttle.log_synced(backlog, &self.settings);
        // The log may be idle until these arrive.
        self.route_delayed(now);
    }

    /// Reports that the flush requested by an output is complete.
    pub fn flushed(&mut self) {
        self.disk.flushed();
        self.replicas.flushed(self.disk.next_batch(), &mut self.outbox.log.items);
    }

    /// Updates the free space on the disk.
    pub fn set_free_bytes(&mut self, free_bytes: u64) {
        self.peers.set_free_bytes(free_bytes);
    }

    /// Updates how much of the disk is free or taken by this node's own files.
    pub fn set_capacity_bytes(&mut self, capacity_bytes: u64) {
        self.peers.set_capacity_bytes(capacity_bytes);
    }

    /// Updates how far the engine's compactions are behind. Above 0, writes are delayed, and from 100 on, refused.
    pub fn set_congestion_percent(&mut self, percent: u32) {
        self.throttle.set_congestion(percent);
    }

    /// Updates whether the engine is about to run out of memtables. While it is, new writes wait.
    pub fn set_flushes_behind(&mut self, are_behind: bool) {
        self.throttle.set_flushes_behind(are_behind);
    }

    /// Detects a stall of the process, and a wall clock that was set. The replicas must then distrust earlier readings
    /// of the clocks.
    pub(super) fn advance(&mut self, now: Now) {
        let elapsed = now.time.since(self.last.time);
        let wall = Duration::from_millis(now.wall_millis.abs_diff(self.last.wall_millis));
        let back = now.wall_millis < self.last.wall_millis;
        let apart = if back { wall + elapsed } else { wall.abs_diff(elapsed) };
        self.last = Now { time: self.last.time.max(now.time), ..now };
        let margin = || self.settings.raft.promise * self.settings.raft.drift_margin_percent / 100;
        if apart > JUMP.0 && apart > margin().min(JUMP.1) {
            self.counters.clock_jumps += 1;
            self.each(now, |replica, _| replica.clock_jumped(now));
        }
        let stall = self.settings.raft.election_timeout;
        if elapsed >= stall && self.next_deadline().is_some_and(|due| now.time.since(due) >= stall) {
            self.each(now, |replica, context| replica.stalled(context));
        }
    }
}

/// Returns whether the commands in a message are undamaged.
fn is_intact(message: &Message) -> bool {
    let Body::Append(append) = &message.body else { return true };
    append.entries.iter().all(effects::is_intact)
}
