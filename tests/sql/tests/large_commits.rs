//! Transactions that do not fit into one write, on a real node.

use std::cell::Cell;
use std::time::Duration;

use kvcluster::Scan;
use sql_catalog::keys;
use sql_tests::{Gateway, Protocol};
use testing::{Cluster, Options, Signal, at_full_length, wait_until, wait_within};

use crate::operation::{client, kvctl};
use crate::protocol::script::encode;

const SETUP: &str = "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n); \
    INSERT INTO t SELECT generate_series(1, 6000), 0";

/// Returns how many records of staged commits there are, if a node answers.
async fn records(client: &kvcluster::Client) -> Option<usize> {
    Some(client.scan(&Scan::prefix(keys::OWNERS)).await.ok()?.rows.len())
}

#[tokio::test]
async fn others_see_all_of_it_or_nothing_and_lose_no_write() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let (mut large, mut small, mut reader) =
        (first.connect().await, second.connect().await, second.connect().await);
    large.rows(SETUP).await;
    cluster.split(&keys::table_prefix(0)).await;
    let (is_done, mut increments) = (Cell::new(false), 0);
    let update = async {
        large.rows("UPDATE t SET n = n + 1").await;
        is_done.set(true);
    };
    let write = async {
        while !is_done.get() {
            small.rows("UPDATE t SET n = n + 1 WHERE id = 3000").await;
            increments += 1;
        }
    };
    let read = async {
        while !is_done.get() {
            assert_eq!(reader.rows("SELECT count(DISTINCT n) FROM t WHERE id IN (1, 6000)").await, ["1"]);
        }
    };
    tokio::join!(update, write, read);
    assert_eq!(
        small.rows("SELECT count(*), sum(n) FROM t WHERE n > 0").await,
        [format!("6000|{}", 6000 + increments)]
    );
}

#[tokio::test]
async fn another_gateway_ends_the_commit_of_one_that_has_died() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let (mut large, mut other) = (first.connect().await, second.connect().await);
    large.rows(SETUP).await;
    let client = client(&cluster).await;
    wait_until("the setup is resolved", async || (records(&client).await? == 0).then_some(())).await;
    let kill = async {
        wait_until("the commit has begun", async || (records(&client).await? == 1).then_some(())).await;
        first.signal(Signal::KILL);
    };
    let (response, ()) = tokio::join!(large.send("UPDATE t SET n = n + 1", Protocol::Simple), kill);
    assert!(response.is_err(), "{response:?}");
    other.rows("INSERT INTO t VALUES (0, -1)").await;
    assert_eq!(other.rows("SELECT count(*), count(DISTINCT n) FROM t WHERE n >= 0").await, ["6000|1"]);
    other.rows("UPDATE t SET n = 7").await;
    wait_until("the records are gone", async || (records(&client).await? == 0).then_some(())).await;
}

#[tokio::test]
async fn a_replay_that_fails_gives_up_the_lock() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut large, mut other) = (gateway.connect().await, gateway.connect().await);
    large.rows("CREATE TABLE t (id int PRIMARY KEY)").await;
    large.rows("BEGIN; SAVEPOINT s; SELECT 1").await;
    other.rows("INSERT INTO t VALUES (7)").await;
    let response = large.query("INSERT INTO t SELECT generate_series(1, 10100); COMMIT").await;
    assert_eq!((response.state(), response.status), (Some("23505"), 'E'));
    other.rows("SET statement_timeout = '30s'").await;
    other.rows("INSERT INTO t VALUES (8)").await;
}

#[tokio::test]
async fn rows_may_be_as_large_as_a_value() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t AS SELECT generate_series(1, 6) AS id, repeat('x', 1048550) AS s").await;
    connection.rows("ALTER TABLE t ADD PRIMARY KEY (id)").await;
    assert_eq!(connection.rows("SELECT sum(length(s)) FROM t WHERE id > 1").await, ["5242750"]);
}

#[tokio::test]
async fn values_may_be_larger_than_a_write() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    let value = "repeat('0123456789', 2000000)";
    connection
        .rows(&format!("CREATE TABLE t (id int PRIMARY KEY, s text); INSERT INTO t VALUES (1, {value})"))
        .await;
    connection.rows("UPDATE t SET id = 2").await;
    assert_eq!(connection.rows(&format!("SELECT id, s = {value} FROM t")).await, ["2|t"]);
    connection.rows("CALL kv_check()").await;
}

#[tokio::test]
async fn scratch_space_is_the_limit() {
    let (_cluster, gateway) =
        Gateway::with_node(&["--memory-bytes", "64MiB", "--scratch-bytes", "80MiB"]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (s text)").await;
    let endless = "INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 1000000000)";
    assert_eq!(connection.query(endless).await.state(), Some("53400"));
    // Only an empty table is loaded without scratch space.
    connection.rows("INSERT INTO t VALUES ('')").await;
    let lines = format!("{}\n", "x".repeat(10_000)).repeat(2000);
    assert_eq!(connection.copy("COPY t FROM STDIN", lines.as_bytes()).await.failure, None);
    assert_eq!(connection.rows("SELECT count(*) FROM t").await, ["2001"]);
}

/// With `KVCLUSTER_FULL_LENGTH`, the transaction updates 20 million rows.
#[tokio::test]
async fn it_outlives_a_node_and_a_gateway_and_every_backup_is_whole() {
    let (rows, patience) = if at_full_length() {
        (20_000_000, Duration::from_hours(2))
    } else {
        (30_000, Duration::from_mins(2))
    };
    let mut cluster = Cluster::start(3, Options::default()).await;
    let flags = ["--memory-bytes", if at_full_length() { "256MiB" } else { "64MiB" }];
    let (first, second) = (Gateway::start(&cluster, &flags).await, Gateway::start(&cluster, &flags).await);
    let (mut large, mut other) = (first.connect().await, second.connect().await);
    for (table, rows) in [("t", rows), ("u", 12_000)] {
        let fill = format!("INSERT INTO {table} SELECT generate_series(1, {rows}), 0");
        large.rows(&format!("CREATE TABLE {table} (id int PRIMARY KEY, n int); {fill}")).await;
    }
    let (client, places) = (client(&cluster).await, tempfile::tempdir().unwrap());
    let place = |name: &str| places.path().join(name).to_str().unwrap().to_owned();
    let await_records = async |what, is_wanted: fn(usize) -> bool| {
        wait_within(patience, what, async || records(&client).await.filter(|count| is_wanted(*count))).await
    };
    await_records("the setup is resolved", |count| count == 0).await;
    kvctl(&cluster, &["backup", &place("before")]).await;

    let faults = async {
        await_records("the commit has begun", |count| count > 0).await;
        other.write(&encode("Query UPDATE u SET n = n + 1")).await;
        cluster.nodes[2].kill();
        cluster.nodes[2].start();
        kvctl(&cluster, &["backup", &place("during")]).await;
        second.signal(Signal::KILL);
        cluster.nodes[1].kill();
        cluster.nodes[1].start();
    };
    tokio::join!(large.rows("UPDATE t SET n = n + 1"), faults);
    kvctl(&cluster, &["backup", &place("after")]).await;

    for (name, values) in [("before", &[0][..]), ("during", &[0, 1]), ("after", &[1])] {
        let restored = Cluster::empty(1, Options::default()).await;
        kvctl(&restored, &["restore", &place(name)]).await;
        let gateway = Gateway::start(&restored, &flags).await;
        let mut connection = gateway.connect().await;
        let groups = connection.rows("SELECT n, count(*) FROM t GROUP BY n").await;
        assert!(values.iter().any(|n| groups == [format!("{n}|{rows}")]), "{name}: {groups:?}");
        assert_eq!(connection.rows("SELECT count(*), count(DISTINCT n) FROM u").await, ["12000|1"], "{name}");
    }
}
