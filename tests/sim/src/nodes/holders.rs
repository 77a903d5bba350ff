//! Clients that take locks with leases. They keep them alive, write under them, release them, or go on writing without
//! keeping them alive.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use storage::Ttl;
use store::command::effects::Body;
use store::command::request::{
    Condition, LeaseId, Operation, Request, RequestError, Response, Test, Write, WriteOutcome,
};
use store::mutant::Mutant;

use super::check::ensure;
use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::monitor::Monitor;
use super::plan::Plan;
use super::rules::at_least;
use super::workload::{KEYS, key};
use super::world::World;
use crate::kit::Violation;

/// The keys of the locks. They lie between those of the other clients.
const LOCKS: [&[u8]; 2] = [b"a!", b"c!"];

/// The holders, and what they were told.
#[derive(Debug, Default)]
pub struct Holders {
    all: Vec<Holder>,
    pending: BTreeMap<u64, Sent>,
    /// Leases, each with a time before which it must not expire.
    promised: Vec<(LeaseId, u64)>,
    /// Leases, each with a time at which it was called gone.
    gone: Vec<(LeaseId, u64)>,
    /// Leases, each with the timestamp of a write under it.
    fenced: Vec<(LeaseId, Timestamp)>,
    values: u64,
    are_stopped: bool,
    /// A bug of the clients.
    pub mutant: Option<Mutant>,
}

#[derive(Debug, Default)]
struct Holder {
    lease: Option<LeaseId>,
    /// Whether it has stopped keeping that lease alive.
    is_negligent: bool,
}

/// A request. It is sent once, so it needs no session.
#[derive(Debug)]
struct Sent {
    holder: usize,
    /// The lease that it is made under. `None` if it asks for one.
    lease: Option<LeaseId>,
    request: Request,
    invoked: u64,
    invoked_at: u64,
}

impl Holders {
    pub fn new(plan: &Plan) -> Self {
        Self { all: (0..plan.holders).map(|_| Holder::default()).collect(), ..Self::default() }
    }

    pub fn stop(&mut self) {
        self.are_stopped = true;
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    fn next_value(&mut self) -> Bytes {
        self.values += 1;
        format!("held-{}", self.values).into()
    }

    /// Checks what the holders were told against the logs.
    pub fn check(&self, monitor: &Monitor) -> Result<(), Violation> {
        let end = |lease: &LeaseId| {
            let end = [&lease.key[..], &[0]].concat().into();
            monitor.model.next_versions(lease.key.clone(), end, lease.version).next()
        };
        for (lease, until) in &self.promised {
            let expiry = end(lease).filter(|end| is_expiry(&monitor.model.commands[end].body));
            ensure(
                expiry.is_none_or(|end| monitor.applied_at[&end] >= *until),
                "a lease never ends early",
                || format!("{lease:?} was promised until {until}, and expired with {expiry:?}"),
            )?;
        }
        for (lease, at) in &self.gone {
            let has_ended = end(lease).is_some_and(|end| monitor.applied_at[&end] <= *at);
            ensure(has_ended, "only a lease that has ended is gone", || format!("{lease:?} at {at}"))?;
        }
        self.fenced.iter().try_for_each(|(lease, written)| {
            ensure(
                end(lease).is_none_or(|end| *written <= end),
                "no write commits after its lock is lost",
                || format!("{written:?} under {lease:?}"),
            )
        })
    }
}

/// Returns whether an entry deletes keys for no client. It then has no outcome to count them in.
pub fn is_expiry(body: &Body) -> bool {
    matches!(body, Body::Written(of) if of.deleted == 0 && of.changes.iter().any(|change| change.value.is_none()))
}

impl World {
    /// A holder makes its next request, whether or not the last one was answered.
    pub(super) fn hold_lock(&mut self, holder: usize) {
        if self.holders.are_stopped {
            return;
        }
        let Some(ttl) = Ttl::from_millis(self.plan.settings.limits.shortest_ttl_millis) else { return };
        let pause = self.rng.client.below(self.plan.election * 2 / 3);
        self.queue.push(self.now.max(self.idle_until) + pause, Event::HoldLock { holder });
        let (lease, request) = (self.holders.all[holder].lease.clone(), self.choose_under_lock(holder, ttl));
        let token = self.send_once(request.clone(), 3 * self.plan.election);
        self.moments += 1;
        let sent = Sent { holder, lease, request, invoked: self.moments, invoked_at: self.now };
        self.holders.pending.insert(token, sent);
    }

    fn choose_under_lock(&mut self, at: usize, ttl: Ttl) -> Request {
        let (holders, rng) = (&mut self.holders, &mut self.rng.client);
        // If this key is in a lower range than the lock, the lock's key takes part in a commit over both.
        let put = Operation::Put { key: key(rng, &KEYS[..self.plan.keys]), value: holders.next_value() };
        let write =
            |conditions, operations| Request::Write(Write { conditions, operations, ..Write::default() });
        let Some(lease) = holders.all[at].lease.clone() else {
            let (key, value) = (key(rng, &LOCKS), holders.next_value());
            let acquire = Operation::PutWithTtl { key: key.clone(), value, ttl };
            let operations = if rng.coin() { vec![acquire, put] } else { vec![acquire] };
            return write(vec![Condition { key, test: Test::Absent }], operations);
        };
        let holder = &mut holders.all[at];
        let fence = vec![Condition { key: lease.key.clone(), test: Test::VersionIs(lease.version) }];
        match rng.below(100) {
            0..50 if !holder.is_negligent => {
                holder.is_negligent = rng.per_mille(250);
                Request::KeepAlive(lease)
            }
            50..55 if !holder.is_negligent => write(fence, vec![Operation::Delete { key: lease.key }]),
            _ if holders.mutant == Some(Mutant::WritesUnfenced) => write(Vec::new(), vec![put]),
            _ => write(fence, vec![put]),
        }
    }

    /// Takes an answer if it is for a holder. Returns whether it is.
    pub(super) fn holder_answered(
        &mut self,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<bool, Violation> {
        if self.holders.pending.contains_key(&token) && answer.is_ok() && self.rng.client.per_mille(100) {
            let (at, answer) =
                (self.now + self.rng.client.below(self.plan.election), Box::new(answer.clone()));
            self.queue.push(at, Event::Response { token, answer });
            return Ok(true);
        }
        let Some(Sent { holder, lease, request, invoked, invoked_at }) = self.holders.pending.remove(&token)
        else {
            return Ok(false);
        };
        let from = if self.holders.mutant == Some(Mutant::CountsFromAnswer) { self.now } else { invoked_at };
        let until =
            from + at_least(Duration::from_millis(self.plan.settings.limits.shortest_ttl_millis.into()));
        match (&request, lease, answer) {
            (Request::Write(write), None, Ok(Response::Write(WriteOutcome::Written { timestamp, .. }))) => {
                let lease = LeaseId { key: write.conditions[0].key.clone(), version: *timestamp };
                self.holders.promised.push((lease.clone(), until));
                self.holders.all[holder] = Holder { lease: Some(lease.clone()), is_negligent: false };
                // Its range may not have heard of the commit yet.
                let (request, lease) = (Request::KeepAlive(lease.clone()), Some(lease));
                let token = self.send_once(request.clone(), 3 * self.plan.election);
                self.holders
                    .pending
                    .insert(token, Sent { holder, lease, request, invoked, invoked_at: self.now });
            }
            (_, Some(lease), Ok(Response::Write(WriteOutcome::Written { timestamp, .. }))) => {
                self.holders.fenced.push((lease, *timestamp));
            }
            (_, Some(lease), Ok(Response::KeptAlive(Some(_)))) => self.holders.promised.push((lease, until)),
            (_, Some(lease), Ok(response)) => {
                self.coverage.hit_if(matches!(response, Response::Write(_)), Mark::FencedOut);
                self.holders.all[holder].lease.take_if(|own| *own == lease);
                self.holders.gone.push((lease, self.now));
            }
            (Request::KeepAlive(_), _, Err(error @ RequestError::DiskReserve { .. }))
            | (_, _, Err(error @ RequestError::Invalid { .. })) => {
                return Err(Violation::new(
                    "clients are refused for a reason",
                    format!("{request:?}: {error}"),
                ));
            }
            _ => {}
        }
        if let Request::Write(_) = request {
            self.moments += 1;
            let (client, outcome) =
                (self.clients.len() + holder, answer.clone().map_or(Outcome::Unknown, Outcome::Answered));
            self.history.push(Done {
                client,
                request,
                invoked,
                invoked_at,
                returned: self.moments,
                returned_at: self.now,
                outcome,
            });
        }
        Ok(true)
    }
}
