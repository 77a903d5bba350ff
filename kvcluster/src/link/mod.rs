//! The connection to a node. A single `Batch` stream carries all calls, except for watches.

mod backlog;
mod route;
mod shared;
mod slab;
mod stall;
mod task;
#[cfg(test)]
mod tests;
mod watches;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use proto::MEANT_CLUSTER;
use proto::v1::batch_item::Request;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};

use crate::backoff::Backoff;
use crate::distance::Distance;
use crate::error::Error;
use crate::lock;
use crate::timeout::{Farthest, Timeout};
use crate::verdict::End;
use backlog::{Backlog, Queued};
pub(crate) use route::Route;
use shared::Shared;
use stall::Stall;
use task::Closing;
pub(crate) use watches::Responses;
use watches::Watches;

/// Settings that all links share.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// The maximum number of unanswered requests on a stream.
    pub under_way: usize,
    /// The timeout of an attempt, and for connecting.
    pub attempt_timeout: Timeout,
    pub farthest: Farthest,
    /// The pause between attempts to connect.
    pub backoff: Backoff,
    pub route: Route,
}

/// The id of the client's cluster, once it is known. Nodes of any other cluster reject the streams of its links.
pub(crate) type Cluster = Arc<OnceLock<String>>;

/// The HTTP/2 flow-control windows in bytes, of a stream and of a connection.
const WINDOWS: (u32, u32) = (4 << 20, 16 << 20);
/// A silent connection is pinged at this interval, and closed if the response takes longer than this timeout.
const KEEP_ALIVE: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(2));
/// The largest message that is accepted from a node. Nodes send far smaller ones, unless their settings allow larger
/// pages.
const MESSAGE_BYTES: usize = u32::MAX as usize;
/// The distance that large requests allow for until the node has first answered.
const UNMEASURED: Duration = Duration::from_millis(150);

/// How a node responded when it was last asked for the members.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Reach {
    /// It was not asked yet, or the call failed.
    #[default]
    Unknown,
    /// It answered after this time.
    Answers(Duration),
    /// Its address accepts connections, but no response came in time. It may be a proxy, or a process that hangs.
    Silent,
}

/// A connection to a node. Its stream is opened when it is first needed.
#[derive(Debug)]
pub(crate) struct Link {
    shared: Arc<Shared>,
    channel: Channel,
    distance: Mutex<Distance>,
    knows_leader: AtomicBool,
    backlog: Backlog,
    pub watches: Watches,
    task: JoinHandle<()>,
}

impl Link {
    /// Creates a link to the node at `host:port`. It notifies `doubt` if the node stops answering.
    ///
    /// # Errors
    /// Returns an error if `address` is not an address.
    pub(crate) fn new(
        address: &str,
        settings: &Settings,
        cluster: &Cluster,
        doubt: &Arc<Notify>,
    ) -> Result<Self, Error> {
        let invalid = |message| Error::Invalid { message };
        if !is_address(address) {
            return Err(invalid(format!(
                "{address:?} is not an address: use host:port, such as 127.0.0.1:7400"
            )));
        }
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|error| invalid(format!("{address:?} is not an address: {error}")))?
            .connect_timeout(settings.attempt_timeout.at(settings.farthest.get()))
            .tcp_nodelay(true)
            .initial_stream_window_size(WINDOWS.0)
            .initial_connection_window_size(WINDOWS.1)
            .http2_keep_alive_interval(KEEP_ALIVE.0)
            .keep_alive_timeout(KEEP_ALIVE.1);
        let watches = Watches::new(address, endpoint.clone(), settings.route.clone(), cluster.clone());
        let (channel, token_file) = (settings.route.channel(endpoint), settings.route.token_file());
        let stall = Stall::new(settings.attempt_timeout, settings.farthest.clone(), doubt.clone());
        let shared = Arc::new(Shared::new(address.to_owned(), settings.under_way, stall));
        let closing = Closing(shared.clone());
        let task = tokio::spawn(task::run(
            closing,
            channel.clone(),
            cluster.clone(),
            token_file.map(Path::to_owned),
            settings.backoff,
        ));
        let (distance, (knows_leader, backlog)) = (Mutex::new(Distance::UNKNOWN), Default::default());
        Ok(Self { shared, channel, distance, knows_leader, backlog, watches, task })
    }

    /// Returns the address of the node as `host:port`.
    pub(crate) fn address(&self) -> &str {
        &self.shared.address
    }

    /// Returns the channel, for calls that do not use the stream.
    pub(crate) fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// Returns false if connecting has just failed, so that it is not worth trying.
    pub(crate) fn usable(&self, now: Instant) -> bool {
        self.shared.usable(now)
    }

    /// Returns how long the node last took to answer, or `None` if that is not known or it did not answer.
    pub(crate) fn latency(&self) -> Option<Duration> {
        match *lock(&self.shared.reach) {
            Reach::Answers(latency) => Some(latency),
            Reach::Unknown | Reach::Silent => None,
        }
    }

    /// Returns true if requests to this node would get no response.
    pub(crate) fn is_silent(&self) -> bool {
        *lock(&self.shared.reach) == Reach::Silent
    }

    /// Records how the node responded.
    pub(crate) fn measured(&self, reach: Reach) {
        *lock(&self.shared.reach) = reach;
    }

    /// Returns how far away the node is.
    pub(crate) fn distance(&self) -> Distance {
        *lock(&self.distance)
    }

    /// Records that the node with this id has answered after this time.
    pub(crate) fn answered(&self, node: u64, latency: Duration) {
        self.measured(Reach::Answers(latency));
        lock(&self.distance).add(node, latency);
    }

    /// Forgets the distance after the connection has failed. The next one may lead elsewhere.
    pub(crate) fn disconnected(&self) {
        *lock(&self.distance) = Distance::UNKNOWN;
    }

    /// Returns true if the node last named a leader of the client's cluster, and so can forward requests.
    pub(crate) fn knows_leader(&self) -> bool {
        self.knows_leader.load(Ordering::Relaxed)
    }

    pub(crate) fn set_knows_leader(&self, knows: bool) {
        self.knows_leader.store(knows, Ordering::Relaxed);
    }

    /// Counts a request that is about to be sent, unless the node is near.
    pub(crate) fn queue(&self, request: &Request) -> Option<Queued<'_>> {
        let round_trip = self.distance().likely().unwrap_or(UNMEASURED);
        (!round_trip.is_zero()).then(|| self.backlog.add(request.encoded_len(), round_trip))
    }

    /// Makes one attempt. It ends at `until`, rounded up to the next tick of the clock that all attempts share.
    pub(crate) async fn attempt(&self, request: Request, now: Instant, until: Instant) -> End {
        let permit = match self.shared.capacity.try_acquire() {
            Ok(permit) => Ok(permit),
            Err(_) => match tokio::time::timeout_at(until.into(), self.shared.capacity.acquire()).await {
                Ok(Ok(permit)) => Ok(permit),
                _ => Err(Error::Busy { retry_after: Duration::ZERO }),
            },
        };
        let sent = permit.and_then(|permit| {
            let receiver = self.shared.push(request, now, until)?;
            // The permit is returned with the response, even if the caller has gone away by then.
            permit.forget();
            Ok(receiver)
        });
        match sent {
            Ok(receiver) => receiver.await.unwrap_or_else(|_| End::Lost(self.closed())),
            Err(error) => End::NotSent(error),
        }
    }

    fn closed(&self) -> Error {
        let message = "the client was closed".to_owned();
        Error::Unavailable { address: self.address().to_owned(), message }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Returns the request that opens a stream. It says which cluster is meant, and who calls.
fn introduced<T>(message: T, cluster: &Cluster, token: Option<AsciiMetadataValue>) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    if let Some(cluster) = cluster.get().and_then(|id| id.parse().ok()) {
        request.metadata_mut().insert(MEANT_CLUSTER, cluster);
    }
    if let Some(token) = token {
        request.metadata_mut().insert("authorization", token);
    }
    request
}

fn is_address(address: &str) -> bool {
    address
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && !host.contains('/') && port.parse::<u16>().is_ok())
}
