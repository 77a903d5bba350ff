//! A timestamp has 46 bits of milliseconds since 1970, and then a counter.

const COUNTER_BITS: u32 = 18;

/// Returns the millisecond since 1970 in which a timestamp lies.
#[must_use]
pub fn millis(timestamp: u64) -> u64 {
    timestamp >> COUNTER_BITS
}

/// Returns the last timestamp of a millisecond since 1970.
#[must_use]
pub fn last_timestamp(millis: u64) -> u64 {
    millis.saturating_add(1).saturating_mul(1 << COUNTER_BITS) - 1
}
