//! The spare timestamps of a node that leads local ranges far from the oracle.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raft::{RangeId, Time};

use crate::command::layout::Layout;
use crate::mutant::{Mutant, planted};
use crate::replica::Spares;

/// How many spares a request asks for.
pub(super) const SPARES: u32 = 1_024;

/// The spares, and who needs them.
#[derive(Debug, Default)]
pub(super) struct Stock {
    /// What is left of the last block, with the layout and the time of its request.
    spares: Option<(Spares, Arc<Layout>, Time)>,
    /// The ranges that were last seen to be local, and to be led here.
    ranges: BTreeSet<RangeId>,
    is_wanted: bool,
}

impl Stock {
    /// Returns whether new spares are reason enough for a request.
    pub(super) fn is_wanted(&self) -> bool {
        self.is_wanted
    }

    pub(super) fn asked(&mut self) {
        self.is_wanted = false;
    }

    pub(super) fn add_range(&mut self, range: RangeId) {
        self.ranges.insert(range);
    }

    pub(super) fn has_ranges(&self) -> bool {
        !self.ranges.is_empty()
    }

    /// Wants fresh spares, as long as any range `needs` them.
    pub(super) fn renew(&mut self, needs: impl Fn(RangeId) -> bool) {
        while self.ranges.first().is_some_and(|range| !needs(*range)) {
            self.ranges.pop_first();
        }
        self.is_wanted = self.has_ranges();
    }

    /// Takes the spares of a block that is being used. The older ones go in any case: the block may serve a read.
    pub(super) fn replace(&mut self, spares: Option<(Spares, Arc<Layout>, Time)>) {
        // The planted bug lets every fourth block through. Without any spares, it could not show.
        let is_skipped = |(new, ..): &(Spares, _, _)| new.next.id.number % 4 > 0;
        if !(planted(Mutant::SpareBelowRead) && spares.as_ref().is_some_and(is_skipped)) {
            self.spares = spares;
        }
    }

    /// Returns the spares, if they were asked for under this layout and within their `lifetime`. So a node that is cut
    /// off soon stops to follow a rule that may be gone.
    pub(super) fn get(&self, now: Time, layout: &Arc<Layout>, lifetime: Duration) -> Option<Spares> {
        let (spares, asked_under, asked) = self.spares.as_ref()?;
        let is_young = now.since(*asked) < lifetime || planted(Mutant::SpareStays);
        (is_young && Arc::ptr_eq(asked_under, layout)).then_some(*spares)
    }

    pub(super) fn used(&mut self, rest: Spares) {
        self.spares.iter_mut().for_each(|(spares, ..)| *spares = rest);
        self.is_wanted = true;
    }
}
