//! Opens stored data with all that format 10 and the SQL formats of 0.3.0 have added.

use std::path::Path;
use std::process::Command;

use kvcluster::Scan;
use sql_catalog::keys;
use sql_tests::{Connection, Gateway};
use tempfile::TempDir;
use testing::{Cluster, Options, wait_until};

use crate::operation::client;

const SAMPLE: &str = "../process/samples/format-10.tar.gz";
const LARGE_VALUE: &str = "repeat('0123456789', 600000)";

fn tar(arguments: &[&str], folder: &Path) {
    assert!(Command::new("tar").arg("-C").arg(folder).args(arguments).status().unwrap().success());
}

async fn connect(gateway: &Gateway) -> Connection {
    Connection::open_in("shop", "postgres", gateway.address).await.unwrap()
}

/// The node is killed with a large commit that is decided but not resolved, and with an open transaction that has both
/// logged and staged locks.
#[tokio::test]
#[ignore = "it has made the sample, which is never replaced"]
async fn make_the_sample() {
    assert!(!Path::new(SAMPLE).exists());
    // With so little memory, the large value fills a memtable. So the locks reach the engine's files, and not only the log.
    let flags = vec!["--memory-bytes=192MiB".to_owned()];
    let mut cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let gateway = Gateway::start(&cluster, &[]).await;
    gateway.connect().await.rows("CREATE DATABASE shop").await;
    let (mut writer, mut holder) = (connect(&gateway).await, connect(&gateway).await);
    for (table, rows) in [("committed", 12_000), ("locked", 3_000)] {
        let fill = format!("INSERT INTO {table} SELECT generate_series(1, {rows}), 0");
        writer.rows(&format!("CREATE TABLE {table} (id int PRIMARY KEY, n int); {fill}")).await;
    }
    holder.rows("BEGIN; SELECT pg_advisory_lock(1); UPDATE locked SET n = 1").await;
    writer.rows(&format!("CREATE TABLE files AS SELECT {LARGE_VALUE} AS content")).await;
    writer.rows("UPDATE committed SET n = 1").await;
    cluster.nodes[0].kill();
    tar(
        &["-czf", SAMPLE, "--exclude=LOG*", "node-1/data"],
        cluster.node(1).data().ancestors().nth(2).unwrap(),
    );
}

#[tokio::test]
async fn intents_row_locks_large_rows_and_databases_open_whole() {
    let folder = TempDir::new().unwrap();
    tar(&["-xzf", SAMPLE], folder.path());
    let mut cluster = Cluster::on_data(folder, 1, Options::default());
    cluster.nodes[0].start();
    cluster.wait_upgraded().await;
    let client = client(&cluster).await;
    let records = wait_until("a scan", async || client.scan(&Scan::prefix(keys::OWNERS)).await.ok()).await;
    assert!(!records.rows.is_empty());

    let gateway = Gateway::start(&cluster, &[]).await;
    let mut connection = connect(&gateway).await;
    assert_eq!(connection.rows("SELECT count(*), sum(n) FROM committed").await, ["12000|12000"]);
    assert_eq!(connection.rows(&format!("SELECT content = {LARGE_VALUE} FROM files")).await, ["t"]);
    // These wait until the locks of the dead gateway have expired.
    connection.rows("SELECT pg_advisory_lock(1); UPDATE locked SET n = n + 2").await;
    assert_eq!(connection.rows("SELECT count(*), sum(n) FROM locked").await, ["3000|6000"]);
}
