//! Commands of the range itself: sessions, holds, the GC threshold, the barrier, the cluster version, and ticks.

use std::time::Duration;

use keys::Timestamp;
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError, invalid, within};
use crate::command::effects::Body;
use crate::command::request::{Depends, RequestError};
use crate::mutant::{Mutant, planted};
use crate::types::{ClusterVersion, Owner, TimestampSource};

/// The retry delay of a client that has to wait until other clients release something.
const RETRY_MILLIS: u64 = 1_000;
/// A session is in use for this long after it was opened or has written. Clients retry and settle a write for less
/// time.
const IN_USE_MILLIS: u64 = 60_000;

/// How a timestamp becomes applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Tick {
    /// By proposing this entry.
    Propose(Proposal),
    /// By an entry that is already in flight or applied.
    InFlight(Depends),
}

impl<E: Engine> Evaluator<'_, E> {
    /// Advances the log to `timestamp`, so that this timestamp can be read and no lower one follows.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn tick(&self, timestamp: Timestamp, clock: &mut impl TimestampSource) -> Result<Tick, RangeError> {
        let last = self.overlay.timestamp();
        if timestamp <= last {
            return Ok(Tick::InFlight(Depends { on: self.overlay.reaching(timestamp) }));
        }
        self.propose_at(clock.next(last).max(timestamp), Body::Tick, None).map(Tick::Propose)
    }

    /// Closes the least used session if the limit of sessions is reached. Returns `None` if there is room. To be called
    /// before a session is opened.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn make_room_for_session(
        &self,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        if self.overlay.session_count(self.state) < self.limits.sessions {
            return Ok(None);
        }
        let sessions = self.overlay.live_sessions(self.state).collect();
        let session = least_used(sessions, self.overlay.timestamp());
        session.map(|session| self.propose(Body::CloseSession { session }, clock)).transpose()
    }

    /// Opens a session, whose id is the timestamp of the entry.
    ///
    /// # Errors
    /// There are too many sessions.
    pub fn open_session(
        &self,
        owner: Option<Owner>,
        clock: &mut impl TimestampSource,
    ) -> Result<Proposal, RangeError> {
        if self.overlay.session_count(self.state) >= self.limits.sessions {
            let what = "the limit of open sessions is reached";
            return Err(RequestError::Busy { what, delay_millis: RETRY_MILLIS }.into());
        }
        self.propose(Body::OpenSession { owner }, clock)
    }

    /// Closes a session. Returns `None` if it has already ended.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn close_session(
        &self,
        session: Timestamp,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let is_open = match self.overlay.session(session) {
            Some(pending) => !pending.expired,
            None => self.state.sessions().contains_key(&session),
        };
        if !is_open {
            return Ok(None);
        }
        self.propose(Body::CloseSession { session }, clock).map(Some)
    }

    /// Ends the sessions that were last active before `floor`. Returns `None` if there are none.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn expire_sessions(
        &self,
        floor: Timestamp,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        // The floor must not include sessions that are opened later.
        let floor = floor.min(self.overlay.timestamp());
        if floor <= self.overlay.session_floor(self.state) || !self.overlay.expires_any(self.state, floor) {
            return Ok(None);
        }
        self.propose(Body::ExpireSessions { floor }, clock).map(Some)
    }

    /// Raises the GC threshold towards `wanted`, as far as the holds allow. Returns `None` if that would not raise it,
    /// or if nothing was written since that could become garbage, so that an idle range adds no entries.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn raise_gc_threshold(
        &self,
        wanted: Timestamp,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let holds = self.overlay.holds(self.state).into_values();
        let held = holds.filter(|_| !planted(Mutant::HoldIgnored)).map(|hold| hold.timestamp).min();
        // Never above the applied timestamp, so that the current state stays readable.
        let wanted = wanted.min(self.state.applied().timestamp);
        let threshold = held.map_or(wanted, |held| wanted.min(held));
        // The holds of a user range are in the system range, whose threshold they stop.
        let system = self.system.filter(|_| !planted(Mutant::RangeIgnoresHolds));
        let threshold = system.map_or(threshold, |system| threshold.min(system.gc_threshold()));
        let present = self.overlay.gc_threshold(self.state);
        if threshold <= present || present >= self.state.applied().last_write {
            return Ok(None);
        }
        self.propose(Body::GcThreshold { threshold }, clock).map(Some)
    }

    /// Keeps everything that can be read at `timestamp` for the given duration. The id of the hold is the timestamp of
    /// the entry.
    ///
    /// # Errors
    /// The timestamp is too old or in the future, the duration is too long, or there are too many holds.
    pub fn hold(
        &self,
        timestamp: Timestamp,
        duration: Duration,
        owner: Option<Owner>,
        clock: &mut impl TimestampSource,
    ) -> Result<Proposal, RangeError> {
        let now = self.check_held(timestamp, clock)?;
        let limit = usize::try_from(self.limits.hold_millis).unwrap_or(usize::MAX);
        let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        within(
            "the duration of a hold in milliseconds",
            usize::try_from(millis).unwrap_or(usize::MAX),
            limit,
        )?;
        self.check_room_for_hold()?;
        let expires = Timestamp(now.0.saturating_add(Timestamp::from_millis(millis).0));
        self.propose_at(now, Body::Hold { id: now.0, timestamp, expires, owner }, None)
    }

    /// Checks that the state at `timestamp` can be held. Returns the timestamp for the entry that does so.
    pub(super) fn check_held(
        &self,
        timestamp: Timestamp,
        clock: &mut impl TimestampSource,
    ) -> Result<Timestamp, RequestError> {
        let oldest = self.overlay.gc_threshold(self.state);
        if timestamp < oldest {
            return Err(RequestError::TooOld { timestamp, oldest });
        }
        // Effects in flight precede the hold, and a follower may already have returned them. The system range
        // also issues timestamps that are not in its log.
        let now = clock.next(self.overlay.timestamp());
        let latest = if self.state.kind().is_oracle() { now } else { self.overlay.timestamp() };
        if timestamp > latest { Err(RequestError::InTheFuture { timestamp, latest }) } else { Ok(now) }
    }

    pub(super) fn check_room_for_hold(&self) -> Result<(), RequestError> {
        if self.overlay.holds(self.state).len() >= self.limits.holds {
            return Err(RequestError::Busy {
                what: "the limit of holds is reached",
                delay_millis: RETRY_MILLIS,
            });
        }
        Ok(())
    }

    /// Releases a hold. Returns `None` if it has already ended.
    ///
    /// # Errors
    /// The proposal is refused.
    pub fn release_hold(
        &self,
        id: u64,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        if !self.overlay.holds(self.state).contains_key(&id) {
            return Ok(None);
        }
        self.propose(Body::ReleaseHold { id }, clock).map(Some)
    }

    /// Raises the barrier. Returns `None` if it is already that high.
    ///
    /// # Errors
    /// Some members know no barrier.
    pub fn raise_barrier(
        &self,
        barrier: u64,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        (barrier > self.state.barrier()).then(|| self.propose(Body::Barrier(barrier), clock)).transpose()
    }

    /// Raises the cluster version, which all members must support. Returns `None` if it is already that high.
    ///
    /// # Errors
    /// This program does not support the version.
    pub fn set_cluster_version(
        &self,
        version: ClusterVersion,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let supported = self.state.supported;
        if version > supported {
            let (wanted, supported) = (version.0, supported.0);
            return Err(invalid(format!(
                "this node supports cluster version {supported}, not {wanted}: upgrade this node first"
            )));
        }
        if version <= self.state.cluster_version() {
            return Ok(None);
        }
        self.propose(Body::SetClusterVersion { version }, clock).map(Some)
    }
}

/// Chooses the session that makes room for another one. Each comes with its last activity, its number of writes and its
/// id.
///
/// A program that floods the table should lose its own sessions, however fast it is and however often it uses each. So
/// up to half of the table is kept for the sessions in use that were opened first. The newest quarter is kept, too, so
/// that a session gets to its first writes. Of the others, the one with the fewest writes goes, compared by their power
/// of two, and among equals the one that has been idle for longest.
fn least_used(mut sessions: Vec<(Timestamp, u64, Timestamp)>, now: Timestamp) -> Option<Timestamp> {
    sessions.sort_by_key(|(.., id)| *id);
    let (mut places, newest) = (sessions.len() / 2, sessions.len() / 4);
    sessions.truncate(sessions.len() - newest);
    let in_use_since = now.millis().saturating_sub(IN_USE_MILLIS);
    sessions.retain(|(active, ..)| {
        let is_kept = places > 0 && active.millis() >= in_use_since;
        places -= usize::from(is_kept);
        !is_kept
    });
    sessions
        .into_iter()
        .min_by_key(|(active, writes, _)| (writes.checked_ilog2(), *active))
        .map(|(.., id)| id)
}
