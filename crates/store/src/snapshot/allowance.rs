//! The rate limit for data that are copied to members that lack them.

use std::time::Duration;

/// Up to `1 / BURST` of a second's allowance can be saved up.
const BURST: u32 = 4;

/// A token bucket of bytes. An operation that cannot be split may overdraw it; later operations then wait until the
/// debt is paid off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance {
    per_second: u64,
    /// The bytes left; negative after an overdraft.
    left: i128,
    /// The fraction of a byte left from the last refill, in nanoseconds times `per_second`.
    rest: u128,
}

const SECOND: u128 = 1_000_000_000;

impl Allowance {
    pub(crate) fn new(per_second: u64) -> Self {
        let per_second = per_second.max(1);
        Self { per_second, left: Self::burst(per_second), rest: 0 }
    }

    fn burst(per_second: u64) -> i128 {
        i128::from(per_second / u64::from(BURST)).max(1)
    }

    pub(crate) fn refill(&mut self, elapsed: Duration) {
        let brought = elapsed.as_nanos().saturating_mul(u128::from(self.per_second)) + self.rest;
        self.rest = brought % SECOND;
        let bytes = i128::try_from(brought / SECOND).unwrap_or(i128::MAX);
        self.left = self.left.saturating_add(bytes).min(Self::burst(self.per_second));
    }

    /// Changes the rate, and with it the most that can be left.
    pub(crate) fn set_rate(&mut self, per_second: u64) {
        self.per_second = per_second.max(1);
        self.left = self.left.min(Self::burst(self.per_second));
    }

    pub(crate) fn spend(&mut self, bytes: u64) {
        self.left -= i128::from(bytes);
    }

    pub(crate) fn left(&self) -> u64 {
        u64::try_from(self.left.max(0)).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overdrafts_are_paid_off_first() {
        let mut allowance = Allowance::new(1_000);
        assert_eq!(allowance.left(), 250, "a quarter of a second");
        allowance.spend(750);
        assert_eq!(allowance.left(), 0);
        allowance.refill(Duration::from_millis(500));
        assert_eq!(allowance.left(), 0);
        allowance.refill(Duration::from_micros(1_500));
        assert_eq!(allowance.left(), 1);
        allowance.refill(Duration::from_micros(500));
        assert_eq!(allowance.left(), 2, "parts of a byte add up");
        allowance.refill(Duration::from_secs(1_000));
        assert_eq!(allowance.left(), 250, "the burst is limited");
        allowance.set_rate(100);
        assert_eq!(allowance.left(), 25, "a lower rate applies at once");
    }
}
