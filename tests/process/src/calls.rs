//! Single calls for watches and leases, as protobuf messages.

use proto::v1::kv_client::KvClient;
use proto::v1::operation::Kind;
use proto::v1::{
    ChangesRequest, KeepAliveRequest, Operation, PutWithTtlOperation, WatchRequest, WatchResponse,
    WriteRequest,
};
use tonic::transport::Channel;
use tonic::{IntoRequest, Status, Streaming};

/// Returns a write that begins a lease.
#[must_use]
pub fn put_with_ttl(key: &str, ttl_millis: u64) -> WriteRequest {
    let put = PutWithTtlOperation { key: key.to_owned().into(), value: "leased".into(), ttl_millis };
    WriteRequest {
        operations: vec![Operation { kind: Some(Kind::PutWithTtl(put)) }],
        ..WriteRequest::default()
    }
}

/// Returns a request that renews a lease.
#[must_use]
pub fn keep_alive(key: &str, version: u64) -> KeepAliveRequest {
    KeepAliveRequest { key: key.to_owned().into(), version, ..KeepAliveRequest::default() }
}

/// Returns a request for the changes to one key.
#[must_use]
pub fn changes(key: &'static str, after: u64) -> ChangesRequest {
    ChangesRequest { start: key.into(), end: format!("{key}\0").into(), after, ..ChangesRequest::default() }
}

/// Returns a request that watches one key from now on.
#[must_use]
pub fn watch(key: &'static str) -> WatchRequest {
    WatchRequest { start: key.into(), end: format!("{key}\0").into(), ..WatchRequest::default() }
}

/// Opens a watch. Returns its first response, and the stream of the others.
///
/// # Errors
/// The node has refused the watch, which it may do in place of the first response.
///
/// # Panics
/// Panics if the stream ends without an error.
pub async fn open_watch(
    mut kv: KvClient<Channel>,
    request: impl IntoRequest<WatchRequest>,
) -> Result<(WatchResponse, Streaming<WatchResponse>), Status> {
    let mut stream = kv.watch(request).await?.into_inner();
    Ok((stream.message().await?.expect("a watch only ends with an error"), stream))
}
