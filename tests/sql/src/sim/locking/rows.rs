//! Schedules with row locks.

use sql_catalog::keys;

use super::{behind, done, with_clients};
use crate::sim::pair::{failed, rows};

pub fn changed_row_is_rechecked() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "CREATE INDEX ON t (n)").await;
        rows(&mut a, "BEGIN; UPDATE t SET n = 1 WHERE id = 1; DELETE FROM t WHERE id = 2").await;
        let response =
            behind(site, (&mut b, "UPDATE t SET n = n + 10 WHERE n = 0 RETURNING id"), (&mut a, "COMMIT"))
                .await;
        assert_eq!(response, done(&["3", "UPDATE 1"]));
        rows(&mut a, "BEGIN; UPDATE t SET n = n + 1").await;
        let response = behind(site, (&mut b, "UPDATE t SET n = n + 1 RETURNING n"), (&mut a, "COMMIT")).await;
        assert_eq!(response, done(&["3", "12", "UPDATE 2"]));

        rows(&mut a, "BEGIN; UPDATE t SET n = 0 WHERE id = 1").await;
        rows(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; SAVEPOINT s").await;
        assert_eq!(behind(site, (&mut b, "DELETE FROM t"), (&mut a, "COMMIT")).await, failed("40001"));
        assert_eq!(rows(&mut b, "ROLLBACK TO s; SELECT n FROM t WHERE id = 1").await, ["ROLLBACK", "3"]);
    });
}

pub fn moved_row_is_found_again() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut b, "BEGIN; INSERT INTO t VALUES (4, 0)").await;
        rows(&mut a, "BEGIN; UPDATE t SET id = 0 WHERE id = 2").await;
        assert_eq!(
            behind(site, (&mut b, "UPDATE t SET n = n + 1"), (&mut a, "COMMIT")).await,
            done(&["UPDATE 4"])
        );
        rows(&mut b, "COMMIT").await;
        assert_eq!(rows(&mut a, "TABLE t").await, ["0|1", "1|1", "3|1", "4|1"]);
    });
}

const FAMILY: &str = "CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE); INSERT INTO parent VALUES (1, 1), (2, 2), (3, 3)";

pub fn parent_and_child_wait_for_each_other() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, &format!("{FAMILY}; CREATE TABLE child (code int REFERENCES parent (code))")).await;
        rows(&mut a, "BEGIN; INSERT INTO child VALUES (1)").await;
        assert_eq!(
            behind(site, (&mut b, "DELETE FROM parent WHERE code = 1"), (&mut a, "COMMIT")).await,
            failed("23503")
        );
        for (level, code) in [("READ COMMITTED", 2), ("SERIALIZABLE", 3)] {
            rows(&mut b, &format!("BEGIN; DELETE FROM parent WHERE id = {code}")).await;
            rows(&mut a, &format!("SET default_transaction_isolation = '{level}'")).await;
            let insert = format!("INSERT INTO child VALUES ({code})");
            assert_eq!(behind(site, (&mut a, &insert), (&mut b, "COMMIT")).await, failed("23503"));
        }
    });
}

pub fn cascade_keeps_concurrent_change() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(
            &mut a,
            &format!("{FAMILY}; ALTER TABLE t ADD parent int DEFAULT 1 REFERENCES parent ON DELETE SET NULL"),
        )
        .await;
        rows(&mut a, "BEGIN; UPDATE t SET n = 7 WHERE id = 1; UPDATE t SET parent = 2 WHERE id = 2").await;
        assert_eq!(
            behind(site, (&mut b, "DELETE FROM parent WHERE id = 1"), (&mut a, "COMMIT")).await,
            done(&["DELETE 1"])
        );
        assert_eq!(rows(&mut a, "TABLE t").await, ["1|7|NULL", "2|0|2", "3|0|NULL"]);
    });
}

pub fn upsert_waits_for_the_row() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "ALTER TABLE t ADD name text UNIQUE; UPDATE t SET name = id").await;
        let upsert =
            "INSERT INTO t VALUES (9, 0, '1') ON CONFLICT (name) DO UPDATE SET n = t.n + 1 RETURNING id, n";
        rows(&mut a, "BEGIN; UPDATE t SET n = 5 WHERE id = 1").await;
        rows(&mut b, "BEGIN").await;
        assert_eq!(behind(site, (&mut b, upsert), (&mut a, "COMMIT")).await, done(&["1|6", "INSERT 0 1"]));
        // The row gives up the name while the other client waits for it.
        assert_eq!(
            behind(site, (&mut a, upsert), (&mut b, "UPDATE t SET name = 'x' WHERE id = 1; COMMIT")).await,
            done(&["9|0", "INSERT 0 1"])
        );

        let once = "INSERT INTO t VALUES (10) ON CONFLICT DO NOTHING";
        rows(&mut a, &format!("BEGIN; {once}")).await;
        assert_eq!(behind(site, (&mut b, once), (&mut a, "COMMIT")).await, done(&["INSERT 0 0"]));
    });
}

pub fn lost_lock_fails_its_transaction() {
    with_clients(async |site, [mut a, mut b, _]| {
        for statement in ["UPDATE t SET n = n + 1 WHERE id = 1", "SELECT FROM t WHERE id = 1 FOR UPDATE"] {
            rows(&mut a, "BEGIN").await;
            rows(&mut a, statement).await;
            site.cluster.state().row_locks.crash(keys::TABLES);
            rows(&mut b, "UPDATE t SET n = n + 10 WHERE id = 1").await;
            assert_eq!(a.run("COMMIT", None).await, failed("40001"));
        }
        assert_eq!(rows(&mut a, "SELECT n FROM t WHERE id = 1").await, ["20"]);
    });
}

pub fn serializable_waiter_sees_what_the_holder_has_committed() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE; UPDATE t SET n = 1 WHERE id = 2").await;
        rows(&mut b, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT FROM t WHERE id = 3").await;
        behind(site, (&mut b, "SELECT FROM t WHERE id = 1 FOR UPDATE"), (&mut a, "COMMIT")).await;
        assert_eq!(rows(&mut b, "SELECT n FROM t WHERE id = 2").await, ["1"]);
    });
}

#[test]
fn commit_does_not_wait_for_the_next_holder_of_its_lost_lock() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; UPDATE t SET n = 1").await;
        site.cluster.state().row_locks.crash(keys::TABLES);
        rows(&mut b, "BEGIN; UPDATE t SET n = 2").await;
        assert_eq!(a.run("COMMIT", None).await, failed("40001"));
        rows(&mut b, "COMMIT").await;
    });
}

#[test]
fn savepoint_and_error_release_locks() {
    with_clients(async |_, [mut a, mut b, _]| {
        let free = "SELECT id FROM t FOR UPDATE SKIP LOCKED";
        rows(&mut a, "BEGIN; UPDATE t SET n = 1 WHERE id = 1; SAVEPOINT s; DELETE FROM t").await;
        assert_eq!(b.run("SELECT FROM t WHERE id = 2 FOR KEY SHARE NOWAIT", None).await, failed("55P03"));
        rows(&mut a, "ROLLBACK TO s").await;
        assert_eq!(rows(&mut b, free).await, ["2", "3"]);
        assert_eq!(rows(&mut b, "SELECT count(*) FROM (SELECT FROM t FOR KEY SHARE NOWAIT) s").await, ["3"]);
        assert_eq!(b.run("SET lock_timeout = 50; DELETE FROM t", None).await, failed("55P03"));
        assert_eq!(a.run("RELEASE s; SELECT 1 / 0", None).await, failed("22012"));
        assert_eq!(rows(&mut b, free).await, ["1", "2", "3"]);
    });
}

#[test]
fn limit_locks_no_more_rows_than_it_returns() {
    with_clients(async |_, clients| {
        let mut clients = clients;
        for (id, client) in (1..).zip(&mut clients) {
            rows(client, if id == 2 { "BEGIN ISOLATION LEVEL SERIALIZABLE" } else { "BEGIN" }).await;
            let take = "UPDATE t SET n = 1 WHERE id IN (SELECT id FROM t WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id";
            assert_eq!(rows(client, take).await, [id.to_string()]);
        }
        for client in &mut clients {
            rows(client, "COMMIT").await;
        }
    });
}

#[test]
fn worker_with_an_old_snapshot_skips_finished_jobs_without_locking_them() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "INSERT INTO t SELECT generate_series(4, 200), 0").await;
        let take = "SELECT id FROM t WHERE n = 0 AND (id > 1 OR pg_advisory_xact_lock(1) IS NOT NULL) ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
        rows(&mut a, "BEGIN; SELECT pg_advisory_xact_lock(1)").await;
        rows(&mut b, "BEGIN").await;
        let response =
            behind(site, (&mut b, take), (&mut a, "UPDATE t SET n = 1 WHERE id < 200; COMMIT")).await;
        assert_eq!(response, done(&["200", "SELECT 1"]));
        assert_eq!(
            rows(&mut a, "SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) s").await,
            ["199"]
        );
    });
}

#[test]
fn locks_beyond_the_memory_of_the_store_are_staged() {
    with_clients(async |site, [mut a, mut b, _]| {
        site.cluster.state().limits.operations = 16;
        rows(&mut a, "CREATE UNIQUE INDEX ON t (id, n)").await;
        rows(&mut a, "INSERT INTO t SELECT generate_series(4, 100), 0").await;
        rows(&mut b, "BEGIN; UPDATE t SET n = 5 WHERE id = 90").await;
        rows(&mut a, "BEGIN").await;
        assert_eq!(
            behind(site, (&mut a, "UPDATE t SET n = n + 1"), (&mut b, "COMMIT")).await,
            done(&["UPDATE 100"])
        );
        assert!(site.cluster.state().row_locks.keys().len() < 16);
        let response =
            behind(site, (&mut b, "UPDATE t SET n = n + 1 WHERE id = 90 RETURNING n"), (&mut a, "COMMIT"))
                .await;
        assert_eq!(response, done(&["7", "UPDATE 1"]));
    });
}

#[test]
fn cursor_keeps_its_snapshot_and_survives_a_restart() {
    with_clients(async |_, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; DECLARE c CURSOR FOR SELECT n FROM t").await;
        rows(&mut b, "UPDATE t SET n = 1; CREATE TABLE u AS SELECT 7").await;
        assert_eq!(rows(&mut a, "TABLE u").await, ["7"]);
        assert_eq!(rows(&mut a, "FETCH ALL c").await, ["0"; 3]);
        assert_eq!(rows(&mut a, "SELECT n FROM t").await, ["1"; 3]);
    });
}

#[test]
fn locks_of_a_dead_gateway_end() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "SELECT pg_advisory_lock(1); BEGIN; UPDATE t SET n = 1; LOCK t").await;
        site.gateways[0].kill();
        std::mem::forget(a);
        let began = site.cluster.clock.now();
        rows(&mut b, "SELECT pg_advisory_xact_lock(1); UPDATE t SET n = 2").await;
        assert!((5..20).contains(&(site.cluster.clock.now() - began).as_secs()));
    });
}

#[test]
fn child_that_has_moved_or_has_new_storage_is_not_missed() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, &format!("{FAMILY}; CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE)")).await;
        rows(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await;
        rows(&mut a, "TRUNCATE child; INSERT INTO child VALUES (1, 1)").await;
        assert_eq!(b.run("DELETE FROM parent WHERE id = 1; COMMIT", None).await, failed("40001"));
        rows(&mut b, "ROLLBACK").await;

        rows(&mut a, "BEGIN; UPDATE child SET id = 3; INSERT INTO child VALUES (1, 2)").await;
        behind(site, (&mut b, "DELETE FROM parent WHERE id = 1"), (&mut a, "COMMIT")).await;
        assert_eq!(rows(&mut a, "TABLE child").await, ["1|2"]);
    });
}

#[test]
fn cursor_locks_its_rows_as_it_returns_them() {
    with_clients(async |_, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; DECLARE c CURSOR FOR SELECT id FROM t FOR UPDATE; SAVEPOINT s; FETCH c; ROLLBACK TO s; FETCH c").await;
        assert_eq!(rows(&mut b, "SELECT id FROM t FOR UPDATE SKIP LOCKED").await, ["1", "3"]);
    });
}

#[test]
fn serializable_shows_no_newer_row_beside_an_older_one() {
    with_clients(async |_, [mut a, mut b, _]| {
        rows(&mut a, &format!("{FAMILY}; COMMIT")).await;
        rows(&mut b, "BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM t").await;
        rows(&mut a, "UPDATE t SET n = 1; UPDATE parent SET code = 9 WHERE id = 1").await;
        let response = b.run("SELECT code FROM parent WHERE id = 1 FOR KEY SHARE SKIP LOCKED", None).await;
        assert_eq!(response, failed("40001"));
    });
}

#[test]
fn weakest_mode_notices_only_a_change_of_a_key() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, &format!("{FAMILY}; COMMIT; BEGIN; UPDATE parent SET code = 9 WHERE id = 1")).await;
        let response =
            behind(site, (&mut b, "SELECT id FROM parent WHERE code = 1 FOR KEY SHARE"), (&mut a, "COMMIT"))
                .await;
        assert_eq!(response, done(&["SELECT 0"]));
        rows(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1").await;
        rows(&mut a, "UPDATE t SET n = 1").await;
        assert_eq!(rows(&mut b, "SELECT n FROM t WHERE id = 1 FOR KEY SHARE").await, ["0"]);
    });
}

#[test]
fn sorted_upserts_and_large_commits_cause_no_deadlock() {
    with_clients(async |site, [mut a, mut b, _]| {
        let upsert = |values: &str| {
            format!("INSERT INTO parent VALUES {values} ON CONFLICT (code) DO UPDATE SET id = parent.id")
        };
        rows(&mut a, &format!("{FAMILY}; COMMIT; BEGIN; {}", upsert("(7, 1)"))).await;
        let response =
            behind(site, (&mut b, &upsert("(8, 1), (9, 9)")), (&mut a, &(upsert("(6, 9)") + "; COMMIT")))
                .await;
        assert_eq!(response, done(&["INSERT 0 2"]));

        rows(&mut a, "INSERT INTO t SELECT generate_series(4, 40), 0").await;
        site.cluster.state().limits.operations = 16;
        rows(&mut a, "BEGIN; UPDATE t SET n = 5 WHERE id = 5").await;
        rows(&mut b, "SET default_transaction_isolation = serializable").await;
        assert_eq!(
            behind(site, (&mut b, "UPDATE t SET n = n + 1"), (&mut a, "COMMIT")).await,
            done(&["UPDATE 40"])
        );
    });
}
