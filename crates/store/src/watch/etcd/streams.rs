//! All streams of a node.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use keys::Timestamp;
use raft::Time;
use storage::engine::View;

use super::stream::{Shared, Stream};
use super::{Demand, Request, Response, Settings, StreamId};
use crate::command::etcd::{EventId, KeyRange, Revisions};
use crate::command::request::{
    self, Changes, ChangesPage, Consistency, Limits, Query, Read, RequestError, Token, Versioned,
};
use crate::mutant::{Mutant, planted};
use crate::range::RangeError;
use crate::range::etcd::{Reader, changes_page, event_at};
use crate::watch::{Status, WatchError, Watches};

/// When to try again during an import, in milliseconds.
const IMPORT_MILLIS: u64 = 1_000;

/// A read of the history that the watches need. Any thread can carry it out.
#[derive(Clone, Debug)]
pub struct HistoryRead {
    /// `None` for only the event at `until`.
    changes: Option<Changes>,
    until: Timestamp,
    limits: Limits,
}

impl HistoryRead {
    /// Returns the response for [`Streams::answered`]. The reader must be from after this read was handed out.
    ///
    /// # Errors
    /// The history is gone, or the replica must stop.
    pub fn answer<V: View>(&self, reader: &Reader<V>) -> Result<request::Response, RangeError> {
        let (timestamp, limits) = (self.until, &self.limits);
        let found = |value: Bytes| Some(Versioned { value, version: timestamp, ttl: None });
        match &self.changes {
            Some(changes) => changes_page(reader, changes, timestamp, limits).map(request::Response::Changes),
            None => event_at(reader, timestamp)
                .map(|value| request::Response::Value { timestamp, found: found(value) }),
        }
    }
}

/// The streams of a node. After any call, the caller carries out what [`Streams::poll_reads`] returns, and then wakes the
/// readers that [`Streams::take_ready`] names.
#[derive(Debug)]
pub struct Streams {
    shared: Shared,
    last_id: u64,
    by_id: BTreeMap<StreamId, Stream>,
    ready: BTreeSet<StreamId>,
    /// The long poll of the feed, while there is nothing after it.
    poll: Option<(Token, Changes)>,
    /// When the streams that require a leader end, while there is none.
    leaderless_due: Option<Time>,
    progress_due: Time,
}

impl Streams {
    /// Creates a node's streams.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        let (watches, revisions) = (Watches::new(settings.watches), Revisions::default());
        Self {
            shared: Shared { settings, watches, owners: BTreeMap::new(), revisions },
            last_id: 0,
            by_id: BTreeMap::new(),
            ready: BTreeSet::new(),
            poll: None,
            leaderless_due: None,
            progress_due: Time::ZERO,
        }
    }

    /// Notes what this node has applied, and whether it knows a leader. Call it whenever either changes, and before each
    /// [request](Streams::request): a client may have seen the new revision in another response.
    pub fn observe(&mut self, now: Time, revisions: Revisions, has_leader: bool) {
        let known = self.shared.revisions;
        if (revisions.current, revisions.compacted) >= (known.current, known.compacted) {
            self.shared.revisions = revisions;
            self.shared.watches.reached(self.present());
        }
        let due = self.leaderless_due.unwrap_or(now + self.shared.settings.leaderless);
        self.leaderless_due = (!has_leader && !planted(Mutant::WatchWithoutLeader)).then_some(due);
        if let (Ok(()), Err(error)) = (check_served(known), check_served(self.shared.revisions)) {
            self.fail(|_| true, &error);
        }
    }

    /// Opens a stream.
    ///
    /// # Errors
    /// The keyspace is being imported.
    pub fn open(&mut self, now: Time, requires_leader: bool) -> Result<StreamId, RequestError> {
        check_served(self.shared.revisions)?;
        if self.by_id.is_empty() {
            self.progress_due = now + self.shared.settings.progress_interval;
        }
        self.last_id += 1;
        let id = StreamId(self.last_id);
        self.by_id.insert(id, Stream::new(id, requires_leader));
        Ok(id)
    }

    /// Closes a stream, also one that has failed.
    pub fn close(&mut self, id: StreamId) {
        self.by_id.remove(&id).into_iter().for_each(|stream| stream.close(&mut self.shared));
        self.ready.remove(&id);
    }

    /// Returns the keys of all watches of a stream.
    pub fn keys(&self, id: StreamId) -> impl Iterator<Item = &KeyRange> {
        self.by_id.get(&id).into_iter().flat_map(Stream::keys)
    }

    /// Returns whether a stream takes a request now. That only changes when it is polled.
    #[must_use]
    pub fn accepts_request(&self, id: StreamId) -> bool {
        self.by_id.get(&id).is_some_and(Stream::accepts_request)
    }

    /// Takes a request that the stream [accepts](Streams::accepts_request). Poll it afterwards.
    pub fn request(&mut self, id: StreamId, request: Request) {
        self.by_id.get_mut(&id).into_iter().zip([request]).for_each(|(stream, request)| {
            stream.request(request, &mut self.shared);
        });
    }

    /// Returns the next response of a stream, or why it has ended; its client can then resume on any node. If there is
    /// neither, the reader waits until [`Streams::take_ready`] names the stream.
    pub fn poll_response(&mut self, now: Time, id: StreamId) -> Option<Result<Response, WatchError>> {
        self.poll_within(now, id, usize::MAX)
    }

    /// Like [`Streams::poll_response`], for a response of about `memory_budget` bytes at most. If the stream
    /// [needs](Streams::demand) more, the reader polls again once it has that much.
    pub fn poll_within(
        &mut self,
        now: Time,
        id: StreamId,
        memory_budget: usize,
    ) -> Option<Result<Response, WatchError>> {
        self.by_id.get_mut(&id)?.poll(now, memory_budget, &mut self.shared)
    }

    /// Returns the memory that a stream needs after its last poll.
    #[must_use]
    pub fn demand(&self, id: StreamId) -> Demand {
        self.by_id.get(&id).map(Stream::demand).unwrap_or_default()
    }

    /// Returns the streams that may have a response.
    pub fn take_ready(&mut self) -> BTreeSet<StreamId> {
        std::mem::take(&mut self.ready)
    }

    /// Does what is due, and returns the reads to carry out. Each needs exactly one call of [`Streams::answered`].
    pub fn poll_reads(&mut self, now: Time) -> Vec<(Token, HistoryRead)> {
        self.tick(now);
        let (mut reads, limits) = (Vec::new(), self.shared.settings.watches.limits);
        let mut requests = self.shared.watches.poll_requests(now);
        while !requests.is_empty() {
            for (token, request) in requests {
                let read = self.serve(now, token, request);
                reads.extend(read.map(|(changes, until)| (token, HistoryRead { changes, until, limits })));
            }
            requests = self.shared.watches.poll_requests(now);
        }
        let present = self.present();
        if let Some((token, changes)) = self.poll.take_if(|(_, changes)| changes.after < present) {
            reads.push((token, HistoryRead { changes: Some(changes), until: Timestamp::MAX, limits }));
        }
        for inner in self.shared.watches.take_ready() {
            // Its stream may be busy with other watches for long.
            self.shared.watches.stop_waiting(inner);
            let Some(&(stream, id)) = self.shared.owners.get(&inner) else { continue };
            self.by_id.entry(stream).and_modify(|stream| stream.wake(id));
            self.ready.insert(stream);
        }
        reads
    }

    /// Takes the response to a read, or the reason why the store has handed out no reader.
    pub fn answered(&mut self, now: Time, token: Token, response: request::Result<request::Response>) {
        if response == Err(RequestError::Removed) {
            self.fail(|_| true, &RequestError::Removed);
        }
        self.shared.watches.answered(now, token, response);
    }

    /// Returns when [`Streams::poll_reads`] has something to do, which may be in the past.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        let has_news = self.poll.as_ref().is_some_and(|(_, changes)| changes.after < self.present());
        let at_once = (has_news || !self.ready.is_empty()).then_some(Time::ZERO);
        let timers =
            [Some(self.progress_due), self.leaderless_due].into_iter().filter(|_| !self.by_id.is_empty());
        timers.chain([at_once, self.shared.watches.next_deadline()]).flatten().min()
    }

    /// Returns the number of streams, and the state of their watches. The cost grows with the number of those.
    #[must_use]
    pub fn status(&self, now: Time) -> (usize, Status) {
        (self.by_id.len(), self.shared.watches.status(now))
    }

    fn present(&self) -> Timestamp {
        EventId::end_of(self.shared.revisions.current).packed()
    }

    /// Answers or keeps a request of the native watches, or else returns what has to be read for it.
    fn serve(
        &mut self,
        now: Time,
        token: Token,
        request: request::Request,
    ) -> Option<(Option<Changes>, Timestamp)> {
        let nothing_after =
            |closed| request::Response::Changes(ChangesPage { closed, ..ChangesPage::default() });
        let (token, response) = match request {
            request::Request::Read(Read { query, consistency }) => match (query, consistency) {
                (Query::Changes(changes), Consistency::Snapshot(until)) if until <= changes.after => {
                    (token, nothing_after(changes.after))
                }
                (Query::Changes(changes), Consistency::Snapshot(until)) => {
                    return Some((Some(changes), until));
                }
                (_, Consistency::Snapshot(event)) => return Some((None, event)),
                // There is one feed, so it has given up the poll before this one.
                (Query::Changes(changes), _) => self
                    .poll
                    .replace((token, changes))
                    .map(|(token, old)| (token, nothing_after(old.after)))?,
                _ => (token, request::Response::Done),
            },
            _ => (token, request::Response::Begun(self.present())),
        };
        self.shared.watches.answered(now, token, Ok(response));
        None
    }

    fn tick(&mut self, now: Time) {
        if self.leaderless_due.is_some_and(|due| due <= now) {
            self.leaderless_due = Some(now + self.shared.settings.leaderless);
            self.fail(|stream| stream.requires_leader, &RequestError::NoLeader);
        }
        if self.progress_due <= now {
            self.progress_due = now + self.shared.settings.progress_interval;
            let current = self.shared.revisions.current;
            self.ready
                .extend(self.by_id.iter_mut().filter_map(|(id, stream)| stream.tick(current).then_some(*id)));
        }
    }

    fn fail(&mut self, is_affected: impl Fn(&Stream) -> bool, error: &RequestError) {
        for (id, stream) in self.by_id.iter_mut().filter(|(_, stream)| is_affected(stream)) {
            stream.failure.get_or_insert_with(|| error.clone().into());
            self.ready.insert(*id);
        }
    }
}

fn check_served(revisions: Revisions) -> Result<(), RequestError> {
    let importing =
        RequestError::Busy { what: "the etcd keyspace is being imported", delay_millis: IMPORT_MILLIS };
    revisions.import.map_or(Ok(()), |_| Err(importing))
}
