//! Serves reads of changes. A range keeps no subscriptions: it answers one page at a time, like any other read.
//!
//! A page says that its keys get no further change at or below its *closed timestamp*. Timestamps rise along the log,
//! so that holds for the applied one on any replica. A higher one is closed like a [snapshot read](super::leader_read).
//! Either way, only a lock or an intent can still become an older version.

use std::time::Duration;

use keys::{Bounds, Timestamp};
use storage::engine::Engine;

use super::polls::Poll;
use crate::command::request::{
    Call, Changes, Consistency, LONGEST_WAIT, Query, RequestError, Response, Token, check_span,
};
use crate::command::transaction::{Access, Keys};
use crate::mutant::{Mutant, planted};
use crate::range::read::changes_page;
use crate::range::{RangeState, Wanted};
use crate::replica::error::refusal;
use crate::replica::txn::Visible;
use crate::replica::{Context, Outbox, Replica, StoreFault};

/// Returns the timestamp above which a lock may still change some of these keys, if there is such a lock.
pub(super) fn locked_above(state: &RangeState, keys: &Bounds) -> Option<Timestamp> {
    if state.locks().is_empty() || planted(Mutant::ClosesOverLock) {
        return None;
    }
    let keys = Keys { start: keys.start.clone(), end: Some(keys.end.clone()) };
    state.locks().colliding(&Access { keys, is_exclusive: false }).map(|lock| lock.written_at).min()
}

impl Replica {
    /// Checks a read of changes when it arrives. Only the leader takes it: the others hear of commits a heartbeat later.
    pub(super) fn check_changes<L, E>(
        &self,
        context: &Context<'_, L, E>,
        changes: &Changes,
    ) -> Result<(), RequestError> {
        check_span(&changes.keys, context.settings.limits.key_bytes)?;
        if !self.is_ready_to_lead() {
            return Err(self.not_ready());
        }
        Ok(())
    }

    /// Answers with a page, or lets the request wait. All writes up to a snapshot timestamp are applied by now.
    pub(super) fn answer_changes<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        token: Token,
        changes: &Changes,
        consistency: Consistency,
        out: &mut Outbox,
    ) -> Result<usize, StoreFault> {
        let (after, oldest) = (changes.after, self.state.gc_threshold());
        if after < oldest && !planted(Mutant::ChangesBelowThreshold) {
            out.refuse(token, RequestError::TooOld { timestamp: after, oldest });
            return Ok(0);
        }
        let until = if let Consistency::Snapshot(until) = consistency { Some(until) } else { None };
        let range = self.state.descriptor().bounds();
        // No key changes in an empty interval, whatever its range.
        let is_empty = until.is_some_and(|until| until <= after);
        let mut is_cut =
            range.end_before(&changes.keys.end) && !is_empty && !planted(Mutant::ClosesBeyondBounds);
        let end = if is_cut { &range.end } else { &changes.keys.end };
        let keys = Bounds { start: changes.keys.start.clone(), end: end.clone() };
        let (mut within, mut looked_at) = (Changes { keys, ..*changes }, 0);

        let locked = locked_above(&self.state, &within.keys);
        let closed =
            until.unwrap_or(self.state.applied().timestamp).min(locked.unwrap_or(Timestamp::MAX)).max(after);
        if closed > after && !self.state.holders().is_empty() && !planted(Mutant::ClosesOverIntents) {
            // At a fixed timestamp, later entries cannot hold it up again.
            let fixed = Consistency::Snapshot(until.unwrap_or(closed));
            let again = || Call::read(token, Query::Changes(changes.clone()), fixed);
            match self.visible(
                context,
                &Wanted { keys: within.keys.clone(), reverse: false },
                closed,
                again,
                out,
            )? {
                Visible::All => {}
                Visible::Until(bound) => (within.keys.end, is_cut) = (bound, true),
                Visible::Nothing => return Ok(0),
            }
        }
        let limits = &context.settings.limits;
        let mut page =
            match changes_page(context.engine, &self.recent, &within, closed, limits, &mut looked_at) {
                Ok(page) => page,
                Err(error) => {
                    out.refuse(token, refusal(error)?);
                    return Ok(looked_at);
                }
            };
        let is_whole = page.resume.is_none() && page.closed == closed && !is_cut;
        let has_news = !page.events.is_empty() || is_empty || until.is_some() && closed > after;
        if let Some(leadership) = &mut self.leadership
            && is_whole
            && !has_news
            && !changes.wait.is_zero()
        {
            let poll = Poll {
                token,
                changes: Changes { after: closed, wait: Duration::ZERO, ..within },
                consistency,
                is_locked: locked.is_some(),
                deadline: context.now.time + changes.wait.min(LONGEST_WAIT),
            };
            leadership.polls.add(context, poll, out);
            return Ok(looked_at);
        }
        page.ends_range = *page.resume.as_ref().unwrap_or(&within.keys.end) == range.end;
        page.resume = page.resume.or(is_cut.then_some(within.keys.end));
        out.respond(token, Response::Changes(page));
        Ok(looked_at)
    }
}
