//! Connections to a system under test. Each link is one HTTP/2 connection, and unary calls to both systems share their
//! code.

mod batch;
mod client;
mod etcd;
mod gathered;
mod unary;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use serde::Serialize;
use tonic::transport::{Channel, Endpoint};

pub use self::client::{ClientLink, kind};
pub use batch::BatchLink;
pub use etcd::EtcdLink;
pub use unary::UnaryLink;
pub use wire::Wire;

use crate::cluster::System;
use crate::error::BenchError;
use crate::workload::{Answer, Operation, Workload};

/// A protocol to talk to a system under test.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Protocol {
    /// etcd's gRPC API.
    Etcd,
    /// KvCluster's gRPC API, one call per operation.
    Unary,
    /// KvCluster's gRPC API, all operations of a connection on one stream.
    Batch,
    /// The same stream through the Rust client, with sessions and retries. Only puts and gets, and no TLS.
    Client,
}

impl Protocol {
    /// Returns the system that uses this protocol.
    #[must_use]
    pub fn system(self) -> System {
        match self {
            Protocol::Etcd => System::Etcd,
            Protocol::Unary | Protocol::Batch | Protocol::Client => System::Ours,
        }
    }

    /// Returns whether the load generator can send this workload with it.
    #[must_use]
    pub fn supports(self, workload: Workload) -> bool {
        self != Protocol::Client || matches!(workload, Workload::Put | Workload::Get)
    }

    /// Returns whether the load generator can encrypt it.
    #[must_use]
    pub fn supports_tls(self) -> bool {
        self != Protocol::Client
    }
}

/// The kind of a failure; failures are counted by kind.
pub type Failure = &'static str;

/// The failure with which either system refuses a unary call when it is overloaded.
pub const BUSY: Failure = "resource exhausted";

/// A connection; clones share it.
#[derive(Clone, Debug)]
pub enum Link {
    /// See [`Protocol::Etcd`].
    Etcd(EtcdLink),
    /// See [`Protocol::Unary`].
    Unary(UnaryLink),
    /// See [`Protocol::Batch`].
    Batch(BatchLink),
    /// See [`Protocol::Client`].
    Client(ClientLink),
}

impl Link {
    /// Executes an operation.
    ///
    /// # Errors
    /// Returns the kind of the failure. A failed write may still have been executed.
    pub async fn call(&mut self, operation: Operation) -> Result<Answer, Failure> {
        match self {
            Link::Etcd(link) => link.call(operation).await,
            Link::Unary(link) => link.call(operation).await,
            Link::Batch(link) => link.call(operation).await,
            // The box keeps the futures of the other protocols small.
            Link::Client(link) => Box::pin(link.call(operation)).await,
        }
    }
}

/// The server that leads a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Route {
    /// The number of the range's first key.
    pub start: usize,
    /// The index of the server.
    pub server: usize,
}

/// The connections of a load.
#[derive(Debug)]
pub struct Links {
    /// The connections to each server, or a single group for all ranges.
    pub groups: Vec<Vec<Link>>,
    /// In the order of their keys. Empty if there is only one group.
    pub routes: Vec<Route>,
}

impl Links {
    /// Returns the connections for the key with this number.
    #[must_use]
    pub fn of(&self, key: usize) -> &[Link] {
        let below = &self.routes[..self.routes.partition_point(|route| route.start <= key)];
        &self.groups[below.last().map_or(0, |route| route.server)]
    }
}

impl From<Vec<Link>> for Links {
    fn from(links: Vec<Link>) -> Self {
        Links { groups: vec![links], routes: Vec::new() }
    }
}

/// Creates `count` connections, distributed round-robin over the `addresses` (host:port).
///
/// # Errors
/// Fails if an address is invalid. An unreachable address only shows at the first call.
pub fn connect(
    protocol: Protocol,
    addresses: &[String],
    tls: Option<&Arc<tls::Client>>,
    count: usize,
) -> Result<Vec<Link>, BenchError> {
    addresses
        .iter()
        .cycle()
        .take(count)
        .map(|address| {
            Ok(match protocol {
                Protocol::Etcd => Link::Etcd(EtcdLink::new([Wire::new(address, tls)?])),
                Protocol::Unary => Link::Unary(UnaryLink::new(Wire::new(address, tls)?)),
                Protocol::Batch => Link::Batch(BatchLink::new(channel(address, tls)?)),
                _ if tls.is_some() && !protocol.supports_tls() => {
                    return Err(BenchError::Unable("the client is only measured without TLS".to_owned()));
                }
                Protocol::Client => Link::Client(ClientLink::new(address)),
            })
        })
        .collect()
}

/// Returns a connection to `address` (host:port) that opens at the first call and reopens after it breaks.
///
/// # Errors
/// Fails if the address is invalid.
pub fn channel(address: &str, tls: Option<&Arc<tls::Client>>) -> Result<Channel, BenchError> {
    Ok(tls::channel(endpoint(address)?, tls))
}

/// Like [`channel`], but the server may send at most `window` bytes that have not been read.
///
/// # Errors
/// Fails if the address is invalid.
pub fn channel_with_window(
    address: &str,
    tls: Option<&Arc<tls::Client>>,
    window: u32,
) -> Result<Channel, BenchError> {
    let endpoint =
        endpoint(address)?.initial_stream_window_size(window).initial_connection_window_size(window);
    Ok(tls::channel(endpoint, tls))
}

fn endpoint(address: &str) -> Result<Endpoint, BenchError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|error| BenchError::Address { address: address.to_owned(), reason: error.to_string() })?;
    Ok(endpoint.connect_timeout(Duration::from_secs(1)))
}

/// Returns the kind of failure for a gRPC status code.
fn code(code: tonic::Code) -> Failure {
    match code {
        tonic::Code::Ok => "ok",
        tonic::Code::Cancelled => "cancelled",
        tonic::Code::InvalidArgument => "invalid argument",
        tonic::Code::DeadlineExceeded => "deadline exceeded",
        tonic::Code::NotFound => "not found",
        tonic::Code::AlreadyExists => "already exists",
        tonic::Code::PermissionDenied => "permission denied",
        tonic::Code::ResourceExhausted => BUSY,
        tonic::Code::FailedPrecondition => "failed precondition",
        tonic::Code::Aborted => "aborted",
        tonic::Code::OutOfRange => "out of range",
        tonic::Code::Unimplemented => "unimplemented",
        tonic::Code::Internal => "internal",
        tonic::Code::Unavailable => "unavailable",
        tonic::Code::DataLoss => "data loss",
        tonic::Code::Unauthenticated => "unauthenticated",
        tonic::Code::Unknown => "unknown",
    }
}
