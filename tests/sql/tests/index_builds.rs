//! `CREATE INDEX` on a table that is too large for one transaction.

use std::cell::Cell;

use sql_tests::{Connection, Gateway};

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
