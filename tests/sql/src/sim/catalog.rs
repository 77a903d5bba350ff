//! Schedules in which a transaction overlaps a schema change. It has to notice exactly those that meet its footprint.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use sql_session::Gateway;
use sql_txn::Database;
use sql_types::Budget;

use super::client::Client;
use super::pair::{failed, rows, with_two_gateways};
use super::store::Link;

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    unrelated_changes_cause_no_replay,
    related_changes_are_conflicts,
    cached_plan_notices_a_name_that_hides_its_table,
    lookup_after_the_first_read_sees_the_snapshot,
    stream_of_changes_starves_no_commit,
];

const SETUP: &str = "CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) VALUES (1); \
    CREATE TABLE child (t int); CREATE TYPE mood AS ENUM ('sad'); CREATE SCHEMA s; CREATE ROLE idle; \
    CREATE ROLE app; GRANT ALL ON child TO app; CREATE VIEW shown AS SELECT 1 AS n";

fn unrelated_changes_cause_no_replay() {
    let transactions = [
        "UPDATE t SET n = n + 1 RETURNING n",
        "INSERT INTO t (n) VALUES (2)",
        "SELECT relname FROM pg_class WHERE relname = 't'; DELETE FROM t WHERE id = 9",
        "CREATE TABLE copy AS TABLE t",
        "CREATE INDEX ON t (n); ALTER TABLE t RENAME n TO m; ALTER TABLE t RENAME m TO n",
        "DROP TABLE copy",
        "SET LOCAL ROLE app; INSERT INTO child VALUES (1)",
    ];
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, SETUP).await;
        rows(&mut b, "TABLE t").await;
        cluster.state().replays = 0;
        for statements in transactions {
            // The first read finds one change, and the commit the others.
            rows(&mut b, "CREATE TABLE other (id serial PRIMARY KEY, mood mood)").await;
            rows(&mut a, &format!("BEGIN; {statements}")).await;
            rows(&mut b, "CREATE ROLE new; GRANT SELECT ON other TO new").await;
            rows(&mut b, "DROP TABLE other; DROP ROLE new").await;
            rows(&mut a, "COMMIT").await;
            assert_eq!(cluster.state().replays, 0, "{statements}");
        }
        // A commit that has read nothing meets a barrier whose schema change never follows.
        cluster.state().data.barrier += 1;
        rows(&mut a, "INSERT INTO t VALUES (7, 7)").await;
        assert_eq!(cluster.state().replays, 0);
    });
}

fn related_changes_are_conflicts() {
    // The statements of a transaction, and a change after which they fail or give other results.
    let pairs = [
        ("CREATE TABLE new ()", "CREATE VIEW new AS SELECT 1"),
        ("CREATE VIEW new AS TABLE t", "DROP TABLE t"),
        ("DROP TABLE t", "CREATE VIEW new AS TABLE t"),
        ("DROP TYPE mood", "ALTER TABLE t ADD CHECK ('sad'::mood IS NOT NULL)"),
        ("DROP SCHEMA s", "CREATE TABLE s.new ()"),
        ("CREATE TABLE s.new ()", "DROP SCHEMA s"),
        ("DROP ROLE idle", "GRANT SELECT ON t TO idle"),
        ("GRANT SELECT ON t TO idle", "DROP ROLE idle"),
        ("SET LOCAL ROLE app; INSERT INTO child VALUES (1)", "REVOKE INSERT ON child FROM app"),
        ("DELETE FROM t", "INSERT INTO child VALUES (1); ALTER TABLE child ADD FOREIGN KEY (t) REFERENCES t"),
        ("INSERT INTO t (n) TABLE shown RETURNING n", "CREATE OR REPLACE VIEW shown AS SELECT 2 AS n"),
        ("SELECT count(*) FROM pg_class; DELETE FROM t", "CREATE TABLE new ()"),
        ("SELECT count(*) FROM pg_enum; DELETE FROM t", "CREATE TYPE new AS ENUM ('a')"),
        ("SELECT count(*) FROM pg_class WHERE relname = 'new'; DELETE FROM t", "CREATE TABLE s.new ()"),
    ];
    for (statements, change) in pairs {
        with_two_gateways(async |_, mut a, mut b| {
            rows(&mut a, SETUP).await;
            rows(&mut a, &format!("BEGIN; {statements}")).await;
            rows(&mut b, change).await;
            assert_eq!(a.run("COMMIT", None).await, failed("40001"), "{statements}, beside {change}");
        });
    }
}

fn cached_plan_notices_a_name_that_hides_its_table() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, SETUP).await;
        for statement in ["SET search_path = s, public", "INSERT INTO child VALUES (1)", "BEGIN"] {
            rows(&mut a, statement).await;
        }
        rows(&mut a, "INSERT INTO child VALUES (1)").await;
        rows(&mut b, "CREATE TABLE s.child (t int)").await;
        rows(&mut a, "COMMIT").await;
        assert_eq!(rows(&mut b, "TABLE s.child").await, ["1"]);
    });
}

fn lookup_after_the_first_read_sees_the_snapshot() {
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, "CREATE TABLE names (name text)").await;
        rows(&mut b, "CREATE TABLE new (); INSERT INTO names VALUES ('new')").await;
        assert_eq!(rows(&mut a, "SELECT to_regclass(name) FROM names").await, ["new"]);
    });
}

fn stream_of_changes_starves_no_commit() {
    with_two_gateways(async |cluster, mut a, _| {
        rows(&mut a, SETUP).await;
        // Several changes are committed during each call of this gateway.
        let far = Database::new(
            Arc::new(Link::lagging(cluster, Duration::from_millis(10))),
            cluster.new_scratch(),
            3 << 32,
        );
        let mut far = Client::connect(cluster, &Gateway::new(far, Budget::new(64 << 20), 16 << 20, 100));
        rows(&mut far, "TABLE t").await;
        cluster.state().replays = 0;
        cluster.state().version_claims = Some([].into());
        let end = cluster.clock.now() + Duration::from_secs(6);
        let stream = async {
            while cluster.clock.now() < end && cluster.state().replays == 0 {
                rows(&mut a, "CREATE TABLE other ()").await;
                rows(&mut a, "DROP TABLE other").await;
            }
        };
        let statements = async {
            for statement in [
                "UPDATE t SET n = setval('t_id_seq', 5)",
                "INSERT INTO t (n) VALUES (7)",
                "CREATE TABLE copy AS TABLE t",
            ] {
                rows(&mut far, statement).await;
            }
        };
        assert!(matches!(select(pin!(stream), pin!(statements)).await, Either::Right(_)), "it is starved");
        assert_eq!(cluster.state().replays, 0);
    });
}

#[test]
fn all_schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}
