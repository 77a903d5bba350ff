//! Reads changes in the order of their revisions.
//!
//! Watches get them as native pages. There, the timestamp of an event is its [packed](EventId::packed) id, and its value
//! has the records of the change and of the put before it.

use std::ops::ControlFlow;

use bytes::Bytes;
use keys::Timestamp;
use storage::engine::{Cursor, View};
use storage::key::etcd::{history, history_span};

use super::Reader;
use super::tables::{Index, Record, read_all, revisions_in};
use crate::command::etcd::{Change, EventId, KeyValue, Metadata, Revision};
use crate::command::request::{self, Changes, ChangesPage, Content, Limits, RequestError};
use crate::mutant::{Mutant, planted};
use crate::range::{RangeError, ReadBudget, StateError};
use crate::types::codec::Writer;

/// A put or a delete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Event {
    /// Its revision.
    pub revision: Revision,
    /// The timestamp of its entry.
    pub timestamp: Timestamp,
    /// Whether it is a delete.
    pub is_delete: bool,
    /// The key afterwards. A deleted one only has its mod revision.
    pub kv: KeyValue,
    /// The key at the revision before, if that was asked for, and the event does not create it.
    pub previous: Option<KeyValue>,
}

impl Event {
    pub(super) fn new(id: EventId, record: Record, previous: Option<KeyValue>) -> Self {
        let Record { timestamp, change: Change { key, put, .. } } = record;
        let is_delete = put.is_none();
        let (metadata, value) =
            put.unwrap_or((Metadata { mod_revision: id.revision, ..Metadata::default() }, Bytes::new()));
        Self { revision: id.revision, timestamp, is_delete, kv: KeyValue { key, value, metadata }, previous }
    }

    /// Decodes an event of a native page, which must have its value.
    pub(crate) fn decode(event: &request::Event, with_previous: bool) -> Option<Self> {
        let Content::Value { value, .. } = &event.content else { return None };
        let (own, before) = read_all(value, value, |from| Ok((from.sized()?, from.optional()?))).ok()?;
        // A copy, so that it does not keep a large value in memory that nobody counts.
        let is_pinning = !with_previous && before.as_ref().is_some_and(|before| before.len() > 2 * own.len());
        let own = if is_pinning { Bytes::copy_from_slice(&own) } else { own };
        let previous =
            before.filter(|_| with_previous).map(|before| Record::decode(&before)).transpose().ok()?;
        let id = EventId::unpacked(event.version);
        Some(Self::new(id, Record::decode(&own).ok()?, previous.and_then(Record::into_put)))
    }

    /// Returns about how many bytes it takes in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        self.kv.size() + self.previous.as_ref().map_or(0, KeyValue::size)
    }
}

/// Passes the changes above one packed id and up to another to `visit`, with their encodings. Returns the one at which it
/// breaks.
pub(super) fn visit<V: View>(
    view: &V,
    [after, until]: [Timestamp; 2],
    mut visit: impl FnMut(EventId, Record, &Bytes) -> Result<ControlFlow<()>, StateError>,
) -> Result<Option<EventId>, StateError> {
    let span = history_span(after, until);
    let mut cursor = view.cursor(&span);
    cursor.seek(&span.start)?;
    while let Some((id, record, stored)) = Record::at(&cursor)? {
        if visit(id, record, &stored)?.is_break() {
            return Ok(Some(id));
        }
        cursor.next()?;
    }
    Ok(None)
}

/// Returns the last revision that was reached by a timestamp, but at least the GC threshold.
pub(super) fn revision_at<V: View>(view: &V, timestamp: Timestamp) -> Result<Revision, StateError> {
    let revisions = revisions_in(view)?;
    let (mut reached, mut highest) = (revisions.threshold, revisions.current);
    let mut cursor = view.cursor(&history_span(Timestamp::ZERO, Timestamp::MAX));
    while reached < highest {
        let revision = reached + (highest - reached + 1) / 2;
        cursor.seek(&history(EventId { revision, position: 0 }.packed()))?;
        // A revision without changes begins a history, and has no time.
        match Record::at(&cursor)?.filter(|(id, ..)| id.revision == revision) {
            Some((_, record, _)) if record.timestamp > timestamp => highest = revision - 1,
            _ => reached = revision,
        }
    }
    Ok(reached)
}

/// Refuses to read the changes above `after` if some may be gone. A compaction alone does not end a running watch: a
/// follower may apply it together with the changes before it.
fn check_kept<V: View>(reader: &Reader<V>, after: Timestamp) -> Result<(), RequestError> {
    let revisions = reader.revisions();
    let oldest = if planted(Mutant::CancelsSyncedWatch) { revisions.compacted - 1 } else { 0 };
    let oldest = EventId::end_of(revisions.threshold.max(oldest)).packed();
    if after < oldest { Err(RequestError::TooOld { timestamp: after, oldest }) } else { Ok(()) }
}

/// Returns the value of a change for a native page.
fn with_previous<V: View>(
    view: &V,
    id: EventId,
    change: &Change,
    stored: &[u8],
) -> Result<Bytes, StateError> {
    let mut previous = change.previous.map(|put| put.id);
    if previous.is_some_and(|put| put.revision == id.revision) {
        // A delete reports the key as it was before the revision, whatever has happened to it since.
        previous = Index(view.clone()).put_at(&change.key, id.revision - 1)?.map(|put| put.id);
    }
    previous.take_if(|put| planted(Mutant::PreviousFromLaterView) && Record::stored(view, *put).is_err());
    let before = previous.map(|put| Record::stored(view, put)).transpose()?;
    let mut value =
        Vec::with_capacity(stored.len() + before.as_ref().map_or(0, Bytes::len) + 2 * size_of::<u32>());
    let mut writer = Writer::new(&mut value);
    writer.sized(stored);
    writer.optional(before.as_deref());
    Ok(value.into())
}

/// Returns the value of the event with this packed id.
pub(crate) fn event_at<V: View>(reader: &Reader<V>, event: Timestamp) -> Result<Bytes, RangeError> {
    let (view, id) = (reader.view(), EventId::unpacked(event));
    if !planted(Mutant::PreviousFromLaterView) || view.get(&history(event))?.is_none() {
        check_kept(reader, event.previous())?;
    }
    let stored = Record::stored(view, id)?;
    Ok(with_previous(view, id, &Record::decode(&stored)?.change, &stored)?)
}

/// Returns a page of changes, up to the packed id `until` at most. It may end within a revision. It always has the
/// values, because their size is not known without reading them.
pub(crate) fn changes_page<V: View>(
    reader: &Reader<V>,
    Changes { keys, after, .. }: &Changes,
    until: Timestamp,
    limits: &Limits,
) -> Result<ChangesPage, RangeError> {
    check_kept(reader, *after)?;
    let closed = until.min(EventId::end_of(reader.revisions().current).packed()).max(*after);
    let (mut events, mut bytes) = (Vec::new(), 0);
    let mut budget = ReadBudget::of_scan(limits.looked_at);
    let stop = visit(reader.view(), [*after, closed], |id, Record { change, .. }, stored| {
        if !budget.takes_key() || events.len() >= limits.page_keys.max(1) || bytes > limits.page_bytes {
            return Ok(ControlFlow::Break(()));
        }
        budget.read(stored.len());
        if keys.contains(&change.key) {
            let content =
                Content::Value { value: with_previous(reader.view(), id, &change, stored)?, ttl: None };
            let event =
                request::Event { key: Bytes::copy_from_slice(&change.key), version: id.packed(), content };
            bytes += event.size();
            events.push(event);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(ChangesPage {
        events,
        closed: stop.map_or(closed, |next| next.packed().previous()),
        ..ChangesPage::default()
    })
}
