//! Clients that read lists and append to them. Each stays with its node, even if that is cut off, and retries nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use elle::{History, Id, Outcome, Transaction};
use proto::v1::error_detail::Kind;
use proto::v1::kv_client::KvClient;
use proto::v1::{self, condition, consistency, operation};
use testing::{Cluster, wait_until};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

const CLIENTS: usize = 9;
/// The number of keys in use at a time. They begin with the digits below it.
const KEYS: usize = 10;
/// New keys are used after this many commits, which keeps the lists short.
const GENERATION: u64 = 100;
const DEADLINE: Duration = Duration::from_secs(2);
/// Pause after a failed read, to avoid hammering a node that is down.
const PAUSE: Duration = Duration::from_millis(50);

/// A deliberate mistake of the clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// Commits have no conditions on keys that were only read. That is snapshot isolation.
    UntestedReads,
    /// Some transactions use the snapshot of the one before. That is serializable, but not strictly.
    OldSnapshots,
}

#[derive(Default)]
struct Shared {
    clock: AtomicU64,
    commits: AtomicU64,
    stop: AtomicBool,
    mistake: Option<Mistake>,
}

pub struct Clients {
    shared: Arc<Shared>,
    running: JoinSet<History>,
}

impl Clients {
    pub fn start(cluster: &Cluster, mistake: Option<Mistake>) -> Self {
        let shared = Arc::new(Shared { mistake, ..Shared::default() });
        let nodes = cluster.nodes.iter().cycle().take(CLIENTS);
        let running = nodes.map(|node| Client::new(node.kv(), &shared).run()).collect();
        Clients { shared, running }
    }

    /// Waits until this many more transactions have appended something.
    pub async fn more(&self, commits: u64) {
        let wanted = self.shared.commits.load(SeqCst) + commits;
        wait_until("transactions commit", async || {
            (self.shared.commits.load(SeqCst) >= wanted).then_some(())
        })
        .await;
    }

    /// Returns the history, which ends with a read of all keys.
    pub async fn stop(self, cluster: &Cluster) -> History {
        self.shared.stop.store(true, SeqCst);
        let mut history: History = self.running.join_all().await.into_iter().flatten().collect();
        let keys: BTreeSet<_> = history.values().flat_map(|of| of.appends.clone()).collect();
        let keys = Vec::from_iter(keys);
        let read = async || Client::new(cluster.node(1).kv(), &self.shared).transact(&keys, Vec::new()).await;
        let last = wait_until("all keys are read", read).await;
        history.insert(last.began, last);
        history
    }
}

struct Client {
    kv: KvClient<Channel>,
    shared: Arc<Shared>,
    snapshot: Option<u64>,
}

impl Client {
    fn new(kv: KvClient<Channel>, shared: &Arc<Shared>) -> Self {
        Client { kv, shared: Arc::clone(shared), snapshot: None }
    }

    async fn run(mut self) -> History {
        let mut history = History::new();
        while !self.shared.stop.load(SeqCst) {
            let generation = self.shared.commits.load(SeqCst) / GENERATION;
            let digits = rand::seq::index::sample(&mut rand::rng(), KEYS, rand::random_range(1..=4));
            let keys: Vec<_> = digits.iter().map(|digit| format!("{digit}/{generation}")).collect();
            let appends = keys.iter().filter(|_| rand::random()).cloned().collect();
            if self.shared.mistake != Some(Mistake::OldSnapshots) || rand::random() {
                self.snapshot = None;
            }
            match self.transact(&keys, appends).await {
                Some(transaction) => drop(history.insert(transaction.began, transaction)),
                None => sleep(PAUSE).await,
            }
        }
        history
    }

    /// Reads the keys, and appends to some of them. Its id is when it began. Returns `None` if a read fails.
    async fn transact(&mut self, keys: &[String], appends: Vec<String>) -> Option<Transaction> {
        let began = self.shared.clock.fetch_add(1, SeqCst);
        // Otherwise the first read chooses the snapshot.
        if self.snapshot.is_none() && rand::random() {
            let begun = timeout(DEADLINE, self.kv.begin(v1::BeginRequest::default())).await.ok()?.ok()?;
            self.snapshot = Some(begun.into_inner().timestamp);
        }
        let mut reads = BTreeMap::new();
        for key in keys {
            reads.insert(key.clone(), self.read(key).await?);
        }
        let outcome =
            if appends.is_empty() { Outcome::Committed } else { self.commit(began, &reads, &appends).await };
        Some(Transaction { began, ended: self.shared.clock.fetch_add(1, SeqCst), reads, appends, outcome })
    }

    async fn read(&mut self, key: &str) -> Option<Vec<Id>> {
        let at =
            |timestamp| v1::Consistency { level: Some(consistency::Level::SnapshotTimestamp(timestamp)) };
        let get = v1::GetRequest {
            key: key.to_owned().into(),
            consistency: self.snapshot.map(at),
            ..Default::default()
        };
        let reply = timeout(DEADLINE, self.kv.get(get)).await.ok()?.ok()?.into_inner();
        self.snapshot.get_or_insert(reply.timestamp);
        let list = reply.value.unwrap_or_default().value;
        Some(list.chunks(size_of::<Id>()).map(|id| Id::from_be_bytes(id.try_into().unwrap())).collect())
    }

    async fn commit(&mut self, id: Id, reads: &BTreeMap<String, Vec<Id>>, appends: &[String]) -> Outcome {
        let since = self.snapshot.unwrap();
        let is_tested =
            |key: &&String| self.shared.mistake != Some(Mistake::UntestedReads) || appends.contains(key);
        let unchanged = |key: &String| v1::Condition {
            key: key.clone().into(),
            test: Some(condition::Test::Unchanged(v1::Unchanged { since, end: None })),
        };
        let append = |key: &String| {
            let value = reads[key].iter().chain([&id]).flat_map(|id| id.to_be_bytes()).collect();
            v1::Operation {
                kind: Some(operation::Kind::Put(v1::PutOperation { key: key.clone().into(), value })),
            }
        };
        let write = v1::WriteRequest {
            conditions: reads.keys().filter(is_tested).map(unchanged).collect(),
            operations: appends.iter().map(append).collect(),
            priority: Some(v1::Priority { age: since, id }),
            ..Default::default()
        };
        match timeout(DEADLINE, self.kv.write(write)).await {
            Ok(Ok(reply)) if reply.get_ref().failure.is_some() => Outcome::Aborted,
            Ok(Ok(_)) => {
                self.shared.commits.fetch_add(1, SeqCst);
                Outcome::Committed
            }
            Ok(Err(status)) => {
                match kvcluster::status_detail::<v1::ErrorDetail>(&status, "kvcluster.v1.ErrorDetail")
                    .and_then(|detail| detail.kind)
                {
                    None | Some(Kind::OutcomeUnknown(_) | Kind::DeadlineExceeded(_)) => Outcome::Unknown,
                    Some(_) => Outcome::Aborted,
                }
            }
            Err(_) => Outcome::Unknown,
        }
    }
}
