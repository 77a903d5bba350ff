//! Clients: each runs one request at a time, with or without a session, and retries it until the outcome is
//! known or can no longer be learned.

use bytes::Bytes;
use keys::Timestamp;
use raft::{NodeId, RoleKind};
use storage::FIRST_RANGE;
use store::command::effects::{Effects, Record};
use store::command::request::{
    Consistency, Operation, Query, Read, Request, RequestError, Response, Scan, Write, WriteOutcome,
};

use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::host::Host;
use super::model::{Model, is_invalid};
use super::plan::Plan;
use super::transaction::Transaction;
use super::world::World;
use crate::kit::{Rng, Violation};

/// Maximum number of attempts for a request.
const ATTEMPTS: usize = 25;
/// Maximum number of attempts for a client that always asks the same host.
const FEW_ATTEMPTS: usize = 2;
/// Number of final attempts that only ask for the outcome.
const SETTLING_ATTEMPTS: usize = 5;

/// The request that a client is running.
#[derive(Debug)]
struct Op {
    request: Request,
    invoked: u64,
    invoked_at: u64,
    attempts: usize,
    /// The token of the current attempt; `None` while the client waits for the next one.
    token: Option<u64>,
    /// Whether an earlier attempt may still be executed.
    maybe: bool,
    /// Whether to ask for the outcome instead of retrying the request.
    settles: bool,
    /// Whether the request reuses the number of an executed write, which is a mistake of this client.
    reuses_number: bool,
}

/// A client.
#[derive(Debug)]
pub struct Client {
    name: usize,
    /// The host that the client takes for the leader.
    leader: usize,
    /// Until the faults end, this client only asks that host.
    pub(super) pinned: bool,
    /// The number of values written so far. Each value is unique.
    writes: u64,
    pub(super) session: Option<Timestamp>,
    /// The number of the next write in the session.
    pub(super) number: u64,
    /// The key that the last answered write of the session was routed by.
    last_key: Bytes,
    /// All numbers below this one are acknowledged.
    pub(super) acknowledged: u64,
    /// The last timestamp that the client saw, and a version and value that it saw.
    pub(super) seen: Timestamp,
    pub(super) version: Timestamp,
    pub(super) value: Bytes,
    /// The id and the timestamp of a hold on garbage collection.
    pub(super) hold: Option<(u64, Timestamp)>,
    /// The rest of a scan, with the timestamp to read it at.
    pub(super) rest: Option<(Scan, Timestamp)>,
    /// The transaction that its requests belong to.
    pub(super) transaction: Option<Transaction>,
    op: Option<Op>,
    /// Number of requests that were answered.
    done: u64,
    stopped: bool,
}

impl Client {
    /// Returns all clients of a run.
    pub fn all(plan: &Plan, rng: &mut Rng) -> Vec<Client> {
        let client = |name| Client {
            name,
            leader: rng.index(plan.voters),
            pinned: rng.per_mille(plan.pinned),
            writes: 0,
            session: None,
            number: 1,
            last_key: Bytes::new(),
            acknowledged: 1,
            seen: Timestamp::ZERO,
            version: Timestamp::ZERO,
            value: Bytes::new(),
            hold: None,
            rest: None,
            transaction: None,
            op: None,
            done: 0,
            stopped: false,
        };
        (0..plan.clients).map(client).collect()
    }

    /// Returns a value that nobody has written before.
    pub fn next_value(&mut self) -> Bytes {
        self.writes += 1;
        format!("{}-{}", self.name, self.writes).into()
    }

    /// Lets the client follow the leader from now on.
    pub fn unpin(&mut self) {
        self.pinned = false;
    }

    /// Stops the client after its current request or transaction.
    pub fn stop(&mut self) {
        self.stopped = true;
    }

    /// Lets a stopped client make requests again.
    pub fn resume(&mut self) {
        self.stopped = false;
    }

    /// Returns the number of requests that were answered.
    pub fn done(&self) -> u64 {
        self.done
    }

    /// Returns whether the client has no request or transaction running.
    pub fn is_idle(&self) -> bool {
        self.op.is_none() && self.transaction.is_none()
    }

    /// Gives a write the number of the previous one by mistake, if the record of that write identifies its
    /// request.
    fn reuse_number(&mut self, request: &mut Request, model: &Model) -> bool {
        let Request::Write(Write { attempt: Some(attempt), operations, .. }) = request else { return false };
        // Values are unique. Without a value, the two writes could be the same request.
        if !operations.iter().any(|operation| matches!(operation, Operation::Put { .. })) {
            return false;
        }
        let last = model.commands.get(&self.seen).and_then(Effects::record);
        let is_last = |record: &&Record| {
            (record.session, record.number + 1) == (attempt.session, attempt.number)
                && record.request.is_some()
                && record.number >= self.acknowledged
        };
        let Some(last) = last.filter(is_last) else { return false };
        attempt.number = last.number;
        true
    }

    /// Returns the request that it is making.
    pub fn request(&self) -> Option<&Request> {
        self.op.as_ref().map(|op| &op.request)
    }

    fn note(&mut self, request: &Request, response: &Response) {
        match response {
            Response::Session(session) => {
                (self.session, self.number, self.acknowledged) = (Some(*session), 1, 1)
            }
            Response::Write(
                WriteOutcome::Written { timestamp, .. } | WriteOutcome::Conflict { timestamp, .. },
            )
            | Response::Begun(timestamp)
            | Response::Claimed { timestamp, .. } => self.seen = *timestamp,
            Response::Settled(_)
            | Response::TxnStep(_)
            | Response::Changes(_)
            | Response::KeptAlive(_)
            | Response::Staged { .. }
            | Response::Resolved { .. }
            | Response::Locked(_)
            | Response::Renewed(_)
            | Response::Unlocked { .. }
            | Response::Etcd(_) => {}
            Response::Write(WriteOutcome::ConditionFailed { timestamp, version, value, .. }) => {
                (self.seen, self.version) = (*timestamp, *version);
                self.value = value.clone().unwrap_or_default();
            }
            Response::Value { timestamp, found } => {
                self.seen = *timestamp;
                if let Some(found) = found {
                    (self.version, self.value) = (found.version, found.value.clone());
                }
            }
            Response::Page { timestamp, page } => {
                self.seen = *timestamp;
                if let (Request::Read(Read { query: Query::Scan(scan), .. }), Some(resume)) =
                    (request, &page.resume)
                {
                    let (mut rest, resume) = (scan.clone(), resume.clone());
                    *(if scan.reverse { &mut rest.end } else { &mut rest.start }) = resume;
                    self.rest = Some((rest, *timestamp));
                }
            }
            Response::Hold { id } => {
                if let Request::Hold { timestamp, .. } = request {
                    self.hold = Some((*id, *timestamp));
                }
            }
            Response::Done => match request {
                Request::CloseSession { session } => self.session = self.session.filter(|own| own != session),
                Request::ReleaseHold { .. } => self.hold = None,
                _ => {}
            },
        }
        if is_numbered(request) {
            self.number += 1;
            self.last_key = key_of(request);
        }
    }
}

fn key_of(request: &Request) -> Bytes {
    let Request::Write(write) = request else { return Bytes::new() };
    Bytes::copy_from_slice(write.first_key())
}

fn is_numbered(request: &Request) -> bool {
    matches!(request, Request::Write(Write { attempt: Some(_), .. }))
}

/// Returns a random host that is allowed to run.
fn somewhere(hosts: &[Host], rng: &mut Rng) -> usize {
    let open: Vec<usize> = (0..hosts.len()).filter(|host| !hosts[*host].held).collect();
    open.get(rng.index(open.len())).copied().unwrap_or_default()
}

impl World {
    /// A client starts a request, or retries one.
    pub(super) fn wake(&mut self, client: usize) -> Result<(), Violation> {
        if self.clients[client].op.as_ref().is_some_and(|op| op.token.is_none()) {
            return self.attempt(client);
        }
        let state = &self.clients[client];
        if state.op.is_some() || state.stopped && state.is_idle() {
            return Ok(());
        }
        if self.now < self.idle_until {
            self.queue.push(self.idle_until, Event::Wake { client });
            return Ok(());
        }
        let Some(mut request) = self.choose(client) else { return Ok(()) };
        self.use_barrier(client, &mut request);
        self.spare_records(&mut request);
        match request {
            Request::ReleaseHold { id } => self.monitor.rules.release(id),
            Request::CloseSession { session } => self.monitor.rules.close(session),
            _ => {}
        }
        // Only the range of the first write can detect the mistake.
        let is_detected = !self.plan.splits || self.clients[client].last_key == key_of(&request);
        let reuses_number = self.rng.client.per_mille(40)
            && is_detected
            && self.clients[client].transaction.is_none()
            && self.clients[client].reuse_number(&mut request, &self.monitor.model);
        self.moments += 1;
        self.operations += 1;
        let (invoked, invoked_at) = (self.moments, self.now);
        self.clients[client].op = Some(Op {
            request,
            invoked,
            invoked_at,
            attempts: 0,
            token: None,
            maybe: false,
            settles: false,
            reuses_number,
        });
        self.attempt(client)
    }

    /// Points a client to a host that considers itself the leader of the request's range, as a cache of routes would. That
    /// host may be deposed.
    fn route(&mut self, client: usize) {
        let state = &self.clients[client];
        let Some(op) = state.op.as_ref().filter(|_| self.monitor.is_split() && !state.pinned) else { return };
        let leaders = self.leaders_for(&op.request);
        if op.attempts == 0 && !leaders.is_empty() {
            self.clients[client].leader = self.rng.client.pick(&leaders);
        }
    }

    /// Returns the hosts that consider themselves the leader of a request's range.
    fn leaders_for(&self, request: &Request) -> Vec<usize> {
        let range = request.position().map_or(FIRST_RANGE, |position| self.monitor.range_at(position));
        let leads = |host: &usize| {
            self.replica(*host, range).is_some_and(|status| status.raft.role == RoleKind::Leader)
        };
        (0..self.hosts.len()).filter(leads).collect()
    }

    /// Sends the request of a watch or a holder, and returns its token. It counts as lost after `timeout`.
    pub(super) fn send_once(&mut self, request: Request, timeout: u64) -> u64 {
        let leaders = self.leaders_for(&request);
        let rng = &mut self.rng.client;
        let host = if leaders.is_empty() || rng.per_mille(50) {
            somewhere(&self.hosts, rng)
        } else {
            rng.pick(&leaders)
        };
        self.send_once_to(host, request, timeout)
    }

    /// The same to a certain host.
    pub(super) fn send_once_to(&mut self, host: usize, request: Request, timeout: u64) -> u64 {
        let token = self.token();
        self.queue.push(
            self.now + self.rng.client.range(50_000, 1_500_000),
            Event::Request { host, token, request: Box::new(request) },
        );
        self.queue.push(self.now + timeout, Event::Lost { token });
        token
    }

    /// Takes an answer if it is for such a request. Returns whether it is.
    pub(super) fn answered_once(
        &mut self,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<bool, Violation> {
        Ok(self.watch_answered(token, answer)
            || self.holder_answered(token, answer)?
            || self.stager_answered(token, answer)?
            || self.locker_answered(token, answer)
            || self.etcd_answered(token, answer)?)
    }

    fn attempt(&mut self, client: usize) -> Result<(), Violation> {
        self.route(client);
        let token = self.token();
        let rng = &mut self.rng.client;
        let state = &mut self.clients[client];
        let Some(op) = &mut state.op else { return Ok(()) };
        op.attempts += 1;
        op.token = Some(token);
        let mut request = match &op.request {
            Request::Write(Write { attempt: Some(attempt), .. }) if op.settles => {
                Request::Settle { attempt: *attempt, key: key_of(&op.request) }
            }
            request => request.clone(),
        };
        if let Request::Write(write) = &mut request
            && op.attempts > 1
        {
            rng.shuffle(&mut write.operations);
        }
        // A second attempt, or the question about the outcome, may arrive while the write is undecided.
        let rival = match &request {
            Request::Write(Write { attempt: Some(attempt), .. })
                if !op.reuses_number && rng.per_mille(self.plan.rivals) =>
            {
                op.maybe = true;
                Some(if rng.coin() {
                    request.clone()
                } else {
                    Request::Settle { attempt: *attempt, key: key_of(&request) }
                })
            }
            _ => None,
        };
        let anywhere = match &request {
            Request::Begin => 300,
            Request::Read(Read { consistency: Consistency::Linearizable | Consistency::Latest, .. }) => 300,
            Request::Read(_) if self.monitor.is_split() => 300,
            Request::Read(_) => 700,
            _ => 0,
        };
        let stray = !state.pinned && rng.per_mille(self.plan.stray.max(anywhere));
        let host = if stray { somewhere(&self.hosts, rng) } else { state.leader };
        let late = if rng.per_mille(self.plan.late) { self.plan.client_timeout * 6 } else { 1_500_000 };
        let at = self.now + rng.range(50_000, late);
        self.waiting.insert(token, client);
        self.queue.push(at, Event::Request { host, token, request: Box::new(request) });
        self.queue.push(self.now + self.plan.client_timeout, Event::GiveUp { client, token });
        if let Some(rival) = rival {
            let (at, token) = (at + self.rng.client.below(self.plan.election / 20), self.token());
            self.queue.push(at, Event::Request { host, token, request: Box::new(rival) });
        }
        Ok(())
    }

    /// An attempt takes too long.
    pub(super) fn give_up(&mut self, client: usize, token: u64) -> Result<(), Violation> {
        self.waiting.remove(&token);
        let state = &mut self.clients[client];
        let Some(op) = state.op.as_mut().filter(|op| op.token == Some(token)) else { return Ok(()) };
        op.maybe |= !matches!(
            op.request,
            Request::Read(_) | Request::Begin | Request::Claim { .. } | Request::ReleaseClaims { .. }
        );
        if !state.pinned {
            state.leader = somewhere(&self.hosts, &mut self.rng.client);
        }
        self.again(client)
    }

    /// Schedules another attempt if that is safe, or ends the request.
    fn again(&mut self, client: usize) -> Result<(), Violation> {
        let attempts = if self.clients[client].pinned { FEW_ATTEMPTS } else { ATTEMPTS };
        let Some(op) = &mut self.clients[client].op else { return Ok(()) };
        op.token = None;
        let harmless = matches!(op.request, Request::Read(_) | Request::CloseSession { .. });
        let safe = harmless || is_numbered(&op.request) || !op.maybe;
        if op.maybe && is_numbered(&op.request) && !op.reuses_number {
            let last = op.attempts + SETTLING_ATTEMPTS >= attempts;
            op.settles = last || op.settles || self.rng.client.per_mille(200);
        }
        if safe && op.attempts < attempts {
            let at = self.now + self.rng.client.range(1_000_000, self.plan.election / 6);
            self.queue.push(at, Event::Wake { client });
            return Ok(());
        }
        let outcome = if op.maybe { Outcome::Unknown } else { Outcome::Refused(RequestError::NoLeader) };
        if is_numbered(&op.request) {
            // The outcome of this write will never be acknowledged.
            self.clients[client].session = None;
        }
        self.end(client, outcome);
        Ok(())
    }

    fn end(&mut self, client: usize, outcome: Outcome) {
        let Some(op) = self.clients[client].op.take() else { return };
        self.advance_transaction(client, &op.request, &outcome);
        let think = if self.clients[client].is_idle() { self.plan.think } else { self.plan.think / 8 };
        let at = self.now + self.rng.client.below(think);
        self.queue.push(at, Event::Wake { client });
        if op.reuses_number {
            // Whatever the answer is, it belongs to none of the executed writes.
            return;
        }
        self.moments += 1;
        self.trace.note(self.now, [10, client as u64, op.invoked, self.moments], || {
            format!("client {client} ends {:?}: {outcome:?}", op.request)
        });
        self.history.push(Done {
            client,
            request: op.request,
            invoked: op.invoked,
            invoked_at: op.invoked_at,
            returned: self.moments,
            returned_at: self.now,
            outcome,
        });
    }

    /// An answer arrives.
    pub(super) fn take_client_response(
        &mut self,
        token: u64,
        answer: Result<Response, RequestError>,
    ) -> Result<(), Violation> {
        if self.answered_once(token, &answer)? {
            return Ok(());
        }
        let Some(client) = self.waiting.remove(&token) else { return self.split_answered(token, &answer) };
        let state = &mut self.clients[client];
        let Some(op) = state.op.as_mut().filter(|op| op.token == Some(token)) else { return Ok(()) };
        let error = match answer {
            Ok(response) if op.reuses_number => {
                let detail = format!("client {client} receives {response:?}");
                return Err(Violation::new("a number of a session is for one write", detail));
            }
            Ok(Response::Settled(None)) => {
                self.coverage.hit(Mark::SettledNever);
                return self.given_up(client);
            }
            Ok(response) => {
                let response = match response {
                    Response::Settled(Some(outcome)) => {
                        self.coverage.hit(Mark::SettledDone);
                        Response::Write(outcome)
                    }
                    response => response,
                };
                let request = op.request.clone();
                state.done += 1;
                state.note(&request, &response);
                self.end(client, Outcome::Answered(response));
                return Ok(());
            }
            Err(error) => error,
        };
        match &error {
            RequestError::NotLeader { leader } => {
                self.look_for_leader(client, *leader);
                self.again(client)
            }
            RequestError::NoLeader | RequestError::Removed | RequestError::Busy { .. } => self.again(client),
            RequestError::Locked { key, .. } if key.is_empty() => Err(Violation::new(
                "clients are refused for a reason",
                format!("client {client} receives: {error}"),
            )),
            RequestError::Locked { .. } => {
                self.coverage.hit(Mark::LockStranded);
                self.again(client)
            }
            RequestError::LockedBy { .. } | RequestError::RowLocked { .. }
                if matches!(op.request, Request::Write(_)) =>
            {
                self.again(client)
            }
            RequestError::DiskReserve { nodes } => {
                self.coverage.hit(Mark::DiskReserve);
                let was_short = |node| self.address.get(node).is_some_and(|host| self.hosts[*host].was_short);
                if nodes.is_empty() || !nodes.iter().all(was_short) {
                    let detail = format!("client {client} receives: {error}");
                    return Err(Violation::new("only nodes short of space are reported as such", detail));
                }
                self.again(client)
            }
            RequestError::OutcomeUnknown => {
                op.maybe = true;
                self.again(client)
            }
            RequestError::GivenUp { .. } => self.given_up(client),
            RequestError::Invalid { .. } if op.reuses_number => {
                self.coverage.hit(Mark::NumberReused);
                self.refused(client, error)
            }
            RequestError::SessionExpired { session } => {
                if !self.monitor.rules.is_expired(*session) {
                    let detail = format!("client {client} receives: {error}");
                    return Err(Violation::new("only expired sessions are refused as expired", detail));
                }
                self.refused(client, error)
            }
            RequestError::TooOld { timestamp, oldest } => {
                if !self.monitor.rules.is_too_old(*timestamp, *oldest) {
                    let threshold = self.monitor.rules.threshold;
                    let detail = format!("client {client} receives: {error}; the threshold is {threshold}");
                    return Err(Violation::new("too old for a reason", detail));
                }
                self.refused(client, error)
            }
            // A timestamp refused as in the future is checked at the end of the run, against everything
            // acknowledged before.
            RequestError::InTheFuture { .. } | RequestError::TooStale => self.refused(client, error),
            RequestError::TooLarge { .. } => {
                self.coverage.hit(Mark::TooLarge);
                self.refused(client, error)
            }
            RequestError::Invalid { .. } if matches!(&op.request, Request::Write(write) if is_invalid(write)) => {
                self.refused(client, error)
            }
            RequestError::Invalid { .. }
            | RequestError::AlreadyAcknowledged { .. }
            | RequestError::NotOwner { .. }
            | RequestError::LockedBy { .. }
            | RequestError::RowLocked { .. }
            | RequestError::SpansRanges { .. }
            | RequestError::NeedsUpgrade { .. }
            | RequestError::BookmarkChanged
            | RequestError::PolicyChanged => {
                let detail = format!("client {client} receives: {error}");
                Err(Violation::new("clients are refused for a reason", detail))
            }
        }
    }

    /// The write was not executed and never will be.
    fn given_up(&mut self, client: usize) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        let Some(Request::Write(Write { attempt: Some(attempt), .. })) =
            state.op.as_ref().map(|op| &op.request)
        else {
            return Ok(());
        };
        let error = RequestError::GivenUp { session: attempt.session, number: attempt.number };
        state.number += 1;
        self.end(client, Outcome::Refused(error));
        Ok(())
    }

    fn refused(&mut self, client: usize, error: RequestError) -> Result<(), Violation> {
        let state = &mut self.clients[client];
        let Some(op) = &state.op else { return Ok(()) };
        let outcome = if op.maybe { Outcome::Unknown } else { Outcome::Refused(error.clone()) };
        let expired = matches!(error, RequestError::SessionExpired { .. });
        if expired || op.maybe && is_numbered(&op.request) {
            state.session = None;
        }
        self.end(client, outcome);
        Ok(())
    }

    fn look_for_leader(&mut self, client: usize, leader: Option<NodeId>) {
        if self.clients[client].pinned {
            return;
        }
        let known = leader.and_then(|leader| self.address.get(&leader).copied());
        let elsewhere = || somewhere(&self.hosts, &mut self.rng.client);
        self.clients[client].leader = known.unwrap_or_else(elsewhere);
    }
}
