//! Skips gaps in scans.

use std::sync::Arc;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, EngineError, Span, View};

use super::Hint;
use super::list::{Gap, List, containing, overlapping};
use super::runs::Runs;
use crate::mutant::{Mutant, planted};

/// A view whose [scans](View::cursor_at) skip the gaps that were known at its time, and look for more.
#[derive(Clone, Debug)]
pub struct GapView<V> {
    pub(super) view: V,
    pub(super) list: Arc<List>,
    pub(super) hint: Arc<Hint>,
    /// Whether the store waits while it is read.
    pub(super) delays_store: bool,
}

impl<V: View> View for GapView<V> {
    type Cursor<'a> = GapCursor<'a, V::Cursor<'a>>;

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
        GapCursor { cursor: self.view.cursor(span), scan: None }
    }

    fn cursor_at(&self, span: &Span, at: Timestamp) -> Self::Cursor<'_> {
        let gaps = overlapping(self.list.gaps(), span);
        let runs = Runs::new(&self.hint, span, self.delays_store);
        GapCursor { cursor: self.view.cursor(span), scan: Some(Scan { gaps, at, runs }) }
    }
}

/// A position in a [`GapView`].
pub struct GapCursor<'a, C> {
    cursor: C,
    /// `None` if this is no scan.
    scan: Option<Scan<'a>>,
}

struct Scan<'a> {
    gaps: &'a [Gap],
    at: Timestamp,
    runs: Runs<'a>,
}

impl<'a> Scan<'a> {
    fn may_skip(&self, gap: &Gap) -> bool {
        gap.deleted <= self.at || planted(Mutant::GapHidesOlderValue)
    }

    /// Skips the gaps that follow each other from `key` on, if there are any, and returns their end.
    fn skip_from(&mut self, key: &[u8]) -> Option<&'a [u8]> {
        let mut gaps = self.gaps[containing(self.gaps, key)?..].iter().take_while(|gap| self.may_skip(gap));
        let Gap { start, end, .. } = gaps.next()?;
        let mut end = end;
        while let Some(next) = gaps.next().filter(|next| next.start == *end) {
            end = &next.end;
        }
        self.runs.skip(start, end);
        Some(end)
    }

    /// The same for those right before `key`. Returns their start.
    fn skip_before(&mut self, key: &[u8]) -> Option<&'a [u8]> {
        let below = &self.gaps[..self.gaps.partition_point(|gap| *gap.start < *key)];
        let mut gaps = below.iter().rev().take_while(|gap| self.may_skip(gap));
        let Gap { start, end, .. } = gaps.next().filter(|gap| *key <= *gap.end)?;
        let mut start = start;
        while let Some(next) = gaps.next().filter(|next| next.end == *start) {
            start = &next.start;
        }
        self.runs.skip(start, end);
        Some(start)
    }
}

impl<'a, C: Cursor> GapCursor<'a, C> {
    /// Seeks until the cursor is outside the gaps.
    fn leave_gaps(
        &mut self,
        skip: impl Fn(&mut Scan<'a>, &[u8]) -> Option<&'a [u8]>,
        seek: impl Fn(&mut C, &[u8]) -> Result<(), EngineError>,
    ) -> Result<(), EngineError> {
        while let Some((scan, (key, stored))) = self.scan.as_mut().zip(self.cursor.entry()) {
            let Some(bound) = skip(scan, key) else {
                // A gap that is too new for this scan needs no survey either.
                if containing(scan.gaps, key).is_none() {
                    scan.runs.pass(key, stored);
                }
                break;
            };
            seek(&mut self.cursor, bound)?;
        }
        Ok(())
    }

    /// Avoids even the first seek into a gap. If its keys were swept, the engine would pass its own tombstones for them.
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
        self.leave_gaps(skip, seek)
    }
}

impl<C: Cursor> Cursor for GapCursor<'_, C> {
    fn seek(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.seek_with(key, Scan::skip_from, C::seek)
    }

    fn seek_before(&mut self, key: &[u8]) -> Result<(), EngineError> {
        self.seek_with(key, Scan::skip_before, C::seek_before)
    }

    fn next(&mut self) -> Result<(), EngineError> {
        self.cursor.next()?;
        self.leave_gaps(Scan::skip_from, C::seek)
    }

    fn prev(&mut self) -> Result<(), EngineError> {
        self.cursor.prev()?;
        self.leave_gaps(Scan::skip_before, C::seek_before)
    }

    fn entry(&self) -> Option<(&[u8], &[u8])> {
        self.cursor.entry()
    }
}
