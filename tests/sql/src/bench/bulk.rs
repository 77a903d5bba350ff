//! Statements that handle all rows of a table.

use std::fmt::Write;
use std::net::SocketAddr;
use std::time::Instant;

use super::await_tidiness;
use crate::Connection;

/// Each statement with its name. `{rows}` stands for the number of rows.
const STATEMENTS: [(&str, &str); 7] = [
    ("`COPY` into an empty table", "COPY t FROM STDIN"),
    ("`CREATE TABLE AS`", "CREATE TABLE copied AS TABLE t"),
    ("`CREATE INDEX` on `n`", "CREATE INDEX ON copied (n)"),
    ("`UPDATE` of all rows", "UPDATE t SET n = n + 1"),
    ("`COPY` into a table that has rows", "COPY filled FROM STDIN"),
    ("`INSERT … SELECT` into a table that has rows", "INSERT INTO t SELECT id + {rows}, n, s FROM copied"),
    ("`DELETE` of all rows", "DELETE FROM filled"),
];
const SCHEMA: &str = "CREATE TABLE t (id int PRIMARY KEY, n int, s text);
    CREATE TABLE filled (LIKE t INCLUDING ALL); INSERT INTO filled VALUES (0, 0, '')";

/// Prints the seconds of each statement on a gateway and on PostgreSQL. A statement begins once the cluster has ended the
/// background work of the one before.
pub async fn run(client: &kvcluster::Client, servers: [SocketAddr; 2], rows: u32) {
    let mut data = String::new();
    for id in 1..=rows {
        writeln!(data, "{id}\t{}\tthe text of row {id}", id.wrapping_mul(2_654_435_761) >> 1).unwrap();
    }
    let mut connections = Vec::new();
    for server in servers {
        let mut connection = Connection::open(server).await.unwrap();
        connection.rows("SET statement_timeout = 0").await;
        connection.rows(SCHEMA).await;
        connections.push(connection);
    }
    for (name, sql) in STATEMENTS {
        let (sql, mut seconds) = (sql.replace("{rows}", &rows.to_string()), Vec::new());
        for connection in connections.iter_mut().rev() {
            let start = Instant::now();
            let response = match sql.starts_with("COPY") {
                true => connection.copy(&sql, data.as_bytes()).await,
                false => connection.query(&sql).await,
            };
            assert_eq!(response.failure, None, "{sql}");
            seconds.push(start.elapsed().as_secs_f64());
        }
        let (start, [theirs, ours]) = (Instant::now(), [seconds[0], seconds[1]]);
        await_tidiness(client).await;
        let after = start.elapsed().as_secs_f64();
        println!("| {rows} | {name} | {ours:.1} | {after:.1} | {theirs:.1} | {:.2} |", theirs / ours);
    }
    for connection in &mut connections {
        connection.rows("DROP TABLE t, filled, copied").await;
    }
}
