//! Reads all changes in a span between two timestamps, one page at a time.

use std::time::Duration;

use keys::{Bounds, Timestamp};

use crate::command::request::{Changes, ChangesPage, Request};

/// A pass over a span.
#[derive(Debug)]
pub(super) struct Pass {
    until: Timestamp,
    /// The parts of the span that are not closed at `until` yet, each with its closed timestamp. The last is next.
    open: Vec<(Bounds, Timestamp)>,
}

impl Pass {
    /// Begins a pass. It reads at least one page, even if the interval is empty.
    pub(super) fn new(keys: Bounds, after: Timestamp, until: Timestamp) -> Self {
        Self { until, open: vec![(keys, after)] }
    }

    /// Begins a pass that only closes a timestamp in some spans, if there are any.
    pub(super) fn closing(spans: Vec<Bounds>, until: Timestamp) -> Option<Self> {
        let open: Vec<_> = spans.into_iter().map(|keys| (keys, until.previous())).collect();
        (!open.is_empty()).then_some(Self { until, open })
    }

    pub(super) fn until(&self) -> Timestamp {
        self.until
    }

    /// Ends the pass at an earlier timestamp.
    pub(super) fn shorten(&mut self, until: Timestamp) {
        self.until = self.until.min(until);
    }

    pub(super) fn is_complete(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns the request for the next page.
    pub(super) fn request(&self, keys_only: bool, wait: Duration) -> Option<Request> {
        let (keys, after) = self.open.last().cloned()?;
        Some(Changes { keys, after, keys_only, wait }.request(Some(self.until)))
    }

    /// Notes the page for the last request. Returns whether it has brought any progress.
    pub(super) fn advance(&mut self, page: &ChangesPage) -> bool {
        let Some((mut keys, after)) = self.open.pop() else { return false };
        if let Some(resume) = &page.resume {
            let end = std::mem::replace(&mut keys.end, resume.clone());
            self.open.push((Bounds { start: resume.clone(), end }, after));
        }
        self.open.push((keys, page.closed));
        while self.open.pop_if(|(_, closed)| *closed >= self.until).is_some() {}
        page.closed > after || page.closed >= self.until
    }
}
