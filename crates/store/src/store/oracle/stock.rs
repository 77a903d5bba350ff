//! The prefetched timestamps of a node that leads local ranges far from the oracle.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raft::{RangeId, Time};

use crate::command::layout::Layout;
use crate::mutant::{Mutant, planted};
use crate::replica::Prefetched;

/// How many prefetched timestamps a request asks for.
pub(super) const PREFETCH_COUNT: u32 = 1_024;

/// The prefetched timestamps, and who needs them.
#[derive(Debug, Default)]
pub(super) struct Stock {
    /// What is left of the last block, with the layout and the time of its request.
    prefetched: Option<(Prefetched, Arc<Layout>, Time)>,
    /// The ranges that were last seen to be local, and to be led here.
    ranges: BTreeSet<RangeId>,
    is_wanted: bool,
}

impl Stock {
    /// Returns whether new prefetched timestamps are reason enough for a request.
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

    /// Wants fresh prefetched timestamps, as long as any range `needs` them.
    pub(super) fn renew(&mut self, needs: impl Fn(RangeId) -> bool) {
        while self.ranges.first().is_some_and(|range| !needs(*range)) {
            self.ranges.pop_first();
        }
        self.is_wanted = self.has_ranges();
    }

    /// Takes the prefetched timestamps of a block that is being used. The older ones go in any case: the block may
    /// serve a read.
    pub(super) fn replace(&mut self, prefetched: Option<(Prefetched, Arc<Layout>, Time)>) {
        // The planted bug lets every fourth block through. Without any prefetched timestamps, it could not show.
        let is_skipped = |(new, ..): &(Prefetched, _, _)| new.next.id.number % 4 > 0;
        if !(planted(Mutant::PrefetchedBelowRead) && prefetched.as_ref().is_some_and(is_skipped)) {
            self.prefetched = prefetched;
        }
    }

    /// Returns the prefetched timestamps, if they were requested under this layout and within their `lifetime`. So a
    /// node that is cut off soon stops following a rule that may have been removed.
    pub(super) fn get(&self, now: Time, layout: &Arc<Layout>, lifetime: Duration) -> Option<Prefetched> {
        let (prefetched, asked_under, asked) = self.prefetched.as_ref()?;
        let is_young = now.since(*asked) < lifetime || planted(Mutant::PrefetchedStays);
        (is_young && Arc::ptr_eq(asked_under, layout)).then_some(*prefetched)
    }

    pub(super) fn used(&mut self, rest: Prefetched) {
        self.prefetched.iter_mut().for_each(|(prefetched, ..)| *prefetched = rest);
        self.is_wanted = true;
    }
}
