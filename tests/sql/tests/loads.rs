//! `COPY` of more than a gateway's memory, into an empty table.

use sql_tests::{Gateway, Oracle};

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, s text, n serial); CREATE UNIQUE INDEX ON t (n)";

/// Returns rows of about a kilobyte.
fn data(rows: u32) -> String {
    String::from_iter((0..rows).map(|id| format!("{id}\t{id:1000}\n")))
}

#[tokio::test]
async fn a_load_may_exceed_the_memory() {
    let (_cluster, gateway) = Gateway::with_node(&["--memory-bytes", "64MiB"]).await;
    let (mut loader, mut other) = (gateway.connect().await, gateway.connect().await);
    loader.rows(TABLE).await;
    loader.rows("INSERT INTO t VALUES (7, 'old')").await;
    loader.rows("BEGIN; TRUNCATE t").await;
    let response = loader.copy("COPY t (id, s) FROM STDIN", data(40_000).as_bytes()).await;
    assert_eq!((response.failure, response.tags), (None, vec!["COPY 40000".to_owned()]));
    loader.rows("UPDATE t SET s = 'new' WHERE id = 7").await;
    assert_eq!(other.rows("SELECT s FROM t").await, ["old"]);
    loader.rows("COMMIT").await;
    assert_eq!(other.rows("SELECT count(*), sum(length(s)) FROM t").await, ["40000|39999003"]);
    assert_eq!(other.rows("CALL kv_check('t')").await, ["t_n_idx|40000"]);
}

#[tokio::test]
async fn unsorted_rows_may_exceed_the_scratch_space() {
    let (_cluster, gateway) =
        Gateway::with_node(&["--memory-bytes", "64MiB", "--scratch-bytes", "24MiB"]).await;
    let mut loader = gateway.connect().await;
    loader.rows(TABLE).await;
    let data = String::from_iter((0..40_000).map(|n| format!("{}\t{n:1000}\t{n}\n", n * 7919 % 40_000)));
    for (last, detail) in [("7919\tagain\t-1", "Key (id)=(7919)"), ("-1\tagain\t5", "Key (n)=(5)")] {
        let failure =
            loader.copy("COPY t FROM STDIN", [&data, last].concat().as_bytes()).await.failure.unwrap();
        assert_eq!((&*failure.state, failure.detail), ("23505", format!("{detail} already exists.")));
    }
    assert_eq!(loader.copy("COPY t FROM STDIN", data.as_bytes()).await.tags, ["COPY 40000"]);
    assert_eq!(loader.rows("CALL kv_check('t')").await, ["t_n_idx|40000"]);
}

#[tokio::test]
async fn a_load_that_fails_leaves_the_table_as_it_was() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut loader, mut other) = (gateway.connect().await, gateway.connect().await);
    loader.rows(TABLE).await;
    for (last, state) in [("0\tagain", "23505"), ("x\ty", "22P02")] {
        let response = loader.copy("COPY t (id, s) FROM STDIN", (data(3000) + last).as_bytes()).await;
        assert_eq!(response.state(), Some(state), "{response:?}");
    }
    loader.rows("BEGIN").await;
    assert_eq!(loader.copy("COPY t (id, s) FROM STDIN", data(3000).as_bytes()).await.failure, None);
    other.rows("INSERT INTO t VALUES (-1)").await;
    assert_eq!(loader.query("COMMIT").await.state(), Some("40001"));
    assert_eq!(loader.rows("SELECT id FROM t").await, ["-1"]);
}

#[tokio::test]
async fn each_format_is_loaded_in_pieces() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    let rows = r#"SELECT n, repeat(E'é"\r\n\\', n % 400), n FROM generate_series(1, 3000) n"#;
    for options in ["", "CSV HEADER", "BINARY"] {
        let written = pair.postgres.query(&format!("COPY ({rows}) TO STDOUT {options}")).await;
        let data = Vec::from_iter(written.rows.into_iter().flatten().flatten()).concat();
        pair.gateway.rows(TABLE).await;
        assert_eq!(
            pair.gateway.copy(&format!("COPY t FROM STDIN {options}"), &data).await.tags,
            ["COPY 3000"]
        );
        assert_eq!(
            pair.gateway.rows(&format!("SELECT count(*) FROM (TABLE t INTERSECT {rows})")).await,
            ["3000"]
        );
        pair.gateway.rows("DROP TABLE t").await;
    }
}
