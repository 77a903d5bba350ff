//! Connections to the services that the client library does not cover.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{self, Endpoint};
use tonic::{Request, Status};

use crate::args::Connection;
use crate::failure::Failure;

/// A node that says nothing for this long is taken to be gone.
const SILENCE: Duration = Duration::from_secs(20);

pub type Channel = InterceptedService<transport::Channel, TokenFile>;

/// Adds the current token to each call, if there is a file with one.
#[derive(Clone)]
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
#[derive(Clone)]
pub struct Dialer {
    pub timeout: Duration,
    tls: Option<Arc<tls::Client>>,
    token: TokenFile,
    socket: Option<PathBuf>,
}

impl Dialer {
    /// Returns a dialer for the calls on the client port that need no rights.
    pub fn for_clients(connection: &Connection, timeout: Duration) -> Result<Self, Failure> {
        let tls = load(connection.tls.settings()?)?;
        Ok(Self { timeout, tls, token: TokenFile(None), socket: connection.socket.clone() })
    }

    /// Returns a dialer for etcd's API.
    pub fn for_etcd(connection: &Connection) -> Result<Self, Failure> {
        let token = TokenFile(connection.tls.token_file.clone());
        Ok(Self { token, ..Self::for_clients(connection, connection.timeout)? })
    }

    /// Returns a dialer for the administration port. It verifies that it talks to a member, at whatever address.
    pub fn for_administration(connection: &Connection) -> Result<Self, Failure> {
        let tls = load(connection.tls.settings()?.map(|tls| tls.server_name(tls::certificates::ANY_MEMBER)))?;
        let token = TokenFile(connection.tls.token_file.clone());
        Ok(Self { timeout: connection.timeout, tls, token, socket: connection.socket.clone() })
    }

    /// Returns a dialer for the administration port of a node that this program has started.
    pub fn for_scratch(tls: kvcluster::Tls) -> Result<Self, Failure> {
        let tls = load(Some(tls.server_name(tls::certificates::ANY_MEMBER)))?;
        Ok(Self { timeout: SILENCE, tls, token: TokenFile(None), socket: None })
    }

    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// Returns a channel to `address`, a host:port. It connects on first use.
    pub fn channel(&self, address: &str) -> Result<Channel, Failure> {
        self.open(address, |endpoint| endpoint.timeout(self.timeout))
    }

    /// Returns a channel whose calls may take any time, as long as the node is alive.
    pub fn unhurried(&self, address: &str) -> Result<Channel, Failure> {
        self.open(address, |endpoint| endpoint.http2_keep_alive_interval(SILENCE).keep_alive_timeout(SILENCE))
    }

    fn open(&self, address: &str, limit: impl FnOnce(Endpoint) -> Endpoint) -> Result<Channel, Failure> {
        let wrong = |error| Failure::Usage(format!("{address:?} is not an address: use host:port ({error})"));
        let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(wrong)?;
        let endpoint = limit(endpoint.connect_timeout(self.timeout));
        let (channel, token) = match &self.socket {
            Some(socket) => (tls::local_channel(&endpoint, socket), TokenFile(None)),
            None => (tls::channel(endpoint, self.tls.as_ref()), self.token.clone()),
        };
        Ok(InterceptedService::new(channel, token))
    }
}

fn load(settings: Option<kvcluster::Tls>) -> Result<Option<Arc<tls::Client>>, Failure> {
    let client = settings.map(tls::Client::new).transpose();
    Ok(client.map_err(|error| Failure::Usage(error.to_string()))?.map(Arc::new))
}
