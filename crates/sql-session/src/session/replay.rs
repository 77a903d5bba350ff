//! Runs a transaction again after a conflict.
//!
//! If the client would have seen the same responses, it would have sent the same requests, so the new attempt takes the place
//! of the old one. Otherwise the client gets `40001`.

use std::collections::VecDeque;

use sql_types::{Error, Result};

use super::checkpoint::carry_over;
use super::log::held_cursors;
use super::step::Step;
use super::{Portals, Session, State};
use crate::output::Replay;
use crate::{Event, lock};

/// The session as the client knows it, for the case that a replay gives other responses.
pub(super) struct Fallback {
    state: State,
    portals: Portals,
    unsent: Vec<u8>,
    /// The step that met the conflict, and those that follow it.
    step: Step,
    queue: VecDeque<Step>,
}

impl Session {
    /// Begins the next attempt, and queues the steps of the transaction. `step` has met the conflict.
    pub(super) async fn start_over(&mut self, step: &Step) -> Result<()> {
        let may_start_over = self.may_start_over();
        let transaction = self.transaction.as_mut().filter(|_| may_start_over);
        let (Some(transaction), Some((state, portals))) = (transaction, &self.log.start) else {
            return Err(sql_txn::conflict());
        };
        loop {
            self.identity.client.yield_now().await;
            match transaction.start_over().await {
                Err(error) if error.state.is_conflict() && transaction.may_start_over() => {}
                result => break result?,
            }
        }
        self.identity.client.note(Event::Replay);
        self.receiving = None;
        self.identity.locker.rewind_counts();
        self.rewind_notifications();
        let state = std::mem::replace(&mut self.state, state.clone());
        let mut portals = std::mem::replace(&mut self.portals, held_cursors(portals));
        carry_over(&mut portals, &mut self.portals);
        if self.output.replay() == Replay::Done {
            // An earlier replay of this step has caught up, and the client may have received more since.
            self.fallback = None;
        }
        let unsent = self.output.rewind();
        if self.output.replay() != Replay::Done && self.fallback.is_none() {
            let step = Step { is_repeated: true, ..step.clone() };
            self.fallback =
                Some(Box::new(Fallback { state, portals, unsent, step, queue: self.queue.clone() }));
        }
        self.log.take_steps().rev().for_each(|step| self.queue.push_front(step));
        lock(&self.identity.inputs).rewind();
        Ok(())
    }

    /// Lets the rest of a replay read the clock and the sequences anew, because the client has not seen what they gave.
    /// With the old values, a row could get an earlier time or a lower number than the write that won the conflict.
    pub(super) fn discard_unseen_values(&mut self) {
        lock(&self.identity.inputs).discard_readings();
        if let Some(transaction) = &mut self.transaction {
            transaction.discard_overtaken_values();
        }
    }

    /// Ends a replay that has repeated what the client saw, or that no longer can.
    pub(super) fn check_replay(&mut self) {
        let goes_on = self.transaction.is_some()
            && self.has_step()
            && self.queue.front().is_some_and(|step| step.is_repeated);
        match self.output.replay() {
            Replay::Done => self.fallback = None,
            Replay::Behind(_) if goes_on => {}
            Replay::Behind(_) | Replay::Diverged => self.give_up(&replay_failure()),
        }
    }

    /// Returns to where the client is, and fails the step that met the conflict.
    pub(super) fn give_up(&mut self, error: &Error) {
        let Some(fallback) = self.fallback.take() else { return };
        let Fallback { state, mut portals, unsent, step, queue } = *fallback;
        carry_over(&mut self.portals, &mut portals);
        self.identity.locker.restore_counts();
        (self.state, self.portals, self.queue) = (state, portals, queue);
        self.output.restore(&unsent);
        self.doom();
        self.fail(&step, error);
    }

    /// Drops the transaction. Its block goes on, but even after `ROLLBACK TO` it cannot read or commit.
    pub(super) fn doom(&mut self) {
        (self.transaction, self.is_doomed) = (None, true);
        self.log.abandon();
    }

    /// Makes the responses of a transaction final, once it has ended.
    pub(super) fn forget_transaction(&mut self) {
        if self.output.replay() == Replay::Done {
            self.is_doomed = false;
            self.make_final();
        }
    }
}

pub(super) fn replay_failure() -> Error {
    sql_txn::conflict()
        .with_detail("Another transaction has changed results that this one has already returned.")
        .with_hint("Run the transaction again.")
}
