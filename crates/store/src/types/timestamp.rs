//! Timestamps of versions, and the clocks that they come from.

use std::fmt;

/// Number of bits below the milliseconds.
const LOGICAL_BITS: u32 = 18;
/// The latest clock reading that is used, in the year 3084. Later readings count as this one, so that timestamps remain
/// for all future commands even if a majority of the clocks is badly wrong.
const LATEST_MILLIS: u64 = 1 << 45;

/// The time of a command: 46 bits of milliseconds since 1970, then 18 bits that distinguish the commands of one
/// millisecond. Timestamps rise strictly along the log of a range, and serve only to be compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Lower than the timestamp of every command.
    pub const ZERO: Timestamp = Timestamp(0);
    /// Higher than the timestamp of every command.
    pub const MAX: Timestamp = Timestamp(u64::MAX);

    /// Returns the first timestamp of a millisecond since 1970. Times after the year 3084 count as that year.
    #[must_use]
    pub fn from_millis(millis: u64) -> Self {
        Timestamp(millis.min(LATEST_MILLIS) << LOGICAL_BITS)
    }

    /// Returns the millisecond since 1970.
    #[must_use]
    pub fn millis(self) -> u64 {
        self.0 >> LOGICAL_BITS
    }

    /// Returns the next timestamp. There is none after [`Timestamp::MAX`], which is returned unchanged.
    #[must_use]
    pub fn next(self) -> Self {
        Timestamp(self.0.saturating_add(1))
    }

    /// Returns the timestamp before. There is none before [`Timestamp::ZERO`], which is returned unchanged.
    #[must_use]
    pub fn previous(self) -> Self {
        Timestamp(self.0.saturating_sub(1))
    }
}

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.millis(), self.0 & ((1 << LOGICAL_BITS) - 1))
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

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
