//! Measures how far the compactions of the data engine are behind.

use std::time::Duration;

use super::Databases;
use super::handle::engine_among;
use crate::rocks::Gauge;

/// The interval between two readings. A flush takes about as long.
const PERIOD: Duration = Duration::from_millis(10);

/// The engine, and when it was last asked.
pub(super) struct CongestionMeter {
    engine: Option<Gauge>,
    read_at: Duration,
}

impl CongestionMeter {
    pub(super) fn new(databases: &Databases) -> Self {
        Self { engine: engine_among(databases).cloned(), read_at: Duration::ZERO }
    }

    /// Returns the congestion in percent, if a reading is due.
    pub(super) fn read(&mut self, now: Duration) -> Option<u32> {
        let engine = self.engine.as_ref().filter(|_| now >= self.read_at + PERIOD)?;
        self.read_at = now;
        Some(engine.congestion_percent())
    }
}
