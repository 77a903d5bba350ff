//! Tables under the rules that place keys in regions.

use kvcluster::Scan;
use sql_tests::Gateway;

use crate::operation::{client, kvctl};

#[tokio::test]
async fn a_table_keeps_the_prefix_that_a_rule_names() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (id serial PRIMARY KEY, n int)").await;
    let prefix = connection.rows("SELECT kv_prefix('t')").await.remove(0);
    kvctl(&cluster, &["ranges", "layout", "--region", "1=us"]).await;
    kvctl(&cluster, &["ranges", "rule", "set", "--hex", &prefix, "--regions", "us", "--local"]).await;
    for statement in [
        "TRUNCATE t",
        "INSERT INTO t (n) VALUES (1), (2)",
        "ALTER TABLE t ALTER n TYPE text",
        "CREATE INDEX i ON t (n)",
        "CREATE MATERIALIZED VIEW v AS SELECT n, count(*) FROM t GROUP BY n",
        "ALTER TABLE t RENAME TO u",
    ] {
        connection.rows(statement).await;
    }
    assert_eq!(connection.rows("SELECT kv_prefix('u'), count(*) FROM u").await, [format!("{prefix}|2")]);

    // Two rows, two entries of the index, and two groups of the view.
    let rows = client(&cluster).await.scan(&Scan::prefix(&b"\xffsql/t"[..])).await.unwrap().rows;
    let digits = |key: &[u8]| Vec::from_iter(key.iter().map(|byte| format!("{byte:02x}"))).concat();
    assert!(rows.len() >= 6 && rows.iter().all(|row| digits(&row.key).starts_with(&prefix)), "{rows:?}");

    for other in ["i", "v", "t_id_seq", "pg_class"] {
        assert_eq!(connection.query(&format!("SELECT kv_prefix('{other}')")).await.state(), Some("42809"));
    }
    assert_eq!(connection.query("SELECT kv_prefix('t')").await.state(), Some("42P01"));
    assert_eq!(connection.rows("SELECT 1 WHERE kv_prefix(999999::oid) IS NULL").await, ["1"]);
}
