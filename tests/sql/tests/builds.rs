//! Indexes, constraints and views of a table that is too large for one transaction.

use std::cell::Cell;

use kvcluster::{Client, Scan};
use sql_catalog::keys;
use sql_tests::{Connection, Gateway, Protocol};
use testing::{Signal, wait_until};

use crate::operation::client;

const ROWS: u32 = 12_000;

async fn load(connection: &mut Connection) {
    connection.rows("CREATE TABLE t (id int PRIMARY KEY, k int, u int)").await;
    for first in (0..ROWS).step_by(4000) {
        connection
            .rows(&format!(
                "INSERT INTO t SELECT n, n % 100, n FROM generate_series({first}, {first} + 3999) n"
            ))
            .await;
    }
}

async fn first_key(client: &Client, prefix: &[u8]) -> Option<bytes::Bytes> {
    let page = client.scan(&Scan::prefix(prefix.to_vec()).limit(1)).await.unwrap();
    page.rows.into_iter().next().map(|row| row.key)
}

/// Asserts that the index of a column has exactly the rows of the table.
async fn assert_indexed(connection: &mut Connection, column: &str) {
    let query = |key: &str| {
        format!("SELECT count(*), sum(id::bigint * {column}) FROM t WHERE {key} BETWEEN 0 AND 999999")
    };
    let plan = connection.rows(&format!("EXPLAIN {}", query(column))).await.concat();
    assert!(plan.contains(&format!("t_{column}_idx")), "{plan}");
    assert_eq!(
        connection.rows(&query(column)).await,
        connection.rows(&query(&format!("{column} + 0"))).await
    );
}

#[tokio::test]
async fn writers_go_on_during_builds() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let other = Gateway::start(&cluster, &[]).await;
    let (mut builder, mut writer) = (gateway.connect().await, other.connect().await);
    load(&mut builder).await;
    let is_done = Cell::new(false);
    let build = async {
        builder.rows("CREATE INDEX ON t (k)").await;
        builder.rows("CREATE UNIQUE INDEX ON t (u)").await;
        builder.rows("CREATE MATERIALIZED VIEW some_rows AS SELECT u FROM t WHERE k < 50").await;
        builder.rows("CREATE MATERIALIZED VIEW sums AS SELECT k, sum(u) FROM t GROUP BY k").await;
        is_done.set(true);
    };
    let write = async {
        let mut round = 0;
        while !is_done.get() {
            round += 1;
            let (id, new) = (round * 7919 % ROWS, ROWS + round);
            let statement = match round % 4 {
                0 => format!("UPDATE t SET k = k + 1, u = {new} WHERE id = {id}"),
                1 => format!("DELETE FROM t WHERE id = {id}"),
                2 => format!("INSERT INTO t VALUES ({new}, 5, {new})"),
                _ => format!("UPDATE t SET id = -id WHERE id = {id}"),
            };
            writer.rows(&statement).await;
        }
        round
    };
    let ((), rounds) = tokio::join!(build, write);
    assert!(rounds >= 4, "only {rounds} writes got through");
    assert_indexed(&mut writer, "k").await;
    assert_indexed(&mut writer, "u").await;
    assert_eq!(writer.rows("CALL kv_check()").await.len(), 4);
    assert_eq!(writer.rows("SELECT sum(sum) FROM sums").await, writer.rows("SELECT sum(u) FROM t").await);
}

#[tokio::test]
async fn a_failed_build_leaves_nothing() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    load(&mut connection).await;
    connection.rows(&format!("INSERT INTO t VALUES ({ROWS}, 0, 0)")).await;
    assert_eq!(connection.query("CREATE UNIQUE INDEX ON t (u)").await.state(), Some("23505"));
    assert_eq!(connection.rows("SELECT indexname FROM pg_indexes WHERE tablename = 't'").await, ["t_pkey"]);

    connection.rows("DELETE FROM t WHERE id = 0").await;
    connection.rows("CREATE UNIQUE INDEX ON t (u)").await;
    assert_indexed(&mut connection, "u").await;
    assert_eq!(connection.query("INSERT INTO t VALUES (-1, 0, 11999)").await.state(), Some("23505"));
}

#[tokio::test]
async fn constraints_are_validated_in_steps() {
    let (_cluster, gateway) = Gateway::with_node(&["--memory-bytes", "64MiB"]).await;
    let mut connection = gateway.connect().await;
    load(&mut connection).await;
    connection.rows("CREATE TABLE heap AS SELECT id AS n FROM t").await;
    for (constraint, wrong, state) in [
        ("CHECK (n >= 0)", "-1", "23514"),
        ("NOT NULL n", "NULL", "23502"),
        ("FOREIGN KEY (n) REFERENCES t", "99999", "23503"),
        ("PRIMARY KEY (n)", "5", "23505"),
    ] {
        let (add, insert) =
            (format!("ALTER TABLE heap ADD {constraint}"), format!("INSERT INTO heap VALUES ({wrong})"));
        connection.rows(&insert).await;
        assert_eq!(connection.query(&add).await.state(), Some(state), "{add}");
        connection.rows(&format!("DELETE FROM heap WHERE n IS NOT DISTINCT FROM {wrong}")).await;
        connection.rows(&add).await;
        connection.rows("INSERT INTO heap SELECT 5 WHERE NOT EXISTS (SELECT FROM heap WHERE n = 5)").await;
        assert_eq!(connection.query(&insert).await.state(), Some(state), "{add}");
    }
    assert_eq!(connection.rows("SELECT count(*) FROM heap WHERE n < 99999").await, [ROWS.to_string()]);
}

#[tokio::test]
async fn another_gateway_ends_the_build_of_one_that_has_died() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let (mut builder, mut other) = (first.connect().await, second.connect().await);
    load(&mut builder).await;
    let client = client(&cluster).await;
    let kill = async {
        while first_key(&client, keys::STATEMENTS).await.is_none() {}
        first.signal(Signal::KILL);
    };
    let view = "CREATE MATERIALIZED VIEW v AS SELECT k, sum(u) FROM t GROUP BY k";
    let (response, ()) = tokio::join!(builder.send(view, Protocol::Simple), kill);
    assert!(response.is_err(), "{response:?}");
    other.rows("UPDATE t SET u = u + 1 WHERE id IN (0, 11900)").await;
    let is_built = async || first_key(&client, keys::STATEMENTS).await.is_none().then_some(());
    wait_until("the view is built", is_built).await;
    assert_eq!(other.rows("SELECT sum FROM v WHERE k = 0").await, ["714002"]);
    assert_eq!(other.rows("CALL kv_check()").await, [format!("v|{ROWS}")]);
}

#[tokio::test]
async fn the_check_names_what_differs_from_its_table() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut connection, client) = (gateway.connect().await, client(&cluster).await);
    connection.rows("CREATE TABLE t (id int PRIMARY KEY, k int); INSERT INTO t VALUES (1, 1), (2, 1)").await;
    connection.rows("CREATE INDEX i ON t (k); CREATE MATERIALIZED VIEW v AS SELECT sum(k) FROM t").await;
    assert_eq!(connection.rows("CALL kv_check('T')").await, ["i|2", "v|2"]);
    assert_eq!(connection.query("CALL kv_check('v')").await.state(), Some("42809"));
    assert_eq!(connection.query("CALL kv_check('missing')").await.state(), Some("42P01"));

    let id = connection.rows("SELECT 't'::regclass::oid").await[0].parse().unwrap();
    client.delete(first_key(&client, &keys::table_prefix(id)).await.unwrap()).await.unwrap();
    let failure = connection.query("CALL kv_check()").await.failure.unwrap();
    assert_eq!(
        (&*failure.state, &*failure.message),
        ("XX002", r#"these differ from their tables: "i", "v""#)
    );
}

#[tokio::test]
async fn a_build_starts_over_if_its_text_changes_its_meaning() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut builder, mut other, client) =
        (gateway.connect().await, gateway.connect().await, client(&cluster).await);
    load(&mut builder).await;
    builder.rows("CREATE TYPE mood AS ENUM ('a', 'b'); ALTER TABLE t ADD m mood DEFAULT 'a'").await;
    let id = builder.rows("SELECT 't'::regclass::oid").await[0].parse().unwrap();
    let last = Scan::prefix(keys::table_prefix(id)).reverse().limit(1);
    let last_key = async || client.scan(&last).await.unwrap().rows.remove(0).key;
    let last_row = last_key().await;
    let swap = async {
        while last_key().await == last_row {}
        other.rows("ALTER TYPE mood RENAME VALUE 'a' TO 'x'; ALTER TYPE mood RENAME VALUE 'b' TO 'a'").await;
    };
    tokio::join!(builder.rows("CREATE MATERIALIZED VIEW v AS SELECT id FROM t WHERE m = 'a'"), swap);
    assert_eq!(other.rows("SELECT count(*) FROM v").await, ["0"]);
}
