//! One watch of a stream.

use super::{Create, News};
use crate::command::etcd::{EventId, MAX_REQUEST_BYTES, Revision};
use crate::range::etcd::Event;
use crate::watch::{self, WatchId};

#[derive(Debug)]
pub(super) struct Watcher {
    /// The native watch. It begins at the present at the latest, so it may deliver events before the start.
    pub(super) inner: WatchId,
    pub(super) request: Create,
    /// The compaction revision when it began. As in etcd, events there have no previous values: Kubernetes takes that as
    /// the sign that it has resumed from too old a revision.
    compacted: Revision,
    /// The native watch has delivered all events up to here.
    pub(super) covered: Revision,
    /// Events that are not sent yet, because they do not fit into one response, or their revision is not complete.
    held: Vec<Event>,
    held_bytes: usize,
    /// Whether it has sent no events since the last report of progress was due.
    pub(super) is_quiet: bool,
    /// The revision that its next report of progress has to reach.
    pub(super) owed: Option<Revision>,
}

impl Watcher {
    pub(super) fn new(inner: WatchId, request: Create, compacted: Revision, covered: Revision) -> Self {
        Self {
            inner,
            request,
            compacted,
            covered,
            held: Vec::new(),
            held_bytes: 0,
            is_quiet: true,
            owed: None,
        }
    }

    /// Returns the revision of the last event that is not sent yet.
    pub(super) fn holds(&self) -> Option<Revision> {
        self.held.last().map(|event| event.revision)
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// Takes a response of the native watch. Returns `None` if an event cannot be decoded, which is a bug.
    pub(super) fn take(&mut self, response: &watch::Response) -> Option<()> {
        let Create { start, no_puts, no_deletes, with_previous, .. } = self.request;
        for event in &response.events {
            let is_after_compaction = EventId::unpacked(event.version).revision > self.compacted;
            let event = Event::decode(event, with_previous && is_after_compaction)?;
            if event.revision >= start && !(if event.is_delete { no_deletes } else { no_puts }) {
                self.held_bytes += event.size();
                self.held.push(event);
            }
        }
        self.covered = self.covered.max(EventId::unpacked(response.checkpoint).completed());
        Some(())
    }

    /// Returns the next events that can be sent, with the revision of the last.
    pub(super) fn release(&mut self) -> Option<(Revision, News)> {
        let (mut count, mut is_fragment) =
            (self.held.partition_point(|event| event.revision <= self.covered), false);
        if self.request.with_fragments && self.held_bytes > MAX_REQUEST_BYTES {
            let sizes = self.held.iter().scan(0, |bytes, event| {
                *bytes += event.size();
                Some(*bytes)
            });
            // The last event stays, because the response that ends the fragments must not be empty.
            let fitting = sizes.take_while(|bytes| *bytes <= MAX_REQUEST_BYTES).count().max(1);
            if fitting < self.held.len() && (count == 0 || fitting < count) {
                (count, is_fragment) = (fitting, true);
            }
        }
        let events: Vec<_> = self.held.drain(..count).collect();
        let revision = events.last()?.revision;
        self.held_bytes -= events.iter().map(Event::size).sum::<usize>();
        if self.held.is_empty() {
            self.held = Vec::new();
        }
        (self.is_quiet, self.owed) = (false, None);
        Some((revision, News::Events { events, is_fragment }))
    }
}
