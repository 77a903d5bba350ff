//! Starting and stopping, and clusters that are not as the gateway expects.

use std::collections::BTreeSet;

use kvcluster::Client;
use sql_tests::{Connection, Gateway};
use testing::{Cluster, Options, Signal, free_address, get, wait_until};

use crate::protocol::script::encode;

/// Returns the exit code and the message of a gateway that cannot start.
async fn failure(cluster: &Cluster, flags: &[&str]) -> (i32, String) {
    let output = Gateway::command(cluster).args(flags).output().await.unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

pub async fn client(cluster: &Cluster) -> Client {
    Client::connect([cluster.nodes[0].client_address().to_string()]).await.unwrap()
}

/// Runs a command of `kvctl` that must succeed. Returns its output.
pub async fn kvctl(cluster: &Cluster, arguments: &[&str]) -> String {
    let mut command = tokio::process::Command::new(testing::kv_node().with_file_name("kvctl"));
    command.args(arguments).arg(format!("--endpoints={}", cluster.nodes[0].client_address()));
    command.env("KVCTL_ADMIN_ENDPOINT", cluster.nodes[0].peer_address().to_string());
    command.env("KVCTL_UNENCRYPTED", "true");
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn mistakes_are_explained() {
    let (mut cluster, gateway) = Gateway::with_node(&[]).await;
    for (flags, advice) in [
        (["--listen", &gateway.address.to_string()], "choose another port"),
        (["--listen", "0.0.0.0:0"], "not a loopback address"),
        (["--memory-bytes", "1MiB"], "at least 64MiB"),
        (["--scratch-dir", "missing"], "--scratch-dir"),
        (["--tls-ca-file", "missing.pem"], "missing.pem"),
    ] {
        let (code, message) = failure(&cluster, &flags).await;
        assert!(code == 64 && message.contains(advice), "{code}: {message}");
    }
    let mut connection = gateway.connect().await;
    client(&cluster).await.put(&b"\xffsql/c\0\0\x40\0"[..], "\x02{}").await.unwrap();
    client(&cluster).await.put(sql_catalog::keys::VERSION, &b"\0\0\0\0\0\0\0\x01"[..]).await.unwrap();
    let (code, message) = failure(&cluster, &[]).await;
    assert!(code == 70 && message.contains("newer kv-sql"), "{code}: {message}");
    assert_eq!(connection.query("TABLE t").await.state(), Some("XX001"));
    let refusal = Connection::open(gateway.address).await.unwrap_err();
    assert!(refusal.to_string().contains("newer kv-sql"), "{refusal}");

    cluster.nodes[0].kill();
    let (code, message) = failure(&cluster, &[]).await;
    assert!(code == 69 && message.contains("kv-node dev"), "{code}: {message}");
}

#[tokio::test]
async fn session_outlives_an_outage() {
    let (mut cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t AS SELECT 1").await;
    cluster.nodes[0].kill();
    assert_eq!(connection.query("TABLE t").await.state(), Some("58000"));
    cluster.nodes[0].start();
    cluster.leader().await;
    assert_eq!(connection.rows("INSERT INTO t VALUES (2); TABLE t").await, ["1", "2"]);
}

#[tokio::test]
async fn replaced_data_is_noticed_although_it_has_the_same_version() {
    let (cluster, gateway) = Gateway::with_node(&[]).await;
    let mut old = gateway.connect().await;
    old.rows("CREATE TABLE t (id serial PRIMARY KEY, a int)").await;
    old.rows("INSERT INTO t (a) VALUES (1)").await;
    old.rows("TABLE t").await;
    gateway.signal(Signal::STOP);
    kvctl(&cluster, &["--hex", "del-range", "--paged", "--prefix", "ff73716c2f"]).await;
    let other = Gateway::start(&cluster, &[]).await;
    other
        .connect()
        .await
        .rows("CREATE TABLE t (b text, id serial PRIMARY KEY); INSERT INTO t VALUES ('x')")
        .await;
    gateway.signal(Signal::CONT);
    assert_eq!(old.query("TABLE t").await.state(), Some("57P01"));
    let mut new =
        wait_until("it has started afresh", async || Connection::open(gateway.address).await.ok()).await;
    assert_eq!(new.rows("TABLE t").await, ["x|1"]);
}

#[tokio::test]
async fn tables_come_back_whole_from_a_backup() {
    let ((cluster, gateway), place) = (Gateway::with_node(&[]).await, tempfile::tempdir().unwrap());
    let kvctl = async |verb: &str, of: &Cluster| kvctl(of, &[verb, place.path().to_str().unwrap()]).await;
    let mut old = gateway.connect().await;
    old.rows(
        "CREATE TABLE t (id serial PRIMARY KEY, name text UNIQUE); INSERT INTO t (name) VALUES ('a'), ('b')",
    )
    .await;
    kvctl("backup", &cluster).await;
    old.rows("UPDATE t SET name = 'c' WHERE name = 'a'; CREATE TABLE u AS SELECT 7").await;
    kvctl("backup", &cluster).await;
    let lost = old.rows("INSERT INTO t (name) VALUES ('lost') RETURNING id").await.concat();

    let restored = Cluster::empty(1, Options::default()).await;
    kvctl("restore", &restored).await;
    let gateway = Gateway::start(&restored, &[]).await;
    let mut new = gateway.connect().await;
    assert_eq!(new.query("INSERT INTO t (name) VALUES ('c')").await.state(), Some("23505"));
    new.rows("INSERT INTO t (name) VALUES ('a')").await;
    assert_eq!(new.rows("SELECT name FROM t ORDER BY id").await, ["c", "b", "a"]);
    assert_eq!(new.rows("TABLE u").await, ["7"]);
    assert_eq!(new.rows(&format!("SELECT id > {lost} + 1000000 FROM t WHERE name = 'a'")).await, ["t"]);
}

#[tokio::test]
async fn smaller_limit_of_the_nodes_is_adopted() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    // These gateways are told the default limit, and have to learn the smaller limit from refused writes.
    let (first, second) = (Gateway::start(&cluster, &[]).await, Gateway::start(&cluster, &[]).await);
    let third = Gateway::start(&cluster, &[]).await;
    let node = cluster.node_mut(1);
    node.stop().await;
    node.options.flags.push("--batch-operations=1000".to_owned());
    node.start();
    cluster.leader().await;
    let mut connection = first.connect().await;
    connection.rows("CREATE TABLE t (id int PRIMARY KEY)").await;
    connection.rows("INSERT INTO t SELECT generate_series(1, 1001)").await;
    // The first write of this gateway is too large even for the limit that it assumes.
    third.connect().await.rows("INSERT INTO t SELECT generate_series(2000, 12000)").await;
    // It reads more keys than a write has conditions.
    let sql = "INSERT INTO t SELECT -count(*) FROM t WHERE id = ANY (ARRAY(SELECT generate_series(1, 1500)))";
    second.connect().await.rows(sql).await;
    assert_eq!(connection.rows("SELECT count(*), min(id) FROM t").await, ["11003|-1001"]);
}

#[tokio::test]
async fn nodes_report_their_limits() {
    let flags = vec!["--batch-operations=1000".to_owned(), "--key-bytes=2KiB".to_owned()];
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let limits = client(&cluster).await.limits().await.unwrap();
    assert_eq!((limits.batch_operations, limits.key_bytes), (1000, 2048));
    let gateway = Gateway::start(&cluster, &[]).await;
    gateway.connect().await.rows("CREATE TABLE t AS SELECT generate_series(1, 1001)").await;
}

#[tokio::test]
async fn stopping_lets_transactions_finish() {
    let (cluster, mut gateway) = Gateway::with_node(&["--shutdown-timeout", "1min"]).await;
    let (mut idle, mut busy) = (gateway.connect().await, gateway.connect().await);
    busy.rows("BEGIN; CREATE TABLE t AS SELECT 1").await;
    gateway.signal(Signal::TERM);
    assert_eq!(idle.exchange(&[]).await.unwrap().state(), Some("57P01"));
    busy.rows("COMMIT").await;
    assert!(gateway.wait().await.success());

    let mut gateway = Gateway::start(&cluster, &["--shutdown-timeout", "100ms"]).await;
    let (mut slow, mut deaf) = (gateway.connect().await, gateway.connect().await);
    assert_eq!(slow.rows("BEGIN; DELETE FROM t RETURNING *").await, ["1"]);
    deaf.rows("BEGIN").await;
    deaf.write(&encode("Query SELECT repeat('x', 100000) FROM generate_series(1, 1000000)")).await;
    gateway.signal(Signal::TERM);
    assert_eq!(slow.exchange(&[]).await.unwrap().state(), Some("57P01"));
    assert!(gateway.wait().await.success());
}

#[tokio::test]
async fn the_metrics_are_those_of_the_manual() {
    let address = free_address();
    let (_cluster, gateway) = Gateway::with_node(&["--http-listen", &address.to_string()]).await;
    let mut connection = gateway.connect().await;
    connection.rows("CREATE TABLE t ()").await;
    connection.query("SELECT 1 / 0").await;
    assert_eq!(get(address, "/readyz").unwrap().0, 200);
    let (_, page) = get(address, "/metrics").unwrap();
    for line in ["connections 1", "commits_total 1", "errors_total{sqlstate=\"22012\"} 1"] {
        assert!(page.contains(&format!("\nkvcluster_sql_{line}\n")), "{line}: {page}");
    }
    let names = |text: &str, start| {
        let names = text.lines().filter_map(|line| line.strip_prefix(start)?.split(['`', '{', ' ']).next());
        BTreeSet::from_iter(names.map(|name| name.trim_end_matches("_total").to_owned()))
    };
    let manual = include_str!("../../../docs/reference/metrics.md");
    assert_eq!(names(&page, "# TYPE kvcluster_sql_"), names(manual, "- `kvcluster_sql_"));
}
