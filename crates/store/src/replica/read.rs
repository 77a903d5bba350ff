//! Reads, and replies that have to wait like reads: until the leadership is confirmed, and until the state that they
//! show can no longer be lost.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft::{LogIndex, NodeId, ReadError, Target, Time};

use super::error::{SHORT_MILLIS, StoreFault, not_read, refusal};
use super::host::{Gathered, Host};
use super::{Replica, RequestError};
use crate::canary::{Canary, planted};
use crate::engine::Engine;
use crate::note::Question;
use crate::range::Tick;
use crate::range::read::{Admission, Reader, admit};
use crate::request::{self, Call, Consistency, Limits, Query, Read, Reply, Request, Scan, Token};
use crate::timestamp::Timestamp;

/// The limit for the keys and values in waiting replies, as a multiple of [`Settings::answer_bytes`](super::Settings).
const HELD_REPLIES: usize = 8;

/// Examining a key delays other requests about as much as returning this many bytes.
const LOOKED_AT_BYTES: usize = 64;

/// A reply of the leader that needs no log entry of its own.
#[derive(Debug)]
pub(super) struct HeldReply {
    pub(super) token: Token,
    pub(super) reply: request::Result<Reply>,
    /// The last entry that the reply depends on. It may still be in flight.
    pub(super) on: LogIndex,
}

impl HeldReply {
    fn size(&self) -> usize {
        self.reply.as_ref().map_or(0, Reply::size)
    }
}

/// A read or reply that waits for a confirmed read index.
#[derive(Debug)]
pub(super) enum Waiting {
    Read {
        token: Token,
        query: Query,
        consistency: Consistency,
    },
    Reply(HeldReply),
    /// A read by the leader of a child, which must show the entries up to `on`.
    InOffice {
        token: Token,
        read: Read,
        on: LogIndex,
    },
    CatchUp(Token),
    Begin(Token),
    Question(Target, Question),
}

/// All waiting reads and replies.
#[derive(Debug, Default)]
pub(super) struct Reads {
    /// The last token given to the core. It also distinguishes entries with equal keys.
    last: u64,
    /// Waiting for a confirmed read index, with the time at which it was requested.
    asked: BTreeMap<u64, (Time, Waiting)>,
    /// Confirmed, and waiting for an index to be applied.
    replies: BTreeMap<(LogIndex, u64), HeldReply>,
    /// The size of the keys and values in all waiting replies.
    reply_bytes: usize,
    /// Reads by the leader of a child that are confirmed, and wait for an index to be applied.
    in_office: BTreeMap<(LogIndex, u64), (Token, Read)>,
    /// Waiting for a timestamp to be applied.
    timed: BTreeMap<(Timestamp, u64), (Token, Query)>,
    /// Confirmed and applied, but waiting for the next output because the current one is full.
    late: VecDeque<(Token, Query, Consistency)>,
    /// Everything that was committed on any node at this time is applied here.
    fresh: Option<Time>,
}

impl Reads {
    pub(super) fn len(&self) -> usize {
        self.asked.len() + self.replies.len() + self.in_office.len() + self.timed.len() + self.late.len()
    }

    /// Returns whether reads are waiting for the next output.
    pub(super) fn are_late(&self) -> bool {
        !self.late.is_empty()
    }

    /// Returns an upper bound for the staleness of reads on this replica.
    pub(super) fn staleness(&self, now: Time) -> Option<Duration> {
        self.fresh.map(|fresh| now.since(fresh))
    }

    fn next(&mut self) -> u64 {
        self.last += 1;
        self.last
    }
}

impl Replica {
    pub(super) fn read<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        Read { query, consistency }: Read,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        if let Err(error) = self.check_read(host, &query) {
            out.refuse(token, error);
            return Ok(());
        }
        if self.is_for_leader(host, &query, consistency) {
            return self.read_as_leader(host, token, Read { query, consistency }, out);
        }
        let applied = self.state.applied().timestamp;
        let at_once = match consistency {
            Consistency::Linearizable | Consistency::Latest => false,
            Consistency::Snapshot(at) if at > applied && self.leads() => {
                return self.read_after_tick(host, token, query, at, out);
            }
            Consistency::Snapshot(at) if at > applied && planted(Canary::FollowerTellsFuture) => {
                out.refuse(token, RequestError::InTheFuture { timestamp: at, latest: applied });
                return Ok(());
            }
            Consistency::Snapshot(at) => at <= applied || planted(Canary::FollowerReadsAhead),
            Consistency::Stale(bound) => {
                self.reads.staleness(host.now.time).is_some_and(|staleness| staleness <= bound)
            }
        };
        if at_once {
            return self.serve_read(host, token, query, consistency, out);
        }
        if let Err(error) = self.confirm(host, Waiting::Read { token, query, consistency }) {
            out.refuse(token, error);
        }
        Ok(())
    }

    fn check_read<L, E>(&self, host: &Host<'_, L, E>, query: &Query) -> Result<(), RequestError> {
        if self.lost_disk {
            return Err(RequestError::NotLeader { leader: None });
        }
        if self.installing && !planted(Canary::ReadDuringInstall) {
            let what = "this node is installing a snapshot";
            return Err(RequestError::Busy { what, delay_millis: 1_000 });
        }
        if self.reads.len() >= host.settings.waiting {
            return Err(RequestError::Busy {
                what: "too many reads are waiting",
                delay_millis: SHORT_MILLIS,
            });
        }
        let limit = host.settings.limits.key_bytes;
        match query {
            Query::Get { key } if key.is_empty() => {
                Err(RequestError::Invalid { what: "a key is empty: keys have at least one byte".into() })
            }
            Query::Get { key } if key.len() > limit => {
                Err(RequestError::TooLarge { what: "a key", size: key.len(), limit })
            }
            _ => Ok(()),
        }
    }

    /// Requests a confirmed read index.
    pub(super) fn confirm<L, E>(
        &mut self,
        host: &Host<'_, L, E>,
        waiting: Waiting,
    ) -> Result<(), RequestError> {
        if self.reads.len() >= host.settings.waiting {
            return Err(RequestError::Busy {
                what: "too many replies are waiting",
                delay_millis: SHORT_MILLIS,
            });
        }
        let size = if let Waiting::Reply(reply) = &waiting { reply.size() } else { 0 };
        let held = self.reads.reply_bytes;
        if held > 0 && held.saturating_add(size) > host.settings.answer_bytes.saturating_mul(HELD_REPLIES) {
            return Err(RequestError::Busy {
                what: "too many values of failed conditions are waiting to be returned",
                delay_millis: SHORT_MILLIS,
            });
        }
        let id = self.reads.next();
        self.wake(host);
        self.raft.read_index(host.now.time, id).map_err(|error| not_read(error, self.leader))?;
        self.reads.reply_bytes += size;
        self.reads.asked.insert(id, (host.now.time, waiting));
        Ok(())
    }

    /// Serves a read on the leader at a timestamp that is not applied yet, once an entry at or above it is applied.
    fn read_after_tick<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        query: Query,
        at: Timestamp,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let tick = self.evaluate(host, |evaluator, clock| {
            // A follower with a faster disk may already have returned what is still in flight here.
            Ok(match admit(at, evaluator.overlay.timestamp(), clock.0)? {
                Admission::Now => None,
                Admission::AfterTick if planted(Canary::ReadAhead) => None,
                Admission::AfterTick => match evaluator.tick(at, clock)? {
                    Tick::Propose(proposal) => Some(proposal),
                    Tick::InFlight(_) => None,
                },
            })
        })?;
        match tick.and_then(|proposal| self.propose(host, proposal, None)) {
            Ok(()) if planted(Canary::ReadAhead) => {
                self.serve_read(host, token, query, Consistency::Snapshot(at), out)?;
            }
            Ok(()) => {
                let id = self.reads.next();
                self.reads.timed.insert((at, id), (token, query));
            }
            Err(refused) => self.refuse(host, token, refused, out),
        }
        Ok(())
    }

    /// Continues a read or reply whose read index is confirmed and applied.
    pub(super) fn read_ready<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        id: u64,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let Some((asked, waiting)) = self.reads.asked.remove(&id) else { return Ok(()) };
        let since = if planted(Canary::StaleFromAnswer) { host.now.time } else { asked };
        self.reads.fresh = self.reads.fresh.max(Some(since));
        let (token, query, consistency) = match waiting {
            Waiting::Reply(reply) => {
                self.reads.replies.insert((reply.on, id), reply);
                self.release_replies(out);
                return Ok(());
            }
            Waiting::InOffice { token, read, on } if on <= self.state.applied().position.index => {
                return self.serve_read(host, token, read.query, read.consistency, out);
            }
            Waiting::InOffice { token, read, on } => {
                self.reads.in_office.insert((on, id), (token, read));
                return Ok(());
            }
            Waiting::CatchUp(token) => {
                out.reply(token, Reply::Done);
                return Ok(());
            }
            Waiting::Begin(token) => {
                // After the first split, only the clock knows the present.
                if self.state.is_system() {
                    out.returned.push(Call::new(token, Request::Begin));
                } else {
                    out.reply(token, Reply::Begun(self.state.applied().timestamp));
                }
                return Ok(());
            }
            Waiting::Question(from, question) => {
                self.question_confirmed(from, question);
                return Ok(());
            }
            Waiting::Read { token, query, consistency } => (token, query, consistency),
        };
        let refused = match consistency {
            Consistency::Linearizable | Consistency::Latest => None,
            Consistency::Snapshot(at) if at > self.state.applied().timestamp => {
                // Only a leader can tell whether the timestamp is too far ahead.
                Some(RequestError::NotLeader { leader: self.leader })
            }
            Consistency::Snapshot(_) => None,
            Consistency::Stale(bound) => {
                (host.now.time.since(asked) > bound).then_some(RequestError::TooStale)
            }
        };
        match refused {
            Some(error) => {
                out.refuse(token, error);
                Ok(())
            }
            None => self.serve_read(host, token, query, consistency, out),
        }
    }

    /// Handles a read that the core gave up.
    pub(super) fn read_failed(&mut self, id: u64, error: ReadError, out: &mut Gathered) {
        let Some((_, waiting)) = self.reads.asked.remove(&id) else { return };
        match waiting {
            Waiting::Reply(reply) => {
                self.reads.reply_bytes -= reply.size();
                out.refuse(reply.token, RequestError::NotLeader { leader: self.leader });
            }
            Waiting::Read { token, consistency: Consistency::Stale(_), .. } => {
                out.refuse(token, RequestError::TooStale)
            }
            Waiting::Read { token, .. }
            | Waiting::InOffice { token, .. }
            | Waiting::CatchUp(token)
            | Waiting::Begin(token) => out.refuse(token, not_read(error, self.leader)),
            Waiting::Question(..) => {}
        }
    }

    /// Releases the replies and reads that waited for the entries that are now applied.
    pub(super) fn reads_applied<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        self.release_replies(out);
        let index = self.state.applied().position.index;
        while let Some(entry) = self.reads.in_office.first_entry().filter(|entry| entry.key().0 <= index) {
            let (token, read) = entry.remove();
            self.serve_read(host, token, read.query, read.consistency, out)?;
        }
        let applied = self.state.applied().timestamp;
        while let Some(entry) = self.reads.timed.first_entry().filter(|entry| entry.key().0 <= applied) {
            let ((at, _), (token, query)) = entry.remove_entry();
            self.serve_read(host, token, query, Consistency::Snapshot(at), out)?;
        }
        Ok(())
    }

    fn release_replies(&mut self, out: &mut Gathered) {
        let applied = self.state.applied().position.index;
        while let Some(entry) = self.reads.replies.first_entry().filter(|entry| entry.key().0 <= applied) {
            let reply = entry.remove();
            self.reads.reply_bytes -= reply.size();
            out.replies.push((reply.token, reply.reply));
        }
    }

    /// Replies when the entries that the reply depends on are applied, without confirming the leadership.
    pub(super) fn reply_when_applied(&mut self, reply: HeldReply, out: &mut Gathered) {
        let id = self.reads.next();
        self.reads.reply_bytes += reply.size();
        self.reads.replies.insert((reply.on, id), reply);
        self.release_replies(out);
    }

    /// Refuses the waiting replies and timed reads at the end of a leadership, because the effects in flight that they
    /// show may be lost.
    pub(super) fn abandon_reads(&mut self, out: &mut Gathered) {
        let leader = self.leader;
        self.reads.reply_bytes = 0;
        let mut asked = Vec::new();
        let mut in_office: Vec<_> = std::mem::take(&mut self.reads.in_office).into_values().collect();
        for (id, (since, waiting)) in std::mem::take(&mut self.reads.asked) {
            match waiting {
                Waiting::Reply(reply) => asked.push(reply.token),
                Waiting::InOffice { token, read, .. } => in_office.push((token, read)),
                Waiting::Question(..) => {}
                Waiting::Read { .. } | Waiting::CatchUp(_) | Waiting::Begin(_) => {
                    self.reads.asked.insert(id, (since, waiting));
                }
            }
        }
        out.returned.extend(
            in_office.into_iter().map(|(token, read)| Call::read(token, read.query, read.consistency)),
        );
        let replies = std::mem::take(&mut self.reads.replies).into_values().map(|reply| reply.token);
        let timed = std::mem::take(&mut self.reads.timed).into_values().map(|(token, _)| token);
        for token in asked.into_iter().chain(replies).chain(timed) {
            out.refuse(token, not_leader(leader));
        }
    }

    /// Routes the reads again that still wait when this replica is dropped. It no longer leads by then.
    pub(super) fn return_reads(&mut self, out: &mut Gathered) {
        let Reads { asked, late, .. } = std::mem::take(&mut self.reads);
        let asked = asked.into_values().filter_map(|(_, waiting)| match waiting {
            Waiting::Read { token, query, consistency } => Some((token, query, consistency)),
            _ => None,
        });
        out.returned.extend(
            asked.chain(late).map(|(token, query, consistency)| Call::read(token, query, consistency)),
        );
    }

    /// Serves a read, or keeps it for the next output if this one is full.
    pub(super) fn serve_read<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        query: Query,
        consistency: Consistency,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        if self.reads.are_late() || !out.reply_bytes.has_room(host.settings) {
            self.reads.late.push_back((token, query, consistency));
            return Ok(());
        }
        self.answer_read(host, token, &query, consistency, out)
    }

    /// Serves the reads that did not fit into the last output, as far as they fit into this one.
    pub(super) fn serve_late_reads<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        while out.reply_bytes.has_room(host.settings) {
            let Some((token, query, consistency)) = self.reads.late.pop_front() else { break };
            // The confirmation is still valid, but the data may be gone by now, for example while a snapshot is
            // installed.
            match self.check_read(host, &query) {
                Ok(()) => self.answer_read(host, token, &query, consistency, out)?,
                Err(error) => out.refuse(token, error),
            }
        }
        Ok(())
    }

    fn answer_read<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        token: Token,
        query: &Query,
        consistency: Consistency,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        // The range may have been split or frozen while the read waited.
        let has_left = !self.state.descriptor().contains(query.place())
            || self.is_frozen()
            || matches!(consistency, Consistency::Stale(_)) && self.is_for_leader(host, query, consistency);
        if has_left && !planted(Canary::BoundsOnlyOnArrival) {
            out.returned.push(Call::read(token, query.clone(), consistency));
            return Ok(());
        }
        let timestamp = match consistency {
            Consistency::Snapshot(at) => at,
            Consistency::Linearizable | Consistency::Latest | Consistency::Stale(_) => {
                self.state.applied().timestamp
            }
        };
        let mut looked_at = 0;
        match self.read_at(host.engine, query, timestamp, &host.settings.limits, &mut looked_at) {
            Ok(reply) => match &self.locks_over(query, consistency, &reply)[..] {
                [] => out.reply(token, reply),
                locks => self.read_after(host, locks, token, Read { query: query.clone(), consistency }, out),
            },
            Err(error) => out.refuse(token, refusal(error)?),
        }
        out.reply_bytes.add(looked_at * LOOKED_AT_BYTES);
        Ok(())
    }

    fn read_at<E: Engine>(
        &self,
        engine: &E,
        query: &Query,
        timestamp: Timestamp,
        limits: &Limits,
        looked_at: &mut usize,
    ) -> Result<Reply, crate::range::RangeError> {
        let view = engine.view();
        let reader = Reader::new(&view, timestamp, || self.state.gc_threshold());
        match query {
            Query::Get { key } => reader.get(key).map(|found| Reply::Value { timestamp, found }),
            Query::Scan(scan) => {
                let bound =
                    self.state.descriptor().left_by(scan).filter(|_| !planted(Canary::PageBeyondRange));
                let within = match bound.cloned() {
                    Some(start) if scan.reverse => Scan { start, ..scan.clone() },
                    Some(end) => Scan { end, ..scan.clone() },
                    None => scan.clone(),
                };
                let mut page = reader.scan(&within, limits, looked_at)?;
                page.resume = page.resume.or_else(|| bound.cloned());
                Ok(Reply::Page { timestamp, page })
            }
        }
    }
}

fn not_leader(leader: Option<NodeId>) -> RequestError {
    match leader {
        Some(_) => RequestError::NotLeader { leader },
        None => RequestError::NoLeader,
    }
}
