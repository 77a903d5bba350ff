//! The transactions of clients. Each is a series of requests, which is repeated until it commits.

use bytes::Bytes;
use keys::Timestamp;
use store::command::request::{
    Condition, Consistency, Query, Read, Request, RequestError, Response, Scan, Test, Write, WriteOutcome,
};
use store::command::transaction::{Access, Keys, Priority};

use super::coverage::Mark;
use super::history::{Outcome, timestamp};
use super::workload::{KEYS, key, range};
use super::world::World;
use crate::kit::Rng;

/// After this many tries, a transaction always claims what it reads.
const TRIES_WITHOUT_CLAIMS: u32 = 2;

/// A transaction in progress.
#[derive(Debug)]
pub struct Transaction {
    /// The time at which its first try began.
    pub began: u64,
    id: u64,
    reads: Vec<Keys>,
    priority: Option<Priority>,
    tries: u32,
    current: Try,
}

#[derive(Debug, Default)]
struct Try {
    snapshot: Option<Timestamp>,
    unclaimed: Vec<Keys>,
    claimed: Vec<Bytes>,
    unread: Vec<Keys>,
    /// One for each answered read. They make the commit fail unless all answers still hold at its timestamp.
    conditions: Vec<Condition>,
    rolls_back: bool,
}

impl Transaction {
    fn start_over(&mut self, rng: &mut Rng) {
        let claims = self.tries >= TRIES_WITHOUT_CLAIMS || rng.per_mille(200);
        self.tries += 1;
        self.current = Try {
            unclaimed: if claims { self.reads.clone() } else { Vec::new() },
            unread: self.reads.clone(),
            rolls_back: claims && self.tries == 1 && rng.per_mille(200),
            ..Try::default()
        };
    }

    /// Returns the next request, unless only the write is left.
    fn next(&mut self, rng: &mut Rng) -> Option<Request> {
        let current = &mut self.current;
        if !current.unclaimed.is_empty() {
            let Some(priority) = self.priority else { return Some(Request::Begin) };
            let access = Access { keys: current.unclaimed.pop()?, is_exclusive: rng.coin() };
            return Some(Request::Claim { priority, access });
        }
        if current.rolls_back {
            return Some(Request::ReleaseClaims { priority: self.priority?, key: current.claimed.pop()? });
        }
        if current.snapshot.is_none() && rng.per_mille(300) {
            return Some(Request::Begin);
        }
        let query = match current.unread.pop()? {
            Keys { start, end: None } => Query::Get { key: start },
            Keys { start, end: Some(end) } => {
                Query::Scan(Scan { start, end, reverse: rng.coin(), limit: 0, keys_only: false })
            }
        };
        let consistency = current.snapshot.map_or(Consistency::Linearizable, Consistency::Snapshot);
        Some(Request::Read(Read { query, consistency }))
    }

    fn note(&mut self, request: &Request, response: &Response, rng: &mut Rng) {
        let Some(since) = timestamp(response) else { return };
        self.priority.get_or_insert(Priority { age: since, id: self.id });
        let current = &mut self.current;
        current.snapshot = Some(since);
        let unchanged = |key: &Bytes, end: Option<&Bytes>| Condition {
            key: key.clone(),
            test: Test::Unchanged { since, end: end.cloned() },
        };
        match (request, response) {
            (Request::Claim { access, .. }, Response::Claimed { resume, .. }) => {
                current.claimed.push(access.keys.start.clone());
                current
                    .unclaimed
                    .extend(resume.clone().map(|start| Keys { start, end: access.keys.end.clone() }));
            }
            (Request::Read(Read { query: Query::Get { key }, .. }), _) => {
                current.conditions.push(unchanged(key, None));
            }
            (Request::Read(Read { query: Query::Scan(scan), .. }), Response::Page { page, .. }) => {
                let Scan { start, end, .. } = scan;
                // A condition may cover more than was read.
                let Some(resume) = page.resume.as_ref().filter(|_| rng.coin()) else {
                    return current.conditions.push(unchanged(start, Some(end)));
                };
                let (lower, upper) = ((start, resume), (resume, end));
                let (shown, rest) = if scan.reverse { (upper, lower) } else { (lower, upper) };
                current.conditions.push(unchanged(shown.0, Some(shown.1)));
                current.unread.push(Keys { start: rest.0.clone(), end: Some(rest.1.clone()) });
            }
            _ => {}
        }
    }
}

impl World {
    /// Gives a client a new transaction.
    pub(super) fn begin_transaction(&mut self, client: usize) {
        let (id, keys, rng) = (self.token(), &KEYS[..self.plan.keys], &mut self.rng.client);
        let reads = (0..rng.range(1, 3)).map(|_| {
            if rng.per_mille(750) {
                return Keys { start: key(rng, keys), end: None };
            }
            let (start, end) = range(rng, keys);
            Keys { start, end: Some(end) }
        });
        let reads = reads.collect();
        let mut transaction =
            Transaction { began: self.now, id, reads, priority: None, tries: 0, current: Try::default() };
        transaction.start_over(rng);
        self.clients[client].transaction = Some(transaction);
    }

    /// Returns the next request of a client's transaction. Without one, the client has no transaction any more.
    pub(super) fn continue_transaction(&mut self, client: usize) -> Option<Request> {
        let mut transaction = self.clients[client].transaction.take()?;
        let has_claims = !transaction.current.claimed.is_empty();
        if has_claims && self.healing.is_none() && self.rng.client.per_mille(10) {
            self.coverage.hit(Mark::ClaimAbandoned);
            return None;
        }
        let request = match transaction.next(&mut self.rng.client) {
            Some(request) => request,
            None if transaction.current.rolls_back => return None,
            None => {
                let conditions = std::mem::take(&mut transaction.current.conditions);
                Request::Write(Write {
                    priority: transaction.priority,
                    claims_on_conflict: transaction.priority.is_some() && self.rng.client.coin(),
                    ..self.write_after(client, conditions)
                })
            }
        };
        self.clients[client].transaction = Some(transaction);
        Some(request)
    }

    /// Tells a client's transaction, if it has one, how its request has ended.
    pub(super) fn advance_transaction(&mut self, client: usize, request: &Request, outcome: &Outcome) {
        let Some(mut transaction) = self.clients[client].transaction.take() else { return };
        let rng = &mut self.rng.client;
        match outcome {
            Outcome::Answered(Response::Write(WriteOutcome::Written { .. })) => {
                return self.coverage.hit_if(transaction.tries > 1, Mark::Repeated);
            }
            Outcome::Answered(Response::Write(WriteOutcome::ConditionFailed { .. }))
            | Outcome::Refused(RequestError::TooLarge { .. } | RequestError::Invalid { .. })
            | Outcome::Unknown => return,
            Outcome::Answered(Response::Write(WriteOutcome::Conflict { .. })) | Outcome::Refused(_) => {
                transaction.start_over(rng);
            }
            Outcome::Answered(response) => transaction.note(request, response, rng),
        }
        self.clients[client].transaction = Some(transaction);
    }

    /// Returns the write of a transaction whose snapshot is old, perhaps too old, or has yet to come.
    pub(super) fn write_out_of_time(&mut self, client: usize) -> Write {
        let (rng, seen) = (&mut self.rng.client, self.clients[client].version);
        let since = rng.pick(&[Timestamp(1), Timestamp(1), seen, seen, Timestamp::MAX]);
        // Nobody writes the second key, so it causes no conflict.
        let key = if rng.per_mille(300) { key(rng, &KEYS) } else { Bytes::from_static(b"unused") };
        let condition = Condition { key, test: Test::Unchanged { since, end: None } };
        self.write_after(client, vec![condition])
    }

    fn write_after(&mut self, client: usize, mut conditions: Vec<Condition>) -> Write {
        let mut write = self.write(client);
        let rng = &mut self.rng.client;
        if rng.per_mille(100) {
            conditions.append(&mut write.conditions);
            rng.shuffle(&mut conditions);
        }
        if rng.per_mille(30) {
            write.operations.clear();
        }
        Write { conditions, ..write }
    }
}
