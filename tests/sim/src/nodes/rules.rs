//! Invariants of the logs: what each entry may do, given the ones before it. They hold no matter who proposed
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use keys::Timestamp;
use raft::RangeId;
use storage::FIRST_RANGE;
use store::command::effects::{Body, Effects, Record};
use store::command::request::{Attempt, Limits};
use store::range::Hold;
use store::range::gc::LEAST_RETENTION;

use crate::kit::Violation;

#[derive(Debug)]
struct Session {
    last_active: Timestamp,
    acknowledged_below: u64,
}

/// The state of a range that a split has created.
#[derive(Clone, Debug)]
struct UserRange {
    last: Timestamp,
    threshold: Timestamp,
}

/// The state that the logs have led to.
#[derive(Debug)]
pub struct Rules {
    session_expiry: u64,
    limits: Limits,
    retention: u64,
    last: Timestamp,
    /// The time at which each timestamp was first applied by any host.
    applied_at: Vec<(u64, Timestamp)>,
    sessions: BTreeMap<Timestamp, Session>,
    closed: BTreeSet<Timestamp>,
    asked_to_close: BTreeSet<Timestamp>,
    /// Every write of a session that was ever recorded.
    recorded: BTreeSet<(Timestamp, u64)>,
    /// Sessions opened before this timestamp are either open or expired.
    pub session_floor: Timestamp,
    /// Each hold, with the earliest time at which it may end.
    holds: BTreeMap<u64, (Timestamp, u64)>,
    /// Holds that clients asked to release.
    released: BTreeSet<u64>,
    /// The oldest timestamp that can be read.
    pub threshold: Timestamp,
    user_ranges: BTreeMap<RangeId, UserRange>,
    /// The oracle may issue timestamps up to this one.
    ceiling: Timestamp,
    /// The writes that reached a node before the first range knew of their session's end or their acknowledgement.
    timely: BTreeSet<(Timestamp, u64)>,
    /// When the first range last learned of either, by session.
    narrowed_at: BTreeMap<Timestamp, u64>,
}

/// Returns the time that has certainly elapsed on every clock when one of them has measured `time`.
pub(super) fn at_least(time: Duration) -> u64 {
    let nanos = time.as_nanos() as u64;
    nanos - nanos / 20
}

impl Rules {
    /// Returns the rules for an empty log.
    pub fn new(session_expiry: Duration, limits: &Limits, retention: Duration) -> Self {
        Self {
            session_expiry: at_least(session_expiry),
            limits: *limits,
            retention: at_least(retention.max(LEAST_RETENTION)),
            last: Timestamp::ZERO,
            applied_at: Vec::new(),
            sessions: BTreeMap::new(),
            closed: BTreeSet::new(),
            asked_to_close: BTreeSet::new(),
            recorded: BTreeSet::new(),
            session_floor: Timestamp::ZERO,
            holds: BTreeMap::new(),
            released: BTreeSet::new(),
            threshold: Timestamp::ZERO,
            user_ranges: BTreeMap::new(),
            ceiling: Timestamp::ZERO,
            timely: BTreeSet::new(),
            narrowed_at: BTreeMap::new(),
        }
    }

    /// Returns whether the log has ended a session.
    pub fn is_expired(&self, session: Timestamp) -> bool {
        (session < self.session_floor || self.closed.contains(&session))
            && !self.sessions.contains_key(&session)
    }

    /// A client asks to close a session.
    pub fn close(&mut self, session: Timestamp) {
        self.asked_to_close.insert(session);
    }

    /// An attempt of a numbered write reaches a node.
    pub fn arrived(&mut self, attempt: &Attempt) {
        if self
            .sessions
            .get(&attempt.session)
            .is_some_and(|session| attempt.number >= session.acknowledged_below)
        {
            self.timely.insert((attempt.session, attempt.number));
        }
    }

    /// An attempt of a local write reaches a node. It may be dated back to `earliest`, and so before either.
    pub fn arrived_early(&mut self, attempt: &Attempt, earliest: u64) {
        if self.narrowed_at.get(&attempt.session).is_some_and(|at| *at >= earliest) {
            self.timely.insert((attempt.session, attempt.number));
        }
    }

    fn command_of_first(&mut self, now: u64, effects: &Effects) -> Result<(), Violation> {
        let before: Vec<_> =
            self.sessions.iter().map(|(id, session)| (*id, session.acknowledged_below)).collect();
        self.command(now, effects)?;
        let is_narrowed = |(id, below): &(Timestamp, u64)| {
            self.sessions.get(id).is_none_or(|of| of.acknowledged_below > *below)
        };
        self.narrowed_at.extend(before.into_iter().filter(is_narrowed).map(|(id, _)| (id, now)));
        Ok(())
    }

    /// A client asks to release a hold.
    pub fn release(&mut self, id: u64) {
        self.released.insert(id);
    }

    /// Returns whether a read may be refused as too old, given what has been collected so far.
    pub fn is_too_old(&self, timestamp: Timestamp, oldest: Timestamp) -> bool {
        timestamp < oldest && oldest <= self.threshold
    }

    /// Returns the highest timestamp that any host had applied `age` before `now`.
    fn older_than(&self, now: u64, age: u64) -> Timestamp {
        let count = self.applied_at.partition_point(|(at, _)| at + age <= now);
        count.checked_sub(1).map_or(Timestamp::ZERO, |at| self.applied_at[at].1)
    }

    /// Checks the next command of any range, which is applied for the first time at real time `now`.
    ///
    /// # Errors
    /// The invariant that the command violates.
    pub fn command_of(&mut self, range: RangeId, now: u64, effects: &Effects) -> Result<(), Violation> {
        let Some(state) = self.user_ranges.get_mut(&range) else {
            return self.command_of_first(now, effects);
        };
        let broken = |rule| Err(Violation::new(rule, format!("{effects:?} in range {range}")));
        if effects.timestamp <= state.last {
            return broken("timestamps rise along the log");
        }
        if effects.timestamp > self.ceiling {
            return broken("the oracle stays below its committed ceiling");
        }
        state.last = effects.timestamp;
        if let Some(write) = effects.record().map(|record| (record.session, record.number)) {
            if !self.recorded.insert(write) {
                return broken("a write of a session is executed once");
            }
            if !self.timely.contains(&write) {
                return broken("nothing expired or acknowledged is executed");
            }
        }
        match &effects.body {
            // The threshold of the first range is checked against the holds and the retention.
            Body::GcThreshold { threshold } if *threshold > self.threshold => {
                return broken("no range collects beyond the first");
            }
            Body::GcThreshold { threshold } if *threshold < state.threshold => {
                return broken("the GC threshold rises");
            }
            Body::GcThreshold { threshold } => state.threshold = *threshold,
            Body::Split(split) => {
                let state = state.clone();
                self.split(split.child, state)?;
            }
            Body::Tick
            | Body::Written(_)
            | Body::ConditionFailed(_)
            | Body::Conflict(_)
            | Body::GivenUp(_)
            | Body::ForgetSessions(_)
            | Body::KeepAlive(_)
            | Body::Pin(_)
            | Body::Merge(_)
            | Body::Lock(_)
            | Body::Commit(..)
            | Body::Resolve { .. }
            | Body::ForgetCommits(_)
            | Body::Stage(_)
            | Body::ResolveIntents(_)
            | Body::RowLocks(_)
            | Body::SetClusterVersion { .. } => {}
            _ => return broken("a command is in the right kind of range"),
        }
        Ok(())
    }

    fn split(&mut self, child: RangeId, state: UserRange) -> Result<(), Violation> {
        if child == FIRST_RANGE || self.user_ranges.insert(child, state).is_some() {
            return Err(Violation::new("the id of a range is used once", format!("range {child}")));
        }
        Ok(())
    }

    /// Checks the next command of the first range, which is applied for the first time at real time `now`.
    ///
    /// # Errors
    /// The invariant that the command violates.
    pub fn command(&mut self, now: u64, effects: &Effects) -> Result<(), Violation> {
        let timestamp = effects.timestamp;
        let broken = |rule, detail: String| Err(Violation::new(rule, format!("{detail} at {timestamp:?}")));
        if timestamp <= self.last {
            return broken("timestamps rise along the log", format!("{:?} came before", self.last));
        }
        if let Some(record) = effects.record() {
            self.record(record, timestamp)?;
        }
        match &effects.body {
            Body::OpenSession { .. } => {
                let session = Session { last_active: timestamp, acknowledged_below: 0 };
                self.sessions.insert(timestamp, session);
            }
            Body::CloseSession { session } => {
                let is_full = self.sessions.len() >= self.limits.sessions;
                if !self.asked_to_close.contains(session) && !is_full {
                    return broken("sessions stay open until they are closed", format!("{session:?}"));
                }
                self.sessions.remove(session);
                self.closed.insert(*session);
            }
            Body::ExpireSessions { floor } => {
                let ended = self.sessions.values().filter(|session| session.last_active < *floor).count();
                // One session may be ended to make room for another.
                let is_full = self.sessions.len() >= self.limits.sessions && ended == 1;
                if *floor > self.older_than(now, self.session_expiry) && !is_full {
                    return broken("sessions end by elapsed time", format!("floor {floor:?}"));
                }
                self.session_floor = self.session_floor.max(*floor);
                self.sessions.retain(|_, session| session.last_active >= *floor);
            }
            Body::GcThreshold { threshold } => {
                if *threshold > self.older_than(now, self.retention) {
                    return broken("versions are kept for the retention", format!("{threshold:?}"));
                }
                let held = self.holds.values().find(|(held, _)| held < threshold);
                if let Some((held, _)) = held {
                    return broken("versions are kept for holds", format!("{threshold:?}, held {held:?}"));
                }
                if *threshold < self.threshold {
                    return broken("the GC threshold rises", format!("{threshold:?}"));
                }
                self.threshold = *threshold;
            }
            Body::Hold { id, timestamp: held, expires, owner } => {
                if *held < self.threshold {
                    return broken("held versions can be read", format!("{held:?} < {:?}", self.threshold));
                }
                let lasts = Hold { timestamp: *held, expires: *expires, owner: *owner }.duration(*id);
                self.holds.insert(*id, (*held, now + at_least(lasts)));
            }
            Body::ReleaseHold { id } => {
                let early = self.holds.remove(id).filter(|(_, until)| now < *until);
                if early.is_some() && !self.released.contains(id) {
                    return broken("holds last as long as they were asked for", format!("hold {id}"));
                }
            }
            Body::Split(split) => {
                self.split(split.child, UserRange { last: timestamp, threshold: self.threshold })?
            }
            Body::Ceiling(ceiling) => self.ceiling = self.ceiling.max(ceiling.timestamp),
            Body::SessionsUsed(uses) => {
                for used in uses {
                    if let Some(session) = self.sessions.get_mut(&used.session) {
                        session.last_active = session.last_active.max(used.last_active);
                        session.acknowledged_below = session.acknowledged_below.max(used.acknowledged_below);
                    }
                }
            }
            Body::ForgetSessions(_)
            | Body::Followed { .. }
            | Body::Pin(_)
            | Body::Merge(_)
            | Body::Lock(_)
            | Body::Commit(..)
            | Body::Resolve { .. }
            | Body::ForgetCommits(_) => {
                return broken("a command is in the right kind of range", format!("{:?}", effects.body));
            }
            Body::Tick
            | Body::Bookmark { .. }
            | Body::Barrier(_)
            | Body::Etcd(_)
            | Body::Stage(_)
            | Body::ResolveIntents(_)
            | Body::RowLocks(_)
            | Body::KeepAlive(_)
            | Body::Written(_)
            | Body::ConditionFailed(_)
            | Body::Conflict(_)
            | Body::GivenUp(_)
            | Body::SetPolicy { .. }
            | Body::SetLayout(_)
            | Body::Described(_)
            | Body::SetClusterVersion { .. } => {}
        }
        self.last = timestamp;
        self.applied_at.push((now, timestamp));
        Ok(())
    }

    fn record(&mut self, record: &Record, timestamp: Timestamp) -> Result<(), Violation> {
        let Record { session: id, number, acknowledged_below, .. } = *record;
        let what = format!("write {number} of session {id:?} at {timestamp:?}");
        let Some(session) = self.sessions.get_mut(&id) else {
            return Err(Violation::new("nothing of an expired session is executed", what));
        };
        if !self.recorded.insert((id, number)) {
            return Err(Violation::new("a write of a session is executed once", what));
        }
        if number < session.acknowledged_below {
            return Err(Violation::new("nothing acknowledged is executed again", what));
        }
        session.last_active = timestamp;
        session.acknowledged_below = session.acknowledged_below.max(acknowledged_below);
        Ok(())
    }
}
