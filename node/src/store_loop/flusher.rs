//! Flushes and maintains the data engine, without blocking the store loop.

use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use storage::engine::{Engine, EngineError};

use super::clock::monotonic_nanos;
use super::inbox::Input;
use super::start::Shared;

/// The interval between calls of [`Engine::keep_up`].
const PERIOD: Duration = Duration::from_secs(1);

/// The state of the flush thread.
pub(super) struct Flusher<E> {
    pub(super) engine: E,
    pub(super) flushes: Receiver<()>,
    pub(super) shared: Shared,
}

impl<E: Engine> Flusher<E> {
    /// Runs until the store loop ends, or a flush fails.
    pub(super) fn run(self) {
        if let Err(error) = self.work() {
            self.shared.faults.raise(error.into());
        }
    }

    fn work(&self) -> Result<(), EngineError> {
        let mut looked = Instant::now();
        loop {
            match self.flushes.recv_timeout(PERIOD.saturating_sub(looked.elapsed())) {
                Ok(()) => self.flush()?,
                Err(RecvTimeoutError::Timeout) => {
                    self.engine.keep_up()?;
                    looked = Instant::now();
                }
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
        }
    }

    fn flush(&self) -> Result<(), EngineError> {
        let begun = monotonic_nanos();
        self.engine.flush()?;
        self.shared.counters.flushes.add(1);
        self.shared.counters.flush_nanos.add_nanos(monotonic_nanos().saturating_sub(begun));
        self.shared.inbox.send_now(Input::Flushed);
        Ok(())
    }
}
