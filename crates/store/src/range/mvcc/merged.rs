//! Reads the versions and the intents of a range together. The key of an intent ends like that of a version.

use keys::Timestamp;
use storage::engine::{Cursor, Span, View};
use storage::key::{intent_at, split_intent};

use crate::range::StateError;

/// A cursor that only moves forward, and shows each intent as a version.
pub(super) struct Merged<C> {
    /// The cursors, each with its holder if it is on intents.
    cursors: Vec<(Option<Timestamp>, C)>,
}

/// Returns the entry of a cursor, with the key of a version.
fn entry_of<C: Cursor>((holder, cursor): &(Option<Timestamp>, C)) -> Option<(&[u8], &[u8])> {
    let (key, value) = cursor.entry()?;
    Some((if holder.is_some() { split_intent(key).ok()?.1 } else { key }, value))
}

impl<C: Cursor> Merged<C> {
    /// Begins at the start of `versions`.
    pub(super) fn new<'a, V: View<Cursor<'a> = C>>(
        view: &'a V,
        versions: &Span,
        intents: &[Span],
    ) -> Result<Self, StateError> {
        let mut merged = Self { cursors: vec![(None, view.cursor(versions))] };
        for span in intents {
            let holder = split_intent(&span.start)?.0;
            let start = intent_at(holder, &versions.start).max(span.start.clone());
            let rest = Span { start, end: span.end.clone() };
            if !rest.is_empty() {
                merged.cursors.push((Some(holder), view.cursor(&rest)));
            }
        }
        merged.seek(&versions.start)?;
        Ok(merged)
    }

    pub(super) fn seek(&mut self, version: &[u8]) -> Result<(), StateError> {
        for (holder, cursor) in &mut self.cursors {
            cursor.seek(&holder.map_or_else(|| version.to_vec(), |holder| intent_at(holder, version)))?;
        }
        Ok(())
    }

    /// Returns the index of the cursor with the lowest key.
    fn lowest(&self) -> Option<usize> {
        let keys = self.cursors.iter().enumerate().filter_map(|(at, of)| Some((entry_of(of)?.0, at)));
        keys.min().map(|(_, at)| at)
    }

    pub(super) fn entry(&self) -> Option<(&[u8], &[u8])> {
        entry_of(&self.cursors[self.lowest()?])
    }

    pub(super) fn advance(&mut self) -> Result<(), StateError> {
        Ok(self.lowest().map_or(Ok(()), |at| self.cursors[at].1.next())?)
    }
}
