//! What commits test, and their limits, with two gateways on a real node.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use sql_tests::{Connection, Gateway};
use testing::Cluster;

pub async fn two_gateways() -> (Cluster, [Gateway; 2], Connection, Connection) {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let (a, b) = (first.connect().await, second.connect().await);
    (cluster, [first, second], a, b)
}

pub async fn state(connection: &mut Connection, sql: &str) -> String {
    connection.query(sql).await.state().unwrap_or("none").to_owned()
}

#[tokio::test]
async fn child_depends_only_on_the_existence_of_its_parent() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE TABLE p (id int PRIMARY KEY, n int); INSERT INTO p VALUES (1, 0), (2, 0)").await;
    b.rows("CREATE TABLE c (p int REFERENCES p)").await;

    a.rows("BEGIN; INSERT INTO c VALUES (1)").await;
    b.rows("UPDATE p SET n = 1").await;
    assert_eq!(state(&mut a, "COMMIT").await, "none");

    a.rows("BEGIN; INSERT INTO c VALUES (2)").await;
    b.rows("DELETE FROM p WHERE id = 2").await;
    assert_eq!(state(&mut a, "COMMIT").await, "40001");
    assert_eq!(b.rows("SELECT p FROM c").await, ["1"]);
}

#[tokio::test]
async fn open_transaction_maintains_an_index_that_is_created_meanwhile() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE TABLE t (id serial PRIMARY KEY, n int)").await;
    assert_eq!(a.rows("BEGIN; INSERT INTO t (n) VALUES (7) RETURNING id").await, ["1"]);
    b.rows("CREATE UNIQUE INDEX ON t (n)").await;
    a.rows("COMMIT").await;
    assert_eq!(b.rows("SELECT id FROM t WHERE n = 7").await, ["1"]);
    assert_eq!(state(&mut b, "INSERT INTO t (n) VALUES (7)").await, "23505");
}

#[tokio::test]
async fn replay_renews_only_the_values_that_the_client_has_not_seen() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE SEQUENCE s; CREATE TABLE t (n bigint, at timestamptz, grew bool)").await;
    a.rows("INSERT INTO t VALUES (0, now(), true)").await;
    let update = "UPDATE t SET n = nextval('s'), at = clock_timestamp(), grew = clock_timestamp() > at";
    assert_eq!(a.rows("BEGIN; SELECT nextval('s')").await, ["1"]);
    a.rows(update).await;
    b.rows(update).await;
    assert_eq!(a.rows("COMMIT; SELECT n, grew FROM t").await, ["4|t"]);
}

#[tokio::test]
async fn replay_repeats_neither_a_signal_nor_a_statement_that_timed_out() {
    let (_cluster, gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE TABLE t (n int); INSERT INTO t VALUES (0)").await;
    let mut victim = gateways[0].connect().await;
    let pid = victim.rows("SELECT pg_backend_pid()").await.concat();
    assert_eq!(a.rows(&format!("BEGIN; SELECT pg_terminate_backend({pid})")).await, ["t"]);
    a.rows("UPDATE t SET n = n + 1").await;
    let mut observer = gateways[0].connect().await;
    while !observer.rows(&format!("SELECT 1 FROM pg_stat_activity WHERE pid = {pid}")).await.is_empty() {}
    b.rows("UPDATE t SET n = n + 1").await;
    assert_eq!(a.rows("COMMIT; TABLE t").await, ["2"]);

    a.rows("BEGIN; UPDATE t SET n = n + 1; SAVEPOINT s; SET LOCAL statement_timeout = 50").await;
    assert_eq!(state(&mut a, "SELECT pg_sleep(3600)").await, "57014");
    a.rows("ROLLBACK TO s; SET LOCAL statement_timeout = '20s'").await;
    b.rows("UPDATE t SET n = n + 1").await;
    assert_eq!(state(&mut a, "COMMIT").await, "40001");
}

#[tokio::test]
async fn shared_plan_follows_the_settings_of_each_session() {
    let (_cluster, gateways, mut a, _) = two_gateways().await;
    let sql = "SELECT 1.23456789012345::float8::text";
    assert_eq!(a.rows(sql).await, ["1.23456789012345"]);
    let mut b = gateways[0].connect().await;
    b.rows("SET extra_float_digits = -5").await;
    assert_eq!(b.rows(sql).await, ["1.23456789"]);
}

#[tokio::test]
async fn setval_discards_the_blocks_of_all_gateways() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE SEQUENCE s").await;
    let draw = "SELECT nextval('s') FROM generate_series(1, 1000)";
    let drawn = join_all([a.rows(draw), b.rows(draw)]).await.concat();
    assert_eq!(BTreeSet::from_iter(drawn).len(), 2000);
    a.rows("SELECT setval('s', 100000)").await;
    assert_eq!(b.rows("SELECT nextval('s')").await, ["100001"]);
}

#[tokio::test]
async fn hot_row_loses_no_update_and_fails_nobody() {
    let (_cluster, gateways, mut a, _) = two_gateways().await;
    a.rows("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)").await;
    let clients = gateways.iter().cycle().take(8).map(async |gateway| {
        let mut connection = gateway.connect().await;
        for _ in 0..10 {
            connection.rows("UPDATE t SET n = n + 1 WHERE id = 1").await;
            for statement in ["BEGIN", "UPDATE t SET n = n + 1 WHERE id = 1", "COMMIT"] {
                connection.rows(statement).await;
            }
        }
    });
    join_all(clients).await;
    assert_eq!(a.rows("SELECT n FROM t").await, ["160"]);
}

#[tokio::test]
async fn only_what_exceeds_the_limits_of_the_cluster_is_refused() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut a = gateway.connect().await;
    a.rows("CREATE TABLE t (id int PRIMARY KEY, s text)").await;
    let long_key = "CREATE TABLE k (s text PRIMARY KEY); INSERT INTO k VALUES (repeat('x', 5000))";
    assert_eq!(state(&mut a, long_key).await, "54000");
    a.rows("INSERT INTO t SELECT generate_series(1, 20100)").await;
    // It reads more keys than the cluster tests for one write.
    a.rows("UPDATE t SET s = '' WHERE id % 20000 = 0").await;
    assert_eq!(a.rows("SELECT count(*), count(s) FROM t").await, ["20100|1"]);
    // These are more keys than a write has conditions.
    let keys = "id = ANY (ARRAY(SELECT generate_series(1, 10500)))";
    a.rows(&format!("INSERT INTO t SELECT -count(*) FROM t WHERE {keys}")).await;
    assert_eq!(a.rows("SELECT id FROM t WHERE id < 0").await, ["-10500"]);
}
