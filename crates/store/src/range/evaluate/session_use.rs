//! Sessions across ranges. They begin and end in the system range, but their writes are recorded in user ranges. These
//! report which sessions are in use, and drop their records once the system range knows enough.

use keys::Timestamp;
use storage::engine::Engine;

use super::{Evaluator, Proposal, RangeError};
use crate::command::effects::{Body, SessionUse};
use crate::mutant::{Mutant, planted};
use crate::range::{RangeState, Session};
use crate::types::TimestampSource;

/// More than the size of a session in an entry, in bytes.
const SESSION_BYTES: usize = 64;

impl SessionUse {
    fn of(id: Timestamp, session: &Session) -> Self {
        Self { session: id, last_active: session.last_active, acknowledged_below: session.acknowledged_below }
    }

    /// Returns whether the session is open, and the system range does not know about this use yet.
    fn is_news(&self, system: &RangeState) -> bool {
        system.sessions().get(&self.session).is_some_and(|known| {
            known.last_active < self.last_active || known.acknowledged_below < self.acknowledged_below
        })
    }
}

impl RangeState {
    /// Returns what this user range knows about sessions and the system range does not.
    pub(crate) fn unreported(&self, system: &RangeState) -> impl Iterator<Item = SessionUse> {
        self.sessions()
            .iter()
            .map(|(id, session)| SessionUse::of(*id, session))
            .filter(|used| used.is_news(system))
    }
}

impl<E: Engine> Evaluator<'_, E> {
    /// Records reports in the system range. Returns `None` if there is nothing new in them.
    pub(crate) fn use_sessions(
        &self,
        mut uses: Vec<SessionUse>,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        uses.retain(|used| used.is_news(self.state));
        uses.truncate(self.limits.entry_bytes / SESSION_BYTES);
        (!uses.is_empty()).then(|| self.propose(Body::SessionsUsed(uses), clock)).transpose()
    }

    /// Drops the records of a user range whose writes would be refused by the system range alone. Returns `None` if
    /// there are none.
    pub(crate) fn forget_sessions(
        &self,
        clock: &mut impl TimestampSource,
    ) -> Result<Option<Proposal>, RangeError> {
        let Some(system) = self.system else { return Ok(None) };
        let is_needless = |(id, session): &(&Timestamp, &Session)| {
            let is_acknowledged = |known: &Session| {
                session.writes.last().is_none_or(|last| *last < known.acknowledged_below)
                    || planted(Mutant::SessionForgottenEarly)
            };
            // A write in flight would lose its outcome, too.
            self.overlay.session(**id).is_none()
                && system.sessions().get(id).is_none_or(is_acknowledged)
                && !SessionUse::of(**id, session).is_news(system)
        };
        let needless = self.state.sessions().iter().filter(is_needless).map(|(id, _)| *id);
        let needless: Vec<_> = needless.take(self.limits.entry_bytes / SESSION_BYTES).collect();
        (!needless.is_empty()).then(|| self.propose(Body::ForgetSessions(needless), clock)).transpose()
    }
}
