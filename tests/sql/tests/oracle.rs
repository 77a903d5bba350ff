//! kv-sql gives the same responses as PostgreSQL.

use std::path::Path;

use sql_tests::{Oracle, Postgres, Protocol, corpus, generate, recording, script};

#[tokio::test]
async fn scripts_agree() {
    let (oracle, mut differences) = (Oracle::start().await, Vec::new());
    for file in script::all() {
        differences.extend(script::run(&oracle, &file, Protocol::Simple).await);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[tokio::test]
async fn recordings_are_what_postgresql_returns() {
    let (postgres, mut differences) = (Postgres::start().await, Vec::new());
    for file in script::all() {
        differences.extend(recording::check_postgres(&postgres, &file).await);
    }
    assert!(differences.is_empty(), "{}\nRun dev/sql record.", differences.join("\n"));
}

/// The other scripts have results with the ids of objects, which differ between any two databases.
#[tokio::test]
async fn binary_results_agree() {
    let (oracle, mut differences) = (Oracle::start().await, Vec::new());
    for name in [
        "casts",
        "datetime_functions",
        "datetime_input",
        "floats",
        "integers",
        "json",
        "numerics",
        "reports",
        "strings",
        "types",
    ] {
        differences
            .extend(script::run(&oracle, Path::new(&format!("cases/{name}.sql")), Protocol::Binary).await);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[tokio::test]
async fn string_is_text_wherever_a_type_can_stand() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    for sql in [
        "CREATE TABLE t (a STRING PRIMARY KEY DEFAULT 1::STRING CHECK (a <> STRING ''), b STRING[], c int)",
        "ALTER TABLE t ADD d pg_catalog.STRING ARRAY, ALTER c TYPE STRING",
        "INSERT INTO t DEFAULT VALUES RETURNING *",
        "SELECT column_name, data_type, udt_name, column_default FROM information_schema.columns WHERE table_name = 't' ORDER BY 1",
        "SELECT STRING 'a', CAST(1 AS STRING), '{}'::STRING[], 'STRING'::regtype, to_regtype('STRING[]')",
        "CREATE VIEW v AS SELECT 1::STRING; TABLE v",
        "PREPARE p (STRING) AS SELECT $1; EXECUTE p (1)",
        r#"SELECT * FROM json_to_record('{"a": 1}') AS r (a STRING)"#,
    ] {
        let expected = pair.postgres.query(&sql.replace("STRING", "text")).await;
        assert_eq!(expected.failure, None, "{sql}");
        assert_eq!(pair.gateway.query(sql).await, expected, "{sql}");
    }
}

#[tokio::test]
async fn generated_statements_agree() {
    let (oracle, mut tally) = (Oracle::start().await, generate::Tally::default());
    for seed in 0..15 {
        generate::run(&oracle, seed, &mut tally).await;
    }
    assert!(tally.differences.is_empty(), "{}", tally.differences.join("\n"));
    assert!(tally.with_rows * 5 > tally.statements * 2, "many statements should return rows: {tally}");
    assert!(tally.refused * 100 < tally.statements, "{tally}");
}

#[tokio::test]
async fn a_difference_is_noticed() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    pair.postgres
        .rows("CREATE TABLE t (a int, b int, c int, d int); INSERT INTO t VALUES (1, 1, 1, 1)")
        .await;
    pair.gateway.rows("CREATE TABLE t (a int, b int, c int8); INSERT INTO t VALUES (1, 2, 1)").await;
    assert!(pair.compare("SELECT a FROM t", Protocol::Simple).await.is_ok());
    for sql in ["SELECT b FROM t", "SELECT c FROM t", "SELECT d FROM t", "DELETE FROM t WHERE b = 1"] {
        assert!(pair.compare(sql, Protocol::Simple).await.is_err(), "{sql}");
    }
}

#[tokio::test]
async fn the_corpus_of_sqlite_passes() {
    let folder = std::env::var_os("SQLLOGICTEST").unwrap_or_default();
    let files = corpus::files(folder.as_ref());
    if files.is_empty() {
        return println!("sqllogictest: SKIPPED, SQLLOGICTEST does not name a folder with its files");
    }
    let oracle = Oracle::start().await;
    for file in files {
        let score = corpus::run(&oracle, &file).await;
        assert!(score.failures.len() * 100 <= score.counted, "{}", score.failures.join("\n"));
    }
}
