//! What a node has spent.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

#[derive(Clone, Copy, Default, Debug)]
pub struct Cost {
    /// The processor time of all calls to the store.
    pub busy: Duration,
    pub longest_call: Duration,
    pub longest_plan: Duration,
    pub envelopes_sent: usize,
    pub bytes_sent: usize,
}

/// Returns the result of `work`, and its processor time. Unlike the time on a clock, that hardly depends on other load.
pub fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let used = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let before = used();
    (work(), used() - before)
}
