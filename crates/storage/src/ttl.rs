//! The time to live of a lease.

use std::num::NonZeroU32;
use std::time::Duration;

/// How long a key lives after it was put or last kept alive, in whole milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ttl(NonZeroU32);

impl Ttl {
    /// Returns the TTL, or `None` for 0.
    #[must_use]
    pub fn from_millis(millis: u32) -> Option<Self> {
        NonZeroU32::new(millis).map(Self)
    }

    /// Returns it in milliseconds.
    #[must_use]
    pub fn millis(self) -> u32 {
        self.0.get()
    }

    /// Returns it as a duration.
    #[must_use]
    pub fn duration(self) -> Duration {
        Duration::from_millis(self.millis().into())
    }
}
