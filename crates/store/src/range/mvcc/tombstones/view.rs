//! Skips tombstone spans in scans.

use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, EngineError, Span, View};

use super::Hint;
use super::list::{List, TombstoneSpan, containing, overlapping};
use super::runs::Runs;
use crate::mutant::{Mutant, planted};

/// A view whose [scans](View::cursor_at) skip the tombstone spans that were known at its time, and look for more.
#[derive(Clone, Debug)]
pub struct SkippingView<V> {
    pub(super) view: V,
    pub(super) list: Arc<List>,
    pub(super) hint: Arc<Hint>,
    /// Whether the store waits while it is read.
    pub(super) delays_store: bool,
}

impl<V: View> View for SkippingView<V> {
    type Cursor<'a> = SkippingCursor<'a, V::Cursor<'a>>;

    fn in_passing(self) -> Self {
        Self { view: self.view.in_passing(), ..self }
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.view.get(key)
    }

    fn seek_version<T>(
        &self,
        version: Vec<u8>,
        found: impl FnOnce(&[u8], &[u8]) -> T,
    ) -> Result<Option<T>, EngineError> {
        self.view.seek_version(version, found)
    }

    fn cursor(&self, span: &Span) -> Self::Cursor<'_> {
        SkippingCursor { cursor: self.view.cursor(span), scan: None }
    }

    fn cursor_at(&self, span: &Span, at: Timestamp) -> Self::Cursor<'_> {
        let tombstone_spans = overlapping(self.list.spans(), span);
        let runs = Runs::new(&self.hint, span, self.delays_store);
        SkippingCursor { cursor: self.view.cursor(span), scan: Some(Scan { tombstone_spans, at, runs }) }
    }
}

/// A position in a [`SkippingView`].
pub struct SkippingCursor<'a, C> {
    cursor: C,
    /// `None` if this is no scan.
    scan: Option<Scan<'a>>,
}

struct Scan<'a> {
    tombstone_spans: &'a [TombstoneSpan],
    at: Timestamp,
    runs: Runs<'a>,
}

impl<'a> Scan<'a> {
    fn may_skip(&self, tombstone_span: &TombstoneSpan) -> bool {
        tombstone_span.deleted <= self.at || planted(Mutant::TombstoneSpanHidesOlderValue)
    }

    /// Skips the tombstone spans that follow each other from `key` on, if there are any, and returns their end.
    fn skip_from(&mut self, key: &[u8]) -> Option<&'a [u8]> {
        let mut tombstone_spans = self.tombstone_spans[containing(self.tombstone_spans, key)?..]
            .iter()
            .take_while(|tombstone_span| self.may_skip(tombstone_span));
        let TombstoneSpan { start, end, .. } = tombstone_spans.next()?;
        let mut end = end;
        while let Some(next) = tombstone_spans.next().filter(|next| next.start == *end) {
            end = &next.end;
        }
        self.runs.skip(start, end);
        Some(end)
    }

    /// The same for those right before `key`. Returns their start.
    fn skip_before(&mut self, key: &[u8]) -> Option<&'a [u8]> {
        let below = &self.tombstone_spans
            [..self.tombstone_spans.partition_point(|tombstone_span| *tombstone_span.start < *key)];
        let mut tombstone_spans =
            below.iter().rev().take_while(|tombstone_span| self.may_skip(tombstone_span));
        let TombstoneSpan { start, end, .. } =
            tombstone_spans.next().filter(|tombstone_span| *key <= *tombstone_span.end)?;
        let mut start = start;
        while let Some(next) = tombstone_spans.next().filter(|next| next.end == *start) {
            start = &next.start;
        }
        self.runs.skip(start, end);
        Some(start)
    }
}

impl<'a, C: Cursor> SkippingCursor<'a, C> {
    /// Seeks until the cursor is outside the tombstone spans.
    fn leave_tombstone_spans(
        &mut self,
        skip: impl Fn(&mut Scan<'a>, &[u8]) -> Option<&'a [u8]>,
        seek: impl Fn(&mut C, &[u8]) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        while let Some((scan, (key, stored))) = self.scan.as_mut().zip(self.cursor.entry()) {
            let Some(bound) = skip(scan, key) else {
                // A tombstone span that is too new for this scan needs no survey either.
                if containing(scan.tombstone_spans, key).is_none() {
                    scan.runs.pass(key, stored);
                }
                break;
            };
            seek(&mut self.cursor, bound)?;
        }
        Ok(())
    }

    /// Avoids even the first seek into a tombstone span. If its keys were swept, the engine would pass its own
    /// tombstones for them.
    fn seek_with(
        &mut self,
        key: &[u8],
        skip: impl Fn(&mut Scan<'a>, &[u8]) -> Option<&'a [u8]>,
        seek: impl Fn(&mut C, &[u8]) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        let bound = self.scan.as_mut().and_then(|scan| {
            scan.runs.seek(key);
            skip(scan, key)
        });
        seek(&mut self.cursor, bound.unwrap_or(key))?;
        self.leave_tombstone_spans(skip, seek)
    }
}

impl<C: Cursor> Cursor for SkippingCursor<'_, C> {
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.seek_with(key, Scan::skip_from, C::seek)
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.seek_with(key, Scan::skip_before, C::seek_before)
    }

    fn next(&mut self) -> Result<(), EngineError> {
        self.cursor.next()?;
        self.leave_tombstone_spans(Scan::skip_from, C::seek)
    }

    fn prev(&mut self) -> Result<(), EngineError> {
        self.cursor.prev()?;
        self.leave_tombstone_spans(Scan::skip_before, C::seek_before)
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.cursor.entry()
    }
}
