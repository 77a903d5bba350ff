//! Tells the transactions that free space from those that need more. Full disks accept only the former.
//!
//! Freeing space takes more than deletes: a `DROP` changes descriptors and leaves jobs, and a `DELETE` changes the groups
//! of materialized views.

use super::{Mark, Transaction};

/// Whether a transaction has added data: the first mark that sees any.
#[derive(Clone, Copy, Default)]
pub struct Growth(Option<Mark>);

impl Growth {
    pub(super) fn note(&mut self, now: Mark) {
        self.0.get_or_insert(now);
    }

    pub(super) fn roll_back_to(&mut self, mark: Mark) {
        self.0.take_if(|made| *made > mark);
    }
}

impl Transaction {
    /// Returns whether it has added data so far, for [`Transaction::excuse_since`].
    #[must_use]
    pub fn growth(&self) -> Growth {
        self.this.growth
    }

    /// Declares that freeing space depends on the puts since [`Transaction::growth`] returned `before`.
    pub fn excuse_since(&mut self, before: Growth) {
        self.this.growth = before;
    }

    pub(super) fn frees_space(&self) -> bool {
        self.this.growth.0.is_none()
    }
}
