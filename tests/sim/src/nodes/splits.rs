//! An administrator who splits ranges, and the faults that strike right around a split.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::LOWEST_KEY;
use raft::RangeId;
use store::command::request::{Request, RequestError, Response};

use super::ambush::Ambush;
use super::coverage::Mark;
use super::event::Event;
use super::workload::KEYS;
use super::world::World;
use crate::kit::Violation;
use crate::kit::fault::{Blow, FaultKind, MemberOp};

/// Keys that no client chooses, so that some ranges stay empty and idle.
const BETWEEN: [&[u8]; 6] = [b"\0\0", b"a\0", b"b\0\0", b"bb", b"e", b"\xff\0"];
/// From this number of ranges with keys on, their leaders are spread over the nodes.
pub(super) const MANY: usize = 8;

/// The state of the administrator.
#[derive(Debug, Default)]
pub struct Splits {
    /// The keys of the splits that are not acknowledged yet.
    pub wanted: BTreeSet<Bytes>,
    /// The key of each request, by token.
    asked: BTreeMap<u64, Bytes>,
    /// The faults that wait for the next splits.
    blows: Vec<Blow>,
}

impl World {
    /// Asks for `count` splits at once. Some keys may be boundaries already.
    pub(super) fn want_splits(&mut self, count: usize, then: Option<Blow>, pick: u32) {
        let keys = KEYS.iter().chain(&BETWEEN).cycle().skip(pick as usize % (KEYS.len() + BETWEEN.len()));
        for key in keys.step_by(3).take(count).map(|key| Bytes::from_static(key)) {
            self.want_split(key);
        }
        self.splits.blows.extend(then);
    }

    /// Asks for a split at a key.
    pub(super) fn want_split(&mut self, key: Bytes) {
        if self.splits.wanted.insert(key.clone()) {
            self.queue.push(self.now, Event::Split { key });
        }
    }

    /// Sends the request for a split, again and again until it is acknowledged.
    pub(super) fn split(&mut self, key: Bytes) -> Result<(), Violation> {
        if !self.splits.wanted.contains(&key) {
            return Ok(());
        }
        let again = self.now + self.rng.operator.range(self.plan.election / 10, self.plan.election);
        self.queue.push(again, Event::Split { key: key.clone() });
        let leader = self.leader_of(self.monitor.range_of(&key)).filter(|_| self.rng.operator.per_mille(850));
        let host = leader.map_or_else(|| self.rng.operator.index(self.hosts.len()), |(host, _)| host);
        let token = self.token();
        self.splits.asked.insert(token, key.clone());
        self.dispatch(Event::Request { host, token, request: Box::new(Request::Split { key }) })
    }

    /// Checks an answer, if it belongs to a split.
    pub(super) fn split_answered(
        &mut self,
        token: u64,
        answer: &Result<Response, RequestError>,
    ) -> Result<(), Violation> {
        let Some(key) = self.splits.asked.remove(&token) else { return Ok(()) };
        self.trace.note(self.now, [23, token, 0, 0], || format!("split {token} at {key:?} ends: {answer:?}"));
        match answer {
            Ok(Response::Done) if self.monitor.model.boundaries.contains(&key) => {
                self.splits.wanted.remove(&key);
                self.probe_retry(&key);
                self.regret_split(key);
                Ok(())
            }
            Err(
                RequestError::NotLeader { .. }
                | RequestError::NoLeader
                | RequestError::Removed
                | RequestError::Busy { .. }
                | RequestError::DiskReserve { .. }
                | RequestError::OutcomeUnknown,
            ) => Ok(()),
            _ => Err(Violation::new("a split is done or can be retried", format!("at {key:?}: {answer:?}"))),
        }
    }

    /// A host is the first to apply a split of `parent`.
    pub(super) fn split_applied(&mut self, host: usize, parent: RangeId) {
        let key = self.monitor.ranges[&parent].descriptor().end.clone();
        let child = &self.monitor.ranges[&self.monitor.range_of(&key)].state;
        self.coverage.hit_if(child.locks().iter().len() > 0, Mark::LocksSplit);
        self.coverage.hit_if(!child.commits().is_empty(), Mark::CommitsSplit);
        if key != LOWEST_KEY && !self.splits.wanted.contains(&key) {
            self.coverage.hit(if self.plan.settings.split_bytes > 0 {
                Mark::SplitBySize
            } else {
                Mark::SplitByLoad
            });
        }
        if key == LOWEST_KEY {
            self.leave_during_first_split();
        }
        // Ranges whose leaders share a node send no control messages to each other.
        if self.plan.transactions > 0 && self.rng.fault.per_mille(700) {
            let at = self.now + self.rng.fault.below(self.plan.election);
            self.queue.push(at, Event::Ambush { key, ambush: Ambush::Transfer });
        }

        self.coverage.hit(Mark::Split);
        self.coverage.hit_if(self.monitor.user_ranges().count() > MANY, Mark::ManyRanges);
        if let Some(blow) = self.splits.blows.pop() {
            self.coverage.hit_if(blow == Blow::PowerLoss && self.healing.is_none(), Mark::PowerLossAtSplit);
            let sync = self.plan.sync + self.plan.sync_jitter;
            let most = if blow == Blow::Strand {
                0
            } else {
                self.rng.fault.pick(&[0, sync, sync * 4, self.plan.election / 2])
            };
            self.queue.push(self.now + self.rng.fault.below(most), Event::Blow { host, blow });
        }
    }

    /// A fault strikes shortly after `host` has applied a split, or taken a step of a transaction.
    pub(super) fn blow(&mut self, host: usize, blow: Blow) -> Result<(), Violation> {
        if self.healing.is_some() || self.watch.is_some() || !self.hosts[host].is_live() {
            return Ok(());
        }
        let (pick, election) = (self.rng.fault.next() as u32, self.plan.election);
        let (down, length) =
            (self.rng.fault.below(election / 2), self.rng.fault.range(election, election * 4));
        let hit = match blow {
            Blow::PowerLoss => self.carry_out(FaultKind::CrashMany { mask: u32::MAX, down })?,
            Blow::Crash => self.carry_out(FaultKind::CrashMany { mask: 1 << host, down })?,
            Blow::Strand => {
                let other = self.victims().into_iter().rfind(|other| *other != host).unwrap_or(host);
                self.carry_out(FaultKind::CrashMany { mask: 1 << other, down: length / 2 })?
            }
            Blow::Isolate => self.strike(host, pick, FaultKind::Fade { pick, late: 0, after: 0, length })?,
            Blow::Wipe => {
                let hit = self.strike(host, pick, FaultKind::Wipe { pick, down })?;
                self.coverage.hit_if(hit, Mark::WipeAtSplit);
                hit
            }
            Blow::RemoveLeader => self.carry_out(FaultKind::Member { op: MemberOp::RemoveLeader, pick })?,
        };
        self.injected += u64::from(hit);
        self.trace.note(self.now, [24, host as u64, u64::from(hit), 0], || {
            format!("aimed fault on h{host}: {blow:?}, {hit}")
        });
        Ok(())
    }
}
