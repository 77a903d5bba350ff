//! On full disks, whatever frees space works, and nothing else does.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{join, select};
use sql_catalog::keys;

use super::client::{Client, start_gateway};
use super::pair::{failed, rows, with_two_gateways};
use super::store::{Cluster, data_prefix};
use super::{TIDY_AFTER, stored};

const SCHEMA: [&str; 12] = [
    "CREATE SCHEMA s",
    "CREATE TABLE s.t (id serial PRIMARY KEY, n int UNIQUE, g int)",
    "CREATE INDEX i ON s.t (g)",
    "CREATE VIEW s.plain AS SELECT id FROM s.t",
    "CREATE MATERIALIZED VIEW s.groups AS SELECT g, count(*) FROM s.t GROUP BY g",
    "CREATE TABLE s.child (id int PRIMARY KEY, t int REFERENCES s.t ON DELETE SET NULL)",
    "CREATE INDEX ON s.child (t)",
    "INSERT INTO s.t (n, g) SELECT n, n % 3 FROM generate_series(1, 40) n",
    "INSERT INTO s.child VALUES (1, 1)",
    "CREATE TABLE empty (id int PRIMARY KEY)",
    "CREATE ROLE app",
    "CREATE TEMP TABLE temporary AS SELECT 1",
];

/// Runs a test on that schema, with limits that make a `DELETE` of all rows a staged commit.
fn with_schema(test: impl AsyncFnOnce(&Cluster, Client, Client)) {
    with_two_gateways(async |cluster, mut a, b| {
        for statement in SCHEMA {
            rows(&mut a, statement).await;
        }
        cluster.state().limits.operations = 24;
        test(cluster, a, b).await;
    });
}

fn count_keys(cluster: &Cluster, prefix: &[u8]) -> usize {
    let data = &cluster.state().data;
    data.with_prefix(prefix, data.latest).len()
}

/// Fills the disks as soon as so many more rows and index entries are stored.
async fn fill_after(keys: usize, cluster: &Cluster) {
    let most = count_keys(cluster, &data_prefix()) + keys;
    while count_keys(cluster, &data_prefix()) < most {
        cluster.clock.sleep(Duration::from_micros(500)).await;
    }
    cluster.state().is_full = true;
}

/// Checks that no key is left that belongs to no table, once the temporary table is gone.
async fn assert_tidy(cluster: &Cluster, owner: Client) {
    drop(owner);
    cluster.clock.sleep(TIDY_AFTER).await;
    assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
}

#[test]
fn statements_that_free_space_work() {
    let statements = [
        "DELETE FROM s.t WHERE id = 1",
        "DELETE FROM s.t",
        "TRUNCATE s.t RESTART IDENTITY CASCADE",
        "DROP INDEX s.i",
        "DROP MATERIALIZED VIEW s.groups",
        "DROP VIEW s.plain; DROP TABLE s.child",
        "DROP TABLE s.t CASCADE",
        "DROP SCHEMA s CASCADE",
        "ALTER TABLE s.t DROP COLUMN n",
        "ALTER TABLE s.t DROP CONSTRAINT t_n_key",
        "BEGIN; SAVEPOINT a; INSERT INTO empty VALUES (1); ROLLBACK TO a; TRUNCATE s.child; COMMIT",
    ];
    for statement in statements {
        with_schema(async |cluster, a, mut b| {
            let before = count_keys(cluster, &data_prefix());
            cluster.state().is_full = true;
            // This gateway has reserved no ids yet.
            rows(&mut b, statement).await;
            assert_tidy(cluster, a).await;
            assert!(count_keys(cluster, &data_prefix()) < before - 1, "{statement}");
        });
    }
}

#[test]
fn statements_that_add_data_are_refused() {
    let statements = [
        "INSERT INTO empty VALUES (1)",
        "INSERT INTO empty SELECT generate_series(1, 100)",
        "UPDATE s.t SET n = 0 WHERE id = 2",
        "CREATE TABLE new ()",
        "CREATE INDEX ON s.t (n, g)",
        "CREATE ROLE new",
        "ALTER TABLE s.t ADD COLUMN new int",
        // It stores all rows again, under other keys.
        "ALTER TABLE s.child DROP CONSTRAINT child_pkey",
        "DELETE FROM s.t; INSERT INTO empty VALUES (1)",
        "INSERT INTO empty VALUES (1); DROP TABLE s.child",
        "WITH gone AS (DELETE FROM s.t WHERE id = 1 RETURNING id) INSERT INTO empty TABLE gone",
    ];
    with_schema(async |cluster, mut a, _| {
        let before = count_keys(cluster, &data_prefix());
        cluster.state().is_full = true;
        for statement in statements {
            assert_eq!(a.run(statement, None).await, failed("53100"), "{statement}");
        }
        assert_eq!(count_keys(cluster, &data_prefix()), before);
        rows(&mut a, "ALTER ROLE app LOGIN").await;
    });
}

#[test]
fn statement_that_fills_the_disks_leaves_nothing_behind() {
    let copy = format!("COPY empty FROM STDIN\n{}", String::from_iter((0..200).map(|n| format!("{n}\n"))));
    for statement in
        [&copy, "CREATE INDEX ON s.t (n, g)", "CREATE MATERIALIZED VIEW v AS SELECT id, n FROM s.t"]
    {
        with_schema(async |cluster, mut a, _| {
            let (response, ()) = join(a.run(statement, None), fill_after(3, cluster)).await;
            assert_eq!(response, failed("53100"), "{statement}");
            assert_tidy(cluster, a).await;
        });
    }
}

#[test]
fn build_of_a_dead_gateway_is_dropped() {
    with_schema(async |cluster, a, _| {
        let mut dying = Client::connect(cluster, &start_gateway(cluster, 3).1);
        select(pin!(dying.run("CREATE INDEX ON s.t (n, g)", None)), pin!(fill_after(3, cluster))).await;
        assert_eq!(count_keys(cluster, keys::STATEMENTS), 1);
        assert_tidy(cluster, a).await;
    });
}

#[test]
fn live_gateway_keeps_its_temporary_tables() {
    with_schema(async |cluster, mut a, _| {
        cluster.state().is_full = true;
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(rows(&mut a, "TABLE temporary").await, ["1"]);
    });
}
