//! The connections that carry the watches at a node. They are apart from that of the calls, so that watches which
//! nobody reads cannot hold up a call.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use proto::v1::kv_client::KvClient;
use proto::v1::{WatchRequest, WatchResponse};
use tonic::Streaming;
use tonic::transport::{Channel, Endpoint};

use super::{Cluster, MESSAGE_BYTES, Route, introduced};
use crate::discover::limits;
use crate::error::Error;
use crate::lock;
use crate::token::authorization;

/// The number of watches on one connection. Nodes accept 128 by default, and may still count some that were closed.
const PER_CONNECTION: usize = 100;
/// The default size of the longest key, in bytes. It is assumed of a node that does not report its limits.
const DEFAULT_KEY_BYTES: u64 = 4 << 10;
/// How long a node that has just responded may take to report its limits.
const LIMITS_TIMEOUT: Duration = Duration::from_secs(1);
/// The HTTP/2 flow-control window of a watch, which limits how much of it arrives unread.
const STREAM_WINDOW: u32 = 256 << 10;
/// Unread watches must never use up the window of their connection. It is far larger than all of theirs together,
/// because the HTTP/2 library derives from it how many small frames may be unread before it closes the connection.
const CONNECTION_WINDOW: u32 = 1 << 30;

/// Opens watches at one node.
#[derive(Debug)]
pub(crate) struct Watches {
    address: String,
    endpoint: Endpoint,
    route: Route,
    cluster: Cluster,
    pool: Mutex<Pool>,
}

/// Each watch holds a reference to its connection, so the references count the watches.
#[derive(Debug)]
struct Pool {
    /// This one stays open, because those who wait for locks open many short watches.
    first: Arc<Channel>,
    /// These close with their last watch.
    further: Vec<Weak<Channel>>,
    per_connection: usize,
}

/// The stream of one watch.
#[derive(Debug)]
pub(crate) struct Responses {
    address: String,
    stream: Streaming<WatchResponse>,
    _connection: Arc<Channel>,
}

impl Watches {
    pub(super) fn new(address: &str, endpoint: Endpoint, route: Route, cluster: Cluster) -> Self {
        let endpoint = endpoint
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW);
        let first = Arc::new(route.channel(endpoint.clone()));
        let pool = Mutex::new(Pool { first, further: Vec::new(), per_connection: PER_CONNECTION });
        Self { address: address.to_owned(), endpoint, route, cluster, pool }
    }

    /// Returns the id of the cluster that the watches are meant for, once it is known.
    pub(crate) fn cluster(&self) -> Option<&String> {
        self.cluster.get()
    }

    /// Makes one attempt to open a watch.
    pub(crate) async fn open(&self, request: WatchRequest) -> Result<Responses, Error> {
        let address = self.address.clone();
        // The file may be in the middle of being replaced.
        let unreadable =
            |error: Error| Error::Unavailable { address: address.clone(), message: error.to_string() };
        let token = self.route.token_file().map(authorization).transpose().map_err(unreadable)?;
        let (connection, bound_bytes) = (self.connection(), request.start.len().max(request.end.len()));
        let mut kv = KvClient::new(Channel::clone(&connection)).max_decoding_message_size(MESSAGE_BYTES);
        match kv.watch(introduced(request, &self.cluster, token)).await {
            Ok(opened) => Ok(Responses { address, stream: opened.into_inner(), _connection: connection }),
            Err(status) => {
                Err(self.refused(Error::from_status(&status, &address), &connection, bound_bytes).await)
            }
        }
    }

    /// Returns a connection with room for another watch.
    fn connection(&self) -> Arc<Channel> {
        let mut pool = lock(&self.pool);
        // One of the references is that of the pool.
        if Arc::strong_count(&pool.first) <= pool.per_connection {
            return pool.first.clone();
        }
        pool.further.retain(|connection| connection.strong_count() > 0);
        let has_capacity = |connection: &&Weak<Channel>| connection.strong_count() < pool.per_connection;
        let found = pool.further.iter().filter(has_capacity).find_map(Weak::upgrade);
        found.unwrap_or_else(|| {
            let connection = Arc::new(self.route.channel(self.endpoint.clone()));
            pool.further.push(Arc::downgrade(&connection));
            connection
        })
    }

    /// Learns from a refusal if the node accepts fewer watches on a connection. Then another attempt will succeed.
    ///
    /// A node refuses the first watch that is too many, so it reports a size that exceeds the limit by one. A watch whose
    /// longer bound has `bound_bytes` can also be refused because that bound is too long.
    async fn refused(&self, error: Error, connection: &Channel, bound_bytes: usize) -> Error {
        let Error::TooLarge { size, limit: limit @ 1.., .. } = error else { return error };
        if size.checked_sub(limit) != Some(1) {
            return error;
        }
        if size == bound_bytes as u64 {
            let limits = limits(connection.clone(), LIMITS_TIMEOUT).await;
            // A bound may be one byte longer than a key.
            if limit - 1 == limits.map_or(DEFAULT_KEY_BYTES, |limits| limits.key_bytes) {
                return error;
            }
        }
        lock(&self.pool).per_connection = limit.min(PER_CONNECTION as u64) as usize;
        Error::Unavailable { address: self.address.clone(), message: error.to_string() }
    }
}

impl Responses {
    /// Returns the next response, or why the stream has ended.
    pub(crate) async fn next(&mut self) -> Result<WatchResponse, Error> {
        let response =
            self.stream.message().await.map_err(|status| Error::from_status(&status, &self.address))?;
        response.ok_or_else(|| Error::Unavailable {
            address: self.address.clone(),
            message: "the node has closed the watch".to_owned(),
        })
    }
}
