//! TCP proxies that delay data, or hold them back.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

/// The most that is read at once.
const CHUNK: usize = 64 << 10;
/// The bytes that may be on their way in one direction. It is as large as the largest window of a node, so that a delay
/// does not limit the rate.
const IN_FLIGHT: usize = 64 << 20;

/// What happens to the data of one direction of a connection.
#[derive(Clone, Debug, Default)]
pub struct Direction {
    /// How long they travel.
    pub delay: Duration,
    /// They are held back while this is true. As with TCP, they arrive afterwards, unless the connection was closed.
    pub cut: Option<watch::Receiver<bool>>,
}

/// The direction to the server, and the one back.
pub type Way = [Direction; 2];

/// Runs proxies until it is dropped. They have a thread of their own, so that a busy test adds nothing to their delays.
#[derive(Debug)]
pub struct Relay {
    runtime: Handle,
    _stop: oneshot::Sender<()>,
}

impl Relay {
    /// Starts the thread.
    ///
    /// # Errors
    /// The system has no resources for it.
    pub fn start() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let (stop, stopped) = oneshot::channel();
        let relay = Self { runtime: runtime.handle().clone(), _stop: stop };
        std::thread::Builder::new().name("relay".to_owned()).spawn(move || runtime.block_on(stopped).ok())?;
        Ok(relay)
    }

    /// Opens a proxy for `server`, and returns its address. `choose` returns the way of a new connection. It is asked
    /// without data first, and then with whatever the client sends, which passes at once until there is a way.
    ///
    /// # Errors
    /// There is no free port.
    pub fn open(
        &self,
        server: SocketAddr,
        choose: impl Fn(&[u8]) -> Option<Way> + Send + Sync + 'static,
    ) -> io::Result<SocketAddr> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let _entered = self.runtime.enter();
        let listener = TcpListener::from_std(listener)?;
        let (address, choose) = (listener.local_addr()?, Arc::new(choose));
        self.runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let choose = Arc::clone(&choose);
                tokio::spawn(async move { connect(client, server, &*choose).await });
            }
        });
        Ok(address)
    }
}

/// Passes data on until either end closes.
async fn connect(
    client: TcpStream,
    server: SocketAddr,
    choose: &(dyn Fn(&[u8]) -> Option<Way> + Sync),
) -> Option<()> {
    let chosen = OnceLock::new();
    let way = |sent: &[u8]| {
        chosen.get().or_else(|| {
            let way = choose(sent)?;
            Some(chosen.get_or_init(|| way))
        })
    };
    // A TCP handshake needs both directions.
    for direction in way(&[]).into_iter().flatten() {
        arrive(direction.depart().await?).await;
    }
    let server = TcpStream::connect(server).await.ok()?;
    // Nodes set this option as well. If it fails, the connection still works.
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    tokio::select! {
        () = pass(from_client, to_server, |sent| way(sent).map(|[there, _]| there)) => {}
        () = pass(from_server, to_client, |_| chosen.get().map(|[_, back]| back)) => {}
    }
    Some(())
}

/// Forwards the data of one direction. It goes on reading while earlier data are on their way.
async fn pass<'a>(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    direction: impl Fn(&[u8]) -> Option<&'a Direction>,
) {
    let room = Semaphore::new(IN_FLIGHT);
    let (queue, mut queued) = mpsc::unbounded_channel();
    let read = async {
        let mut buffer = vec![0; CHUNK];
        loop {
            let count = from.read(&mut buffer).await.unwrap_or(0);
            let data = buffer[..count].to_vec();
            let due = match direction(&data) {
                // The end of a connection is not held back, so that a cut does not keep it open.
                Some(direction) if count == 0 => Instant::now() + direction.delay,
                Some(direction) => direction.depart().await?,
                None => Instant::now(),
            };
            room.acquire_many(count as u32).await.ok()?.forget();
            queue.send((due, data)).ok()?;
            if count == 0 {
                return std::future::pending::<Option<()>>().await;
            }
        }
    };
    let write = async {
        while let Some((due, data)) = queued.recv().await {
            arrive(due).await;
            if data.is_empty() || to.write_all(&data).await.is_err() {
                return;
            }
            room.add_permits(data.len());
        }
    };
    tokio::select! {
        _ = read => {}
        () = write => {}
    }
}

impl Direction {
    /// Waits until this is not cut, and returns when data that leave then arrive. `None` if the cut is gone for good.
    async fn depart(&self) -> Option<Instant> {
        if let Some(mut cut) = self.cut.clone() {
            cut.wait_for(|cut| !cut).await.ok()?;
        }
        Some(Instant::now() + self.delay)
    }
}

async fn arrive(due: Instant) {
    // A timer would round even a time in the past up to the next millisecond.
    if due > Instant::now() {
        sleep_until(due).await;
    }
}
