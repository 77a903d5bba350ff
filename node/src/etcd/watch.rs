//! The `Watch` service: the threads and sockets around the node's [streams](store::watch::etcd).

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use access::Need;
use etcd_proto::etcdserverpb as pb;
use etcd_proto::etcdserverpb::watch_create_request::FilterType;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::etcdserverpb::watch_server::Watch;
use etcd_proto::mvccpb::{self, event::EventType};
use futures_util::future::{BoxFuture, Fuse};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, Stream, StreamExt};
use raft::Time;
use store::command::etcd::{Error, KeyRange};
use store::command::request::{self, RequestError, Token};
use store::range::RangeError;
use store::range::etcd::Event;
use store::watch::WatchError;
use store::watch::etcd::{
    Create, Demand, HistoryRead, News, Request as Asked, Response as Told, StreamId, Streams,
};
use tokio::time::{Interval, MissedTickBehavior, interval, timeout};
use tonic::{Request, Response, Status, Streaming};

use super::{Client, Etcd, RETRY, STREAMS_PER_CONNECTION, Shared, convert, errors, rights};
use crate::api::Machine;
use crate::guard::WatchSlot;
use crate::net::{Streamed, Unread, stop_begins};
use crate::store_loop::now;

/// Watches get half of a connection's streams, so that they never block a keep-alive.
const WATCH_STREAMS: usize = STREAMS_PER_CONNECTION as usize / 2;
/// Go's client compares this text.
const DENIED: &str = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

impl Machine for Streams {
    type Id = StreamId;
    type Read = HistoryRead;

    fn answered(&mut self, now: Time, token: Token, response: request::Result<request::Response>) {
        self.answered(now, token, response);
    }

    fn poll_reads(&mut self, now: Time) -> Vec<(Token, HistoryRead)> {
        self.poll_reads(now)
    }

    fn take_ready(&mut self) -> impl IntoIterator<Item = StreamId> {
        self.take_ready()
    }

    fn next_deadline(&self) -> Option<Time> {
        self.next_deadline()
    }
}

impl Shared {
    /// Tells the streams what this node has applied.
    fn observe(&self, streams: &mut Streams) {
        let applied = self.handle.applied.etcd();
        streams.observe(now().time, applied.revisions, applied.has_leader());
    }
}

impl Etcd {
    /// Runs the watches of the node. Call it on one runtime only.
    pub async fn drive(self) {
        let node = &self.0.node;
        let follow = async {
            let mut applied = node.handle.applied.watch_etcd();
            while applied.changed().await.is_ok() {
                node.streams.with(|state| node.observe(&mut state.machine));
            }
        };
        let drive = node.streams.drive(
            |streams| node.observe(streams),
            |read, then| {
                let etcd = self.clone();
                tokio::spawn(async move { then.respond(etcd.read_history(read).await) });
            },
        );
        tokio::join!(follow, drive, self.detect_stalls());
    }

    async fn read_history(&self, read: HistoryRead) -> request::Result<request::Response> {
        let node = &self.0.node;
        let reader = timeout(node.timeout, self.0.serializable.next()).await;
        let reader = reader.unwrap_or(Err(RequestError::NoLeader))?;
        match node.history.run(move || read.answer(&reader)).await.ok_or(RequestError::NoLeader)? {
            Ok(response) => Ok(response),
            Err(RangeError::Refused(error)) => Err(error),
            Err(RangeError::Fatal(error)) => {
                node.handle.fail(error.into());
                Err(RequestError::NoLeader)
            }
        }
    }
}

/// The responses of one stream. They are only made while the client reads them.
pub struct WatchStream {
    client: Client,
    node: Arc<Shared>,
    id: StreamId,
    /// `None` once they have ended. The watches go on.
    requests: Option<BoxStream<'static, Result<pb::WatchRequest, Status>>>,
    /// The version of the rules that have allowed all watches, and whether they were enforced.
    checked_by: Option<(u64, bool)>,
    /// Counts the events of an incomplete revision, and the room for the next event.
    reservation: Arc<Unread>,
    look: Interval,
    /// Completes when the connection is about to close.
    stop: Fuse<BoxFuture<'static, ()>>,
    has_ended: bool,
    _slot: WatchSlot,
}

impl Client {
    pub(super) fn watch(
        &self,
        requests: impl Stream<Item = Result<pb::WatchRequest, Status>> + Send + 'static,
    ) -> Result<WatchStream, Status> {
        let (mut client, node) = (self.clone(), Arc::clone(&self.etcd.0.node));
        client.authorize(|check| check(Need::ETCD))?;
        let slot = self.call.watch_slot(WATCH_STREAMS).ok_or_else(|| {
            Status::resource_exhausted(format!(
                "a connection can have {WATCH_STREAMS} streams of watches: put several watches on one stream"
            ))
        })?;
        let id = node.streams.with(|state| {
            node.observe(&mut state.machine);
            state.machine.open(now().time, self.requires_leader)
        });
        let id = id.map_err(|_| errors::status(Error::Importing))?;
        let (mut look, stop) = (interval(RETRY), stop_begins(self.call.closing()).boxed().fuse());
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let requests = Some(requests.boxed());
        Ok(WatchStream {
            client,
            node,
            id,
            requests,
            checked_by: None,
            reservation: self.responses.reservation(),
            look,
            stop,
            has_ended: false,
            _slot: slot,
        })
    }
}

impl WatchStream {
    fn accepts_request(&self) -> bool {
        self.node.streams.with(|state| state.machine.accepts_request(self.id))
    }

    /// Takes the requests that have arrived. Returns false if the stream has no room for more.
    fn read_requests(&mut self, context: &mut Context<'_>) -> Result<bool, Status> {
        while self.accepts_request() {
            let Some(requests) = &mut self.requests else { return Ok(true) };
            match requests.poll_next_unpin(context) {
                Poll::Ready(Some(request)) => {
                    request?.request_union.into_iter().try_for_each(|of| self.take(of))?
                }
                Poll::Ready(None) => self.requests = None,
                Poll::Pending => return Ok(true),
            }
        }
        Ok(false)
    }

    fn take(&mut self, request: RequestUnion) -> Result<(), Status> {
        let asked = match request {
            RequestUnion::CreateRequest(asked) => {
                self.check_rights()?;
                let (create, call) = (create(asked), &self.client.call);
                match call.check_needs(call.caller(), |check| check(rights::to_read(&create.keys))) {
                    Ok(()) => Asked::Create(create),
                    Err(_) => Asked::Refuse(DENIED.to_owned()),
                }
            }
            RequestUnion::CancelRequest(cancel) => Asked::Cancel(cancel.watch_id),
            RequestUnion::ProgressRequest(_) => Asked::Progress,
        };
        self.node.streams.with(|state| {
            self.node.observe(&mut state.machine);
            state.machine.request(self.id, asked);
        });
        Ok(())
    }

    /// Checks that the caller may still read the keys of all watches.
    fn check_rights(&mut self) -> Result<(), Status> {
        let call = &mut self.client.call;
        // The client resumes with its current token, and learns then if that is refused, too.
        call.renew().map_err(|refusal| Status::unavailable(refusal.to_string()))?;
        let rules = (call.gate().rules.version(), call.gate().enforces());
        if self.checked_by.replace(rules) == Some(rules) {
            return Ok(());
        }
        let all: Vec<_> = self.node.streams.with(|state| state.machine.keys(self.id).cloned().collect());
        call.check_needs(call.caller(), |check| all.iter().try_for_each(|keys| check(rights::to_read(keys))))
            .map_err(errors::refused)
    }

    fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Result<pb::WatchResponse, Status>> {
        if self.stop.poll_unpin(context).is_ready() {
            return Poll::Ready(Err(errors::stopped()));
        }
        let told = loop {
            let had_room = self.read_requests(context)?;
            let available = self.client.responses.available_on_stream().max(self.reservation.bytes());
            let (told, Demand { held, needed }) = self.node.streams.with(|state| {
                let told = state.machine.poll_within(now().time, self.id, available);
                if told.is_none() {
                    state.wake_later(self.id, context.waker());
                }
                (told, state.machine.demand(self.id))
            });
            if let Some(told) = told {
                self.reservation.set(held);
                break told;
            }
            if needed <= available {
                self.reservation.set(needed);
                if had_room || !self.accepts_request() {
                    return Poll::Pending;
                }
            } else if !self.client.responses.reserve(&self.reservation, held, needed) {
                ready!(self.look.poll_tick(context));
            }
        };
        let told = told.map_err(|error| match error {
            WatchError::Refused(RequestError::NoLeader) => errors::no_leader(),
            // Clients resume after this code.
            error => Status::unavailable(error.to_string()),
        })?;
        self.check_rights()?;
        Poll::Ready(Ok(response(self.client.header(told.revision), told)))
    }
}

fn create(asked: pb::WatchCreateRequest) -> Create {
    let has = |filter: FilterType| asked.filters.contains(&filter.into());
    Create {
        id: asked.watch_id,
        start: asked.start_revision,
        with_progress: asked.progress_notify,
        no_puts: has(FilterType::Noput),
        no_deletes: has(FilterType::Nodelete),
        with_previous: asked.prev_kv,
        with_fragments: asked.fragment,
        keys: KeyRange { key: asked.key, end: asked.range_end },
    }
}

fn response(header: Option<pb::ResponseHeader>, told: Told) -> pb::WatchResponse {
    let plain = pb::WatchResponse { header, watch_id: told.id, ..pb::WatchResponse::default() };
    match told.news {
        News::Created => pb::WatchResponse { created: true, ..plain },
        News::Refused(cancel_reason) => {
            pb::WatchResponse { created: true, canceled: true, cancel_reason, ..plain }
        }
        News::Events { events, is_fragment } => pb::WatchResponse {
            events: events.into_iter().map(event).collect(),
            fragment: is_fragment,
            ..plain
        },
        News::Progress => plain,
        News::Canceled(cancel_reason) => pb::WatchResponse { canceled: true, cancel_reason, ..plain },
        News::Compacted(compact_revision) => pb::WatchResponse { canceled: true, compact_revision, ..plain },
    }
}

fn event(event: Event) -> mvccpb::Event {
    mvccpb::Event {
        r#type: if event.is_delete { EventType::Delete } else { EventType::Put }.into(),
        kv: Some(convert::key_value(event.kv)),
        prev_kv: event.previous.map(convert::key_value),
    }
}

impl Stream for WatchStream {
    type Item = Result<pb::WatchResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let response = ready!(self.poll_response(context));
        self.has_ended = response.is_err();
        Poll::Ready(Some(response))
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        self.node.streams.with(|state| {
            state.machine.close(self.id);
            state.forget(self.id);
        });
    }
}

#[tonic::async_trait]
impl Watch for Etcd {
    type WatchStream = Streamed<pb::WatchResponse>;

    async fn watch(
        &self,
        request: Request<Streaming<pb::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let (client, requests) = self.client(request)?;
        Ok(client.stream(client.watch(requests)?))
    }
}
