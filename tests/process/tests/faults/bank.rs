//! A bank with ten accounts. Transfers are transactions, so the balances always add up to zero.

use std::cell::Cell;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use kvcluster::Client;
use process_tests::{Proxies, say};
use proto::v1::consistency::Level;
use proto::v1::kv_client::KvClient;
use proto::v1::{Consistency, ScanRequest};
use rand::random_range;
use testing::{Cluster, NodeProcess, wait_until};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::faults::{alone, three};

const ACCOUNTS: usize = 10;
/// Outlasts every fault, so that the outcome of each transfer is known.
const DEADLINE: Duration = Duration::from_secs(60);

fn account(number: usize) -> String {
    format!("account/{number}")
}

fn balance(value: Option<Bytes>) -> i64 {
    value.map_or(0, |value| str::from_utf8(&value).unwrap().parse().unwrap())
}

/// What the clients have been told.
#[derive(Default)]
struct Books {
    balances: [Cell<i64>; ACCOUNTS],
    transfers: Cell<u64>,
    /// The snapshots that were checked on each node.
    audits: [Cell<u64>; 3],
    closed: Cell<bool>,
}

impl Books {
    async fn transfer(&self, client: &Client) {
        let (from, amount) = (random_range(0..ACCOUNTS), random_range(1..1_000_000_i64));
        let changes = [(from, -amount), ((from + random_range(1..ACCOUNTS)) % ACCOUNTS, amount)];
        let transfer = client.transaction(async |t| {
            for (number, change) in changes {
                let before = balance(t.get(account(number)).await?);
                t.put(account(number), (before + change).to_string());
            }
            Ok(())
        });
        transfer.await.unwrap();
        for (number, change) in changes {
            self.balances[number].update(|balance| balance + change);
        }
        self.transfers.update(|count| count + 1);
    }

    /// Lets eight tellers make transfers until the books are closed.
    async fn tell(&self, client: &Client) {
        let teller = async |_| {
            while !self.closed.get() {
                self.transfer(client).await;
            }
        };
        join_all((0..8).map(teller)).await;
    }

    fn close(&self) {
        self.closed.set(true);
    }

    /// Checks the totals on one node: at present, as of a stale read, and just before the last transfer.
    async fn audit(&self, mut kv: KvClient<Channel>, audits: &Cell<u64>) {
        let mut newest = 0;
        while !self.closed.get() {
            let level = match random_range(0..3) {
                0 if newest > 0 => Some(Level::SnapshotTimestamp(newest - 1)),
                1 => Some(Level::StaleWithinMillis(10_000)),
                _ => None,
            };
            if let Ok(Some(version)) = timeout(Duration::from_secs(1), check_total(&mut kv, level)).await {
                newest = version;
                audits.update(|count| count + 1);
            } else {
                // A node does not announce that it is back.
                sleep(Duration::from_millis(20)).await;
            }
        }
    }

    /// Waits for more transfers, and for more audits on each of these nodes.
    async fn more(&self, nodes: &[usize]) {
        let counts = nodes.iter().map(|node| &self.audits[node - 1]).chain([&self.transfers]);
        let goals: Vec<_> = counts.map(|count| (count, count.get() + 20)).collect();
        let look = async || goals.iter().all(|(count, goal)| count.get() >= *goal).then_some(());
        wait_until("transfers and audits go on", look).await;
    }

    /// Fails if a transfer was lost or made twice.
    async fn check(&self, client: &Client) {
        assert_eq!(balances(client).await, self.balances.each_ref().map(Cell::get));
    }
}

/// Adds up a snapshot, and returns its newest version. Returns `None` if the node cannot serve it.
async fn check_total(kv: &mut KvClient<Channel>, mut level: Option<Level>) -> Option<u64> {
    let (mut rows, mut next) = (Vec::new(), Some(Bytes::new()));
    while let Some(start) = next {
        let consistency = level.map(|level| Consistency { level: Some(level) });
        let page = kv.scan(ScanRequest { start, consistency, ..Default::default() }).await.ok()?.into_inner();
        rows.extend(page.rows);
        (next, level) = (page.resume, Some(Level::SnapshotTimestamp(page.timestamp)));
    }
    assert_eq!(
        rows.iter().map(|row| balance(Some(row.value.clone()))).sum::<i64>(),
        0,
        "{level:?}: {rows:?}"
    );
    rows.iter().map(|row| row.version).max()
}

async fn balances(client: &Client) -> [i64; ACCOUNTS] {
    let read = client.transaction(async |t| {
        let mut balances = [0; ACCOUNTS];
        for (number, found) in balances.iter_mut().enumerate() {
            *found = balance(t.get(account(number)).await?);
        }
        Ok(balances)
    });
    read.await.unwrap().value
}

async fn connect(cluster: &Cluster) -> Client {
    let endpoints = cluster.nodes.iter().map(|node| node.client_address().to_string());
    Client::connect(endpoints).await.unwrap().with_deadline(DEADLINE)
}

/// Returns the number of locks on a node, if it answers.
pub fn locks(node: &NodeProcess) -> Option<u64> {
    let (_, page) = testing::get(node.http_address(), "/metrics").ok()?;
    let count =
        page.lines().find_map(|line| line.strip_prefix(r#"kvcluster_transaction_locks{range="user"} "#))?;
    count.strip_suffix(".0")?.parse().ok()
}

/// Makes each node the leader of some accounts.
async fn spread(cluster: &Cluster) {
    cluster.split("account/3").await;
    cluster.split("account/6").await;
    for (start, node) in [("", 1), ("account/3", 2), ("account/6", 3)] {
        cluster.lead_range(start, node).await;
    }
}

#[tokio::test]
async fn totals_hold_and_transfers_happen_once_despite_faults() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let proxies = Proxies::between(&mut cluster).await;
    spread(&cluster).await;
    let (client, books) = (connect(&cluster).await, Books::default());
    let auditors = join_all(
        cluster.nodes.iter().zip(&books.audits).map(|(node, audits)| books.audit(node.kv(), audits)),
    );
    let faults = async {
        books.more(&[1, 2, 3]).await;
        // This node coordinates most commits. It also misses a split.
        cluster.node_mut(1).kill();
        cluster.split("account/8").await;
        books.more(&[2, 3]).await;
        cluster.node_mut(1).start();
        books.more(&[1, 2, 3]).await;
        // This one coordinates some commits, and has locks of others.
        for (cut, serving) in [(true, &[1, 3][..]), (false, &[1, 2, 3])] {
            proxies.cut_from(2, cut);
            proxies.cut_to(2, cut);
            books.more(serving).await;
        }
        cluster.split("account/1").await;
        cluster.nodes.iter_mut().for_each(NodeProcess::kill);
        cluster.nodes.iter_mut().for_each(NodeProcess::start);
        books.more(&[1, 2, 3]).await;
        books.close();
    };
    tokio::join!(books.tell(&client), auditors, faults);
    books.check(&client).await;
    for node in &cluster.nodes {
        wait_until("no lock is left", async || locks(node).filter(|locks| *locks == 0)).await;
    }
    let audits: u64 = books.audits.iter().map(Cell::get).sum();
    say(&format!("bank: {} transfers and {audits} snapshots checked", books.transfers.get()));
}

/// Lets 56 writers and 8 readers compete. Each transaction must end before the others have made five transfers for each
/// client.
async fn compete(ranges: &str, client: &Client, books: &Books) {
    const CLIENTS: u64 = 64;
    const TRANSFERS: u64 = 5 * CLIENTS;
    let end = books.transfers.get() + TRANSFERS;
    let clients = (0..CLIENTS).map(async |number| {
        let mut most = 0;
        while let before = books.transfers.get()
            && before < end
        {
            if number % 8 == 0 {
                assert_eq!(balances(client).await.iter().sum::<i64>(), 0);
            } else {
                books.transfer(client).await;
            }
            most = most.max(books.transfers.get() - before);
        }
        most
    });
    let most = join_all(clients).await.into_iter().max().unwrap();
    say(&format!(
        "{CLIENTS} clients on ten keys, {ranges}: at most {most} transfers ended during a transaction"
    ));
    books.check(client).await;
    assert!(most < TRANSFERS, "a transaction has starved");
}

#[tokio::test]
async fn no_transaction_starves() {
    let _alone = alone().await;
    let cluster = three().await;
    let (client, books) = (connect(&cluster).await, Books::default());
    // The first one waits for the version of the new cluster.
    books.transfer(&client).await;
    compete("one range", &client, &books).await;
    spread(&cluster).await;
    compete("three ranges", &client, &books).await;
}
