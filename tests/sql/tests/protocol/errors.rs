//! The fields by which drivers and frameworks tell errors apart are those of PostgreSQL.

use sql_tests::{Failure, Oracle, Protocol};

use super::script::encode_all;

const SETUP: &str = "CREATE SCHEMA shop; SET search_path = shop; \
    CREATE TABLE parents (id int PRIMARY KEY, \"Name\" text NOT NULL UNIQUE, age int CHECK (age > 0)); \
    CREATE TABLE children (parent int REFERENCES parents, kept int REFERENCES parents ON DELETE RESTRICT, \
        late int REFERENCES parents DEFERRABLE INITIALLY DEFERRED); \
    INSERT INTO parents VALUES (1, 'a', 5), (2, 'b', 5); INSERT INTO children VALUES (1, 2, NULL); \
    PREPARE everything AS TABLE parents";

/// Statements whose errors clients know by the routine too: asyncpg, JDBC, Rails and Postgres.js prepare a statement
/// again after the first three, and applications of node-postgres and pgx often look for the others.
const BY_ROUTINE: &[&str] = &[
    "ALTER TABLE parents ADD more int; EXECUTE everything",
    "EXECUTE missing",
    "UPDATE parents SET age = true",
    "DEALLOCATE missing",
    "INSERT INTO parents VALUES (1, 'c')",
    "UPDATE parents SET \"Name\" = 'a' WHERE id = 2",
    "INSERT INTO parents VALUES (3, 'a') ON CONFLICT (id) DO NOTHING",
    "INSERT INTO parents VALUES (3, NULL)",
    "INSERT INTO parents VALUES (3, 'c', 0)",
    "INSERT INTO children (parent) VALUES (9)",
    "INSERT INTO children (late) VALUES (9)",
    "DELETE FROM parents WHERE id = 1",
    "DELETE FROM parents WHERE id = 2",
    "ALTER TABLE parents ADD FOREIGN KEY (age) REFERENCES parents",
    "SELECT 'x'::uuid",
];

/// Hibernate, Django and others read the names, the message or the detail of these too.
const OTHERS: &[&str] = &[
    "CREATE UNIQUE INDEX ON parents (age)",
    "ALTER TABLE parents ADD CHECK (age > 5)",
    "ALTER TABLE parents ADD more int NOT NULL",
    "ALTER TABLE children ALTER late SET NOT NULL",
    "ALTER TABLE children ADD PRIMARY KEY (late)",
    "SELECT 'é', missing FROM parents",
    "TABLE missing",
];

#[tokio::test]
async fn errors_have_the_fields_that_clients_act_on() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    assert_eq!(pair.compare(SETUP, Protocol::Simple).await.unwrap().failure, None);
    let mut differences = Vec::new();
    for sql in BY_ROUTINE.iter().chain(OTHERS) {
        let [expected, got] =
            pair.responses(sql, Protocol::Simple).await.map(|response| response.failure.expect(sql));
        let routine = if BY_ROUTINE.contains(sql) { expected.routine.clone() } else { String::new() };
        let expected = Failure { routine, ..expected };
        if got != expected {
            differences.push(format!("{sql}\n  PostgreSQL: {expected:?}\n  kv-sql:     {got:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));

    pair.compare("ALTER TABLE parents ADD more int", Protocol::Simple).await.unwrap();
    for line in ["Bind | everything", "Describe S | everything", "Bind | missing"] {
        let request = encode_all(&[line, "Sync"]);
        let expected = pair.postgres.exchange(&request).await.unwrap().failure.expect(line);
        assert_eq!(pair.gateway.exchange(&request).await.unwrap().failure, Some(expected), "{line}");
    }
}
