//! Lets the compactions of an engine drop garbage, which costs next to nothing while they rewrite it anyway.
//!
//! A compaction sees only some versions of a key. So it drops those that a newer one at or below the GC threshold shadows,
//! and leaves tombstones to the sweeps.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use keys::Timestamp;

use super::engine::Span;
use super::key::split_version;

/// Recognises shadowed versions among engine keys that come in order.
#[derive(Debug, Default)]
pub(super) struct Shadowing {
    /// The prefix of the last version at or below the threshold.
    prefix: Vec<u8>,
}

impl Shadowing {
    /// Returns whether an earlier key was a version of the same user key at or below `threshold`.
    pub(super) fn is_shadowed(&mut self, key: &[u8], threshold: Timestamp) -> bool {
        let Ok((prefix, version)) = split_version(key) else { return false };
        let is_shadowed = prefix == self.prefix;
        if !is_shadowed && version <= threshold {
            prefix.clone_into(&mut self.prefix);
        }
        is_shadowed
    }

    /// Returns the prefix of the user key whose remaining versions are shadowed.
    pub(super) fn prefix(&self) -> &[u8] {
        &self.prefix
    }
}

/// Neighbouring versions that a compaction has dropped.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Dropped {
    /// The engine key of the first one.
    pub first: Vec<u8>,
    /// How many they are.
    pub versions: usize,
    /// The size of their keys and values.
    pub bytes: u64,
}

/// What the compactions of an engine may drop, and what they have dropped. Clones share this.
#[derive(Clone, Debug, Default)]
pub struct Collector(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The thresholds of spans that do not overlap, by their start.
    thresholds: BTreeMap<Vec<u8>, Threshold>,
    /// The numbers of versions and bytes that nobody has taken yet, by their first key.
    dropped: BTreeMap<Vec<u8>, (usize, u64)>,
}

#[derive(Debug)]
struct Threshold {
    end: Vec<u8>,
    in_use: Timestamp,
    /// A higher one, which waits for the end of all views from before this sequence number.
    waiting: Option<(Timestamp, u64)>,
    /// The latest, if another is waiting. Replacing that one could put it off for ever.
    latest: Option<(Timestamp, u64)>,
}

impl Collector {
    /// Sets the threshold of a span, which every view from the engine's `sequence` number on shows. It replaces those of
    /// the spans that it overlaps.
    pub fn set_threshold(&self, span: Span, threshold: Timestamp, sequence: u64) {
        let (mut state, new) = (self.state(), Some((threshold, sequence)));
        match state.thresholds.get_mut(&span.start).filter(|known| known.end == span.end) {
            Some(Threshold { waiting: waiting @ None, .. }) => *waiting = new,
            Some(Threshold { latest, .. }) => *latest = new,
            None if span.is_empty() => {}
            None => {
                state.remove_thresholds(&span);
                let first = Threshold { end: span.end, in_use: Timestamp::ZERO, waiting: new, latest: None };
                state.thresholds.insert(span.start, first);
            }
        }
    }

    /// Begins to use the thresholds that all views show, given that none is older than this `sequence` number.
    pub fn advance(&self, sequence: u64) {
        for of in self.state().thresholds.values_mut() {
            while let Some((threshold, _)) = of.waiting.filter(|(_, since)| *since <= sequence) {
                (of.in_use, of.waiting) = (threshold, of.latest.take());
            }
        }
    }

    /// Forgets all about spans whose data were removed.
    pub fn forget(&self, spans: &[Span]) {
        for span in spans.iter().filter(|span| !span.is_empty()) {
            self.state().remove_thresholds(span);
            self.take_dropped(span);
        }
    }

    /// Returns what was dropped in `span` since the last call.
    pub fn take_dropped(&self, span: &Span) -> Vec<Dropped> {
        let mut state = self.state();
        if state.dropped.is_empty() || span.is_empty() {
            return Vec::new();
        }
        let taken = state.dropped.extract_if(span.start.clone()..span.end.clone(), |_, _| true);
        taken.map(|(first, (versions, bytes))| Dropped { first, versions, bytes }).collect()
    }

    /// Returns the size of what [`Collector::take_dropped`] would return.
    #[must_use]
    pub fn dropped_bytes(&self, span: &Span) -> u64 {
        let state = self.state();
        state.dropped.iter().filter(|(first, _)| span.contains(first)).map(|(_, (_, bytes))| bytes).sum()
    }

    /// Returns the filter for one compaction. It reports what it drops in groups of about `group_bytes`.
    #[must_use]
    pub fn filter(&self, group_bytes: u64) -> Filter {
        let (collector, end) = (self.clone(), Some(Vec::new()));
        let (threshold, shadowing, group, dropped) = Default::default();
        Filter { collector, threshold, end, shadowing, group_bytes, group, dropped }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn remove_thresholds(&mut self, span: &Span) {
        while let Some((start, _)) = self
            .thresholds
            .range::<[u8], _>((Bound::Unbounded, Bound::Excluded(&span.end[..])))
            .next_back()
            .filter(|(_, of)| of.end > span.start)
        {
            self.thresholds.remove(&start.clone());
        }
    }

    /// Returns the threshold at `key`, and the key at which that changes.
    fn threshold_at(&self, key: &[u8]) -> (Option<Timestamp>, Option<Vec<u8>>) {
        let before = self.thresholds.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
        if let Some((_, of)) = before.filter(|(_, of)| key < &of.end[..]) {
            return (Some(of.in_use), Some(of.end.clone()));
        }
        let next = self.thresholds.range::<[u8], _>((Bound::Excluded(key), Bound::Unbounded)).next();
        (None, next.map(|(start, _)| start.clone()))
    }
}

/// Chooses the entries that one compaction drops, and reports them when it is dropped itself.
#[derive(Debug)]
pub struct Filter {
    collector: Collector,
    /// The threshold of the keys before `end`, or of all further ones.
    threshold: Option<Timestamp>,
    end: Option<Vec<u8>>,
    shadowing: Shadowing,
    group_bytes: u64,
    /// The group that is not complete yet. No group has versions of two spans.
    group: Dropped,
    dropped: Vec<Dropped>,
}

impl Filter {
    /// Returns whether to drop an entry. The keys must come in order, and must all be durable.
    pub fn drops(&mut self, key: &[u8], value_bytes: usize) -> bool {
        if self.end.as_ref().is_some_and(|end| key >= &end[..]) {
            (self.threshold, self.end) = self.collector.state().threshold_at(key);
            self.end_group();
        }
        if !self.threshold.is_some_and(|threshold| self.shadowing.is_shadowed(key, threshold)) {
            return false;
        }
        if self.group.versions == 0 {
            key.clone_into(&mut self.group.first);
        }
        self.group.versions += 1;
        self.group.bytes += (key.len() + value_bytes) as u64;
        if self.group.bytes >= self.group_bytes {
            self.end_group();
        }
        true
    }

    fn end_group(&mut self) {
        if self.group.versions > 0 {
            self.dropped.push(std::mem::take(&mut self.group));
        }
    }
}

impl Drop for Filter {
    /// Readers see the garbage until the compaction ends, so it is not reported sooner.
    fn drop(&mut self) {
        self.end_group();
        let mut state = self.collector.state();
        for Dropped { first, versions, bytes } in self.dropped.drain(..) {
            let known = state.dropped.entry(first).or_default();
            *known = (known.0 + versions, known.1 + bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key::{user_span, version};

    /// Returns the timestamps of the versions from 5 down to 1 that a compaction keeps of each key.
    fn kept<const N: usize>(collector: &Collector, keys: [&str; N]) -> [Vec<u64>; N] {
        let mut filter = collector.filter(u64::MAX);
        keys.map(|key| {
            (1..=5).rev().filter(|at| !filter.drops(&version(key.as_bytes(), Timestamp(*at)), 88)).collect()
        })
    }

    fn collector(thresholds: &[(&str, &str, u64)]) -> Collector {
        let collector = Collector::default();
        for (start, end, threshold) in thresholds {
            collector.set_threshold(user_span(start.as_bytes(), end.as_bytes()), Timestamp(*threshold), 0);
        }
        collector.advance(0);
        collector
    }

    #[test]
    fn each_span_has_its_own_threshold() {
        let collector = collector(&[("b", "c", 4), ("c", "d", 9), ("e", "f", 2)]);
        let lengths = kept(&collector, ["a", "b", "bb", "c", "d", "e", "f"]).map(|kept| kept.len());
        assert_eq!(lengths, [5, 2, 2, 1, 5, 4, 5]);
        assert_eq!(kept(&collector, ["b"]), [[5, 4]]);
    }

    #[test]
    fn a_threshold_ends_with_its_span() {
        let collector =
            collector(&[("a", "b", 9), ("b", "d", 9), ("d", "f", 9), ("c", "e", 2), ("f", "", 9)]);
        collector.forget(&[user_span(b"g", b"h")]);
        assert_eq!(
            kept(&collector, ["a", "b", "c", "d", "e", "f"]).map(|kept| kept.len()),
            [1, 5, 4, 4, 5, 5]
        );
    }

    #[test]
    fn a_threshold_waits_for_older_views_but_not_for_newer_ones() {
        let collector = Collector::default();
        for threshold in 2..=4 {
            collector.set_threshold(user_span(b"", b""), Timestamp(threshold), 10 * threshold);
        }
        let oldest_kept = |sequence| {
            collector.advance(sequence);
            kept(&collector, ["a"])[0].last().copied().unwrap()
        };
        assert_eq!([19, 20, 39, 40].map(oldest_kept), [1, 2, 2, 4]);
    }

    #[test]
    fn each_span_learns_once_what_it_has_lost() {
        let collector = collector(&[("a", "c", 3), ("c", "d", 9)]);
        kept(&collector, ["a", "b", "c"]);
        let group = |key: &[u8], at| Dropped { first: version(key, Timestamp(at)), versions: 4, bytes: 400 };
        assert_eq!(collector.take_dropped(&user_span(b"c", b"d")), [group(b"c", 4)]);
        assert_eq!(collector.take_dropped(&user_span(b"", b"")), [group(b"a", 2)]);
    }
}
