//! Every kind of statement needs the same privileges as on PostgreSQL.

use std::collections::BTreeSet;

use sql_tests::{Connection, Gateway, Oracle, Protocol};

const SETUP: &str = "CREATE ROLE app LOGIN; CREATE ROLE owner; GRANT USAGE ON SCHEMA public TO PUBLIC; \
    CREATE SCHEMA closed; CREATE TABLE closed.t (id int); GRANT ALL ON closed.t TO app; \
    GRANT CREATE ON SCHEMA public TO owner; SET ROLE owner; \
    CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX by_n ON t (n); CREATE VIEW v AS TABLE t; CREATE SEQUENCE s; \
    CREATE TYPE e AS ENUM ('a'); CREATE TABLE counted (id serial, other int GENERATED ALWAYS AS IDENTITY); \
    CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM counted WITH NO DATA; REFRESH MATERIALIZED VIEW m; \
    INSERT INTO t VALUES (1, 1); RESET ROLE";

const OWNER: &str = "owner";
const CREATE: &str = "CREATE ON SCHEMA public";

/// Statements, each with what has to be granted for it. Without any one of these, it must be refused.
const CASES: &[(&str, &[&str])] = &[
    ("SELECT count(*) FROM t", &["SELECT ON t"]),
    ("SELECT (SELECT 1 FROM t) WHERE false", &["SELECT ON t"]),
    ("TABLE v", &["SELECT ON v"]),
    ("TABLE m", &["SELECT ON m"]),
    ("REFRESH MATERIALIZED VIEW m", &[OWNER]),
    ("DROP MATERIALIZED VIEW m", &[OWNER]),
    ("TABLE closed.t", &["USAGE ON SCHEMA closed"]),
    ("DELETE FROM closed.t", &["USAGE ON SCHEMA closed"]),
    ("CREATE TEMP VIEW w AS TABLE closed.t", &["USAGE ON SCHEMA closed"]),
    ("SELECT FROM t FOR UPDATE", &["SELECT ON t", "UPDATE ON t"]),
    ("LOCK t IN ACCESS SHARE MODE", &["SELECT ON t"]),
    ("LOCK t IN ROW EXCLUSIVE MODE", &["INSERT ON t"]),
    ("LOCK t", &["UPDATE ON t"]),
    ("LOCK v", &["DELETE ON v"]),
    ("LOCK closed.t IN ACCESS SHARE MODE", &["USAGE ON SCHEMA closed"]),
    ("INSERT INTO t VALUES (2) ON CONFLICT DO NOTHING", &["INSERT ON t"]),
    ("INSERT INTO t VALUES (2) RETURNING *", &["INSERT ON t", "SELECT ON t"]),
    (
        "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 2",
        &["INSERT ON t", "SELECT ON t", "UPDATE ON t"],
    ),
    ("INSERT INTO counted DEFAULT VALUES", &["INSERT ON counted", "USAGE ON counted_id_seq"]),
    ("UPDATE t SET n = 2 RETURNING 1", &["UPDATE ON t"]),
    ("UPDATE t SET n = n", &["UPDATE ON t", "SELECT ON t"]),
    ("UPDATE t SET n = 2 RETURNING old.n", &["UPDATE ON t", "SELECT ON t"]),
    ("UPDATE t SET n = 2 RETURNING to_json(t)", &["UPDATE ON t", "SELECT ON t"]),
    ("DELETE FROM t", &["DELETE ON t"]),
    ("DELETE FROM t WHERE EXISTS (SELECT WHERE id = 1)", &["DELETE ON t", "SELECT ON t"]),
    ("WITH gone AS (DELETE FROM t) SELECT 1", &["DELETE ON t"]),
    ("TRUNCATE t", &["TRUNCATE ON t"]),
    ("TRUNCATE counted RESTART IDENTITY", &[OWNER]),
    ("COPY t TO STDOUT", &["SELECT ON t"]),
    ("COPY t FROM STDIN", &["INSERT ON t"]),
    ("EXPLAIN TABLE t", &["SELECT ON t"]),
    ("PREPARE p AS TABLE t; EXECUTE p", &["SELECT ON t"]),
    ("DECLARE c CURSOR FOR TABLE t; FETCH c", &["SELECT ON t"]),
    ("SELECT nextval('s'), currval('s')", &["USAGE ON s"]),
    ("SELECT setval('s', 5)", &["UPDATE ON s"]),
    ("SET ROLE owner", &[OWNER]),
    ("SELECT set_config('role', 'owner', true); TABLE t", &[OWNER]),
    ("CREATE TABLE u (id int REFERENCES t)", &[CREATE, "REFERENCES ON t"]),
    ("CREATE TABLE u (LIKE t)", &[CREATE, "SELECT ON t"]),
    ("CREATE TABLE u AS TABLE t", &[CREATE, "SELECT ON t"]),
    ("SELECT * INTO u FROM t", &[CREATE, "SELECT ON t"]),
    ("CREATE VIEW w AS TABLE t; TABLE w", &[CREATE, "SELECT ON t"]),
    ("CREATE OR REPLACE VIEW v AS TABLE t", &[OWNER]),
    ("CREATE SEQUENCE r", &[CREATE]),
    ("CREATE TYPE f AS ENUM ()", &[CREATE]),
    ("CREATE SCHEMA mine", &["CREATE ON DATABASE postgres"]),
    ("CREATE SCHEMA mine AUTHORIZATION owner", &["CREATE ON DATABASE postgres", OWNER]),
    ("CREATE INDEX ON t (n)", &[OWNER]),
    ("ALTER TABLE t ADD more int", &[OWNER]),
    ("ALTER TABLE t RENAME n TO m", &[OWNER]),
    ("ALTER INDEX by_n RENAME TO by_m", &[OWNER]),
    ("ALTER TABLE counted SET SCHEMA closed", &[OWNER, "CREATE ON SCHEMA closed"]),
    ("ALTER TABLE t OWNER TO app", &[OWNER]),
    ("ALTER TYPE e OWNER TO app", &[OWNER]),
    ("ALTER SEQUENCE s RESTART", &[OWNER]),
    ("ALTER TYPE e ADD VALUE 'b'", &[OWNER]),
    ("COMMENT ON COLUMN t.n IS ''", &[OWNER]),
    ("COMMENT ON TYPE e IS ''", &[OWNER]),
    ("DROP TABLE counted CASCADE", &[OWNER]),
    ("DROP INDEX by_n", &[OWNER]),
    ("DROP VIEW v", &[OWNER]),
    ("DROP SEQUENCE s", &[OWNER]),
    ("DROP TYPE e", &[OWNER]),
    ("GRANT SELECT ON t TO app", &[OWNER]),
];

/// The same for what PostgreSQL lacks, or treats otherwise.
const OWN_CASES: &[(&str, &[&str])] = &[
    ("CALL kv_check('t')", &["SELECT ON t"]),
    ("CALL kv_check('closed.t')", &["USAGE ON SCHEMA closed"]),
    ("CREATE MATERIALIZED VIEW w AS TABLE t", &[OWNER]),
];

/// What only a superuser or the owner of the schema may do.
const FORBIDDEN: &[&str] = &[
    "CREATE ROLE other",
    "ALTER ROLE app SUPERUSER",
    "ALTER ROLE owner PASSWORD 'secret'",
    "ALTER ROLE owner RENAME TO other",
    "ALTER GROUP owner ADD USER app",
    "DROP ROLE owner",
    "GRANT owner TO app",
    "GRANT USAGE ON SCHEMA closed TO app",
    "SET ROLE postgres",
    "DROP SCHEMA closed CASCADE",
    "ALTER SCHEMA closed RENAME TO open",
    "ALTER SCHEMA closed OWNER TO app",
    "COMMENT ON SCHEMA closed IS ''",
    "ALTER DATABASE postgres IS_TEMPLATE true",
    "ALTER DATABASE postgres SET work_mem = '8MB'",
    "ALTER DATABASE postgres OWNER TO app",
    "ALTER DATABASE template1 RENAME TO other",
    "COMMENT ON DATABASE postgres IS ''",
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'postgres'",
];

/// Runs statements with some grants, undoes both, and returns the SQLSTATE.
async fn attempt(
    admin: &mut Connection,
    user: &mut Connection,
    sql: &str,
    grants: &[&str],
) -> Option<String> {
    let all = |verb: &str, word: &str| {
        String::from_iter(grants.iter().map(|grant| format!("{verb} {grant} {word} app;")))
    };
    admin.rows(&all("GRANT", "TO")).await;
    user.rows("BEGIN").await;
    let response = user.copy(sql, b"").await;
    user.rows("ROLLBACK; DEALLOCATE ALL").await;
    admin.rows(&all("REVOKE", "FROM")).await;
    response.failure.map(|failure| failure.state)
}

#[tokio::test]
async fn each_statement_needs_its_privileges() {
    let oracle = Oracle::start().await;
    let (mut pair, mut wrong) = (oracle.fresh().await, Vec::new());
    assert_eq!(pair.compare(SETUP, Protocol::Simple).await.unwrap().failure, None);
    for (name, admin, address, own) in [
        ("PostgreSQL", &mut pair.postgres, oracle.postgres.address, &[][..]),
        ("kv-sql", &mut pair.gateway, oracle.gateway.address, OWN_CASES),
    ] {
        let mut attempts = Vec::from_iter(FORBIDDEN.iter().map(|sql| (sql, Vec::new(), Some("42501"))));
        for (sql, all) in CASES.iter().chain(own) {
            attempts.push((sql, all.to_vec(), None));
            attempts
                .extend((0..all.len()).map(|at| (sql, [&all[..at], &all[at + 1..]].concat(), Some("42501"))));
        }
        let mut user = Connection::open_as("app", address).await.unwrap();
        for (sql, grants, expected) in &attempts {
            let state = attempt(admin, &mut user, sql, grants).await;
            if state.as_deref() != *expected {
                wrong.push(format!("{name}: {sql} with {grants:?} gives {state:?}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A new kind of statement has to be added to the cases above, or to those that concern only their session.
#[test]
fn the_cases_have_every_kind_of_statement() {
    let harmless = "TransactionStmt VariableShowStmt ConstraintsSetStmt ClosePortalStmt DeallocateStmt DiscardStmt \
        VacuumStmt CheckPointStmt ListenStmt UnlistenStmt NotifyStmt";
    // These cannot run in a transaction block, so `cases/databases.sql` tries them without their privileges.
    let elsewhere = ["CreatedbStmt", "DropdbStmt"];
    let statements = CASES.iter().chain(OWN_CASES).map(|(sql, _)| *sql).chain(FORBIDDEN.iter().copied());
    let trees = statements
        .flat_map(|sql| sql_bind::parse(sql).unwrap())
        .map(|parsed| format!("{:?}", parsed.node.node));
    let covered = BTreeSet::from_iter(trees.map(|tree| tree.split('(').nth(1).unwrap().to_owned()));
    let (session, schema) = (
        include_str!("../../../crates/sql-session/src/utility/mod.rs"),
        include_str!("../../../crates/sql-schema/src/statement.rs").split("\nfn refused").next().unwrap(),
    );
    let words = [session, schema]
        .into_iter()
        .flat_map(|source| source.split(|letter: char| !letter.is_alphanumeric()));
    let kinds = BTreeSet::from_iter(words.filter(|word| word.ends_with("Stmt")));
    assert!(kinds.len() > 30, "{kinds:?}");
    for kind in kinds {
        assert!(
            covered.contains(kind) || harmless.split(' ').chain(elsewhere).any(|known| known == kind),
            "{kind}"
        );
    }
}

#[tokio::test]
async fn nothing_shows_what_a_role_may_not_read() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let mut admin = first.connect().await;
    admin.rows("CREATE USER app; CREATE TABLE t (a int NOT NULL, b text UNIQUE); INSERT INTO t VALUES (1, 'hidden')").await;
    admin.rows("GRANT SELECT, UPDATE ON t TO app").await;
    let mut app = Connection::open_as("app", second.address).await.unwrap();
    assert_eq!(app.rows("PREPARE p AS SELECT b FROM t; EXECUTE p").await, ["hidden"]);

    admin.rows("REVOKE SELECT ON t FROM app").await;
    assert_eq!(app.query("EXECUTE p").await.state(), Some("42501"), "it counts at once, on every gateway");
    let failure = app.query("UPDATE t SET a = NULL").await.failure.unwrap();
    assert!(failure.state == "23502" && !failure.detail.contains("hidden"), "{failure:?}");
    let mut other = second.connect().await;
    other.rows("CREATE TEMP TABLE scratch AS SELECT 1").await;
    let schema = other.rows("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'pg_temp%'").await.concat();
    assert_eq!(admin.query(&format!("TABLE {schema}.scratch")).await.state(), Some("42P01"));
    other.rows("SELECT 'hidden'").await;
    assert_eq!(
        app.rows("SELECT query FROM pg_stat_activity WHERE usename <> user").await,
        ["<insufficient privilege>"; 2]
    );
}

#[tokio::test]
async fn a_cascade_does_not_lend_its_privileges_to_another_owner() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut admin = gateway.connect().await;
    admin.rows(SETUP).await;
    admin.rows("GRANT CREATE ON SCHEMA public TO app; GRANT REFERENCES ON t TO app; SET ROLE app").await;
    admin.rows("CREATE TABLE c (p int REFERENCES t ON DELETE SET NULL CHECK (p IS NOT NULL OR setval('s', 7) > 0))").await;
    admin.rows("INSERT INTO c VALUES (1); RESET ROLE").await;
    assert_eq!(admin.query("DELETE FROM t").await.state(), Some("0A000"));
    assert_eq!(admin.rows("SELECT nextval('s')").await, ["1"]);
}
