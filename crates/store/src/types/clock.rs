//! The clocks that a leader takes its timestamps from.

use keys::Timestamp;

/// The source of a leader's timestamps.
pub trait TimestampSource {
    /// Returns a timestamp above `last`, as close to physical time as that allows.
    fn next(&mut self, last: Timestamp) -> Timestamp;
}

/// Gives this timestamp, unless the log has passed it.
#[derive(Clone, Copy, Debug)]
pub struct Earliest(pub Timestamp);

impl TimestampSource for Earliest {
    fn next(&mut self, last: Timestamp) -> Timestamp {
        self.0.max(last.next())
    }
}

/// Physical time as the lower median of the voters' clocks, so that a single wrong clock has no effect.
#[derive(Clone, Copy, Debug, Default)]
pub struct MedianClock {
    physical: Timestamp,
}

impl MedianClock {
    /// Updates the time from the latest known clocks of the voters, in milliseconds since 1970.
    pub fn observe(&mut self, clocks: &mut [u64]) {
        clocks.sort_unstable();
        if let Some(median) = clocks.get(clocks.len().saturating_sub(1) / 2) {
            self.physical = Timestamp::from_millis(*median);
        }
    }

    /// Returns the physical time as of the last update.
    #[must_use]
    pub fn physical(&self) -> Timestamp {
        self.physical
    }
}

impl TimestampSource for MedianClock {
    fn next(&mut self, last: Timestamp) -> Timestamp {
        Earliest(self.physical).next(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_rise_even_if_clocks_go_back() {
        let mut clock = MedianClock::default();
        clock.observe(&mut [50, 7, 9_000_000]);
        let first = clock.next(Timestamp::ZERO);
        assert_eq!(first, Timestamp::from_millis(50));
        assert_eq!(clock.next(first), Timestamp(first.0 + 1));
        clock.observe(&mut [1, 2, 3]);
        assert!(clock.next(first) > first);
    }

    #[test]
    fn absurd_clocks_leave_room_for_later_timestamps() {
        let mut clock = MedianClock::default();
        clock.observe(&mut [u64::MAX, u64::MAX]);
        let first = clock.next(Timestamp::ZERO);
        assert!(first <= Timestamp(1 << 63) && clock.next(first) > first);
    }

    #[test]
    fn the_lower_median_is_used() {
        let mut clock = MedianClock::default();
        clock.observe(&mut [4, 1, 3, 2]);
        assert_eq!(clock.physical().millis(), 2);
        clock.observe(&mut []);
        assert_eq!(clock.physical().millis(), 2);
    }
}
