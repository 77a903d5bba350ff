//! The startup and the shutdown of nodes.

use std::fs::{self, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use proto::admin::v1::NodeState;
use proto::v1::{BatchRequest, PutRequest};
use rustix::process::Signal;
use testing::{Cluster, NodeProcess, Options, get, kv_node, wait_until};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

fn json(text: &str) -> serde_json::Value {
    serde_json::from_str(text).unwrap()
}

#[test]
fn a_wrong_configuration_exits_with_64_and_a_reason() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log");
    let file = folder.path().join("config.yaml");
    fs::write(&file, "hearbeat: 1s\n").unwrap();
    let ended = Command::new(kv_node())
        .args(["run".as_ref(), "--config".as_ref(), file.as_os_str()])
        .args(["--termination-log".as_ref(), log.as_os_str()])
        .output()
        .unwrap();
    assert_eq!(ended.status.code(), Some(64));
    assert!(String::from_utf8(ended.stderr).unwrap().contains("there is no setting \"hearbeat\""));
    let reason = json(&fs::read_to_string(log).unwrap());
    assert_eq!((reason["reason"].as_str(), reason["exit_code"].as_u64()), (Some("configuration"), Some(64)));
}

#[test]
fn an_unknown_flag_exits_with_64_and_help_with_0() {
    let run = |arguments: &[&str]| Command::new(kv_node()).args(arguments).output().unwrap();
    assert_eq!(run(&["run", "--nonsense", "1"]).status.code(), Some(64));
    assert_eq!(run(&["run", "--tls-cert-file", "x", "--tls-key-file", "x"]).status.code(), Some(64));
    assert_eq!(run(&["run", "--help"]).status.code(), Some(0));
}

#[test]
fn config_print_shows_the_values_and_where_they_come_from() {
    let printed = Command::new(kv_node())
        .args(["config", "print", "--deadline", "3s"])
        .env("KV_NODE_DEADLINE", "2s")
        .env("KV_NODE_HEARTBEAT", "50ms")
        .output()
        .unwrap();
    let text = String::from_utf8(printed.stdout).unwrap();
    assert!(text.contains("deadline: \"3s\" # from the flag --deadline"), "{text}");
    assert!(text.contains("heartbeat: \"50ms\" # from the environment, KV_NODE_HEARTBEAT"), "{text}");
}

#[test]
fn listening_beyond_loopback_needs_credentials_or_a_setting() {
    let code = |flags: &[&str]| {
        let mut command = Command::new(kv_node());
        command.args(["config", "print", "--client-listen=0.0.0.0:7400", "--client-advertise=a:7400"]);
        command.args(flags).output().unwrap().status.code().unwrap()
    };
    let flags = [&[][..], &["--allow-insecure=false"], &["--allow-insecure"], &["--tls-dir=tls"]];
    assert_eq!(flags.map(code), [64, 64, 0, 0]);
}

#[tokio::test]
async fn an_empty_node_is_live_and_a_cluster_of_one_is_ready() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = NodeProcess::new(folder.path(), Options::default());
    node.start();
    let status = node.wait_live().await;
    assert_eq!((status.state(), status.node, status.ready), (NodeState::Waiting, 0, false));
    assert_eq!(get(node.http_address(), "/livez").unwrap().0, 200);
    let (code, body) = get(node.http_address(), "/readyz").unwrap();
    assert_eq!((code, json(&body)["reason"].as_str()), (503, Some("waiting")));
    drop(node);

    let cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node(1);
    let (_, body) = wait_until("the node is ready", async || {
        get(node.http_address(), "/readyz").ok().filter(|(code, _)| *code == 200)
    })
    .await;
    assert_eq!(json(&body)["ready"].as_bool(), Some(true));
}

#[tokio::test]
async fn a_stopped_node_restarts_with_the_same_identity() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let before = cluster.leader().await;
    let node = cluster.node_mut(1);
    assert_eq!(node.stop().await.code(), Some(0));
    assert!(!node.termination_log().exists());
    node.start();
    node.wait_live().await;
    let after = cluster.leader().await;
    assert_eq!((&after.cluster_id, after.node, &after.disk_id), (&before.cluster_id, 1, &before.disk_id));
    assert_eq!(after.boot_counter, before.boot_counter + 1);
    assert!(after.term > before.term);
    wait_until("the first entry of the new term is applied", async || {
        cluster.node(1).status().await.filter(|status| status.applied_index > before.applied_index)
    })
    .await;
}

#[tokio::test]
async fn only_its_owner_can_read_the_data() {
    fn shared(path: &Path) -> Vec<PathBuf> {
        let within =
            fs::read_dir(path).into_iter().flatten().flat_map(|entry| shared(&entry.unwrap().path()));
        let is_shared = path.metadata().unwrap().mode() & 0o077 != 0;
        within.chain(is_shared.then(|| path.to_owned())).collect()
    }
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    node.stop().await;
    assert_eq!(shared(&node.data()), [] as [PathBuf; 0]);
    // As an earlier version has left it.
    fs::set_permissions(node.data(), Permissions::from_mode(0o755)).unwrap();
    node.start();
    wait_until("the node serves", async || node.status().await.filter(|status| status.ready)).await;
    node.stop().await;
    assert_eq!(shared(&node.data()), [] as [PathBuf; 0]);
}

#[tokio::test]
async fn an_interrupt_stops_the_node() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    node.signal(Signal::INT);
    assert_eq!(node.wait().await.code(), Some(0));
}

#[tokio::test]
async fn stopping_ends_the_streams_that_clients_leave_open() {
    let flags = ["--drain-timeout", "1h"].map(str::to_owned).to_vec();
    let mut cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let address = format!("http://{}", cluster.node(1).client_address());
    let mut health = HealthClient::new(Endpoint::try_from(address).unwrap().connect_lazy());
    let mut health = health.watch(HealthCheckRequest::default()).await.unwrap().into_inner();
    let (_items, never) = mpsc::channel::<BatchRequest>(1);
    let mut responses = cluster.node(1).kv().batch(ReceiverStream::new(never)).await.unwrap().into_inner();
    assert_eq!(cluster.node_mut(1).stop().await.code(), Some(0));
    assert_eq!(responses.message().await.unwrap(), None);
    while health.message().await.unwrap().is_some() {}
}

#[tokio::test]
async fn a_flood_of_connections_leaves_files_for_the_data() {
    let cluster = Cluster::start(1, Options { files: Some(256), ..Options::default() }).await;
    let node = cluster.node(1);
    let mut kv = node.kv();
    let put = |number: u32| PutRequest {
        key: number.to_be_bytes().to_vec().into(),
        value: vec![7; 1 << 20].into(),
        ..PutRequest::default()
    };
    kv.put(put(0)).await.unwrap();
    let ports = [node.client_address(), node.peer_address(), node.http_address()];
    let flood: Vec<_> =
        ports.iter().flat_map(|port| (0..150).map(move |_| TcpStream::connect(port).unwrap())).collect();
    // Fills several memtables, each of which becomes a file.
    for number in 1..60 {
        kv.put(put(number)).await.unwrap();
    }
    drop(flood);
    wait_until("new clients are served again", async || node.kv().put(put(0)).await.ok()).await;
}

#[test]
fn a_path_with_a_tilde_is_used_as_it_is_if_it_exists() {
    let folder = tempfile::tempdir().unwrap();
    // The node stops at the wrong heartbeat, which it checks after it has read the path.
    let refusal = || {
        let mut node = Command::new(kv_node());
        node.current_dir(&folder).args(["run", "--data-dir=~/kv", "--heartbeat=0s", "--termination-log=log"]);
        assert_eq!(node.output().unwrap().status.code(), Some(64));
        fs::read_to_string(folder.path().join("log")).unwrap()
    };
    assert!(refusal().contains("only a shell expands ~"), "{}", refusal());
    fs::create_dir_all(folder.path().join("~/kv")).unwrap();
    assert!(refusal().contains("heartbeat"), "{}", refusal());
}

#[tokio::test]
async fn the_thread_that_repairs_wait_for_has_the_normal_priority() {
    let cluster = Cluster::start(1, Options::default()).await;
    let process = format!("/proc/{}", cluster.node(1).id());
    let read = |folder: &Path| -> Option<(String, i32)> {
        let stat = fs::read_to_string(folder.join("stat")).ok()?;
        let (name, fields) = stat.split_once('(')?.1.rsplit_once(") ")?;
        // The nice value is field 19 in proc(5), and these begin with field 3.
        Some((name.to_owned(), fields.split(' ').nth(16)?.parse().ok()?))
    };
    let (_, normal) = read(process.as_ref()).unwrap();
    let threads = wait_until("a thread has lowered its priority", async || {
        let folders = fs::read_dir(format!("{process}/task")).unwrap().flatten();
        let threads: Vec<_> = folders.filter_map(|folder| read(&folder.path())).collect();
        threads.iter().any(|(_, nice)| *nice == (normal + 10).min(19)).then_some(threads)
    })
    .await;
    assert!(threads.contains(&("background".to_owned(), normal)), "{threads:?}");
}
