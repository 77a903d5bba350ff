//! The reads of watches. They are routed and forwarded like those of clients, so they travel as protobuf.

use std::time::Duration;

use keys::Timestamp;
use proto::v1;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::consistency::Level;
use proto::v1::error_detail::Kind;
use storage::Ttl;
use store::command::request::{
    self, ChangesPage, Consistency, Content, Event, Query, Read, Request, RequestError, Response, Versioned,
};
use store::types::ClusterVersion;

use crate::api::Executor;

/// Sends a read, and calls `then` with the response.
pub(super) fn send(
    executor: &Executor,
    request: Request,
    then: impl FnOnce(request::Result<Response>) + Send + 'static,
) {
    let Some((request, wait)) = to_protobuf(request) else {
        let what = "a watch has made an unknown request: this is a bug, please report it".into();
        return then(Err(RequestError::Invalid { what }));
    };
    executor.read(request, wait + executor.default_deadline(), |batch| then(from_protobuf(batch.result)));
}

/// Returns the request, and for how long it may wait.
fn to_protobuf(request: Request) -> Option<(ProtoRequest, Duration)> {
    let (query, at) = match request {
        Request::Begin => return Some((ProtoRequest::Begin(v1::BeginRequest::default()), Duration::ZERO)),
        Request::Read(Read { query, consistency: Consistency::Snapshot(at) }) => (query, Some(at.0)),
        Request::Read(Read { query, .. }) => (query, None),
        _ => return None,
    };
    match query {
        Query::Get { key } => {
            let consistency = Some(v1::Consistency { level: Some(Level::SnapshotTimestamp(at?)) });
            Some((
                ProtoRequest::Get(v1::GetRequest { key, consistency, ..Default::default() }),
                Duration::ZERO,
            ))
        }
        Query::Changes(changes) => {
            let request = v1::ChangesRequest {
                start: changes.keys.start,
                end: changes.keys.end,
                after: changes.after.0,
                until: at,
                keys_only: changes.keys_only,
                wait_millis: u32::try_from(changes.wait.as_millis()).ok()?,
                keyspace: String::new(),
            };
            Some((ProtoRequest::Changes(request), changes.wait))
        }
        Query::Scan(_) => None,
    }
}

fn from_protobuf(result: Option<ProtoResult>) -> request::Result<Response> {
    match result {
        Some(ProtoResult::Begin(begun)) => Ok(Response::Begun(Timestamp(begun.timestamp))),
        Some(ProtoResult::Get(v1::GetResponse { value, timestamp, ttl_millis, .. })) => {
            let found = value.map(|of| Versioned {
                value: of.value,
                version: Timestamp(of.version),
                ttl: ttl(ttl_millis),
            });
            Ok(Response::Value { timestamp: Timestamp(timestamp), found })
        }
        Some(ProtoResult::Changes(v1::ChangesResponse { events, closed, resume, ends_range })) => {
            let events = events.into_iter().map(event).collect();
            Ok(Response::Changes(ChangesPage { events, closed: Timestamp(closed), resume, ends_range }))
        }
        Some(ProtoResult::Error(error)) => Err(refusal(error)),
        _ => Err(RequestError::NoLeader),
    }
}

fn ttl(millis: u64) -> Option<Ttl> {
    Ttl::from_millis(u32::try_from(millis).ok()?)
}

fn event(event: v1::Event) -> Event {
    let content = match event.omitted_bytes {
        _ if event.deleted => Content::Deleted,
        Some(bytes) => Content::Omitted { bytes: bytes as usize },
        None => Content::Value { value: event.value, ttl: ttl(event.ttl_millis) },
    };
    Event { key: event.key, version: Timestamp(event.version), content }
}

/// Keeps what ends a watch. Everything else is tried again.
fn refusal(error: v1::ErrorDetail) -> RequestError {
    match error.kind {
        // The watch knows best how far it has got.
        Some(Kind::TooOld(of)) => {
            RequestError::TooOld { timestamp: Timestamp::ZERO, oldest: Timestamp(of.oldest) }
        }
        Some(Kind::NeedsUpgrade(of)) => RequestError::NeedsUpgrade {
            needed: ClusterVersion(of.needed),
            present: ClusterVersion(of.present),
        },
        Some(Kind::Invalid(_) | Kind::TooLarge(_)) => RequestError::Invalid { what: error.message },
        Some(Kind::WrongCluster(_)) => RequestError::Removed,
        _ => RequestError::NoLeader,
    }
}
