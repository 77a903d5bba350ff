//! Sequences behave as in PostgreSQL, although two gateways draw from them.

use futures_util::future::join_all;
use sql_tests::Connection;

use crate::commits::{state, two_gateways};

/// Runs statements on two connections in turn, and returns all their rows.
async fn in_turn(connections: [&mut Connection; 2], statements: &[&str]) -> String {
    let mut rows = Vec::new();
    for (turn, statement) in statements.iter().enumerate() {
        rows.extend(connections[turn % 2].rows(statement).await);
    }
    rows.join(" ")
}

const NEXT: &str = "SELECT nextval('s')";

#[tokio::test]
async fn values_rise_across_gateways_without_gaps() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE TABLE t (id serial PRIMARY KEY, n int)").await;
    let one = "INSERT INTO t (n) VALUES (0) RETURNING id";
    let three = "INSERT INTO t (n) VALUES (0), (0), (0) RETURNING id";
    let many = "INSERT INTO t (n) SELECT generate_series(1, 93)";
    assert_eq!(in_turn([&mut a, &mut b], &[one, one, one, three, many, one]).await, "1 2 3 4 5 6 100");
    assert_eq!(a.copy("COPY t (n) FROM STDIN", b"1\n2\n3\n4\n5\n").await.state(), None);
    assert_eq!(b.rows(one).await, ["106"]);
    assert_eq!(a.rows("SELECT currval('t_id_seq')").await, ["105"]);
}

#[tokio::test]
async fn short_sequence_hands_out_all_its_values() {
    let (_cluster, gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE SEQUENCE s MAXVALUE 30").await;
    let clients = gateways.iter().cycle().take(6).map(async |gateway| {
        gateway.connect().await.rows("SELECT nextval('s') FROM generate_series(1, 5)").await
    });
    let mut values =
        Vec::from_iter(join_all(clients).await.concat().iter().map(|it| it.parse::<i64>().unwrap()));
    values.sort_unstable();
    assert_eq!(values, Vec::from_iter(1..=30));
    assert_eq!(state(&mut b, NEXT).await, "2200H");
    a.rows("ALTER SEQUENCE s MINVALUE 28 START 28 CYCLE").await;
    assert_eq!(in_turn([&mut b, &mut a], &[NEXT; 4]).await, "28 29 30 28");
}

#[tokio::test]
async fn changes_of_a_sequence_count_on_the_other_gateway() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE TABLE t (id int); CREATE SEQUENCE s OWNED BY t.id").await;
    for (change, rows) in [
        ("SELECT setval('s', nextval('s') + 30)", "31 32 33"),
        ("SELECT setval('s', 5)", "5 6 7"),
        ("BEGIN; SELECT setval('s', 2); ROLLBACK", "2 3 4"),
        ("SELECT setval('s', 50, false)", "50 50 51"),
        ("BEGIN; SELECT setval('s', 60); ROLLBACK", "60 61 62"),
        ("BEGIN; SELECT setval('s', 70, false); ROLLBACK", "70 70 71"),
        ("ALTER SEQUENCE s INCREMENT 10", "81 91"),
        ("ALTER SEQUENCE s RESTART 3", "3 13"),
        ("TRUNCATE t RESTART IDENTITY", "1 11"),
    ] {
        assert_eq!(in_turn([&mut a, &mut b], &[change, NEXT, NEXT]).await, rows, "{change}");
    }
}

#[tokio::test]
async fn setval_counts_at_once_and_a_replay_does_not_repeat_it() {
    let (_cluster, _gateways, mut a, mut b) = two_gateways().await;
    a.rows("CREATE SEQUENCE s; CREATE TABLE t AS SELECT 0 AS n").await;
    assert_eq!(a.rows("BEGIN; SELECT setval('s', nextval('s') + 30); UPDATE t SET n = n + 1").await, ["31"]);
    assert_eq!(b.rows("UPDATE t SET n = n + 1; SELECT nextval('s')").await, ["32"]);
    assert_eq!(a.rows("COMMIT; SELECT n, nextval('s') FROM t").await, ["2|33"]);
}

#[tokio::test]
async fn each_session_has_its_own_cache() {
    let (_cluster, gateways, mut a, mut b) = two_gateways().await;
    let mut c = gateways[0].connect().await;
    a.rows("CREATE SEQUENCE s CACHE 10").await;
    assert_eq!(in_turn([&mut a, &mut b], &[NEXT; 4]).await, "1 11 2 12");
    let last_of_45 = "SELECT max(n) FROM (SELECT nextval('s') n FROM generate_series(1, 45)) all_values";
    assert_eq!(in_turn([&mut c, &mut b], &[last_of_45, "DISCARD SEQUENCES", NEXT, NEXT]).await, "65 66 71");
    assert_eq!(in_turn([&mut b, &mut a], &["ALTER SEQUENCE s CACHE 1", NEXT, NEXT]).await, "81 82");
}
