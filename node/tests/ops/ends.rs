//! Failures that end a process, and what happens at the next start.

use std::fs;
use std::path::Path;

use proto::admin::v1::{BootstrapRequest, NodeState};
use proto::v1::PutRequest;
use testing::{Cluster, NodeProcess, Options, get, wait_until};

fn reason(node: &NodeProcess) -> (String, u64) {
    let text = fs::read_to_string(node.termination_log()).unwrap();
    let reason: serde_json::Value = serde_json::from_str(&text).unwrap();
    (reason["reason"].as_str().unwrap().to_owned(), reason["exit_code"].as_u64().unwrap())
}

#[tokio::test]
async fn after_corruption_a_node_stays_up_and_takes_no_part() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    let disk = node.status().await.unwrap().disk_id;
    node.kv().put(PutRequest { key: "key".into(), ..PutRequest::default() }).await.unwrap();
    node.stop().await;
    // The mark begins with the offset at which the last record ends.
    let segments = node.data().join("log/db/segments");
    let end = u32::from_le_bytes(*fs::read(segments.join("mark")).unwrap().first_chunk().unwrap());
    let segment = segments.join("0000000001.segment");
    let mut content = fs::read(&segment).unwrap();
    content[end as usize / 2] ^= 1;
    fs::write(segment, content).unwrap();

    node.start();
    assert_eq!(node.wait().await.code(), Some(70));
    assert_eq!(reason(node), ("corruption".to_owned(), 70));

    node.start();
    let status = node.wait_live().await;
    assert_eq!((status.state(), status.ready), (NodeState::Corruption, false));
    assert!(!status.peer_address.is_empty(), "others must be able to recognise the node");
    assert!(!status.fault.is_empty());
    assert_eq!(status.disk_id, disk, "the id is needed to replace the node");
    assert_eq!(get(node.http_address(), "/livez").unwrap().0, 200);
    assert_eq!(get(node.http_address(), "/readyz").unwrap().0, 503);
    let refused = node.admin().bootstrap(BootstrapRequest::default()).await.unwrap_err();
    assert!(refused.message().contains("replace it"), "{refused}");
    assert_eq!(node.stop().await.code(), Some(0));
}

/// This happens if one of the folders is a volume that is not mounted, or if a copy is incomplete.
#[tokio::test]
async fn a_missing_folder_prevents_the_start_and_nothing_is_changed() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    for name in ["engine", "log"] {
        node.stop().await;
        let (folder, elsewhere) = (node.data().join(name), node.data().with_extension(name));
        fs::rename(&folder, &elsewhere).unwrap();
        for _ in 0..2 {
            node.start();
            assert_eq!(node.wait().await.code(), Some(64));
            let told = fs::read_to_string(node.termination_log()).unwrap();
            assert!(told.contains(&format!("/{name} is empty")), "{told}");
            assert!(!folder.exists() && !node.data().join("damaged.json").exists());
            // An unmounted volume leaves an empty folder.
            fs::create_dir(&folder).unwrap();
            node.start();
            assert_eq!(node.wait().await.code(), Some(64));
            assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
            fs::remove_dir(&folder).unwrap();
        }
        fs::rename(&elsewhere, &folder).unwrap();
        node.start();
        wait_until("the node is ready again", async || node.status().await.filter(|status| status.ready))
            .await;
    }
}

#[tokio::test]
async fn an_incomplete_copy_can_be_completed() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let node = cluster.node_mut(1);
    node.stop().await;
    let whole = node.data().with_extension("whole");
    fs::rename(node.data(), &whole).unwrap();
    let copy = |to: &Path| {
        let copied = std::process::Command::new("cp").arg("-r").arg(whole.join(".")).arg(to).status();
        assert!(copied.unwrap().success());
    };
    fs::create_dir(node.data()).unwrap();
    copy(&node.data());
    fs::remove_file(node.data().join("log/mark")).unwrap();
    node.start();
    assert_eq!(node.wait().await.code(), Some(70));
    copy(&node.data());
    node.start();
    let status = node.wait_live().await;
    let note = node.data().join("damaged.json");
    assert_eq!(status.state(), NodeState::Corruption);
    assert!(status.fault.contains(&format!("{} keeps this node out; delete it only", note.display())));
    node.stop().await;
    fs::remove_file(note).unwrap();
    node.start();
    wait_until("the node is ready again", async || node.status().await.filter(|status| status.ready)).await;
}

#[tokio::test]
async fn a_starting_node_waits_for_the_process_that_uses_the_data() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let disk = cluster.node(1).status().await.unwrap().disk_id;
    let folder = tempfile::tempdir().unwrap();
    let mut next = NodeProcess::new(folder.path(), Options::default());
    std::os::unix::fs::symlink(cluster.node(1).data(), next.data()).unwrap();
    for is_told_to_stop in [true, false] {
        next.start();
        wait_until("the node logs that it is waiting", async || {
            let lines = fs::read_to_string(next.log()).unwrap();
            lines.contains("waiting until it exits").then_some(())
        })
        .await;
        if is_told_to_stop {
            assert_eq!(next.stop().await.code(), Some(0));
            fs::remove_file(next.log()).unwrap();
        }
    }
    let holder = format!("process {} on ", cluster.node(1).id());
    let lines = fs::read_to_string(next.log()).unwrap();
    assert_eq!(lines.matches(&holder).count(), 1, "{lines}");
    cluster.node_mut(1).stop().await;
    assert_eq!(next.wait_live().await.disk_id, disk);
}

#[tokio::test]
async fn a_data_folder_and_a_port_belong_to_one_process() {
    let mut cluster = Cluster::start(1, Options::default()).await;
    let folder = tempfile::tempdir().unwrap();
    let mut same_folder = NodeProcess::new(folder.path(), Options::default());
    let data = cluster.node(1).data().display().to_string();
    same_folder.options.flags = ["--lock-timeout", "200ms"].map(str::to_owned).to_vec();
    std::os::unix::fs::symlink(data, same_folder.data()).unwrap();
    same_folder.start();
    assert_eq!(same_folder.wait().await.code(), Some(64));
    assert!(fs::read_to_string(same_folder.termination_log()).unwrap().contains("another process uses it"));

    let taken = cluster.node(1).peer_address();
    let held = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let node = cluster.node_mut(1);
    node.stop().await;
    let squatter = wait_until("the port is free", async || std::net::TcpListener::bind(taken).ok()).await;
    node.start();
    assert_eq!(node.wait().await.code(), Some(64));
    drop((held, squatter));
}
