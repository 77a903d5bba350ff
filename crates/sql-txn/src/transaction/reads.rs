//! The keys that a transaction has read. The set may grow beyond them, which can only cause needless conflicts.

use std::collections::BTreeMap;
use std::mem::take;

use bytes::Bytes;
use sql_types::Reservation;

use crate::Span;
use crate::mutant::{Mutant, planted};

/// The memory that a span takes beyond its bounds, in bytes.
const OVERHEAD: usize = 128;

pub(super) struct Reads {
    /// The end of each span, by its start. No two overlap or touch.
    spans: BTreeMap<Bytes, Bytes>,
    /// The number of spans beyond which they are merged.
    capacity: usize,
    memory: Reservation,
}

fn memory_of(start: &[u8], end: &[u8]) -> usize {
    start.len() + end.len() + OVERHEAD
}

impl Reads {
    pub fn new(capacity: usize, memory: Reservation) -> Self {
        Self { spans: BTreeMap::new(), capacity, memory }
    }

    pub fn spans(&self) -> impl ExactSizeIterator<Item = Span> {
        self.spans.iter().map(|(start, end)| Span { start: start.clone(), end: end.clone() })
    }

    /// Returns whether more single keys would soon have to be merged.
    pub fn is_crowded(&self) -> bool {
        self.spans.len() >= self.capacity / 2
    }

    /// Returns at most `count` spans that cover its own, with bounds of at most `bytes` in all if one span allows that.
    /// Its own stay as they are, in case a staged commit has to lock them.
    pub fn fitted(&self, count: usize, bytes: usize, memory: Reservation) -> Vec<Span> {
        let size = |span: Span| span.start.len() + if span.is_key() { 0 } else { span.end.len() };
        let is_too_long =
            |reads: &Self| reads.spans.len() > 1 && reads.spans().map(size).sum::<usize>() > bytes;
        if self.spans.len() <= count && !is_too_long(self) {
            return self.spans().collect();
        }
        let mut copy = Self { spans: self.spans.clone(), capacity: self.capacity, memory };
        copy.coarsen(count);
        while is_too_long(&copy) {
            copy.coarsen(copy.spans.len() / 2);
        }
        copy.spans().collect()
    }

    pub fn contains(&self, key: &Bytes) -> bool {
        self.spans.range::<Bytes, _>(..=key).next_back().is_some_and(|(_, end)| key < end)
    }

    pub fn overlap(&self, span: &Span) -> bool {
        self.spans.range::<Bytes, _>(..&span.end).next_back().is_some_and(|(_, end)| span.start < *end)
    }

    pub fn clear(&mut self) {
        self.spans.clear();
        self.memory.clear();
    }

    /// Adds a span. This never fails, because a transaction that only reads may read any number of keys.
    pub fn add(&mut self, Span { start, end }: Span) {
        if start >= end {
            return;
        }
        // A key may be a slice of a large response, which it would keep in memory.
        let (mut start, mut end) = (Bytes::copy_from_slice(&start), Bytes::copy_from_slice(&end));
        while let Some((other, other_end)) = self.spans.range::<Bytes, _>(..=&end).next_back()
            && *other_end >= start
        {
            let (other, other_end) = (other.clone(), other_end.clone());
            self.spans.remove(&other);
            self.memory.shrink(memory_of(&other, &other_end));
            (start, end) = (start.min(other), end.max(other_end));
        }
        let has_memory = self.memory.grow(memory_of(&start, &end)).is_ok();
        self.spans.insert(start, end);
        if !has_memory || self.spans.len() > self.capacity {
            self.coarsen(self.spans.len() / 2);
        }
    }

    /// Merges neighbours until at most `count` spans remain, or one. It closes the gaps whose bounds have the longest
    /// common prefix, so different indexes are merged last.
    pub fn coarsen(&mut self, count: usize) {
        let excess = self.spans.len().saturating_sub(count.max(1));
        if excess == 0 {
            return;
        }
        let gaps = self.spans.values().zip(self.spans.keys().skip(1));
        let shared = gaps.map(|(end, next)| end.iter().zip(next).take_while(|(a, b)| a == b).count());
        let mut gaps = Vec::from_iter(shared.zip(1..));
        gaps.sort_unstable_by(|a: &(usize, usize), b| b.cmp(a));
        let mut joins_previous = vec![false; self.spans.len()];
        gaps.iter().take(excess).for_each(|&(_, position)| joins_previous[position] = true);
        for ((start, end), joins) in take(&mut self.spans).into_iter().zip(joins_previous) {
            match self.spans.last_entry().filter(|_| joins) {
                Some(_) if planted(Mutant::CoarseningLosesReads) => {}
                Some(mut previous) => *previous.get_mut() = end,
                None => drop(self.spans.insert(start, end)),
            }
        }
        self.memory.clear();
        if self.memory.grow(self.spans.iter().map(|(start, end)| memory_of(start, end)).sum()).is_err() {
            self.coarsen(self.spans.len() / 2);
        }
    }
}

#[cfg(test)]
mod tests {
    use sql_types::Budget;

    use super::*;

    fn reads(budget: usize, spans: &[(&'static str, &'static str)]) -> Reads {
        let mut reads = Reads::new(100, Budget::new(budget).reserve());
        spans.iter().for_each(|&(start, end)| reads.add(Span { start: start.into(), end: end.into() }));
        reads
    }

    #[test]
    fn spans_that_touch_are_merged() {
        let merged = reads(9999, &[("c", "d"), ("a", "b"), ("x", "y"), ("e", "g"), ("b", "f"), ("q", "q")]);
        assert_eq!(merged.spans, reads(9999, &[("a", "g"), ("x", "y")]).spans);
    }

    #[test]
    fn closest_neighbours_are_merged_first() {
        let spans = [("a1", "a2"), ("a5", "a6"), ("b1", "b2"), ("b3", "b4")];
        let mut coarse = reads(9999, &spans);
        coarse.coarsen(2);
        assert_eq!(coarse.spans, reads(9999, &[("a1", "a6"), ("b1", "b4")]).spans);
        assert_eq!(reads(0, &spans).spans, reads(9999, &[("a1", "b4")]).spans);
    }
}
