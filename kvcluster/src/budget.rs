//! The retry budget.

use std::sync::Mutex;
use std::time::Instant;

use crate::lock;

/// The maximum number of retries that can be saved up.
const MAX_SAVED: f64 = 1_000.0;
/// The number of retries allowed per second, regardless of the number of calls.
const PER_SECOND: f64 = 10.0;

/// Limits retries that are due to an overloaded cluster to a share of the calls. Without this limit, retries would make
/// up most of the load and keep the cluster overloaded.
#[derive(Debug)]
pub(crate) struct Budget {
    share: f64,
    left: Mutex<Left>,
}

#[derive(Debug)]
struct Left {
    attempts: f64,
    at: Instant,
}

impl Budget {
    /// Creates a full budget. `share` is the number of retries that each call adds to it.
    pub(crate) fn new(share: f64, now: Instant) -> Self {
        Self { share, left: Mutex::new(Left { attempts: MAX_SAVED, at: now }) }
    }

    /// Adds a new call's share to the budget.
    pub(crate) fn call(&self) {
        let mut left = lock(&self.left);
        left.attempts = (left.attempts + self.share).min(MAX_SAVED);
    }

    /// Takes a retry from the budget. Returns false if none is left.
    pub(crate) fn repeat(&self, now: Instant) -> bool {
        let mut left = lock(&self.left);
        let elapsed = now.saturating_duration_since(left.at).as_secs_f64();
        left.attempts = (left.attempts + elapsed * PER_SECOND).min(MAX_SAVED);
        left.at = now;
        let allowed = left.attempts >= 1.0;
        if allowed {
            left.attempts -= 1.0;
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn one_tenth_of_the_calls_may_be_retried() {
        let now = Instant::now();
        let budget = Budget::new(0.1, now);
        let repeated = |budget: &Budget, now| (0..10_000).filter(|_| budget.repeat(now)).count();
        assert_eq!(repeated(&budget, now), 1_000);
        (0..505).for_each(|_| budget.call());
        assert_eq!(repeated(&budget, now), 50);
        // The budget also grows with time, so a client with few calls can always retry.
        assert_eq!(repeated(&budget, now + Duration::from_secs(2)), 20);
    }
}
