//! The requests of the clients.

use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use store::command::request::{
    Attempt, Condition, Consistency, Operation, Query, Read, Request, Scan, Test, Write,
};
use store::range::Descriptor;

use super::model::{contradict, within};
use super::world::World;
use crate::kit::Rng;

/// Keys whose order a careless encoding would not preserve.
pub const KEYS: [&[u8]; 8] = [b"a", b"b", b"b\0", b"b\0\xff", b"c", b"\xff", b"\xff\xff", b"d"];

/// Draws a key.
pub fn key(rng: &mut Rng, keys: &[&'static [u8]]) -> Bytes {
    Bytes::from_static(rng.pick(keys))
}

/// Draws the bounds of a span.
pub fn range(rng: &mut Rng, keys: &[&'static [u8]]) -> (Bytes, Bytes) {
    let mut bound = || if rng.per_mille(250) { Bytes::new() } else { key(rng, keys) };
    let (one, other) = (bound(), bound());
    if one > other && !other.is_empty() { (other, one) } else { (one, other) }
}

impl World {
    /// Chooses the next request of a client.
    pub(super) fn choose(&mut self, client: usize) -> Option<Request> {
        if let Some(request) = self.continue_transaction(client) {
            return Some(request);
        }
        if let Some(range) = self.unproven() {
            let key = self.monitor.ranges[&range].descriptor().start.clone();
            let operations = vec![Operation::Put { key, value: self.clients[client].next_value() }];
            return Some(Request::Write(Write { operations, ..Write::default() }));
        }
        if let Some(write) = self.write_across_cut(client) {
            return Some(Request::Write(write));
        }
        let rng = &mut self.rng.client;
        if let Some((scan, timestamp)) = self.clients[client].rest.take()
            && rng.per_mille(700)
        {
            let consistency = Consistency::Snapshot(timestamp);
            return Some(Request::Read(Read { query: Query::Scan(scan), consistency }));
        }
        if self.clients[client].session.is_none() && rng.per_mille(350) {
            return Some(Request::OpenSession);
        }
        if rng.per_mille(30) {
            return Some(self.hold(client));
        }
        if rng.per_mille(25) {
            // Sometimes closes the session of another client, which keeps using it.
            let whose = if rng.coin() { client } else { rng.index(self.clients.len()) };
            if let Some(session) = self.clients[whose].session {
                return Some(Request::CloseSession { session });
            }
        }
        if rng.per_mille(self.plan.transactions) {
            if rng.per_mille(if self.monitor.rules.threshold > Timestamp::ZERO { 500 } else { 50 }) {
                return Some(Request::Write(self.write_out_of_time(client)));
            }
            self.begin_transaction(client);
            return self.continue_transaction(client);
        }
        let pinned = self.clients[client].pinned;
        let reads = self.rng.client.per_mille(if pinned { self.plan.reads / 4 } else { self.plan.reads });
        Some(if reads { Request::Read(self.read(client)) } else { Request::Write(self.write(client)) })
    }

    /// Places a hold on a timestamp that the client saw, or releases its hold.
    fn hold(&mut self, client: usize) -> Request {
        let rng = &mut self.rng.client;
        let state = &self.clients[client];
        // The garbage of the etcd keyspace has to be gone by the end of the run.
        let millis = if self.plan.etcd.is_some() { [1, 50, 500] } else { [1, 5_000, 600_000] };
        match state.hold {
            Some((id, _)) if rng.coin() => Request::ReleaseHold { id },
            _ => Request::Hold { timestamp: state.seen, duration: Duration::from_millis(rng.pick(&millis)) },
        }
    }

    /// Returns the span for the keys of a write: that of one range, or of all.
    fn span_of_write(&mut self) -> Descriptor {
        if !self.monitor.is_split() || self.rng.client.per_mille(self.plan.spanning) {
            return Descriptor::whole();
        }
        let range = self.monitor.range_of(self.rng.client.pick(&KEYS[..self.plan.keys]));
        self.monitor.ranges[&range].descriptor().clone()
    }

    /// Draws a write that depends on no snapshot.
    pub(super) fn write(&mut self, client: usize) -> Write {
        let span = self.span_of_write();
        let keys = KEYS[..self.plan.keys].iter().copied().filter(|key| within(key, &span.start, &span.end));
        let keys = &keys.collect::<Vec<_>>();
        let rng = &mut self.rng.client;
        let state = &mut self.clients[client];
        let mut operations: Vec<Operation> = Vec::new();
        let mut used: Vec<Bytes> = Vec::new();
        for _ in 0..rng.range(1, 3) {
            let key = key(rng, keys);
            if used.contains(&key) {
                continue;
            }
            used.push(key.clone());
            let value = state.next_value();
            let deletes = rng.per_mille(200);
            operations.push(if deletes { Operation::Delete { key } } else { Operation::Put { key, value } });
        }
        if rng.per_mille(80) {
            let (start, end) = range(rng, keys);
            let end = if end.is_empty() { span.end } else { end };
            let range = Operation::DeleteRange { start: start.max(span.start), end };
            // Sometimes keeps operations that contradict each other.
            if !rng.per_mille(100) {
                operations.retain(|operation| !contradict(&range, operation));
            }
            operations.insert(rng.index(operations.len() + 1), range);
        }
        let conditions = (0..rng.index(4)).map(|_| {
            let test = match rng.below(6) {
                0 => Test::Exists,
                1 => Test::Absent,
                2 | 3 => Test::ValueIs(state.value.clone()),
                4 => Test::VersionIs(Timestamp::ZERO),
                _ => Test::VersionIs(state.version),
            };
            Condition { key: key(rng, keys), test }
        });
        let mut conditions: Vec<_> = conditions.collect();
        // No value is ever empty, so this condition fails and shows which state a stale node takes for the
        // current one.
        if state.pinned && rng.per_mille(700) {
            let test = Test::ValueIs(Bytes::new());
            conditions.insert(0, Condition { key: key(rng, keys), test });
        }
        // Only without a session does a failed condition leave no log entry, and that answer follows its own
        // rules.
        let alone = if conditions.is_empty() { 200 } else { 600 };
        let attempt = state.session.filter(|_| !rng.per_mille(alone)).map(|session| {
            if rng.coin() || state.number - state.acknowledged > 1 {
                state.acknowledged = state.number;
            }
            Attempt { session, number: state.number, acknowledged_below: state.acknowledged }
        });
        Write { conditions, operations, attempt, ..Write::default() }
    }

    fn read(&mut self, client: usize) -> Read {
        let physical = self.hosts[self.plan.voters / 2].now(self.now).wall_millis;
        let (keys, election) = (&KEYS[..self.plan.keys], self.plan.election);
        let rng = &mut self.rng.client;
        let state = &self.clients[client];
        let query = if rng.coin() {
            Query::Get { key: key(rng, keys) }
        } else {
            let (start, end) = range(rng, keys);
            let (reverse, limit, keys_only) = (rng.coin(), rng.index(4), rng.per_mille(250));
            Query::Scan(Scan { start, end, reverse, limit, keys_only })
        };
        let consistency = match rng.below(10) {
            // Another client may have seen a timestamp in another range that this one has not reached.
            0 if self.plan.splits => {
                Consistency::Snapshot(self.clients.iter().map(|other| other.seen).fold(state.seen, Ord::max))
            }
            0 => Consistency::Snapshot(state.seen),
            1 => Consistency::Snapshot(Timestamp(state.seen.0.saturating_sub(1))),
            2 => Consistency::Snapshot(Timestamp::from_millis(physical + rng.below(300))),
            3 => Consistency::Snapshot(state.hold.map_or(state.seen, |(_, held)| held)),
            4 if rng.coin() => Consistency::Snapshot(Timestamp::from_millis(physical + 100_000_000)),
            5 | 6 => {
                let bound = rng.pick(&[2_000_000, 20_000_000, election * 2]);
                Consistency::Stale(Duration::from_nanos(rng.below(bound)))
            }
            7 | 8 if matches!(query, Query::Get { .. }) => Consistency::Latest,
            _ => Consistency::Linearizable,
        };
        Read { query, consistency }
    }
}
