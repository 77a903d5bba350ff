//! Finds the size and the middle of a range by reading its versions, in steps. The engine's estimates cannot tell which
//! keys its large values belong to.

use std::cmp::Reverse;

use bytes::Bytes;

use crate::range::{StateError, effort};
use crate::storage::engine::{Cursor, Span, View};
use crate::storage::key::{decode_version, versions_span};
use crate::types::Timestamp;

/// About this many keys are noted as places for a split.
const MARKS: u64 = 64;

/// A pass over the versions of a range.
#[derive(Debug)]
pub(crate) struct SizeScan {
    /// What is left to read.
    rest: Span,
    /// The user key and the timestamp at which it begins, after the first step.
    next: Option<(Vec<u8>, Timestamp)>,
    /// The pass ends early once it has found more bytes than this.
    enough: u64,
    bytes: u64,
    /// How much the part that was read has grown since.
    growth: i64,
    /// The user key of the last version.
    key: Vec<u8>,
    /// Some user keys, each with the bytes below it.
    marks: Vec<(u64, Bytes)>,
}

impl SizeScan {
    pub(crate) fn new(span: Span, enough: u64) -> Self {
        Self { rest: span, next: None, enough, bytes: 0, growth: 0, key: Vec::new(), marks: Vec::new() }
    }

    /// Reads about `budget` versions, of which large ones count as several. Returns whether the pass has ended.
    pub(crate) fn step(&mut self, view: &impl View, budget: usize) -> Result<bool, StateError> {
        let mut cursor = view.cursor(&self.rest);
        cursor.seek(&self.rest.start)?;
        let (mut spent, mut buffer) = (0, Vec::new());
        while let Some((version, value)) = cursor.entry() {
            let (key, timestamp) = decode_version(version, &mut buffer)?;
            if spent >= budget.max(1) {
                self.rest.start = version.to_vec();
                self.next = Some((key.to_vec(), timestamp));
                return Ok(false);
            }
            if key != self.key {
                key.clone_into(&mut self.key);
                let marked = self.marks.last().map_or(0, |(below, _)| *below);
                if self.bytes > marked + self.enough / MARKS {
                    self.marks.push((self.bytes, Bytes::copy_from_slice(key)));
                }
                if self.is_partial() {
                    break;
                }
            }
            spent += effort(value.len());
            self.bytes += (version.len() + value.len()) as u64;
            if self.is_partial() {
                // One key may have millions of versions.
                cursor.seek(&versions_span(&self.key).end)?;
            } else {
                cursor.next()?;
            }
        }
        Ok(true)
    }

    /// Returns the size of the keys and values that were read.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Notes a version that was written between two steps.
    pub(crate) fn written(&mut self, key: &[u8], version: Timestamp, bytes: u64) {
        // The versions of a key are stored newest first.
        if self.next.as_ref().is_some_and(|(next, at)| (key, Reverse(version)) < (&next[..], Reverse(*at))) {
            self.growth += bytes.cast_signed();
        }
    }

    /// Notes garbage that was removed between two steps, from the engine key `from` on.
    pub(crate) fn swept(&mut self, from: &[u8], bytes: u64) {
        if from < &self.rest.start[..] {
            self.growth -= bytes.cast_signed();
        }
    }

    /// Returns the size that the part that was read has by now.
    pub(crate) fn current_bytes(&self) -> u64 {
        self.bytes.saturating_add_signed(self.growth)
    }

    /// Returns whether the pass may have left some versions unread.
    pub(crate) fn is_partial(&self) -> bool {
        self.bytes > self.enough
    }

    /// Returns the key that comes closest to halving what was read. `None` if a half would be almost empty.
    pub(crate) fn middle(&self) -> Option<Bytes> {
        let (below, key) = self.marks.iter().min_by_key(|(below, _)| below.abs_diff(self.bytes / 2))?;
        (self.is_partial() || *below.min(&(self.bytes - below)) >= self.bytes / 8).then(|| key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::engine::{Batch, Engine};
    use crate::storage::key::{user_span, version};
    use crate::storage::memory::MemoryEngine;

    /// Scans keys that have this many versions of 100 bytes each.
    fn measure(keys: &[(&str, u64)], enough: u64) -> (u64, Option<Bytes>) {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::default());
        for (key, versions) in keys {
            (1..=*versions).for_each(|at| batch.put(version(key.as_bytes(), Timestamp(at)), vec![0; 88]));
        }
        engine.write(batch).unwrap();
        let mut scan = SizeScan::new(user_span(b"", b""), enough);
        while !scan.step(&engine.view(), 3).unwrap() {}
        (scan.bytes(), scan.middle())
    }

    #[test]
    fn the_middle_halves_the_bytes() {
        assert_eq!(measure(&[("a", 1), ("b", 1), ("c", 4), ("d", 5)], 2_000), (1_100, Some("d".into())));
        assert_eq!(measure(&[], 2_000), (0, None));
    }

    #[test]
    fn changes_during_a_pass_count_once() {
        let (engine, mut scan) = (MemoryEngine::default(), SizeScan::new(user_span(b"", b""), u64::MAX));
        let put = |scan: &mut SizeScan, key: &str| {
            scan.written(key.as_bytes(), Timestamp(1), 100);
            let (key, mut batch) = (version(key.as_bytes(), Timestamp(1)), Batch::default());
            batch.put(key, vec![0; 88]);
            engine.write(batch).unwrap();
        };
        ["b", "d", "f"].into_iter().for_each(|key| put(&mut scan, key));
        assert!(!scan.step(&engine.view(), 1).unwrap());
        ["a", "c", "e"].into_iter().for_each(|key| put(&mut scan, key));
        assert!(scan.step(&engine.view(), 10).unwrap());
        assert_eq!(scan.current_bytes(), 600);
    }

    #[test]
    fn a_pass_ends_once_it_has_seen_enough() {
        assert_eq!(measure(&[("a", 3), ("b", 3), ("c", 50)], 500), (600, Some("b".into())));
    }

    #[test]
    fn a_key_with_many_versions_is_only_split_off_from_a_sizeable_rest() {
        assert_eq!(measure(&[("a", 1), ("b", 15)], 2_000), (1_600, None));
        assert_eq!(measure(&[("a", 50)], 2_000), (2_100, None));
        assert_eq!(measure(&[("a", 50), ("b", 50)], 2_000), (2_100, Some("b".into())));
    }
}
