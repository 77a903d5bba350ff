//! Finds the size and the middle of a range by reading its versions and intents, in steps. The engine's estimates cannot tell which
//! keys its large values belong to.

use std::cmp::Reverse;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Span, View};
use storage::key::{decode_version, versions_span};

use super::merged::Merged;
use crate::range::{Histogram, StateError, effort};

/// A pass that finds enough has about this many buckets.
const BUCKETS: u64 = 64;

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
    /// What had been read when the last bucket began.
    bytes_before_bucket: u64,
    /// The user key of the last version.
    key: Vec<u8>,
    /// The part that was read, with its changes since.
    histogram: Histogram,
}

impl SizeScan {
    pub(crate) fn new(span: Span, enough: u64) -> Self {
        let (key, histogram) = Default::default();
        Self { rest: span, next: None, enough, bytes: 0, bytes_before_bucket: 0, key, histogram }
    }

    /// Reads about `budget` versions, of which large ones count as several. Returns whether the pass has ended.
    pub(crate) fn step(
        &mut self,
        view: &impl View,
        intents: &[Span],
        budget: usize,
    ) -> Result<bool, StateError> {
        let mut cursor = Merged::new(view, &self.rest, intents)?;
        let (mut spent, mut buffer) = (0, Vec::new());
        while let Some((version, value)) = cursor.entry() {
            let (key, timestamp) = decode_version(version, &mut buffer)?;
            // The bucket begins before the step ends, because the key may get newer versions until the next one.
            if key != self.key {
                key.clone_into(&mut self.key);
                if self.bytes > self.bytes_before_bucket + self.enough / BUCKETS {
                    self.bytes_before_bucket = self.bytes;
                    self.histogram.begin_bucket(key);
                }
                if self.is_partial() {
                    break;
                }
            }
            if spent >= budget.max(1) {
                self.rest.start = version.to_vec();
                self.next = Some((key.to_vec(), timestamp));
                return Ok(false);
            }
            spent += effort(value.len());
            let bytes = (version.len() + value.len()) as u64;
            self.bytes += bytes;
            self.histogram.append(bytes);
            if self.is_partial() {
                // One key may have millions of versions.
                cursor.seek(&versions_span(&self.key).end)?;
            } else {
                cursor.advance()?;
            }
        }
        Ok(true)
    }

    /// Returns the size of the keys and values that were read.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Notes a version that was written between two steps. Its `bytes` are negative if it was removed.
    pub(crate) fn changed(&mut self, key: &[u8], version: Timestamp, bytes: i64) {
        // The versions of a key are stored newest first.
        if self.next.as_ref().is_some_and(|(next, at)| (key, Reverse(version)) < (&next[..], Reverse(*at))) {
            self.histogram.add(key, bytes);
        }
    }

    /// Returns the size that the part that was read has by now.
    pub(crate) fn current_bytes(&self) -> u64 {
        self.histogram.bytes()
    }

    /// Returns what was read, but no more than the range is known to have by now.
    pub(crate) fn remaining_bytes(&self) -> u64 {
        if self.is_partial() { self.bytes } else { self.bytes.min(self.current_bytes()) }
    }

    /// Returns whether the pass may have left some versions unread.
    pub(crate) fn is_partial(&self) -> bool {
        self.bytes > self.enough
    }

    /// Returns the key that comes closest to halving what was read. `None` if a half would be almost empty.
    pub(crate) fn middle(&self) -> Option<Bytes> {
        self.histogram.middle(if self.is_partial() { 0 } else { self.current_bytes() / 8 })
    }

    /// Takes the histogram of a pass that has ended, if it covers the whole range.
    pub(crate) fn take_histogram(&mut self) -> Option<Histogram> {
        (!self.is_partial()).then(|| std::mem::take(&mut self.histogram))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use storage::engine::{Batch, Engine};
    use storage::key::{user_span, version};
    use storage::memory::MemoryEngine;

    use super::*;

    /// Scans keys that have this many versions of 100 bytes each.
    fn measure(keys: &[(&str, u64)], enough: u64) -> (u64, Option<Bytes>) {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::default());
        for (key, versions) in keys {
            (1..=*versions).for_each(|at| batch.put(version(key.as_bytes(), Timestamp(at)), vec![0; 88]));
        }
        engine.write(batch).unwrap();
        let mut scan = SizeScan::new(user_span(b"", b""), enough);
        while !scan.step(&engine.view(), &[], 3).unwrap() {}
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
            scan.changed(key.as_bytes(), Timestamp(1), 100);
            let (key, mut batch) = (version(key.as_bytes(), Timestamp(1)), Batch::default());
            batch.put(key, vec![0; 88]);
            engine.write(batch).unwrap();
        };
        ["b", "d", "f"].into_iter().for_each(|key| put(&mut scan, key));
        assert!(!scan.step(&engine.view(), &[], 1).unwrap());
        ["a", "c", "e"].into_iter().for_each(|key| put(&mut scan, key));
        assert!(scan.step(&engine.view(), &[], 10).unwrap());
        assert_eq!(scan.current_bytes(), 600);
    }

    proptest! {
        #[test]
        fn both_halves_are_exact_whatever_changes_between_the_steps(
            rounds in vec(vec((b'a'..b'k', 1..5_u64), 0..12), 1..20),
            budget in 1..4_usize,
            enough in 4_000..40_000_u64,
        ) {
            let (engine, mut scan) = (MemoryEngine::default(), SizeScan::new(user_span(b"", b""), enough));
            let (mut rounds, mut stored) = (rounds.into_iter(), BTreeSet::new());
            loop {
                for (key, at) in rounds.next().unwrap_or_default() {
                    let (version, mut batch) = (version(&[key], Timestamp(at)), Batch::default());
                    let is_new = !stored.remove(&(key, at)) && stored.insert((key, at));
                    if is_new { batch.put(version, vec![0; 88]) } else { batch.delete(version) }
                    engine.write(batch).unwrap();
                    scan.changed(&[key], Timestamp(at), if is_new { 100 } else { -100 });
                }
                if scan.step(&engine.view(), &[], budget).unwrap() {
                    break;
                }
            }
            prop_assert_eq!(scan.current_bytes(), 100 * stored.len() as u64);
            prop_assert!(scan.remaining_bytes() <= scan.current_bytes());
            if let Some(middle) = scan.middle() {
                let [lower, _] = scan.take_histogram().unwrap().split(&middle).unwrap();
                prop_assert_eq!(lower.bytes(), 100 * stored.range(..(middle[0], 0)).count() as u64);
            }
        }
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
