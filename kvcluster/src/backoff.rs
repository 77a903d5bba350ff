//! The pause between attempts.

use std::time::Duration;

/// The time that is left for the last attempt of a call if the pause before it has to be shortened.
const LAST_ATTEMPT: Duration = Duration::from_millis(100);

/// Exponential backoff with full jitter. A pause is anything between zero and its bound, so that clients that failed at
/// the same time do not retry at the same time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Backoff {
    /// The bound after the first failure.
    pub first: Duration,
    /// The highest bound.
    pub max: Duration,
}

impl Backoff {
    /// Returns the bound of the pause after this many failures.
    pub(crate) fn bound(&self, failures: u32) -> Duration {
        let doublings = failures.saturating_sub(1).min(20);
        self.first.saturating_mul(1 << doublings).min(self.max)
    }

    /// Returns a random pause.
    pub(crate) fn pause(&self, failures: u32) -> Duration {
        self.bound(failures).mul_f64(rand::random::<f64>())
    }

    /// Returns a random pause that leaves room for another attempt within the time left, or `None` if there is not
    /// enough time for one.
    pub(crate) fn pause_within(&self, failures: u32, left: Duration) -> Option<Duration> {
        let pause = self.pause(failures);
        // A pause that is too long is shortened, so that there is one more attempt.
        if pause < left { Some(pause) } else { left.checked_sub(LAST_ATTEMPT) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bound_doubles_up_to_the_maximum() {
        let backoff = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };
        let bounds = [1, 2, 3, 7, 8, 1_000].map(|failures| backoff.bound(failures).as_millis());
        assert_eq!(bounds, [10, 20, 40, 640, 1_000, 1_000]);
        assert!((0..1_000).all(|_| backoff.pause(3) <= backoff.bound(3)));
    }

    #[test]
    fn last_attempt_is_made_shortly_before_the_deadline() {
        let backoff = Backoff { first: Duration::from_secs(1_000), max: Duration::from_secs(1_000) };
        // One pause in a thousand is shorter than a second.
        let pauses = (0..100).filter_map(|_| backoff.pause_within(1, Duration::from_secs(1)));
        assert!(pauses.filter(|pause| pause.as_millis() == 900).count() > 90);
        let soon = (0..100).filter_map(|_| backoff.pause_within(1, LAST_ATTEMPT / 2));
        assert!(soon.count() < 10);
    }
}
