//! Transactions that do not fit into one write, on a real node.

use std::cell::Cell;

use sql_catalog::keys;
use sql_tests::{Gateway, Protocol};
use testing::{Signal, wait_until};

const SETUP: &str = "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n); \
    INSERT INTO t SELECT generate_series(1, 6000), 0";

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
    let client = kvcluster::Client::connect([cluster.nodes[0].client_address().to_string()]).await.unwrap();
    let is_locked = async || client.get(keys::LOCK).await.unwrap().value.map(drop);
    let kill = async {
        wait_until("the table is locked", is_locked).await;
        first.signal(Signal::KILL);
    };
    let (response, ()) = tokio::join!(large.send("UPDATE t SET n = n + 1", Protocol::Simple), kill);
    assert!(response.is_err(), "{response:?}");
    other.rows("INSERT INTO t VALUES (0, -1)").await;
    assert_eq!(other.rows("SELECT count(*), count(DISTINCT n) FROM t WHERE n >= 0").await, ["6000|1"]);
    assert_eq!(is_locked().await, None);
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
async fn memory_is_the_limit() {
    let (_cluster, gateway) = Gateway::with_node(&["--memory-bytes", "64MiB"]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (s text)").await;
    let endless = "INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 1000000000)";
    assert_eq!(connection.query(endless).await.state(), Some("53200"));
    // Only an empty table is loaded in pieces.
    connection.rows("INSERT INTO t VALUES ('')").await;
    assert_eq!(connection.copy("COPY t FROM STDIN", &vec![b'x'; 20 << 20]).await.state(), Some("53200"));
    assert_eq!(connection.rows("SELECT count(*) FROM t").await, ["1"]);
}
