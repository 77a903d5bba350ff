//! The data that `DROP` and `TRUNCATE` leave to the background.

use kvcluster::{Scan, Watch};
use sql_catalog::keys;
use sql_tests::Gateway;

use crate::operation::client;

/// A statement leaves a job for each table and index. With a write for each of them, the jobs would pile up.
#[tokio::test]
async fn small_tables_are_deleted_together() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut connection, client) = (gateway.connect().await, client(&cluster).await);
    let tables = Vec::from_iter((0..20).map(|number| format!("t{number}")));
    for (number, table) in tables.iter().enumerate() {
        connection.rows(&format!("CREATE TABLE {table} (a int PRIMARY KEY, b int UNIQUE)")).await;
        let rows = if number == 3 { 700 } else { number % 4 };
        connection.rows(&format!("INSERT INTO {table} SELECT n, n FROM generate_series(1, {rows}) n")).await;
    }
    let mut jobs = client.watch(Watch::prefix(keys::JOBS)).await.unwrap();
    // The jobs of a table that is also dropped overlap.
    connection.rows(&format!("TRUNCATE {}; DROP TABLE t1", tables.join(", "))).await;

    let (mut added, mut done, mut writes) = (0, 0, 0);
    while added == 0 || done < added {
        for events in jobs.next().await.unwrap().transactions() {
            let deleted = events.iter().filter(|event| event.value.is_none()).count();
            (added, done) = (added + events.len() - deleted, done + deleted);
            writes += usize::from(deleted > 0);
        }
    }
    assert!(added >= 40 && writes <= 4, "{added} jobs ended in {writes} writes");
    assert_eq!(client.scan(&Scan::prefix(&b"\xffsql/t"[..])).await.unwrap().rows, []);
}
