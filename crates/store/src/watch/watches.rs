//! All watches of a node. Only a watch whose reader waits makes requests, so a stuck one costs nothing but its buffer.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::Duration;

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::Time;

use super::buffer::{Memory, full_size};
use super::feeds::Feeds;
use super::requests::{Asker, Purpose, Requests};
use super::spans::Spans;
use super::stream::{Need, Stage, Stream};
use super::{LocalKeys, Response, Settings, Status, WatchError, WatchId};
use crate::command::request::{self, ChangesPage, Content, Event, Request, RequestError, Token, check_span};

/// When to try again if the node has too many watches, in milliseconds.
const FULL_MILLIS: u64 = 1_000;
/// How many times in each checkpoint interval the watches are checked for a lack of progress.
const SWEEPS: u32 = 10;

/// A watch, and what the node knows about its reader.
#[derive(Debug)]
struct Watch {
    stage: Stage,
    /// While the reader waits: when it began to, or the watch last got any further.
    waits_since: Option<Time>,
    is_queued: bool,
    paused_until: Time,
}

impl Watch {
    fn stream(&mut self) -> Option<&mut Stream> {
        if let Stage::Streaming(stream) = &mut self.stage { Some(stream) } else { None }
    }

    fn advanced(&mut self, now: Time) {
        self.waits_since = self.waits_since.map(|_| now);
    }
}

/// The watches of a node. After any call, the caller sends what [`Watches::poll_requests`] returns, and then wakes the
/// readers that [`Watches::take_ready`] names.
#[derive(Debug, Default)]
pub struct Watches {
    settings: Settings,
    last_id: u64,
    by_id: BTreeMap<WatchId, Watch>,
    spans: Spans,
    /// Whether the feeds may read more than is watched.
    has_slack: bool,
    feeds: Feeds,
    requests: Requests,
    memory: Memory,
    /// The highest timestamp that any store has named. No feed is beyond it, or has been asked to go beyond it.
    latest: Timestamp,
    /// The watches that wait for the next `Begin`.
    opening: Vec<WatchId>,
    is_beginning: bool,
    local: LocalKeys,
    checkpoints_due: Time,
    sweep_due: Time,
    /// The watches that may be able to get on.
    due: BTreeSet<WatchId>,
    ready: Vec<WatchId>,
    counts: Status,
}

impl Watches {
    /// Creates a node's watches.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Opens a watch on the changes above `after`, or else above the present.
    ///
    /// # Errors
    /// The span is invalid, or there are too many watches.
    pub fn open(&mut self, keys: &Bounds, after: Option<Timestamp>) -> Result<WatchId, RequestError> {
        check_span(keys, self.settings.limits.key_bytes)?;
        if self.by_id.len().max(self.opening.len()) >= self.settings.watches {
            return Err(RequestError::Busy {
                what: "this node has too many watches",
                delay_millis: FULL_MILLIS,
            });
        }
        self.last_id += 1;
        // Copies, so that the watch does not keep the message of its request in memory.
        let keys =
            Bounds { start: Bytes::copy_from_slice(&keys.start), end: Bytes::copy_from_slice(&keys.end) };
        let (id, stage) = (WatchId(self.last_id), Stage::Opening(keys, after));
        self.by_id.insert(id, Watch { stage, waits_since: None, is_queued: false, paused_until: Time::ZERO });
        self.opening.push(id);
        Ok(id)
    }

    /// Notes which keys may have local writes. They must be up to date when a response to `Begin` is reported.
    pub fn set_local_keys(&mut self, local: LocalKeys) {
        self.local = local;
    }

    /// Closes a watch, also one that has ended.
    pub fn close(&mut self, id: WatchId) {
        self.leave_feeds(id);
        self.by_id.remove(&id);
    }

    /// Returns the next response of a watch, or why it has ended. If there is neither, the reader waits until
    /// [`Watches::take_ready`] names the watch, or until it has more `memory_budget` if the [next
    /// event](Watches::next_bytes) is larger than that many bytes.
    pub fn poll_response(
        &mut self,
        now: Time,
        id: WatchId,
        memory_budget: usize,
    ) -> Option<Result<Response, WatchError>> {
        self.poll_until(now, id, memory_budget, Timestamp::MAX)
    }

    /// Like [`Watches::poll_response`], but holds back the events after `until`.
    pub(super) fn poll_until(
        &mut self,
        now: Time,
        id: WatchId,
        memory_budget: usize,
        until: Timestamp,
    ) -> Option<Result<Response, WatchError>> {
        self.by_id.get_mut(&id)?.waits_since.get_or_insert(now);
        let has_response = self.next_bytes_until(id, until) <= memory_budget && self.advance(now, id);
        if self.next_bytes_until(id, until) > memory_budget {
            // The value is not read for it, and may be dropped. Otherwise each such watch would keep one in memory.
            self.stop_waiting(id);
            return None;
        }
        if !has_response {
            return None;
        }
        let watch = self.by_id.get_mut(&id)?;
        watch.waits_since = None;
        match &mut watch.stage {
            Stage::Opening(..) => None,
            Stage::Ended(error) => Some(Err(error.clone())),
            Stage::Streaming(stream) => {
                let response = stream.respond(now, &self.settings.limits, memory_budget, until);
                self.counts.events += response.events.len() as u64;
                Some(Ok(response))
            }
        }
    }

    /// Notes a timestamp that the stores have reached.
    pub(super) fn reached(&mut self, timestamp: Timestamp) {
        self.latest = self.latest.max(timestamp);
    }

    /// Asks for a checkpoint at a timestamp that the stores have reached. A response may come first that is still below
    /// it. The reader then has to ask again.
    pub(super) fn ask_checkpoint(&mut self, now: Time, id: WatchId, checkpoint: Timestamp) {
        self.reached(checkpoint);
        self.stream(id).into_iter().for_each(|stream| stream.owe(checkpoint, now));
    }

    /// Notes that the reader of a watch no longer waits, so that it is not taken for stuck, and its values can be dropped.
    pub fn stop_waiting(&mut self, id: WatchId) {
        self.by_id.entry(id).and_modify(|watch| watch.waits_since = None);
    }

    /// Returns the size of the next event that a watch has to send, with its value. It is 0 if there is none.
    #[must_use]
    pub fn next_bytes(&self, id: WatchId) -> usize {
        self.next_bytes_until(id, Timestamp::MAX)
    }

    /// Like [`Watches::next_bytes`], without the events after `until`.
    pub(super) fn next_bytes_until(&self, id: WatchId, until: Timestamp) -> usize {
        match self.by_id.get(&id).map(|watch| &watch.stage) {
            Some(Stage::Streaming(stream)) => {
                stream.next_event().filter(|next| next.version <= until).map_or(0, full_size)
            }
            _ => 0,
        }
    }

    /// Returns the watches whose waiting readers now get something from [`Watches::poll_response`].
    pub fn take_ready(&mut self) -> Vec<WatchId> {
        std::mem::take(&mut self.ready)
    }

    /// Does what is due, and returns the requests to send. Each needs exactly one call of [`Watches::answered`].
    pub fn poll_requests(&mut self, now: Time) -> Vec<(Token, Request)> {
        if self.sweep_due <= now {
            self.sweep(now);
        }
        while let Some(asker) = self.requests.resume(now) {
            match asker {
                Asker::Feed(start) => self.feeds.resume(start),
                Asker::Watch(id) => _ = self.due.insert(id),
            }
        }
        if self.begin_due().is_some_and(|due| due <= now) {
            self.is_beginning = true;
            self.requests.send(Purpose::Begin(std::mem::take(&mut self.opening)), Request::Begin);
        }
        self.due.extend(self.feeds.take_woken());
        while let Some(id) = self.due.pop_first() {
            if self.advance(now, id) {
                self.ready.push(id);
            }
        }
        self.feeds.advance(now, &self.settings, &mut self.requests);
        while let Some(asker) = self.requests.next_turn(now, &self.settings) {
            match asker {
                Asker::Feed(start) => self.feeds.take_turn(start, &self.settings, &mut self.requests),
                Asker::Watch(id) => self.take_turn(id),
            }
        }
        self.requests.take_unsent()
    }

    /// Returns when [`Watches::poll_requests`] has something to do, which may be in the past.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        let at_once = (!self.due.is_empty() || self.feeds.is_due()).then_some(Time::ZERO);
        let sweep = (!self.by_id.is_empty() || self.has_slack).then_some(self.sweep_due);
        [at_once, sweep, self.begin_due(), self.requests.deadline()].into_iter().flatten().min()
    }

    fn begin_due(&self) -> Option<Time> {
        let due = if self.opening.is_empty() { self.checkpoints_due } else { Time::ZERO };
        (!self.is_beginning && (!self.by_id.is_empty() || !self.opening.is_empty())).then_some(due)
    }

    /// Takes the response to a request. One that was lost counts as refused with [`RequestError::NoLeader`].
    pub fn answered(&mut self, now: Time, token: Token, response: request::Result<request::Response>) {
        let Some(purpose) = self.requests.answered(token) else { return };
        match &purpose {
            Purpose::Poll(start) | Purpose::FeedPass(start) if !self.feeds.answered(start, token) => return,
            Purpose::Pass(id) | Purpose::Value(id, _) => _ = self.due.insert(*id),
            _ => {}
        }
        match (purpose, response) {
            (Purpose::Begin(opening), Ok(request::Response::Begun(present))) => {
                self.begun(now, opening, present)
            }
            (Purpose::Poll(start), Ok(request::Response::Changes(page))) => self.polled(now, &start, &page),
            (Purpose::FeedPass(start), Ok(request::Response::Changes(page))) => {
                self.deliver(&page.events);
                self.feeds.passed(&start, &page);
            }
            (Purpose::Pass(id), Ok(request::Response::Changes(page))) => self.passed(now, id, &page),
            (Purpose::Value(id, of), Ok(request::Response::Value { found: Some(found), .. }))
                if found.version == of.event.version =>
            {
                let content = Content::Value { value: found.value, ttl: found.ttl };
                self.stream(id).into_iter().for_each(|stream| {
                    stream.loaded(&Event { content: content.clone(), ..of.event.clone() })
                });
            }
            (purpose, response) => {
                self.failed(now, purpose, response.err().unwrap_or(RequestError::NoLeader))
            }
        }
        self.limit_memory();
    }

    /// Returns the state of the watches. The cost grows with their number.
    #[must_use]
    pub fn status(&self, now: Time) -> Status {
        let lags = self.by_id.values().map(|watch| match &watch.stage {
            Stage::Streaming(stream) => stream.lag(now),
            Stage::Opening(..) | Stage::Ended(_) => Duration::ZERO,
        });
        Status {
            watches: self.by_id.len(),
            feeds: self.feeds.len(),
            buffered_bytes: self.memory.bytes(),
            lag: lags.max().unwrap_or_default(),
            ..self.counts
        }
    }

    fn stream(&mut self, id: WatchId) -> Option<&mut Stream> {
        self.by_id.get_mut(&id)?.stream()
    }

    /// Takes the next steps for a watch whose reader waits. Returns whether there is something for the reader.
    fn advance(&mut self, now: Time, id: WatchId) -> bool {
        let Some(watch) = self.by_id.get_mut(&id).filter(|watch| watch.waits_since.is_some()) else {
            return false;
        };
        loop {
            let stream = match &mut watch.stage {
                Stage::Opening(..) => return false,
                Stage::Ended(_) => return true,
                Stage::Streaming(stream) => stream,
            };
            match stream.need() {
                Need::Reader => return true,
                Need::Feeds if stream.go_round(id, &mut self.feeds) => watch.advanced(now),
                Need::Feeds => return false,
                Need::Join => {
                    self.spans.insert(&stream.keys, id);
                    self.feeds.cover(&stream.keys, self.latest, now, &self.settings);
                    stream.joined(self.latest);
                }
                Need::Turn => {
                    if now < watch.paused_until {
                        self.requests.pause(Asker::Watch(id), watch.paused_until);
                    } else if !self.requests.is_reading(id) && !std::mem::replace(&mut watch.is_queued, true)
                    {
                        self.requests.queue(Asker::Watch(id));
                    }
                    return false;
                }
            }
        }
    }

    fn take_turn(&mut self, id: WatchId) {
        let Some(watch) = self.by_id.get_mut(&id) else { return };
        watch.is_queued = false;
        if let Some(stream) = watch.stream().filter(|stream| stream.need() == Need::Turn) {
            stream.take_turn(id, &self.settings, &mut self.requests);
        }
    }

    fn begun(&mut self, now: Time, opening: Vec<WatchId>, present: Timestamp) {
        (self.is_beginning, self.latest) = (false, self.latest.max(present));
        if self.checkpoints_due <= now {
            self.checkpoints_due = now + self.settings.checkpoint_interval;
            self.by_id.values_mut().filter_map(Watch::stream).for_each(|stream| stream.owe(present, now));
            self.due.extend(self.by_id.keys());
        }
        for id in opening {
            let Some(Watch { stage, .. }) = self.by_id.get_mut(&id) else { continue };
            let Stage::Opening(keys, after) = stage else { continue };
            *stage = match after.unwrap_or(present) {
                timestamp if timestamp > present => {
                    Stage::Ended(RequestError::InTheFuture { timestamp, latest: present }.into())
                }
                after => {
                    let mut stream = Stream::new(keys.clone(), after, self.memory.clone());
                    stream.close_first(&self.local, present);
                    Stage::Streaming(Box::new(stream))
                }
            };
            self.due.insert(id);
        }
    }

    fn polled(&mut self, now: Time, start: &Bytes, page: &ChangesPage) {
        self.latest = self.latest.max(page.closed);
        if page.resume.is_some() && !page.ends_range {
            return self.feeds.fell_behind(start, page.closed);
        }
        let deliveries = self.deliver(&page.events);
        self.feeds.polled(start, page, deliveries, now, &mut self.spans);
    }

    /// Gives the events of a feed to the watches that follow it. Returns how many they have got in all.
    fn deliver(&mut self, events: &[Event]) -> usize {
        let mut by_span = BTreeMap::new();
        for event in events {
            let mut shared = None;
            for (keys, watches) in self.spans.with_key(&event.key) {
                let shared = shared.get_or_insert_with(|| self.memory.share(event)).clone();
                by_span.entry(keys).or_insert_with(|| (watches, Vec::new())).1.push(shared);
            }
        }
        let (mut deliveries, mut overflowed) = (0, Vec::new());
        for (watches, events) in by_span.into_values() {
            deliveries += watches.len() * events.len();
            for &id in watches {
                let Some(stream) = self.by_id.get_mut(&id).and_then(Watch::stream) else { continue };
                stream.add(&events);
                overflowed
                    .extend(stream.limit(self.settings.buffer_bytes, &self.settings.limits).then_some(id));
                self.due.insert(id);
            }
        }
        overflowed.into_iter().for_each(|id| self.overflowed(id));
        deliveries
    }

    fn passed(&mut self, now: Time, id: WatchId, page: &ChangesPage) {
        let Some(watch) = self.by_id.get_mut(&id) else { return };
        let Some(stream) = watch.stream() else { return };
        let (has_advanced, has_overflowed) = (
            stream.passed(page, &self.memory, now, &self.settings),
            stream.limit(self.settings.buffer_bytes, &self.settings.limits),
        );
        if has_advanced {
            watch.advanced(now);
        } else {
            watch.paused_until = now + self.settings.retry_pause;
        }
        if has_overflowed {
            self.overflowed(id);
        }
    }

    /// Halves the largest buffers while all together take too much memory.
    fn limit_memory(&mut self) {
        if self.memory.bytes() <= self.settings.total_bytes {
            return;
        }
        // It frees more than it has to, because every round visits all watches.
        let (mut bytes, goal) = (self.settings.buffer_bytes, self.settings.total_bytes / 4 * 3);
        while bytes > 0 && self.memory.bytes() > goal {
            bytes /= 2;
            for id in self.larger_than(bytes) {
                let Some(watch) = self.by_id.get_mut(&id) else { continue };
                let is_waiting = watch.waits_since.is_some();
                let Some(stream) = watch.stream() else { continue };
                let has_overflowed = stream.limit(bytes, &self.settings.limits);
                // What is left is one transaction. Its values can be read again when they are needed.
                if stream.buffered_bytes() > bytes && (!is_waiting || stream.need() == Need::Feeds) {
                    stream.omit_values();
                }
                if has_overflowed {
                    self.overflowed(id);
                }
            }
        }
        if self.memory.bytes() > self.settings.total_bytes {
            self.end_unread(goal);
        }
    }

    /// Ends watches whose readers do not read, the largest first, until the buffers fit into `goal` bytes.
    fn end_unread(&mut self, goal: usize) {
        let unread = |(id, watch): (&WatchId, &mut Watch)| {
            watch.waits_since.is_none().then_some((watch.stream()?.buffered_bytes(), *id))
        };
        let mut unread: BinaryHeap<_> = self.by_id.iter_mut().filter_map(unread).collect();
        while self.memory.bytes() > goal
            && let Some((1.., id)) = unread.pop()
        {
            let what = "the watch was not read while this node was short of memory for watches";
            self.end(id, RequestError::Busy { what, delay_millis: FULL_MILLIS }.into());
        }
    }

    fn larger_than(&mut self, bytes: usize) -> Vec<WatchId> {
        let is_larger =
            |(id, watch): (&WatchId, &mut Watch)| (watch.stream()?.buffered_bytes() > bytes).then_some(*id);
        self.by_id.iter_mut().filter_map(is_larger).collect()
    }

    fn overflowed(&mut self, id: WatchId) {
        self.counts.overflows += 1;
        self.leave_feeds(id);
    }

    fn leave_feeds(&mut self, id: WatchId) {
        if let Some(stream) =
            self.by_id.get_mut(&id).and_then(Watch::stream).filter(|stream| stream.follows())
        {
            stream.left();
            self.has_slack |= self.spans.remove(&stream.keys, id);
            self.due.insert(id);
        }
    }

    fn failed(&mut self, now: Time, purpose: Purpose, error: RequestError) {
        let retry = now + self.settings.retry_pause;
        match purpose {
            Purpose::Begin(opening) => {
                (self.is_beginning, self.checkpoints_due) = (false, self.checkpoints_due.max(retry));
                // Their readers had better try another node.
                let ended = if error == RequestError::Removed {
                    self.by_id.keys().copied().collect()
                } else {
                    opening
                };
                ended.into_iter().for_each(|id| self.end(id, error.clone().into()));
            }
            Purpose::Poll(start) | Purpose::FeedPass(start) => {
                self.feeds.pause(&start, retry);
                // The feed may be further behind than its watches. Each finds out for itself whether it can go on.
                let Some(keys) = is_final(&error).then(|| self.feeds.give_up(&start)).flatten() else {
                    return;
                };
                let is_fed =
                    |(id, watch): (&WatchId, &mut Watch)| watch.stream()?.keys.overlap(&keys).then_some(*id);
                for id in self.by_id.iter_mut().filter_map(is_fed).collect::<Vec<_>>() {
                    self.leave_feeds(id);
                }
            }
            Purpose::Pass(id) | Purpose::Value(id, _) if is_final(&error) => self.end(id, error.into()),
            Purpose::Pass(id) | Purpose::Value(id, _) => {
                self.by_id.entry(id).and_modify(|watch| watch.paused_until = retry);
            }
        }
    }

    fn end(&mut self, id: WatchId, mut error: WatchError) {
        self.leave_feeds(id);
        let Some(watch) = self.by_id.get_mut(&id).filter(|watch| !matches!(watch.stage, Stage::Ended(_)))
        else {
            return;
        };
        match (&mut error, watch.stream()) {
            (WatchError::Refused(RequestError::TooOld { timestamp, .. }), Some(stream)) => {
                self.counts.too_old += 1;
                *timestamp = stream.checkpoint();
            }
            (WatchError::Unavailable, _) => self.counts.unavailable += 1,
            (WatchError::Refused(_), _) => {}
        }
        watch.stage = Stage::Ended(error);
        self.due.insert(id);
    }

    /// Ends the watches that are stuck, and narrows the feeds.
    fn sweep(&mut self, now: Time) {
        self.sweep_due = now + self.settings.checkpoint_interval / SWEEPS;
        let is_stuck =
            |watch: &Watch| watch.waits_since.is_some_and(|since| now.since(since) >= self.settings.timeout);
        let stuck: Vec<_> =
            self.by_id.iter().filter(|(_, watch)| is_stuck(watch)).map(|(id, _)| *id).collect();
        stuck.into_iter().for_each(|id| self.end(id, WatchError::Unavailable));
        if std::mem::take(&mut self.has_slack) {
            self.feeds.narrow(&mut self.spans);
        }
    }
}

/// Returns whether another attempt would fail, too.
fn is_final(error: &RequestError) -> bool {
    matches!(
        error,
        RequestError::TooOld { .. }
            | RequestError::InTheFuture { .. }
            | RequestError::NeedsUpgrade { .. }
            | RequestError::Invalid { .. }
            | RequestError::TooLarge { .. }
    )
}
