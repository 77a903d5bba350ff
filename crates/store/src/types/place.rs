//! Places in the key space.

use std::ops::Bound;

/// The lowest valid key. The system range ends here, so it has no keys.
pub const LOWEST_KEY: &[u8] = &[0];

/// A place in the key space.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place<'a> {
    /// This key.
    At(&'a [u8]),
    /// The keys just below this one.
    Below(&'a [u8]),
    /// The highest keys.
    End,
}

impl<'a> Place<'a> {
    /// Returns the place of a key or of a start bound, which may be empty.
    #[must_use]
    pub fn at(key: &'a [u8]) -> Self {
        Place::At(key.max(LOWEST_KEY))
    }

    /// Returns whether the place is between `start` and `end` (exclusive; empty for no upper bound).
    #[must_use]
    pub fn is_within(self, start: &[u8], end: &[u8]) -> bool {
        match self {
            Place::At(key) => start <= key && (end.is_empty() || key < end),
            Place::Below(key) => start < key && (end.is_empty() || key <= end),
            Place::End => end.is_empty(),
        }
    }

    /// Returns the upper bound for the start of a range that has this place.
    pub(crate) fn last_start(self) -> Bound<&'a [u8]> {
        match self {
            Place::At(key) => Bound::Included(key),
            Place::Below(key) => Bound::Excluded(key),
            Place::End => Bound::Unbounded,
        }
    }

    /// Returns the place of the last keys before an end bound, which may be empty.
    #[must_use]
    pub fn before(end: &'a [u8]) -> Self {
        match end {
            [] => Place::End,
            LOWEST_KEY => Place::At(end),
            _ => Place::Below(end),
        }
    }
}
