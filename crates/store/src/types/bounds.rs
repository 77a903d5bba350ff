//! The bounds of a range.

use bytes::Bytes;

use super::Place;

/// The bounds that a range has or had.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Bounds {
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
}

impl Bounds {
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        Place::at(key).is_within(&self.start, &self.end)
    }

    pub(crate) fn overlap(&self, other: &Bounds) -> bool {
        let first = Place::At((&self.start).max(&other.start));
        first.is_within(&self.start, &self.end) && first.is_within(&other.start, &other.end)
    }

    /// Returns whether the bounds end before `end`, which is empty for no upper bound.
    pub(crate) fn end_before(&self, end: &[u8]) -> bool {
        !self.end.is_empty() && (end.is_empty() || self.end < end)
    }
}
