//! Evaluation of DeleteRange. It writes a tombstone for each key that has a value, so that applying it needs no reads.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::Engine;
use storage::key::user_span;

use super::lookup::Lookup;
use super::{Evaluator, RangeError, within};
use crate::command::effects::Change;
use crate::command::request::Limits;
use crate::command::request::limited::{DELETED, PASSED, REMOVAL_BYTES};
use crate::mutant::{Mutant, planted};
use crate::range::ReadBudget;
use crate::range::read::{self, FoundRow, Left};

impl<E: Engine> Evaluator<'_, E> {
    /// Returns the tombstones for all ranges of a write, in the order of the ranges.
    pub(super) fn delete_ranges(
        &self,
        ranges: &[(Bytes, Bytes)],
        lookup: &Lookup<'_, E>,
    ) -> Result<Vec<Change>, RangeError> {
        if let Some(error) = lookup.prescan().and_then(|prescan| prescan.too_large()) {
            return Err(error.clone().into());
        }
        let mut removal = Removal { limits: self.limits, changes: Vec::new(), bytes: 0 };
        let mut budget = ReadBudget::of_keys(self.limits.looked_at);
        for (start, end) in ranges {
            self.delete_range(start, end, lookup, &mut removal, &mut budget)?;
            removal.check()?;
        }
        Ok(removal.changes)
    }

    fn delete_range(
        &self,
        start: &Bytes,
        end: &Bytes,
        lookup: &Lookup<'_, E>,
        removal: &mut Removal<'_>,
        budget: &mut ReadBudget,
    ) -> Result<(), RangeError> {
        let in_flight = self.overlay.keys(start, end);
        let mut in_flight = in_flight.filter(|_| !planted(Mutant::DeleteRangeMissesInFlight)).peekable();
        let mut found = |key: &[u8]| {
            while let Some((key, pending)) = in_flight.next_if(|(pending, _)| pending[..] < *key) {
                removal.take(pending.value.as_ref().map(|_| key.clone()))?;
            }
            // Effects in flight replace the applied value.
            match in_flight.next_if(|(pending, _)| pending[..] == *key) {
                Some((key, pending)) => removal.take(pending.value.as_ref().map(|_| key.clone())),
                None => removal.take(Some(Bytes::copy_from_slice(key))),
            }
        };
        let (span, most) = (user_span(start, end), self.limits.looked_at);
        let left = match lookup.prescan() {
            Some(prescan) => {
                // If this stops at a limit, the caller's check of the removal fails.
                let _ = prescan.keys(start, end).try_for_each(|key| found(key));
                Left::Nothing
            }
            None => {
                let opened = || Ok::<(), RangeError>(());
                let visit = |row: FoundRow<'_>| found(row.key);
                read::forward(&lookup.view(), &span, Timestamp::MAX, budget, opened, visit)?
            }
        };
        if let Left::From(_) = left {
            within(PASSED, most.saturating_add(1), most)?;
        }
        for (key, pending) in in_flight {
            if removal.take(pending.value.as_ref().map(|_| key.clone())).is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Collects tombstones, up to one more than the limit.
struct Removal<'a> {
    limits: &'a Limits,
    changes: Vec<Change>,
    bytes: usize,
}

impl Removal<'_> {
    fn take(&mut self, key: Option<Bytes>) -> ControlFlow<()> {
        if let Some(key) = key {
            self.bytes += key.len();
            self.changes.push(Change::new(key, None));
        }
        if self.check().is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    fn check(&self) -> Result<(), RangeError> {
        let keys = self.changes.len();
        within(DELETED, keys, self.limits.delete_range_keys)?;
        within(REMOVAL_BYTES, self.bytes, self.limits.entry_bytes)
    }
}
