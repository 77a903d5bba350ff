//! The known tombstone spans of a replica: how writes cut them, and which ones are kept. A tombstone span that is
//! dropped only costs time.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::Span;

use super::after;

/// The memory for a list, in bytes. It holds about a hundred tombstone spans with short keys.
const MAX_BYTES: usize = 16 << 10;
/// The most that one tombstone span may take of it, and the same for all tombstone spans that could be merged.
const PART_BYTES: usize = MAX_BYTES / 4;

/// A span in which the newest version of each key is a tombstone. It has all versions of a key, or none.
#[derive(Clone, Debug)]
pub(super) struct TombstoneSpan {
    pub(super) start: Bytes,
    pub(super) end: Bytes,
    /// None of the tombstones is newer. Reads below this may still see values.
    pub(super) deleted: Timestamp,
    /// An estimate of their number.
    keys: u64,
    /// The [`List::clock`] when the newest part was found.
    found: u64,
    /// The bound that a write has made, if that was the last change.
    cut_at: Option<Side>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Side {
    Start,
    End,
}

impl TombstoneSpan {
    fn size(&self) -> usize {
        size_of::<Self>() + self.start.len() + self.end.len()
    }

    /// The more keys a tombstone span has, the longer it stays. Finding it again then costs no more than the surveys in
    /// between.
    fn worth(&self) -> u64 {
        if self.keys == 0 { 0 } else { self.found + self.keys }
    }
}

/// Tombstone spans in order, and without overlaps.
#[derive(Clone, Debug, Default)]
pub(super) struct List {
    spans: Vec<TombstoneSpan>,
    /// The number of keys in all tombstone spans that were ever added.
    clock: u64,
}

impl List {
    pub(super) fn spans(&self) -> &[TombstoneSpan] {
        &self.spans
    }

    /// Adds a tombstone span that overlaps no other, with the number of its tombstones and the timestamp of the newest.
    pub(super) fn add(&mut self, Span { start, end }: Span, keys: u64, deleted: Timestamp) {
        self.clock += keys;
        let index = self.spans.partition_point(|tombstone_span| tombstone_span.start < start);
        let (start, end) = (Bytes::copy_from_slice(&start), Bytes::copy_from_slice(&end));
        self.spans
            .insert(index, TombstoneSpan { start, end, deleted, keys, found: self.clock, cut_at: None });
    }

    /// Takes the versions with `prefix` out of the tombstone span at `index`.
    pub(super) fn cut(&mut self, index: usize, prefix: &[u8]) {
        let tombstone_span = self.spans[index].clone();
        // A series of puts in the order of their keys leaves next to nothing between them.
        let (below, above) = match tombstone_span.cut_at {
            None => (tombstone_span.keys / 2, tombstone_span.keys.div_ceil(2)),
            Some(Side::Start) => (0, tombstone_span.keys),
            Some(Side::End) => (tombstone_span.keys, 0),
        };
        let has_room = self.size() + 2 * tombstone_span.size() <= MAX_BYTES;
        let lower = TombstoneSpan {
            end: Bytes::copy_from_slice(prefix),
            keys: below,
            cut_at: Some(Side::End),
            ..tombstone_span.clone()
        };
        let upper = TombstoneSpan {
            start: after(prefix).into(),
            keys: above,
            cut_at: Some(Side::Start),
            ..tombstone_span
        };
        let is_kept = |half: &TombstoneSpan| half.start < half.end && (half.keys > 0 || has_room);
        self.spans.splice(index..=index, [lower, upper].into_iter().filter(is_kept));
        if self.size() > MAX_BYTES {
            self.shrink();
        }
    }

    fn size(&self) -> usize {
        self.spans.iter().map(TombstoneSpan::size).sum()
    }

    /// Merges and drops tombstone spans until they fit into their memory.
    pub(super) fn shrink(&mut self) {
        self.spans.retain(|tombstone_span| tombstone_span.size() <= PART_BYTES);
        while self.touching().map(|index| self.spans[index].size()).sum::<usize>() > PART_BYTES
            && let Some(index) =
                self.touching().min_by(|a, b| self.merge_cost(*a).total_cmp(&self.merge_cost(*b)))
        {
            let upper = self.spans.remove(index + 1);
            let lower = &mut self.spans[index];
            (lower.end, lower.cut_at) = (upper.end, None);
            lower.deleted = lower.deleted.max(upper.deleted);
            lower.keys += upper.keys;
            lower.found = lower.found.max(upper.found);
        }
        while self.size() > MAX_BYTES
            && let Some(index) = (0..self.spans.len()).min_by_key(|index| self.spans[*index].worth())
        {
            self.spans.remove(index);
        }
    }

    /// Returns the indexes of the tombstone spans that end where the next one starts.
    fn touching(&self) -> impl Iterator<Item = usize> {
        let pairs = self.spans.windows(2).enumerate();
        pairs.filter(|(_, pair)| pair[0].end == pair[1].start).map(|(index, _)| index)
    }

    /// A transaction cannot skip a tombstone span with a tombstone that is newer than its snapshot. So tombstone spans
    /// only grow with their age, and the keys that it has to pass are a fraction of those that were deleted since.
    fn merge_cost(&self, index: usize) -> f64 {
        let (lower, upper) = (&self.spans[index], &self.spans[index + 1]);
        (lower.keys + upper.keys) as f64 / (1 + self.clock - lower.found.max(upper.found)) as f64
    }
}

/// Returns the index of the tombstone span that contains a key.
pub(super) fn containing(spans: &[TombstoneSpan], key: &[u8]) -> Option<usize> {
    let index = spans.partition_point(|tombstone_span| *tombstone_span.end <= *key);
    spans.get(index).filter(|tombstone_span| *tombstone_span.start <= *key).map(|_| index)
}

/// Returns the tombstone spans that overlap a span.
pub(super) fn overlapping<'a>(spans: &'a [TombstoneSpan], span: &Span) -> &'a [TombstoneSpan] {
    let spans = &spans[spans.partition_point(|tombstone_span| tombstone_span.end <= span.start)..];
    &spans[..spans.partition_point(|tombstone_span| tombstone_span.start < span.end)]
}
