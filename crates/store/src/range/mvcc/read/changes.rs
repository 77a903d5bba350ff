//! Pages of changes. They come from the [recent changes](RecentChanges), or else from a scan of the versions.

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, Engine, View};
use storage::key::{
    after_versions, decode_ttl, decode_value, seek_version, split_version, user_key, user_span,
};

use super::point;
use super::rows::{of_key, pass};
use crate::command::request::{Changes, ChangesPage, Content, Event, Limits};
use crate::range::recent::RecentChange;
use crate::range::{RangeError, ReadBudget, RecentChanges, StateError};

/// A page examines this many times fewer keys than that of a scan, so that a long catch-up does not delay clients.
const YIELDING: usize = 4;

/// Returns the first page of changes up to `closed`, which must be applied. The caller has checked the bounds and the
/// GC threshold. Adds the cost to `looked_at`, in units of versions with small values.
pub(crate) fn changes_page<E: Engine>(
    engine: &E,
    recent: &RecentChanges,
    changes: &Changes,
    closed: Timestamp,
    limits: &Limits,
    looked_at: &mut usize,
) -> Result<ChangesPage, RangeError> {
    let page = ChangesPage { closed, ..ChangesPage::default() };
    let budget = ReadBudget::of_scan(limits.looked_at / YIELDING);
    let mut filling = Filling { changes, limits, page, bytes: 0, budget };
    match recent.above(changes.after).map(Iterator::peekable) {
        _ if closed <= changes.after => {}
        Some(mut listed) => match listed.peek() {
            None => {}
            // One seek is cheaper than a walk past the changes of all other keys.
            Some(_) if changes.keys.is_one_key() => filling.scan(&engine.view())?,
            Some(_) => filling.copy(&engine.view(), listed)?,
        },
        None => filling.scan(&engine.view().in_passing())?,
    }
    *looked_at += filling.budget.effort();
    Ok(filling.page)
}

/// A page that is being filled.
struct Filling<'a> {
    changes: &'a Changes,
    limits: &'a Limits,
    page: ChangesPage,
    /// The size of its events.
    bytes: usize,
    budget: ReadBudget,
}

impl Filling<'_> {
    /// Returns whether an event fits, whose value has this length. The first one always does.
    fn has_room(&self, key: &[u8], value_bytes: usize) -> bool {
        let size = key.len() + if self.changes.keys_only { 0 } else { value_bytes };
        let events = self.page.events.len();
        events == 0 || events < self.limits.page_keys && self.bytes + size <= self.limits.page_bytes
    }

    fn push(&mut self, key: &[u8], version: Timestamp, content: Content) {
        let event = Event { key: Bytes::copy_from_slice(key), version, content };
        self.bytes += event.size();
        self.page.events.push(event);
    }

    /// Takes the changes from the list, and their values from `view`.
    fn copy<'a, V: View>(
        &mut self,
        view: &V,
        listed: impl Iterator<Item = &'a RecentChange>,
    ) -> Result<(), RangeError> {
        let (closed, mut last) = (self.page.closed, None);
        for RecentChange { version, key, value_bytes } in listed.take_while(|of| of.version <= closed) {
            let begins_timestamp = last.replace(*version).is_some_and(|last| last < *version);
            if !self.budget.takes_key() && begins_timestamp {
                self.page.closed = version.previous();
                break;
            }
            if !self.changes.keys.contains(key) {
                continue;
            }
            let bytes = value_bytes.unwrap_or_default() as usize;
            if !self.has_room(key, bytes) {
                self.cut_before(key, *version);
                break;
            }
            let content = match value_bytes {
                None => Content::Deleted,
                Some(_) if self.changes.keys_only => Content::Omitted { bytes },
                Some(_) => point::get(view, key, *version, || Ok(()))?
                    .map_or(Content::Omitted { bytes }, |of| Content::Value { value: of.value, ttl: of.ttl }),
            };
            self.push(key, *version, content);
        }
        Ok(())
    }

    /// Ends a full page before a change: between timestamps, or by key if the page has only this timestamp.
    fn cut_before(&mut self, key: &[u8], version: Timestamp) {
        let page = &mut self.page;
        match page.events.partition_point(|event| event.version < version) {
            0 => (page.closed, page.resume) = (version, Some(Bytes::copy_from_slice(key))),
            earlier => {
                page.events.truncate(earlier);
                page.closed = version.previous();
            }
        }
    }

    /// Takes the changes from the versions in `view`, key by key.
    fn scan<V: View>(&mut self, view: &V) -> Result<(), StateError> {
        let span = user_span(&self.changes.keys.start, &self.changes.keys.end);
        let mut cursor = view.cursor(&span);
        cursor.seek(&span.start)?;
        let (mut prefix, mut target, mut buffer) = (Vec::new(), Vec::new(), Vec::new());
        let (closed, mut is_first) = (self.page.closed, true);
        while let Some((stored_key, _)) = cursor.entry() {
            split_version(stored_key)?.0.clone_into(&mut prefix);
            let (key, events) = (user_key(&prefix, &mut buffer)?, self.page.events.len());
            let has_budget = self.budget.takes_key();
            if has_budget && !pass(&mut cursor, &prefix, &mut self.budget, |version| version > closed)? {
                seek_version(&prefix, closed, &mut target);
                cursor.seek(&target)?;
            }
            if !has_budget || self.take_versions(&mut cursor, &prefix, key, Cursor::next)?.is_some() {
                self.page.events.truncate(events);
                if is_first {
                    self.take_oldest(&mut cursor, &prefix, key)?;
                } else {
                    self.page.resume = Some(Bytes::copy_from_slice(key));
                }
                break;
            }
            if !pass(&mut cursor, &prefix, &mut self.budget, |_| true)? {
                after_versions(&prefix, &mut target);
                cursor.seek(&target)?;
            }
            is_first = false;
        }
        self.page.events.sort_by_key(|event| event.version);
        Ok(())
    }

    /// Fills the page with the oldest changes of one key, which has too many.
    fn take_oldest<C: Cursor>(
        &mut self,
        cursor: &mut C,
        prefix: &[u8],
        key: &[u8],
    ) -> Result<(), StateError> {
        let mut target = Vec::new();
        seek_version(prefix, self.changes.after, &mut target);
        cursor.seek_before(&target)?;
        self.bytes = 0;
        self.budget.renew(self.limits.looked_at / YIELDING);
        if let Some(left_out) = self.take_versions(cursor, prefix, key, Cursor::prev)? {
            self.page.closed = left_out.previous();
        }
        self.page.resume =
            Some(Bytes::from([key, &[0]].concat())).filter(|end| *end != self.changes.keys.end);
        Ok(())
    }

    /// Takes versions of one key while they belong on the page. Returns the first one that does not fit, if any.
    fn take_versions<C: Cursor, F>(
        &mut self,
        cursor: &mut C,
        prefix: &[u8],
        key: &[u8],
        advance: impl Fn(&mut C) -> Result<(), F>,
    ) -> Result<Option<Timestamp>, StateError>
    where
        StateError: From<F>,
    {
        while let Some((version, stored)) = of_key(cursor, prefix)?
            && version > self.changes.after
            && version <= self.page.closed
        {
            let value = decode_value(stored)?;
            // Values that are left out still have to be read.
            let is_exhausted = self.budget.is_out_of_bytes() && !self.page.events.is_empty();
            if is_exhausted || !self.has_room(key, value.map_or(0, <[u8]>::len)) {
                return Ok(Some(version));
            }
            self.budget.read(stored.len());
            let content = match value {
                None => Content::Deleted,
                Some(value) if self.changes.keys_only => Content::Omitted { bytes: value.len() },
                Some(value) => {
                    Content::Value { value: Bytes::copy_from_slice(value), ttl: decode_ttl(stored) }
                }
            };
            self.push(key, version, content);
            advance(cursor)?;
        }
        Ok(None)
    }
}
