//! Runs statements on PostgreSQL and on kv-sql, and compares the responses.

use std::fmt::Write;

use testing::Cluster;

use crate::{Connection, Gateway, Postgres, Protocol, Response};

/// The rows of a response that a report shows.
const SHOWN: usize = 8;

/// Both servers.
#[derive(Debug)]
pub struct Oracle {
    /// The server that is right.
    pub postgres: Postgres,
    /// The server under test.
    pub gateway: Gateway,
    _cluster: Cluster,
}

impl Oracle {
    /// Starts both.
    pub async fn start() -> Self {
        let (postgres, (cluster, gateway)) = tokio::join!(Postgres::start(), Gateway::with_node(&[]));
        Self { postgres, gateway, _cluster: cluster }
    }

    /// Empties both databases, and connects to them.
    pub async fn fresh(&self) -> Pair {
        let mut pair =
            Pair { postgres: self.postgres.connect().await, gateway: self.gateway.connect().await };
        empty_database(&mut pair.postgres).await;
        empty_database(&mut pair.gateway).await;
        pair
    }
}

/// Drops all schemas and roles, and creates the schema `public` again.
pub(crate) async fn empty_database(connection: &mut Connection) {
    let schemas = "SELECT quote_ident(nspname) FROM pg_namespace \
        WHERE left(nspname, 3) <> 'pg_' AND nspname <> 'information_schema'";
    for schema in connection.rows(schemas).await {
        connection.rows(&format!("DROP SCHEMA {schema} CASCADE")).await;
    }
    connection.rows("CREATE SCHEMA public").await;
    for role in connection.rows("SELECT quote_ident(rolname) FROM pg_roles WHERE oid >= 16384").await {
        connection.rows(&format!("REVOKE ALL ON DATABASE postgres FROM {role}; DROP ROLE {role}")).await;
    }
}

/// A connection to each server.
#[derive(Debug)]
pub struct Pair {
    /// The connection to PostgreSQL.
    pub postgres: Connection,
    /// The connection to kv-sql.
    pub gateway: Connection,
}

impl Pair {
    /// Returns the response of PostgreSQL, and then that of kv-sql. Panics if a connection breaks.
    pub async fn responses(&mut self, sql: &str, protocol: Protocol) -> [Response; 2] {
        let both = tokio::join!(self.postgres.send(sql, protocol), self.gateway.send(sql, protocol));
        [both.0, both.1].map(|response| response.unwrap_or_else(|error| panic!("{sql}: {error}")))
    }

    /// Runs a statement on both. Returns their common response, or a description of the difference.
    pub async fn compare(&mut self, sql: &str, protocol: Protocol) -> Result<Response, String> {
        let [mut expected, mut got] = self.responses(sql, protocol).await;
        if !is_ordered(sql) {
            expected.rows.sort();
            got.rows.sort();
        }
        if expected.columns != got.columns && has_inner_query(sql) && self.describe_alike(sql).await {
            // Whether a modifier gets out of an inner query depends on the nodes that PostgreSQL's planner happens to
            // remove. Only the description of the prepared statement is determined.
            got.columns
                .iter_mut()
                .zip(&expected.columns)
                .for_each(|(got, expected)| got.modifier = expected.modifier);
        }
        // What comes before an error depends on the plan.
        let is_same = match expected.state() {
            Some(state) => got.state() == Some(state) && got.status == expected.status,
            None => expected == got,
        };
        if is_same {
            return Ok(expected);
        }
        let (wanted, found) = (describe(&expected, &got), describe(&got, &expected));
        Err(format!("{sql}\n  PostgreSQL: {wanted}\n  kv-sql:     {found}"))
    }

    async fn describe_alike(&mut self, sql: &str) -> bool {
        let both = tokio::join!(self.postgres.describe(sql), self.gateway.describe(sql));
        matches!(both, (Ok(expected), Ok(got)) if expected == got && !expected.is_empty())
    }
}

pub(crate) fn has_inner_query(sql: &str) -> bool {
    sql.contains("(SELECT ") || sql.contains(" UNION ")
}

/// Returns whether the statement has an `ORDER BY` outside parentheses, or fetches from a cursor.
pub(crate) fn is_ordered(sql: &str) -> bool {
    let mut depth = 0;
    let outside = sql.chars().filter(|letter| {
        depth += i32::from(*letter == '(') - i32::from(*letter == ')');
        depth == 0
    });
    let outside = outside.collect::<String>().to_uppercase();
    outside.contains("ORDER BY") || outside.starts_with("FETCH")
}

/// Describes what a response does not have in common with another.
fn describe(response: &Response, other: &Response) -> String {
    let mut text = String::new();
    if response.status != other.status {
        write!(text, "status {} ", response.status).unwrap();
    }
    if let Some(failure) = &response.failure {
        return format!("{text}{} {}", failure.state, failure.message);
    }
    write!(text, "{} ", response.tags.join(", ")).unwrap();
    for (index, column) in response.columns.iter().enumerate() {
        if other.failure.is_none() && other.columns.get(index) != Some(column) {
            write!(text, "column {index} {:?} type {} ({}) ", column.name, column.ty, column.modifier)
                .unwrap();
        }
    }
    let same = response.rows.iter().zip(&other.rows).take_while(|(a, b)| a == b).count();
    if same > 0 {
        write!(text, "after {same} equal rows: ").unwrap();
    }
    let rows = response.lines().into_iter().skip(same).take(SHOWN);
    text + &format!("{:?}", Vec::from_iter(rows.map(|row| row.chars().take(400).collect::<String>())))
}
