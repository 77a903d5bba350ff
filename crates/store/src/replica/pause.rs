//! Limits background work to a part of the time.

use std::time::Duration;

use crate::mutant::{Mutant, planted};

/// The pause after a piece of background work.
#[derive(Clone, Copy, Debug)]
pub struct Pause {
    /// As a multiple of the time that the work took.
    pub multiple: u32,
    /// The limit. A stalled disk or a suspended machine would otherwise put off the next piece for hours.
    pub longest: Duration,
}

impl Pause {
    /// Returns its length after work that `took` this long.
    pub fn after(self, took: Duration) -> Duration {
        let pause = took.saturating_mul(self.multiple);
        if planted(Mutant::PauseUnbounded) { pause } else { pause.min(self.longest) }
    }
}
