//! Reads a run of deleted keys again in the current state. This is the only source of gaps.

use std::sync::Arc;

use bytes::Bytes;

use super::{Gap, Gaps, after, overlapping, split};
use crate::range::{ReadBudget, StateError};
use crate::storage::engine::{Cursor, Engine, STEPS_BEFORE_SEEK, Span, View};
use crate::storage::key::decode_value;
use crate::types::Timestamp;

impl Gaps {
    pub(crate) fn is_survey_due(&self) -> bool {
        self.hint.run().is_some()
    }

    /// Examines up to `keys` keys of the last run that a scan has found, if there is one. The rest is left for the next
    /// call. `engine` must have every batch that was [applied](Gaps::applied).
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub(crate) fn survey(&mut self, engine: &impl Engine, keys: usize) -> Result<(), StateError> {
        let Some(run) = self.hint.run().take() else { return Ok(()) };
        let (view, mut budget) = (engine.view(), ReadBudget::of_scan(keys));
        self.surveys += 1;
        let (known, surveyed) = (Arc::make_mut(&mut self.known), self.surveys);
        let inside = overlapping(known, &run);
        known[inside.clone()].iter_mut().for_each(|gap| gap.surveyed = surveyed);
        for span in between(&known[inside], &run) {
            let (start, end, deleted) = last_gap(&view, &span, &mut budget)?;
            let rest = (end < span.end).then(|| Span { start: end.to_vec(), end: run.end.clone() });
            if start < end {
                let index = known.partition_point(|gap| gap.start < start);
                known.insert(index, Gap { start, end, deleted, surveyed });
            }
            if let Some(rest) = rest {
                self.hint.run().get_or_insert(rest);
                break;
            }
        }
        self.shrink();
        Ok(())
    }
}

/// Returns the parts of `span` that are in none of the `gaps`, all of which overlap it.
fn between(gaps: &[Gap], span: &Span) -> Vec<Span> {
    let starts = [&span.start[..]].into_iter().chain(gaps.iter().map(|gap| &gap.end[..]));
    let ends = gaps.iter().map(|gap| &gap.start[..]).chain([&span.end[..]]);
    let parts = starts.zip(ends).filter(|(start, end)| start < end);
    parts.map(|(start, end)| Span { start: start.to_vec(), end: end.to_vec() }).collect()
}

/// Reads a span until the budget is used up. Returns the bounds of what follows the last value, which may be empty, and
/// the timestamp of the newest tombstone there.
fn last_gap(
    view: &impl View,
    span: &Span,
    budget: &mut ReadBudget,
) -> Result<(Bytes, Bytes, Timestamp), StateError> {
    let (mut start, mut deleted) = (Bytes::copy_from_slice(&span.start), Timestamp::ZERO);
    let (mut cursor, mut prefix) = (view.cursor(span), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, stored)) = cursor.entry() {
        let (found, version) = split(key)?;
        if !budget.takes_key() {
            return Ok((start, Bytes::copy_from_slice(found), deleted));
        }
        if decode_value(stored)?.is_some() {
            (start, deleted) = (after(found), Timestamp::ZERO);
        } else {
            deleted = deleted.max(version);
        }
        found.clone_into(&mut prefix);
        leave_key(&mut cursor, &prefix, budget)?;
    }
    Ok((start, Bytes::copy_from_slice(&span.end), deleted))
}

fn leave_key(cursor: &mut impl Cursor, prefix: &[u8], budget: &mut ReadBudget) -> Result<(), StateError> {
    for _ in 0..STEPS_BEFORE_SEEK {
        let Some((_, stored)) = cursor.entry().filter(|(key, _)| key.starts_with(prefix)) else {
            return Ok(());
        };
        budget.read(stored.len());
        cursor.next()?;
    }
    Ok(cursor.seek(&after(prefix))?)
}
