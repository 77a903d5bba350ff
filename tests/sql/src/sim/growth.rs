//! How the work of statements and of gateways grows with the catalog.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use sql_catalog::take_visits;
use sql_types::{Budget, SqlState};

use super::client::{Client, start_gateway};
use super::pair::rows;
use super::store::Cluster;

const DESCRIBE: &str = include_str!("describe.sql");

/// The objects that were visited, the calls of the store, and the bytes that these have read.
type Cost = [usize; 3];

async fn cost(cluster: &Cluster, work: impl Future) -> Cost {
    let counts = || {
        let state = cluster.state();
        (state.round_trips, state.bytes_read)
    };
    let (_, before) = (take_visits(), counts());
    work.await;
    [take_visits(), counts().0 - before.0, counts().1 - before.1]
}

/// Runs a test in a database with a schema `s` of many tables, which all refer to the table `hub`.
fn with_tables<T>(count: usize, test: impl AsyncFnOnce(&Cluster, Client) -> T) -> T {
    let cluster = Cluster::new(0);
    let mut client = Client::connect(&cluster, &start_gateway(&cluster, 1).1);
    cluster.clock.run(async {
        rows(
            &mut client,
            "CREATE TABLE hub (id int PRIMARY KEY); CREATE SCHEMA s; SET search_path = s, public",
        )
        .await;
        for number in 0..count {
            let columns = "id serial PRIMARY KEY, a text NOT NULL, b int UNIQUE REFERENCES hub";
            rows(&mut client, &format!("CREATE TABLE t{number} ({columns})")).await;
        }
        test(&cluster, client).await
    })
}

/// Checks that some work costs no more with many tables than with ten. It may happen to reserve a block of ids.
fn assert_constant(work: impl AsyncFn(&Cluster, Client) -> Vec<(String, Cost)>) {
    for ((what, few), (_, many)) in with_tables(10, &work).into_iter().zip(with_tables(300, &work)) {
        let is_constant =
            few.iter().zip(many).zip([0, 2, 64]).all(|((few, many), spare)| many <= few + spare);
        assert!(is_constant, "{what} costs {few:?} with few tables, and {many:?} with many");
    }
}

#[test]
fn statements_do_not_walk_the_catalog() {
    let statements = [
        "CREATE TYPE mood AS ENUM ('sad'); CREATE ROLE app",
        "CREATE TABLE parent (id int PRIMARY KEY)",
        "CREATE TABLE t (id serial PRIMARY KEY, a mood NOT NULL CHECK (a = 'sad'), b int UNIQUE REFERENCES parent)",
        "CREATE TABLE child (t int REFERENCES t DEFERRABLE); CREATE VIEW v AS SELECT id FROM t",
        "SELECT * FROM information_schema.columns WHERE table_name = 't'",
        "SELECT * FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relname IN ('t', 'v')",
        "SELECT * FROM pg_type WHERE typname = '_mood'",
        "SELECT * FROM pg_depend WHERE refobjid = 't'::regclass",
        "SELECT * FROM pg_enum, pg_roles, pg_get_serial_sequence('t', 'b')",
        "BEGIN; SET CONSTRAINTS child_t_fkey DEFERRED; DELETE FROM t; COMMIT",
        "CALL kv_check('t')",
        "ALTER TABLE t ALTER b TYPE bigint, OWNER TO app",
        "ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'; ALTER TYPE mood RENAME TO feeling",
        "TRUNCATE t RESTART IDENTITY CASCADE",
        "CREATE TEMP TABLE scratch AS TABLE t",
    ];
    let afterwards = ["DISCARD TEMP", "ALTER TABLE t RENAME TO u", "DROP TABLE u CASCADE", "DROP ROLE app"];
    assert_constant(async |cluster, mut client| {
        let mut costs = Vec::new();
        for statement in statements {
            costs.push((statement.to_owned(), cost(cluster, rows(&mut client, statement)).await));
        }
        let describe = DESCRIBE.replace("$oid", &rows(&mut client, "SELECT 't'::regclass::oid").await[0]);
        for statement in describe.split_terminator(";\n").chain(afterwards) {
            costs.push((statement.to_owned(), cost(cluster, rows(&mut client, statement)).await));
        }
        costs
    });
}

#[test]
fn gateways_read_only_what_has_changed() {
    assert_constant(async |cluster, mut client| {
        let mut other = Client::connect(cluster, &start_gateway(cluster, 2).1);
        let select = "SELECT a FROM s.t1 WHERE id = 1";
        rows(&mut other, select).await;
        let mut costs = Vec::new();
        for change in ["CREATE TABLE new ()", "CREATE TEMP TABLE scratch ()", "DROP TABLE new"] {
            rows(&mut client, change).await;
            costs.push((change.to_owned(), cost(cluster, rows(&mut other, select)).await));
        }
        costs
    });
}

#[test]
fn catalog_of_an_older_snapshot_is_cheap() {
    assert_constant(async |cluster, mut client| {
        let (database, gateway) = start_gateway(cluster, 2);
        let mut other = Client::connect(cluster, &gateway);
        database.refresh().await.unwrap();
        rows(&mut client, "CREATE TABLE new AS SELECT 1").await;
        // The transaction has picked its catalog and taken its snapshot, but the gateway is past both when it goes on.
        let mut transaction = database.begin(&Budget::new(1 << 20));
        let mut confirmed = Box::pin(transaction.confirm());
        let calls = cluster.state().round_trips;
        while cluster.state().round_trips < calls + 2 {
            assert!((&mut confirmed).now_or_never().is_none());
            cluster.clock.sleep(Duration::from_micros(10)).await;
        }
        rows(&mut other, "DROP TABLE s.new").await;
        let cost = cost(cluster, async { confirmed.await.unwrap() }).await;
        let catalog = transaction.catalog();
        assert_eq!(
            (catalog.version() + 1, catalog.named("new").count()),
            (database.latest_catalog().version(), 1)
        );
        vec![("the older catalog".to_owned(), cost)]
    });
}

#[test]
fn changes_that_are_too_old_leave_the_descriptors_shared() {
    with_tables(3, async |cluster, mut client| {
        let (database, _) = start_gateway(cluster, 2);
        let before = database.refresh().await.unwrap();
        rows(&mut client, "DROP TABLE t1").await;
        let latest = cluster.state().data.latest;
        cluster.state().data.oldest = latest;
        let after = database.refresh().await.unwrap();
        let [kept, also_kept] =
            [&before, &after].map(|it| it.table(it.named("t0").next().unwrap().id()).unwrap());
        assert!(Arc::ptr_eq(kept, also_kept) && after.named("t1").next().is_none());
    });
}

#[test]
fn unrelated_change_keeps_a_plan() {
    with_tables(3, async |cluster, mut client| {
        // Only planning looks up the name in each of these terms.
        let select =
            format!("SELECT count(*) FROM t1 WHERE id IN ({})", ["'t2'::regclass::int"; 50].join(", "));
        let planned = cost(cluster, rows(&mut client, &format!("PREPARE p AS {select}"))).await[0];
        rows(&mut client, "DROP TABLE t0").await;
        let used = cost(cluster, rows(&mut client, "EXECUTE p")).await[0];
        assert!(used < 50 && planned > 50, "{used}, {planned}");
    });
}

#[test]
fn dropping_a_schema_is_linear() {
    let drop =
        async |cluster: &Cluster, mut client| cost(cluster, rows(&mut client, "DROP SCHEMA s CASCADE")).await;
    let [some, twice_as_many] = [150, 300].map(|count| with_tables(count, drop));
    assert!(
        some.iter().zip(twice_as_many).all(|(some, more)| more <= 2 * some),
        "{some:?}, {twice_as_many:?}"
    );
}

#[test]
fn schema_changes_count_against_the_budget() {
    with_tables(1, async |cluster, _| {
        let (database, budget) = (start_gateway(cluster, 2).0, Budget::new(1 << 20));
        let table = database.refresh().await.unwrap().named("t0").next().unwrap().clone();
        let mut transaction = database.begin(&budget);
        let mark = transaction.mark();
        // All of these share one write.
        let error = (0..1000).find_map(|_| transaction.put_object(table.clone()).err());
        assert_eq!(error.map(|error| error.state), Some(SqlState::OUT_OF_MEMORY));
        transaction.roll_back_to(mark);
        assert_eq!(budget.used(), 0);
    });
}
