//! `kv-node dev`, the first command that a new user runs.

use std::fs::File;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;

use proto::v1::kv_client::KvClient;
use proto::v1::{GetRequest, PutRequest};
use rustix::process::{Pid, Signal, kill_process};
use testing::{Etcd, kv_node, wait_until};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tonic::transport::{Channel, Endpoint};

fn command(data: &Path, first_port: u32) -> Command {
    let mut command = Command::new(kv_node());
    command
        .args(["dev".as_ref(), "--data".as_ref(), data.as_os_str()])
        .args(["--first-port", &first_port.to_string(), "--memory-bytes", "256MiB"])
        // This variable tells tests where the program is. The program would refuse it as an unknown setting.
        .env_remove("KV_NODE_BINARY")
        .kill_on_drop(true);
    command
}

fn start(data: &Path, first_port: u32) -> Child {
    command(data, first_port).spawn().unwrap()
}

/// Returns a port below those that the system assigns itself. No two tests get the same ports.
fn first_port(test: u32) -> u32 {
    20_000 + (std::process::id() % 80 * 5 + test) * 30
}

async fn stop(mut nodes: Child) {
    let process = nodes.id().and_then(|id| Pid::from_raw(id.try_into().unwrap())).unwrap();
    kill_process(process, Signal::INT).unwrap();
    assert_eq!(nodes.wait().await.unwrap().code(), Some(0));
}

/// Connects to the last of the nodes.
fn client(first_port: u32) -> KvClient<Channel> {
    let address = format!("http://127.0.0.1:{}", first_port + 20);
    KvClient::new(Endpoint::from_shared(address).unwrap().connect_lazy())
}

#[tokio::test]
async fn it_starts_a_cluster_of_three_nodes_that_keeps_its_data() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("kv-dev");
    let first_port = first_port(0);
    let nodes = start(&data, first_port);
    let put = PutRequest { key: "greeting".into(), value: "hello".into(), ..PutRequest::default() };
    wait_until("a write succeeds", async || client(first_port).put(put.clone()).await.ok()).await;
    stop(nodes).await;

    let nodes = start(&data, first_port);
    let get = GetRequest { key: "greeting".into(), ..GetRequest::default() };
    let found = wait_until("a read succeeds", async || client(first_port).get(get.clone()).await.ok()).await;
    assert_eq!(found.into_inner().value.unwrap().value, "hello");
    stop(nodes).await;
}

#[tokio::test]
async fn it_serves_etcds_api_at_the_addresses_that_it_prints() {
    let (folder, first_port) = (tempfile::tempdir().unwrap(), first_port(4));
    let mut command = command(&folder.path().join("kv-dev"), first_port);
    let mut nodes =
        command.args(["--etcd", &(first_port + 3).to_string()]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(nodes.stdout.take().unwrap()).lines();
    let endpoints = loop {
        let line = lines.next_line().await.unwrap().unwrap();
        if let Some(example) = line.trim().strip_prefix("etcdctl --endpoints ") {
            break example.split(' ').next().unwrap().to_owned();
        }
    };
    // No call is repeated: the example has to work as soon as it is printed.
    let mut revisions = Vec::new();
    for address in endpoints.split(',') {
        let etcd = Etcd(Endpoint::from_shared(format!("http://{address}")).unwrap().connect_lazy());
        revisions.push(etcd.put("greeting", "hello").await);
    }
    assert_eq!(revisions, [2, 3, 4]);
    stop(nodes).await;
}

#[tokio::test]
async fn the_error_for_a_taken_port_names_the_port_and_the_flag() {
    let folder = tempfile::tempdir().unwrap();
    let first_port = first_port(1);
    let taken = first_port + 11;
    let _other = TcpListener::bind(("127.0.0.1", u16::try_from(taken).unwrap())).unwrap();
    let ended = command(folder.path(), first_port).output().await.unwrap();
    assert_eq!(ended.status.code(), Some(64));
    let told = String::from_utf8(ended.stderr).unwrap();
    let last = told.lines().last().unwrap();
    assert!(last.contains(&format!("port {taken} is taken")) && last.contains("--first-port"), "{last}");
}

#[tokio::test]
async fn closing_the_log_does_not_stop_the_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let first_port = first_port(2);
    let mut command = command(folder.path(), first_port);
    let mut nodes = command.args(["--log-level", "debug"]).stderr(Stdio::piped()).spawn().unwrap();
    let log = nodes.stderr.take();
    let first = BufReader::new(log.unwrap()).lines().next_line().await.unwrap();
    assert!(first.is_some(), "there should be a log line");
    let put = PutRequest { key: "greeting".into(), value: "hello".into(), ..PutRequest::default() };
    wait_until("a write succeeds", async || client(first_port).put(put.clone()).await.ok()).await;
    stop(nodes).await;
}

#[tokio::test]
async fn no_routine_log_lines_hide_the_instructions() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log");
    let mut command = command(&folder.path().join("kv-dev"), first_port(3));
    let mut nodes = command.stdout(Stdio::piped()).stderr(File::create(&log).unwrap()).spawn().unwrap();
    let mut lines = BufReader::new(nodes.stdout.take().unwrap()).lines();
    while !lines.next_line().await.unwrap().unwrap().contains("kvctl put") {}
    let log = std::fs::read_to_string(log).unwrap();
    assert!(!log.contains("INFO"), "{log}");
    stop(nodes).await;
}
