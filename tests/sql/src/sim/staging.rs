//! Schedules around staged commits, and around the large commits of version 0.2.0.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, join, select};
use sql_catalog::keys;
use sql_txn::{Change, Span, Write};

use super::client::{Client, start_gateway};
use super::pair::{rows, with_two_gateways};
use super::store::{Cluster, data_prefix};
use super::{TIDY_AFTER, stored};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    commits_that_lock_each_other_both_end,
    others_go_on_beside_a_staged_commit,
    replay_does_not_see_the_storage_of_its_first_attempt,
    replay_that_meets_its_own_locks_ends,
    old_commit_is_completed_and_hides_its_tables_meanwhile,
    snapshot_outlives_the_retention,
];

const TABLES: &str = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 60), 0; \
    CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u TABLE t";

/// Runs a test on these tables, with limits that make a change of all their rows a staged commit.
pub(super) fn with_tables(test: impl AsyncFnOnce(&Cluster, Client, Client)) {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, TABLES).await;
        rows(&mut b, "TABLE t").await;
        cluster.state().limits.operations = 8;
        let (test, deadline) =
            (pin!(test(cluster, a, b)), pin!(cluster.clock.sleep(Duration::from_mins(10))));
        assert!(matches!(select(test, deadline).await, Either::Left(_)), "the schedule does not end");
    });
}

fn count_keys(cluster: &Cluster, prefix: &[u8]) -> usize {
    let data = &cluster.state().data;
    data.with_prefix(prefix, data.latest).len()
}

pub(super) async fn until(cluster: &Cluster, is_true: impl Fn() -> bool) {
    while !is_true() {
        cluster.clock.sleep(Duration::from_micros(100)).await;
    }
}

fn commits_that_lock_each_other_both_end() {
    with_tables(async |_, mut a, mut b| {
        let (first, second) =
            ("UPDATE t SET n = (SELECT max(n) + 1 FROM u)", "UPDATE u SET n = (SELECT max(n) + 1 FROM t)");
        join(rows(&mut a, first), rows(&mut b, second)).await;
        assert_eq!(rows(&mut a, "SELECT sum(n) FROM (TABLE t UNION ALL TABLE u) both_tables").await, ["180"]);
    });
}

fn others_go_on_beside_a_staged_commit() {
    with_tables(async |cluster, mut a, mut b| {
        let mut stuck = Client::connect(cluster, &start_gateway(cluster, 3).1);
        let update = pin!(stuck.run("UPDATE t SET n = 1 WHERE id <= 40", None));
        // Its gateway stops for good when it has staged about half.
        let half = async {
            until(cluster, || count_keys(cluster, keys::OWNERS) == 1).await;
            cluster.clock.sleep(Duration::from_millis(5)).await;
        };
        assert!(matches!(select(update, pin!(half)).await, Either::Right(_)));
        let began = cluster.clock.now();
        assert_eq!(rows(&mut a, "SELECT sum(n) FROM t").await, ["0"]);
        rows(&mut a, "UPDATE t SET n = 2 WHERE id > 40").await;
        rows(&mut b, "INSERT INTO t VALUES (99, 2); ALTER TABLE u ADD more int; UPDATE u SET n = 1").await;
        assert!(cluster.clock.now() - began < Duration::from_secs(1), "they have waited");
        rows(&mut b, "UPDATE t SET n = 3 WHERE id = 1").await;
        assert!(
            (5..20).contains(&(cluster.clock.now() - began).as_secs()),
            "the locks do not end with their record"
        );
        assert_eq!(rows(&mut a, "SELECT sum(n) FROM t").await, ["45"]);
    });
}

fn replay_does_not_see_the_storage_of_its_first_attempt() {
    with_tables(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE VIEW shown AS TABLE t").await;
        // The replay has the same number of rows, under other keys.
        {
            let mut copy = pin!(rows(
                &mut a,
                "CREATE TABLE copy (id int PRIMARY KEY, n int); INSERT INTO copy TABLE shown"
            ));
            select(copy.as_mut(), pin!(until(cluster, || count_keys(cluster, keys::LOADS) == 1))).await;
            rows(&mut b, "CREATE OR REPLACE VIEW shown AS SELECT id + 100 AS id, n FROM t").await;
            copy.await;
        }
        assert_eq!(rows(&mut a, "SELECT min(id), count(*) FROM copy").await, ["101|60"]);
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
    });
}

fn replay_that_meets_its_own_locks_ends() {
    with_tables(async |_, mut a, mut b| {
        rows(&mut a, "CREATE SEQUENCE s").await;
        rows(&mut a, "BEGIN; UPDATE u SET n = n + 1 WHERE id = 1").await;
        rows(&mut b, "UPDATE u SET n = n + 1 WHERE id = 1").await;
        // Only the replay draws a value.
        rows(&mut a, "UPDATE t SET n = CASE (SELECT n FROM u WHERE id = 1) WHEN 2 THEN nextval('s') END")
            .await;
        rows(&mut a, "DROP SEQUENCE s; COMMIT").await;
        assert_eq!(rows(&mut b, "SELECT count(DISTINCT n) FROM t").await, ["60"]);
    });
}

/// Stores what a gateway of version 0.2.0 leaves if it dies in the middle of `UPDATE t SET n = 1`. It copies the rows that
/// the present gateway has written for that statement.
async fn leave_old_commit(cluster: &Cluster, client: &mut Client) {
    let table: u32 = rows(client, "SELECT 't'::regclass::oid").await[0].parse().unwrap();
    rows(client, "UPDATE t SET n = 1").await;
    let updated = {
        let data = &cluster.state().data;
        data.with_prefix(&keys::table_prefix(table), data.latest)
    };
    rows(client, "UPDATE t SET n = 0").await;
    let data = &mut cluster.state().data;
    let version = data.barrier + 1;
    let record = Bytes::from([keys::LARGE_COMMITS, &version.to_be_bytes()].concat());
    let lock = format!("\x02{{\"tables\":[{table}],\"gateway\":7,\"owner\":1}}");
    let number = |number: usize| (number as u32).to_be_bytes();
    let mut changes: Vec<Change> = vec![
        (keys::LOCK.into(), Some(lock.into())),
        (keys::VERSION.into(), Some(version.to_be_bytes().to_vec().into())),
        (record.clone(), Some([number(1), number(updated.len())].concat().into())),
    ];
    for (chunk, (key, row)) in updated.into_iter().enumerate() {
        let contents = [&number(key.len())[..], &key, &number(row.len() + 1), &row].concat();
        changes
            .push(([&record[..], b"c", &number(chunk), &number(0)].concat().into(), Some(contents.into())));
        changes.extend((chunk == 0).then_some((key, Some(row))));
    }
    data.barrier = version;
    data.write(&Write { changes, ..Write::default() });
}

fn old_commit_is_completed_and_hides_its_tables_meanwhile() {
    with_tables(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE TABLE empty (n int)").await;
        let (database, gateway) = start_gateway(cluster, 3);
        let [mut early, mut writer] = [(); 2].map(|()| Client::connect(cluster, &gateway));
        cluster.clock.sleep(Duration::from_secs(6)).await;
        rows(&mut early, "TABLE empty").await;
        leave_old_commit(cluster, &mut a).await;
        let left = cluster.state().data.latest;
        // It has picked the catalog from before the lock.
        let sum = async { assert_eq!(rows(&mut early, "SELECT sum(n) FROM t").await, ["60"]) };
        let others = async {
            rows(&mut a, "UPDATE u SET n = 1 WHERE id = 1").await;
            rows(&mut b, "TABLE u").await;
            assert_eq!(count_keys(cluster, keys::LOCK), 1, "other tables have waited");
            database.refresh().await.unwrap();
            rows(&mut writer, "INSERT INTO t VALUES (0, 0)").await;
            assert_eq!(count_keys(cluster, keys::LOCK), 0, "a writer has not waited");
        };
        join(sum, others).await;
        // Both gateways have worked on it at once.
        let changes = cluster.state().data.changes(&Span::prefix(data_prefix()), left, u64::MAX).len();
        assert_eq!(changes, 59 + 2, "a chunk was applied twice");
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
        assert_eq!(count_keys(cluster, &data_prefix()), 121);
    });
}

fn snapshot_outlives_the_retention() {
    with_tables(async |cluster, mut a, mut b| {
        cluster.state().retention = Some(Duration::from_secs(60));
        cluster.clock.sleep(Duration::from_secs(6)).await;
        let name = rows(&mut a, "BEGIN; SELECT pg_export_snapshot()").await.remove(1);
        rows(&mut b, "UPDATE t SET n = 1").await;
        cluster.clock.sleep(Duration::from_secs(200)).await;
        rows(&mut b, &format!("BEGIN; SET TRANSACTION SNAPSHOT '{name}'")).await;
        assert_eq!(rows(&mut a, "SELECT sum(n) FROM t").await, ["0"]);
        rows(&mut a, "COMMIT; UPDATE t SET n = 2").await;
        cluster.clock.sleep(Duration::from_secs(200)).await;
        assert_eq!(rows(&mut b, "SELECT sum(n) FROM t").await, ["0"]);
        rows(&mut b, "COMMIT").await;
        cluster.clock.sleep(Duration::from_secs(11)).await;
        assert_eq!(cluster.state().locks.oldest_hold(cluster.clock.now()), None);
    });
}

#[cfg(test)]
mod tests {
    use super::super::pair::failed;
    use super::*;

    #[test]
    fn schedules_pass() {
        SCHEDULES.iter().for_each(|schedule| schedule());
    }

    #[test]
    fn snapshot_is_given_up_at_its_age_and_on_full_disks() {
        for is_full in [false, true] {
            with_tables(async |cluster, mut a, mut b| {
                cluster.state().retention = Some(Duration::from_secs(60));
                cluster.state().limits.snapshot_age = Duration::from_secs(if is_full { 9999 } else { 100 });
                rows(&mut a, "BEGIN; TABLE u").await;
                rows(&mut b, "UPDATE t SET n = 1").await;
                cluster.clock.sleep(Duration::from_secs(90)).await;
                assert_eq!(rows(&mut a, "SELECT sum(n) FROM t").await, ["0"]);
                cluster.state().is_full = is_full;
                cluster.clock.sleep(Duration::from_secs(30)).await;
                let replays = cluster.state().replays;
                assert_eq!(a.run("TABLE u", None).await, failed("40001"));
                assert_eq!(cluster.state().replays, replays);
            });
        }
    }

    #[test]
    fn imported_snapshot_needs_the_present_privileges() {
        with_tables(async |_, mut a, mut b| {
            rows(&mut a, "CREATE ROLE app; GRANT ALL ON u TO app; ALTER TABLE t OWNER TO app").await;
            let name = rows(&mut a, "BEGIN; SELECT pg_export_snapshot()").await.remove(1);
            rows(&mut b, "ALTER TABLE t OWNER TO postgres; SET ROLE app").await;
            let cases = [
                ("TABLE t", "42501"),
                ("EXPLAIN TABLE t", "42501"),
                ("CALL kv_check('t')", "0A000"),
                ("ALTER TABLE t ADD CHECK (n > 0)", "0A000"),
                ("DELETE FROM u", "0A000"),
                ("CREATE TEMP TABLE c AS TABLE t", "0A000"),
            ];
            for (statement, state) in cases {
                rows(&mut b, &format!("BEGIN; SET TRANSACTION SNAPSHOT '{name}'; TABLE u")).await;
                assert_eq!(b.run(statement, None).await, failed(state), "{statement}");
                rows(&mut b, "ROLLBACK").await;
            }
            for (name, state) in [("7FFFFFFF-00000000-1", "42704"), ("latest", "22023")] {
                assert_eq!(
                    b.run(&format!("BEGIN; SET TRANSACTION SNAPSHOT '{name}'"), None).await,
                    failed(state)
                );
                rows(&mut b, "ROLLBACK").await;
            }
            assert_eq!(
                b.run(&format!("BEGIN; TABLE u; SET TRANSACTION SNAPSHOT '{name}'"), None).await,
                failed("25001")
            );
        });
    }

    #[test]
    fn imported_snapshot_leaves_temporary_tables_alone() {
        with_tables(async |_, mut a, mut b| {
            let name = rows(&mut a, "BEGIN; SELECT pg_export_snapshot()").await.remove(1);
            rows(&mut b, "CREATE TEMP TABLE x AS SELECT 7").await;
            rows(&mut b, &format!("BEGIN; SET TRANSACTION SNAPSHOT '{name}'")).await;
            assert_eq!(b.run("TABLE x", None).await, failed("42P01"));
            rows(&mut b, "ROLLBACK").await;
            assert_eq!(rows(&mut b, "TABLE x").await, ["7"]);
        });
    }

    #[test]
    fn replay_keeps_its_locks_through_a_handled_error() {
        with_tables(async |cluster, mut a, mut b| {
            rows(&mut a, "BEGIN; SAVEPOINT s").await;
            assert_eq!(a.run("INSERT INTO t VALUES (1)", None).await, failed("23505"));
            rows(&mut a, "ROLLBACK TO s; UPDATE u SET n = n + 1").await;
            let small_writes = async {
                loop {
                    rows(&mut b, "UPDATE u SET n = n + 1 WHERE id = 60").await;
                    assert!(cluster.state().replays < 20, "the large transaction starves");
                }
            };
            select(pin!(rows(&mut a, "COMMIT")), pin!(small_writes)).await;
        });
    }

    #[test]
    fn waiting_for_a_lock_can_be_cancelled() {
        with_tables(async |cluster, mut a, _| {
            let mut stuck = Client::connect(cluster, &start_gateway(cluster, 3).1);
            let staged = async {
                until(cluster, || count_keys(cluster, keys::OWNERS) == 1).await;
                cluster.clock.sleep(Duration::from_millis(5)).await;
            };
            select(pin!(stuck.run("UPDATE t SET n = 1", None)), pin!(staged)).await;
            for statement in ["UPDATE t SET n = 2 WHERE id = 1", "UPDATE t SET n = 2"] {
                a.cancel_after(Duration::from_secs(1));
                assert_eq!(a.run(statement, None).await, failed("57014"));
            }
            assert_eq!(rows(&mut a, "SELECT sum(n) FROM t").await, ["0"]);
        });
    }

    #[test]
    fn full_disk_at_any_step_leaves_a_way_to_free_space() {
        for millis in (0..60).step_by(3) {
            with_tables(async |cluster, mut a, mut b| {
                let fill = async {
                    cluster.clock.sleep(Duration::from_millis(millis)).await;
                    cluster.state().is_full = true;
                };
                let (response, ()) = join(a.run("UPDATE t SET n = 1", None), fill).await;
                let sum = if response == failed("53100") { "0" } else { "60" };
                assert_eq!(rows(&mut b, "SELECT sum(n) FROM t").await, [sum]);
                rows(&mut b, "DELETE FROM t; DROP TABLE u").await;
                cluster.clock.sleep(Duration::from_secs(20)).await;
                assert_eq!((count_keys(cluster, &data_prefix()), count_keys(cluster, keys::OWNERS)), (0, 0));
            });
        }
    }

    #[test]
    fn schema_with_more_tables_than_a_write_has_changes_is_dropped() {
        with_tables(async |cluster, mut a, mut b| {
            let tables = (0..30).map(|number| format!("CREATE TABLE s.t{number} (id serial PRIMARY KEY);"));
            rows(&mut a, &format!("CREATE SCHEMA s; {}", String::from_iter(tables))).await;
            rows(&mut b, "INSERT INTO s.t29 DEFAULT VALUES; DROP SCHEMA s CASCADE").await;
            assert_eq!(a.run("TABLE s.t0", None).await, failed("42P01"));
            cluster.clock.sleep(TIDY_AFTER).await;
            assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
        });
    }

    #[test]
    fn updating_another_column_leaves_a_large_value_alone() {
        with_two_gateways(async |cluster, mut a, _| {
            rows(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int, s text)").await;
            rows(&mut a, "INSERT INTO t VALUES (1, 0, repeat('ab', 1500000))").await;
            let before = cluster.state().data.latest;
            let read = cluster.state().bytes_read;
            assert_eq!(rows(&mut a, "SELECT n FROM t").await, ["0"]);
            assert!(cluster.state().bytes_read - read < 1000);
            rows(&mut a, "UPDATE t SET n = 1").await;
            let span = Span::prefix(data_prefix());
            assert_eq!(cluster.state().data.changes(&span, before, u64::MAX).len(), 1);
            assert_eq!(rows(&mut a, "SELECT n, s = repeat('ab', 1500000) FROM t").await, ["1|t"]);
        });
    }
}
