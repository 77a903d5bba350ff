//! Ids and sequences after a forced recovery. The simulation tries more ways to lose writes.

use bytes::Bytes;
use kvcluster::Scan;
use sql_catalog::keys;
use sql_tests::{Connection, Gateway};
use testing::{Cluster, Options, wait_until};

use crate::commits::state;
use crate::operation::{client, kvctl};

async fn number(connection: &mut Connection, sql: &str) -> i64 {
    connection.rows(sql).await[0].parse().unwrap()
}

#[tokio::test]
async fn gateway_that_runs_through_a_recovery_starts_afresh() {
    let mut cluster = Cluster::start(3, Options::default()).await;
    let gateway = Gateway::start(&cluster, &[]).await;
    let mut old = gateway.connect().await;
    old.rows("CREATE TABLE t (id serial); INSERT INTO t DEFAULT VALUES").await;
    let survivor = cluster.leader().await.node;
    let lost = Vec::from_iter((1..=3).filter(|node| *node != survivor));
    lost.iter().for_each(|node| cluster.node_mut(*node).kill());
    let address = cluster.node(survivor).peer_address();
    cluster.nodes.retain(|node| node.peer_address() == address);
    let plan = kvctl(&cluster, &["recover", "plan", &format!("--lost={},{}", lost[0], lost[1])]).await;
    let (_, flags) = plan.trim_end().rsplit_once("recover apply ").unwrap();
    kvctl(&cluster, &Vec::from_iter(["recover", "apply"].into_iter().chain(flags.split(' ')))).await;

    // Its cached catalog and ids belong to the former cluster.
    assert_eq!(old.exchange(&[]).await.unwrap().state(), Some("57P01"));
    let mut new =
        wait_until("it has started afresh", async || Connection::open(gateway.address).await.ok()).await;
    let id = number(&mut new, "INSERT INTO t DEFAULT VALUES RETURNING id").await;
    assert!((8_000_000..17_000_000).contains(&id), "{id}");
    assert_eq!(new.rows("CALL kv_check(); SELECT count(*) FROM t").await, ["2"]);
}

/// Returns a cluster whose rows are newer than its other keys, as a forced recovery under version 0.2.0 could leave it.
async fn with_newer_rows() -> Cluster {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut connection, client) = (gateway.connect().await, client(&cluster).await);
    connection.rows("CREATE TABLE log (line text); CREATE TABLE t (id serial PRIMARY KEY)").await;
    connection.rows("INSERT INTO log VALUES ('first'); INSERT INTO t VALUES (DEFAULT), (2147483647)").await;
    let others = Scan::range(keys::PREFIX, keys::TABLES);
    let kept = client.scan(&others).await.unwrap().rows;
    let later = Gateway::start(&cluster, &[]).await;
    let lost = "CREATE TABLE salaries AS SELECT 'secret'; INSERT INTO log VALUES ('second'); INSERT INTO t DEFAULT VALUES";
    later.connect().await.rows(lost).await;
    drop((gateway, later));
    for row in client.scan(&others).await.unwrap().rows {
        client.delete(row.key).await.unwrap();
    }
    for row in kept.into_iter().filter(|row| row.key != keys::REPAIR && row.key != keys::REPAIRED) {
        client.put(row.key, row.value).await.unwrap();
    }
    cluster
}

#[tokio::test]
async fn earlier_recovery_is_healed_and_its_orphans_are_reported() {
    let cluster = with_newer_rows().await;
    let gateway = Gateway::start(&cluster, &[]).await;
    let mut connection = gateway.connect().await;
    assert_eq!(
        connection.rows("INSERT INTO log VALUES ('third'); TABLE log").await,
        ["first", "second", "third"]
    );
    assert_eq!(connection.rows("CREATE TABLE products (title text); TABLE products").await, [""; 0]);
    // An upgrade skips only what rows have, and not up to a number that was chosen by hand.
    assert_eq!(number(&mut connection, "INSERT INTO t DEFAULT VALUES RETURNING id").await, 3);

    let failure = connection.query("CALL kv_check()").await.failure.unwrap();
    assert!(failure.state == "XX001" && failure.message.contains("belong to no table"), "{failure:?}");
    connection.rows("CREATE ROLE shop; SET ROLE shop").await;
    assert_eq!(state(&mut connection, "CALL kv_repair()").await, "42501");
    connection.rows("RESET ROLE").await;
    connection.rows("CALL kv_repair()").await;
    assert_eq!(connection.rows("CALL kv_check(); SELECT count(*) FROM log").await, ["3"]);
}

#[tokio::test]
async fn the_check_notices_counters_that_are_behind() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut connection, client) = (gateway.connect().await, client(&cluster).await);
    connection.rows("CREATE TABLE t (id serial); INSERT INTO t VALUES (DEFAULT), (7)").await;
    for (key, what) in [(keys::IDS, "object ids"), (keys::ROW_IDS, "row ids")] {
        // A number that was chosen by hand is worth only a warning.
        connection.rows("CALL kv_check()").await;
        client.put(key, Bytes::copy_from_slice(&1_i64.to_be_bytes())).await.unwrap();
        let failure = connection.query("CALL kv_check()").await.failure.unwrap();
        assert!(failure.state == "XX001" && failure.message.contains(what), "{failure:?}");
        connection.rows("CALL kv_repair()").await;
    }
    assert_eq!(number(&mut connection, "INSERT INTO t DEFAULT VALUES RETURNING id").await, 8);
    connection.rows("CALL kv_check()").await;
}
