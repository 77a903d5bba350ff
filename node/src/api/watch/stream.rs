//! The responses of one watch. They are only made while the client reads them.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::{BoxFuture, Fuse};
use futures_util::{FutureExt, Stream};
use keys::{Bounds, Timestamp};
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::error_detail::Kind;
use proto::v1::{ChangesRequest, ErrorDetail, NoLeader, WatchRequest, WatchResponse};
use store::command::request::RequestError;
use store::watch::{WatchError, WatchId};
use tokio::time::{Interval, MissedTickBehavior, interval};
use tonic::{Request, Response, Status};

use super::Watching;
use crate::api::{Executor, convert};
use crate::errors;
use crate::guard::{Call, WatchSlot};
use crate::net::{Responses, Streamed, Unread, stop_begins};

/// The interval between checks for memory, while too many responses are unread.
const LOOK: Duration = Duration::from_millis(100);

/// The stream of `Kv.Watch`.
pub struct WatchStream {
    watching: Watching,
    id: WatchId,
    call: Call,
    /// A request that needs the same rights.
    read: ProtoRequest,
    responses: Responses,
    /// The room for the next event, while its value is read.
    reservation: Arc<Unread>,
    look: Interval,
    /// Completes when the connection is about to close.
    stop: Fuse<BoxFuture<'static, ()>>,
    has_ended: bool,
    _slot: WatchSlot,
}

impl WatchStream {
    /// Opens a watch, unless its connection has `limit` of them already.
    pub(in crate::api) fn open(
        watching: &Watching,
        executor: &Executor,
        limit: usize,
        mut request: Request<WatchRequest>,
    ) -> Result<Response<Streamed<WatchResponse>>, Status> {
        let (responses, call) =
            (executor.responses(request.extensions()), Call::of(request.extensions_mut())?);
        let WatchRequest { start, end, after, keyspace } = request.into_inner();
        convert::no_keyspace(&keyspace).map_err(errors::status)?;
        // Copies, so that the stream does not keep the message of its request in memory.
        let keys = Bounds { start: start.to_vec().into(), end: end.to_vec().into() };
        let read =
            ChangesRequest { start: keys.start.clone(), end: keys.end.clone(), ..ChangesRequest::default() };
        let read = ProtoRequest::Changes(read);
        call.check(&read, "").map_err(errors::not_admitted)?;
        let refused = |error| errors::status(executor.detail(&error));
        let what = "the number of watches on one connection";
        let slot = call
            .watch_slot(limit)
            .ok_or_else(|| refused(RequestError::TooLarge { what, size: limit + 1, limit }))?;
        let id = watching.open(&keys, after.map(Timestamp)).map_err(refused)?;
        let (mut look, stop) = (interval(LOOK), stop_begins(call.closing()).boxed().fuse());
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (watching, own) = (watching.clone(), responses.clone());
        Ok(responses.stream(Self {
            watching,
            id,
            call,
            read,
            responses: own,
            reservation: responses.reservation(),
            look,
            stop,
            has_ended: false,
            _slot: slot,
        }))
    }

    fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Result<WatchResponse, ErrorDetail>> {
        if self.stop.poll_unpin(context).is_ready() {
            return Poll::Ready(Err(resume(
                "the connection is closing: resume the watch from its last checkpoint",
            )));
        }
        let response = loop {
            let available = self.responses.available_on_stream().max(self.reservation.bytes());
            match self.watching.poll_response(self.id, available, context.waker()) {
                Ok(response) => break response,
                Err(needed) if needed <= available => {
                    self.reservation.set(needed);
                    return Poll::Pending;
                }
                Err(needed) if self.responses.reserve(&self.reservation, 0, needed) => {}
                Err(_) => _ = ready!(self.look.poll_tick(context)),
            }
        };
        self.reservation.set(0);
        let response = response.map_err(|error| match error {
            WatchError::Refused(error) => errors::detail(&error, |_| None),
            WatchError::Unavailable => resume(error.to_string()),
        })?;
        // The client resumes with its current token, and learns then if that is refused, too.
        self.call.renew().map_err(|refusal| errors::try_again(&refusal))?;
        self.call.check_response(&self.read).map_err(|refusal| errors::refused(&refusal))?;
        let events = response.events.into_iter().map(convert::event).collect();
        Poll::Ready(Ok(WatchResponse { events, checkpoint: response.checkpoint.0 }))
    }
}

/// Returns an error after which clients resume a watch.
fn resume(message: impl Into<String>) -> ErrorDetail {
    errors::of_kind(Kind::NoLeader(NoLeader {}), message)
}

impl Stream for WatchStream {
    type Item = Result<WatchResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let response = ready!(self.poll_response(context));
        self.has_ended = response.is_err();
        Poll::Ready(Some(response.map_err(errors::status)))
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        self.watching.close(self.id);
    }
}
