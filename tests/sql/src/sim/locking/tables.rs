//! Schedules with table locks.

use super::{behind, done, with_clients};
use crate::sim::pair::{failed, rows};

/// What the keys of all table locks begin with.
const TABLE_LOCKS: &[u8] = b"\xffsql/x";

pub fn schema_change_waits_for_users() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; SELECT FROM t").await;
        // The reader goes on to write, although the schema change waits for it.
        let response =
            behind(site, (&mut b, "ALTER TABLE t ALTER n TYPE text"), (&mut a, "UPDATE t SET n = 5; COMMIT"))
                .await;
        assert_eq!(response, done(&["ALTER TABLE"]));
        rows(&mut a, "BEGIN; INSERT INTO t VALUES (4, '5')").await;
        assert_eq!(
            behind(site, (&mut b, "CREATE INDEX ON t (n)"), (&mut a, "COMMIT")).await,
            done(&["CREATE INDEX"])
        );
        // A statement that has queued is planned again.
        rows(&mut b, "BEGIN; ALTER TABLE t DROP n").await;
        assert_eq!(
            behind(site, (&mut a, "TABLE t"), (&mut b, "COMMIT")).await,
            done(&["1", "2", "3", "4", "SELECT 4"])
        );
    });
}

pub fn writer_notices_schema_change_that_took_no_lock() {
    with_clients(async |_, [mut a, mut b, _]| {
        rows(&mut b, "SET kv.minimum_isolation = serializable").await;
        rows(&mut a, "BEGIN; INSERT INTO t VALUES (4, 0)").await;
        rows(&mut b, "CREATE INDEX ON t (n)").await;
        assert_eq!(a.run("COMMIT", None).await, failed("40001"));
        rows(&mut a, "BEGIN; INSERT INTO t VALUES (4, 0)").await;
        rows(&mut b, "CREATE TABLE unrelated ()").await;
        rows(&mut a, "COMMIT").await;
    });
}

pub fn validation_goes_on_beside_writers_that_know_the_constraint() {
    const ADD: &str = "ALTER TABLE t ADD CONSTRAINT small CHECK (n < 9) NOT VALID";
    const VALIDATE: &str = "ALTER TABLE t VALIDATE CONSTRAINT small";
    with_clients(async |_, [mut a, mut b, mut c]| {
        // This level takes no table lock, so only the commit of the validation can notice its row.
        rows(&mut a, "SET default_transaction_isolation = serializable").await;
        rows(&mut b, &format!("BEGIN; {ADD}; {VALIDATE}")).await;
        rows(&mut a, "INSERT INTO t VALUES (4, 9)").await;
        assert_eq!(b.run("COMMIT", None).await, failed("40001"));

        rows(&mut b, &format!("DELETE FROM t WHERE id = 4; {ADD}")).await;
        rows(&mut c, "BEGIN; UPDATE t SET n = 1 WHERE id = 1").await;
        rows(
            &mut b,
            &format!("BEGIN; {VALIDATE}; COMMENT ON TABLE t IS 'valid'; GRANT SELECT ON t TO PUBLIC"),
        )
        .await;
        rows(&mut a, "INSERT INTO t VALUES (4, 8)").await;
        rows(&mut b, "COMMIT").await;
        rows(&mut c, "COMMIT").await;
    });
}

pub fn table_lock_stops_writers_of_every_level() {
    with_clients(async |site, [mut a, mut b, _]| {
        for level in ["READ COMMITTED", "SERIALIZABLE"] {
            rows(&mut b, &format!("SET default_transaction_isolation = '{level}'")).await;
            rows(&mut a, "BEGIN; LOCK t IN SHARE MODE").await;
            rows(&mut b, "TABLE t").await;
            let response =
                behind(site, (&mut b, "UPDATE t SET n = n + 1"), (&mut a, "UPDATE t SET n = n * 2; COMMIT"))
                    .await;
            assert_eq!(response, done(&["UPDATE 3"]));
        }
        assert_eq!(rows(&mut a, "BEGIN; SELECT max(n) FROM t").await, ["BEGIN", "3"]);
        assert_eq!(b.run("BEGIN; LOCK t NOWAIT", None).await, failed("55P03"));
        rows(&mut a, "COMMIT").await;
        rows(&mut b, "ROLLBACK; BEGIN; LOCK t NOWAIT; COMMIT").await;
    });
}

pub fn lost_table_lock_fails_its_transaction() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "CREATE TABLE gate ()").await;
        rows(&mut a, "BEGIN; LOCK gate; UPDATE t SET n = 1 WHERE id = 1").await;
        site.cluster.state().row_locks.crash(TABLE_LOCKS);
        rows(&mut b, "BEGIN; LOCK gate; UPDATE t SET n = 1 WHERE id = 2; COMMIT").await;
        assert_eq!(a.run("COMMIT", None).await, failed("40001"));
    });
}

#[test]
fn writers_pass_a_concurrent_index_that_waits_for_a_long_transaction() {
    with_clients(async |site, [mut a, mut b, mut c]| {
        const BUILD: &str = "CREATE INDEX CONCURRENTLY ON t (n)";
        rows(&mut a, "BEGIN; UPDATE t SET n = 1 WHERE id = 1").await;
        rows(&mut b, "SET lock_timeout = '3s'").await;
        assert_eq!(b.run(BUILD, None).await, failed("55P03"));
        rows(&mut b, "RESET lock_timeout").await;
        let writes = async {
            for _ in 0..30 {
                super::later(site, 100, &mut c, "UPDATE t SET n = n + 1 WHERE id = 2").await;
            }
            rows(&mut a, "COMMIT").await;
        };
        assert_eq!(futures_util::future::join(b.run(BUILD, None), writes).await.0, done(&["CREATE INDEX"]));
        assert_eq!(rows(&mut a, "SELECT id FROM t WHERE n IN (1, 30) ORDER BY id").await, ["1", "2"]);
    });
}

#[test]
fn validation_of_a_large_table_waits_for_no_writer_but_revoking_does() {
    with_clients(async |site, [mut a, mut b, _]| {
        const VALIDATE: &str = "ALTER TABLE t VALIDATE CONSTRAINT small";
        rows(&mut a, "INSERT INTO t SELECT id, id / 1100 FROM generate_series(4, 1100) id").await;
        rows(&mut a, "ALTER TABLE t ADD CONSTRAINT small CHECK (n < 1) NOT VALID; GRANT ALL ON t TO PUBLIC")
            .await;
        rows(&mut a, "BEGIN; UPDATE t SET n = -1 WHERE id = 1").await;
        assert_eq!(b.run(VALIDATE, None).await, failed("23514"));
        rows(&mut b, "DELETE FROM t WHERE n = 1").await;
        rows(&mut b, VALIDATE).await;
        let response = behind(site, (&mut b, "REVOKE UPDATE ON t FROM PUBLIC"), (&mut a, "COMMIT")).await;
        assert_eq!(response, done(&["REVOKE"]));
    });
}

#[test]
fn schema_change_waits_before_it_objects_to_rows() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; UPDATE t SET n = id").await;
        let response = behind(site, (&mut b, "CREATE UNIQUE INDEX ON t (n)"), (&mut a, "COMMIT")).await;
        assert_eq!(response, done(&["CREATE INDEX"]));
    });
}

#[test]
fn repeatable_read_takes_its_snapshot_after_its_table_lock() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut a, "BEGIN; UPDATE t SET n = 1").await;
        behind(
            site,
            (&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK t IN SHARE MODE"),
            (&mut a, "COMMIT"),
        )
        .await;
        assert_eq!(rows(&mut b, "SELECT sum(n) FROM t").await, ["3"]);
    });
}

#[test]
fn commit_depends_neither_on_roles_nor_on_what_was_rolled_back() {
    with_clients(async |site, [mut a, mut b, _]| {
        rows(&mut b, "CREATE ROLE app LOGIN SUPERUSER; CREATE TABLE u (n int)").await;
        let mut app = site.gateways[0].try_login("app", "app").await.unwrap();
        rows(&mut app, "BEGIN; INSERT INTO u VALUES (1); SAVEPOINT s; INSERT INTO t VALUES (4, 0)").await;
        assert_eq!(app.run("CREATE UNIQUE INDEX ON t (n)", None).await, failed("23505"));
        rows(&mut app, "ROLLBACK TO s").await;
        rows(&mut b, "CREATE INDEX ON t (n); UPDATE t SET n = 1; ALTER ROLE app CREATEDB").await;
        rows(&mut app, "COMMIT").await;
        assert_eq!(rows(&mut a, "TABLE u").await, ["1"]);
    });
}

#[test]
fn holder_of_a_table_lock_can_fill_and_index_the_table() {
    with_clients(async |site, [mut a, mut b, _]| {
        site.cluster.state().limits.operations = 12;
        rows(&mut a, "CREATE TABLE u (n int PRIMARY KEY); COMMIT; BEGIN; LOCK u").await;
        rows(&mut a, &(1..40).fold("COPY u FROM STDIN\n".to_owned(), |data, n| format!("{data}{n}\n"))).await;
        rows(&mut a, "COMMIT; BEGIN; INSERT INTO t VALUES (4, 0)").await;
        let response =
            behind(site, (&mut b, "ALTER TABLE t ADD note text"), (&mut a, "CREATE INDEX ON t (n); COMMIT"))
                .await;
        assert_eq!(response, done(&["ALTER TABLE"]));
    });
}
