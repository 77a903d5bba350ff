//! Checks requests against the bounds of a range.

use bytes::Bytes;
use keys::{Bounds, KeyPosition, LOWEST_KEY};

use super::Descriptor;
use crate::command::request::{Operation, Scan, Test, Write};

impl Descriptor {
    pub(crate) fn bounds(&self) -> Bounds {
        Bounds { start: self.start.clone(), end: self.end.clone() }
    }

    /// Returns whether a place belongs to the range.
    #[must_use]
    pub fn contains(&self, place: KeyPosition<'_>) -> bool {
        place.is_within(&self.start, &self.end)
    }

    /// Returns whether the range ends before `end`, which is empty for no upper bound.
    fn ends_before(&self, end: &[u8]) -> bool {
        !self.end.is_empty() && (end.is_empty() || self.end < end)
    }

    fn starts_after(&self, start: &[u8]) -> bool {
        self.start > start.max(LOWEST_KEY)
    }

    /// Returns the bound at which a scan that begins in this range leaves it, if it does.
    pub(crate) fn left_by(&self, scan: &Scan) -> Option<&Bytes> {
        if scan.reverse {
            self.starts_after(&scan.start).then_some(&self.start)
        } else {
            self.ends_before(&scan.end).then_some(&self.end)
        }
    }

    /// Returns a bound beyond which a write has keys, if there is one.
    pub(crate) fn crossed_by(&self, Write { conditions, operations, .. }: &Write) -> Option<&Bytes> {
        let tested = conditions.iter().map(|condition| &condition.key[..]);
        let mut keys = operations.iter().map(Operation::key).chain(tested);
        // An empty key is invalid, which is the better error.
        if let Some(key) = keys.find(|key| !key.is_empty() && !self.contains(KeyPosition::At(key))) {
            return Some(if self.starts_after(key) { &self.start } else { &self.end });
        }
        let deleted = operations.iter().filter_map(|operation| match operation {
            Operation::DeleteRange { start, end } => Some((start, end)),
            _ => None,
        });
        let read = conditions.iter().filter_map(|condition| match &condition.test {
            Test::Unchanged { end: Some(end), .. } => Some((&condition.key, end)),
            _ => None,
        });
        deleted.chain(read).find_map(|(start, end)| {
            self.starts_after(start).then_some(&self.start).or(self.ends_before(end).then_some(&self.end))
        })
    }
}
