//! Clients that stage their commits. They replay them under their locks, abort them, let their records expire, die at any
//! step, and leave duplicates in the network.
//!
//! The history has each decision as the one write that it stands for: with the staged changes, and with a condition for
//! each check and span. So a staged commit has to be as atomic and as serializable as any other.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::Ttl;
use store::command::intent::{Check, Intent, LockOwner, Mode, Stage, StagedKey};
use store::command::request::{
    Changes, Condition, LeaseId, Operation, Request, RequestError, Response, Test, Write, WriteOutcome,
};

use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::plan::Plan;
use super::workload::{KEYS, range};
use super::world::World;
use crate::kit::{Rng, Violation};

/// What the keys of all records begin with. No other client changes keys from here on.
const RECORDS: &[u8] = b"\xff\xff\xff";
/// A key that some decisions set, which makes them commits over two ranges.
const CATALOG: &[u8] = b"a#";
/// How many attempts a transaction makes, and how often it is locked out, before it gives up.
const ATTEMPTS: u32 = 4;
const LOCKOUTS: u32 = 6;
/// How many earlier stages a client keeps for duplicates.
const ECHOES: usize = 4;

/// The clients, and their requests in progress.
#[derive(Debug, Default)]
pub struct Stagers {
    all: Vec<Stager>,
    /// The client of each request, and the request as the history will have it.
    pending: BTreeMap<u64, Done>,
    values: u64,
}

#[derive(Debug, Default)]
struct Stager {
    transaction: Option<Transaction>,
    echoes: Vec<Stage>,
}

#[derive(Debug)]
struct Transaction {
    owner: LockOwner,
    fate: Fate,
    step: Step,
    attempt: u32,
    since: Timestamp,
    /// The latest timestamp of the attempt's locks.
    locked_at: Timestamp,
    has_conflict: bool,
    lockouts: u32,
    keys: Vec<StagedKey>,
    spans: Vec<Bounds>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Fate {
    Commits,
    Aborts,
    /// It sends no keep-alives, and decides about when its record expires.
    Dawdles,
    DiesOpen,
    DiesCommitted,
}

#[derive(Debug)]
enum Step {
    Begin,
    /// These spans or keys are left to lock.
    Stage(Vec<Bounds>, Vec<StagedKey>),
    /// These spans are left to check for changes.
    Validate(Vec<Bounds>),
    Decide,
    /// Deletes the record if the owner is still open, which also settles a decision without an answer.
    Abort,
    /// The keys from here on are left to resolve.
    Resolve(Bytes),
    Finish,
}

impl Stagers {
    pub fn new(plan: &Plan) -> Self {
        Self { all: (0..plan.stagers).map(|_| Stager::default()).collect(), ..Self::default() }
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty() && self.all.iter().all(|stager| stager.transaction.is_none())
    }

    fn next_value(&mut self) -> Bytes {
        self.values += 1;
        format!("staged-{}", self.values).into()
    }

    fn draw_key(&mut self, key: &'static [u8], rng: &mut Rng) -> StagedKey {
        let intent = match rng.below(10) {
            0 => Intent::Lock(Mode::KeyShare),
            1 | 2 => Intent::Lock(Mode::Share),
            3 | 4 => Intent::Delete,
            _ => Intent::Put(self.next_value()),
        };
        // Only these checks stay true under their locks.
        let check = match intent {
            Intent::Lock(Mode::KeyShare) => Check::Exists,
            _ if rng.per_mille(100) => rng.pick(&[Check::Exists, Check::Absent]),
            _ => rng.pick(&[Check::None, Check::Unchanged, Check::Unchanged]),
        };
        StagedKey { key: Bytes::from_static(key), check, intent }
    }

    /// Draws the keys and spans of an attempt. They may differ from those of the attempt before.
    fn draw_locks(&mut self, keys: &[&'static [u8]], rng: &mut Rng) -> (Vec<Bounds>, Vec<StagedKey>) {
        let (share, certain) = (rng.pick(&[200, 500]), rng.pick(keys));
        let mut chosen: Vec<_> =
            keys.iter().copied().filter(|key| *key == certain || rng.per_mille(share)).collect();
        chosen.sort_unstable();
        let (start, end) = range(rng, keys);
        let span = Bounds { start, end: if end.is_empty() { RECORDS.into() } else { end } };
        let spans = Vec::from_iter((span.start < span.end && rng.per_mille(300)).then_some(span));
        (spans, chosen.into_iter().map(|key| self.draw_key(key, rng)).collect())
    }
}

impl Transaction {
    fn is_open(&self) -> bool {
        matches!(self.step, Step::Begin | Step::Stage(..) | Step::Validate(_) | Step::Decide)
    }

    fn while_open(&self, operations: Vec<Operation>) -> Write {
        let test = Test::VersionIs(self.owner.opened);
        Write {
            conditions: vec![Condition { key: self.owner.record.clone(), test }],
            operations,
            ..Write::default()
        }
    }

    /// Returns the request for its next step, unless that is the decision.
    fn request(&self) -> Option<Request> {
        let (owner, delete) =
            (self.owner.clone(), vec![Operation::Delete { key: self.owner.record.clone() }]);
        Some(match &self.step {
            Step::Begin => Request::Begin,
            Step::Stage(spans, keys) => {
                let (attempt, since, spans) = (self.attempt, self.since, spans.clone());
                let keys = if spans.is_empty() { keys.clone() } else { Vec::new() };
                Request::Stage(Box::new(Stage {
                    owner,
                    session: None,
                    attempt,
                    since,
                    frees_space: false,
                    keys,
                    spans,
                }))
            }
            Step::Validate(spans) => {
                let keys = spans.first()?.clone();
                Changes { keys, after: self.since, keys_only: true, wait: Duration::ZERO }
                    .request(Some(self.locked_at))
            }
            Step::Decide => return None,
            Step::Abort => Request::Write(self.while_open(delete)),
            Step::Resolve(start) => {
                Request::Resolve { owner, keys: Bounds { start: start.clone(), end: RECORDS.into() } }
            }
            Step::Finish => Request::Write(Write { operations: delete, ..Write::default() }),
        })
    }

    /// Returns the changes of the attempt.
    fn operations(&self) -> Vec<Operation> {
        let operation = |StagedKey { key, intent, .. }: &StagedKey| match intent {
            Intent::Lock(_) => None,
            Intent::Put(value) => Some(Operation::Put { key: key.clone(), value: value.clone() }),
            Intent::Delete => Some(Operation::Delete { key: key.clone() }),
        };
        self.keys.iter().filter_map(operation).collect()
    }

    /// Returns what the locks of the attempt promise for the moment of its commit.
    fn conditions(&self) -> impl Iterator<Item = Condition> {
        let unchanged = |end| Test::Unchanged { since: self.since, end };
        let of_keys = self.keys.iter().filter_map(move |staged| {
            let test = match staged.check {
                Check::None => return None,
                Check::Unchanged => unchanged(None),
                Check::Exists => Test::Exists,
                Check::Absent => Test::Absent,
            };
            Some(Condition { key: staged.key.clone(), test })
        });
        let of_span = move |span: &Bounds| Condition {
            key: span.start.clone(),
            test: unchanged(Some(span.end.clone())),
        };
        of_keys.chain(self.spans.iter().map(of_span))
    }

    /// Takes the response to a step before the decision. Returns whether an attempt has to begin.
    fn advance(&mut self, response: &Response) -> bool {
        match (&mut self.step, response) {
            (Step::Begin, Response::Begun(since)) => {
                self.locked_at = *since;
                return true;
            }
            (Step::Stage(spans, keys), Response::Staged { timestamp, has_conflict, resume }) => {
                self.locked_at = self.locked_at.max(*timestamp);
                self.has_conflict |= has_conflict;
                if spans.is_empty() {
                    keys.retain(|staged| resume.as_ref().is_some_and(|resume| staged.key >= resume));
                } else {
                    skip_to(spans, resume.as_ref());
                }
                if keys.is_empty() {
                    self.step = Step::Validate(self.spans.clone());
                }
            }
            (Step::Validate(spans), Response::Changes(page)) if page.events.is_empty() => {
                // A lock of two-phase commit may keep the page from reaching its timestamp.
                if page.closed >= self.locked_at {
                    skip_to(spans, page.resume.as_ref());
                }
            }
            (Step::Validate(spans), _) => {
                spans.clear();
                self.has_conflict = true;
            }
            _ => {}
        }
        if !matches!(&self.step, Step::Validate(spans) if spans.is_empty()) {
            return false;
        }
        let is_last = self.has_conflict && self.attempt >= ATTEMPTS;
        self.step = if is_last || self.fate == Fate::Aborts { Step::Abort } else { Step::Decide };
        self.has_conflict && !is_last
    }
}

/// Leaves the keys from `resume` on, or none.
fn skip_to(spans: &mut Vec<Bounds>, resume: Option<&Bytes>) {
    let rest = resume.map(|start| Bounds { start: start.clone(), end: Bytes::new() });
    *spans = spans.iter().filter_map(|span| span.intersection(rest.as_ref()?)).collect();
}

impl World {
    /// Keeps range deletes away from the records, as nodes do for the keys of SQL.
    pub(super) fn spare_records(&self, request: &mut Request) {
        let Request::Write(write) = request else { return };
        for operation in write.operations.iter_mut().filter(|_| self.plan.stagers > 0) {
            if let Operation::DeleteRange { end, .. } = operation
                && end.is_empty()
            {
                *end = RECORDS.into();
            }
        }
    }

    /// A client takes the next step of its transaction, or opens one.
    pub(super) fn stage(&mut self, at: usize) {
        let timeout = 2 * self.plan.election;
        let (rng, stager) = (&mut self.rng.client, &self.stagers.all[at]);
        let is_finishing = stager.transaction.as_ref().is_some_and(|of| matches!(of.step, Step::Resolve(_)));
        let echo = stager
            .echoes
            .get(rng.index(ECHOES))
            .filter(|_| rng.per_mille(if is_finishing { 600 } else { 150 }));
        let is_kept_alive = |of: &&Transaction| of.is_open() && of.fate != Fate::Dawdles && rng.coin();
        let keep_alive =
            stager.transaction.as_ref().filter(is_kept_alive).map(|of| {
                Request::KeepAlive(LeaseId { key: of.owner.record.clone(), version: of.owner.opened })
            });
        // Nobody waits for the responses to these.
        for request in echo.map(|echo| Request::Stage(Box::new(echo.clone()))).into_iter().chain(keep_alive) {
            self.send_once(request, timeout);
        }
        let (request, in_history) = match self.stagers.all[at].transaction.as_ref().map(Transaction::request)
        {
            None if self.healing.is_some() => return,
            None if self.now < self.idle_until => {
                return self.queue.push(self.idle_until, Event::Stage { stager: at });
            }
            None => (self.opening(), None),
            Some(Some(request)) => (request, None),
            Some(None) => self.decision(at),
        };
        if let Request::Stage(stage) = &request {
            let echoes = &mut self.stagers.all[at].echoes;
            echoes.insert(0, (**stage).clone());
            echoes.truncate(ECHOES);
        }
        self.moments += 1;
        let sent = Done {
            client: at,
            request: in_history.unwrap_or_else(|| request.clone()),
            invoked: self.moments,
            invoked_at: self.now,
            returned: 0,
            returned_at: 0,
            outcome: Outcome::Unknown,
        };
        let token = self.send_once(request, timeout);
        self.stagers.pending.insert(token, sent);
    }

    fn opening(&mut self) -> Request {
        let value = self.stagers.next_value();
        let ttl = Ttl::from_millis(self.plan.settings.limits.shortest_ttl_millis).expect("a TTL");
        let open = Operation::PutWithTtl { key: [RECORDS, &value].concat().into(), value, ttl };
        Request::Write(Write { operations: vec![open], ..Write::default() })
    }

    /// Returns the decision as it is sent, and as the write that it stands for.
    fn decision(&mut self, at: usize) -> (Request, Option<Request>) {
        let (name, other) = (self.stagers.next_value(), self.stagers.next_value());
        let transaction = self.stagers.all[at].transaction.as_ref().expect("a transaction");
        let value = Bytes::from([&transaction.attempt.to_be_bytes()[..], &name].concat());
        let mut operations =
            vec![Operation::Put { key: transaction.owner.record.clone(), value: value.clone() }];
        if transaction.spans.is_empty() && self.rng.client.per_mille(300) {
            operations.push(Operation::Put { key: CATALOG.into(), value: other });
        }
        let (sent, staged) = (transaction.while_open(operations), transaction.operations());
        let mut whole = sent.clone();
        whole.conditions.extend(transaction.conditions());
        whole.operations.extend(staged.iter().cloned());
        self.monitor.model.declare(value, transaction.owner.opened, staged);
        (Request::Write(sent), Some(Request::Write(whole)))
    }

    /// Takes an answer if it is for such a client. Returns whether it is.
    pub(super) fn stager_answered(
        &mut self,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<bool, Violation> {
        let Some(sent) = self.stagers.pending.remove(&token) else { return Ok(false) };
        if let Err(error @ (RequestError::Invalid { .. } | RequestError::InTheFuture { .. })) = answer {
            return Err(Violation::new(
                "clients are refused for a reason",
                format!("{:?}: {error}", sent.request),
            ));
        }
        let at = sent.client;
        let transaction = match (self.stagers.all[at].transaction.take(), &sent.request, answer) {
            (Some(transaction), ..) => self.take_step(transaction, answer)?,
            (None, Request::Write(open), Ok(Response::Write(WriteOutcome::Written { timestamp, .. }))) => {
                Some(self.opened(LockOwner {
                    record: Bytes::copy_from_slice(open.first_key()),
                    opened: *timestamp,
                }))
            }
            (None, ..) => None,
        };
        let (election, rng) = (self.plan.election, &mut self.rng.client);
        let pause = match &transaction {
            Some(Transaction { fate: Fate::Dawdles, step: Step::Decide, .. }) => {
                rng.range(election, 3 * election)
            }
            Some(_) if answer.is_ok() => rng.below(election / 20),
            Some(_) => rng.below(election / 4),
            None => rng.below(election / 2),
        };
        self.stagers.all[at].transaction = transaction;
        self.queue.push(self.now + pause, Event::Stage { stager: at });
        self.add_to_history(sent, answer);
        Ok(true)
    }

    fn opened(&mut self, owner: LockOwner) -> Transaction {
        let others = [Fate::Aborts, Fate::Dawdles, Fate::DiesOpen, Fate::DiesCommitted, Fate::DiesCommitted];
        let fate = if self.rng.client.per_mille(600) { Fate::Commits } else { self.rng.client.pick(&others) };
        let (since, locked_at, keys, spans) = Default::default();
        Transaction {
            owner,
            fate,
            step: Step::Begin,
            attempt: 0,
            since,
            locked_at,
            has_conflict: false,
            lockouts: 0,
            keys,
            spans,
        }
    }

    /// Returns the transaction after an answer, unless it has ended.
    fn take_step(
        &mut self,
        mut own: Transaction,
        answer: &Result<Response, RequestError>,
    ) -> Result<Option<Transaction>, Violation> {
        match (&own.step, answer) {
            (Step::Decide, Ok(Response::Write(WriteOutcome::Written { .. }))) => {
                self.coverage.hit(if own.attempt > 1 {
                    Mark::StagedReplayCommitted
                } else {
                    Mark::StagedCommitted
                });
                if own.fate == Fate::DiesCommitted {
                    self.coverage.hit(Mark::OwnerDiedCommitted);
                    return Ok(None);
                }
                own.step = Step::Resolve(Bytes::new());
            }
            (Step::Decide, _) => {
                self.coverage.hit_if(answer.is_ok(), Mark::DecidedTooLate);
                own.step = Step::Abort;
            }
            (Step::Abort, Ok(_)) => own.step = Step::Resolve(Bytes::new()),
            (Step::Resolve(start), Ok(Response::Resolved { resume })) => {
                let keys = Bounds { start: start.clone(), end: resume.clone().unwrap_or_default() };
                self.monitor.check_resolved(&own.owner, &keys)?;
                own.step = resume.clone().map_or(Step::Finish, Step::Resolve);
            }
            (Step::Finish, Ok(_)) => return Ok(None),
            (_, Ok(response)) => {
                if own.advance(response) {
                    (own.spans, own.keys) =
                        self.stagers.draw_locks(&KEYS[..self.plan.keys], &mut self.rng.client);
                    (own.attempt, own.since, own.has_conflict) = (own.attempt + 1, own.locked_at, false);
                    own.step = Step::Stage(own.spans.clone(), own.keys.clone());
                }
                if own.fate == Fate::DiesOpen && matches!(own.step, Step::Decide) {
                    self.coverage.hit(Mark::OwnerDiedOpen);
                    return Ok(None);
                }
            }
            (_, Err(RequestError::LockedBy { .. })) if own.is_open() && own.lockouts < LOCKOUTS => {
                own.lockouts += 1
            }
            (_, Err(RequestError::LockedBy { .. } | RequestError::TooOld { .. })) if own.is_open() => {
                own.step = Step::Abort
            }
            (_, Err(_)) => {}
        }
        Ok(Some(own))
    }

    /// Adds a write with a value to the history. Each is sent only once.
    fn add_to_history(&mut self, sent: Done, answer: &Result<Response, RequestError>) {
        let Request::Write(write) = &sent.request else { return };
        if matches!(write.operations[0], Operation::Delete { .. }) {
            return;
        }
        let mut outcome = answer.clone().map_or(Outcome::Unknown, Outcome::Answered);
        // A decision does not count the deletes that it commits.
        if let Outcome::Answered(Response::Write(WriteOutcome::Written { timestamp, deleted })) = &mut outcome
        {
            let changes = self.monitor.model.changes(&write.operations, *timestamp);
            *deleted += changes.values().filter(|value| value.is_none()).count() as u64;
        }
        self.moments += 1;
        let client = self.clients.len() + self.plan.holders + sent.client;
        self.history.push(Done { client, returned: self.moments, returned_at: self.now, outcome, ..sent });
    }
}
