//! Opens stored data with all that format 10 and the SQL formats of 0.3.0 have added.

use std::process::Command;

use kvcluster::Scan;
use sql_catalog::keys;
use sql_tests::{Connection, Gateway};
use tempfile::TempDir;
use testing::{Cluster, Options, wait_until};

use crate::operation::client;

const SAMPLE: &str = "../process/samples/format-10.tar.gz";
const LARGE_VALUE: &str = "repeat('0123456789', 600000)";

/// The node was killed with a large commit that is decided but not resolved, and with an open transaction that has both
/// logged and staged locks. Those locks are in the engine's files, and not only in the log.
#[tokio::test]
async fn intents_row_locks_large_rows_and_databases_open_whole() {
    let folder = TempDir::new().unwrap();
    assert!(Command::new("tar").args(["-xzf", SAMPLE, "-C"]).arg(folder.path()).status().unwrap().success());
    let mut cluster = Cluster::on_data(folder, 1, Options::default());
    cluster.nodes[0].start();
    cluster.wait_upgraded().await;
    let client = client(&cluster).await;
    let records = wait_until("a scan", async || client.scan(&Scan::prefix(keys::OWNERS)).await.ok()).await;
    assert!(!records.rows.is_empty());

    let gateway = Gateway::start(&cluster, &[]).await;
    let mut connection = Connection::open_in("shop", "postgres", gateway.address).await.unwrap();
    assert_eq!(connection.rows("SELECT count(*), sum(n) FROM committed").await, ["12000|12000"]);
    assert_eq!(connection.rows(&format!("SELECT content = {LARGE_VALUE} FROM files")).await, ["t"]);
    // These wait until the locks of the dead gateway have expired.
    connection.rows("SELECT pg_advisory_lock(1); UPDATE locked SET n = n + 2").await;
    assert_eq!(connection.rows("SELECT count(*), sum(n) FROM locked").await, ["3000|6000"]);
}
