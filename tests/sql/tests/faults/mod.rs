//! Transactions through two gateways, over several ranges, while nodes and gateways are killed and the schema changes.

mod bank;
mod lists;
mod locks;

use std::net::SocketAddr;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sql_tests::{Connection, Gateway, Protocol, Response};
use testing::{Cluster, NodeProcess, Options, Signal, wait_until, wait_within};

const CLIENTS: usize = 8;
/// Commits during a fault, and between two faults.
const BETWEEN: u64 = 60;
/// Commits between two schema changes.
const QUIET: u64 = 10;

/// What the clients share.
#[derive(Default)]
struct Shared {
    gateways: Mutex<Vec<SocketAddr>>,
    commits: AtomicU64,
    schema_changes: AtomicU64,
    stop: AtomicBool,
}

struct Site {
    gateways: Vec<Gateway>,
    cluster: Cluster,
    shared: Arc<Shared>,
}

impl Site {
    /// Runs `schema`, and gives each table a range of its own, with leaders on all nodes.
    async fn start(schema: &str) -> Self {
        let cluster = Cluster::start(3, Options::default()).await;
        let gateways = vec![Gateway::start(&cluster, &[]).await, Gateway::start(&cluster, &[]).await];
        let mut connection = gateways[0].connect().await;
        connection.rows(schema).await;
        let tables = connection.rows("SELECT oid FROM pg_class WHERE relkind = 'r' AND oid >= 16384").await;
        assert!(tables.len() >= 3, "{tables:?}");
        for (table, node) in tables.iter().zip((1..=3).cycle()) {
            let start = sql_catalog::keys::table_prefix(table.parse().unwrap());
            cluster.split(&start).await;
            cluster.lead_range(&start, node).await;
        }
        let addresses = Mutex::new(gateways.iter().map(|gateway| gateway.address).collect());
        Self { gateways, cluster, shared: Arc::new(Shared { gateways: addresses, ..Shared::default() }) }
    }

    fn clients(&self) -> impl Iterator<Item = Client> {
        (0..CLIENTS).map(|number| Client {
            shared: Arc::clone(&self.shared),
            gateway: number % 2,
            open: None,
        })
    }

    /// Causes faults, and makes these schema changes in turn meanwhile. In the end, it stops the clients.
    async fn suffer(&mut self, changes: &[&str]) {
        let clients = Vec::from_iter(self.clients().take(2));
        tokio::join!(change_schema(clients, changes), self.cause_faults());
        let [commits, made] =
            [&self.shared.commits, &self.shared.schema_changes].map(|count| count.load(SeqCst));
        println!("{commits} commits and {made} schema changes");
        assert!(made >= 2 * changes.len() as u64, "only {made} schema changes have committed");
    }

    /// Pauses and kills each gateway, and kills the oracle's leader, another node and then all nodes.
    async fn cause_faults(&mut self) {
        for number in 0..2 {
            self.more_commits().await;
            self.gateways[number].signal(Signal::STOP);
            self.more_commits().await;
            self.gateways[number].signal(Signal::CONT);
            self.more_commits().await;
            self.gateways[number].signal(Signal::KILL);
            self.more_commits().await;
            self.gateways[number] = Gateway::start(&self.cluster, &[]).await;
            self.shared.gateways.lock().unwrap()[number] = self.gateways[number].address;

            let leader = self.cluster.leader().await.node;
            let node = if number == 0 { leader } else { leader % 3 + 1 };
            self.cluster.node_mut(node).kill();
            self.more_commits().await;
            self.cluster.node_mut(node).start();
        }
        self.more_commits().await;
        self.cluster.nodes.iter_mut().for_each(NodeProcess::kill);
        self.cluster.nodes.iter_mut().for_each(NodeProcess::start);
        self.more_commits().await;
        self.shared.stop.store(true, SeqCst);
    }

    async fn more_commits(&self) {
        let wanted = self.shared.commits.load(SeqCst) + BETWEEN;
        let is_done = async || (self.shared.commits.load(SeqCst) >= wanted).then_some(());
        wait_within(Duration::from_secs(60), "transactions commit", is_done).await;
    }
}

async fn change_schema(mut clients: Vec<Client>, changes: &[&str]) {
    let shared = Arc::clone(&clients[0].shared);
    for change in changes.iter().cycle() {
        let wanted = shared.commits.load(SeqCst) + QUIET;
        let is_due =
            async || (shared.commits.load(SeqCst) >= wanted || shared.stop.load(SeqCst)).then_some(());
        wait_within(Duration::from_secs(60), "transactions commit", is_due).await;
        let client = &mut clients[rand::random_range(0..2)];
        if !client.is_running() {
            return;
        }
        if client.run(change).await.is_ok() {
            shared.schema_changes.fetch_add(1, SeqCst);
        }
    }
}

/// A client that stays with one gateway, and connects again when that comes back.
struct Client {
    shared: Arc<Shared>,
    gateway: usize,
    open: Option<Connection>,
}

/// Why a statement has no result.
#[derive(PartialEq, Eq, Debug)]
enum Failed {
    /// It was refused, and its transaction has been rolled back.
    Surely,
    /// If it was a commit, that may have taken effect.
    Perhaps,
}

impl Client {
    fn is_running(&self) -> bool {
        !self.shared.stop.load(SeqCst)
    }

    async fn run(&mut self, sql: &str) -> Result<Response, Failed> {
        let mut connection = match self.open.take() {
            Some(connection) => connection,
            None => connect(Arc::clone(&self.shared), self.gateway).await,
        };
        let response = connection.send(sql, Protocol::Simple).await.map_err(|_| Failed::Perhaps)?;
        let Some(failure) = &response.failure else {
            self.open = Some(connection);
            return Ok(response);
        };
        println!("{sql}: {failure:?}");
        // Closing the connection rolls back.
        match &*failure.state {
            "08007" => Err(Failed::Perhaps),
            "40001" | "23514" | "53000" | "58000" => Err(Failed::Surely),
            _ => panic!("{sql}: {failure:?}"),
        }
    }
}

async fn connect(shared: Arc<Shared>, gateway: usize) -> Connection {
    let open = move || {
        let address = shared.gateways.lock().unwrap()[gateway];
        async move { Connection::open(address).await.ok() }
    };
    wait_until("the gateway is back", open).await
}
