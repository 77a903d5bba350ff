//! Clients that take row locks. They commit under them, or only have them vouched for. Some stall until their locks have
//! expired, and some send a request twice.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use keys::Timestamp;
use store::command::intent::Mode;
use store::command::request::{
    Condition, Held, Operation, Request, RequestError, Response, Test, Write, WriteOutcome,
};
use store::command::row_lock::{Grant, IfLocked, LockRows, LockedRow, Locker, Renewal, Takes, UnlockRows};

use super::check::ensure;
use super::coverage::Mark;
use super::event::Event;
use super::history::{Done, Outcome};
use super::model::Model;
use super::plan::Plan;
use super::workload::{KEYS, key};
use super::world::World;
use crate::kit::Violation;

const MODES: [Mode; 6] =
    [Mode::KeyShare, Mode::Share, Mode::NoKeyUpdate, Mode::NoKeyUpdate, Mode::Update, Mode::Update];

/// The clients, and what they were told.
#[derive(Debug, Default)]
pub struct Lockers {
    all: Vec<Client>,
    /// The requests that are under way, each with its client and the moment and the time at which it was sent.
    pending: BTreeMap<u64, (usize, Request, u64, u64)>,
    granted: Vec<Holding>,
    /// The holdings that were vouched for, each with the time at which that was asked, and the timestamp of its commit.
    vouched: Vec<(Holding, u64, Option<Timestamp>)>,
    values: u64,
    are_stopped: bool,
}

#[derive(Debug, Default)]
struct Client {
    number: u64,
    wanted: Vec<(Bytes, Mode)>,
    held: Vec<Holding>,
    step: Step,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Step {
    #[default]
    Begin,
    Lock,
    /// It sends its request for a lock again, as the network may.
    Repeat,
    Commit,
    /// It asks whether its first lock is still held.
    Vouch,
    Unlock,
}

/// A lock as its client knows it.
#[derive(Clone, Debug)]
struct Holding {
    client: usize,
    key: Bytes,
    mode: Mode,
    grant: Grant,
    row: LockedRow,
    timestamp: Timestamp,
    /// When the client was told.
    since: u64,
}

impl Lockers {
    pub fn new(plan: &Plan) -> Self {
        Self { all: (0..plan.lockers).map(|_| Client::default()).collect(), ..Self::default() }
    }

    pub fn stop(&mut self) {
        self.are_stopped = true;
    }

    pub fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Checks what the clients were told against each other, and against the logs.
    pub fn check(&self, model: &Model) -> Result<(), Violation> {
        for own in self.granted.iter().filter(|own| own.mode > Mode::KeyShare) {
            let told = own.row.value.as_ref().map(|value| (own.row.version, value));
            ensure(told == model.get(&own.key, own.timestamp), "a lock returns the newest value", || {
                format!("{own:?}")
            })?;
        }
        for (own, until, committed) in &self.vouched {
            let is_other = |other: &Holding| {
                other.client != own.client && other.key == own.key && other.mode.conflicts_with(own.mode)
            };
            for (other, other_until, _) in self.vouched.iter().filter(|(other, ..)| is_other(other)) {
                let detail =
                    || format!("{own:?} until {until}, {committed:?}, and {other:?} until {other_until}");
                ensure(
                    *until <= other.since || *other_until <= own.since,
                    "two never hold a lock at once",
                    detail,
                )?;
                let is_seen = other.since < *until || *committed <= Some(other.timestamp);
                ensure(is_seen, "a holder sees the commit of the holder before", detail)?;
            }
            let Some(committed) = *committed else { continue };
            let mut at = own.timestamp;
            while let Some(version) =
                model.next_versions(own.key.clone(), [&own.key[..], &[0]].concat().into(), at).next()
                && version < committed
            {
                let is_allowed = own.mode == Mode::KeyShare && model.get(&own.key, version).is_some();
                ensure(is_allowed, "no write passes a row lock", || format!("{version:?} under {own:?}"))?;
                at = version;
            }
        }
        Ok(())
    }
}

impl World {
    /// A client makes its next request.
    pub(super) fn lock_rows(&mut self, at: usize) {
        if self.lockers.are_stopped {
            return;
        }
        let (Lockers { all, values, .. }, rng, election) =
            (&mut self.lockers, &mut self.rng.client, self.plan.election);
        let (own, keys) = (&mut all[at], &KEYS[..self.plan.keys]);
        if own.step == Step::Begin {
            let wanted = (0..rng.range(1, 2)).map(|_| (key(rng, keys), rng.pick(&MODES)));
            let wanted = Vec::from_iter(BTreeMap::from_iter(Vec::from_iter(wanted)));
            *own = Client { number: own.number + 1, wanted, held: Vec::new(), step: Step::Lock };
        }
        let locker = Locker { session: at as u64 + 1, number: own.number };
        let request = match own.step {
            Step::Begin | Step::Lock | Step::Repeat => Request::LockRows(Box::new(LockRows {
                locker,
                keys: own.wanted[if own.step == Step::Repeat { 0 } else { own.held.len() }..].to_vec(),
                if_locked: rng.pick(&[IfLocked::Wait(Duration::from_nanos(election)), IfLocked::Stop]),
                most: usize::MAX,
                takes: Takes::All,
                is_fair: rng.per_mille(300),
                since: Timestamp::ZERO,
                is_durable: rng.per_mille(100),
            })),
            Step::Commit => {
                let test = |of: &Holding| Test::Held(Held { grant: of.grant, mode: of.mode, stays: false });
                let conditions =
                    own.held.iter().map(|of| Condition { key: of.key.clone(), test: test(of) }).collect();
                let changed = own.held.iter().find(|of| of.mode > Mode::Share).filter(|_| rng.per_mille(500));
                *values += 1;
                let key = changed.map_or_else(|| key(rng, keys), |of| of.key.clone());
                let operations = vec![Operation::Put { key, value: format!("locked-{values}").into() }];
                Request::Write(Write { conditions, operations, ..Write::default() })
            }
            Step::Vouch => Request::RenewLocks(vec![(own.held[0].key.clone(), own.held[0].grant)]),
            Step::Unlock => {
                let (key, numbers) = (own.wanted[0].0.clone(), locker.number..locker.number + 1);
                Request::UnlockRows(UnlockRows { session: locker.session, numbers, key })
            }
        };
        let token = self.send_once(request.clone(), 3 * election);
        self.moments += 1;
        self.lockers.pending.insert(token, (at, request, self.moments, self.now));
    }

    /// Takes an answer if it is for such a client. Returns whether it is.
    pub(super) fn locker_answered(&mut self, token: u64, answer: &Result<Response, RequestError>) -> bool {
        let Some((at, request, invoked, invoked_at)) = self.lockers.pending.remove(&token) else {
            return false;
        };
        let (Lockers { all, granted, vouched, .. }, rng, election) =
            (&mut self.lockers, &mut self.rng.client, self.plan.election);
        let (own, mut pause) = (&mut all[at], rng.below(election / 20));
        let finish = rng.pick(&[Step::Commit, Step::Commit, Step::Vouch]);
        own.step = match (own.step, answer) {
            (Step::Lock, Ok(Response::Locked(locked))) => {
                for (row, (key, mode)) in locked.rows.iter().zip(own.wanted[own.held.len()..].to_vec()) {
                    let Some(grant) = row.grant else { break };
                    let (row, timestamp) = (row.clone(), locked.timestamp);
                    own.held.push(Holding { client: at, key, mode, grant, row, timestamp, since: self.now });
                    granted.extend(own.held.last().cloned());
                }
                self.coverage.hit_if(!locked.blockers.is_empty(), Mark::RowLockRefused);
                if own.held.len() == own.wanted.len() {
                    // The longest pause outlasts the locks.
                    let longest = election * rng.pick(&[1, 1, 1, 10, 10, 80]) / 20;
                    pause = rng.below(longest);
                    if pause > election && rng.per_mille(500) { Step::Repeat } else { finish }
                } else if rng.per_mille(700) {
                    Step::Lock
                } else {
                    Step::Unlock
                }
            }
            (Step::Repeat, _) => finish,
            (Step::Commit, Ok(Response::Write(WriteOutcome::Written { timestamp, .. }))) => {
                self.coverage.hit(Mark::CommittedUnderLocks);
                vouched.extend(own.held.drain(..).map(|held| (held, invoked_at, Some(*timestamp))));
                Step::Begin
            }
            (Step::Vouch, Ok(Response::Renewed(renewals))) if renewals[0] != Renewal::Lost => {
                vouched.push((own.held[0].clone(), invoked_at, None));
                Step::Unlock
            }
            (Step::Commit | Step::Vouch, Ok(_)) => {
                self.coverage.hit(Mark::RowLockLost);
                Step::Unlock
            }
            (Step::Unlock, _) => {
                own.wanted.remove(0);
                if own.wanted.is_empty() { Step::Begin } else { Step::Unlock }
            }
            _ => Step::Unlock,
        };
        if own.step == Step::Begin {
            pause = rng.below(election / 2);
        }
        self.queue.push(self.now.max(self.idle_until) + pause, Event::LockRows { locker: at });
        // The model cannot tell why a lock was lost.
        if let Request::Write(_) = request
            && !matches!(answer, Ok(Response::Write(WriteOutcome::ConditionFailed { .. })))
        {
            self.moments += 1;
            let client = self.clients.len() + self.plan.holders + self.plan.stagers + at;
            let outcome = answer.clone().map_or(Outcome::Unknown, Outcome::Answered);
            let (returned, returned_at) = (self.moments, self.now);
            self.history.push(Done { client, request, invoked, invoked_at, returned, returned_at, outcome });
        }
        true
    }
}
