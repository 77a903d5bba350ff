//! The state that the callers, the outgoing stream and the task of a link share: the queue of requests to send, and the
//! requests that await their responses.

use std::mem;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use prost::Message;
use proto::v1::batch_item::Request;
use proto::v1::error_detail::Kind;
use proto::v1::{BatchItem, BatchRequest, BatchResponse, BatchResult, ErrorDetail, batch_result};
use tokio::sync::{Notify, Semaphore, oneshot};
use tokio_stream::Stream;

use super::Reach;
use super::slab::Slab;
use super::stall::{Stall, Verdict};
use crate::backoff::Backoff;
use crate::error::Error;
use crate::lock;
use crate::verdict::End;

/// The approximate size of messages when several requests are queued. Servers accept far larger ones.
const MESSAGE_BYTES: usize = 1 << 20;
/// The size of the largest request: the message size that servers accept, less the overhead of a message with a single
/// request. A larger request would break the stream, and with it every other call.
const MAX_REQUEST_BYTES: usize = (16 << 20) - 32;

/// The shared state of one link.
#[derive(Debug)]
pub(super) struct Shared {
    pub address: String,
    /// Permits for unanswered requests.
    pub capacity: Semaphore,
    /// Wakes the task of the link when there is something to send but no stream, or when the clock must run again.
    pub demand: Notify,
    pub reach: Mutex<Reach>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    queue: Vec<BatchItem>,
    queued_bytes: usize,
    awaited: Slab<Awaited>,
    stall: Stall,
    /// Wakes the outgoing stream, which has nothing to send.
    stream: Option<Waker>,
    /// The number of the current stream. Older streams take no requests from the queue.
    generation: u64,
    /// Whether the task of the link waits for `demand`.
    parked: bool,
    /// The number of streams that failed since one was last opened.
    failures: u32,
    /// After a failure, requests fail with this error until this time.
    down: Option<(Instant, Error)>,
    /// Whether the task of the link has ended. Nothing is sent any more.
    closed: bool,
}

/// Why a stream has ended.
pub(super) struct Over {
    pub message: String,
    /// Whether the node rejected the stream as a whole, so that none of its requests was executed.
    pub refused: bool,
    /// Whether that was because of the token, so that a retry does not help.
    pub denied: bool,
}

impl From<String> for Over {
    fn from(message: String) -> Self {
        Self { message, refused: false, denied: false }
    }
}

#[derive(Debug)]
struct Awaited {
    sender: oneshot::Sender<End>,
    until: Instant,
    /// The number of the stream that carries the request.
    generation: u64,
}

impl Shared {
    pub(super) fn new(address: String, capacity: usize, stall: Stall) -> Self {
        let state = State {
            queue: Vec::new(),
            queued_bytes: 0,
            awaited: Slab::new(),
            stall,
            stream: None,
            generation: 0,
            parked: true,
            failures: 0,
            down: None,
            closed: false,
        };
        let (demand, reach) = Default::default();
        Self { address, capacity: Semaphore::new(capacity), demand, reach, state: Mutex::new(state) }
    }

    /// Returns true if requests can be sent.
    pub(super) fn usable(&self, now: Instant) -> bool {
        let state = lock(&self.state);
        !state.closed && state.down.as_ref().is_none_or(|(until, _)| *until <= now)
    }

    /// Queues a request. The caller must hold a permit, which is returned to `capacity` when the attempt ends.
    pub(super) fn push(
        &self,
        request: Request,
        now: Instant,
        until: Instant,
    ) -> Result<oneshot::Receiver<End>, Error> {
        let millis = until.saturating_duration_since(now).as_millis();
        let deadline_millis = u32::try_from(millis).unwrap_or(u32::MAX).max(1);
        let mut item = BatchItem { id: 0, deadline_millis, request: Some(request) };
        let bytes = item.encoded_len();
        if bytes > MAX_REQUEST_BYTES {
            let (size, limit) = (bytes as u64, MAX_REQUEST_BYTES as u64);
            return Err(Error::TooLarge { what: "the request".to_owned(), size, limit });
        }
        let (sender, receiver) = oneshot::channel();

        let mut state = lock(&self.state);
        if let Some((until, error)) = &state.down
            && (state.closed || now < *until)
        {
            return Err(error.clone());
        }
        let generation = state.generation;
        item.id = state.awaited.insert(Awaited { sender, until, generation });
        state.queue.push(item);
        state.queued_bytes += bytes;
        let stream = state.stream.take();
        let parked = mem::take(&mut state.parked);
        drop(state);

        if parked {
            self.demand.notify_one();
        }
        if let Some(stream) = stream {
            stream.wake();
        }
        Ok(receiver)
    }

    /// Begins a new stream, which takes over the queue from the one before.
    pub(super) fn outbound(self: &Arc<Self>) -> Outbound {
        let mut state = lock(&self.state);
        state.end_stream();
        let State { queue, awaited, generation, .. } = &mut *state;
        for item in queue {
            if let Some(unsent) = awaited.get_mut(item.id) {
                unsent.generation = *generation;
            }
        }
        Outbound { shared: self.clone(), generation: state.generation }
    }

    /// Notes that the node has accepted the stream.
    pub(super) fn opened(&self) {
        let mut state = lock(&self.state);
        state.failures = 0;
        state.down = None;
    }

    /// Delivers answers to their callers.
    pub(super) fn deliver(&self, response: BatchResponse) {
        let mut state = lock(&self.state);
        state.stall.end();
        let ends: Vec<_> = response
            .results
            .into_iter()
            .filter_map(|result| {
                // Attempts that have timed out are no longer in the slab.
                let awaited = state.awaited.remove(result.id)?;
                Some((awaited.sender, self.end(result)))
            })
            .collect();
        drop(state);
        self.finish(ends);
    }

    fn end(&self, result: BatchResult) -> End {
        match result.result {
            Some(batch_result::Result::Error(ErrorDetail { kind: Some(Kind::GivenUp(_)), .. })) => {
                End::GivenUp
            }
            Some(batch_result::Result::Error(detail)) => {
                End::Refused(Error::from_detail(detail, &self.address))
            }
            Some(response) => End::Answered(response),
            None => {
                let (address, message) = (self.address.clone(), "the result is empty".to_owned());
                End::Refused(Error::Unexpected { address, message })
            }
        }
    }

    /// Ends the attempts that have timed out, or all of them if the node has gone silent. Called at every tick.
    pub(super) fn sweep(&self, now: Instant) {
        let reach = *lock(&self.reach);
        let mut state = lock(&self.state);
        let is_waiting = !state.awaited.is_empty();
        let gives_up = state.stall.tick(is_waiting, reach) == Verdict::GiveUp;
        let late = state.awaited.ids(|awaited| gives_up || awaited.until <= now);
        if late.is_empty() {
            return;
        }
        let unsent: Vec<BatchItem> = state.queue.extract_if(.., |item| late.contains(&item.id)).collect();
        state.queued_bytes = state.queue.iter().map(Message::encoded_len).sum();
        let mut ends = Vec::with_capacity(late.len());
        for id in late {
            let Some(awaited) = state.awaited.remove(id) else { continue };
            let end = match unsent.iter().any(|item| item.id == id) {
                true => End::NotSent(self.unavailable("it does not accept requests".into())),
                false if gives_up => End::Lost(self.unavailable("it has stopped answering".into())),
                false => End::TimedOut,
            };
            ends.push((awaited.sender, end));
        }
        drop(state);
        self.finish(ends);
    }

    /// Returns true if the clock can stop because there are no unanswered requests. `push` starts it again through
    /// `demand`.
    pub(super) fn park(&self) -> bool {
        let mut state = lock(&self.state);
        state.parked = state.awaited.is_empty();
        state.parked
    }

    /// Ends all attempts after the stream broke or could not be opened. Until the backoff is over, new requests fail at
    /// once.
    pub(super) fn broken(&self, over: Over, now: Instant, backoff: Backoff) {
        let error = if over.denied {
            Error::Denied { message: over.message }
        } else {
            self.unavailable(over.message)
        };
        let mut state = lock(&self.state);
        let ended = state.generation;
        state.end_stream();
        state.failures = state.failures.saturating_add(1);
        state.down = Some((now + backoff.pause(state.failures), error.clone()));
        state.queued_bytes = 0;
        let mut ends = Vec::new();
        for item in mem::take(&mut state.queue) {
            if let Some(awaited) = state.awaited.remove(item.id) {
                ends.push((awaited.sender, End::NotSent(error.clone())));
            }
        }
        for id in state.awaited.ids(|_| true) {
            if let Some(awaited) = state.awaited.remove(id) {
                // An earlier stream, with the token before, may have executed its requests.
                let end = if over.refused && awaited.generation == ended { End::NotSent } else { End::Lost };
                ends.push((awaited.sender, end(error.clone())));
            }
        }
        state.parked = true;
        drop(state);
        self.finish(ends);
    }

    /// Ends all attempts for good, because the task of the link has ended, for example together with its runtime.
    pub(super) fn close(&self) {
        lock(&self.state).closed = true;
        let message = "the client was closed, or the runtime on which it was created has ended".to_owned();
        self.broken(message.into(), Instant::now(), Backoff { first: Duration::ZERO, max: Duration::ZERO });
    }

    fn unavailable(&self, message: String) -> Error {
        Error::Unavailable { address: self.address.clone(), message }
    }

    fn finish(&self, ends: Vec<(oneshot::Sender<End>, End)>) {
        self.capacity.add_permits(ends.len());
        for (sender, end) in ends {
            // The caller may have gone away.
            sender.send(end).ok();
        }
    }
}

/// The outgoing half of a stream. It sends the queued requests together in one message.
#[derive(Debug)]
pub(super) struct Outbound {
    shared: Arc<Shared>,
    generation: u64,
}

impl Stream for Outbound {
    type Item = BatchRequest;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<BatchRequest>> {
        let mut state = lock(&self.shared.state);
        if state.generation != self.generation {
            return Poll::Ready(None);
        }
        if state.queue.is_empty() {
            state.stream = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(Some(BatchRequest { items: state.take() }))
    }
}

impl State {
    /// Lets the outgoing half of the current stream end. Until it does, its connection stays open, even without a reader.
    fn end_stream(&mut self) {
        self.generation += 1;
        if let Some(stream) = self.stream.take() {
            stream.wake();
        }
    }

    /// Takes the oldest requests from the queue: as many as fit into a message, but at least one.
    fn take(&mut self) -> Vec<BatchItem> {
        if self.queued_bytes <= MESSAGE_BYTES {
            self.queued_bytes = 0;
            return mem::take(&mut self.queue);
        }
        let mut bytes = 0;
        let taken = self.queue.iter().take_while(|item| {
            let fits = bytes == 0 || bytes + item.encoded_len() <= MESSAGE_BYTES;
            bytes += item.encoded_len();
            fits
        });
        let count = taken.count();
        let rest = self.queue.split_off(count);
        self.queued_bytes = rest.iter().map(Message::encoded_len).sum();
        mem::replace(&mut self.queue, rest)
    }
}
