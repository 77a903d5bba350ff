//! Measures kv-sql on three nodes, and PostgreSQL with two standbys of which one must confirm. The runs alternate.

use std::net::SocketAddr;
use std::process::Command;

use tempfile::NamedTempFile;
use testing::{Cluster, Options};

use crate::postgres::program;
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
    let gateway = Gateway::start(&cluster, &[]).await;
    let servers = [gateway.address, postgres.address];
    println!("| rows | load | kv-sql | PostgreSQL | ratio |\n|---|---|---|---|---|");
    for (&loaded, &rows) in [0].iter().chain(&settings.rows).zip(&settings.rows) {
        for server in servers {
            grow(server, loaded, rows).await;
        }
        for (name, load) in LOADS {
            let pair = |_| servers.map(|server| load.measure(server, rows, settings.seconds));
            let runs = Vec::from_iter((0..settings.runs).map(pair));
            let [ours, theirs] = [0, 1].map(|server| median(runs.iter().map(|run| run[server]).collect()));
            println!("| {rows} | {name} | {ours:.0} | {theirs:.0} | {:.2} |", ours / theirs);
        }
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
            Self::Select(protocol, column) => {
                let script = NamedTempFile::new().unwrap();
                let text = format!("\\set n random(1, {rows})\nSELECT c FROM sbtest1 WHERE {column} = :n;");
                std::fs::write(&script, text).unwrap();
                let flags = format!(
                    "-h {host} -p {port} -U postgres -d postgres -n -c 64 -M {protocol} -T {seconds} -f"
                );
                number_after(
                    "tps = ",
                    Command::new(program("pgbench")).args(flags.split(' ')).arg(script.path()),
                )
            }
            Self::ReadWrite => {
                let flags = format!(
                    "oltp_read_write --db-driver=pgsql --pgsql-host={host} --pgsql-port={port} --pgsql-user=postgres \
                    --pgsql-db=postgres --table-size={rows} --threads=16 --rand-type=uniform --time={seconds} run"
                );
                number_after("transactions:", Command::new("sysbench").args(flags.split(' ')))
                    / f64::from(seconds)
            }
        }
    }
}

fn number_after(label: &str, command: &mut Command) -> f64 {
    let output = command.output().unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    let number = text.split_once(label).and_then(|(_, rest)| rest.split_whitespace().next()?.parse().ok());
    number.filter(|_| output.status.success()).unwrap_or_else(|| panic!("{command:?} failed: {text}"))
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
