//! Schedules around storage that is filled in bulk.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::pin;

use futures_util::future::{Either, join, select};
use sql_catalog::keys;
use sql_txn::Span;

use super::client::{Client, start_gateway};
use super::data::Data;
use super::pair::{failed, rows};
use super::staging::{until, with_tables};
use super::store::{Cluster, data_prefix};
use super::{TIDY_AFTER, stored};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    builds_catch_up_with_busy_writers,
    value_that_moves_during_a_backfill_is_no_duplicate,
    value_that_moves_during_the_catch_up_stays_indexed,
    duplicates_are_found_wherever_they_are,
    rewrite_spoils_a_backfill,
    paused_load_does_not_refill_discarded_storage,
];

/// Returns how many loads and backfills have ever begun.
fn fills(cluster: &Cluster) -> usize {
    let data = &cluster.state().data;
    let events = data.changes(&Span::prefix(keys::LOADS), 0, data.latest);
    BTreeSet::from_iter(events.into_iter().map(|event| event.key)).len()
}

/// Runs a statement until something that is observed of the store has changed, and leaves it there.
async fn run_until<T: PartialEq>(
    statement: impl Future + Unpin,
    cluster: &Cluster,
    observe: impl Fn(&Data) -> T,
) {
    let before = observe(&cluster.state().data);
    let has_changed = pin!(until(cluster, || observe(&cluster.state().data) != before));
    assert!(matches!(select(statement, has_changed).await, Either::Right(_)), "the statement has ended");
}

/// Runs a statement until it has stored some keys.
async fn begin(statement: impl Future + Unpin, cluster: &Cluster) {
    let prefix = data_prefix();
    run_until(statement, cluster, |data| data.with_prefix(&prefix, data.latest).len()).await;
}

fn builds_catch_up_with_busy_writers() {
    with_tables(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE TABLE heap AS SELECT id, id AS n FROM t").await;
        let mut round = 100;
        for build in [
            "CREATE INDEX ON heap (n)",
            "CREATE UNIQUE INDEX ON heap (n)",
            "ALTER TABLE heap ADD PRIMARY KEY (id)",
        ] {
            let (is_done, before) = (Cell::new(false), fills(cluster));
            let write = async {
                while !is_done.get() {
                    round += 1;
                    rows(&mut b, &format!("UPDATE heap SET n = {round} WHERE id = {}", 1 + round % 3 * 29))
                        .await;
                }
            };
            join(async { (rows(&mut a, build).await, is_done.set(true)) }, write).await;
            assert_eq!(fills(cluster), before + 1, "{build} has started over");
            rows(&mut a, "CALL kv_check('heap')").await;
        }
        assert_eq!(rows(&mut a, "SELECT count(*), max(n) FROM heap").await, [format!("60|{round}")]);
    });
}

fn value_that_moves_during_a_backfill_is_no_duplicate() {
    with_tables(async |cluster, mut a, mut b| {
        rows(&mut a, "UPDATE t SET n = id").await;
        let mut build = pin!(rows(&mut a, "CREATE UNIQUE INDEX ON t (n)"));
        begin(build.as_mut(), cluster).await;
        rows(&mut b, "UPDATE t SET n = 61 - n WHERE id IN (1, 60)").await;
        build.await;
        assert_eq!(fills(cluster), 1);
        assert_eq!(rows(&mut b, "SELECT id FROM t WHERE n = 1").await, ["60"]);
    });
}

fn value_that_moves_during_the_catch_up_stays_indexed() {
    with_tables(async |cluster, mut a, mut b| {
        rows(&mut a, "UPDATE t SET n = id").await;
        let mut build = pin!(rows(&mut a, "CREATE UNIQUE INDEX ON t (n)"));
        run_until(build.as_mut(), cluster, |data| data.get(keys::VERSION, data.latest).written).await;
        // One step cannot remove the old entries of all these rows.
        rows(&mut b, "UPDATE t SET n = n + 100 WHERE id <= 12").await;
        run_until(build.as_mut(), cluster, |data| data.with_prefix(keys::PROGRESS, data.latest)).await;
        rows(&mut b, "UPDATE t SET n = 12 WHERE id = 60").await;
        build.await;
        assert_eq!(fills(cluster), 1);
        assert_eq!(rows(&mut b, "SELECT id FROM t WHERE n = 12").await, ["60"]);
    });
}

fn duplicates_are_found_wherever_they_are() {
    with_tables(async |cluster, mut a, mut b| {
        let build = "CREATE UNIQUE INDEX ON t (n)";
        // One of the two is written at once, or both are sorted.
        for values in ["CASE id WHEN 60 THEN 30 ELSE id END", "CASE id WHEN 60 THEN -30 ELSE -id END"] {
            rows(&mut a, &format!("UPDATE t SET n = {values}")).await;
            assert_eq!(a.run(build, None).await, failed("23505"), "{values}");
        }
        rows(&mut a, "UPDATE t SET n = id").await;
        let mut build = pin!(a.run(build, None));
        begin(build.as_mut(), cluster).await;
        rows(&mut b, "INSERT INTO t VALUES (0, 30)").await;
        assert_eq!(build.await, failed("23505"));
    });
}

fn rewrite_spoils_a_backfill() {
    with_tables(async |cluster, mut a, mut b| {
        let mut build = pin!(rows(&mut a, "CREATE INDEX ON t (n)"));
        begin(build.as_mut(), cluster).await;
        rows(&mut b, "TRUNCATE t; INSERT INTO t VALUES (1, 1)").await;
        build.await;
        rows(&mut b, "CALL kv_check('t')").await;
    });
}

fn paused_load_does_not_refill_discarded_storage() {
    with_tables(async |cluster, mut a, _| {
        rows(&mut a, "TRUNCATE u").await;
        cluster.clock.sleep(TIDY_AFTER).await;
        let mut paused = Client::connect(cluster, &start_gateway(cluster, 3).1);
        let copy =
            format!("COPY u FROM STDIN\n{}", String::from_iter((0..60).map(|id| format!("{id}\t0\n"))));
        let mut copy = pin!(paused.run(&copy, None));
        begin(copy.as_mut(), cluster).await;
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(copy.await, failed("40001"));
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
    });
}

#[test]
fn all_schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}
