//! A client that sends one request at a time to a random node and retries it until its outcome is known.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use proto::v1::GivenUp;
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use rand::RngExt;
use rand::rngs::SmallRng;
use sim::nodes::history::{Done, Outcome, timestamp};
use store::command::request::{
    Attempt, Condition, Consistency, Operation, Query, Read, Request, RequestError, Response, Scan, Test,
    Write, WriteOutcome,
};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::load::Shared;
use crate::wire::{Failure, ask};

const KEYS: usize = 24;
/// Maximum attempts per request. Together with the pauses between them, they outlast every fault.
const ATTEMPTS: usize = 400;
const PAUSE: Duration = Duration::from_millis(50);

pub(crate) struct Client {
    pub(crate) name: usize,
    pub(crate) nodes: Vec<KvClient<Channel>>,
    pub(crate) random: SmallRng,
    pub(crate) shared: Arc<Shared>,
    /// Time limit for an attempt.
    pub(crate) timeout: Duration,
    /// Whether the client only reads.
    pub(crate) only_reads: bool,
    /// Bytes of padding in each value.
    pub(crate) padding: usize,
    pub(crate) state: State,
}

/// What a client remembers between requests.
#[derive(Default)]
pub(crate) struct State {
    writes: u64,
    session: Option<Timestamp>,
    number: u64,
    seen: Timestamp,
    version: Timestamp,
    value: Bytes,
}

impl Client {
    /// Sends random requests until the load is stopped. Returns their history.
    pub(crate) async fn run(mut self) -> Vec<Done> {
        let mut history = Vec::new();
        while !self.shared.stop.load(Ordering::Relaxed) {
            let request = self.choose();
            history.push(self.ask(request).await);
        }
        history
    }

    /// Sends a request and waits for its outcome.
    pub(crate) async fn ask(&mut self, request: Request) -> Done {
        let (invoked, invoked_at) = self.shared.now();
        let outcome = self.outcome(&request).await;
        let (returned, returned_at) = self.shared.now();
        self.note(&request, &outcome);
        let client = self.name;
        Done { client, request, invoked, invoked_at, returned, returned_at, outcome }
    }

    async fn outcome(&mut self, request: &Request) -> Outcome {
        // Set if an earlier attempt may have been executed, or may still be.
        let mut maybe = false;
        for _ in 0..ATTEMPTS {
            let asked = match request {
                // Sometimes gives up the write and asks for its outcome instead.
                Request::Write(write @ Write { attempt: Some(attempt), .. }) if maybe && self.one_in(3) => {
                    Request::Settle { attempt: *attempt, key: Bytes::copy_from_slice(write.first_key()) }
                }
                request => request.clone(),
            };
            let node = self.random.random_range(0..self.nodes.len());
            let settles = matches!(asked, Request::Settle { .. });
            let answer = timeout(self.timeout, ask(&mut self.nodes[node], asked)).await;
            match answer.unwrap_or(Err(Failure::Broken)) {
                Ok(Response::Settled(Some(outcome))) => return Outcome::Answered(Response::Write(outcome)),
                Ok(Response::Settled(None)) => return refused(request, maybe, Kind::GivenUp(GivenUp {})),
                Ok(reply) => return Outcome::Answered(reply),
                Err(
                    Failure::NotSent
                    | Failure::Reported(
                        Kind::NotLeader(_)
                        | Kind::NoLeader(_)
                        | Kind::Busy(_)
                        | Kind::DiskReserve(_)
                        | Kind::NeedsUpgrade(_),
                    ),
                ) => {}
                // The node runs a version that does not know this request yet. Another node may know it.
                Err(Failure::Reported(Kind::Invalid(_))) if settles => {}
                Err(
                    Failure::Broken | Failure::Reported(Kind::OutcomeUnknown(_) | Kind::DeadlineExceeded(_)),
                ) => {
                    maybe |= !matches!(request, Request::Read(_));
                }
                Err(Failure::Reported(kind)) => return refused(request, maybe, kind),
            }
            let repeatable = matches!(request, Request::Write(Write { attempt: Some(_), .. }));
            if maybe && !repeatable {
                return Outcome::Unknown;
            }
            // Nodes do not notify clients when they become ready, so this polls.
            sleep(PAUSE.mul_f64(self.random.random_range(0.2..1.0))).await;
        }
        Outcome::Unknown
    }

    fn note(&mut self, request: &Request, outcome: &Outcome) {
        let state = &mut self.state;
        let in_session = matches!(request, Request::Write(Write { attempt: Some(_), .. }));
        let Outcome::Answered(reply) = outcome else {
            if in_session {
                // This number will never be acknowledged, so the session cannot be used any further.
                state.session = None;
            }
            return;
        };
        state.number += u64::from(in_session);
        if let Some(at) = timestamp(reply) {
            state.seen = at;
        }
        match reply {
            Response::Session(session) => (state.session, state.number) = (Some(*session), 1),
            Response::Write(WriteOutcome::Written { .. }) => self.shared.written(),
            Response::Write(WriteOutcome::ConditionFailed { version, value, .. }) => {
                (state.version, state.value) = (*version, value.clone().unwrap_or_default());
            }
            Response::Value { found: Some(found), .. } => {
                (state.version, state.value) = (found.version, found.value.clone());
            }
            _ => {}
        }
    }

    fn one_in(&mut self, count: u32) -> bool {
        self.random.random_ratio(1, count)
    }

    fn choose(&mut self) -> Request {
        if !self.only_reads && self.state.session.is_none() && self.one_in(3) {
            return Request::OpenSession;
        }
        if self.only_reads || self.one_in(3) {
            Request::Read(self.read())
        } else {
            Request::Write(self.write())
        }
    }

    fn key(&mut self) -> Bytes {
        format!("key-{:02}", self.random.random_range(0..KEYS)).into()
    }

    fn range(&mut self) -> (Bytes, Bytes) {
        let (one, other) = (self.key(), self.key());
        match (one <= other, self.one_in(8)) {
            (_, true) => (one, Bytes::new()),
            (true, false) => (one, other),
            (false, false) => (other, one),
        }
    }

    fn write(&mut self) -> Write {
        let mut operations: Vec<Operation> = Vec::new();
        let mut keys: Vec<Bytes> = Vec::new();
        for _ in 0..self.random.random_range(1..=3) {
            let key = self.key();
            if keys.contains(&key) {
                continue;
            }
            keys.push(key.clone());
            self.state.writes += 1;
            let value = format!("{}-{}-{}", self.name, self.state.writes, "x".repeat(self.padding)).into();
            let delete = self.one_in(6);
            operations.push(if delete { Operation::Delete { key } } else { Operation::Put { key, value } });
        }
        if self.one_in(20) {
            let (start, end) = self.range();
            operations = vec![Operation::DeleteRange { start, end }];
        }
        let conditions = match self.random.random_range(0..6) {
            0 => vec![self.condition(), self.condition()],
            1 | 2 => vec![self.condition()],
            _ => Vec::new(),
        };
        let alone = self.one_in(4);
        let number = self.state.number;
        let attempt = self.state.session.filter(|_| !alone).map(|session| Attempt {
            session,
            number,
            acknowledged_below: number,
        });
        Write { conditions, operations, attempt, ..Write::default() }
    }

    fn condition(&mut self) -> Condition {
        let test = match self.random.random_range(0..5) {
            0 => Test::Exists,
            1 => Test::Absent,
            2 => Test::ValueIs(self.state.value.clone()),
            3 => Test::VersionIs(Timestamp::ZERO),
            _ => Test::VersionIs(self.state.version),
        };
        Condition { key: self.key(), test }
    }

    fn read(&mut self) -> Read {
        let query = if self.one_in(2) {
            Query::Get { key: self.key() }
        } else {
            let (start, end) = self.range();
            let (reverse, keys_only) = (self.one_in(2), self.one_in(4));
            let limit = self.random.random_range(0..5);
            Query::Scan(Scan { start, end, reverse, limit, keys_only })
        };
        let seen = self.state.seen;
        let consistency = match self.random.random_range(0..8) {
            0 if seen > Timestamp::ZERO => Consistency::Snapshot(seen),
            1 if seen > Timestamp::ZERO => Consistency::Snapshot(Timestamp(seen.0 - 1)),
            2 => Consistency::Stale(Duration::from_millis(self.random.random_range(1..500))),
            3 | 4 if matches!(query, Query::Get { .. }) => Consistency::Latest,
            _ => Consistency::Linearizable,
        };
        Read { query, consistency }
    }
}

/// Returns the outcome of a request that a node has refused for good.
fn refused(request: &Request, maybe: bool, kind: Kind) -> Outcome {
    let error = match (request, kind) {
        (Request::Write(_), Kind::SessionExpired(_)) if maybe => return Outcome::Unknown,
        (Request::Write(Write { attempt: Some(attempt), .. }), Kind::GivenUp(_)) => {
            RequestError::GivenUp { session: attempt.session, number: attempt.number }
        }
        (Request::Write(Write { attempt: Some(attempt), .. }), Kind::SessionExpired(_)) => {
            RequestError::SessionExpired { session: attempt.session }
        }
        (Request::Read(Read { consistency: Consistency::Snapshot(at), .. }), Kind::InTheFuture(detail)) => {
            RequestError::InTheFuture { timestamp: *at, latest: Timestamp(detail.latest) }
        }
        (Request::Read(Read { consistency: Consistency::Snapshot(at), .. }), Kind::TooOld(detail)) => {
            RequestError::TooOld { timestamp: *at, oldest: Timestamp(detail.oldest) }
        }
        (Request::Read(_), Kind::TooStale(_)) => RequestError::TooStale,
        (request, kind) => panic!("unexpected refusal {kind:?} of {request:?}"),
    };
    Outcome::Refused(error)
}
