//! Requests at the worst moments, which clients rarely hit. Their answers are checked against everything that had
//! happened anywhere when they arrived, not only against what clients had seen.

use std::collections::BTreeMap;

use bytes::Bytes;
use keys::{KeyPosition, Timestamp};
use raft::{LogIndex, RangeId, Term};
use storage::FIRST_RANGE;
use store::command::control::{ControlMessage, RequestId, TimestampRequest};
use store::command::request::{
    Condition, Consistency, Operation, Query, Read, Request, RequestError, Response, Test, Write,
    WriteOutcome,
};
use store::command::transaction::{Lock, Message, TxnStep};

use super::check::ensure;
use super::coverage::Mark;
use super::event::{Content, Event};
use super::history::{Done, Outcome, earlier, timestamp};
use super::model::crosses;
use super::workload::KEYS;
use super::world::World;
use crate::kit::Violation;

/// What an answer has to show.
#[derive(Debug)]
enum Expected {
    /// A timestamp that is at least this one.
    Fresh(Timestamp),
    /// Every write of a key up to this timestamp, from a leader of its range in this term or a later one.
    Latest(Bytes, Timestamp, RangeId, Term),
    /// It comes from a leader of the only range in this term or a later one.
    StillLeads(Term),
    /// The node has applied the first range up to this index.
    Applied(LogIndex),
    /// The answer to an earlier attempt.
    Same(Response),
    /// The range of a key has committed an entry at or above this timestamp, so no successor of its leader was elected
    /// before.
    Proven(Bytes, Timestamp),
    /// Nothing is written, because the snapshot is below the GC threshold.
    Unwritten,
}

/// The requests whose answers are checked.
#[derive(Debug, Default)]
pub struct Probes {
    expected: BTreeMap<u64, Expected>,
    /// The key of each plain get, the timestamp of its answer, and the last one issued before it arrived.
    gets: Vec<(Bytes, Timestamp, Timestamp)>,
    /// The key of each plain get, the timestamp of its answer, and the version that it found.
    found: Vec<(Bytes, Timestamp, Option<Timestamp>)>,
}

impl World {
    fn probe(&mut self, host: usize, request: Request) -> u64 {
        let token = self.token();
        self.queue.push(self.now, Event::Request { host, token, request: Box::new(request) });
        token
    }

    /// Reads from a host whose timestamps are on their way, or which has just been paused.
    pub(super) fn probe_reads(&mut self, host: usize) {
        if !self.monitor.is_split() || self.healing.is_some() {
            return;
        }
        let get = |key, consistency| {
            Request::Read(Read { query: Query::Get { key: Bytes::from_static(key) }, consistency })
        };
        let keys = &KEYS[..self.plan.keys];
        for key in keys {
            self.probe(host, get(key, Consistency::Latest));
        }
        let key = self.rng.client.pick(keys);
        self.probe(host, get(key, Consistency::Linearizable));
        self.probe(host, Request::CatchUp);
    }

    /// Sometimes reads a locked key, or asks a range about a transaction that only a successor of its leader could know.
    pub(super) fn probe_lock(&mut self, lock: &Lock) {
        let Some(change) = lock.changes.first().filter(|_| self.rng.client.per_mille(300)) else { return };
        if let Some((host, _)) = self.leader_of(self.monitor.range_of(&change.key)) {
            let query = Query::Get { key: change.key.clone() };
            self.probe(host, Request::Read(Read { query, consistency: Consistency::Latest }));
        }
        let (range, issued) = (self.monitor.range_of(self.rng.client.pick(&KEYS)), self.issued());
        if self.rng.client.per_mille(200)
            && let Some((host, _)) = self.leader_of(range)
        {
            let step = if self.rng.client.coin() {
                TxnStep::Inquire { aborts: false }
            } else {
                TxnStep::Resolve(Some(issued))
            };
            let to = self.monitor.ranges[&range].descriptor().start.clone();
            // The timestamp of an entry is the id of no transaction.
            let message =
                Message { transaction: lock.written_at, from: lock.anchor.clone(), to: to.clone(), step };
            let token = self.probe(host, Request::TxnStep(Box::new(message)));
            self.probes.expected.insert(token, Expected::Proven(to, issued));
        }
    }

    /// Returns whether a condition on one key reaches back beyond the GC threshold of its range.
    fn is_too_old(&self, condition: &Condition) -> bool {
        let Test::Unchanged { since, end: None } = condition.test else { return false };
        since < self.monitor.ranges[&self.monitor.range_of(&condition.key)].state.gc_threshold()
    }

    /// Sends a host that has just been paused a write whose condition never holds.
    pub(super) fn probe_condition(&mut self, host: usize) {
        let key = Bytes::from_static(KEYS[0]);
        let conditions = vec![Condition { key: key.clone(), test: Test::ValueIs(Bytes::new()) }];
        self.probe(
            host,
            Request::Write(Write {
                conditions,
                operations: vec![Operation::Delete { key }],
                ..Write::default()
            }),
        );
    }

    /// Returns a request to the oracle from a peer whose envelope waits for a paused host. That peer ignores the
    /// answer.
    pub(super) fn probe_oracle(&mut self, backlog: &[Event]) -> Option<Event> {
        let mut event = backlog.iter().find(|event| matches!(event, Event::Deliver { .. }))?.clone();
        let Event::Deliver { packet, .. } = &mut event else { return None };
        let Content::Envelope(envelope) = &mut packet.content else { return None };
        let id = RequestId { boot: envelope.envelope.header.from.boot, number: u64::MAX - self.token() };
        envelope.envelope.messages.clear();
        envelope.control_messages =
            vec![ControlMessage::TimestampRequest(TimestampRequest { id, timestamps: 1, ranges: 0 })];
        Some(event)
    }

    /// Repeats the last numbered write whose keys a new boundary has separated.
    pub(super) fn probe_retry(&mut self, boundary: &Bytes) {
        let separated = self.history.iter().rev().find_map(|done| match done {
            Done { request: Request::Write(write), outcome: Outcome::Answered(response), .. } => {
                (write.attempt.is_some() && crosses(write, boundary))
                    .then(|| (write.clone(), response.clone()))
            }
            _ => None,
        });
        if let Some((mut write, response)) = separated
            && let Some((host, _)) = self.leader_of(self.monitor.range_of(write.first_key()))
        {
            write.operations.reverse();
            let token = self.probe(host, Request::Write(write));
            self.probes.expected.insert(token, Expected::Same(response));
        }
    }

    /// A request of a client or a probe reaches a store.
    pub(super) fn arrived(&mut self, token: u64, request: &Request) {
        let expected = match request {
            Request::Settle { attempt, .. } => return self.monitor.rules.arrived(attempt),
            Request::Write(write) => match &write.attempt {
                Some(attempt) => {
                    let local = &self.monitor.model.local;
                    if local.allow(write, self.now) {
                        self.monitor.rules.arrived_early(attempt, earlier(self.now, local.lifetime));
                    }
                    return self.monitor.rules.arrived(attempt);
                }
                None if write.conditions.iter().any(|condition| self.is_too_old(condition)) => {
                    Expected::Unwritten
                }
                None if !self.monitor.is_split() => Expected::StillLeads(self.monitor.first().term()),
                None if self.monitor.model.local.allow(write, self.now) => return,
                None => Expected::Fresh(self.issued()),
            },
            Request::Read(Read { consistency: Consistency::Linearizable, .. })
            | Request::Begin
            | Request::Claim { .. } => Expected::Fresh(self.issued()),
            Request::Read(Read { consistency: Consistency::Latest, query: Query::Get { key } }) => {
                let range = self.monitor.range_of(key);
                Expected::Latest(key.clone(), self.issued(), range, self.monitor.ranges[&range].term())
            }
            Request::CatchUp => Expected::Applied(self.monitor.first().last()),
            _ => return,
        };
        if self.monitor.is_split() || matches!(expected, Expected::StillLeads(_) | Expected::Unwritten) {
            self.probes.expected.insert(token, expected);
        }
    }

    /// Checks an answer that leaves a store.
    pub(super) fn check_answer(
        &mut self,
        host: usize,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<(), Violation> {
        let Some(expected) = self.probes.expected.remove(&token) else { return Ok(()) };
        let same = "a retry gets its outcome after a split";
        let (holds, rule) = match (&expected, answer) {
            (Expected::Same(_), Err(RequestError::SpansRanges { .. })) => (false, same),
            (_, Err(_)) => return Ok(()),
            (Expected::Same(first), Ok(response)) => {
                self.coverage.hit(Mark::RetriedAcrossSplit);
                (first == response, same)
            }
            (Expected::Proven(key, issued), Ok(_)) => {
                let replicas = self.replicas(host).into_iter();
                let holder =
                    replicas.filter(|of| of.is_initialized && of.descriptor.contains(KeyPosition::at(key)));
                let applied = holder.map(|status| status.applied.timestamp).max();
                (applied >= Some(*issued), "only a log proves that a transaction is unknown")
            }
            (Expected::Unwritten, Ok(response)) => (
                !matches!(response, Response::Write(WriteOutcome::Written { .. })),
                "no snapshot below the GC threshold commits",
            ),
            (Expected::Fresh(issued), Ok(response)) => {
                (timestamp(response) >= Some(*issued), "a timestamp is issued after its request arrived")
            }
            (Expected::StillLeads(term), Ok(_)) => {
                (!self.is_before(host, FIRST_RANGE, *term), "a deposed leader answers no write")
            }
            (Expected::Applied(index), Ok(_)) => {
                (self.applied(host, FIRST_RANGE) >= *index, "a node that has caught up lacks nothing")
            }
            (Expected::Latest(key, issued, range, term), Ok(response)) => {
                if let Response::Value { timestamp, found } = response {
                    self.probes.found.push((
                        key.clone(),
                        *timestamp,
                        found.as_ref().map(|found| found.version),
                    ));
                }
                self.probes.gets.push((key.clone(), timestamp(response).unwrap_or_default(), *issued));
                (!self.is_before(host, *range, *term), "a deposed leader answers no read")
            }
        };
        if holds {
            Ok(())
        } else {
            Err(Violation::new(
                rule,
                format!("h{host} answers {token} with {answer:?}, expected {expected:?}"),
            ))
        }
    }

    /// Checks the plain gets, once all writes are known.
    pub(super) fn check_gets(&self) -> Result<(), Violation> {
        let model = &self.monitor.model;
        for (key, at, found) in &self.probes.found {
            let expected = model.get(key, *at).map(|(version, _)| version);
            ensure(*found == expected, "a read shows the state at its timestamp", || {
                format!("{key:?} at {at:?} has the version {expected:?}, not {found:?}")
            })?;
        }
        match self
            .probes
            .gets
            .iter()
            .filter(|(key, ..)| !model.local.have_covered(key))
            .find(|(key, at, issued)| at < issued && model.get(key, *at) != model.get(key, *issued))
        {
            Some((key, at, issued)) => {
                let detail = format!("{key:?} was read at {at:?}, after {issued:?} was issued");
                Err(Violation::new("a get waits for writes that have a timestamp", detail))
            }
            None => Ok(()),
        }
    }
}
