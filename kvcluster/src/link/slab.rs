//! The unanswered requests of a stream, by request id.

/// Stores values under unique ids. The slots in memory are reused, the ids are not.
#[derive(Debug)]
pub(super) struct Slab<T> {
    slots: Vec<Slot<T>>,
    free: Vec<u32>,
}

#[derive(Debug)]
struct Slot<T> {
    /// How often the slot has been used. This is the upper half of the id.
    round: u32,
    value: Option<T>,
}

impl<T> Slab<T> {
    pub(super) fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.len() == self.free.len()
    }

    pub(super) fn insert(&mut self, value: T) -> u64 {
        let at = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot { round: 0, value: None });
            (self.slots.len() - 1) as u32
        });
        let slot = &mut self.slots[at as usize];
        slot.round = slot.round.wrapping_add(1);
        slot.value = Some(value);
        u64::from(slot.round) << 32 | u64::from(at)
    }

    pub(super) fn get_mut(&mut self, id: u64) -> Option<&mut T> {
        self.slot(id)?.value.as_mut()
    }

    fn slot(&mut self, id: u64) -> Option<&mut Slot<T>> {
        self.slots.get_mut(id as u32 as usize).filter(|slot| slot.round == (id >> 32) as u32)
    }

    /// Removes and returns a value, or returns `None` if there is none with this id.
    pub(super) fn remove(&mut self, id: u64) -> Option<T> {
        let value = self.slot(id)?.value.take()?;
        self.free.push(id as u32);
        Some(value)
    }

    /// Returns the ids of the values that match.
    pub(super) fn ids(&self, holds: impl Fn(&T) -> bool) -> Vec<u64> {
        let ids = self.slots.iter().zip(0_u64..).filter_map(|(slot, at)| {
            let value = slot.value.as_ref()?;
            holds(value).then_some(u64::from(slot.round) << 32 | at)
        });
        ids.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_not_reused() {
        let mut slab = Slab::new();
        let (a, b) = (slab.insert('a'), slab.insert('b'));
        assert_eq!(slab.remove(a), Some('a'));
        let c = slab.insert('c');
        assert_ne!(a, c);
        assert_eq!(slab.remove(a), None);
        assert_eq!(slab.remove(u64::MAX), None);
        assert_eq!(slab.ids(|&value| value > 'a'), [c, b]);
        assert_eq!((slab.remove(b), slab.remove(c), slab.is_empty()), (Some('b'), Some('c'), true));
        assert_eq!(slab.slots.len(), 2);
    }
}
