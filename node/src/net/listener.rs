//! The only place where ports are opened, and where accepted connections become secure.

use std::io;
use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::time::Duration;

use access::Port;
use futures_util::future::ready;
use futures_util::{Stream, StreamExt, stream};
use socket2::{SockRef, TcpKeepalive};
use store::replica::ExitCode;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use super::{Connection, LogThrottle, ResponseMemory, Responses};
use crate::guard::{Guard, Pass};
use crate::process::Termination;

/// How long to wait after a failed accept.
const PAUSE: Duration = Duration::from_millis(100);
/// The interval between TCP keep-alives.
const PROBE: Duration = Duration::from_secs(15);
/// The kernel takes no more responses for a client once this much is unsent. It would otherwise hold several MiB for each
/// client that does not read, and that counts towards the memory of a container.
const UNSENT_BYTES: u32 = 64 << 10;
/// The maximum number of accepted connections that wait for a server.
const WAITING: usize = 16;

/// A listening socket. Connections wait in its backlog until it is served.
#[derive(Debug)]
pub struct Listener {
    socket: StdListener,
    name: &'static str,
    address: SocketAddr,
    most: usize,
    slots: Arc<Semaphore>,
    response_memory: Arc<ResponseMemory>,
    guard: Guard,
    port: Port,
    with_http1: bool,
}

impl Listener {
    /// Opens a socket for at most `most` connections at a time. `name` is the setting that `address` comes from.
    ///
    /// # Errors
    /// The address does not belong to this machine, or is in use.
    pub fn open(name: &'static str, address: SocketAddr, most: usize) -> Result<Self, Termination> {
        let opened = StdListener::bind(address).and_then(|socket| {
            socket.set_nonblocking(true)?;
            let (address, response_memory) =
                (socket.local_addr()?, Arc::new(ResponseMemory::new(usize::MAX)));
            Ok(Self {
                socket,
                name,
                address,
                most,
                slots: Arc::new(Semaphore::new(most.min(Semaphore::MAX_PERMITS))),
                response_memory,
                guard: Guard::default(),
                port: Port::Client,
                with_http1: false,
            })
        });
        opened.map_err(|error| {
            let what =
                format!("{name} is {address}: {error}; choose a free port and an address of this machine");
            Termination::new(ExitCode::Configuration, what, None)
        })
    }

    /// Counts the unread responses of all connections in `response_memory`.
    #[must_use]
    pub fn with_response_memory(self, response_memory: &Arc<ResponseMemory>) -> Self {
        Self { response_memory: Arc::clone(response_memory), ..self }
    }

    /// Lets `guard` decide about the connections.
    #[must_use]
    pub fn guarded(self, guard: &Guard, port: Port) -> Self {
        Self { guard: guard.clone(), port, ..self }
    }

    /// Opens the port for etcd's clients, which also takes HTTP/1.1. It shares the guard of this one, and its limit on
    /// connections.
    ///
    /// # Errors
    /// The same as for [`Listener::open`].
    pub fn open_for_etcd(&self, address: SocketAddr) -> Result<Self, Termination> {
        let opened = Self::open("etcd_listen", address, self.most)?.guarded(&self.guard, self.port);
        Ok(Self { slots: Arc::clone(&self.slots), with_http1: true, ..opened })
    }

    /// Returns the address, with the port that the system chose if none was specified.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a view of how many connections are open.
    #[must_use]
    pub fn occupancy(&self) -> Occupancy {
        Occupancy { slots: Arc::clone(&self.slots), limit: self.most.min(Semaphore::MAX_PERMITS) }
    }

    /// Registers the socket with the current runtime.
    ///
    /// # Errors
    /// There is no current runtime.
    pub fn accept(self) -> io::Result<Accepting> {
        let Self { socket, name, address, most, slots, response_memory, .. } = self;
        let refused = LogThrottle::default();
        let socket = TcpListener::from_std(socket)?;
        Ok(Accepting { socket, name, address, most, slots, refused, response_memory })
    }

    /// Returns the connections as a stream for gRPC, on the current runtime.
    ///
    /// # Errors
    /// There is no current runtime.
    pub fn incoming(self) -> io::Result<impl Stream<Item = Accepted>> {
        let door = self.door();
        let accepted =
            stream::unfold(self.accept()?, async |accepting| Some((accepting.next().await, accepting)));
        Ok(door.secured(accepted.map(Ok)))
    }

    fn door(&self) -> Door {
        let Self { name, most, response_memory, guard, port, .. } = self;
        let (response_memory, guard) = (Arc::clone(response_memory), guard.clone());
        Door {
            name,
            most: *most,
            response_memory,
            guard,
            port: *port,
            with_http1: self.with_http1,
            refused: Arc::default(),
        }
    }

    /// Distributes the connections evenly among `servers` servers, each on its own runtime. Returns a future that
    /// accepts them until the servers stop, and a stream for each server.
    pub fn by_turns(
        self,
        servers: usize,
    ) -> (impl Future<Output = io::Result<()>>, Vec<impl Stream<Item = Accepted>>) {
        let door = self.door();
        let (senders, receivers): (Vec<_>, Vec<_>) = (0..servers).map(|_| mpsc::channel(WAITING)).unzip();
        let accepting = async move {
            let accepting = self.accept()?;
            for server in senders.iter().cycle() {
                let (socket, slot) = tokio::select! {
                    accepted = accepting.next() => accepted,
                    () = server.closed() => break,
                };
                if server.send((socket.into_std()?, slot)).await.is_err() {
                    break;
                }
            }
            Ok(())
        };
        let servers = receivers.into_iter().map(|receiver| {
            let accepted =
                ReceiverStream::new(receiver).map(|(socket, slot)| Ok((TcpStream::from_std(socket)?, slot)));
            door.clone().secured(accepted)
        });
        (accepting, servers.collect())
    }
}

/// How many connections a listener has, and may have.
#[derive(Clone, Debug)]
pub struct Occupancy {
    slots: Arc<Semaphore>,
    pub(crate) limit: usize,
}

impl Occupancy {
    pub(crate) fn open(&self) -> usize {
        self.limit - self.slots.available_permits()
    }
}

/// A connection that may be served.
pub struct Accepted {
    /// The connection.
    pub connection: Connection<tls::Stream>,
    /// What it has proved.
    pub pass: Pass,
}

/// Makes accepted connections secure.
#[derive(Clone, Debug)]
struct Door {
    name: &'static str,
    most: usize,
    response_memory: Arc<ResponseMemory>,
    guard: Guard,
    port: Port,
    with_http1: bool,
    refused: Arc<LogThrottle>,
}

impl Door {
    /// Does the handshakes of all connections at the same time, so that none waits for a slow caller.
    fn secured(
        self,
        accepted: impl Stream<Item = io::Result<(TcpStream, OwnedSemaphorePermit)>>,
    ) -> impl Stream<Item = Accepted> {
        let most = self.most;
        let secured = accepted.map(move |accepted| {
            let door = self.clone();
            async move {
                let (socket, slot) = accepted?;
                if door.port == Port::Client {
                    SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT_BYTES)?;
                }
                let responses = Responses::on_port(&door.response_memory, door.port);
                let accepted = door.guard.accept(door.port, door.with_http1, socket).await;
                let (stream, pass) = accepted.inspect_err(|error| door.tell(error))?;
                let connection = Connection::new(stream, slot, responses).with_http1(door.with_http1);
                io::Result::Ok(Accepted { connection, pass })
            }
        });
        // An error concerns a single connection.
        secured.buffer_unordered(most.max(1)).filter_map(|secured| ready(secured.ok()))
    }

    fn tell(&self, error: &io::Error) {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            // Health checks often just connect and close.
            return;
        }
        self.guard.tally().handshake_failed(self.port);
        if let Some(times) = self.refused.count() {
            tracing::warn!(listener = self.name, %error, times, "a connection was not made secure");
        }
    }
}

/// Accepts connections while there are places for them.
#[derive(Debug)]
pub struct Accepting {
    socket: TcpListener,
    name: &'static str,
    address: SocketAddr,
    most: usize,
    slots: Arc<Semaphore>,
    refused: LogThrottle,
    response_memory: Arc<ResponseMemory>,
}

impl Accepting {
    /// Returns the next connection and its place. Errors are ignored: they concern a single connection, or go away
    /// when others are closed.
    async fn next(&self) -> (TcpStream, OwnedSemaphorePermit) {
        loop {
            let Ok((socket, _)) = self.socket.accept().await else {
                // The process may be out of file descriptors, and would get the same error again at once.
                tokio::time::sleep(PAUSE).await;
                continue;
            };
            match Arc::clone(&self.slots).try_acquire_owned() {
                Ok(slot) if set_options(&socket).is_ok() => return (socket, slot),
                Ok(_) => {}
                Err(_) => self.refuse(socket),
            }
        }
    }

    /// Closes the connection at once. If it waited for a place, this node would seem to hang.
    fn refuse(&self, socket: TcpStream) {
        drop(socket);
        if let Some(times) = self.refused.count() {
            tracing::warn!(
                listener = self.name,
                most = self.most,
                times,
                "too many connections, refusing new ones: close some, or allow more memory or open files"
            );
        }
    }
}

fn set_options(socket: &TcpStream) -> io::Result<()> {
    // Responses are small and must not wait for more to come.
    socket.set_nodelay(true)?;
    // HTTP/1.1 has no pings that would find a client that has vanished.
    SockRef::from(socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBE).with_interval(PROBE))
}

/// For the HTTP server, which has no TLS.
impl axum::serve::Listener for Accepting {
    type Io = Connection<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        let (socket, slot) = self.next().await;
        (Connection::new(socket, slot, Responses::new(&self.response_memory)), self.address)
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Ok(self.address)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
    use std::pin::pin;

    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn servers_take_turns_and_the_port_is_closed_after_them() {
        let listener = Listener::open("test", (Ipv4Addr::LOCALHOST, 0).into(), 6).unwrap();
        let address = listener.address();
        let (accepting, mut servers) = listener.by_turns(2);
        let accepting = tokio::spawn(accepting);
        for turn in 0..6 {
            let client = TcpStream::connect(address).await.unwrap();
            let served = servers[turn % 2].next().await.unwrap().connection;
            assert_eq!(served.remote().address.remote_addr(), client.local_addr().ok());
        }
        drop(servers);
        accepting.await.unwrap().unwrap();
        assert!(TcpStream::connect(address).await.is_err());
    }

    /// Pods with IPv6 addresses listen on all of them, and kvctl in the pod connects to 127.0.0.1.
    #[tokio::test]
    async fn the_unspecified_ipv6_address_includes_ipv4() {
        let loopbacks: [IpAddr; 2] = [Ipv6Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into()];
        if let Err(error) = StdListener::bind((loopbacks[0], 0)) {
            eprintln!("SKIPPED, this machine has no IPv6: {error}");
            return;
        }
        let listener = Listener::open("test", (Ipv6Addr::UNSPECIFIED, 0).into(), 2).unwrap();
        let port = listener.address().port();
        for ip in loopbacks {
            TcpStream::connect((ip, port)).await.unwrap();
        }
    }

    #[tokio::test]
    async fn connections_of_any_port_are_probed() {
        let listener = Listener::open("test", (Ipv4Addr::LOCALHOST, 0).into(), 1).unwrap();
        let _client = TcpStream::connect(listener.address()).await.unwrap();
        let (socket, _) = listener.accept().unwrap().next().await;
        assert!(SockRef::from(&socket).keepalive().unwrap());
    }

    #[tokio::test]
    async fn excess_connections_are_refused_until_another_closes() {
        let listener = Listener::open("test", (Ipv4Addr::LOCALHOST, 0).into(), 1).unwrap();
        let address = listener.address();
        let mut incoming = pin!(listener.incoming().unwrap());
        let _first = TcpStream::connect(address).await.unwrap();
        let served = incoming.next().await;
        let mut second = TcpStream::connect(address).await.unwrap();
        let mut response = [0];
        let refused = tokio::select! {
            _ = incoming.next() => panic!("it should have been refused"),
            refused = second.read(&mut response) => refused,
        };
        assert_eq!(refused.unwrap_or_default(), 0);
        drop(served);
        let _third = TcpStream::connect(address).await.unwrap();
        incoming.next().await.unwrap();
    }
}
