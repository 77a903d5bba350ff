//! Positions in the key space.

use std::ops::Bound;

/// The lowest valid key. The system range ends here, so it has no keys.
pub const LOWEST_KEY: &[u8] = &[0];

/// A position in the key space.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyPosition<'a> {
    /// This key.
    At(&'a [u8]),
    /// The keys just below this one.
    Below(&'a [u8]),
    /// The highest keys.
    End,
}

impl<'a> KeyPosition<'a> {
    /// Returns the position of a key or of a start bound, which may be empty.
    #[must_use]
    pub fn at(key: &'a [u8]) -> Self {
        KeyPosition::At(key.max(LOWEST_KEY))
    }

    /// Returns whether the position is between `start` and `end` (exclusive; empty for no upper bound).
    #[must_use]
    pub fn is_within(self, start: &[u8], end: &[u8]) -> bool {
        match self {
            KeyPosition::At(key) => start <= key && (end.is_empty() || key < end),
            KeyPosition::Below(key) => start < key && (end.is_empty() || key <= end),
            KeyPosition::End => end.is_empty(),
        }
    }

    /// Returns the upper bound for the start of a range that has this position.
    #[must_use]
    pub fn last_start(self) -> Bound<&'a [u8]> {
        match self {
            KeyPosition::At(key) => Bound::Included(key),
            KeyPosition::Below(key) => Bound::Excluded(key),
            KeyPosition::End => Bound::Unbounded,
        }
    }

    /// Returns the position of the last keys before an end bound, which may be empty.
    #[must_use]
    pub fn before(end: &'a [u8]) -> Self {
        match end {
            [] => KeyPosition::End,
            LOWEST_KEY => KeyPosition::At(end),
            _ => KeyPosition::Below(end),
        }
    }
}
