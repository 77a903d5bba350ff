//! Statements whose data is many times the memory of their session, and the end of the scratch space.

use super::client::{Client, Response};
use super::run_in_process;

/// A session may use half of this.
const BUDGET_BYTES: usize = 24 << 20;
/// 12,000 rows of 2 kB, which are twice as much as a session may use.
const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, n int, s text); \
    INSERT INTO t SELECT g, g % 7, repeat(md5(g::text), 64) FROM generate_series(1, 12000) g";

async fn value(client: &mut Client, sql: &str) -> String {
    let response = client.query(sql).await;
    assert_eq!(response.failure, None, "{sql}");
    let last = response.rows.last().and_then(|row| row[0].as_deref());
    String::from_utf8_lossy(last.unwrap_or_default()).into_owned()
}

#[test]
fn statements_need_no_memory_for_their_rows() {
    let counts = [
        "SELECT count(*) FROM (SELECT s FROM t ORDER BY s) sorted",
        "SELECT count(*) FROM (SELECT s, count(*) FROM t GROUP BY s) groups",
        "SELECT count(DISTINCT s) FROM t",
        "SELECT count(*) FROM (SELECT s FROM t UNION SELECT s FROM t) united",
        "SELECT count(*) FROM t a JOIN t b ON a.s = b.s",
        "SELECT count(*) FROM t a FULL JOIN t b ON a.s = b.s",
        "SELECT count(*) FILTER (WHERE s IN (SELECT s FROM t)) FROM t",
        "SELECT count(*) FROM pairs WHERE n IN (0, 1) AND s IN (SELECT s FROM t)",
        "WITH changed AS (UPDATE t SET n = n + 1 RETURNING s) SELECT count(s) FROM changed",
        "CREATE TABLE copy AS TABLE t; ALTER TABLE copy ALTER n TYPE text; SELECT count(n) FROM copy",
        "BEGIN; DECLARE c CURSOR WITH HOLD FOR SELECT id, s FROM t; COMMIT; MOVE 11999 c; FETCH c; CLOSE c; SELECT count(*) FROM t",
    ];
    run_in_process(BUDGET_BYTES, sql_spill::Limits::new(u64::MAX), async |connect| {
        let mut client = connect();
        value(&mut client, TABLE).await;
        value(&mut client, "CREATE TABLE pairs (n int, s text, PRIMARY KEY (n, s)); INSERT INTO pairs SELECT n % 2, s FROM t").await;
        for sql in counts {
            assert_eq!(value(&mut client, sql).await, "12000", "{sql}");
        }
        assert_eq!(client.query("DELETE FROM t RETURNING s").await.rows.len(), 12_000);
    });
}

#[test]
fn long_keys_are_sorted() {
    run_in_process(BUDGET_BYTES, sql_spill::Limits::new(u64::MAX), async |connect| {
        let sql = "SELECT count(*) FROM (SELECT g || repeat('x', 500000) FROM generate_series(1, 120) g ORDER BY 1) r";
        assert_eq!(value(&mut connect(), sql).await, "120");
    });
}

#[test]
fn a_transaction_may_have_many_small_copies() {
    run_in_process(BUDGET_BYTES, sql_spill::Limits::new(u64::MAX), async |connect| {
        let (mut client, mut other) = (connect(), connect());
        value(&mut client, "CREATE TABLE t (n int)").await;
        value(&mut client, "BEGIN; DELETE FROM t WHERE n = 0").await;
        // Each has 300 kB, because the client pads the lines.
        for number in 1..=50 {
            let copy = format!("COPY t FROM STDIN\n{}", format!("{number}\n").repeat(1000));
            assert_eq!(client.run(&copy, None).await, Response::Done(vec!["COPY 1000".into()]));
        }
        value(&mut other, "INSERT INTO t VALUES (7)").await;
        assert_eq!(value(&mut client, "COMMIT; SELECT sum(n) FROM t").await, "1275007");
    });
}

#[test]
fn nothing_is_lost_at_the_end_of_the_scratch_space() {
    run_in_process(BUDGET_BYTES, sql_spill::Limits::new(8 << 20), async |connect| {
        let mut client = connect();
        value(&mut client, "CREATE TABLE t (s text); BEGIN; INSERT INTO t VALUES ('kept'); SAVEPOINT a")
            .await;
        let rows = "SELECT repeat(md5(g::text), 64) FROM generate_series(1, 1000000000) g";
        for sql in [format!("{rows} ORDER BY 1"), format!("INSERT INTO t {rows}")] {
            assert_eq!(client.query(&sql).await.failure.unwrap().state, "53400", "{sql}");
            value(&mut client, "ROLLBACK TO a").await;
        }
        assert_eq!(value(&mut client, "COMMIT; SELECT string_agg(s, ',') FROM t").await, "kept");
    });
}
