//! Schedules that chance would not find: they take minutes, or need an exact size or order.

use std::time::Duration;

use futures_util::future::join;
use sql_catalog::keys;

use super::client::{Client, bind, execute, parse, sync};
use super::pair::{failed, rows, with_two_gateways};
use super::store::data_prefix;
use super::stored;

#[test]
fn index_is_created_at_every_size() {
    with_two_gateways(async |cluster, mut a, _| {
        cluster.state().limits.operations = 12;
        rows(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int)").await;
        for n in 0..16 {
            rows(&mut a, &format!("INSERT INTO t VALUES ({n}, {n})")).await;
            rows(&mut a, "DROP INDEX IF EXISTS i").await;
            rows(&mut a, "CREATE UNIQUE INDEX i ON t (n)").await;
        }
    });
}

#[test]
fn cancelled_statement_is_not_replayed() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE SEQUENCE s").await;
        // It waits for a block of the sequence after it has assumed that its first keys are absent.
        a.cancel_after(Duration::from_millis(1));
        let insert =
            "INSERT INTO t SELECT n, CASE WHEN n > 300 THEN nextval('s') END FROM generate_series(1, 999) n";
        assert_eq!(a.run(insert, None).await, failed("57014"));
        // It has not noticed the new catalog yet.
        rows(&mut b, "CREATE TABLE u ()").await;
        a.cancel_after(Duration::from_micros(1));
        assert_eq!(a.run("INSERT INTO t SELECT count(*) FROM t", None).await, failed("57014"));
        assert_eq!(rows(&mut a, "SELECT count(*) FROM t").await, ["0"]);
    });
}

#[test]
fn cancelled_build_is_dropped() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE TABLE t AS SELECT generate_series(1, 200) n").await;
        cluster.state().limits.operations = 12;
        a.cancel_after(Duration::from_millis(60));
        assert_eq!(a.run("CREATE UNIQUE INDEX ON t (n)", None).await, failed("57014"));
        rows(&mut b, "INSERT INTO t VALUES (1), (1)").await;
        assert!(stored::check_tidy(&cluster.state().data).is_err(), "the build has not begun");
        cluster.clock.sleep(super::TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
    });
}

#[test]
fn hot_group_spreads_and_is_folded() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE TABLE t (n int); CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t").await;
        let add = async |client: &mut Client| {
            for _ in 0..20 {
                rows(client, "INSERT INTO t VALUES (1)").await;
            }
        };
        join(add(&mut a), add(&mut b)).await;
        let slots = || {
            let data = &cluster.state().data;
            data.with_prefix(&data_prefix(), data.latest).len() - 40
        };
        assert!(slots() > 1);
        cluster.clock.sleep(Duration::from_secs(30)).await;
        assert_eq!((slots(), rows(&mut a, "TABLE v").await), (1, vec!["40".to_owned()]));
    });
}

#[test]
fn barrier_and_version_meet_again() {
    with_two_gateways(async |cluster, mut a, _| {
        rows(&mut a, "CREATE TABLE t ()").await;
        cluster.state().data.barrier = 90;
        cluster.clock.sleep(Duration::from_secs(30)).await;
        let data = &cluster.state().data;
        assert_eq!(data.get(keys::VERSION, data.latest).value.unwrap(), 90_u64.to_be_bytes()[..]);
    });
}

#[test]
fn live_gateway_keeps_its_temporary_tables() {
    with_two_gateways(async |cluster, mut a, _| {
        // It has one whenever the other gateway looks, and never when it looks itself.
        for round in 0..10 {
            let until = |seconds: u64| cluster.clock.until(Duration::from_secs(10 * round + seconds));
            until(1).await;
            rows(&mut a, "CREATE TEMP TABLE t ()").await;
            until(if round < 7 { 9 } else { 11 }).await;
            rows(&mut a, "TABLE t; DISCARD TEMP").await;
        }
    });
}

#[test]
fn large_temporary_schema_is_dropped() {
    with_two_gateways(async |cluster, mut a, _| {
        cluster.state().limits.operations = 12;
        for table in 0..10 {
            rows(&mut a, &format!("CREATE TEMP TABLE t{table} (id serial)")).await;
        }
        drop(a);
        cluster.clock.sleep(super::TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
    });
}

#[test]
fn portal_does_not_write_past_a_schema_change() {
    with_two_gateways(async |_, mut a, _| {
        rows(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int)").await;
        rows(&mut a, "BEGIN").await;
        a.send(vec![parse("s", "INSERT INTO t VALUES (1, 1)"), bind("p", "s"), sync()], None).await;
        rows(&mut a, "CREATE INDEX ON t (n)").await;
        assert_eq!(a.send(vec![execute("p"), sync()], None).await, failed("0A000"));
    });
}

#[test]
fn upsert_notices_what_its_own_subquery_writes() {
    with_two_gateways(async |_, mut a, _| {
        rows(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)").await;
        rows(&mut a, "INSERT INTO t VALUES (1, 1)").await;
        let upsert =
            "INSERT INTO t VALUES (1, 0), (2, 0) ON CONFLICT (id) DO UPDATE SET n = (SELECT n + 1 FROM w)";
        let with = |write: &str| format!("WITH w AS ({write} RETURNING n) {upsert}");
        assert_eq!(a.run(&with("INSERT INTO t VALUES (2, 5)"), None).await, failed("21000"));
        rows(&mut a, &with("UPDATE t SET n = 7")).await;
        assert_eq!(rows(&mut a, "SELECT * FROM t ORDER BY id").await, ["1|7", "2|0"]);
    });
}
