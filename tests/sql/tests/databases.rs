//! Databases, sessions and notifications with two gateways on a real node.

use std::time::Duration;

use sql_tests::{Connection, Gateway};
use testing::{Signal, wait_until};
use tokio::time::timeout;

use crate::protocol::script::{converse, encode};

/// What counts as soon on a busy machine.
const SOON: Duration = Duration::from_secs(20);

#[tokio::test]
async fn sessions_of_another_gateway_are_canceled_and_ended() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let mut second = Gateway::start(&cluster, &[]).await;
    let mut admin = first.connect().await;
    let refusal = Connection::open_in("shop", "postgres", second.address).await.unwrap_err();
    assert_eq!(refusal.to_string(), "database \"shop\" does not exist");
    admin.rows("CREATE DATABASE shop").await;
    let mut app = Connection::open_in("shop", "postgres", second.address).await.unwrap();

    app.write(&encode("Query SELECT pg_sleep(600)")).await;
    while admin.rows("SELECT state FROM pg_stat_activity WHERE datname = 'shop'").await != ["active"] {}
    assert_eq!(converse(first.address, &app.cancel_request()).await, [""; 0]);
    assert_eq!(timeout(SOON, app.exchange(&[])).await.unwrap().unwrap().state(), Some("57014"));

    assert_eq!(admin.query("DROP DATABASE shop").await.state(), Some("55006"));
    admin.rows("DROP DATABASE shop WITH (FORCE)").await;
    assert_eq!(app.exchange(&[]).await.unwrap().state(), Some("57P01"));

    // Nobody waits for a gateway that has stopped in good order.
    second.signal(Signal::TERM);
    assert!(second.wait().await.success());
    let count = timeout(Duration::from_millis(1900), admin.rows("SELECT count(*) FROM pg_stat_activity"));
    assert_eq!(count.await.unwrap(), ["1"]);
}

#[tokio::test]
async fn an_idle_client_is_notified_by_another_gateway() {
    let (cluster, first) = Gateway::with_node(&[]).await;
    let second = Gateway::start(&cluster, &[]).await;
    let (mut sender, mut listener) = (first.connect().await, second.connect().await);
    listener.rows("LISTEN jobs").await;
    let process_id: i32 = sender.rows("SELECT pg_backend_pid()").await[0].parse().unwrap();
    for number in 0..20 {
        sender.rows(&format!("NOTIFY jobs, '{number}'")).await;
    }
    for number in 0..20 {
        let body = [&process_id.to_be_bytes()[..], format!("jobs\0{number}\0").as_bytes()].concat();
        assert_eq!(timeout(SOON, listener.message()).await.unwrap().unwrap(), (b'A', body.into()));
    }
    assert_eq!(listener.rows("SELECT pg_listening_channels()").await, ["jobs"]);
}

#[tokio::test]
async fn a_file_creates_databases_and_never_drops_them() {
    let folder = tempfile::TempDir::new().unwrap();
    let file = folder.path().join("databases");
    let flags = ["--databases-file", file.to_str().unwrap()];
    std::fs::write(&file, "shop app one\nblog app one\n").unwrap();
    let (cluster, gateway) = Gateway::with_node(&flags).await;
    let mut admin = gateway.connect().await;
    let owners = "SELECT datname, pg_get_userbyid(datdba) FROM pg_database WHERE oid >= 16384 ORDER BY 1";
    assert_eq!(admin.rows(owners).await, ["blog|app", "shop|app"]);
    let logs_in = async |password: &str| {
        let mut config = tokio_postgres::Config::new();
        config.hostaddr(gateway.address.ip()).port(gateway.address.port()).user("app").password(password);
        config.dbname("shop").connect(tokio_postgres::NoTls).await.is_ok()
    };
    assert!(logs_in("one").await && !logs_in("two").await);

    admin.rows("CREATE ROLE boss SUPERUSER").await;
    std::fs::write(&file, "taken boss one\nshop app two\n").unwrap();
    wait_until("the new password works", async || logs_in("two").await.then_some(())).await;
    assert_eq!(admin.rows(owners).await, ["blog|app", "shop|app"]);
    // A gateway that still has the old file does not go back to the old password.
    let old = folder.path().join("old");
    std::fs::write(&old, "shop app one\n").unwrap();
    let _late = Gateway::start(&cluster, &["--databases-file", old.to_str().unwrap()]).await;
    assert!(logs_in("two").await);
}
