//! The sorted entries of one node, each with its *head*: the first eight bytes in which keys of this node can differ.

use arrayvec::ArrayVec;

use super::mutant::{Mutant, planted};
use super::{Entry, Gap, Position};

/// The most entries in a node. The CPU loads all their cache lines at once.
pub(super) const WIDTH: usize = 32;

/// The separators on either side of a node, unless it is at that end of the tree. Every search that reaches the node is
/// for a key from the lower to the upper one.
#[derive(Clone, Copy)]
pub(super) struct Fences<E> {
    pub(super) lower: Option<E>,
    pub(super) upper: Option<E>,
}

pub(super) struct Slots<E> {
    /// The length of the prefix that the fences share, and therefore all keys between them.
    shared: usize,
    slots: ArrayVec<(u64, E), WIDTH>,
}

impl<E: Entry> Fences<E> {
    pub(super) const NONE: Self = Self { lower: None, upper: None };

    /// Returns whether a new position lies between them.
    pub(super) fn enclose(&self, position: Position<'_>) -> bool {
        self.lower.is_none_or(|lower| lower.position() < position)
            && self.upper.is_none_or(|upper| position < upper.position())
    }

    fn shared(&self) -> usize {
        let (Some(lower), Some(upper)) = (&self.lower, &self.upper) else { return 0 };
        lower.position().0.iter().zip(upper.position().0).take_while(|(one, other)| one == other).count()
    }
}

/// Returns the eight bytes after a prefix, padded with zeros. A lower head means a lower key; equal ones say nothing.
fn head(key: &[u8], shared: usize) -> u64 {
    let rest = key.get(shared..).unwrap_or_default();
    match rest.first_chunk() {
        Some(bytes) => u64::from_be_bytes(*bytes),
        None => rest.iter().zip((0..8).rev()).map(|(byte, place)| u64::from(*byte) << (8 * place)).sum(),
    }
}

impl<E: Entry> Slots<E> {
    pub(super) fn new() -> Self {
        Self { shared: 0, slots: ArrayVec::new() }
    }

    pub(super) fn is_full(&self) -> bool {
        self.slots.is_full()
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = E> {
        self.slots.iter().map(|(_, entry)| *entry)
    }

    /// Returns the fences of the gap with this rank.
    pub(super) fn around(&self, rank: usize, own: Fences<E>) -> Fences<E> {
        let entry = |at: usize| self.slots.get(at).map(|(_, entry)| *entry);
        Fences { lower: rank.checked_sub(1).and_then(entry).or(own.lower), upper: entry(rank).or(own.upper) }
    }

    /// Returns how many entries lie before a gap.
    pub(super) fn rank(&self, gap: Gap<'_>) -> usize {
        let (position, is_after) = match gap {
            Gap::Start => return 0,
            Gap::Before(position) => (position, false),
            Gap::After(position) => (position, true),
            Gap::End => return self.slots.len(),
        };
        let wanted = head(position.0, self.shared);
        // A binary search would wait for one cache line after the other.
        let lower = self.slots.iter().filter(|(head, _)| *head < wanted).count();
        let ties = self.slots[lower..].iter().take_while(|(head, _)| *head == wanted).count();
        let is_before = |(_, entry): &(u64, E)| {
            let order = entry.position().cmp(&position);
            order.is_lt() && !planted(Mutant::TiesUnresolved) || order.is_eq() && is_after
        };
        match &self.slots[lower..lower + ties] {
            // Ascending keys with a long prefix tie in every node at the end of their span, and follow all the ties.
            [earlier @ .., last] if !is_before(last) => lower + earlier.partition_point(is_before),
            _ => lower + ties,
        }
    }

    /// Inserts an entry at its rank. There must be room.
    pub(super) fn insert(&mut self, rank: usize, entry: E) {
        self.slots.insert(rank, (head(entry.position().0, self.shared), entry));
    }

    /// Splits a full node. Returns the middle entry, and the upper half, which begins with it if this `is_leaf`.
    pub(super) fn split(&mut self, own: Fences<E>, is_leaf: bool) -> (E, Self) {
        let (_, middle) = self.slots[WIDTH / 2];
        let slots = self.slots.drain(WIDTH / 2..).skip(usize::from(!is_leaf)).collect();
        let mut upper = Self { shared: self.shared, slots };
        self.narrow(Fences { upper: Some(middle), ..own });
        upper.narrow(Fences { lower: Some(middle), ..own });
        (middle, upper)
    }

    /// Takes new heads if these fences share more than the old ones.
    fn narrow(&mut self, mut fences: Fences<E>) {
        if planted(Mutant::PrefixOfEntries) {
            fences = Fences { lower: self.entries().next(), upper: self.entries().last() };
        }
        let shared = fences.shared();
        if shared != self.shared {
            self.shared = shared;
            self.entries().for_each(|entry| entry.prefetch());
            self.slots.iter_mut().for_each(|slot| slot.0 = head(slot.1.position().0, shared));
        }
    }
}
