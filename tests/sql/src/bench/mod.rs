//! Measures kv-sql on three nodes, and PostgreSQL with two standbys of which one must confirm. The runs alternate.

mod bulk;
mod pgbench;

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use kvcluster::{Client, Scan};
use sql_catalog::keys;
use sql_types::Value;
use sql_types::key::{self, Direction};
use testing::{Cluster, Options, wait_within};

use self::pgbench::Pgbench;
use crate::{Connection, Gateway, Postgres};

/// The table of sysbench. Its index comes first, so that each batch of rows is one transaction.
const SCHEMA: &str = "CREATE TABLE sbtest1 (id serial PRIMARY KEY, k int NOT NULL DEFAULT 0,
    c char(120) NOT NULL DEFAULT '', pad char(60) NOT NULL DEFAULT ''); CREATE INDEX k_1 ON sbtest1 (k)";
const BATCH: u32 = 2000;

/// What to measure.
#[derive(clap::Args, Debug)]
pub struct Settings {
    /// The sizes of the table, from small to large.
    #[arg(long, value_delimiter = ',', default_value = "100000,1000000")]
    rows: Vec<u32>,
    /// The runs of each load on each server. The median counts.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    runs: u8,
    /// The length of a run.
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// Measure the loads of pgbench, on a million accounts, instead of those on the table of sysbench.
    #[arg(long, conflicts_with = "rows")]
    pgbench: bool,
    /// Measure statements that handle all rows instead, once each, with a gateway of 256 MiB.
    #[arg(long, conflicts_with = "pgbench")]
    bulk: bool,
}

#[derive(Clone, Copy)]
enum Load {
    /// pgbench with a protocol, and the column by which it selects a row.
    Select(&'static str, &'static str),
    ReadWrite,
}

const LOADS: [(&str, Load); 4] = [
    ("by key, prepared, 64 clients", Load::Select("prepared", "id")),
    ("by key, simple, 64 clients", Load::Select("simple", "id")),
    ("by index, prepared, 64 clients", Load::Select("prepared", "k")),
    ("`oltp_read_write`, 16 clients", Load::ReadWrite),
];

/// Prints a table of transactions per second.
pub async fn run(settings: &Settings) {
    let (postgres, _standbys) = Postgres::replicated().await;
    let flags = vec!["--memory-bytes=2GiB".to_owned()];
    let cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    let memory = if settings.bulk { "--memory-bytes=256MiB" } else { "--memory-bytes=1GiB" };
    let gateway = Gateway::start(&cluster, &[memory]).await;
    let servers = [gateway.address, postgres.address];
    let client = Client::connect([cluster.nodes[0].client_address().to_string()]).await.unwrap();
    if settings.bulk {
        println!(
            "| rows | seconds of | kv-sql | its background work | PostgreSQL | ratio |\n|---|---|---|---|---|---|"
        );
        for &rows in &settings.rows {
            await_tidiness(&client).await;
            bulk::run(&client, servers, rows).await;
        }
        return;
    }
    if settings.pgbench {
        return run_pgbench(
            &cluster,
            &client,
            servers.map(|server| Pgbench { server, seconds: settings.seconds }),
            settings.runs,
        )
        .await;
    }
    println!("| rows | load | kv-sql | PostgreSQL | ratio |\n|---|---|---|---|---|");
    for (&loaded, &rows) in [0].iter().chain(&settings.rows).zip(&settings.rows) {
        for server in servers {
            grow(server, loaded, rows).await;
        }
        for (name, load) in LOADS {
            let [ours, theirs] =
                medians(settings.runs, servers, |server| load.measure(server, rows, settings.seconds));
            println!("| {rows} | {name} | {ours:.0} | {theirs:.0} | {:.2} |", ours / theirs);
        }
    }
}

async fn run_pgbench(cluster: &Cluster, client: &Client, servers: [Pgbench; 2], runs: u8) {
    let [gateway, postgres] = servers;
    let print = |name: &str, [ours, theirs]: [f64; 2]| {
        println!("| {name} | {ours:.1} | {theirs:.1} | {:.2} |", ours / theirs)
    };
    println!("| load | kv-sql | PostgreSQL | ratio |\n|---|---|---|---|");
    gateway.time("ALTER DATABASE postgres SET kv.minimum_isolation = 'read committed'").await;
    print("`-i -s 10`, seconds", servers.map(Pgbench::initialize));
    // The primary key has replaced all rows. Deleting the old ones would slow down both servers.
    await_tidiness(client).await;
    for flags in ["-S -c 64 -M prepared", "-S -c 64 -M simple", "-N -c 16 -M prepared", "-c 16 -M prepared"] {
        print(&format!("`{flags}`"), medians(runs, servers, |server| server.rate(flags)));
    }
    let [ours, theirs] = servers.map(|server| server.serializable("-c 16 -M prepared"));
    print("the same, serializable", [ours[0], theirs[0]]);
    print("of which fail, %", [ours[1], theirs[1]]);
    print("a queue with `SKIP LOCKED`, 32 workers", medians(runs, servers, Pgbench::queue_rate));

    split_pgbench(cluster, client, gateway.server).await;
    print(
        "`-c 16 -M prepared`, on 16 ranges",
        medians(runs, servers, |server| server.rate("-c 16 -M prepared")),
    );

    let update = "UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid <= 100000";
    print("`UPDATE` of 100,000 rows, seconds", [gateway.time(update).await, postgres.time(update).await]);
    let index = "CREATE INDEX CONCURRENTLY ON pgbench_accounts (abalance)";
    let (ours, theirs) = (gateway.time_beside(index).await, postgres.time_beside(index).await);
    print("an index beside `-N`, seconds", [ours[0], theirs[0]]);
    print("`-N` meanwhile", [ours[1], theirs[1]]);

    gateway.time("CREATE TABLE plain (n int); CREATE TABLE summed (n int); CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM summed").await;
    let insert = |table| gateway.script_rate("-c 64 -M prepared", &format!("INSERT INTO {table} VALUES (1)"));
    let [with, without] = medians(runs, ["summed", "plain"], insert);
    println!(
        "\n64 writers to one group of a view: {with:.0}; without the view: {without:.0}; ratio {:.2}",
        with / without
    );
}

/// Gives each small table of pgbench a range, and the accounts twelve. The catalog keeps the first.
async fn split_pgbench(cluster: &Cluster, client: &Client, gateway: SocketAddr) {
    let mut connection = Connection::open(gateway).await.unwrap();
    for (table, ranges) in [("accounts", 12), ("branches", 1), ("history", 1), ("tellers", 1)] {
        let id = connection.rows(&format!("SELECT 'pgbench_{table}'::regclass::oid")).await.remove(0);
        let prefix = keys::table_prefix(id.parse().unwrap());
        let last =
            client.scan(&Scan::prefix(prefix.clone()).reverse().limit(1)).await.unwrap().rows.remove(0).key;
        cluster.split(prefix).await;
        for part in 1..ranges {
            let mut start = keys::storage_prefix_of(&last).unwrap().to_vec();
            key::write(&Value::Int(part * pgbench::ACCOUNTS / ranges), Direction::default(), &mut start);
            cluster.split(start).await;
        }
    }
}

/// Waits until old rows are deleted, and staged commits are resolved.
async fn await_tidiness(client: &Client) {
    for prefix in [keys::JOBS, keys::OWNERS] {
        let is_tidy = async || client.scan(&Scan::prefix(prefix)).await.ok()?.rows.is_empty().then_some(());
        wait_within(Duration::from_hours(1), "the background work has ended", is_tidy).await;
    }
}

async fn grow(server: SocketAddr, loaded: u32, rows: u32) {
    let mut connection = Connection::open(server).await.unwrap();
    if loaded == 0 {
        connection.rows(SCHEMA).await;
    }
    for first in (loaded + 1..=rows).step_by(BATCH as usize) {
        let series = format!("generate_series({first}, {}) AS n", rows.min(first + BATCH - 1));
        let values = "n, n, left(repeat(md5(n::text), 4), 119), md5((-n)::text)";
        connection.rows(&format!("INSERT INTO sbtest1 SELECT {values} FROM {series}")).await;
    }
    connection.rows("VACUUM ANALYZE").await;
}

impl Load {
    fn measure(self, server: SocketAddr, rows: u32, seconds: u32) -> f64 {
        let (host, port) = (server.ip(), server.port());
        match self {
            Self::Select(protocol, column) => Pgbench { server, seconds }.script_rate(
                &format!("-c 64 -M {protocol}"),
                &format!("\\set n random(1, {rows})\nSELECT c FROM sbtest1 WHERE {column} = :n;"),
            ),
            Self::ReadWrite => {
                let flags = format!(
                    "oltp_read_write --db-driver=pgsql --pgsql-host={host} --pgsql-port={port} --pgsql-user=postgres \
                    --pgsql-db=postgres --table-size={rows} --threads=16 --rand-type=uniform --time={seconds} run"
                );
                number_after("transactions:", &output(Command::new("sysbench").args(flags.split(' '))))
                    / f64::from(seconds)
            }
        }
    }
}

/// Returns what a command prints. It must succeed.
fn output(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?} failed: {text}");
    text.into_owned()
}

fn number_after(label: &str, text: &str) -> f64 {
    let number = text.split_once(label).and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
    number.unwrap_or_else(|| panic!("no number follows {label:?} in: {text}"))
}

/// Measures two subjects in turn, and returns the median of each.
fn medians<T: Copy>(runs: u8, subjects: [T; 2], measure: impl Fn(T) -> f64) -> [f64; 2] {
    let runs = Vec::from_iter((0..runs).map(|_| subjects.map(&measure)));
    [0, 1].map(|subject| {
        let mut values = Vec::from_iter(runs.iter().map(|run| run[subject]));
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    })
}
