//! Loses the latest writes of some or all keys, and checks that new gateways hand out nothing twice.

use std::pin::pin;

use futures_util::future::{join_all, select};
use rand::RngExt;
use rand::seq::IndexedRandom;
use sql_catalog::keys;
use sql_txn::Write;

use super::client::{Client, Response, start_gateway};
use super::store::Cluster;

const SETUP: &str = "CREATE TYPE mood AS ENUM ('first'); CREATE TABLE keyed (id serial PRIMARY KEY); \
    CREATE TABLE heap (id int GENERATED ALWAYS AS IDENTITY (INCREMENT 3), mood mood); \
    CREATE TABLE down (id bigint GENERATED ALWAYS AS IDENTITY (INCREMENT -1) PRIMARY KEY); CREATE TABLE plain (n int)";
/// The tables whose column `id` has a sequence.
const NUMBERED: [&str; 3] = ["keyed", "heap", "down"];
/// No sequence gets further than this with one jump.
const ONE_JUMP: i64 = 17_000_000;
/// What a gateway does in the lost time, besides drawing from the sequences.
const LOST: &[&str] = &[
    "INSERT INTO plain VALUES (1), (2)",
    "CREATE TABLE lost AS SELECT 'secret' AS word",
    "ALTER TABLE heap ADD COLUMN lost int",
    "ALTER TYPE mood ADD VALUE 'lost'",
    "UPDATE heap SET lost = 7, mood = 'lost'",
];

#[derive(Clone, Copy, PartialEq, Debug)]
enum Loss {
    /// A forced recovery keeps newer rows than the catalog and the counters know of.
    Recovery,
    /// The same happened under version 0.2.0, whose gateways have run since.
    EarlierRecovery,
    Restore,
    /// The backup was taken under version 0.2.0.
    RestoreOfOldBackup,
    /// The cluster stays the same.
    Import,
}

pub fn run(seed: u64) -> Result<(), String> {
    use Loss::{EarlierRecovery, Import, Recovery, Restore, RestoreOfOldBackup};
    let cluster = Cluster::new(seed);
    let losses = [Recovery, EarlierRecovery, Restore, RestoreOfOldBackup, Import];
    let loss = *losses.choose(&mut cluster.state().random).unwrap();
    cluster.clock.run(scenario(&cluster, loss)).map_err(|failure| format!("after {loss:?}: {failure}"))
}

async fn scenario(cluster: &Cluster, loss: Loss) -> Result<(), String> {
    let connect = |id| Client::connect(cluster, &start_gateway(cluster, id).1);
    let mut client = connect(1);
    must(&mut client, SETUP).await?;
    let mut drawn = draw(&mut client).await?;
    // Two gateways reserve row ids at once.
    let mut rivals = [2, 3].map(connect);
    must(&mut client, "INSERT INTO plain VALUES (0)").await?;
    for response in join_all(rivals.iter_mut().map(|rival| must(rival, "INSERT INTO plain VALUES (0)"))).await
    {
        response?;
    }
    expect(&mut client, "SELECT count(*) FROM plain", 3).await?;

    let kept = cluster.state().data.latest;
    let mut client = connect(4);
    for _ in 0..2 {
        drawn.extend(draw(&mut client).await?);
    }
    for statement in LOST {
        must(&mut client, statement).await?;
    }
    lose(cluster, loss, kept);

    // Gateways repair the counters side by side, and die at it.
    cluster.state().has_faults = true;
    let attempts: u64 = cluster.state().random.random_range(0..4);
    for attempt in 0..attempts {
        let databases = [10_u64, 20].map(|id| start_gateway(cluster, id + attempt).0);
        let repairs = join_all(databases.iter().map(|database| database.secure_counters()));
        select(pin!(repairs), pin!(cluster.clock.sleep(cluster.up_to(200)))).await;
    }
    cluster.state().has_faults = false;

    let mut client = connect(5);
    for (table, value) in draw(&mut client).await? {
        if drawn.contains(&(table, value)) || value.abs() > ONE_JUMP {
            return Err(format!("{table} gets the id {value} after {drawn:?}"));
        }
    }
    let rows = must(&mut client, "SELECT count(*) FROM plain").await?.numbers()[0];
    must(&mut client, "INSERT INTO plain SELECT generate_series(1, 40)").await?;
    expect(&mut client, "SELECT count(*) FROM plain", rows + 40).await?;
    must(&mut client, "CREATE TABLE new (word text)").await?;
    expect(&mut client, "SELECT count(*) FROM new", 0).await?;
    must(&mut client, "ALTER TABLE heap ADD COLUMN new int; ALTER TYPE mood ADD VALUE 'new'").await?;
    expect(&mut client, "SELECT count(*) FROM heap WHERE new IS NOT NULL OR mood = 'new'", 0).await?;
    if matches!(loss, Loss::Recovery | Loss::EarlierRecovery) {
        must(&mut client, "CALL kv_repair()").await?;
    }
    must(&mut client, "CALL kv_check()").await.map(drop)
}

/// Loses writes after the timestamp `kept`.
fn lose(cluster: &Cluster, loss: Loss, kept: u64) {
    let state = &mut *cluster.state();
    let keeps_rows = matches!(loss, Loss::Recovery | Loss::EarlierRecovery);
    state.data.roll_back(kept, |key| keeps_rows && key.starts_with(keys::TABLES));
    let changes = match loss {
        Loss::Import => {
            let all = state.data.with_prefix(keys::PREFIX, kept);
            all.into_iter().map(|(key, value)| (key, Some(value))).collect()
        }
        Loss::EarlierRecovery | Loss::RestoreOfOldBackup => {
            vec![(keys::REPAIR.into(), None), (keys::REPAIRED.into(), None)]
        }
        Loss::Recovery | Loss::Restore => Vec::new(),
    };
    state.data.write(&Write { changes, ..Write::default() });
    if !matches!(loss, Loss::Import | Loss::EarlierRecovery) {
        (state.id, state.data.barrier) = (state.id + 1, 0);
    }
}

/// Inserts a row into each table with a sequence, and returns the values.
async fn draw(client: &mut Client) -> Result<Vec<(&'static str, i64)>, String> {
    let mut drawn = Vec::new();
    for table in NUMBERED {
        let response = must(client, &format!("INSERT INTO {table} DEFAULT VALUES RETURNING id")).await?;
        drawn.push((table, response.numbers()[0]));
    }
    Ok(drawn)
}

async fn must(client: &mut Client, sql: &str) -> Result<Response, String> {
    match client.run(sql, None).await {
        Response::Failed(state) => Err(format!("{sql} fails with {state}")),
        done @ Response::Done(_) => Ok(done),
    }
}

async fn expect(client: &mut Client, query: &str, number: i64) -> Result<(), String> {
    let found = must(client, query).await?.numbers();
    if found == [number] { Ok(()) } else { Err(format!("{query} gives {found:?} instead of {number}")) }
}
