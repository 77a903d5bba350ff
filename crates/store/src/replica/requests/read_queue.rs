//! Reads, and replies that have to wait like reads: until the leadership is confirmed, and until the state that they
//! show can no longer be lost.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use keys::Timestamp;
use raft::{Confirmation, LogIndex, NodeId, Target, Time};

use crate::command::control::TimestampRequest;
use crate::command::request::{self, Call, Consistency, Query, Read, Reply, RequestError, Token};
use crate::mutant::{Mutant, planted};
use crate::range::Applied;
use crate::replica::{Outbox, SHORT_MILLIS, Settings};

/// The limit for the keys and values in waiting replies, as a multiple of [`Settings::answer_bytes`].
pub(super) const HELD_REPLIES: usize = 8;

/// A reply of the leader that needs no log entry of its own.
#[derive(Debug)]
pub(in crate::replica) struct HeldReply {
    pub(in crate::replica) token: Token,
    pub(in crate::replica) reply: request::Result<Reply>,
    /// The last entry that the reply depends on. It may still be in flight.
    pub(in crate::replica) on: LogIndex,
}

impl HeldReply {
    fn size(&self) -> usize {
        self.reply.as_ref().map_or(0, Reply::size)
    }
}

/// A read or reply that waits for a confirmed read index.
#[derive(Debug)]
pub(in crate::replica) enum Waiting {
    Read {
        token: Token,
        query: Query,
        consistency: Consistency,
    },
    Reply(HeldReply),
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
            Self::Reply(HeldReply { reply: Ok(Reply::Etcd(_)), .. })
                if !planted(Mutant::EtcdReplyByLease) =>
            {
                Confirmation::Round
            }
            _ => Confirmation::Lease,
        }
    }

    fn size(&self) -> usize {
        if let Self::Reply(reply) = self { reply.size() } else { 0 }
    }
}

/// All waiting reads and replies.
#[derive(Debug, Default)]
pub(super) struct ReadQueue {
    /// The last token given to the core. It also distinguishes entries with equal keys.
    last: u64,
    /// Waiting for a confirmed read index, with the time at which it was requested.
    asked: BTreeMap<u64, (Time, Waiting)>,
    /// Confirmed, and waiting for an index to be applied.
    replies: BTreeMap<(LogIndex, u64), HeldReply>,
    /// The size of the keys and values in all waiting replies.
    reply_bytes: usize,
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
        self.asked.len() + self.replies.len() + self.leader_reads.len() + self.timed.len() + self.late.len()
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
                what: "too many replies are waiting",
                delay_millis: SHORT_MILLIS,
            });
        }
        let size = waiting.size();
        let held = self.reply_bytes;
        if held > 0 && held.saturating_add(size) > settings.answer_bytes.saturating_mul(HELD_REPLIES) {
            return Err(RequestError::Busy {
                what: "too many values of failed conditions are waiting to be returned",
                delay_millis: SHORT_MILLIS,
            });
        }
        Ok(self.next())
    }

    /// Adds a waiter whose read index was requested.
    pub(super) fn await_index(&mut self, id: u64, now: Time, waiting: Waiting) {
        self.reply_bytes += waiting.size();
        self.asked.insert(id, (now, waiting));
    }

    /// Removes a waiter for a read index. Returns it with the time of its request.
    pub(super) fn take(&mut self, id: u64) -> Option<(Time, Waiting)> {
        let (asked, waiting) = self.asked.remove(&id)?;
        self.reply_bytes -= waiting.size();
        Some((asked, waiting))
    }

    /// [Takes](ReadQueue::take) a waiter whose read index is confirmed and applied.
    pub(super) fn take_confirmed(&mut self, id: u64, now: Time) -> Option<(Time, Waiting)> {
        let (asked, waiting) = self.take(id)?;
        let since = if planted(Mutant::StaleFromAnswer) { now } else { asked };
        self.fresh = self.fresh.max(Some(since));
        Some((asked, waiting))
    }

    /// Sends a reply once the entries that it depends on are applied.
    pub(super) fn hold(&mut self, reply: HeldReply, applied: LogIndex, out: &mut Outbox) {
        let id = self.next();
        self.hold_as(id, reply, applied, out);
    }

    /// The same for a reply that has waited under this id, and keeps its turn.
    pub(super) fn hold_as(&mut self, id: u64, reply: HeldReply, applied: LogIndex, out: &mut Outbox) {
        self.reply_bytes += reply.size();
        self.replies.insert((reply.on, id), reply);
        self.release_replies(applied, out);
    }

    /// Sends the replies that depend on no entry after `applied`.
    pub(super) fn release_replies(&mut self, applied: LogIndex, out: &mut Outbox) {
        while let Some(entry) = self.replies.first_entry().filter(|entry| entry.key().0 <= applied) {
            let reply = entry.remove();
            self.reply_bytes -= reply.size();
            out.replies.push((reply.token, reply.reply));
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

    /// Refuses the waiting replies and timed reads at the end of a leadership, because the effects in flight that they
    /// show may be lost.
    pub(super) fn step_down(&mut self, leader: Option<NodeId>, out: &mut Outbox) {
        self.reply_bytes = 0;
        let mut asked = Vec::new();
        let mut leader_reads: Vec<_> = std::mem::take(&mut self.leader_reads).into_values().collect();
        for (id, (since, waiting)) in std::mem::take(&mut self.asked) {
            match waiting {
                Waiting::Reply(reply) => asked.push(reply.token),
                Waiting::LeaderRead { token, read, .. } => leader_reads.push((token, read)),
                Waiting::TimestampRequest(..) | Waiting::Renewal => {}
                Waiting::Read { .. } | Waiting::CatchUp(_) | Waiting::Begin(_) => {
                    self.asked.insert(id, (since, waiting));
                }
            }
        }
        out.returned.extend(
            leader_reads.into_iter().map(|(token, read)| Call::read(token, read.query, read.consistency)),
        );
        let replies = std::mem::take(&mut self.replies).into_values().map(|reply| reply.token);
        let timed = std::mem::take(&mut self.timed).into_values().map(|(token, _)| token);
        for token in asked.into_iter().chain(replies).chain(timed) {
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
        out.returned.extend(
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
