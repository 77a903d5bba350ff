//! The bounds of a range, or of other consecutive keys.

use bytes::Bytes;

use super::KeyPosition;

/// A span of keys, such as those that a range has or had.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Bounds {
    /// Start key (inclusive).
    pub start: Bytes,
    /// End key (exclusive); empty for no upper bound.
    pub end: Bytes,
}

/// Returns the lowest key that sorts after all keys with this prefix. The result is empty if there is no such key.
#[must_use]
pub fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let length = prefix.iter().rposition(|byte| *byte < u8::MAX).map_or(0, |at| at + 1);
    let mut end = prefix[..length].to_vec();
    end.last_mut().into_iter().for_each(|last| *last += 1);
    end
}

impl Bounds {
    /// Returns whether a key lies in the span.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        KeyPosition::at(key).is_within(&self.start, &self.end)
    }

    /// Returns whether the spans have a key in common.
    #[must_use]
    pub fn overlap(&self, other: &Bounds) -> bool {
        let first = KeyPosition::At((&self.start).max(&other.start));
        first.is_within(&self.start, &self.end) && first.is_within(&other.start, &other.end)
    }

    /// Returns the keys that both have, if there are any.
    #[must_use]
    pub fn intersection(&self, other: &Bounds) -> Option<Bounds> {
        let end = if self.end_before(&other.end) { &self.end } else { &other.end };
        self.overlap(other)
            .then(|| Bounds { start: (&self.start).max(&other.start).clone(), end: end.clone() })
    }

    /// Returns the smallest span that covers both.
    #[must_use]
    pub fn hull(&self, other: &Bounds) -> Bounds {
        let end = if self.end_before(&other.end) { &other.end } else { &self.end };
        Bounds { start: (&self.start).min(&other.start).clone(), end: end.clone() }
    }

    /// Returns whether the span covers exactly one key.
    #[must_use]
    pub fn is_one_key(&self) -> bool {
        self.end.strip_prefix(&self.start[..]) == Some(&[0])
    }

    /// Returns whether the bounds end before `end`, which is empty for no upper bound.
    #[must_use]
    pub fn end_before(&self, end: &[u8]) -> bool {
        !self.end.is_empty() && (end.is_empty() || self.end < end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_after_its_last_key() {
        let ends = [&b"ab"[..], b"a\xff", b"a\xff\xff", b"\xff\xff", b""].map(prefix_end);
        assert_eq!(ends, [&b"ac"[..], b"b", b"b", b"", b""]);
    }
}
