//! A load of several concurrent clients.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rand::RngExt;
use sim::nodes::history::Done;
use storage::Ttl;
use store::command::request::{Operation, Request, Write};
use testing::{Cluster, wait_until};
use tokio::task::JoinSet;

use crate::client::{Client, State};

/// Number of clients, including the [`PATIENT`] ones.
const CLIENTS: usize = 8;
/// Number of clients that only read, and that wait long enough to get the answer of a node that was suspended.
const PATIENT: usize = 2;
/// Time limit for an attempt of a patient client.
const LONG_TIMEOUT: Duration = Duration::from_secs(6);
/// Time limit for an attempt of any other client.
const SHORT_TIMEOUT: Duration = Duration::from_millis(400);

/// State shared by all clients.
pub(crate) struct Shared {
    begun: Instant,
    order: AtomicU64,
    pub(crate) stop: AtomicBool,
    writes: Mutex<Writes>,
}

#[derive(Clone, Copy)]
struct Writes {
    count: u64,
    last: Instant,
    longest: Duration,
}

impl Shared {
    /// Returns a sequence number for an event, and the time since the start in nanoseconds.
    pub(crate) fn now(&self) -> (u64, u64) {
        (self.order.fetch_add(1, Ordering::SeqCst), self.begun.elapsed().as_nanos() as u64)
    }

    /// Counts a successful write.
    pub(crate) fn written(&self) {
        let mut writes = self.writes.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        writes.longest = writes.longest.max(now - writes.last);
        (writes.last, writes.count) = (now, writes.count + 1);
    }
}

/// Clients that send requests until they are stopped.
pub struct Load {
    shared: Arc<Shared>,
    clients: JoinSet<Vec<Done>>,
    /// The requests that the test has made itself.
    extra: Vec<Done>,
}

/// The results of a load.
pub struct Seen {
    /// All requests with their outcomes.
    pub history: Vec<Done>,
    /// Number of acknowledged writes.
    pub written: u64,
    /// Longest time without a successful write.
    pub longest: Duration,
}

impl Load {
    /// Starts clients that use all nodes of a cluster. Their values are a few bytes longer than `padding`.
    #[must_use]
    pub fn start(cluster: &Cluster, padding: usize) -> Self {
        let now = Instant::now();
        let writes = Writes { count: 0, last: now, longest: Duration::ZERO };
        let (order, stop) = (AtomicU64::new(1), AtomicBool::new(false));
        let shared = Arc::new(Shared { begun: now, order, stop, writes: Mutex::new(writes) });
        let mut clients = JoinSet::new();
        for name in 0..CLIENTS {
            clients.spawn(client(name, cluster, &shared, padding).run());
        }
        Self { shared, clients, extra: Vec::new() }
    }

    /// Writes `values` random values of `bytes` bytes each, to keys that no other client uses.
    pub async fn bulk(&mut self, cluster: &Cluster, values: usize, bytes: usize) {
        let mut client = client(CLIENTS, cluster, &self.shared, 0);
        client.timeout = LONG_TIMEOUT;
        for number in 0..values {
            let mut value = vec![0; bytes];
            client.random.fill(value.as_mut_slice());
            // Sorts before the keys of the other clients.
            let key = format!("bulk-{number}").into();
            let operations = vec![Operation::Put { key, value: value.into() }];
            let request = Request::Write(Write { operations, ..Write::default() });
            self.extra.push(client.ask(request).await);
        }
    }

    /// Puts a key with a TTL that outlasts the test.
    pub async fn lease(&mut self, cluster: &Cluster, key: &'static str) {
        let mut client = client(CLIENTS, cluster, &self.shared, 0);
        client.timeout = LONG_TIMEOUT;
        let ttl = Ttl::from_millis(3_600_000).unwrap();
        let operations = vec![Operation::PutWithTtl { key: key.into(), value: "leased".into(), ttl }];
        self.extra.push(client.ask(Request::Write(Write { operations, ..Write::default() })).await);
    }

    fn writes(&self) -> Writes {
        *self.shared.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until `writes` more writes have been acknowledged.
    pub async fn more(&self, writes: u64) {
        let enough = self.writes().count + writes;
        wait_until("more writes are acknowledged", async || (self.writes().count >= enough).then_some(()))
            .await;
    }

    /// Stops the clients once their current requests have an outcome. Returns the results.
    pub async fn stop(self) -> Seen {
        let writes = self.writes();
        let longest = writes.longest.max(writes.last.elapsed());
        self.shared.stop.store(true, Ordering::Relaxed);
        let history = self.clients.join_all().await.into_iter().flatten().chain(self.extra).collect();
        Seen { history, written: writes.count, longest }
    }
}

fn client(name: usize, cluster: &Cluster, shared: &Arc<Shared>, padding: usize) -> Client {
    let only_reads = name < PATIENT;
    Client {
        name,
        nodes: cluster.nodes.iter().map(testing::NodeProcess::kv).collect(),
        random: rand::make_rng(),
        shared: Arc::clone(shared),
        timeout: if only_reads { LONG_TIMEOUT } else { SHORT_TIMEOUT },
        only_reads,
        padding,
        state: State::default(),
    }
}
