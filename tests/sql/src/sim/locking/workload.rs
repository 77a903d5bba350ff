//! Random transactions of all levels, which have to keep invariants.
//!
//! With faults, no counter may lose an increment, no job may be done twice, and no row may lose its parent. Without faults,
//! a transaction of READ COMMITTED must also never fail.

use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, select};
use futures_util::stream::{FuturesUnordered, StreamExt};
use rand::RngExt;
use rand::seq::IndexedRandom;
use sql_catalog::SUPERUSER;
use sql_session::{Gateway, Login};
use sql_types::Oid;

use crate::sim::client::{Client, Response, start_gateway};
use crate::sim::pair::rows;
use crate::sim::store::Cluster;
use crate::sim::{GATEWAYS, LIFE, SILENCE, maintain};

const TRANSACTIONS: usize = 80;

const SETUP: &str = "
    CREATE TABLE counters (id int PRIMARY KEY, n int, name text UNIQUE); CREATE INDEX ON counters (n);
    INSERT INTO counters SELECT id, 0, id FROM generate_series(0, 6) id;
    CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM counters;
    CREATE TABLE increments (name text); CREATE TABLE gate (id int PRIMARY KEY); INSERT INTO gate VALUES (1);
    CREATE TABLE door ();
    CREATE TABLE jobs (id int PRIMARY KEY, state text); CREATE INDEX ON jobs (state);
    INSERT INTO jobs SELECT generate_series(1, 12), 'new'; CREATE TABLE runs (job int);
    CREATE TABLE accounts (id int PRIMARY KEY, balance int); INSERT INTO accounts SELECT generate_series(1, 6), 10;
    CREATE TABLE parents (id int PRIMARY KEY, code int UNIQUE);
    CREATE TABLE children (id serial PRIMARY KEY, parent int REFERENCES parents ON DELETE CASCADE);
    CREATE TABLE wards (id serial PRIMARY KEY, code int REFERENCES parents (code) DEFERRABLE INITIALLY DEFERRED)";

/// Each has to return no row.
const INVARIANTS: &[&str] = &[
    "SELECT name FROM counters c WHERE n <> (SELECT count(*) FROM increments WHERE name = c.name)",
    "SELECT job FROM runs GROUP BY job HAVING count(*) > 1",
    "SELECT id FROM jobs WHERE (state = 'done') <> (id IN (TABLE runs))",
    "SELECT sum(balance) FROM accounts HAVING sum(balance) <> 60",
    "SELECT * FROM total WHERE sum <> (SELECT sum(n) FROM counters)",
    "SELECT id FROM children WHERE parent NOT IN (SELECT id FROM parents)",
    "SELECT id FROM wards WHERE code NOT IN (SELECT code FROM parents)",
];

/// In a statement, `#` is a random number from 1 to 3, and `$` is the first number that the transaction has got.
const TRANSACTION_KINDS: &[&[&str]] = &[
    &["UPDATE counters SET n = n + 1 WHERE id = 0 RETURNING n", "INSERT INTO increments VALUES ('0')"],
    &["UPDATE counters SET n = n + 1 WHERE name = '1'", "INSERT INTO increments VALUES ('1')"],
    &["UPDATE counters SET id = -id WHERE name = '1'"],
    &[
        "INSERT INTO counters VALUES (10, 1, 'new') ON CONFLICT (name) DO UPDATE SET n = counters.n + 1",
        "INSERT INTO increments VALUES ('new')",
    ],
    &[
        "SELECT n FROM counters WHERE id = 2 FOR UPDATE",
        "UPDATE counters SET n = $ + 1 WHERE id = 2",
        "INSERT INTO increments VALUES ('2')",
    ],
    &[
        "SELECT FROM gate FOR NO KEY UPDATE",
        "SELECT n FROM counters WHERE id = 3",
        "UPDATE counters SET n = $ + 1 WHERE id = 3",
        "INSERT INTO increments VALUES ('3')",
    ],
    &[
        "SELECT pg_advisory_xact_lock(4)",
        "SELECT n FROM counters WHERE id = 4",
        "UPDATE counters SET n = $ + 1 WHERE id = 4",
        "INSERT INTO increments VALUES ('4')",
    ],
    &[
        "SELECT pg_advisory_lock(5)",
        "SELECT n FROM counters WHERE id = 5",
        "UPDATE counters SET n = $ + 1 WHERE id = 5",
        "INSERT INTO increments VALUES ('5')",
    ],
    &[
        "LOCK door",
        "SELECT n FROM counters WHERE id = 6",
        "UPDATE counters SET n = $ + 1 WHERE id = 6",
        "INSERT INTO increments VALUES ('6')",
    ],
    &[
        "SELECT id FROM jobs WHERE state = 'new' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
        "INSERT INTO runs VALUES ($)",
        "UPDATE jobs SET state = 'done' WHERE id = $",
    ],
    &[
        "UPDATE jobs SET state = 'done' WHERE id = (SELECT min(id) FROM jobs WHERE state = 'new') AND state = 'new' RETURNING id",
        "INSERT INTO runs VALUES ($)",
    ],
    &[
        "UPDATE accounts SET balance = balance - 1 WHERE id = #",
        "SAVEPOINT s",
        "DELETE FROM accounts WHERE id = 6",
        "ROLLBACK TO s",
        "UPDATE accounts SET balance = balance + 1 WHERE id = 6",
    ],
    &["UPDATE accounts SET balance = balance + CASE WHEN id > 3 THEN 1 ELSE -1 END"],
    &["SELECT 1 / (sum(balance) = 60)::int FROM accounts"],
    &["INSERT INTO parents VALUES (#, #) ON CONFLICT DO NOTHING"],
    &["INSERT INTO children (parent) VALUES (#)"],
    &["INSERT INTO wards (code) VALUES (#)"],
    &["DELETE FROM wards WHERE code = #"],
    &["DELETE FROM parents WHERE id = #"],
    &["UPDATE children SET id = -id WHERE parent = #"],
    &["CREATE TABLE IF NOT EXISTS unrelated# ()"],
];

/// These can be part of a deadlock, as in PostgreSQL.
const SCHEMA_CHANGES: &[&[&str]] = &[
    &["CREATE INDEX IF NOT EXISTS extra ON accounts (balance)"],
    &["DROP INDEX IF EXISTS extra"],
    &["ALTER TABLE counters ADD IF NOT EXISTS note# text"],
];

struct Run {
    cluster: Cluster,
    database: Oid,
    has_faults: bool,
    begun: Cell<usize>,
    commits: Cell<usize>,
    last_id: Cell<u32>,
}

/// Makes the run with this seed, and returns how many transactions have committed. It panics if it finds a bug.
pub fn run(seed: u64) -> usize {
    let cluster = Cluster::new(seed);
    cluster.clock.run(Box::pin(async {
        let (database, gateway) = start_gateway(&cluster, 1);
        rows(&mut Client::connect(&cluster, &gateway), "CREATE DATABASE app").await;
        let id = database.latest_catalog().database_named("app").unwrap().id;
        let (begun, commits, last_id) = (Cell::new(0), Cell::new(0), Cell::new(1));
        let run = Run {
            cluster: cluster.clone(),
            database: id,
            has_faults: !seed.is_multiple_of(3),
            begun,
            commits,
            last_id,
        };
        select(pin!(rows(&mut run.connect(&gateway), SETUP)), pin!(maintain(&cluster, &database, &gateway)))
            .await;
        cluster.state().row_locks.crash(&[]);
        {
            let state = &mut *cluster.state();
            (state.has_faults, state.is_split) = (run.has_faults, state.random.random());
            state.limits.operations = *[12, 24, 10_000].choose(&mut state.random).unwrap();
            if run.has_faults {
                state.limits.silence = 4 * SILENCE;
            }
        }
        FuturesUnordered::from_iter([(); GATEWAYS].map(|()| Box::pin(run.gateways_in_turn()))).count().await;
        cluster.state().has_faults = false;
        cluster.clock.sleep(Duration::from_secs(11)).await;
        let mut client = run.connect(&gateway);
        for invariant in INVARIANTS {
            assert_eq!(rows(&mut client, invariant).await, [""; 0], "{invariant}");
        }
        rows(&mut client, "CALL kv_check()").await;
        run.commits.get()
    }))
}

impl Run {
    fn next_id(&self) -> u32 {
        self.last_id.replace(self.last_id.get() + 1) + 1
    }

    fn connect(&self, gateway: &Arc<Gateway>) -> Client {
        let settings = vec![("deadlock_timeout".into(), "50".into())];
        let (database, process_id) = (self.database, self.next_id().cast_signed());
        let login =
            Login { user: "sim".into(), role: SUPERUSER, database, process_id, settings, ..Login::default() };
        Client::new(&self.cluster, gateway, login, false)
    }

    /// Runs a gateway, and another one whenever it dies.
    async fn gateways_in_turn(&self) {
        while self.begun.get() < TRANSACTIONS {
            let (database, gateway) = start_gateway(&self.cluster, self.next_id().into());
            let work = async {
                while database.refresh().await.is_err() {}
                join_all([false, true].map(|prepares| Box::pin(self.session(&gateway, prepares)))).await;
                self.cluster.clock.sleep(Duration::from_secs(2)).await;
            };
            let life = if self.has_faults { self.cluster.up_to(4 * LIFE) } else { Duration::from_hours(1) };
            let death = self.cluster.clock.sleep(life);
            select(pin!(work), select(pin!(death), Box::pin(maintain(&self.cluster, &database, &gateway))))
                .await;
        }
    }

    async fn session(&self, gateway: &Arc<Gateway>, prepares: bool) {
        while self.begun.get() < TRANSACTIONS {
            let mut client = if prepares { self.connect(gateway).preparing() } else { self.connect(gateway) };
            while self.begun.get() < TRANSACTIONS
                && self.transact(&mut client).await
                && client.signals().is_empty()
            {}
            client.close().await;
        }
    }

    /// Runs a transaction, and returns whether the session can go on.
    async fn transact(&self, client: &mut Client) -> bool {
        self.begun.set(self.begun.get() + 1);
        let (body, level, number, is_lone) = {
            let random = &mut self.cluster.state().random;
            let kinds =
                if self.has_faults && random.random_bool(0.05) { SCHEMA_CHANGES } else { TRANSACTION_KINDS };
            let level = ["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
                [random.random_range(0..4)];
            (*kinds.choose(random).unwrap(), level, random.random_range(1..=3), random.random())
        };
        let (begin, is_lone) = (format!("BEGIN ISOLATION LEVEL {level}"), is_lone && body.len() == 1);
        let statements = if is_lone { body.to_vec() } else { [&[&*begin], body, &["COMMIT"]].concat() };
        let mut first = None;
        for statement in statements {
            if statement.contains('$') && first.is_none() {
                return !client.run("ROLLBACK", None).await.is_failure();
            }
            let sql =
                statement.replace('#', &number.to_string()).replace('$', &first.unwrap_or(0).to_string());
            let response = client.run(&sql, None).await;
            if let Response::Failed(state) = &response {
                let is_expected = match &**state {
                    "23503" => true,
                    // Two schema changes may create the same name.
                    "40001" if body[0].starts_with("CREATE") || !is_lone && level != "READ COMMITTED" => true,
                    // Cascades and deletions lock parents and children in different orders.
                    "40P01" => self.has_faults || body[0].contains("parent") || body[0].contains("wards"),
                    _ => self.has_faults && response.is_fault(),
                };
                assert!(is_expected, "{sql} at {level}: {state}");
                return false;
            }
            first = first.or(response.numbers().first().copied());
            self.cluster.clock.sleep(self.cluster.up_to(3)).await;
        }
        self.commits.set(self.commits.get() + 1);
        !client.run("SELECT pg_advisory_unlock_all()", None).await.is_failure()
    }
}

#[test]
fn all_levels_keep_their_invariants() {
    const SEEDS: usize = 48;
    let run =
        |seed| std::panic::catch_unwind(|| run(seed as u64)).unwrap_or_else(|_| panic!("seed {seed} fails"));
    assert!((0..SEEDS).map(run).sum::<usize>() > SEEDS * TRANSACTIONS / 3);
}
