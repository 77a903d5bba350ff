//! Streams of batches: many requests at a time, answered in any order and in as few messages as possible.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::{BoxFuture, Fuse};
use futures_util::stream::BoxStream;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, Stream, StreamExt, TryStreamExt};
use proto::MEANT_CLUSTER;
use proto::peer::v1::ForwardRequest;
use proto::v1::{BatchItem, BatchResponse, BatchResult};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval};
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status, Streaming};

use super::executor::{Executor, refusal};
use super::method::Method;
use super::outgoing::Outgoing;
use crate::guard::Call;
use crate::net::{Streamed, stop_begins};
use crate::{errors, hex};

/// The maximum number of requests in progress on a stream. Beyond it, the stream is not read.
const MAX_UNDER_WAY: usize = 10_000;
/// The interval between checks of the deadlines.
const LOOK: Duration = Duration::from_millis(100);

/// The responses to a stream of batches. Polling it also reads the stream of requests, so a client that does not read
/// its responses cannot send more requests.
pub struct Batches {
    executor: Executor,
    call: Call,
    /// `None` once the stream of requests has ended.
    requests: Option<BoxStream<'static, Result<ForwardRequest, Status>>>,
    shared: Arc<Shared>,
    look: Interval,
    /// Completes when the connection is about to close. No more requests are read then.
    stop: Fuse<BoxFuture<'static, ()>>,
}

/// The state that the requests in progress share.
struct Shared {
    state: Mutex<State>,
    waker: AtomicWaker,
}

struct State {
    outgoing: Outgoing,
    /// The requests in progress, by our own numbers.
    under_way: HashMap<u64, UnderWay>,
    last: u64,
}

struct UnderWay {
    /// The id that the client gave the request.
    id: u64,
    deadline: Instant,
    is_write: bool,
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a response, unless the request has reached its deadline or the client is gone.
    fn answered(&self, number: u64, result: BatchResult) {
        let mut state = self.state();
        if state.under_way.remove(&number).is_some() {
            state.outgoing.push(result);
            drop(state);
            self.waker.wake();
        }
    }

    fn has_room(&self) -> bool {
        let state = self.state();
        state.under_way.len() < MAX_UNDER_WAY && !state.outgoing.is_full()
    }
}

/// Refuses a stream that is meant for another cluster. A client may use an old address that now leads to this one.
pub(super) fn check_cluster(executor: &Executor, metadata: &MetadataMap) -> Result<(), Status> {
    let Some(meant) = metadata.get(MEANT_CLUSTER) else { return Ok(()) };
    let id = executor.member().map_or_else(String::new, |(cluster, _)| hex::write(cluster.0));
    if meant.as_bytes() == id.as_bytes() {
        return Ok(());
    }
    Err(errors::status(errors::wrong_cluster(id)))
}

impl Batches {
    /// Answers a stream. `unpack` returns the requests in a message, and the names of their callers if it has any.
    pub(super) fn respond<M: 'static>(
        executor: &Executor,
        mut request: Request<Streaming<M>>,
        unpack: fn(M) -> ForwardRequest,
    ) -> Result<Response<Streamed<BatchResponse>>, Status> {
        let (responses, call) =
            (executor.responses(request.extensions()), Call::of(request.extensions_mut())?);
        let stop = stop_begins(call.closing()).boxed().fuse();
        let mut look = interval(LOOK);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let state = State { outgoing: Outgoing::new(responses.clone()), under_way: HashMap::new(), last: 0 };
        let shared = Arc::new(Shared { state: Mutex::new(state), waker: AtomicWaker::new() });
        let requests = Some(request.into_inner().map_ok(unpack).boxed());
        Ok(responses.stream(Self { executor: executor.clone(), call, requests, shared, look, stop }))
    }

    /// Executes the whole batch, because requests that wait here would not count towards any limit.
    fn execute_all(&mut self, ForwardRequest { items, callers }: ForwardRequest) {
        if let Err(refused) = self.call.renew() {
            // The client opens another stream with its current token, and learns there if that is refused, too.
            self.requests = None;
            let (mut state, error) = (self.shared.state(), errors::try_again(&refused));
            return items.iter().for_each(|item| state.outgoing.push(refusal(item.id, error.clone())));
        }
        for (at, item) in items.into_iter().enumerate() {
            self.execute(callers.get(at).map_or("", String::as_str), item);
        }
    }

    fn execute(&self, forwarded_for: &str, item: BatchItem) {
        let timeout = match item.deadline_millis {
            0 => self.executor.default_deadline(),
            millis => Duration::from_millis(millis.into()),
        };
        let is_write = item.request.as_ref().is_some_and(|request| Method::of(request).is_write());
        let number = {
            let mut state = self.shared.state();
            state.last += 1;
            let number = state.last;
            state
                .under_way
                .insert(number, UnderWay { id: item.id, deadline: Instant::now() + timeout, is_write });
            number
        };
        let shared = Arc::clone(&self.shared);
        self.executor.execute(&self.call, forwarded_for, item, move |result| shared.answered(number, result));
    }

    /// Reads all requests that have arrived and fit. Returns an error if the client has cancelled the stream.
    fn read(&mut self, context: &mut Context<'_>) -> Result<(), Status> {
        if self.stop.poll_unpin(context).is_ready() {
            self.requests = None;
        }
        while self.shared.has_room() {
            let Some(requests) = &mut self.requests else { return Ok(()) };
            match requests.poll_next_unpin(context) {
                Poll::Ready(Some(Ok(batch))) => self.execute_all(batch),
                Poll::Ready(Some(Err(status))) => return Err(status),
                Poll::Ready(None) => self.requests = None,
                Poll::Pending => return Ok(()),
            }
        }
        Ok(())
    }

    /// Refuses the requests that have reached their deadline.
    fn expire(&self) {
        let now = Instant::now();
        let mut state = self.shared.state();
        let State { under_way, outgoing, .. } = &mut *state;
        let late = under_way.extract_if(|_, request| request.deadline <= now);
        late.for_each(|(_, request)| outgoing.push(refusal(request.id, errors::deadline(request.is_write))));
    }

    fn has_ended(&self) -> bool {
        self.requests.is_none() && self.shared.state().under_way.is_empty()
    }
}

impl Stream for Batches {
    type Item = Result<BatchResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // Registered before anything is checked, so that no wake-up is missed.
        self.shared.waker.register(context.waker());
        if let Err(status) = self.read(context) {
            return Poll::Ready(Some(Err(status)));
        }
        let waits = !self.shared.state().under_way.is_empty();
        while waits && self.look.poll_tick(context).is_ready() {
            self.expire();
        }
        let response = self.shared.state().outgoing.pop();
        match response {
            Some(response) => Poll::Ready(Some(Ok(response))),
            None if self.has_ended() => Poll::Ready(None),
            None => Poll::Pending,
        }
    }
}

impl Drop for Batches {
    /// The client is gone, so the remaining responses are dropped.
    fn drop(&mut self) {
        let mut state = self.shared.state();
        state.under_way.clear();
        state.outgoing.clear();
    }
}
