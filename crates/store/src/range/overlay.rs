//! The effects that the current leadership has proposed but not applied yet. Only evaluation sees them, on top of the
//! applied state, because they may still be lost.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::{LogIndex, LogPosition, Term};
use storage::Ttl;

use super::etcd;
use super::intents::PendingIntents;
use super::row_locks::RowLocks;
use super::state::{Hold, Lease, RangeState, Recorded, Session};
use crate::command::effects::{Body, Ceiling, Change, Effects};
use crate::command::intent::Holders;
use crate::command::layout::Layout;
use crate::command::request::Query;
use crate::command::transaction::{Lock, Locks};
use crate::mutant::{Mutant, planted};
use crate::types::Owner;

/// Searching for one key in flight takes about as long as walking past this many.
const KEYS_PER_SEARCH: usize = 16;

/// The effects in flight of one leadership. The overlay is dropped as a whole when the leadership ends.
#[derive(Clone, Debug)]
pub struct Overlay {
    term: Term,
    /// The last accepted entry, or the last applied one if there is none.
    last: LogIndex,
    /// The highest timestamp that is applied or in flight.
    timestamp: Timestamp,
    in_flight: VecDeque<(LogIndex, Effects)>,
    /// The latest version in flight of each key.
    keys: BTreeMap<Bytes, PendingVersion>,
    /// How many changes in flight begin a lease.
    new_leases: usize,
    sessions: BTreeMap<Timestamp, PendingSession>,
    /// All locks after the effects in flight, including the applied ones.
    locks: Locks,
    /// The locks whose changes are in flight, by the entry that resolves them.
    resolved: BTreeMap<LogIndex, Arc<Lock>>,
    /// The timestamps of the commits in flight, by transaction.
    commits: BTreeMap<Timestamp, Timestamp>,
    /// All holders of intents after the effects in flight, including the applied ones.
    holders: Holders,
    /// All row locks, including those that are only in this leader's memory.
    pub(crate) row_locks: RowLocks,
    pub(super) intents: PendingIntents,
    pub(super) etcd: etcd::Pending,
}

/// The latest version in flight of a key.
#[derive(Clone, Debug)]
pub(super) struct PendingVersion {
    pub(super) index: LogIndex,
    pub(super) version: Timestamp,
    pub(super) value: Option<Bytes>,
    pub(super) ttl: Option<Ttl>,
}

/// The state of a session after the effects in flight.
#[derive(Clone, Debug)]
pub(super) struct PendingSession {
    /// The last entry in flight that affects the session.
    touched: LogIndex,
    pub(super) expired: bool,
    last_active: Timestamp,
    pub(super) acknowledged_below: u64,
    pub(super) writes: BTreeMap<u64, (LogIndex, Recorded)>,
}

impl PendingSession {
    fn new(touched: LogIndex, last_active: Timestamp) -> Self {
        Self { touched, expired: false, last_active, acknowledged_below: 0, writes: BTreeMap::new() }
    }
}

impl Overlay {
    /// Returns the overlay of the leadership of `term`, or `None` until the first entry of the term is applied. Nothing
    /// may be evaluated earlier, because the proposals of earlier leaders must be applied first.
    #[must_use]
    pub fn begin(term: Term, state: &RangeState) -> Option<Self> {
        let applied = state.applied();
        (applied.position.term == term || planted(Mutant::EvaluatesBeforeNoop)).then(|| Self {
            term,
            last: applied.position.index,
            timestamp: if planted(Mutant::TimestampsGoBack) { Timestamp::ZERO } else { applied.timestamp },
            in_flight: VecDeque::new(),
            keys: BTreeMap::new(),
            new_leases: 0,
            sessions: BTreeMap::new(),
            locks: state.locks().clone(),
            resolved: BTreeMap::new(),
            commits: BTreeMap::new(),
            holders: state.holders().clone(),
            row_locks: RowLocks::begin(term, state),
            intents: PendingIntents::default(),
            etcd: etcd::Pending::default(),
        })
    }

    /// Implements a planted bug: keeps the effects of an earlier leadership.
    pub(crate) fn survive(self, term: Term) -> Self {
        Self { term, ..self }
    }

    /// Adds the effects of the last evaluation after the log has accepted them. `state` is the state that they were
    /// evaluated on.
    ///
    /// # Panics
    /// The entry belongs to another leadership, or does not follow the last accepted one.
    pub fn accept(&mut self, state: &RangeState, position: LogPosition, effects: Effects) {
        let LogPosition { term, index } = position;
        assert_eq!(term, self.term, "an overlay belongs to one leadership");
        assert!(index > self.last, "entries are accepted in order");
        assert!(effects.may_follow(self.timestamp), "timestamps must rise along the log");
        let timestamp = effects.timestamp;
        match &effects.body {
            Body::Written(written) => self.change(&written.changes, index, timestamp),
            Body::Commit(written, commit) => {
                self.change(&written.changes, index, timestamp);
                self.commits.insert(commit.transaction, timestamp);
            }
            Body::Etcd(update) => self.etcd.accept(state.etcd(), index, update),
            Body::Lock(lock) => self.locks.insert(Arc::clone(lock)),
            Body::Resolve { transaction, committed } => {
                if let Some((lock, committed)) = self.locks.remove(*transaction).zip(*committed)
                    && !planted(Mutant::ResolveMissedInFlight)
                {
                    self.change(&lock.changes, index, committed);
                    self.resolved.insert(index, lock);
                }
            }
            Body::Stage(staged) => {
                self.holders.stage(staged);
                self.intents.stage(staged, index, timestamp);
            }
            Body::ResolveIntents(resolved) => {
                self.holders.resolve(resolved);
                self.intents.resolve(resolved, index);
                self.change(&resolved.changes, index, resolved.version);
            }
            Body::Split(split) => {
                let lower = Bounds { end: split.key.clone(), ..state.descriptor().bounds() };
                (self.locks, self.holders) = (self.locks.within(&lower), self.holders.within(&lower));
                self.row_locks.keep_within(&lower);
            }
            Body::OpenSession { .. } => {
                self.sessions.insert(timestamp, PendingSession::new(index, timestamp));
            }
            Body::CloseSession { session: id } => {
                let last_active = state.sessions().get(id).map_or(*id, |session| session.last_active);
                let session =
                    self.sessions.entry(*id).or_insert_with(|| PendingSession::new(index, last_active));
                (session.touched, session.expired) = (index, !planted(Mutant::CloseMissedInFlight));
            }
            Body::ExpireSessions { floor } => self.expire_sessions(state, index, *floor),
            Body::SessionsUsed(uses) => {
                for used in uses {
                    let Some(applied) = state.sessions().get(&used.session) else { continue };
                    let new = || PendingSession::new(index, applied.last_active);
                    let session = self.sessions.entry(used.session).or_insert_with(new);
                    (session.touched, session.last_active) =
                        (index, session.last_active.max(used.last_active));
                }
            }
            _ => {}
        }
        if let Some(record) = effects.record() {
            let recorded = Recorded::of(&effects);
            let session =
                self.sessions.entry(record.session).or_insert_with(|| PendingSession::new(index, timestamp));
            session.touched = index;
            session.last_active = timestamp;
            session.acknowledged_below = session.acknowledged_below.max(record.acknowledged_below);
            session.writes.insert(record.number, (index, recorded));
        }
        self.last = index;
        self.timestamp = timestamp;
        self.in_flight.push_back((index, effects));
    }

    fn change(&mut self, changes: &[Change], index: LogIndex, version: Timestamp) {
        for Change { key, value, ttl } in changes {
            self.new_leases += usize::from(ttl.is_some());
            self.keys.insert(key.clone(), PendingVersion { index, version, value: value.clone(), ttl: *ttl });
        }
    }

    fn changes_applied(&mut self, changes: &[Change], index: LogIndex) {
        self.new_leases -= changes.iter().filter(|change| change.ttl.is_some()).count();
        if changes.len() * KEYS_PER_SEARCH >= self.keys.len() {
            return self.keys.retain(|_, pending| pending.index != index);
        }
        for change in changes {
            if self.keys.get(&change.key).is_some_and(|pending| pending.index == index) {
                self.keys.remove(&change.key);
            }
        }
    }

    fn expire_sessions(&mut self, state: &RangeState, index: LogIndex, floor: Timestamp) {
        for (id, session) in state.sessions() {
            if session.last_active < floor && !self.sessions.contains_key(id) {
                self.sessions.insert(*id, PendingSession::new(index, session.last_active));
            }
        }
        for session in self.sessions.values_mut() {
            if session.last_active < floor && !session.expired {
                session.touched = index;
                session.expired = true;
            }
        }
    }

    /// Removes all effects up to `index`, which are now part of the applied state.
    pub fn applied(&mut self, index: LogIndex) {
        while let Some((at, effects)) = self.in_flight.pop_front_if(|(at, _)| *at <= index) {
            if let Body::Written(written) | Body::Commit(written, _) = &effects.body {
                self.changes_applied(&written.changes, at);
            } else if let Body::Etcd(update) = &effects.body {
                self.etcd.applied(at, update);
            } else if let Body::Stage(staged) = &effects.body {
                self.intents.applied(staged.holder, index);
            } else if let Body::ResolveIntents(resolved) = &effects.body {
                self.intents.applied(resolved.holder, index);
                self.changes_applied(&resolved.changes, at);
            } else if let Some(lock) = self.resolved.remove(&at) {
                self.changes_applied(&lock.changes, at);
            }
            if let Body::Commit(_, commit) = &effects.body {
                self.commits.remove(&commit.transaction);
            }
            if let Some(record) = effects.record() {
                if let Some(session) = self.sessions.get_mut(&record.session) {
                    session.writes.remove(&record.number);
                    if session.touched == at {
                        self.sessions.remove(&record.session);
                    }
                }
            } else if matches!(
                effects.body,
                Body::OpenSession { .. }
                    | Body::CloseSession { .. }
                    | Body::ExpireSessions { .. }
                    | Body::SessionsUsed(_)
            ) {
                self.sessions.retain(|_, session| session.touched > at);
            }
        }
    }

    /// Returns whether a split or a step of a merge is in flight.
    pub(crate) fn is_reshaping(&self) -> bool {
        self.in_flight.back().is_some_and(|(_, effects)| effects.body.is_reshaping())
            && !planted(Mutant::ProposesAfterSplit)
    }

    /// Returns whether a change of the directory is in flight.
    pub(crate) fn is_describing(&self) -> bool {
        self.in_flight.iter().any(|(_, effects)| matches!(effects.body, Body::Described(_)))
    }

    /// Returns the layout after the effects in flight.
    pub(super) fn layout<'a>(&'a self, state: &'a RangeState) -> &'a Layout {
        let pending = self.in_flight.iter().rev().find_map(|(_, effects)| match &effects.body {
            Body::SetLayout(layout) => Some(layout),
            _ => None,
        });
        pending.unwrap_or(state.layout())
    }

    /// Returns whether the range is pinned after the effects in flight.
    pub(super) fn is_pinned(&self, state: &RangeState) -> bool {
        let pending = self.in_flight.iter().rev().find_map(|(_, effects)| match effects.body {
            Body::Pin(is_pinned) => Some(is_pinned),
            _ => None,
        });
        pending.unwrap_or(state.is_pinned())
    }

    /// Returns the last entry in flight that may change the result of a query.
    pub(crate) fn affecting(&self, query: &Query) -> LogIndex {
        match query {
            Query::Get { key } => self.key(key).map_or(LogIndex::ZERO, |pending| pending.index),
            Query::Scan(_) | Query::Changes(_) => self.last,
        }
    }

    /// Returns the locks after the effects in flight.
    pub(crate) fn locks(&self) -> &Locks {
        &self.locks
    }

    /// Returns the last entry that is in flight or applied.
    pub(crate) fn last(&self) -> LogIndex {
        self.last
    }

    /// Returns the holders of intents after the effects in flight.
    pub(crate) fn holders(&self) -> &Holders {
        &self.holders
    }

    /// Returns the lease on a key after the effects in flight.
    pub(crate) fn lease(&self, state: &RangeState, key: &[u8]) -> Option<Lease> {
        match self.key(key) {
            Some(pending) => pending.ttl.map(|ttl| Lease { version: pending.version, ttl }),
            None => state.leases().get(key).copied(),
        }
    }

    /// Returns an upper bound for the number of leases after the effects in flight.
    pub(super) fn most_leases(&self, state: &RangeState) -> usize {
        state.leases().len() + self.new_leases
    }

    /// Returns whether the latest change in flight of a key only resolves a lock. Its anchor has committed it for good.
    pub(super) fn is_resolving(&self, key: &[u8]) -> bool {
        self.key(key).is_some_and(|pending| self.resolved.contains_key(&pending.index))
    }

    /// Returns whether a change of the key is in flight.
    pub(crate) fn is_changing(&self, key: &[u8]) -> bool {
        self.keys.contains_key(key)
    }

    /// Returns whether an entry in flight grants, renews or ends a lease of the etcd keyspace.
    pub(crate) fn is_timing(&self, lease: i64) -> bool {
        self.etcd.is_timing(lease)
    }

    /// Returns the timestamp of a commit that is applied or in flight.
    pub(crate) fn committed(&self, state: &RangeState, transaction: Timestamp) -> Option<Timestamp> {
        let in_flight = self.commits.get(&transaction).filter(|_| !planted(Mutant::CommitMissedInFlight));
        state.commits().get(&transaction).map(|commit| commit.timestamp).or(in_flight.copied())
    }

    /// Returns whether nothing is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Returns the highest timestamp that is applied or in flight.
    #[must_use]
    pub fn timestamp(&self) -> Timestamp {
        self.timestamp
    }

    /// Returns the first entry in flight whose timestamp is at or above `timestamp`, or the last entry if there is
    /// none.
    pub(super) fn reaching(&self, timestamp: Timestamp) -> LogIndex {
        let at = self.in_flight.partition_point(|(_, effects)| effects.timestamp < timestamp);
        self.in_flight.get(at).map_or(self.last, |(index, _)| *index)
    }

    pub(super) fn key(&self, key: &[u8]) -> Option<&PendingVersion> {
        self.keys.get(key)
    }

    /// Returns the keys in flight from `start` up to `end` (exclusive). An empty `end` means no upper bound.
    pub(super) fn keys(&self, start: &[u8], end: &[u8]) -> impl Iterator<Item = (&Bytes, &PendingVersion)> {
        let end = if end.is_empty() { Bound::Unbounded } else { Bound::Excluded(end) };
        self.keys.range::<[u8], _>((Bound::Included(start), end))
    }

    pub(super) fn session(&self, id: Timestamp) -> Option<&PendingSession> {
        self.sessions.get(&id)
    }

    /// Returns the number of open sessions after the effects in flight.
    pub(super) fn session_count(&self, state: &RangeState) -> usize {
        let (mut opened, mut expired) = (0, 0);
        for (id, session) in &self.sessions {
            let applied = state.sessions().contains_key(id);
            opened += usize::from(!applied && !session.expired);
            expired += usize::from(applied && session.expired);
        }
        state.sessions().len() + opened - expired
    }

    /// Returns the open sessions after the effects in flight: the time of the last activity, the highest number of a
    /// write, and the id of each.
    pub(super) fn live_sessions(
        &self,
        state: &RangeState,
    ) -> impl Iterator<Item = (Timestamp, u64, Timestamp)> {
        let applied = state.sessions().iter().filter(|(id, _)| !self.sessions.contains_key(id));
        let applied = applied.map(|(id, session)| (session.last_active, session.last_number(), *id));
        let pending = self.sessions.iter().filter(|(_, session)| !session.expired).map(|(id, session)| {
            let before = state.sessions().get(id).map_or(0, Session::last_number);
            let last = session.writes.last_key_value().map_or(0, |(number, _)| *number);
            (session.last_active, before.max(last), *id)
        });
        applied.chain(pending)
    }

    /// Returns whether a session is open after the effects in flight that was last active before `floor`.
    pub(super) fn expires_any(&self, state: &RangeState, floor: Timestamp) -> bool {
        let applied = state.sessions().iter().filter(|(id, _)| !self.sessions.contains_key(id));
        applied.map(|(_, session)| session.last_active).any(|active| active < floor)
            || self.sessions.values().any(|session| !session.expired && session.last_active < floor)
    }

    /// Returns the session floor after the effects in flight.
    pub(super) fn session_floor(&self, state: &RangeState) -> Timestamp {
        let pending = self.in_flight.iter().filter_map(|(_, effects)| match effects.body {
            Body::ExpireSessions { floor } => Some(floor),
            _ => None,
        });
        pending.fold(state.session_floor(), Timestamp::max)
    }

    /// Returns the GC threshold after the effects in flight.
    pub(super) fn gc_threshold(&self, state: &RangeState) -> Timestamp {
        let pending = self.in_flight.iter().filter_map(|(_, effects)| match effects.body {
            Body::GcThreshold { threshold } => Some(threshold),
            _ => None,
        });
        pending.fold(state.gc_threshold(), Timestamp::max)
    }

    /// Returns the ceiling of the oracle after the effects in flight.
    pub(crate) fn ceiling(&self, state: &RangeState) -> Ceiling {
        let pending = self.in_flight.iter().rev().find_map(|(_, effects)| match effects.body {
            Body::Ceiling(ceiling) => Some(ceiling),
            _ => None,
        });
        pending.unwrap_or(state.ceiling())
    }

    /// Returns the version of the policy after the effects in flight.
    pub(super) fn policy_version(&self, state: &RangeState) -> Timestamp {
        let latest =
            self.in_flight.iter().rfind(|(_, effects)| matches!(effects.body, Body::SetPolicy { .. }));
        latest.map_or(state.policy().version, |(_, effects)| effects.timestamp)
    }

    /// Returns the owner of a session that is applied or in flight, or `None` if there is no such session.
    pub(super) fn session_owner(&self, state: &RangeState, id: Timestamp) -> Option<Option<Owner>> {
        if let Some(session) = state.sessions().get(&id) {
            return Some(session.owner);
        }
        // Entries of row locks repeat the timestamp of their predecessor.
        let at = self.in_flight.partition_point(|(_, effects)| effects.timestamp < id);
        match self.in_flight.get(at).filter(|(_, effects)| effects.timestamp == id)?.1.body {
            Body::OpenSession { owner } => Some(owner),
            _ => None,
        }
    }

    /// Returns the id of the bookmark with this name after the effects in flight.
    pub(super) fn bookmark_named(&self, state: &RangeState, name: &[u8]) -> Option<u64> {
        self.in_flight.iter().fold(state.bookmark_named(name), |found, (_, effects)| match &effects.body {
            Body::Bookmark { bookmark, .. } if bookmark.name == name => Some(effects.timestamp.0),
            Body::ReleaseHold { id } => found.filter(|found| found != id),
            _ => found,
        })
    }

    /// Returns the holds after the effects in flight.
    pub(super) fn holds(&self, state: &RangeState) -> BTreeMap<u64, Hold> {
        let mut holds = state.holds().clone();
        for (_, effects) in &self.in_flight {
            match effects.body {
                Body::Hold { id, timestamp, expires, owner } => {
                    holds.insert(id, Hold { timestamp, expires, owner });
                }
                Body::Bookmark { ref bookmark, expires } => {
                    holds.insert(effects.timestamp.0, Hold::of_bookmark(bookmark, expires));
                }
                Body::ReleaseHold { id } => {
                    holds.remove(&id);
                }
                _ => {}
            }
        }
        holds
    }
}
