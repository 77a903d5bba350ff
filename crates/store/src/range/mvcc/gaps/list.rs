//! The known gaps of a replica: how writes cut them, and which ones are kept. A gap that is dropped only costs time.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::Span;

use super::after;

/// The memory for a list, in bytes. It holds about a hundred gaps with short keys.
const MAX_BYTES: usize = 16 << 10;
/// The most that one gap may take of it, and the same for all gaps that could be merged.
const PART_BYTES: usize = MAX_BYTES / 4;

/// A span in which the newest version of each key is a tombstone. It has all versions of a key, or none.
#[derive(Clone, Debug)]
pub(super) struct Gap {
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

impl Gap {
    fn size(&self) -> usize {
        size_of::<Self>() + self.start.len() + self.end.len()
    }

    /// The more keys a gap has, the longer it stays. Finding it again then costs no more than the surveys in between.
    fn worth(&self) -> u64 {
        if self.keys == 0 { 0 } else { self.found + self.keys }
    }
}

/// Gaps in order, and without overlaps.
#[derive(Clone, Debug, Default)]
pub(super) struct List {
    gaps: Vec<Gap>,
    /// The number of keys in all gaps that were ever added.
    clock: u64,
}

impl List {
    pub(super) fn gaps(&self) -> &[Gap] {
        &self.gaps
    }

    /// Adds a gap that overlaps no other, with the number of its tombstones and the timestamp of the newest.
    pub(super) fn add(&mut self, Span { start, end }: Span, keys: u64, deleted: Timestamp) {
        self.clock += keys;
        let index = self.gaps.partition_point(|gap| gap.start < start);
        let (start, end) = (Bytes::copy_from_slice(&start), Bytes::copy_from_slice(&end));
        self.gaps.insert(index, Gap { start, end, deleted, keys, found: self.clock, cut_at: None });
    }

    /// Takes the versions with `prefix` out of the gap at `index`.
    pub(super) fn cut(&mut self, index: usize, prefix: &[u8]) {
        let gap = self.gaps[index].clone();
        // A series of puts in the order of their keys leaves next to nothing between them.
        let (below, above) = match gap.cut_at {
            None => (gap.keys / 2, gap.keys.div_ceil(2)),
            Some(Side::Start) => (0, gap.keys),
            Some(Side::End) => (gap.keys, 0),
        };
        let has_room = self.size() + 2 * gap.size() <= MAX_BYTES;
        let lower =
            Gap { end: Bytes::copy_from_slice(prefix), keys: below, cut_at: Some(Side::End), ..gap.clone() };
        let upper = Gap { start: after(prefix).into(), keys: above, cut_at: Some(Side::Start), ..gap };
        let is_kept = |half: &Gap| half.start < half.end && (half.keys > 0 || has_room);
        self.gaps.splice(index..=index, [lower, upper].into_iter().filter(is_kept));
        if self.size() > MAX_BYTES {
            self.shrink();
        }
    }

    fn size(&self) -> usize {
        self.gaps.iter().map(Gap::size).sum()
    }

    /// Merges and drops gaps until they fit into their memory.
    pub(super) fn shrink(&mut self) {
        self.gaps.retain(|gap| gap.size() <= PART_BYTES);
        while self.touching().map(|index| self.gaps[index].size()).sum::<usize>() > PART_BYTES
            && let Some(index) =
                self.touching().min_by(|a, b| self.merge_cost(*a).total_cmp(&self.merge_cost(*b)))
        {
            let upper = self.gaps.remove(index + 1);
            let lower = &mut self.gaps[index];
            (lower.end, lower.cut_at) = (upper.end, None);
            lower.deleted = lower.deleted.max(upper.deleted);
            lower.keys += upper.keys;
            lower.found = lower.found.max(upper.found);
        }
        while self.size() > MAX_BYTES
            && let Some(index) = (0..self.gaps.len()).min_by_key(|index| self.gaps[*index].worth())
        {
            self.gaps.remove(index);
        }
    }

    /// Returns the indexes of the gaps that end where the next one starts.
    fn touching(&self) -> impl Iterator<Item = usize> {
        let pairs = self.gaps.windows(2).enumerate();
        pairs.filter(|(_, pair)| pair[0].end == pair[1].start).map(|(index, _)| index)
    }

    /// A transaction cannot skip a gap with a tombstone that is newer than its snapshot. So gaps only grow with their
    /// age, and the keys that it has to pass are a fraction of those that were deleted since.
    fn merge_cost(&self, index: usize) -> f64 {
        let (lower, upper) = (&self.gaps[index], &self.gaps[index + 1]);
        (lower.keys + upper.keys) as f64 / (1 + self.clock - lower.found.max(upper.found)) as f64
    }
}

/// Returns the index of the gap that contains a key.
pub(super) fn containing(gaps: &[Gap], key: &[u8]) -> Option<usize> {
    let index = gaps.partition_point(|gap| *gap.end <= *key);
    gaps.get(index).filter(|gap| *gap.start <= *key).map(|_| index)
}

/// Returns the gaps that overlap a span.
pub(super) fn overlapping<'a>(gaps: &'a [Gap], span: &Span) -> &'a [Gap] {
    let gaps = &gaps[gaps.partition_point(|gap| gap.end <= span.start)..];
    &gaps[..gaps.partition_point(|gap| gap.start < span.end)]
}
