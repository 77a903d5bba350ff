//! The side that opens connections.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::certificates::{Chain, Unreadable, Usage};
use rustls::client::Resumption;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::time_provider::{DefaultTimeProvider, TimeProvider};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncBufReadExt, AsyncReadExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::error::Error;
use crate::files::{authorities, identity, system_authorities};
use crate::pem::{self, PemIdentity, Unfit};
use crate::refusal::{cause, explained};
use crate::reloaded::Reloaded;
use crate::stream::Stream;
use crate::{HTTP_2, provider};

/// How much longer than the handshake a server may take for its verdict on the certificate of a client.
const VERDICT: Duration = Duration::from_millis(50);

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
    config: Reloaded<Config>,
}

#[derive(Debug)]
struct Config {
    rustls: Arc<ClientConfig>,
    identity: Option<Arc<CertifiedKey>>,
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
        let config = Reloaded::new(watched, || config(&settings, None))?;
        Ok(Self { settings, name, config })
    }

    /// Returns a client that trusts `authorities`, shows `identity`, and expects servers to have the name `server`.
    ///
    /// # Errors
    /// One of them is invalid.
    pub fn from_pem(authorities: &str, identity: PemIdentity<'_>, server: &str) -> Result<Self, Unfit> {
        let name = server_name(server).map_err(|_| Unfit::Name(server.to_owned()))?;
        let trusted = Arc::new(pem::roots(authorities.as_bytes()).map_err(Unfit::Authorities)?);
        Self::fixed(trusted, identity.load()?, Some(name), Arc::new(DefaultTimeProvider))
            .map_err(|_| Unfit::Authorities(Unreadable::Missing))
    }

    /// Returns why this client and the server on `socket` do not accept each other. `None` if they do, or if the
    /// connection fails for another reason. The caller has to limit the time.
    pub async fn refusal(&self, host: &str, socket: TcpStream) -> Option<String> {
        let error = match self.shake_hands(&self.config(), host, socket).await {
            // In TLS 1.3, the server's verdict comes after the client has completed the handshake.
            Ok(mut stream) => stream.read_u8().await.err()?,
            Err(error) => error,
        };
        cause(&error).is_some().then(|| explained(error).to_string())
    }

    /// Returns a client whose certificates never change.
    pub(crate) fn fixed(
        trusted: Arc<RootCertStore>,
        identity: Arc<CertifiedKey>,
        name: Option<ServerName<'static>>,
        clock: Arc<dyn TimeProvider>,
    ) -> Result<Self, Error> {
        let config = Reloaded::new(Vec::new(), || assemble(trusted, Some(identity), clock))?;
        Ok(Self { settings: ClientSettings::new(), name, config })
    }

    /// Makes a connection to `host` secure, with the current certificate.
    ///
    /// # Errors
    /// The server has no TLS, has no valid certificate for its name, or refuses that of this client.
    pub async fn connect(&self, host: &str, socket: TcpStream) -> io::Result<Stream> {
        let begun = Instant::now();
        let config = self.config();
        let mut stream = self.shake_hands(&config, host, socket).await.map_err(explained)?;
        if config.identity.is_some() {
            // In TLS 1.3, the verdict comes after the handshake, and HTTP/2 may report it only as a closed connection.
            // A node that accepts speaks at once, but a proxy may wait for the client.
            if let Ok(Err(error)) = timeout(begun.elapsed() + VERDICT, stream.fill_buf()).await {
                return Err(explained(error));
            }
        }
        Ok(Stream::Opened(Box::new(stream)))
    }

    fn config(&self) -> Arc<Config> {
        self.config.get(|before| config(&self.settings, Some(before)))
    }

    async fn shake_hands(
        &self,
        config: &Config,
        host: &str,
        socket: TcpStream,
    ) -> io::Result<TlsStream<TcpStream>> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None => server_name(host).map_err(io::Error::other)?,
        };
        TlsConnector::from(Arc::clone(&config.rustls)).connect(name, socket).await
    }
}

fn server_name(host: &str) -> Result<ServerName<'static>, Error> {
    // An IPv6 address has brackets in front of a port.
    let name = host.trim_matches(['[', ']']).to_owned();
    ServerName::try_from(name).map_err(|_| Error::Name { name: host.to_owned() })
}

fn config(settings: &ClientSettings, before: Option<&Config>) -> Result<Config, Error> {
    let trusted = match &settings.authorities {
        Some(path) => authorities(path)?,
        None => system_authorities()?,
    };
    let clock = Arc::new(DefaultTimeProvider);
    let Some((certificate, key)) = &settings.identity else { return assemble(trusted, None, clock) };
    let new = identity(certificate, key)?;
    let now = UnixTime::now().as_secs().try_into().unwrap_or(i64::MAX);
    let flaw = |identity: &CertifiedKey| Chain::of_der(&identity.cert)?.flaw(Usage::Client, now);
    // A renewal that cannot work must not replace a certificate that does.
    if before.and_then(|before| before.identity.as_deref()).is_some_and(|old| flaw(old).is_none())
        && let Some(flaw) = flaw(&new)
    {
        return Err(Error::Flawed { path: certificate.clone(), flaw });
    }
    assemble(trusted, Some(new), clock)
}

fn assemble(
    trusted: Arc<RootCertStore>,
    identity: Option<Arc<CertifiedKey>>,
    clock: Arc<dyn TimeProvider>,
) -> Result<Config, Error> {
    let versions =
        ClientConfig::builder_with_details(provider(), clock).with_safe_default_protocol_versions();
    let builder = versions.map_err(|_| Error::NoAuthorities)?.with_root_certificates(trusted);
    let mut config = match identity.clone() {
        None => builder.with_no_client_auth(),
        Some(identity) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
    };
    config.alpn_protocols = vec![HTTP_2.to_vec()];
    config.resumption = Resumption::disabled();
    Ok(Config { rustls: Arc::new(config), identity })
}
