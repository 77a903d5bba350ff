//! The side that opens connections.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::error::Error;
use crate::files::{authorities, identity, system_authorities};
use crate::pem::{self, PemIdentity, Unfit};
use crate::reloaded::Reloaded;
use crate::stream::Stream;
use crate::{HTTP_2, provider};

/// How a client uses TLS. By default, it trusts the authorities that the system trusts, and has no certificate of its
/// own. All files are in PEM format, and are read again when they change.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientSettings {
    authorities: Option<PathBuf>,
    identity: Option<(PathBuf, PathBuf)>,
    name: Option<String>,
}

impl ClientSettings {
    /// Returns the default settings.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Trusts only the authorities in this file.
    #[must_use]
    pub fn authorities(mut self, file: impl Into<PathBuf>) -> Self {
        self.authorities = Some(file.into());
        self
    }

    /// Shows this certificate to servers. The file may also have those of intermediate authorities after it.
    #[must_use]
    pub fn identity(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.identity = Some((certificate.into(), key.into()));
        self
    }

    /// Expects the certificates of all servers to have this name, instead of the host in their address. Tunnels need
    /// this.
    #[must_use]
    pub fn server_name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }
}

/// Opens connections with TLS.
#[derive(Debug)]
pub struct Client {
    settings: ClientSettings,
    name: Option<ServerName<'static>>,
    config: Reloaded<ClientConfig>,
}

impl Client {
    /// Reads the files.
    ///
    /// # Errors
    /// A file is missing or invalid, or they do not fit together.
    pub fn new(settings: ClientSettings) -> Result<Self, Error> {
        let name = settings.name.as_deref().map(server_name).transpose()?;
        let identity = settings.identity.iter().flat_map(|(certificate, key)| [certificate, key]);
        let watched = settings.authorities.iter().chain(identity).cloned().collect();
        let config = Reloaded::new(watched, || config(&settings))?;
        Ok(Self { settings, name, config })
    }

    /// Returns a client that trusts `authorities`, shows `identity`, and expects servers to have the name `server`.
    ///
    /// # Errors
    /// One of them is invalid.
    pub fn from_pem(authorities: &str, identity: PemIdentity<'_>, server: &str) -> Result<Self, Unfit> {
        let name = server_name(server).map_err(|_| Unfit::Name(server.to_owned()))?;
        let (trusted, identity) = (Arc::new(pem::roots(authorities)?), identity.load()?);
        Self::fixed(trusted, identity, Some(name)).map_err(|_| Unfit::Authorities)
    }

    /// Returns why this client and the server on `socket` do not accept each other. `None` if they do, or if the
    /// connection fails for another reason. The caller has to limit the time.
    pub async fn refusal(&self, host: &str, socket: TcpStream) -> Option<String> {
        let error = match self.shake_hands(host, socket).await {
            // In TLS 1.3, the server's verdict comes after the client has completed the handshake.
            Ok(mut stream) => stream.read_u8().await.err()?,
            Err(error) => error,
        };
        Some(match error.get_ref()?.downcast_ref::<rustls::Error>()? {
            // The original message has the current time, so it would differ with every attempt.
            rustls::Error::InvalidCertificate(why) if pem::is_about_dates(why) => Unfit::Dates.to_string(),
            rustls::Error::AlertReceived(alert) => format!("the server refuses this client ({alert:?})"),
            _ => explained(error).to_string(),
        })
    }

    /// Returns a client whose certificates never change.
    pub(crate) fn fixed(
        trusted: Arc<RootCertStore>,
        identity: Arc<CertifiedKey>,
        name: Option<ServerName<'static>>,
    ) -> Result<Self, Error> {
        let config = Reloaded::new(Vec::new(), || assemble(trusted, Some(identity)))?;
        Ok(Self { settings: ClientSettings::new(), name, config })
    }

    /// Makes a connection to `host` secure, with the current certificate.
    ///
    /// # Errors
    /// The server has no TLS, or no valid certificate for its name.
    pub async fn connect(&self, host: &str, socket: TcpStream) -> io::Result<Stream> {
        self.shake_hands(host, socket).await.map_err(explained)
    }

    async fn shake_hands(&self, host: &str, socket: TcpStream) -> io::Result<Stream> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None => server_name(host).map_err(io::Error::other)?,
        };
        let config = self.config.get(|| config(&self.settings));
        let secure = TlsConnector::from(config).connect(name, socket).await?;
        Ok(Stream::Opened(Box::new(secure)))
    }
}

/// Says what a common error means.
fn explained(error: io::Error) -> io::Error {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    match cause {
        Some(rustls::Error::InvalidMessage(_)) => io::Error::other("the server does not use TLS"),
        Some(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) => io::Error::other("the certificate of the server was not signed by a trusted authority"),
        _ => error,
    }
}

fn server_name(host: &str) -> Result<ServerName<'static>, Error> {
    // An IPv6 address has brackets in front of a port.
    let name = host.trim_matches(['[', ']']).to_owned();
    ServerName::try_from(name).map_err(|_| Error::Name { name: host.to_owned() })
}

fn config(settings: &ClientSettings) -> Result<ClientConfig, Error> {
    let trusted = match &settings.authorities {
        Some(path) => authorities(path)?,
        None => system_authorities()?,
    };
    let files = settings.identity.as_ref();
    assemble(trusted, files.map(|(certificate, key)| identity(certificate, key)).transpose()?)
}

fn assemble(trusted: Arc<RootCertStore>, identity: Option<Arc<CertifiedKey>>) -> Result<ClientConfig, Error> {
    let versions = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let builder = versions.map_err(|_| Error::NoAuthorities)?.with_root_certificates(trusted);
    let mut config = match identity {
        None => builder.with_no_client_auth(),
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
    };
    config.alpn_protocols = vec![HTTP_2.to_vec()];
    config.resumption = Resumption::disabled();
    Ok(config)
}
