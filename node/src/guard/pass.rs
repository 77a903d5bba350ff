//! Who has opened a connection, and for how long that holds.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use access::{Caller, LastToken, Origin, Port, Refusal};
use tls::certificates::{About, Role};
use tls::{Acceptor, CertificateDer, Loaded};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::Guard;
use crate::store_loop::uptime;

/// How long a connection that has to close may finish its calls.
pub(crate) const GRACE: Duration = Duration::from_secs(5);
/// The longest time between two checks of a connection, because the wall clock may be set.
const LOOK: Duration = Duration::from_secs(60);

/// What a connection has proved.
pub struct Pass {
    pub(super) guard: Guard,
    pub(super) origin: Origin,
    /// Only for reports and the audit log. No decision depends on it.
    pub(super) address: Option<IpAddr>,
    port: Port,
    /// The certificates that the caller has shown.
    chain: Vec<CertificateDer<'static>>,
    pub(super) last_token: Mutex<LastToken>,
    /// Becomes true when the streams on the connection should end.
    pub(super) closing: watch::Sender<bool>,
    /// Shared with each watch on the connection.
    pub(super) watches: Arc<()>,
}

pub(super) fn acceptor(loaded: &Loaded, port: Port) -> Option<&Acceptor> {
    match port {
        Port::Client => Some(&loaded.clients),
        Port::Peer => loaded.member.as_ref().map(|member| &member.acceptor),
    }
}

/// Returns the holder of a certificate, or `None` if this port does not trust it.
fn holder(loaded: &Loaded, port: Port, chain: &[CertificateDer<'_>]) -> Option<Caller> {
    let About { name, role, .. } = About::of_der(chain.first()?)?;
    let trusts = |port| acceptor(loaded, port).is_some_and(|acceptor| acceptor.trusts(chain));
    // Any other authority might give anybody a certificate with a role, or with the name that may write all tables.
    let is_client = || trusts(port) && name.strip_prefix("CN=") != Some(tls::certificates::GATEWAY);
    let role = if trusts(Port::Peer) { role } else { is_client().then_some(Role::Client)? };
    Some(match role {
        Role::Member(node) => Caller::Member(node),
        Role::Operator => Caller::Operator,
        Role::Administrator => Caller::Administrator(name.into()),
        Role::Client => Caller::certified(&name),
    })
}

impl Guard {
    /// Makes an accepted connection secure if the caller asks for that, and finds out who it is.
    pub(crate) async fn accept(
        &self,
        port: Port,
        with_http1: bool,
        socket: TcpStream,
    ) -> io::Result<(tls::Stream, Pass)> {
        let address = socket.peer_addr().ok().map(|address| address.ip().to_canonical());
        let loaded = self.loaded();
        let stream = match loaded.as_ref().and_then(|loaded| acceptor(loaded, port)) {
            Some(acceptor) if with_http1 => acceptor.accept_with_http1(socket).await?,
            Some(acceptor) => acceptor.accept(socket).await?,
            None => tls::Stream::Plain(socket),
        };
        let chain = stream.certificates().to_vec();
        let origin = if let tls::Stream::Plain(_) = stream {
            self.tally().connected_plain(port, address.filter(|_| self.has_tls()));
            if !self.gate().accepts_plain(port) {
                self.tally().refused(&Refusal::Plain);
                return Err(io::Error::other("the caller does not use TLS, which is required here"));
            }
            Origin::Plain(port)
        } else if chain.is_empty() {
            Origin::Secure(Caller::Anonymous)
        } else {
            let found = loaded.and_then(|loaded| holder(&loaded, port, &chain));
            Origin::Secure(found.ok_or_else(|| {
                io::Error::other(
                    "the certificate of the caller cannot be read, or its authority may not issue it",
                )
            })?)
        };
        Ok((stream, Pass { address, chain, ..Pass::new(self, origin, port) }))
    }
}

impl Pass {
    pub(super) fn new(guard: &Guard, origin: Origin, port: Port) -> Self {
        let (last_token, closing, watches) = Default::default();
        Self {
            guard: guard.clone(),
            origin,
            address: None,
            port,
            chain: Vec::new(),
            last_token,
            closing,
            watches,
        }
    }

    /// Returns the pass of whoever can open the socket in the data folder.
    pub(crate) fn local(guard: &Guard) -> Self {
        Self::new(guard, Origin::Secure(Caller::Local), Port::Client)
    }

    /// Returns whether the node can tell what clients may do.
    pub(crate) fn knows_rules(&self) -> bool {
        self.guard.gate().knows_rules(uptime())
    }

    /// Ends the streams on the connection, once their requests in progress are answered.
    pub(crate) fn close(&self) {
        self.closing.send_replace(true);
    }

    /// Returns when the connection has to close: it would not be accepted again, or its certificate expires within
    /// [`GRACE`]. The caller then reconnects with its current certificate.
    pub(crate) async fn lapses(&self) {
        let mut changes = self.guard.reconnects();
        while let Some(left) = self.time_left() {
            let _ = timeout(left.min(LOOK), changes.changed()).await;
        }
    }

    fn time_left(&self) -> Option<Duration> {
        match &self.origin {
            Origin::Plain(port) => {
                self.guard.tally().still_plain(self.address.filter(|_| self.guard.has_tls()));
                self.guard.gate().accepts_plain(*port).then_some(LOOK)
            }
            Origin::Secure(_) if self.chain.is_empty() => Some(LOOK),
            Origin::Secure(caller) => {
                let holder = holder(&*self.guard.loaded()?, self.port, &self.chain)?;
                // The chain is trusted, so it does not need those of its certificates that have expired.
                let now = self.guard.now();
                let left = |der: &CertificateDer<'_>| u64::try_from(About::of_der(der)?.expires - now).ok();
                let left = Duration::from_secs(self.chain.iter().filter_map(left).min()?);
                (holder == *caller && left > GRACE).then(|| left - GRACE)
            }
        }
    }
}
