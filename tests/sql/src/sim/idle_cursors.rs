//! Cursors and suspended portals that wait for their clients do not take the memory of other sessions.

use sql_spill::Limits;
use sql_wire::Request;

use super::client::{Client, bind, execute_one_row, parse, sync};
use super::run_in_process;

/// A session may use half of this, and so may all idle cursors together.
const BUDGET_BYTES: usize = 16 << 20;
/// 1,500 rows of 1 kB.
const ROWS: &str = "(SELECT g, repeat('x', 1000) || g AS s FROM generate_series(1, 1500) g)";
/// It needs more memory than any of the cursors.
const LARGE_SORT: &str =
    "SELECT count(*) FROM (SELECT repeat('x', 1000) || g FROM generate_series(1, 2000) g ORDER BY 1) r";

/// Opens sessions until `open` fails in one of them. Then checks that other sessions still work.
fn assert_spares_bystanders(open: impl AsyncFn(&mut Client) -> crate::Response) {
    run_in_process(BUDGET_BYTES, Limits::new(u64::MAX), async |connect| {
        let mut idle = Vec::new();
        let refusal = loop {
            assert!(idle.len() < 20, "the cursors are not limited");
            let mut client = connect();
            let response = open(&mut client).await;
            idle.push(client);
            if let Some(failure) = response.failure {
                break failure;
            }
        };
        assert!(idle.len() > 1 && refusal.state == "53200", "{refusal:?}");
        assert_eq!(connect().query(LARGE_SORT).await.failure, None);

        // Drivers ask for a single row in this way. The portal is closed at once, and so is never idle.
        let first_row = vec![parse("", &unnested()), bind("", ""), execute_one_row(""), sync()];
        assert_eq!(connect().exchange(first_row).await.failure, None);
        let small = "BEGIN; DECLARE c CURSOR FOR SELECT generate_series(1, 9) ORDER BY 1; MOVE c";
        assert_eq!(connect().query(small).await.failure, None);

        assert_eq!(idle[0].exchange(vec![sync()]).await.failure, None);
        assert_eq!(idle[0].query("CLOSE ALL").await.failure, None);
        assert_eq!(open(&mut connect()).await.failure, None);
    });
}

fn sorted() -> String {
    format!("SELECT s FROM {ROWS} r ORDER BY s")
}

fn grouped() -> String {
    format!("SELECT s, count(*) FROM {ROWS} r GROUP BY s")
}

/// An array is one value, which cannot spill.
fn unnested() -> String {
    format!("SELECT unnest(array_agg(s)) FROM {ROWS} r")
}

#[test]
fn the_cursor_that_is_one_too_many_gets_the_error() {
    let sql = format!("BEGIN; DECLARE c CURSOR FOR {}; MOVE 2 IN c", unnested());
    assert_spares_bystanders(async |client| client.query(&sql).await);
}

#[test]
fn cursors_that_can_spill_are_not_refused() {
    let joined = format!("SELECT a.s, b.s FROM {ROWS} a JOIN {ROWS} b ON a.s = b.s");
    let large_values = "SELECT repeat('x', 10000) || g FROM generate_series(1, 100) g ORDER BY 1";
    let open = [&sorted(), &grouped(), &joined, large_values]
        .map(|query| format!("BEGIN; DECLARE c CURSOR FOR {query}; MOVE 2 IN c"));
    let held = format!("DECLARE c CURSOR WITH HOLD FOR SELECT s FROM {ROWS} r");
    for sql in open.iter().chain([&held]) {
        run_in_process(BUDGET_BYTES, Limits::new(u64::MAX), async |connect| {
            let mut idle = [(); 6].map(|()| connect());
            for client in &mut idle {
                assert_eq!(client.query(sql).await.failure, None, "{sql}");
            }
            assert_eq!(connect().query(LARGE_SORT).await.failure, None);
        });
    }
}

#[test]
fn suspended_portals_count_as_idle() {
    let suspend = |last| vec![parse("", &unnested()), bind("p", ""), execute_one_row("p"), last];
    assert_spares_bystanders(async |client| client.exchange(suspend(Request::Flush)).await);
    assert_spares_bystanders(async |client| {
        client.query("BEGIN").await;
        client.exchange(suspend(sync())).await
    });
}

#[test]
fn a_cursor_releases_the_rows_that_it_has_returned() {
    let unmatched = format!("SELECT r.s FROM (SELECT 0 AS g) l FULL JOIN {ROWS} r ON l.g = r.g");
    for query in [sorted(), grouped(), unmatched] {
        run_in_process(BUDGET_BYTES, Limits::new(u64::MAX), async |connect| {
            let mut client = connect();
            client.query("BEGIN").await;
            for cursor in 0..10 {
                let sql = format!("DECLARE c{cursor} CURSOR FOR {query}; MOVE 1490 IN c{cursor}");
                assert_eq!(client.query(&sql).await.failure, None, "{sql}");
            }
        });
    }
}
