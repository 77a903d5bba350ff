//! Runs a transaction again after a conflict.
//!
//! If the client would have seen the same responses, it would have sent the same requests, so the new attempt takes the place
//! of the old one. Otherwise the client gets `40001`.

use std::collections::VecDeque;

use sql_types::{Budget, Error, Reservation, Result};

use super::step::{Action, Step};
use super::{Portals, Session, State};
use crate::output::Replay;
use crate::{Event, lock};

/// How many steps a log has room for between transactions.
const SPARE_STEPS: usize = 64;

/// The steps of a transaction, and the state before the first.
pub(super) struct Log {
    start: Option<(State, Portals)>,
    steps: Vec<Step>,
    /// Whether the transaction cannot be replayed, usually because its steps did not fit into memory.
    is_abandoned: bool,
    memory: Reservation,
}

impl Log {
    pub fn new(session: &Budget) -> Self {
        // The other half is left for the statements themselves.
        Self { start: None, steps: Vec::new(), is_abandoned: false, memory: session.for_session().reserve() }
    }

    pub fn record(&mut self, step: &Step, state: &State, portals: &Portals) {
        if self.is_abandoned {
            return;
        }
        let body = if let Action::Request { request, .. } = &step.action { request.size() } else { 0 };
        if self.memory.grow(2 * size_of::<Step>() + body).is_err() {
            return self.abandon();
        }
        self.start.get_or_insert_with(|| (state.clone(), held_cursors(portals)));
        self.steps.push(Step { is_repeated: true, ..step.clone() });
    }

    /// Removes the last step, because others take its place.
    pub fn retract(&mut self) {
        self.steps.pop();
    }

    pub fn is_abandoned(&self) -> bool {
        self.is_abandoned
    }

    pub fn abandon(&mut self) {
        self.clear();
        self.is_abandoned = true;
    }

    fn clear(&mut self) {
        self.steps.clear();
        self.steps.shrink_to(SPARE_STEPS);
        self.memory.clear();
        (self.start, self.is_abandoned) = (None, false);
    }
}

fn held_cursors(portals: &Portals) -> Portals {
    portals
        .iter()
        .filter_map(|(name, portal)| portal.copy_if_held().map(|copy| (name.clone(), copy)))
        .collect()
}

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
    /// Begins the next attempt, and queues the steps of the transaction.
    pub(super) async fn start_over(&mut self) -> Result<()> {
        let (Some(transaction), Some((state, portals)), Some(step)) =
            (&mut self.transaction, &self.log.start, self.log.steps.last().cloned())
        else {
            return Err(sql_txn::conflict());
        };
        loop {
            self.identity.client.yield_now().await;
            match transaction.start_over().await {
                Err(error) if error.state.is_conflict() => {}
                result => break result?,
            }
        }
        self.identity.client.note(Event::Replay);
        self.receiving = None;
        let state = std::mem::replace(&mut self.state, state.clone());
        let portals = std::mem::replace(&mut self.portals, held_cursors(portals));
        if self.output.replay() == Replay::Done {
            // An earlier replay of this step has caught up, and the client may have received more since.
            self.fallback = None;
        }
        let unsent = self.output.rewind();
        if self.output.replay() != Replay::Done && self.fallback.is_none() {
            self.fallback =
                Some(Box::new(Fallback { state, portals, unsent, step, queue: self.queue.clone() }));
        }
        self.log.steps.drain(..).rev().for_each(|step| self.queue.push_front(step));
        self.log.memory.clear();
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
        let Fallback { state, portals, unsent, step, queue } = *fallback;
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
            self.log.clear();
            self.output.settle();
            lock(&self.identity.inputs).advance();
        }
    }
}

pub(super) fn replay_failure() -> Error {
    sql_txn::conflict()
        .with_detail("Another transaction has changed results that this one has already returned.")
        .with_hint("Run the transaction again.")
}
