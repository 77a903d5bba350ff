//! Clients read lists and append to them, and Elle's method looks for anomalies in what they saw.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use elle::{History, Outcome, Transaction, check};
use futures_util::future::join_all;

use super::{Client, Failed, Site};

/// The number of keys in use at a time.
const KEYS: usize = 9;
/// New keys are used after this many commits, which keeps the lists short.
const GENERATION: u64 = 100;
const CHANGES: [&str; 4] = [
    "CREATE UNIQUE INDEX IF NOT EXISTS by_key ON t0 (key DESC)",
    "ALTER TABLE t1 ADD COLUMN IF NOT EXISTS note text DEFAULT 'x'",
    "DROP INDEX IF EXISTS by_key",
    "ALTER TABLE t1 DROP COLUMN IF EXISTS note",
];

#[tokio::test]
async fn kills_cause_no_anomaly() {
    let tables = (0..3).map(|table| format!("CREATE TABLE t{table} (key text PRIMARY KEY, list bigint[]);"));
    let mut site = Site::start(&tables.collect::<String>()).await;
    let clock = AtomicU64::new(0);
    let clients = join_all(Vec::from_iter(site.clients().map(|client| work(client, &clock))));
    let (histories, ()) = tokio::join!(clients, site.suffer(&CHANGES));

    let mut history = History::from_iter(histories.into_iter().flatten());
    let has_seen_much = |of: &&Transaction| of.reads.values().filter(|list| !list.is_empty()).count() > 1;
    assert!(history.values().filter(has_seen_much).count() > 50, "few transactions have read several lists");
    let keys = BTreeSet::from_iter(history.values().flat_map(|of| of.appends.clone()));
    let last = transact(&mut site.clients().next().unwrap(), &clock, Vec::from_iter(keys), Vec::new()).await;
    assert_eq!(last.outcome, Outcome::Committed);
    history.insert(last.began, last);
    if let Err((kind, ids)) = check(&history) {
        let shown: String = ids.iter().map(|id| format!("\n{id}: {:?}", history[id])).collect();
        panic!("{kind:?}{shown}");
    }
}

async fn work(mut client: Client, clock: &AtomicU64) -> History {
    let mut history = History::new();
    while client.is_running() {
        let generation = client.shared.commits.load(SeqCst) / GENERATION;
        let numbers = rand::seq::index::sample(&mut rand::rng(), KEYS, rand::random_range(1..=4));
        // A key begins with the name of its table. Those that are only appended to can be replayed.
        let keys =
            Vec::from_iter(numbers.iter().map(|number| format!("t{}/{number}/{generation}", number % 3)));
        let [reads, appends] = [(); 2].map(|()| keys.iter().filter(|_| rand::random()).cloned().collect());
        let transaction = transact(&mut client, clock, reads, appends).await;
        if transaction.outcome == Outcome::Committed && !transaction.appends.is_empty() {
            client.shared.commits.fetch_add(1, SeqCst);
        }
        history.insert(transaction.began, transaction);
    }
    history
}

async fn transact(
    client: &mut Client,
    clock: &AtomicU64,
    keys: Vec<String>,
    appends: Vec<String>,
) -> Transaction {
    let (began, mut reads) = (clock.fetch_add(1, SeqCst), BTreeMap::new());
    let is_block = keys.len() + appends.len() > 1;
    let result = async {
        if is_block {
            client.run("BEGIN").await?;
        }
        for key in keys {
            let response =
                client.run(&format!("SELECT unnest(list) FROM {} WHERE key = '{key}'", &key[..2])).await?;
            reads.insert(key, response.lines().iter().map(|id| id.parse().unwrap()).collect());
        }
        for key in &appends {
            let insert = format!("INSERT INTO {} AS t VALUES ('{key}', '{{{began}}}')", &key[..2]);
            client
                .run(&format!("{insert} ON CONFLICT (key) DO UPDATE SET list = t.list || excluded.list"))
                .await?;
        }
        if is_block {
            client.run("COMMIT").await?;
        }
        Ok(())
    };
    let outcome = match result.await {
        Ok(()) => Outcome::Committed,
        Err(Failed::Surely) => Outcome::Aborted,
        Err(Failed::Perhaps) => Outcome::Unknown,
    };
    Transaction { began, ended: clock.fetch_add(1, SeqCst), reads, appends, outcome }
}
