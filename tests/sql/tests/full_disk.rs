//! A real node below its disk reserve. The simulation tries many more statements, and the cleanup after failed ones.

use kvcluster::{Error, Scan, Write};
use sql_catalog::keys;
use sql_tests::Gateway;
use testing::{Cluster, Filler, Options, SmallDisk, wait_until};

use crate::operation::{client, kvctl};

#[tokio::test]
async fn a_new_gateway_frees_space_on_a_full_disk() {
    if !rustix::process::geteuid().is_root() {
        return println!("SQL on a full disk: SKIPPED, needs root");
    }
    let mut cluster = Cluster::start(1, Options::default()).await;
    let disk = SmallDisk::of("400m", &mut cluster, 1).await;
    // The catalog, the jobs, the rows and the version each get a range, so that most writes have several parts.
    kvctl(&cluster, &["--hex", "ranges", "split", "ff73716c2f6a", "ff73716c2f74", "ff73716c2f76"]).await;
    let first = Gateway::start(&cluster, &[]).await;
    let mut connection = first.connect().await;
    for (table, rows) in [("a", 100), ("b", 100), ("c", 5_100)] {
        connection.rows(&format!("CREATE TABLE {table} (id int PRIMARY KEY, g int)")).await;
        connection
            .rows(&format!("INSERT INTO {table} SELECT n, n % 3 FROM generate_series(1, {rows}) n"))
            .await;
    }
    connection.rows("CREATE INDEX ON c (g)").await;
    connection.rows("CREATE MATERIALIZED VIEW counts AS SELECT g, count(*) FROM c GROUP BY g").await;
    drop(first);

    let (reserve, client) = (cluster.node(1).status().await.unwrap().reserve_bytes, client(&cluster).await);
    let _filler = Filler::fill(&disk.folder, "filler", reserve / 4 * 3).await;
    wait_until("the disk is full", async || {
        matches!(client.put("more", "").await, Err(Error::DiskReserve { .. })).then_some(())
    })
    .await;

    let password = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&password, "secret").unwrap();
    let gateway = Gateway::start(
        &cluster,
        &["--trust-postgres", "--admin-password-file", password.path().to_str().unwrap()],
    )
    .await;
    let mut connection = gateway.connect().await;
    assert_eq!(connection.rows("SELECT rolsuper FROM pg_roles WHERE rolname = 'admin'").await, ["t"]);
    connection.rows("DROP ROLE admin").await;
    for statement in
        ["DROP TABLE a", "TRUNCATE b", "DELETE FROM c WHERE id = 1", "DELETE FROM c WHERE id > 3"]
    {
        connection.rows(statement).await;
    }
    assert_eq!(connection.rows("SELECT sum(count) FROM counts").await, ["2"]);
    assert_eq!(connection.query("INSERT INTO b VALUES (1)").await.state(), Some("53100"));
    connection.rows("DROP TABLE c CASCADE").await;
    wait_until("the rows are deleted", async || {
        let page = client.scan(&Scan::prefix(&b"\xffsql/t"[..])).await.unwrap();
        (page.rows.is_empty() && page.resume.is_none()).then_some(())
    })
    .await;

    // A client that only claims to free space gets a small part of the reserve, and leaves enough for a `DROP`.
    let mut stored = 0;
    let refused = loop {
        let key = [keys::PREFIX, format!("z{stored}").as_bytes()].concat();
        match client.write(Write::new().put(key, vec![7; 500_000]).freeing_space()).await {
            Ok(_) => stored += 500_000,
            Err(error) => break error,
        }
    };
    assert!(
        matches!(refused, Error::DiskReserve { .. }) && stored <= reserve / 4,
        "{refused} after {stored} bytes"
    );
    connection.rows("DROP TABLE b").await;
}

#[tokio::test]
async fn a_large_commit_that_fills_the_disk_leaves_its_table_as_it_was() {
    if !rustix::process::geteuid().is_root() {
        return println!("a large commit on a full disk: SKIPPED, needs root");
    }
    let mut cluster = Cluster::start(1, Options::default()).await;
    let disk = SmallDisk::of("400m", &mut cluster, 1).await;
    let first = Gateway::start(&cluster, &[]).await;
    let mut connection = first.connect().await;
    connection
        .rows(
            "CREATE TABLE t (id int PRIMARY KEY, s text); INSERT INTO t SELECT generate_series(1, 4000), ''",
        )
        .await;
    let reserve = cluster.node(1).status().await.unwrap().reserve_bytes;
    let _filler = Filler::fill(&disk.folder, "filler", reserve + (8 << 20)).await;
    // Values of this size are not compressed.
    let response = connection.query("UPDATE t SET s = repeat('x', 30000)").await;
    assert_eq!(response.state(), Some("53100"), "{response:?}");
    drop(first);

    let gateway = Gateway::start(&cluster, &[]).await;
    let mut connection = gateway.connect().await;
    assert_eq!(connection.rows("SELECT count(*), max(s) FROM t").await, ["4000|"]);
    connection.rows("DELETE FROM t WHERE id = 1").await;
    connection.rows("DROP TABLE t").await;
}
