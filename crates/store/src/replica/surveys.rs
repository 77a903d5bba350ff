//! Surveys of writes that read a lot. They read in steps before the write is evaluated, so that neither heartbeats nor
//! other requests are delayed.

use std::collections::{BTreeMap, VecDeque};

use super::Replica;
use super::error::{SHORT_MILLIS, StoreFault};
use super::host::{Gathered, Host};
use super::write::{Refused, refused};
use crate::engine::{Batch, Engine, View};
use crate::range::Survey;
use crate::request::{Call, RequestError, Token};

/// The maximum number of concurrent surveys. Each one holds the keys that its write deletes.
const MAX_SURVEYS: usize = 8;

/// The maximum number of finished surveys whose writes wait for a timestamp.
const MAX_FINISHED: usize = 128;

/// A survey may pass this many times the keys that a write may look at. Only deleted keys get it that far.
const MAX_PASSED: usize = 500;
/// How long such a write should wait before it is tried again.
const COLLECTION_MILLIS: u64 = 5_000;

/// The surveys of a replica.
#[derive(Debug, Default)]
pub(super) struct Surveys {
    /// They take turns.
    running: VecDeque<Surveyed>,
    /// They are kept up to date until their writes are evaluated.
    finished: BTreeMap<Token, Survey>,
}

/// A write that is being surveyed before its evaluation.
#[derive(Debug)]
pub(super) struct Surveyed {
    pub(super) call: Call,
    pub(super) survey: Survey,
    /// About how many versions it has passed.
    pub(super) passed: usize,
}

impl Surveys {
    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn take_finished(&mut self, token: Token) -> Option<Survey> {
        self.finished.remove(&token)
    }

    /// Updates the surveys with changes that are being applied.
    pub(super) fn applied(&mut self, batch: &Batch) {
        self.running.iter_mut().for_each(|surveyed| surveyed.survey.applied(batch));
        self.finished.values_mut().for_each(|survey| survey.applied(batch));
    }
}

impl Replica {
    /// Takes one step of a survey, and evaluates the write after the last step.
    pub(super) fn survey<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        mut surveyed: Surveyed,
        out: &mut Gathered,
    ) -> Result<Result<(), Refused>, StoreFault> {
        let (view, limits) = (host.engine.view().in_passing(), &host.settings.limits);
        surveyed.passed = surveyed.passed.saturating_add(host.settings.sweep_versions);
        match surveyed.survey.step(&view, limits, host.settings.sweep_versions) {
            Ok(true) if self.surveys.finished.len() < MAX_FINISHED => {
                self.surveys.finished.insert(surveyed.call.token, surveyed.survey);
                self.schedule(host, surveyed.call, out).map(Ok)
            }
            // Not a final refusal: this may be the retry of a write that was done, and garbage goes away.
            Ok(false) if surveyed.passed > limits.looked_at.saturating_mul(MAX_PASSED) => {
                let what = "the write has to pass too many deleted keys: use narrower spans, or wait until they are collected";
                Ok(Err(RequestError::Busy { what, delay_millis: COLLECTION_MILLIS }.into()))
            }
            Ok(false) if self.surveys.running.len() < MAX_SURVEYS => {
                self.surveys.running.push_back(surveyed);
                Ok(Ok(()))
            }
            Ok(_) => {
                let what = "too many writes that delete or compare large amounts of data are in progress";
                Ok(Err(RequestError::Busy { what, delay_millis: SHORT_MILLIS }.into()))
            }
            Err(error) => Ok(Err(refused(error)?)),
        }
    }

    /// Takes the next step of the next survey, if there is one.
    pub(super) fn go_on_surveying<L, E: Engine>(
        &mut self,
        host: &Host<'_, L, E>,
        out: &mut Gathered,
    ) -> Result<(), StoreFault> {
        let Some(surveyed) = self.surveys.running.pop_front() else { return Ok(()) };
        let token = surveyed.call.token;
        if let Err(refused) = self.survey(host, surveyed, out)? {
            self.refuse(host, token, refused, out);
        }
        Ok(())
    }

    /// Refuses the writes that are being surveyed, because this replica no longer evaluates them. Nothing was done for
    /// them.
    pub(super) fn abandon_surveys(&mut self, out: &mut Gathered) {
        for Surveyed { call, .. } in std::mem::take(&mut self.surveys).running {
            out.refuse(call.token, self.not_ready());
        }
    }
}
