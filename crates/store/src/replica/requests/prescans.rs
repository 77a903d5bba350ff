//! Prescans of writes that read a lot. They read in steps before the write is evaluated, so that neither heartbeats nor
//! other requests are delayed.

use std::collections::{BTreeMap, VecDeque};

use raft::Time;
use storage::engine::{Engine, View};

use super::write::{Refused, refused};
use crate::command::request::{Call, RequestError, Token};
use crate::range::{AppliedChange, Prescan};
use crate::replica::{Context, Outbox, Replica, SHORT_MILLIS, StoreFault};

/// The maximum number of concurrent prescans. Each one holds the keys that its write deletes.
const MAX_PRESCANS: usize = 8;

/// The maximum number of finished prescans whose writes wait for a timestamp.
const MAX_FINISHED: usize = 128;

/// A prescan may pass this many times the keys that a write may look at. Only deleted keys get it that far.
const MAX_PASSED: usize = 500;
/// How long such a write should wait before it is tried again.
const COLLECTION_MILLIS: u64 = 5_000;

/// The prescans of a replica.
#[derive(Debug, Default)]
pub(super) struct Prescans {
    /// They take turns.
    running: VecDeque<Prescanning>,
    /// They are kept up to date until their writes are evaluated.
    finished: BTreeMap<Token, Prescan>,
}

/// A write that is being prescanned before its evaluation.
#[derive(Debug)]
pub(super) struct Prescanning {
    pub(super) call: Call,
    pub(super) prescan: Prescan,
    /// About how many versions it has passed.
    pub(super) passed: usize,
}

impl Prescans {
    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn take_finished(&mut self, token: Token) -> Option<Prescan> {
        self.finished.remove(&token)
    }

    /// Returns when the next step is due, which is at once.
    pub(super) fn deadline(&self) -> Option<Time> {
        (!self.is_empty()).then_some(Time::ZERO)
    }

    /// Updates the prescans with changes that are being applied.
    pub(super) fn applied(&mut self, changes: &[AppliedChange]) {
        self.running.iter_mut().for_each(|running| running.prescan.applied(changes));
        self.finished.values_mut().for_each(|prescan| prescan.applied(changes));
    }

    /// Refuses the writes that are being prescanned, because this replica no longer evaluates them. Nothing was done
    /// for them.
    pub(super) fn step_down(&mut self, error: &RequestError, out: &mut Outbox) {
        for Prescanning { call, .. } in std::mem::take(self).running {
            out.refuse(call.token, error.clone());
        }
    }
}

impl Replica {
    /// Takes one step of a prescan, and evaluates the write after the last step.
    pub(super) fn prescan<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        mut running: Prescanning,
        out: &mut Outbox,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (view, limits) =
            (self.tombstone_spans.view(context.engine.view().in_passing()), &context.settings.limits);
        running.passed = running.passed.saturating_add(context.settings.sweep_versions);
        match running.prescan.step(&view, limits, context.settings.sweep_versions) {
            Ok(true) if self.pending.prescans.finished.len() < MAX_FINISHED => {
                self.pending.prescans.finished.insert(running.call.token, running.prescan);
                self.schedule(context, running.call, out).map(Ok)
            }
            // Not a final refusal: this may be the retry of a write that was done, and garbage goes away.
            Ok(false) if running.passed > limits.looked_at.saturating_mul(MAX_PASSED) => {
                let what = "the write has to pass too many deleted keys: use narrower spans, or wait until they are collected";
                Ok(Err(RequestError::Busy { what, delay_millis: COLLECTION_MILLIS }.into()))
            }
            Ok(false) if self.pending.prescans.running.len() < MAX_PRESCANS => {
                self.pending.prescans.running.push_back(running);
                Ok(Ok(()))
            }
            Ok(_) => {
                let what = "too many writes that delete or compare large amounts of data are in progress";
                Ok(Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into()))
            }
            Err(error) => Ok(Err(refused(error)?)),
        }
    }

    /// Takes the next step of the next prescan, if there is one.
    pub(in crate::replica) fn go_on_prescanning<L, E: Engine>(
        &mut self,
        context: &Context<'_, L, E>,
        out: &mut Outbox,
    ) -> Result<(), StoreFault> {
        let Some(running) = self.pending.prescans.running.pop_front() else { return Ok(()) };
        let token = running.call.token;
        if let Err(refused) = self.prescan(context, running, out)? {
            self.refuse(context, token, refused, out);
        }
        Ok(())
    }
}
