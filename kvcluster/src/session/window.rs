//! The numbers of a session: which ones are in use, and which are acknowledged.

/// The maximum number of unacknowledged writes in a session. Servers keep the records of as many.
pub(crate) const WIDTH: u64 = 256;

const WORD: u64 = u64::BITS as u64;

/// Hands out numbers in order and takes them back in any order. The floor is the lowest number that is still in use, or
/// the next one if there is none.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Window {
    /// All lower numbers have been returned.
    floor: u64,
    /// The next number to hand out. It is at most `WIDTH` above the floor.
    next: u64,
    /// Which numbers above the floor have been returned, as a bit set indexed by `number % WIDTH`.
    back: [u64; (WIDTH / WORD) as usize],
}

impl Window {
    pub(crate) fn new() -> Self {
        Self { floor: 1, next: 1, back: [0; (WIDTH / WORD) as usize] }
    }

    /// Returns the floor. The client knows the outcome of every write with a lower number, or will never ask for it.
    pub(crate) fn floor(&self) -> u64 {
        self.floor
    }

    /// Returns true if no number is in use.
    pub(crate) fn is_idle(&self) -> bool {
        self.floor == self.next
    }

    /// Hands out the next number, or returns `None` if the window is full.
    pub(crate) fn take(&mut self) -> Option<u64> {
        let number = self.next;
        if number - self.floor == WIDTH {
            return None;
        }
        self.next += 1;
        Some(number)
    }

    /// Takes a number back. No further attempt with this number may be made.
    pub(crate) fn give_back(&mut self, number: u64) {
        debug_assert!(self.floor <= number && number < self.next, "{number} is not in use: {self:?}");
        *self.word(number) |= bit(number);
        while *self.word(self.floor) & bit(self.floor) != 0 {
            let floor = self.floor;
            *self.word(floor) &= !bit(floor);
            self.floor += 1;
        }
    }

    fn word(&mut self, number: u64) -> &mut u64 {
        &mut self.back[(number % WIDTH / WORD) as usize]
    }
}

fn bit(number: u64) -> u64 {
    1 << (number % WORD)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn floor_is_the_lowest_number_in_use() {
        let mut window = Window::new();
        let mut out = BTreeSet::new();
        let mut next = 1;
        // Uses thousands of numbers. The window is full most of the time, and some numbers stay in use for long.
        for step in 0..50_000_u64 {
            match window.take() {
                Some(number) => {
                    assert_eq!(number, next);
                    next += 1;
                    out.insert(number);
                }
                None => assert_eq!(window.floor() + WIDTH, next),
            }
            let chosen = (step * 7_919) % WIDTH;
            if let Some(&number) = out.range(window.floor() + chosen..).next()
                && (number % 97 != 0 || step % 200 == 0)
            {
                out.remove(&number);
                window.give_back(number);
            }
            assert_eq!(window.floor(), out.first().copied().unwrap_or(next));
        }
        assert!(next > 2_000, "{next}");
    }

    #[test]
    fn number_that_is_not_returned_blocks_the_window() {
        let mut window = Window::new();
        assert_eq!(window.take(), Some(1));
        for number in 2..=WIDTH {
            assert_eq!(window.take(), Some(number));
            window.give_back(number);
        }
        assert_eq!((window.take(), window.floor()), (None, 1));
        window.give_back(1);
        assert_eq!((window.take(), window.floor()), (Some(WIDTH + 1), WIDTH + 1));
    }
}
