//! Schedules in which the temporary objects of a session meet other sessions and gateways.

use std::sync::Arc;
use std::time::Duration;

use sql_catalog::{Object, Schema, SearchPath, keys};
use sql_txn::Write;

use super::client::{Client, Response, start_gateway};
use super::pair::{failed, rows, with_two_gateways};
use super::{TIDY_AFTER, stored};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    session_notices_that_it_was_taken_for_dead,
    repair_keeps_their_rows,
    changes_of_other_sessions_cascade,
    catalog_stays_as_it_is,
    schema_of_an_old_gateway_is_dropped,
];

fn session_notices_that_it_was_taken_for_dead() {
    with_two_gateways(async |cluster, _, _| {
        // This gateway gives no signs of life.
        let (_, silent) = start_gateway(cluster, 3);
        let [mut reader, mut writer] = [(); 2].map(|()| Client::connect(cluster, &silent));
        for client in [&mut reader, &mut writer] {
            rows(client, "CREATE TEMP TABLE t AS SELECT 1").await;
        }
        rows(&mut writer, "BEGIN; INSERT INTO t VALUES (2)").await;
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(reader.run("TABLE t", None).await, failed("42P01"));
        assert_eq!(writer.run("COMMIT", None).await, failed("40001"));
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
        assert_eq!(rows(&mut reader, "CREATE TEMP TABLE t AS SELECT 3; TABLE t").await, ["SELECT 1", "3"]);
    });
}

fn repair_keeps_their_rows() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(
            &mut a,
            "CREATE TEMP TABLE t (id serial PRIMARY KEY, n int UNIQUE); INSERT INTO t (n) VALUES (5)",
        )
        .await;
        for statement in ["CALL kv_check()", "CALL kv_repair()"] {
            rows(&mut a, statement).await;
            rows(&mut b, statement).await;
        }
        cluster.clock.sleep(Duration::from_secs(5)).await;
        assert_eq!(rows(&mut a, "SELECT * FROM t WHERE n = 5").await, ["1|5"]);
    });
}

fn changes_of_other_sessions_cascade() {
    let setup = "CREATE TABLE t (a int, b int); CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE SEQUENCE s; \
        CREATE TEMP VIEW of_a AS SELECT a FROM t; CREATE TEMP VIEW of_b AS SELECT b FROM t; \
        CREATE TEMP VIEW above AS TABLE of_b; CREATE TEMP TABLE keyed (mood mood PRIMARY KEY); \
        CREATE TEMP TABLE own (id text DEFAULT 'n' || nextval('s'), mood mood DEFAULT 'sad' CHECK (mood < 'glad'))";
    let listing = "SELECT relname FROM pg_class WHERE relpersistence = 't' AND relkind <> 'i' ORDER BY 1";
    let insert = "INSERT INTO own DEFAULT VALUES RETURNING *";
    with_two_gateways(async |_, mut a, mut b| {
        rows(&mut a, setup).await;
        rows(&mut b, "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'; ALTER TYPE mood RENAME TO feeling").await;
        rows(
            &mut b,
            "ALTER SEQUENCE s RENAME TO counter; ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (1, 2)",
        )
        .await;
        assert_eq!(rows(&mut a, insert).await, ["n1|blue"]);
        assert_eq!(rows(&mut a, "TABLE above").await, ["2"]);
        rows(&mut b, "ALTER TABLE u ALTER b TYPE text").await;
        assert_eq!(rows(&mut a, listing).await, ["keyed", "of_a", "own"]);
        rows(&mut b, "DROP TABLE u; DROP TYPE feeling; DROP SEQUENCE counter").await;
        assert_eq!(rows(&mut a, listing).await, ["own"]);
        assert_eq!(rows(&mut a, insert).await, ["NULL"]);
        rows(&mut a, "CALL kv_check()").await;
    });
}

fn catalog_stays_as_it_is() {
    let copy = format!("COPY t (n) FROM STDIN\n{}", String::from_iter((0..40).map(|n| format!("{n}\n"))));
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE TABLE kept ()").await;
        cluster.state().limits.operations = 12;
        let version = || {
            let data = &cluster.state().data;
            (data.get(keys::VERSION, data.latest).written, data.barrier)
        };
        let before = version();
        for statement in [
            "CREATE TEMP TABLE t (id serial PRIMARY KEY, n int)",
            &copy,
            "CREATE UNIQUE INDEX ON t (n)",
            "CREATE TEMP VIEW v AS SELECT count(*), max(id) FROM t",
            "CALL kv_check('t')",
        ] {
            assert!(matches!(a.run(statement, Some(0)).await, Response::Done(_)), "{statement}");
        }
        assert!(cluster.state().loads > 0 && cluster.state().builds[0] > 0);
        assert_eq!(rows(&mut a, "TABLE v").await, ["40|40"]);
        assert_eq!(rows(&mut a, "SELECT nextval('t_id_seq')").await, ["41"]);
        assert_eq!(rows(&mut b, "SELECT count(*) FROM pg_class WHERE relpersistence = 't'").await, ["0"]);
        a.close().await;
        cluster.clock.sleep(Duration::from_secs(3)).await;
        assert_eq!(version(), before);
        let data = &cluster.state().data;
        assert_eq!(
            [keys::SESSIONS, keys::TABLES].map(|prefix| data.with_prefix(prefix, data.latest).len()),
            [0, 0]
        );
    });
}

fn schema_of_an_old_gateway_is_dropped() {
    with_two_gateways(async |cluster, mut a, mut b| {
        rows(&mut a, "CREATE SCHEMA old; CREATE TABLE old.t (id serial); INSERT INTO old.t DEFAULT VALUES")
            .await;
        {
            // This makes it what a gateway of version 0.2.0 stores for a session.
            let data = &mut cluster.state().data;
            let catalog = stored::catalog_at(data, data.latest);
            let old = Schema::clone(catalog.schema_named("old", &SearchPath::default()).unwrap());
            let old =
                Object::Schema(Arc::new(Schema { name: "pg_temp_9_0".into(), gateway: Some(9), ..old }));
            data.barrier += 1;
            let version = (keys::VERSION.into(), Some(data.barrier.to_be_bytes().to_vec().into()));
            let changes = vec![(keys::descriptor(old.id()), Some(old.encode().unwrap())), version];
            data.write(&Write { changes, ..Write::default() });
        }
        assert_eq!(b.run("TABLE pg_temp_9_0.t", None).await, failed("0A000"));
        cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&cluster.state().data), Ok(()));
    });
}

#[test]
fn canceled_build_keeps_the_temporary_tables() {
    for micros in (0..30_000).step_by(500) {
        with_two_gateways(async |cluster, mut a, _| {
            rows(&mut a, "CREATE TEMP TABLE t AS SELECT generate_series(1, 5) AS n").await;
            cluster.state().limits.operations = 12;
            a.cancel_after(Duration::from_micros(micros));
            a.run("CREATE INDEX ON t (n)", None).await;
            assert_eq!(rows(&mut a, "SELECT count(*) FROM t").await, ["5"], "after {micros} µs");
        });
    }
}

#[test]
fn all_schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}
