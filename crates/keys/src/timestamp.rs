//! Timestamps of versions.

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

    /// Returns the last timestamp of a millisecond since 1970.
    #[must_use]
    pub fn last_of_millis(millis: u64) -> Self {
        Timestamp(millis.saturating_add(1).saturating_mul(1 << LOGICAL_BITS) - 1)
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
