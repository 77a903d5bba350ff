//! The arguments that say how to reach a cluster, and the connections that they lead to.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use admin_client::Dialer;
use clap::{Args as ClapArgs, ValueHint};
use kvcluster::Client;
use tls::certificates::ANY_MEMBER;

use crate::failure::Failure;
use crate::values;

/// The default addresses.
pub const ENDPOINT: &str = "127.0.0.1:7400";
pub const ETCD_ENDPOINT: &str = "127.0.0.1:2379";
pub const ADMIN_ENDPOINT: &str = "127.0.0.1:7401";

/// The cluster to connect to, and the timeout.
#[derive(ClapArgs, Debug)]
pub struct Connection {
    /// Addresses of nodes as host:port (port 7400), separated by commas
    #[arg(short, long = "endpoints", global = true, env = "KVCTL_ENDPOINTS", default_value = ENDPOINT)]
    pub endpoints: Vec<String>,
    /// Give up after this time, such as 5s or 500ms
    #[arg(long, global = true, env = "KVCTL_TIMEOUT", value_parser = user_input::duration, default_value = "5s")]
    pub timeout: Duration,
    #[command(flatten)]
    pub tls: Tls,
    /// Connect through this socket file in the data folder of a node, which needs no credential. The default in the pod
    /// of a member
    #[arg(
        long,
        value_name = "FILE",
        global = true,
        env = "KVCTL_SOCKET",
        value_parser = values::path(),
        value_hint = ValueHint::FilePath
    )]
    pub socket: Option<PathBuf>,
}

#[derive(ClapArgs, Debug)]
pub struct Endpoints {
    /// Addresses of nodes as host:port (port 7401), separated by commas
    #[arg(
        // Must differ from the id of `--endpoints`, which could not be used here otherwise.
        id = "admin_endpoints",
        long = "admin-endpoint",
        global = true,
        env = "KVCTL_ADMIN_ENDPOINT",
        default_value = ADMIN_ENDPOINT
    )]
    pub list: Vec<String>,
}

/// How to encrypt the connection. Any of the files or the name turns TLS on.
#[derive(ClapArgs, Debug, Default)]
pub struct Tls {
    /// Connect with TLS. By default, the certificate of a node must be signed by an authority that this machine trusts
    #[arg(long = "tls", global = true, env = "KVCTL_TLS", value_parser = values::switch)]
    pub on: bool,
    /// Trust only the authorities in this PEM file
    #[arg(
        long = "tls-ca-file",
        value_name = "FILE",
        global = true,
        env = "KVCTL_TLS_CA_FILE",
        value_parser = values::path(),
        value_hint = ValueHint::FilePath
    )]
    pub ca_file: Option<PathBuf>,
    /// Show the certificate in this PEM file
    #[arg(
        long = "tls-cert-file",
        value_name = "FILE",
        global = true,
        env = "KVCTL_TLS_CERT_FILE",
        value_parser = values::path(),
        value_hint = ValueHint::FilePath
    )]
    pub cert_file: Option<PathBuf>,
    /// PEM file with the key of that certificate
    #[arg(
        long = "tls-key-file",
        value_name = "FILE",
        global = true,
        env = "KVCTL_TLS_KEY_FILE",
        value_parser = values::path(),
        value_hint = ValueHint::FilePath
    )]
    pub key_file: Option<PathBuf>,
    /// Expect this name in the certificates of all nodes, for connections through a tunnel
    #[arg(id = "tls_name", long = "tls-name", value_name = "NAME", global = true, env = "KVCTL_TLS_NAME", value_parser = values::name)]
    pub name: Option<String>,
    /// Show the token of a Kubernetes ServiceAccount in this file
    #[arg(
        long,
        value_name = "FILE",
        global = true,
        env = "KVCTL_TOKEN_FILE",
        value_parser = values::path(),
        value_hint = ValueHint::FilePath
    )]
    pub token_file: Option<PathBuf>,
}

impl Tls {
    /// Returns the settings for the client library, or `None` to connect without TLS.
    pub fn settings(&self) -> Result<Option<kvcluster::Tls>, Failure> {
        let Self { on, ca_file, cert_file, key_file, name, token_file } = self;
        if cert_file.is_some() != key_file.is_some() {
            return Err(Failure::Usage("--tls-cert-file and --tls-key-file need each other".to_owned()));
        }
        if !on && ca_file.is_none() && cert_file.is_none() && name.is_none() && token_file.is_none() {
            return Ok(None);
        }
        let mut settings = kvcluster::Tls::new();
        if let Some(file) = ca_file {
            settings = settings.authorities(file);
        }
        if let Some((certificate, key)) = cert_file.as_ref().zip(key_file.as_ref()) {
            settings = settings.identity(certificate, key);
        }
        if let Some(name) = name {
            settings = settings.server_name(name);
        }
        Ok(Some(settings))
    }
}

/// Connects the client library.
pub async fn connect(connection: &Connection) -> Result<Client, Failure> {
    let mut builder = Client::builder(connection.endpoints.clone()).deadline(connection.timeout);
    if let Some(tls) = connection.tls.settings()? {
        builder = builder.tls(tls);
    }
    if let Some(file) = &connection.tls.token_file {
        builder = builder.token_file(file);
    }
    if let Some(file) = &connection.socket {
        builder = builder.socket(file);
    }
    Ok(builder.connect().await?)
}

impl Connection {
    /// Returns a dialer for the calls on the client port that need no rights.
    pub fn anonymous_dialer(&self, timeout: Duration) -> Result<Dialer, Failure> {
        let tls = self.tls.settings()?.map(tls_client).transpose()?;
        Ok(Dialer { socket: self.socket.clone(), ..Dialer::new(timeout, tls) })
    }

    /// Returns a dialer for etcd's API.
    pub fn etcd_dialer(&self) -> Result<Dialer, Failure> {
        Ok(Dialer { token_file: self.tls.token_file.clone(), ..self.anonymous_dialer(self.timeout)? })
    }

    /// Returns a dialer for the administration port.
    pub fn admin_dialer(&self) -> Result<Dialer, Failure> {
        let tls = self.tls.settings()?.map(member_tls_client).transpose()?;
        let (token_file, socket) = (self.tls.token_file.clone(), self.socket.clone());
        Ok(Dialer { token_file, socket, ..Dialer::new(self.timeout, tls) })
    }
}

/// Returns a TLS client that verifies that it talks to a member, at whatever address.
pub fn member_tls_client(settings: kvcluster::Tls) -> Result<Arc<tls::Client>, Failure> {
    tls_client(settings.server_name(ANY_MEMBER))
}

fn tls_client(settings: kvcluster::Tls) -> Result<Arc<tls::Client>, Failure> {
    tls::Client::new(settings).map(Arc::new).map_err(|error| Failure::Usage(error.to_string()))
}
