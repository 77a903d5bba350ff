//! Counts injected faults and rare paths over all seeds. A count of zero is a gap in the tests.

use std::marker::PhantomData;

/// A set of things to count, each with a number and a label.
pub trait Counted: Copy {
    /// The labels, which are the lines of the table.
    const WORDS: &[&str];

    /// Returns the index of the label.
    fn number(self) -> usize;
}

/// One counter for each member of `M`.
#[derive(Clone, Debug)]
pub struct Counts<M> {
    counts: Vec<u64>,
    of: PhantomData<M>,
}

impl<M: Counted> Default for Counts<M> {
    fn default() -> Self {
        Self { counts: vec![0; M::WORDS.len()], of: PhantomData }
    }
}

impl<M: Counted> Counts<M> {
    /// Counts `mark` once.
    pub fn hit(&mut self, mark: M) {
        self.add(mark, 1);
    }

    /// Counts `mark` `times` times.
    pub fn add(&mut self, mark: M, times: u64) {
        self.counts[mark.number()] += times;
    }

    /// Counts `mark` once if `condition` holds.
    pub fn hit_if(&mut self, condition: bool, mark: M) {
        self.add(mark, u64::from(condition));
    }

    /// Returns how often `mark` was counted.
    pub fn count(&self, mark: M) -> u64 {
        self.counts[mark.number()]
    }

    /// Returns the lines of the table.
    pub fn lines(&self) -> impl Iterator<Item = (&'static str, u64, bool)> {
        M::WORDS.iter().zip(&self.counts).map(|(words, count)| (*words, *count, true))
    }
}

/// Declares the `Mark`s that a simulation counts, each with its line in the coverage table.
#[macro_export]
macro_rules! marks {
    ($($(#[$doc:meta])* $name:ident => $words:literal,)*) => {
        /// A fault or path to count.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Mark { $($(#[$doc])* $name,)* }

        impl $crate::kit::coverage::Counted for Mark {
            const WORDS: &[&str] = &[$($words,)*];

            fn number(self) -> usize {
                self as usize
            }
        }
    };
}

/// Lines of a coverage table: label, count, and whether a count of zero is a gap in the tests.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Table(pub Vec<(&'static str, u64, bool)>);

impl Table {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: Table) {
        if self.0.is_empty() {
            self.0 = other.0;
            return;
        }
        for ((_, sum, _), (_, more, _)) in self.0.iter_mut().zip(other.0) {
            *sum += more;
        }
    }

    /// Returns the number of required lines whose count is zero.
    #[must_use]
    pub fn holes(&self) -> usize {
        self.0.iter().filter(|(_, count, required)| *required && *count == 0).count()
    }
}
