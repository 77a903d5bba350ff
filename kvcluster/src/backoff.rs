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

/// The failed attempts of a call. An election takes many quick attempts, which are counted apart so that they do not
/// lengthen the first pause of a busy new leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Failures {
    in_election: u32,
    other: u32,
}

impl Failures {
    /// Counts a failure, and returns the backoff and the number of failures that determine the next pause. `election`
    /// is present during an election.
    pub(crate) fn count(&mut self, usual: Backoff, election: Option<Backoff>) -> (Backoff, u32) {
        let count = if election.is_some() { &mut self.in_election } else { &mut self.other };
        *count = count.saturating_add(1);
        (election.unwrap_or(usual), *count)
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
    fn an_election_does_not_lengthen_the_pauses_after_it() {
        let usual = Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) };
        let election = Backoff { max: Duration::from_millis(50), ..usual };
        let mut failures = Failures::default();
        for count in 1..=8 {
            assert_eq!(failures.count(usual, Some(election)), (election, count));
        }
        assert_eq!(failures.count(usual, None), (usual, 1));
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
