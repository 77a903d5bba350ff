//! Cancel requests, timeouts, and clients that stall.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use sql_tests::{Connection, Gateway};
use testing::{Cluster, Options, wait_until};
use tokio::time::timeout;

use crate::protocol::script::{converse, encode};

/// Each takes minutes, in another part of the gateway.
const SLOW: [&str; 9] = [
    "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 100000) b",
    "SELECT count(md5(repeat('x', 4000000 + g))) FROM generate_series(1, 100000) g",
    "SELECT count(factorial(32000 - g % 2)) FROM generate_series(1, 100000) g",
    "SELECT repeat('a', 3000000) LIKE '%' || repeat('a_', 100000) || 'b%'",
    "SELECT length(regexp_replace(repeat('a', 1000000), 'a*b|a', 'x', 'g'))",
    "SELECT count(gcd(7::numeric ^ (60000 + g), 3::numeric ^ (100000 + g))) FROM generate_series(1, 5000) g",
    "SELECT repeat('a', 30000) LIKE ANY (array_fill('%b'::text, ARRAY[200000]))",
    "SELECT count(*) FROM generate_series(1, 100000) g \
     WHERE repeat('a', 30000) || g LIKE ANY (array_fill('%b'::text, ARRAY[1000]))",
    "DECLARE c CURSOR WITH HOLD FOR SELECT g FROM generate_series(1, 1000000000) g WHERE g % 100000000 = 0",
];
/// What counts as soon on a busy machine.
const SOON: Duration = Duration::from_secs(10);

/// Cancels the statement of a connection. A request that overtakes its statement has no effect, so it is repeated.
async fn cancel(gateway: &Gateway, connection: &mut Connection) -> Option<String> {
    let request = connection.cancel_request();
    let repeat = async {
        loop {
            assert_eq!(converse(gateway.address, &request).await, [""; 0]);
        }
    };
    tokio::select! {
        response = timeout(SOON, connection.exchange(&[])) => Some(response.ok()?.unwrap().failure?.state),
        () = repeat => None,
    }
}

#[tokio::test]
async fn slow_statements_time_out() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    for sql in SLOW {
        connection.rows("SET statement_timeout = '100ms'").await;
        assert_eq!(timeout(SOON, connection.query(sql)).await.expect(sql).state(), Some("57014"), "{sql}");
    }
}

#[tokio::test]
async fn timeout_stops_a_single_long_call() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows("SET statement_timeout = '100ms'").await;
    for function in ["gcd", "lcm"] {
        let sql = format!("SELECT {function}(7::numeric ^ 150000, 3::numeric ^ 270000)");
        let response = timeout(Duration::from_secs(3), connection.query(&sql)).await.expect(function);
        assert_eq!(response.state(), Some("57014"), "{function}");
    }
}

#[tokio::test]
async fn timeout_stops_binding_and_planning() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows("SET statement_timeout = '100ms'").await;
    let literals = ["'1e131071'::numeric IS NULL"; 1000].join(", ");
    let constant = format!("'{}' LIKE '%{}b'", "a".repeat(100_000), "a".repeat(50_000));
    for list in [literals, constant] {
        let request = [encode(&format!("Parse | SELECT {list}")), encode("Sync")].concat();
        let failure = connection.exchange(&request).await.unwrap().failure;
        assert_eq!(failure.map(|failure| failure.state).as_deref(), Some("57014"), "{list:.50}");
    }
}

#[tokio::test]
async fn slow_statements_starve_nobody_and_can_be_canceled() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut busy = join_all(SLOW.map(|_| gateway.connect())).await;
    for (connection, sql) in busy.iter_mut().zip(SLOW) {
        connection.write(&encode(&format!("Query {sql}"))).await;
    }
    let quick = async { gateway.connect().await.rows("CREATE TABLE t AS SELECT 1; TABLE t").await };
    assert_eq!(timeout(SOON, quick).await.unwrap(), ["1"]);
    for (connection, sql) in busy.iter_mut().zip(SLOW) {
        assert_eq!(cancel(&gateway, connection).await.as_deref(), Some("57014"), "{sql}");
    }
}

#[tokio::test]
async fn long_computations_leave_a_thread_for_cancel_requests() {
    // Statements get six threads: two as for two cores, and four spare ones with this memory.
    let cluster = Cluster::start(1, Options::default()).await;
    let settings = [("TOKIO_WORKER_THREADS", "2"), ("KV_SQL_MEMORY_BYTES", "256MiB")];
    let gateway = Gateway::spawn(Gateway::command(&cluster).envs(settings)).await;
    let (mut probe, mut busy) = (gateway.connect().await, join_all((0..10).map(|_| gateway.connect())).await);
    for connection in &mut busy {
        connection.write(&encode(&format!("Query {}", SLOW[3]))).await;
    }
    let unanswered = async || timeout(Duration::from_secs(1), probe.query("SELECT 1")).await.err();
    wait_until("all threads are busy", unanswered).await;
    // A session without a thread answers only after another has ended, and any of them may be without one.
    for state in join_all(busy.iter_mut().map(|connection| cancel(&gateway, connection))).await {
        assert_eq!(state.as_deref(), Some("57014"));
    }
}

#[tokio::test]
async fn cancel_request_needs_the_secret_and_a_statement() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    let mut request = connection.cancel_request();
    converse(gateway.address, &request).await;
    connection.rows("SET statement_timeout = '1s'; SELECT count(*) FROM generate_series(1, 2000)").await;
    connection.write(&encode(&format!("Query {}", SLOW[0]))).await;
    request[15] ^= 1;
    converse(gateway.address, &request).await;
    assert!(connection.exchange(&[]).await.unwrap().failure.unwrap().message.ends_with("statement timeout"));
}

#[tokio::test]
async fn silent_sessions_end_and_their_writes_vanish() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut other = gateway.connect().await;
    other.rows("CREATE TABLE t (id int PRIMARY KEY)").await;
    for (sql, state) in [
        ("SET idle_in_transaction_session_timeout = 50; BEGIN; INSERT INTO t VALUES (1)", "25P03"),
        ("SET idle_session_timeout = 50", "57P05"),
    ] {
        let (mut connection, start) = (gateway.connect().await, Instant::now());
        connection.rows(sql).await;
        assert_eq!(connection.exchange(&[]).await.unwrap().state(), Some(state));
        assert!(start.elapsed() >= Duration::from_millis(50));
    }
    let mut deaf = gateway.connect().await;
    deaf.rows("BEGIN; INSERT INTO t VALUES (1); TABLE t").await;
    deaf.write(&encode("Query SELECT repeat('x', 100000) FROM generate_series(1, 1000000)")).await;
    assert_eq!(other.rows("INSERT INTO t VALUES (1); TABLE t").await, ["1"]);
}
