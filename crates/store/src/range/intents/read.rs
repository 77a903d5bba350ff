//! Finds intents. The engine is only read within the extents of their holder.

use std::cell::OnceCell;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use storage::engine::{Cursor, Engine, Span, View};
use storage::key::{
    all_intents_span, decode_version, intent, intent_at, intents_span, split_intent, user_span,
};

use super::{PendingIntents, StoredIntent};
use crate::command::intent::Holder;
use crate::range::StateError;

/// The intents of the applied state, with or without those in flight.
pub(crate) struct Intents<'a, E: Engine> {
    engine: &'a E,
    /// A view is costly, and most requests need none.
    view: OnceCell<E::View>,
    pending: Option<&'a PendingIntents>,
}

impl<'a, E: Engine> Intents<'a, E> {
    pub(crate) fn applied(engine: &'a E) -> Self {
        Self { engine, view: OnceCell::new(), pending: None }
    }

    pub(in crate::range) fn with(engine: &'a E, pending: &'a PendingIntents) -> Self {
        Self { pending: Some(pending), ..Self::applied(engine) }
    }

    fn view(&self) -> &E::View {
        self.view.get_or_init(|| self.engine.view())
    }

    /// Returns the intent of a holder on a key.
    pub(crate) fn get(&self, holder: &Holder, key: &[u8]) -> Result<Option<StoredIntent>, StateError> {
        if !holder.extents.contains(key) {
            return Ok(None);
        }
        if let Some((_, pending)) = self.pending.and_then(|all| all.of(holder.id)?.get(key)) {
            return Ok(pending.clone());
        }
        let stored = self.view().get(&intent(holder.id, key))?;
        Ok(stored.map(|stored| StoredIntent::decode(&stored)).transpose()?)
    }

    /// Visits the intents of a holder on some keys in order, until `visit` stops. Returns the key at which it did.
    pub(crate) fn walk(
        &self,
        holder: &Holder,
        keys: &Bounds,
        reverse: bool,
        mut visit: impl FnMut(&Bytes, StoredIntent) -> ControlFlow<()>,
    ) -> Result<Option<Bytes>, StateError> {
        if keys.is_one_key() {
            let stops =
                self.get(holder, &keys.start)?.is_some_and(|found| visit(&keys.start, found).is_break());
            return Ok(stops.then(|| keys.start.clone()));
        }
        let extents = holder.extents.within(keys);
        for extent in directed(extents.spans().iter(), reverse) {
            if let Some(key) = self.walk_extent(holder.id, extent, reverse, &mut visit)? {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    fn walk_extent(
        &self,
        holder: Timestamp,
        keys: &Bounds,
        reverse: bool,
        visit: &mut impl FnMut(&Bytes, StoredIntent) -> ControlFlow<()>,
    ) -> Result<Option<Bytes>, StateError> {
        let end = if keys.end.is_empty() { Bound::Unbounded } else { Bound::Excluded(&keys.end) };
        let pending = self.pending.and_then(|all| all.of(holder)).into_iter();
        let pending = pending.flat_map(|of| of.range::<Bytes, _>((Bound::Included(&keys.start), end)));
        let mut pending = directed(pending, reverse).peekable();
        let span = intents_span(holder, &user_span(&keys.start, &keys.end));
        let mut cursor = self.view().cursor(&span);
        if reverse { cursor.seek_before(&span.end) } else { cursor.seek(&span.start) }?;
        let mut buffer = Vec::new();
        loop {
            let stored = entry(&cursor, &mut buffer)?;
            let comes_first = |key: &Bytes, next: &Bytes| if reverse { key >= next } else { key <= next };
            let (next, mut is_replaced) = (stored.as_ref().map(|(key, _)| key), false);
            while let Some((key, (_, in_flight))) =
                pending.next_if(|(key, _)| next.is_none_or(|next| comes_first(key, next)))
            {
                is_replaced = next == Some(key);
                if in_flight.clone().is_some_and(|found| visit(key, found).is_break()) {
                    return Ok(Some(key.clone()));
                }
            }
            let Some((key, found)) = stored else { return Ok(None) };
            if !is_replaced && visit(&key, found).is_break() {
                return Ok(Some(key));
            }
            if reverse { cursor.prev() } else { cursor.next() }?;
        }
    }
}

fn directed<I: DoubleEndedIterator>(mut items: I, reverse: bool) -> impl Iterator<Item = I::Item> {
    std::iter::from_fn(move || if reverse { items.next_back() } else { items.next() })
}

fn entry(cursor: &impl Cursor, buffer: &mut Vec<u8>) -> Result<Option<(Bytes, StoredIntent)>, StateError> {
    let Some((key, value)) = cursor.entry() else { return Ok(None) };
    let key = Bytes::copy_from_slice(decode_version(split_intent(key)?.1, buffer)?.0);
    Ok(Some((key, StoredIntent::decode(value)?)))
}

/// Returns the spans with intents on the user keys that have these versions, whether or not a range knows their holders.
/// This passes the removal markers of all holders, so it is not for the thread of the store.
pub(crate) fn stored_intents(view: &impl View, versions: &Span) -> Result<Vec<Span>, StateError> {
    let (all, mut spans) = (all_intents_span(), Vec::new());
    let mut cursor = view.cursor(&all);
    cursor.seek(&all.start)?;
    while let Some((key, _)) = cursor.entry() {
        let holder = split_intent(key)?.0;
        let span = intents_span(holder, versions);
        if key < &span.start[..] {
            cursor.seek(&span.start)?;
            continue;
        }
        spans.extend(span.contains(key).then_some(span));
        // No key of a version begins with this byte.
        cursor.seek(&intent_at(holder, &[u8::MAX]))?;
    }
    Ok(spans)
}
