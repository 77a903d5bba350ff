//! The age of timestamps in elapsed time, so that clocks that jump make nothing older.

use std::collections::VecDeque;
use std::time::Duration;

use keys::Timestamp;
use raft::Time;

/// The number of samples for the longest age.
const SAMPLES: u32 = 32;

/// Records when timestamps were applied. Every replica keeps its own record, so that a new leader does not have to
/// start over. A restart does start over.
#[derive(Clone, Debug)]
pub struct Ages {
    longest: Duration,
    samples: VecDeque<(Time, Timestamp)>,
}

impl Ages {
    /// Creates a record for ages up to `longest`.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        Self { longest, samples: VecDeque::new() }
    }

    /// Records that `applied` is the applied timestamp now. Call this often; samples that are too close together are
    /// skipped.
    pub fn observe(&mut self, now: Time, applied: Timestamp) {
        if self.samples.back().is_some_and(|(last, _)| now.since(*last) < self.longest / SAMPLES) {
            return;
        }
        self.samples.push_back((now, applied));
        while self.samples.get(1).is_some_and(|(time, _)| now.since(*time) >= self.longest) {
            self.samples.pop_front();
        }
    }

    /// Returns the highest timestamp that is known to have been applied at least `age` ago.
    #[must_use]
    pub fn older_than(&self, now: Time, age: Duration) -> Option<Timestamp> {
        self.samples.iter().rev().find(|(time, _)| now.since(*time) >= age).map(|(_, timestamp)| *timestamp)
    }
}
