//! Reads a run of deleted keys again in the current state. This is the only source of gaps.

use std::sync::Arc;

use keys::Timestamp;
use storage::engine::{Cursor, Engine, STEPS_BEFORE_SEEK, Span, View};
use storage::key::decode_value;

use super::list::{Gap, overlapping};
use super::{Gaps, Run, after, split};
use crate::range::{ReadBudget, StateError};

impl Gaps {
    pub(crate) fn is_survey_due(&self) -> bool {
        self.hint.run().is_some()
    }

    /// Examines the last run that a scan has found, if there is one, and leaves what exceeds `keys` for the next call.
    /// `engine` must have every batch that was [applied](Gaps::applied).
    ///
    /// If the scan has delayed the store, this takes as long as that did. Small steps could not get ahead of such scans.
    ///
    /// # Errors
    /// Every error is fatal: the replica must stop.
    pub(crate) fn survey(&mut self, engine: &impl Engine, keys: usize) -> Result<(), StateError> {
        let Some(run) = self.hint.run().take() else { return Ok(()) };
        let (view, mut budget) = (engine.view().in_passing(), ReadBudget::of_scan(keys.max(run.keys)));
        let list = Arc::make_mut(&mut self.list);
        for span in between(overlapping(list.gaps(), &run.span), &run.span) {
            let (gap, keys, deleted) = last_gap(&view, &span, &mut budget)?;
            let rest =
                (gap.end < span.end).then(|| Span { start: gap.end.clone(), end: run.span.end.clone() });
            if !gap.is_empty() {
                list.add(gap, keys, deleted);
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

/// Returns the parts of `span` that are in none of the `gaps`, all of which overlap it.
fn between(gaps: &[Gap], span: &Span) -> Vec<Span> {
    let starts = [&span.start[..]].into_iter().chain(gaps.iter().map(|gap| &gap.end[..]));
    let ends = gaps.iter().map(|gap| &gap.start[..]).chain([&span.end[..]]);
    let parts = starts.zip(ends).filter(|(start, end)| start < end);
    parts.map(|(start, end)| Span { start: start.to_vec(), end: end.to_vec() }).collect()
}

/// Reads a span until the budget is used up. Returns the part after the last value, which may be empty, with the number
/// of its tombstones and the timestamp of the newest.
fn last_gap(
    view: &impl View,
    span: &Span,
    budget: &mut ReadBudget,
) -> Result<(Span, u64, Timestamp), StateError> {
    let (mut gap, mut keys, mut deleted) = (span.clone(), 0, Timestamp::ZERO);
    let (mut cursor, mut prefix) = (view.cursor(span), Vec::new());
    cursor.seek(&span.start)?;
    while let Some((key, stored)) = cursor.entry() {
        let (found, version) = split(key)?;
        if !budget.takes_key() {
            gap.end = found.to_vec();
            break;
        }
        if decode_value(stored)?.is_some() {
            (gap.start, keys, deleted) = (after(found), 0, Timestamp::ZERO);
        } else {
            (keys, deleted) = (keys + 1, deleted.max(version));
        }
        found.clone_into(&mut prefix);
        leave_key(&mut cursor, &prefix, budget)?;
    }
    Ok((gap, keys, deleted))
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
