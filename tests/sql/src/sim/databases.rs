//! Schedules with several databases.

use std::cell::Cell;
use std::sync::Arc;

use futures_util::future::join;
use sql_catalog::{Object, Role, keys};
use sql_session::Signal;
use sql_txn::Write;

use super::pair::{failed, rows};
use super::site::with_site;
use super::store::data_prefix;
use super::{TIDY_AFTER, stored};

/// Each panics if it finds a bug.
pub const SCHEDULES: &[fn()] = &[
    nothing_of_another_database_can_be_reached,
    role_is_kept_by_its_objects_in_any_database,
    copy_is_one_snapshot_of_a_busy_template,
    session_that_has_slipped_in_ends_with_its_database,
    drop_waits_for_the_sessions_of_all_gateways,
    copy_has_all_kinds_of_objects,
    schema_changes_disturb_no_other_database,
    login_needs_a_database_and_its_privileges,
    default_database_can_be_renamed_and_dropped,
    build_is_taken_over_in_its_database,
];

fn nothing_of_another_database_can_be_reached() {
    with_site(async |site| {
        let mut prod = site.gateways[0].login("postgres").await;
        rows(&mut prod, "CREATE DATABASE staging").await;
        let mut staging = site.gateways[0].login("staging").await;
        rows(&mut staging, "CREATE TABLE t AS SELECT 'staging'").await;
        rows(&mut prod, "CREATE TABLE t AS SELECT 'prod'; CREATE SCHEMA s; CREATE TYPE s.e AS ENUM ('a'); CREATE SEQUENCE s.q").await;
        // Both have the same version of the catalog, and the same search path.
        for _ in 0..2 {
            assert_eq!(rows(&mut prod, "TABLE t").await, ["prod"]);
            assert_eq!(rows(&mut staging, "TABLE t").await, ["staging"]);
        }
        let listed = "SELECT (SELECT count(*) FROM pg_class WHERE oid >= 16384), (SELECT count(*) FROM pg_type WHERE typname = 'e'), \
            (SELECT count(*) FROM pg_namespace WHERE nspname = 's'), (SELECT string_agg(table_catalog || '.' || table_name, ',') \
            FROM information_schema.tables WHERE table_schema = 'public')";
        assert_eq!(rows(&mut staging, listed).await, ["1|0|0|staging.t"]);
        let ids = rows(
            &mut prod,
            "SELECT unnest(ARRAY['t'::regclass::oid, 's.q'::regclass::oid, 's.e'::regtype::oid])",
        )
        .await;
        let [table, sequence, ty] = &ids[..] else { unreachable!() };
        let by_id = format!(
            "SELECT {table}::regclass, kv_prefix({table}), has_table_privilege({table}, 'SELECT'), format_type({ty}, NULL), \
             (SELECT count(*) FROM pg_attribute WHERE attrelid = {table})"
        );
        assert_eq!(rows(&mut staging, &by_id).await, [format!("{table}|NULL|NULL|???|0")]);
        assert!(matches!(
            staging.run(&format!("SELECT nextval({sequence})"), None).await,
            super::Response::Failed(_)
        ));
        assert_eq!(staging.run("TABLE postgres.public.t", None).await, failed("0A000"));
        // Neither takes the rows of the other for rows that belong to no table.
        rows(&mut staging, "CALL kv_check()").await;
        rows(&mut staging, "CALL kv_repair()").await;
        rows(&mut staging, "DROP SCHEMA public CASCADE").await;
        site.sleep(5).await;
        assert_eq!(rows(&mut prod, "TABLE t").await, ["prod"]);

        let snapshot = rows(&mut prod, "BEGIN; SELECT pg_export_snapshot()").await.remove(1);
        rows(
            &mut staging,
            &format!("BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'"),
        )
        .await;
        assert_eq!(staging.run("TABLE t", None).await, failed("42P01"));
    });
}

fn role_is_kept_by_its_objects_in_any_database() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE ROLE app").await;
        rows(&mut a, "CREATE DATABASE shop").await;
        let mut b = site.gateways[1].login("shop").await;
        rows(&mut a, "BEGIN; DROP ROLE app").await;
        rows(&mut b, "GRANT CREATE ON SCHEMA public TO app").await;
        assert_eq!(a.run("COMMIT", None).await, failed("40001"));
        assert_eq!(a.run("DROP ROLE app", None).await, failed("2BP01"));
        b.close().await;
        rows(&mut a, "DROP DATABASE shop").await;
        rows(&mut a, "DROP ROLE app").await;
    });
}

fn copy_is_one_snapshot_of_a_busy_template() {
    with_site(async |site| {
        let (mut a, mut b) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("postgres").await);
        rows(
            &mut a,
            "CREATE TABLE l (n int PRIMARY KEY); CREATE TABLE r (n int UNIQUE); INSERT INTO r VALUES (0)",
        )
        .await;
        rows(&mut a, "INSERT INTO l SELECT -generate_series(0, 40)").await;
        site.cluster.state().limits.operations = 12;
        let is_done = Cell::new(false);
        let write = async {
            for n in (1..).take_while(|_| !is_done.get()) {
                rows(&mut b, &format!("INSERT INTO l VALUES ({n}); UPDATE r SET n = {n}")).await;
            }
        };
        let copy = async {
            for number in 0..4 {
                rows(&mut a, &format!("CREATE DATABASE copy{number} TEMPLATE postgres")).await;
            }
            is_done.set(true);
        };
        join(write, copy).await;
        for number in 0..4 {
            let mut copy = site.gateways[2].login(&format!("copy{number}")).await;
            assert_eq!(rows(&mut copy, "SELECT (SELECT max(n) FROM l) = n FROM r").await, ["t"]);
            rows(&mut copy, "CALL kv_check()").await;
        }
    });
}

fn session_that_has_slipped_in_ends_with_its_database() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE DATABASE shop").await;
        let mut late = site.gateways[1].login("shop").await;
        let mut weak = site.gateways[1].login("shop").await;
        rows(&mut late, "BEGIN ISOLATION LEVEL SERIALIZABLE; CREATE TABLE t AS SELECT 1").await;
        rows(&mut weak, "BEGIN; CREATE TABLE u AS SELECT 1").await;
        // Its gateway is taken for dead, so nobody knows of it.
        site.gateways[1].kill();
        rows(&mut a, "DROP DATABASE shop").await;
        assert_eq!(late.run_to_end("COMMIT").await, "57P01");
        assert_eq!(weak.run("COMMIT", None).await, failed("40001"));
        assert_eq!(weak.run_to_end("SELECT").await, "57P01");
        assert_eq!((site.count(keys::DESCRIPTORS), site.count(&data_prefix())), (0, 0));
    });
}

fn drop_waits_for_the_sessions_of_all_gateways() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE USER app CREATEDB").await;
        let mut owner = site.gateways[0].try_login("app", "postgres").await.unwrap();
        rows(&mut owner, "CREATE DATABASE shop").await;
        let mut b = site.gateways[1].login("shop").await;
        rows(&mut b, "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES; COMMENT ON SCHEMA public IS 'x'").await;
        for statement in ["DROP DATABASE shop", "ALTER DATABASE shop RENAME TO store"] {
            assert_eq!(a.run(statement, None).await, failed("55006"));
        }
        assert_eq!(owner.run("DROP DATABASE shop WITH (FORCE)", None).await, failed("42501"));
        assert_eq!(b.signals(), []);
        let leave = async {
            site.sleep(1).await;
            assert_eq!(b.signals().first(), Some(&Signal::Terminate));
            b.close().await;
        };
        join(rows(&mut a, "DROP DATABASE shop WITH (FORCE)"), leave).await;
        site.cluster.clock.sleep(TIDY_AFTER).await;
        assert_eq!(stored::check_tidy(&site.cluster.state().data), Ok(()));
        // Only the role is left.
        assert_eq!((site.count(keys::DESCRIPTORS), site.count(keys::SEQUENCES)), (1, 0));
    });
}

fn copy_has_all_kinds_of_objects() {
    with_site(async |site| {
        site.cluster.state().limits.value_bytes = super::VALUE_BYTES;
        let (mut a, mut source) =
            (site.gateways[0].login("postgres").await, site.gateways[1].login("template1").await);
        let objects = "CREATE ROLE app; DROP SCHEMA public; CREATE SCHEMA s AUTHORIZATION app; SET search_path = s; \
            CREATE TYPE e AS ENUM ('a', 'b'); CREATE SEQUENCE q START 7; \
            CREATE TABLE p (id serial PRIMARY KEY, e e DEFAULT 'b', es e[], n int DEFAULT nextval('q') + 1 CHECK (n > 0), big text); \
            CREATE TABLE c (id int GENERATED ALWAYS AS IDENTITY UNIQUE, p int REFERENCES p ON DELETE CASCADE); CREATE INDEX ON p (e); \
            CREATE VIEW v AS SELECT id, e, n FROM p WHERE e > 'a'::e GROUP BY id; GRANT SELECT ON v TO app; \
            CREATE MATERIALIZED VIEW m AS SELECT e, count(*) FROM p GROUP BY e; \
            INSERT INTO p (es, big) VALUES ('{a,b}', repeat('x', 9000)), (NULL, ''); INSERT INTO c (p) VALUES (1), (2)";
        rows(&mut source, objects).await;
        rows(&mut a, "CREATE DATABASE copy").await;
        rows(&mut a, "CREATE DATABASE blank TEMPLATE template0").await;
        let (mut copy, mut blank) =
            (site.gateways[2].login("copy").await, site.gateways[2].login("blank").await);
        assert_eq!(
            rows(&mut blank, "SELECT nspname FROM pg_namespace WHERE nspname IN ('s', 'public')").await,
            ["public"]
        );
        rows(&mut copy, "SET search_path = s").await;
        for sql in [
            "SELECT nspname, nspowner FROM pg_namespace WHERE nspname IN ('s', 'public')",
            "SELECT relname, relkind, relacl FROM pg_class WHERE oid >= 16384 ORDER BY 1",
            "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE oid >= 16384 ORDER BY 1",
            "SELECT count(*) FROM pg_depend WHERE objid >= 16384",
            "SELECT es, length(big) FROM p ORDER BY id",
            // Each change would fail or give something else if the other database had got it before.
            "INSERT INTO p DEFAULT VALUES RETURNING id, e, n",
            "INSERT INTO c (p) VALUES (3) RETURNING id",
            "DELETE FROM p WHERE id = 1; SELECT * FROM c ORDER BY id",
            "TABLE v; TABLE m; CALL kv_check()",
            "DROP TYPE e CASCADE; DROP TABLE c, p; SELECT relname FROM pg_class WHERE oid >= 16384",
        ] {
            assert_eq!(rows(&mut source, sql).await, rows(&mut copy, sql).await, "{sql}");
        }
        rows(&mut source, "CREATE TABLE ids (id regclass)").await;
        assert_eq!(a.run("CREATE DATABASE other", None).await, failed("0A000"));
    });
}

fn schema_changes_disturb_no_other_database() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE DATABASE test").await;
        let mut b = site.gateways[1].login("test").await;
        rows(&mut a, "CREATE TABLE t (id serial)").await;
        rows(&mut a, "BEGIN; SELECT count(*) FROM pg_class; INSERT INTO t DEFAULT VALUES; CREATE TABLE u ()")
            .await;
        rows(&mut b, "CREATE TABLE t (); CREATE TABLE u (); DROP TABLE t; CREATE SCHEMA postgres").await;
        rows(&mut b, "CREATE DATABASE clone TEMPLATE test").await;
        let replays = site.cluster.state().replays;
        rows(&mut a, "COMMIT").await;
        assert_eq!(site.cluster.state().replays, replays);
    });
}

fn login_needs_a_database_and_its_privileges() {
    with_site(async |site| {
        let (mut a, other) = (site.gateways[0].login("postgres").await, &site.gateways[1]);
        rows(&mut a, "CREATE USER app; CREATE USER guest").await;
        assert_eq!(other.refusal("app", "shop").await, "3D000");
        assert_eq!(other.refusal("postgres", "template0").await, "55000");
        rows(&mut a, "CREATE DATABASE shop OWNER app").await;
        let (mut owner, mut guest) =
            (other.try_login("app", "shop").await.unwrap(), other.try_login("guest", "shop").await.unwrap());
        rows(&mut owner, "CREATE TABLE t (); CREATE SCHEMA s").await;
        rows(&mut guest, "CREATE TEMP TABLE mine ()").await;
        rows(&mut owner, "REVOKE ALL ON DATABASE shop FROM PUBLIC").await;
        for statement in ["CREATE TABLE u ()", "CREATE SCHEMA u", "CREATE TEMP TABLE u ()"] {
            assert_eq!(guest.run(statement, None).await, failed("42501"), "{statement}");
        }
        assert_eq!(other.refusal("guest", "shop").await, "42501");
        let mut elsewhere = other.try_login("app", "postgres").await.unwrap();
        assert_eq!(elsewhere.run("CREATE TABLE u ()", None).await, failed("42501"));

        let shown = "SELECT current_setting('statement_timeout'), current_setting('search_path')";
        assert_eq!(rows(&mut a, shown).await, ["5min|\"$user\", public"]);
        assert_eq!(rows(&mut owner, shown).await, ["0|\"$user\", public"]);
        rows(
            &mut owner,
            "ALTER DATABASE shop SET search_path = s; ALTER DATABASE shop SET statement_timeout = 2000",
        )
        .await;
        let mut next = site.gateways[2].login("shop").await;
        assert_eq!(
            rows(&mut next, &format!("SET search_path = x; RESET ALL; {shown}")).await,
            ["SET", "RESET", "2s|s"]
        );
    });
}

fn default_database_can_be_renamed_and_dropped() {
    with_site(async |site| {
        // This is how version 0.2.0 grants `CREATE` on its database.
        let role = Role { id: 99_999, name: "app".into(), creates_schemas: true, ..Role::default() };
        let change = (keys::descriptor(role.id), Some(Object::Role(Arc::new(role)).encode().unwrap()));
        let version = (keys::VERSION.into(), Some(1_u64.to_be_bytes().to_vec().into()));
        site.cluster.state().data.write(&Write { changes: vec![change, version], ..Write::default() });
        let mut app = site.gateways[0].try_login("app", "postgres").await.unwrap();
        rows(&mut app, "CREATE SCHEMA app; CREATE TABLE t AS SELECT 1").await;
        app.close().await;
        let mut admin = site.gateways[1].login("template1").await;
        rows(&mut admin, "ALTER DATABASE postgres RENAME TO shop").await;
        assert_eq!(site.gateways[0].refusal("app", "postgres").await, "3D000");
        let mut app = site.gateways[0].try_login("app", "shop").await.unwrap();
        assert_eq!(rows(&mut app, "SELECT current_database(), * FROM shop.app.t").await, ["shop|1"]);
        rows(&mut admin, "REVOKE CREATE ON DATABASE shop FROM app").await;
        assert_eq!(app.run("CREATE SCHEMA more", None).await, failed("42501"));
        app.close().await;
        rows(&mut admin, "DROP DATABASE shop").await;
        rows(&mut admin, "DROP ROLE app").await;
        rows(&mut admin, "CREATE DATABASE postgres").await;
        let mut fresh = site.gateways[2].login("postgres").await;
        assert_eq!(rows(&mut fresh, "SELECT count(*) FROM pg_class WHERE oid >= 16384").await, ["0"]);
    });
}

fn build_is_taken_over_in_its_database() {
    with_site(async |site| {
        let mut a = site.gateways[0].login("postgres").await;
        rows(&mut a, "CREATE DATABASE shop").await;
        rows(&mut a, "CREATE TABLE t (n int)").await;
        let mut b = site.gateways[1].login("shop").await;
        rows(&mut b, "CREATE TABLE t AS SELECT generate_series(1, 200) n").await;
        site.cluster.state().limits.operations = 12;
        let death = site.cluster.clock.sleep(std::time::Duration::from_millis(60));
        futures_util::future::select(Box::pin(rows(&mut b, "CREATE INDEX by_n ON t (n)")), Box::pin(death))
            .await;
        site.gateways[1].kill();
        site.sleep(20).await;
        assert_eq!(site.cluster.state().builds[1], 1, "no other gateway has completed the build");
        assert_eq!(rows(&mut site.gateways[2].login("shop").await, "CALL kv_check()").await, ["by_n|200"]);
        assert_eq!(rows(&mut a, "CALL kv_check()").await, [""; 0]);
    });
}

#[test]
fn schedules_pass() {
    SCHEDULES.iter().for_each(|schedule| schedule());
}
