//! The certificates of a node, and the side that accepts connections.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::certificates::Chain;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::time_provider::TimeProvider;
use rustls::{CertificateError, RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::client::Client;
use crate::error::Error;
use crate::files::{authorities, certificates, content, identity};
use crate::refusal::{cause, explained_to_server, fault};
use crate::reloaded::Reloaded;
use crate::stream::Stream;
use crate::{HTTP_2, provider};

/// How long a caller may take until its connection is secure.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a refused caller may go on sending, and how many bytes.
const LINGER: (Duration, u64) = (Duration::from_secs(1), 64 << 10);
/// The first byte of a TLS connection: a record of the handshake (RFC 8446, section 5.1). HTTP/2 begins with `P`.
const HANDSHAKE: u8 = 22;

/// The files of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServerFiles {
    /// The certificate that clients see, with those of intermediate authorities after it.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The authorities that sign certificates of clients, besides those of the cluster. If there are none at all, no
    /// client is asked for a certificate.
    pub client_authorities: Option<PathBuf>,
    /// The files for connections between members.
    pub member: Option<MemberFiles>,
}

/// The files with which a node proves that it is a member, and recognises others.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MemberFiles {
    /// The certificate of the member.
    pub certificate: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The authorities of the cluster.
    pub authorities: PathBuf,
}

/// The files of a node, which are read again together.
#[derive(Debug)]
pub struct Server {
    files: ServerFiles,
    clock: Arc<dyn TimeProvider>,
    /// The name of what clients speak, for ALPN.
    protocol: &'static [u8],
    loaded: Reloaded<Loaded>,
}

/// One valid set of files.
#[derive(Debug)]
pub struct Loaded {
    /// Accepts clients.
    pub clients: Acceptor,
    /// Present if the node has the files of a member.
    pub member: Option<Member>,
}

/// Both sides of the connections between members.
#[derive(Debug)]
pub struct Member {
    /// Accepts members and administrators. It trusts only the authorities of the cluster.
    pub acceptor: Acceptor,
    /// Connects to members.
    pub client: Client,
    /// The certificates of these authorities.
    pub authorities: Vec<CertificateDer<'static>>,
}

/// Accepts connections on one port.
#[derive(Debug)]
pub struct Acceptor {
    config: Arc<ServerConfig>,
    /// The same, but it also agrees to HTTP/1.1.
    with_http1: Arc<ServerConfig>,
    identity: Arc<CertifiedKey>,
    verifier: Option<Arc<dyn ClientCertVerifier>>,
}

impl Server {
    /// Reads the files. The dates of all certificates are compared with `clock`.
    ///
    /// # Errors
    /// A file is missing or invalid, or they do not fit together.
    pub fn new(files: ServerFiles, clock: Arc<dyn TimeProvider>) -> Result<Self, Error> {
        Self::with_protocol(files, clock, HTTP_2)
    }

    /// Like [`Server::new`], for clients that speak another protocol than HTTP/2.
    ///
    /// # Errors
    /// A file is missing or invalid, or they do not fit together.
    pub fn with_protocol(
        files: ServerFiles,
        clock: Arc<dyn TimeProvider>,
        protocol: &'static [u8],
    ) -> Result<Self, Error> {
        let ServerFiles { certificate, key, client_authorities, member } = &files;
        let member = member.iter().flat_map(|member| [&member.certificate, &member.key, &member.authorities]);
        let watched =
            [certificate, key].into_iter().chain(client_authorities).chain(member).cloned().collect();
        // A node whose certificate has expired still starts, so that it can say so and pick up a new one.
        let loaded = Reloaded::new(watched, || load(&files, &clock, protocol, true))?;
        Ok(Self { files, clock, protocol, loaded })
    }

    /// Returns the last valid set of files. Looks for changes at most once per second.
    #[must_use]
    pub fn current(&self) -> Arc<Loaded> {
        self.loaded.get(|_| load(&self.files, &self.clock, self.protocol, false))
    }

    /// Returns why changed files are not used.
    #[must_use]
    pub fn problem(&self) -> Option<Error> {
        self.loaded.problem()
    }
}

fn load(
    files: &ServerFiles,
    clock: &Arc<dyn TimeProvider>,
    protocol: &[u8],
    at_any_date: bool,
) -> Result<Loaded, Error> {
    let member = files.member.as_ref().map(|files| Member::load(files, clock, at_any_date)).transpose()?;
    let mut trusted = RootCertStore::empty();
    trusted.add_parsable_certificates(member.iter().flat_map(|member| member.authorities.clone()));
    if let Some(path) = &files.client_authorities {
        trusted.extend(authorities(path)?.roots.clone());
    }
    let clients =
        Acceptor::new(identity(&files.certificate, &files.key)?, Arc::new(trusted), clock, protocol);
    Ok(Loaded { clients: clients.map_err(content(&files.certificate, "certificate"))?, member })
}

impl Member {
    fn load(files: &MemberFiles, clock: &Arc<dyn TimeProvider>, at_any_date: bool) -> Result<Self, Error> {
        let (identity, authorities) =
            (identity(&files.certificate, &files.key)?, certificates(&files.authorities)?);
        let mut trusted = RootCertStore::empty();
        trusted.add_parsable_certificates(authorities.clone());
        let trusted = Arc::new(trusted);
        let acceptor = Acceptor::new(Arc::clone(&identity), Arc::clone(&trusted), clock, HTTP_2)
            .map_err(content(&files.certificate, "certificate"))?;
        match acceptor.verify(&identity.cert) {
            Ok(()) => {}
            Err(problem) if at_any_date && is_about_dates(&problem) => {}
            Err(problem) => {
                let MemberFiles { certificate, authorities, .. } = files.clone();
                let problem = match problem {
                    rustls::Error::InvalidCertificate(why) => format!("it {}", fault(&why)),
                    other => other.to_string(),
                };
                return Err(Error::Member { certificate, authorities, problem });
            }
        }
        Ok(Self { acceptor, client: Client::fixed(trusted, identity, None, Arc::clone(clock))?, authorities })
    }
}

fn is_about_dates(error: &rustls::Error) -> bool {
    matches!(error, rustls::Error::InvalidCertificate(why) if crate::pem::is_about_dates(why))
}

impl Acceptor {
    fn new(
        identity: Arc<CertifiedKey>,
        trusted: Arc<RootCertStore>,
        clock: &Arc<dyn TimeProvider>,
        protocol: &[u8],
    ) -> Result<Self, rustls::Error> {
        let builder = ServerConfig::builder_with_details(provider(), Arc::clone(clock))
            .with_safe_default_protocol_versions()?;
        // This only fails if there are no authorities. A caller without a certificate may still have a token.
        let verifier = WebPkiClientVerifier::builder_with_provider(trusted, provider())
            .allow_unauthenticated()
            .build()
            .ok();
        let builder = match &verifier {
            None => builder.with_no_client_auth(),
            Some(verifier) => builder.with_client_cert_verifier(Arc::clone(verifier)),
        };
        let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&identity))));
        config.alpn_protocols = vec![protocol.to_vec()];
        // Connections last long, and a resumed one would skip the check of a certificate that has expired since.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let mut with_http1 = config.clone();
        with_http1.alpn_protocols.push(b"http/1.1".to_vec());
        Ok(Self { config: Arc::new(config), with_http1: Arc::new(with_http1), identity, verifier })
    }

    /// Returns the certificates that callers see.
    #[must_use]
    pub fn chain(&self) -> Option<Chain> {
        Chain::of_der(&self.identity.cert)
    }

    /// Returns the [hash](crate::certificates::end_point_hash) by which callers bind a login to the certificate that
    /// they see.
    #[must_use]
    pub fn end_point_hash(&self) -> Option<Vec<u8>> {
        crate::certificates::end_point_hash(self.identity.cert.first()?)
    }

    /// Returns whether the certificate that callers see has this name.
    #[must_use]
    pub fn has_name(&self, name: &str) -> bool {
        let own = self.identity.cert.first().and_then(|own| ParsedCertificate::try_from(own).ok());
        own.zip(ServerName::try_from(name).ok())
            .is_some_and(|(own, name)| verify_server_name(&own, &name).is_ok())
    }

    /// Returns whether a caller with these certificates would be accepted now.
    #[must_use]
    pub fn trusts(&self, chain: &[CertificateDer<'_>]) -> bool {
        self.verify(chain).is_ok()
    }

    fn verify(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        let (verifier, (own, intermediates)) =
            self.verifier.as_ref().zip(chain.split_first()).ok_or(CertificateError::UnknownIssuer)?;
        let now = self.config.time_provider.current_time().ok_or(rustls::Error::FailedToGetCurrentTime)?;
        verifier.verify_client_cert(own, intermediates, now).map(drop)
    }

    /// Makes a connection secure if its first byte asks for that, and returns it as it is otherwise. Takes at most ten
    /// seconds.
    ///
    /// # Errors
    /// The certificate of the caller is not trusted, or the caller was too slow.
    pub async fn accept(&self, socket: TcpStream) -> io::Result<Stream> {
        timeout(HANDSHAKE_TIMEOUT, Self::shake_hands(&self.config, socket)).await?
    }

    /// Like [`Acceptor::accept`], on a port that also serves HTTP/1.1.
    ///
    /// # Errors
    /// The same as there.
    pub async fn accept_with_http1(&self, socket: TcpStream) -> io::Result<Stream> {
        timeout(HANDSHAKE_TIMEOUT, Self::shake_hands(&self.with_http1, socket)).await?
    }

    async fn shake_hands(config: &Arc<ServerConfig>, socket: TcpStream) -> io::Result<Stream> {
        let mut first = [0];
        if socket.peek(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if first != [HANDSHAKE] {
            return Ok(Stream::Plain(socket));
        }
        match TlsAcceptor::from(Arc::clone(config)).accept(socket).into_fallible().await {
            Ok(secure) => Ok(Stream::Accepted(Box::new(secure))),
            Err((error, socket)) => {
                if matches!(cause(&error), Some(rustls::Error::InvalidCertificate(_))) {
                    let _ = timeout(LINGER.0, linger(socket)).await;
                }
                Err(explained_to_server(error))
            }
        }
    }
}

/// Waits until a refused caller has closed its side. Otherwise, its first request would reset the connection before it
/// has read the reason.
async fn linger(mut socket: TcpStream) -> io::Result<u64> {
    socket.shutdown().await?;
    tokio::io::copy(&mut socket.take(LINGER.1), &mut tokio::io::sink()).await
}
