//! Money moves between accounts in three tables. Its sum never changes, and no transfer is lost or made twice.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::future::join_all;

use super::{Client, Failed, Site};

const TABLES: [&str; 3] = ["north", "south", "west"];
const TOTAL: &str = "SELECT sum(balance) FROM accounts";
const CHANGES: [&str; 5] = [
    "CREATE INDEX IF NOT EXISTS by_source ON transfers (source)",
    "ALTER TABLE south ADD COLUMN IF NOT EXISTS note text DEFAULT 'x'",
    "DROP INDEX IF EXISTS north_balance_idx; CREATE INDEX ON north (balance)",
    "ALTER TABLE south DROP COLUMN IF EXISTS note",
    "DROP INDEX IF EXISTS by_source",
];

/// The ids of a client's transfers.
#[derive(Default)]
struct Transfers {
    committed: Vec<String>,
    refused: Vec<String>,
}

#[tokio::test]
async fn no_money_is_lost() {
    let table = |(name, first): (&&str, i32)| {
        format!(
            "CREATE TABLE {name} (id int PRIMARY KEY, balance int CHECK (balance >= 0));
            CREATE INDEX ON {name} (balance);
            INSERT INTO {name} SELECT id, 100 FROM generate_series({first}, 11, 3) AS id;"
        )
    };
    let schema = TABLES.iter().zip(0..).map(table).collect::<String>()
        + "CREATE VIEW accounts AS TABLE north UNION ALL TABLE south UNION ALL TABLE west;
        CREATE TABLE transfers (id bigint, source int, target int, amount int)";
    let mut site = Site::start(&schema).await;
    let clients = join_all(Vec::from_iter(site.clients().map(work)));
    let (transfers, ()) = tokio::join!(clients, site.suffer(&CHANGES));

    let mut connection = site.gateways[0].connect().await;
    assert_eq!(connection.rows(TOTAL).await, ["1200"]);
    assert_eq!(connection.rows(&format!("{TOTAL} WHERE balance BETWEEN 0 AND 1200")).await, ["1200"]);
    let unexplained = "SELECT * FROM accounts a WHERE balance <> 100
        + (SELECT coalesce(sum(amount), 0) FROM transfers WHERE target = a.id)
        - (SELECT coalesce(sum(amount), 0) FROM transfers WHERE source = a.id)";
    assert_eq!(connection.rows(unexplained).await, [""; 0]);
    let stored = connection.rows("SELECT id FROM transfers").await;
    let distinct = BTreeSet::from_iter(&stored);
    assert_eq!(distinct.len(), stored.len(), "a transfer was made twice");
    for Transfers { committed, refused } in transfers {
        assert!(!committed.is_empty(), "a client has starved");
        assert!(committed.iter().all(|id| distinct.contains(id)), "a transfer was lost");
        assert!(refused.iter().all(|id| !distinct.contains(id)), "a refused transfer was made");
    }
}

async fn work(mut client: Client) -> Transfers {
    let mut transfers = Transfers::default();
    while client.is_running() {
        if rand::random_ratio(1, 5)
            && let Ok(total) = client.run(TOTAL).await
        {
            assert_eq!(total.lines(), ["1200"]);
        }
        let id = rand::random_range(0..i64::MAX).to_string();
        match transfer(&mut client, &id).await {
            Ok(()) => {
                client.shared.commits.fetch_add(1, SeqCst);
                transfers.committed.push(id);
            }
            Err(Failed::Surely) => transfers.refused.push(id),
            Err(Failed::Perhaps) => {}
        }
    }
    transfers
}

/// Sometimes writes back a balance that it has read, which is only safe if a replay notices that it has changed.
async fn transfer(client: &mut Client, id: &str) -> Result<(), Failed> {
    let [source, target, amount] = [12, 12, 20].map(|end| rand::random_range(0..end));
    let (from, to) = (TABLES[source % 3], TABLES[target % 3]);
    client.run("BEGIN").await?;
    let mut balance = "balance".to_owned();
    if rand::random() {
        let lock = if rand::random() { "FOR UPDATE" } else { "" };
        balance = client
            .run(&format!("SELECT balance FROM {from} WHERE id = {source} {lock}"))
            .await?
            .lines()
            .concat();
    }
    client.run(&format!("UPDATE {from} SET balance = {balance} - {amount} WHERE id = {source}")).await?;
    client.run(&format!("UPDATE {to} SET balance = balance + {amount} WHERE id = {target}")).await?;
    client.run(&format!("INSERT INTO transfers VALUES ({id}, {source}, {target}, {amount})")).await?;
    client.run("COMMIT").await.map(drop)
}
