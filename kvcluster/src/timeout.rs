//! Timeouts that grow with the distance to the nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Default timeouts grow by this many round trips. A forwarded commit over several ranges takes up to six.
const ROUND_TRIPS: u32 = 8;
/// The longest timeout. Adding an unlimited duration to the current time would overflow.
pub(crate) const LONGEST: Duration = Duration::from_secs(365 * 24 * 3_600);

/// A time limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Timeout {
    /// The caller has chosen it, so it holds at any distance.
    Set(Duration),
    /// This much if all nodes are near.
    Growing(Duration),
}

impl Timeout {
    /// Returns its length if the farthest node is this far away.
    pub(crate) fn at(self, farthest: Duration) -> Duration {
        match self {
            Timeout::Set(timeout) => timeout.min(LONGEST),
            Timeout::Growing(timeout) => timeout + ROUND_TRIPS * farthest,
        }
    }
}

/// The round trip to the farthest node. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Farthest {
    micros: Arc<AtomicU64>,
}

impl Farthest {
    pub(crate) fn get(&self) -> Duration {
        Duration::from_micros(self.micros.load(Ordering::Relaxed))
    }

    pub(crate) fn set(&self, distance: Duration) {
        self.micros.store(u64::try_from(distance.as_micros()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }
}
