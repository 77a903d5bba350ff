//! Long polls: reads of changes that wait on the leader until there is something to report. They do not keep the range
//! from quiescing. One that has waited is routed again, so it finds the bounds and the leader of that moment.

use std::collections::VecDeque;

use keys::Timestamp;
use raft::Time;

use super::changes::locked_above;
use crate::command::request::{Call, Changes, Consistency, Query, Token};
use crate::mutant::{Mutant, planted};
use crate::range::{AppliedChange, RangeState};
use crate::replica::{Context, Outbox};

/// How many polls may wait in one range: at least, and at most. Each is compared with every change.
const ROOM: (usize, usize) = (64, 1_024);

/// A read that waits.
#[derive(Debug)]
pub(super) struct Poll {
    pub(super) token: Token,
    /// What it asks for when it has waited.
    pub(super) changes: Changes,
    pub(super) consistency: Consistency,
    /// Whether it waits for a lock. Otherwise none of its keys has changed after `changes.after`.
    pub(super) is_locked: bool,
    pub(super) deadline: Time,
}

impl Poll {
    fn into_call(self) -> Call {
        Call::read(self.token, Query::Changes(self.changes), self.consistency)
    }

    /// Notes the changes that were applied. Returns whether there may be something to report.
    fn applied(&mut self, state: &RangeState, applied: &[AppliedChange]) -> bool {
        let Changes { keys, after, .. } = &mut self.changes;
        let locked = locked_above(state, keys);
        if self.is_locked {
            return locked.is_none_or(|locked| locked > *after);
        }
        let changed = applied.iter().filter(|change| keys.contains(&change.key));
        let first = changed.map(|change| change.version).min();
        // It moves along, so that the changes of other keys cannot push it out of the recent ones.
        let staged = state.holders().changing_above(keys).filter(|_| !planted(Mutant::PollPassesIntents));
        let limits = [locked, staged, first.map(Timestamp::previous)].into_iter().flatten();
        *after = limits.fold(state.applied().timestamp, Ord::min).max(*after);
        first.is_some()
    }
}

/// The polls of one leadership, oldest first.
#[derive(Debug, Default)]
pub(in crate::replica) struct Polls(VecDeque<Poll>);

impl Polls {
    /// Adds a poll. If there are too many, the oldest ends early: its caller has most likely gone away.
    pub(super) fn add<L, E>(&mut self, context: &Context<'_, L, E>, poll: Poll, out: &mut Outbox) {
        if self.0.len() >= (context.settings.waiting / context.user_ranges.max(1)).clamp(ROOM.0, ROOM.1) {
            out.router.returned.extend(self.0.pop_front().map(Poll::into_call));
        }
        self.0.push_back(poll);
    }

    pub(in crate::replica) fn deadline(&self) -> Option<Time> {
        self.0.iter().map(|poll| poll.deadline).min()
    }

    /// Ends the polls that these changes concern. The bounds of the range must be the same as before.
    pub(in crate::replica) fn applied(
        &mut self,
        state: &RangeState,
        applied: &[AppliedChange],
        out: &mut Outbox,
    ) {
        self.end(|poll| poll.applied(state, applied), out);
    }

    pub(in crate::replica) fn expire(&mut self, now: Time, out: &mut Outbox) {
        self.end(|poll| poll.deadline <= now, out);
    }

    pub(in crate::replica) fn end_all(&mut self, out: &mut Outbox) {
        self.end(|_| true, out);
    }

    fn end(&mut self, mut is_over: impl FnMut(&mut Poll) -> bool, out: &mut Outbox) {
        for _ in 0..self.0.len() {
            let Some(mut poll) = self.0.pop_front() else { break };
            if is_over(&mut poll) {
                out.router.returned.push(poll.into_call());
            } else {
                self.0.push_back(poll);
            }
        }
    }
}
