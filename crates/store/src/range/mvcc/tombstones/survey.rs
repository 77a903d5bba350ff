//! Reads a run of deleted keys again in the current state. This is the only source of tombstone spans.

use std::sync::Arc;

use keys::Timestamp;
use storage::engine::{Cursor, Engine, STEPS_BEFORE_SEEK, Span, View};
use storage::key::decode_value;

use super::list::{TombstoneSpan, overlapping};
use super::{Run, TombstoneSpans, after, split};
use crate::range::{ReadBudget, StateError};

impl TombstoneSpans {
    pub(crate) fn is_survey_due(&self) -> bool {
        self.hint.run().is_some()
    }

    /// Examines the last run that a scan has found, if there is one, and leaves what exceeds `keys` for the next call.
    /// `engine` must have every batch that was [applied](Tombstone spans::applied).
    ///
    /// If the scan has delayed the store, this takes as long as that did. Small steps could not get ahead of such scans.
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub(crate) fn survey(&mut self, engine: &impl Engine, keys: usize) -> Result<(), StateError> {
        let Some(run) = self.hint.run().take() else { return Ok(()) };
        let (view, mut budget) = (engine.view().in_passing(), ReadBudget::of_scan(keys.max(run.keys)));
        let list = Arc::make_mut(&mut self.list);
        for span in between(overlapping(list.spans(), &run.span), &run.span) {
            let (tombstone_span, keys, deleted) = last_tombstone_span(&view, &span, &mut budget)?;
            let rest = (tombstone_span.end < span.end)
                .then(|| Span { start: tombstone_span.end.clone(), end: run.span.end.clone() });
            if !tombstone_span.is_empty() {
                list.add(tombstone_span, keys, deleted);
            }
            if let Some(span) = rest {
                self.hint.run().get_or_insert(Run { span, keys: 0 });
                break;
            }
        }
        list.shrink();
        Ok(())
    }
}

/// Returns the parts of `span` that are in none of the `tombstone spans`, all of which overlap it.
fn between(tombstone_spans: &[TombstoneSpan], span: &Span) -> Vec<Span> {
    let starts = [&span.start[..]]
        .into_iter()
        .chain(tombstone_spans.iter().map(|tombstone_span| &tombstone_span.end[..]));
    let ends = tombstone_spans.iter().map(|tombstone_span| &tombstone_span.start[..]).chain([&span.end[..]]);
    let parts = starts.zip(ends).filter(|(start, end)| start < end);
    parts.map(|(start, end)| Span { start: start.to_vec(), end: end.to_vec() }).collect()
}

/// Reads a span until the budget is used up. Returns the part after the last value, which may be empty, with the number
/// of its tombstones and the timestamp of the newest.
fn last_tombstone_span(
    view: &impl View,
    span: &Span,
    budget: &mut ReadBudget,
) -> Result<(Span, u64, Timestamp), StateError> {
    let (mut tombstone_span, mut keys, mut deleted) = (span.clone(), 0, Timestamp::ZERO);
    let (mut cursor, mut prefix) = (view.cursor(span), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, stored)) = cursor.entry() {
        let (found, version) = split(key)?;
        if !budget.takes_key() {
            tombstone_span.end = found.to_vec();
            break;
        }
        if decode_value(stored)?.is_some() {
            (tombstone_span.start, keys, deleted) = (after(found), 0, Timestamp::ZERO);
        } else {
            (keys, deleted) = (keys + 1, deleted.max(version));
        }
        found.clone_into(&mut prefix);
        leave_key(&mut cursor, &prefix, budget)?;
    }
    Ok((tombstone_span, keys, deleted))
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
