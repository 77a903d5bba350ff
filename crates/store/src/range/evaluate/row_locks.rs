//! Evaluation for row locks. The table itself is changed by the replica.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use raft::LogIndex;
use storage::engine::Engine;

use super::obstruction::{Need, needs_of_keys};
use super::{Evaluator, Lookup, Proposal, RangeError, invalid, within};
use crate::command::effects::{Body, Effects, encode};
use crate::command::intent::Mode;
use crate::command::request::{Operation, Request, RequestError, Test, Versioned, Write};
use crate::command::row_lock::{LockRows, LoggedLocks};
use crate::mutant::{Mutant, planted};

/// A key that a request wants to lock, in the state that the log will lead to.
pub(crate) struct Candidate {
    pub(crate) found: Option<Versioned>,
    /// The last entry that the holder of its lock has to see, and the timestamp of that entry.
    pub(crate) after: (LogIndex, Timestamp),
}

impl<E: Engine> Evaluator<'_, E> {
    /// Validates a request about the row locks on some keys.
    pub(crate) fn check_locked_keys<'k>(
        &self,
        keys: impl ExactSizeIterator<Item = &'k Bytes>,
    ) -> Result<(), RangeError> {
        self.check_knows_locks()?;
        if keys.len() == 0 {
            return Err(invalid("the request has no keys: give it at least one"));
        }
        within("the number of locked keys", keys.len(), self.limits.batch_operations)?;
        let bytes = keys.map(|key| self.check_key(key)).sum::<Result<usize, _>>()?;
        within("the request", bytes, self.limits.request_bytes)
    }

    /// Looks at a key of a request. Returns `None` if the request has to end before it, because it lies in another range or
    /// because a commit is in the way. Requests only wait for their first key.
    pub(crate) fn candidate(&self, request: &LockRows, at: usize) -> Result<Option<Candidate>, RangeError> {
        let (key, mode) = &request.keys[at];
        if at > 0
            && (!self.state.descriptor().bounds().contains(key)
                || self.overlay.locks().colliding(&mode.access(key)).next().is_some()
                || self.has_intent_against(Need::of_lock(key, *mode))?)
        {
            return Ok(None);
        }
        let mut lookup = Lookup::new(self.state, self.overlay, self.engine, None);
        let found = lookup.get(key)?;
        // A user range has a fresh timestamp, at which reads wait for what is in flight. The first range returns one from
        // its log. There, whoever deletes a key must see the writes that have only tested that it exists.
        if !self.state.kind().uses_oracle() && !planted(Mutant::GrantMissesCommit) {
            let (index, timestamp) = match mode {
                Mode::Update => (self.overlay.last(), self.overlay.timestamp()),
                _ => self.overlay.row_locks.handed_on,
            };
            lookup.saw(index, timestamp);
        }
        let is_final = self.overlay.is_resolving(key) || planted(Mutant::GrantShowsWriteInFlight);
        let index = if is_final { LogIndex::ZERO } else { lookup.depends().on };
        Ok(Some(Candidate { found, after: (index, lookup.timestamp()) }))
    }

    /// Returns the refusal of a write or a stage that meets the row lock of another session.
    pub(crate) fn locked_row(&self, request: &Request) -> Option<RequestError> {
        let table = &self.overlay.row_locks;
        let (needs, session) = match request {
            _ if planted(Mutant::WritePassesRowLocks) => return None,
            Request::Stage(stage) => (needs_of_keys(stage), stage.session),
            _ => request.write().map(|write| (needs_of_write(write), self.session_of(write)))?,
        };
        let (lock, mode) = needs
            .iter()
            .find_map(|need| Some((table.blockers(&need.keys, need.mode, session).next()?, need.mode)))?;
        // A retry gets the outcome of its first attempt, whatever has been locked since.
        let lookup = Lookup::new(self.state, self.overlay, self.engine, None);
        if let Request::Write(write) = request
            && !matches!(self.new_record(write, &lookup), Ok(ControlFlow::Continue(_)))
        {
            return None;
        }
        Some(RequestError::RowLocked { key: lock.key.clone(), mode })
    }

    /// Returns the session whose locks in this range a write commits under.
    fn session_of(&self, write: &Write) -> Option<u64> {
        let held = write.held().find_map(|(key, held)| self.overlay.row_locks.held(key, held.grant));
        held.map(|entry| entry.lock.locker.session)
    }

    /// Returns the entry that logs row locks, or their end.
    pub(crate) fn log_row_locks(&self, logged: LoggedLocks) -> Proposal {
        let (epoch, timestamp) = (self.state.descriptor().epoch, self.overlay.timestamp());
        let effects = Effects { epoch, timestamp, body: Body::RowLocks(logged), anchor: None };
        Proposal { entry: encode(&effects), effects }
    }
}

/// A write may depend on a locked value, because it then simply comes before the holder. But it must not add a child to a
/// parent whose holder has already found that there is none.
fn needs_of_write(write: &Write) -> Vec<Need> {
    let tested = write.conditions.iter().filter(|condition| condition.test == Test::Exists);
    let tested = tested.map(|condition| Need::of_key(&condition.key, Mode::KeyShare));
    let tested = tested.filter(|_| !planted(Mutant::ExistsPassesRowLocks));
    tested.chain(write.operations.iter().map(Operation::need)).collect()
}
