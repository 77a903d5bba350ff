//! `COPY` reads and writes the same bytes as PostgreSQL.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use sql_tests::{Gateway, Oracle, Pair, Protocol};

/// Loads data into the empty table `t` on both servers, and compares the outcomes. Returns whether it was accepted.
async fn load(pair: &mut Pair, options: &str, data: &[u8]) -> bool {
    let (sql, mut outcomes) = (format!("COPY t FROM STDIN {options}"), Vec::new());
    for connection in [&mut pair.postgres, &mut pair.gateway] {
        connection.rows("BEGIN").await;
        let response = connection.copy(&sql, data).await;
        let rows = connection.query("TABLE t").await.rows;
        outcomes.push((response.state().map(str::to_owned), response.tags, rows));
        connection.rows("ROLLBACK").await;
    }
    assert_eq!(outcomes[1], outcomes[0], "{sql}: {}", data.escape_ascii());
    outcomes[0].0.is_none()
}

#[tokio::test]
async fn files_of_spreadsheets_are_read_alike() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    pair.compare(
        "CREATE TABLE t (id int, name varchar(12), price numeric(6, 2), day date)",
        Protocol::Simple,
    )
    .await
    .unwrap();
    let files: [&[u8]; 17] = [
        b"id,name,price,day\n1,caf\xc3\xa9,1.5,2024-02-01\n2,,,\n3,\"\",0,2024-02-01",
        b"id,name,price,day\r\n1,\"two\r\nlines\",1.555,02/01/2024\r\n2,\"a \"\"b\"\", c\",1e2,1 Feb 2024\r\n",
        b"id,name,price,day\r1,old mac,1,2024-02-01\r",
        b"\xef\xbb\xbfid,name,price,day\r\n1,marked,1,2024-02-01\r\n",
        b"\xef\xbb\xbf1,marked,1,2024-02-01\r\n",
        b"id;name;price;day\r\n1;caf\xe9 \x80;1.5;2024-02-01\r\n",
        b"id;name;price;day\r\n1;comma;1,5;2024-02-01\r\n",
        b"sep=;\r\nid;name;price;day\r\n1;a;1;2024-02-01\r\n",
        b"\xff\xfei\0d\0\t\0n\0\r\0\n\0",
        b"id\tname\tprice\tday\r\n1\ttabs\t1\t2024-02-01\r\n",
        b"id,name,price,day\n1,a,1,2024-02-01\n\n",
        b"id,name,price,day\n1,a,1,2024-02-01\n,,,\n",
        b"id,name,price,day,\n1,a,1,2024-02-01,\n",
        b"id,name,price,day\n1,a,1,2024-02-01\r\n",
        b"id, name, price, day\n 1 , \"padded\" , 1 , 2024-02-01 \n",
        b"id,name,price,day\n1,much too long a name,1,2024-02-01\n",
        b"id,name,price,day\n1,\x81,\"1,000.00\",45323\n",
    ];
    let mut accepted = 0;
    for file in files {
        for options in [
            "",
            ", HEADER",
            ", HEADER MATCH",
            ", HEADER, DELIMITER ';', ENCODING 'windows-1252'",
            ", HEADER, DELIMITER E'\\t'",
            ", HEADER, DELIMITER ';', ENCODING 'latin1'",
        ] {
            accepted += usize::from(load(&mut pair, &format!("(FORMAT csv{options})"), file).await);
        }
    }
    assert!(accepted >= 12, "{accepted}");
    for connection in [&mut pair.postgres, &mut pair.gateway] {
        let failure =
            connection.copy("COPY t FROM STDIN CSV HEADER DELIMITER ';'", files[6]).await.failure.unwrap();
        assert_eq!(failure.context, "COPY t, line 2, column price: \"1,5\"");
    }
}

#[tokio::test]
async fn generated_files_are_read_alike() {
    let oracle = Oracle::start().await;
    let (mut pair, mut random) = (oracle.fresh().await, StdRng::seed_from_u64(1));
    pair.compare("CREATE TABLE t (a text, b text)", Protocol::Simple).await.unwrap();
    let formats = [
        "(DELIMITER ',')",
        "(DELIMITER ',', NULL 'a')",
        "CSV",
        "CSV ESCAPE '\\'",
        "(FORMAT csv, NULL 'a', FORCE_NULL (a), FORCE_NOT_NULL *)",
        "CSV QUOTE ''''",
    ];
    let pieces = [
        "a", "a", "é", "N", "x4", "101", ".", "n", " ", "\\", "\\", "\"", "\"", "\"\"", "'", ",", "\n", "\r",
    ];
    let mut accepted = 0;
    for _ in 0..1000 {
        let (mut data, ending) = (String::new(), *["\n", "\r\n", "\r"].choose(&mut random).unwrap());
        for separator in [",", ending].into_iter().cycle().take(random.random_range(2..5)) {
            data.extend((0..random.random_range(0..3)).map(|_| *pieces.choose(&mut random).unwrap()));
            data.push_str(separator);
        }
        accepted += usize::from(load(&mut pair, formats.choose(&mut random).unwrap(), data.as_bytes()).await);
    }
    assert!(accepted > 200, "{accepted}");
}

#[tokio::test]
async fn what_is_written_is_read_again() {
    let oracle = Oracle::start().await;
    let mut pair = oracle.fresh().await;
    pair.compare(
        "CREATE TABLE t (a text, b numeric, c bytea, d int[], e timestamptz, f jsonb)",
        Protocol::Simple,
    )
    .await
    .unwrap();
    let rows = r#"VALUES (E'\\.\t"é",\r\n', 1.50, '\x005c'::bytea, '{1,NULL}'::int[], '2024-01-01'::timestamptz, '{"a": "b"}'::jsonb), ('', NULL, NULL, NULL, NULL, NULL)"#;
    for options in
        ["", "CSV", "BINARY", "(FORMAT csv, HEADER, QUOTE '.', ESCAPE '!', NULL 'x', ENCODING 'LATIN9')"]
    {
        let sql = format!("COPY ({rows}) TO STDOUT {options}");
        let [expected, got] = pair.responses(&sql, Protocol::Simple).await;
        assert_eq!(got, expected, "{sql}");
        let data = Vec::from_iter(got.rows.into_iter().flatten().flatten()).concat();
        assert!(load(&mut pair, options, &data).await, "{sql}");
        for end in (0..data.len()).filter(|_| options == "BINARY") {
            load(&mut pair, options, &data[..end]).await;
        }
    }
}

#[tokio::test]
async fn an_endless_line_is_refused() {
    let (_cluster, gateway) = Gateway::with_node(&["--memory-bytes", "256MiB"]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t (id int)").await;
    assert_eq!(connection.copy("COPY t FROM STDIN", &vec![b'x'; 17 << 20]).await.state(), Some("54000"));
}

#[tokio::test]
async fn a_conflict_is_replayed_with_the_same_data() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut a, mut b) = (gateway.connect().await, gateway.connect().await);
    a.rows("CREATE TABLE t (id int PRIMARY KEY, parent int REFERENCES t)").await;
    a.rows("BEGIN").await;
    // Each row refers to a later one, and they are more than one write takes.
    let data = String::from_iter((0..10_500).map(|id| format!("{id}\t{}\n", (id + 1) % 10_500)));
    assert_eq!(a.copy("COPY t FROM STDIN", data.as_bytes()).await.tags, ["COPY 10500"]);
    b.rows("CREATE TABLE other ()").await;
    a.rows("COMMIT").await;
    assert_eq!(b.rows("SELECT count(*), sum(parent - id) FROM t").await, ["10500|0"]);

    a.rows("BEGIN").await;
    assert_eq!(a.copy("COPY t (id) FROM STDIN", b"-1\n").await.tags, ["COPY 1"]);
    b.rows("INSERT INTO t VALUES (-1, 0)").await;
    assert_eq!(a.query("COMMIT").await.state(), Some("40001"));
    assert_eq!(a.rows("SELECT parent FROM t WHERE id < 0").await, ["0"]);
}
