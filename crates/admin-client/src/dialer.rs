//! Opens gRPC channels to nodes, with TLS and a token, or through a socket file.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{self, Endpoint};
use tonic::{Request, Status};

use crate::error::{Error, Kind};

/// The interval between pings during a long call, and the timeout of each ping.
const KEEP_ALIVE: Duration = Duration::from_secs(20);

/// A channel that adds the token of its dialer to each call.
pub type Channel = InterceptedService<transport::Channel, TokenFile>;

/// Adds the current token to each call, if there is a file with one.
#[derive(Clone, Debug)]
pub struct TokenFile(Option<PathBuf>);

impl Interceptor for TokenFile {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(file) = &self.0 {
            let token =
                kvcluster::authorization(file).map_err(|error| Status::unauthenticated(error.to_string()))?;
            request.metadata_mut().insert("authorization", token);
        }
        Ok(request)
    }
}

/// Opens channels.
#[derive(Clone, Debug)]
pub struct Dialer {
    /// The timeout of each call.
    pub timeout: Duration,
    /// The timeout of establishing a connection, if it is shorter than that of a call.
    pub connect_timeout: Option<Duration>,
    /// Present if connections use TLS.
    pub tls: Option<Arc<tls::Client>>,
    /// The file with the token to send. It is read for each call, so that the token can be renewed.
    pub token_file: Option<PathBuf>,
    /// If present, all channels lead to this socket file, whatever their address. It needs neither TLS nor a token.
    pub socket: Option<PathBuf>,
}

impl Dialer {
    /// Returns a dialer that uses TCP and sends no token.
    #[must_use]
    pub fn new(timeout: Duration, tls: Option<Arc<tls::Client>>) -> Self {
        Self { timeout, connect_timeout: None, tls, token_file: None, socket: None }
    }

    /// Returns the same dialer with another timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// Returns a channel to `address`. It connects on first use.
    ///
    /// # Errors
    /// The address is not host:port.
    pub fn channel(&self, address: &str) -> Result<Channel, Error> {
        self.open(address, |endpoint| endpoint.timeout(self.timeout))
    }

    /// Returns a channel whose calls may take any time, as long as the node responds to pings.
    ///
    /// # Errors
    /// The address is not host:port.
    pub fn channel_without_timeout(&self, address: &str) -> Result<Channel, Error> {
        self.open(address, |endpoint| {
            endpoint.http2_keep_alive_interval(KEEP_ALIVE).keep_alive_timeout(KEEP_ALIVE)
        })
    }

    fn open(&self, address: &str, limit: impl FnOnce(Endpoint) -> Endpoint) -> Result<Channel, Error> {
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(|error| {
            Error::new(Kind::BadAddress, format!("{address:?} is not an address: use host:port ({error})"))
        })?;
        let endpoint = limit(endpoint.connect_timeout(self.connect_timeout.unwrap_or(self.timeout)));
        let (channel, token_file) = match &self.socket {
            Some(socket) => (tls::local_channel(&endpoint, socket), None),
            None => (tls::channel(endpoint, self.tls.as_ref()), self.token_file.clone()),
        };
        Ok(InterceptedService::new(channel, TokenFile(token_file)))
    }
}
