//! Opens watches on either system, and gives their responses one form.

use std::ops::Range;

use bytes::Bytes;
use etcd_proto::etcdserverpb::watch_client::WatchClient;
use etcd_proto::etcdserverpb::watch_request::RequestUnion;
use etcd_proto::mvccpb::event::EventType;
use etcd_proto::{etcdserverpb, mvccpb};
use futures_util::future::try_join_all;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use proto::v1::kv_client::KvClient;
use proto::v1::{WatchRequest, WatchResponse};
use tonic::Status;
use tonic::transport::Channel;

use super::{failed, in_time};
use crate::cluster::{Cluster, POLL, System};
use crate::error::BenchError;
use crate::link::{channel, channel_with_window};
use crate::workload::{end, key};

/// The keys of a watch.
pub type Span = Range<Bytes>;

/// The responses of one watch of KvCluster, or of all watches of a connection to etcd.
pub type Responses = BoxStream<'static, Result<Response, Status>>;

#[derive(Debug)]
pub struct Response {
    /// The position of the watch among those that were opened together.
    pub watch: usize,
    pub events: Vec<Event>,
    /// Everything up to this version has been sent.
    pub checkpoint: u64,
}

#[derive(PartialEq, Eq, Debug)]
pub struct Event {
    pub key: Bytes,
    pub version: u64,
    /// `None` for a delete.
    pub value_bytes: Option<usize>,
}

/// How watches are opened.
#[derive(Clone, Copy, Debug)]
pub struct Opening {
    /// The index of the server. `None`: each connection goes to the next one.
    pub server: Option<usize>,
    /// The version above which they begin. `None`: the present one.
    pub after: Option<u64>,
    /// The number of watches on a connection.
    pub per_connection: usize,
    /// How many unread bytes a connection takes.
    pub window: u32,
}

impl Default for Opening {
    fn default() -> Self {
        // A node allows 128 watches on a connection.
        Opening { server: None, after: None, per_connection: 125, window: 8 << 20 }
    }
}

impl Opening {
    /// Opens a watch for each span, and waits until all are accepted.
    pub async fn open(self, cluster: &Cluster, spans: &[Span]) -> Result<Vec<Responses>, BenchError> {
        let (addresses, mut streams) = (cluster.addresses(), Vec::new());
        let watches: Vec<_> = spans.iter().cloned().enumerate().collect();
        for (connection, watches) in watches.chunks(self.per_connection).enumerate() {
            let address = &addresses[self.server.unwrap_or(connection % addresses.len())];
            let channel = channel_with_window(address, cluster.client_tls(), self.window)?;
            let open = async {
                let opened = match cluster.api {
                    System::Etcd => self.on_etcd(channel, watches).await.map(|stream| vec![stream]),
                    System::Ours => {
                        try_join_all(watches.iter().map(|watch| self.on_ours(channel.clone(), watch))).await
                    }
                };
                opened.map_err(|status| failed("opening a watch", status))
            };
            streams.extend(in_time("the watches were not accepted", open).await?);
        }
        Ok(streams)
    }

    async fn on_ours(self, channel: Channel, watch: &(usize, Span)) -> Result<Responses, Status> {
        let (watch, Span { start, end }) = watch.clone();
        let request = WatchRequest { start, end, after: self.after, ..WatchRequest::default() };
        let mut responses = KvClient::new(channel).watch(request).await?.into_inner();
        let first = responses.message().await?;
        let convert = move |WatchResponse { events, checkpoint }| {
            let events = events.into_iter().map(|event| Event {
                key: event.key,
                version: event.version,
                value_bytes: (!event.deleted).then_some(event.value.len()),
            });
            Response { watch, events: events.collect(), checkpoint }
        };
        Ok(stream::iter(first.map(Ok)).chain(responses).map_ok(convert).boxed())
    }

    /// Puts all watches on one stream, as etcd's own client does.
    async fn on_etcd(self, channel: Channel, watches: &[(usize, Span)]) -> Result<Responses, Status> {
        let request = |(watch, span): &(usize, Span)| etcdserverpb::WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(etcdserverpb::WatchCreateRequest {
                key: span.start.clone(),
                range_end: span.end.clone(),
                start_revision: self.after.map_or(0, |after| after.cast_signed() + 1),
                // With 0, etcd would choose the id.
                watch_id: *watch as i64 + 1,
                ..Default::default()
            })),
        };
        let requests: Vec<_> = watches.iter().map(request).collect();
        // A watch that is behind gets up to 1,000 revisions at once, whatever their size.
        let mut client = WatchClient::new(channel).max_decoding_message_size(usize::MAX);
        let mut responses = client.watch(stream::iter(requests).chain(stream::pending())).await?.into_inner();
        for _ in watches {
            match responses.message().await? {
                Some(response) if response.created && !response.canceled => {}
                other => return Err(Status::unknown(format!("etcd answered {other:?}"))),
            }
        }
        Ok(responses.map(|response| from_etcd(response?)).boxed())
    }
}

/// Watches all keys with etcd's API, above the revision `after`. Like etcd's own client, it resumes on another server
/// whenever its stream breaks.
pub fn resuming(cluster: &Cluster, after: u64) -> Result<Responses, BenchError> {
    let connect = |address: &String| channel(address, cluster.client_tls());
    let channels = cluster.addresses().iter().map(connect).collect::<Result<Vec<_>, _>>()?;
    let start = (channels.into_iter().cycle(), None::<Responses>, after);
    let responses = stream::unfold(start, |(mut channels, mut open, after)| async move {
        loop {
            if let Some(responses) = &mut open
                && let Some(Ok(response)) = responses.next().await
            {
                let after = after.max(response.checkpoint);
                return Some((Ok(response), (channels, open, after)));
            }
            tokio::time::sleep(POLL).await;
            let opening = Opening { after: Some(after), ..Opening::default() };
            open = opening.on_etcd(channels.next()?, &[(0, all_keys())]).await.ok();
        }
    });
    Ok(responses.boxed())
}

fn from_etcd(response: etcdserverpb::WatchResponse) -> Result<Response, Status> {
    if response.canceled {
        return Err(Status::cancelled(response.cancel_reason));
    }
    let convert = |event: mvccpb::Event| {
        let (is_put, pair) = (event.r#type() == EventType::Put, event.kv.unwrap_or_default());
        let value_bytes = is_put.then_some(pair.value.len());
        Event { key: pair.key, version: pair.mod_revision.cast_unsigned(), value_bytes }
    };
    let events: Vec<_> = response.events.into_iter().map(convert).collect();
    // etcd does not divide a revision.
    let checkpoint = events.last().map_or(0, |event| event.version);
    Ok(Response { watch: response.watch_id as usize - 1, events, checkpoint })
}

/// Returns the next response. It is an error if there is none.
pub async fn next(responses: &mut Responses) -> Result<Response, BenchError> {
    let response = responses.try_next().await.map_err(|status| failed("reading a watch", status))?;
    response.ok_or_else(|| failed("reading a watch", "the stream ended"))
}

/// Returns the events of the first response that has any.
pub async fn first_events(mut responses: Responses) -> Result<Vec<Event>, BenchError> {
    loop {
        let events = next(&mut responses).await?.events;
        if !events.is_empty() {
            return Ok(events);
        }
    }
}

/// Returns the span of the whole key space.
pub fn all_keys() -> Span {
    key(0)..end()
}

/// Returns the span of one key.
pub fn only(key: &Bytes) -> Span {
    key.clone()..[&key[..], b"\0"].concat().into()
}
