//! Installing a received snapshot, which replaces the range's data in the engine.
//!
//! ```text
//! Received ─ intent durable ─► Remove ─► Adopt ─► ResetLog ─ reset durable ─► Done
//!                                 ▲                   │
//!                                 └─ crash, restart ──┘       until the log clears the intent
//! ```
//!
//! Between the intent and the reset of the log, nothing else changes the range, and the staging area stays as it is. A
//! restart can therefore begin again with the removal, no matter how far the install had progressed.

use bytes::Bytes;
use storage::engine::{Engine, EngineError, Span, View};
use thiserror::Error;

use super::FormatError;
use super::head::Head;
use crate::mutant::{Mutant, planted};
use crate::range::{RangeState, StateError, stored_intents};
use crate::types::ClusterVersion;

/// The step that an install is waiting for, or will do next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// The whole snapshot is durable in its staging area. Next, the caller makes the intent durable.
    Received,
    /// Next, the engine removes the old data of the range.
    Remove,
    /// Next, the engine adopts the staging area.
    Adopt,
    /// The engine durably holds the snapshot. Next, the caller resets the log, durably.
    ResetLog,
    /// The staging area is no longer needed.
    Done,
}

/// The reason why an install cannot continue. Every one of them stops the process.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum InstallError {
    /// The intent cannot be decoded.
    #[error("the intent to install a snapshot cannot be decoded: {0}")]
    Intent(#[from] FormatError),
    /// The engine failed, or does not hold the expected state.
    #[error(transparent)]
    State(#[from] StateError),
}

impl From<EngineError> for InstallError {
    fn from(error: EngineError) -> Self {
        InstallError::State(error.into())
    }
}

/// An install in progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Install {
    head: Head,
    stage: Stage,
}

impl Install {
    /// Creates an install of a snapshot that is complete in its staging area.
    pub(super) fn new(head: Head) -> Self {
        Self { head, stage: Stage::Received }
    }

    /// Resumes the install whose intent was found at the start.
    ///
    /// # Errors
    /// The intent cannot be decoded: the process must stop.
    pub fn resume(intent: &Bytes) -> Result<Self, FormatError> {
        Ok(Self { head: Head::decode(intent)?, stage: Stage::Remove })
    }

    /// Returns what the snapshot contains.
    #[must_use]
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the current stage.
    #[must_use]
    pub fn stage(&self) -> Stage {
        self.stage
    }

    /// Returns the intent to make durable first. It holds everything that a restart needs to know.
    #[must_use]
    pub fn intent(&self) -> Bytes {
        self.head.encode()
    }

    /// Reports that the intent is durable.
    pub fn intent_persisted(&mut self) {
        if self.stage == Stage::Received {
            self.stage = Stage::Remove;
        }
    }

    /// Does the next step in the engine, if there is one. The last step returns the new state of the range.
    ///
    /// # Errors
    /// Any error is fatal: the process must stop.
    pub fn step<E: Engine>(
        &mut self,
        engine: &E,
        supported: ClusterVersion,
    ) -> Result<Option<RangeState>, InstallError> {
        match self.stage {
            Stage::Remove => {
                if !planted(Mutant::RemovalSkipped) {
                    engine.remove(&self.replaced(engine)?)?;
                }
                self.stage = Stage::Adopt;
                Ok(None)
            }
            Stage::Adopt => {
                engine.adopt(&self.head.spans(), &engine.staging(&self.head.staging())?)?;
                let state = self.check(engine, supported)?;
                if planted(Mutant::StagingDiscardedEarly) {
                    engine.discard_staging(&self.head.staging())?;
                }
                self.stage = Stage::ResetLog;
                Ok(Some(state))
            }
            Stage::Received | Stage::ResetLog | Stage::Done => Ok(None),
        }
    }

    /// Returns what the snapshot replaces. The old copy may have intents of other holders.
    fn replaced<E: Engine>(&self, engine: &E) -> Result<Vec<Span>, StateError> {
        let mut spans = match stored_intents(&engine.view().in_passing(), &self.head.versions()) {
            // A damaged copy is a reason for a snapshot, and intents without a holder only take space.
            Err(StateError::Engine(EngineError::Corruption { .. }) | StateError::Key(_)) => Vec::new(),
            found => found?,
        };
        spans.extend(self.head.spans());
        spans.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        spans.dedup();
        Ok(spans)
    }

    /// Returns the new state of the range after checking that it is the one that was announced.
    fn check<E: Engine>(&self, engine: &E, supported: ClusterVersion) -> Result<RangeState, InstallError> {
        let state = RangeState::load(&engine.view(), self.head.range, supported)?;
        let (applied, descriptor) = (state.applied(), state.descriptor());
        if applied.position != self.head.meta.last
            || applied.timestamp != self.head.timestamp
            || descriptor.epoch != self.head.epoch
        {
            let expected = self.head.meta.last;
            let detail = format!("a snapshot at {expected} contains the state at {}", applied.position);
            return Err(EngineError::Corruption { detail }.into());
        }
        Ok(state)
    }

    /// Reports that the log batch is durable that resets the log and clears the intent.
    pub fn log_reset_persisted(&mut self) {
        if self.stage == Stage::ResetLog {
            self.stage = Stage::Done;
        }
    }
}

/// Finishes an install whose intent was found at the start, before anything else looks at the range. The caller must
/// then reset the log to what the head covers, in the same batch that clears the intent. Until that batch is durable,
/// the staging area stays and this call can be repeated.
///
/// # Errors
/// Any error is fatal: the process must stop.
pub fn finish_intent<E: Engine>(
    engine: &E,
    intent: &Bytes,
    supported: ClusterVersion,
) -> Result<(Head, RangeState), InstallError> {
    let mut install = Install::resume(intent)?;
    loop {
        if let Some(state) = install.step(engine, supported)? {
            return Ok((install.head, state));
        }
    }
}
