use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;
use testing::{Cluster, NodeProcess, Options, S3, Signal, faketime, signal, wait_until};

use crate::ranges::listed;
use crate::{Printed, begin, command, end, kvctl, kvctl_with, next_line};

pub const WRONG_CLOCK: &str = "correct the clock that is wrong";

/// A folder for a destination, and for other files.
pub struct Folder(TempDir);

impl Folder {
    pub fn new() -> Self {
        Self(TempDir::new().unwrap())
    }

    pub fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }
}

/// Returns the finished files in a destination whose paths contain all of these parts.
pub fn files(destination: impl AsRef<Path>, parts: &[&str]) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(destination).into_iter().flatten().map(|entry| entry.unwrap().path());
    let all = entries.flat_map(|path| if path.is_dir() { files(path, parts) } else { vec![path] });
    // A file is written as NAME#1 and then renamed. If its writer is killed, it keeps that name.
    let finished = all.filter(|path| !path.file_name().unwrap().to_str().unwrap().contains('#'));
    finished.filter(|path| parts.iter().all(|part| path.to_str().unwrap().contains(part))).collect()
}

/// Puts 500 keys with this prefix, and returns the timestamp.
pub fn fill(nodes: &[NodeProcess], prefix: &str, value: &str) -> String {
    let lines: Vec<_> = (0..500).map(|row| format!("put {prefix}{row:03} {value}")).collect();
    let written = kvctl_with(nodes, &["write", "-o", "json"], lines.join("\n").as_bytes());
    written.summary()["version"].as_str().unwrap().to_owned()
}

/// Returns all keys with their values and versions.
pub fn contents(nodes: &[NodeProcess]) -> Vec<Value> {
    let scanned = kvctl(nodes, &["scan", "--all", "-o", "json"]);
    let objects = scanned.success().lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    objects.filter(|object| object.get("version").is_some()).collect()
}

/// Starts a cluster with keys in three ranges.
pub async fn filled(nodes: usize) -> Cluster {
    let cluster = Cluster::start(nodes, Options::default()).await;
    kvctl(&cluster.nodes, &["ranges", "split", "b", "c"]).success();
    for prefix in ["a", "b", "c"] {
        fill(&cluster.nodes, prefix, "first");
    }
    cluster
}

/// Restores into a new node, and returns what it has then.
pub async fn restored(arguments: &[&str]) -> Vec<Value> {
    let cluster = Cluster::empty(1, Options::default()).await;
    kvctl(&cluster.nodes, &[&["restore"], arguments].concat()).success();
    contents(&cluster.nodes)
}

#[tokio::test]
async fn an_encrypted_backup_goes_to_s3_and_back() {
    let (server, cluster, folder) = (S3::start().await, filled(1).await, Folder::new());
    let [old, new, both] = ["old", "new", "both"].map(|name| folder.path(name));
    let [old_key, new_key] = ["a", "b"].map(|digit| digit.repeat(64) + "\n");
    for (file, keys) in [(&old, old_key.clone()), (&new, new_key.clone()), (&both, new_key + &old_key)] {
        std::fs::write(file, keys).unwrap();
    }
    let (variables, destination) = (server.variables(), "s3://bucket/of/kv");
    let run =
        |nodes, arguments: &[&str]| end(command(nodes, arguments).envs(variables.clone()).spawn().unwrap());
    let backup = |key| run(&cluster.nodes, &["backup", destination, "--base", "--key-file", key]);
    backup(&old).success();
    backup(&new).fails(2, "nothing was written");
    run(&cluster.nodes, &["backup", destination]).fails(2, "nothing was written");
    fill(&cluster.nodes, "b", "second");
    backup(&both).success();
    let verified = run(&cluster.nodes, &["backup", "verify", destination, "--key-file", &both, "-o", "json"]);
    assert_eq!(verified.summary()["along_two_paths"], true);

    let empty = Cluster::empty(1, Options::default()).await;
    run(&empty.nodes, &["restore", destination]).fails(5, "is encrypted: set --key-file");
    run(&empty.nodes, &["restore", destination, "--key-file", &old])
        .fails(5, "a key that is not in the key file");
    run(&empty.nodes, &["restore", "s3://bucket/other"]).fails(2, "no backup in this destination");
    run(&empty.nodes, &["restore", "s3://other"]).fails(2, "the bucket of s3://other does not exist");
    let mut stranger = command(&empty.nodes, &["restore", destination]);
    end(stranger.envs(variables.clone()).env("AWS_SECRET_ACCESS_KEY", "x").spawn().unwrap()).fails(5, "403");
    run(&empty.nodes, &["restore", destination, "--key-file", &both]).success();
    assert_eq!(contents(&empty.nodes), contents(&cluster.nodes));

    drop(server);
    backup(&both).fails(5, "cannot list s3://bucket/of/kv");
}

#[tokio::test]
async fn a_killed_backup_is_resumed_with_its_finished_files() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let destination = folder.path("place");
    fill(&cluster.nodes, "c", &"v".repeat(2_000));
    // The last range is only read once another one is finished, and uses up the rate for a minute.
    kvctl(&cluster.nodes, &["ranges", "split", "a100", "a200"]).success();
    listed(&cluster.nodes, 5).await;
    let mut slow = begin(&cluster.nodes, &["backup", &destination, "--bytes-per-second", "16KiB"]);
    let finished = wait_until("a span is finished", async || files(&destination, &[".span"]).pop()).await;
    slow.kill().and_then(|()| slow.wait()).unwrap();
    let empty = Cluster::empty(1, Options::default()).await;
    kvctl(&empty.nodes, &["restore", &destination]).fails(2, "no backup in this destination");

    fill(&cluster.nodes, "a", "second");
    let resumed = kvctl(&cluster.nodes, &["backup", &destination, "-o", "json"]);
    assert!(finished.parent().unwrap().ends_with(resumed.json("layer").as_str().unwrap()), "{resumed:?}");
    assert_eq!(files(finished.parent().unwrap(), &[".span"]).len(), 5);
    assert_eq!(restored(&[&destination]).await, contents(&cluster.nodes));
}

#[tokio::test]
async fn the_log_goes_on_through_a_crash_of_the_cluster() {
    let (mut cluster, folder) = (filled(1).await, Folder::new());
    let destination = folder.path("place");
    let mut log = begin(&cluster.nodes, &["backup", &destination, "--continuous", "-o", "json"]);
    assert!(next_line(&mut log.stdout).contains(r#""kind":"base""#));
    let (between, then) = (fill(&cluster.nodes, "a", "second"), contents(&cluster.nodes));
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    let last: u64 = fill(&cluster.nodes, "b", "third").parse().unwrap();
    let mut next_end =
        || serde_json::from_str::<Value>(&next_line(&mut log.stdout)).unwrap()["timestamp"].clone();
    while next_end().as_str().unwrap().parse::<u64>().unwrap() < last {}
    signal(log.id(), Signal::TERM);
    assert_eq!(end(log).summary()["restorable"].as_array().unwrap().len(), 1);
    assert_eq!(restored(&[&destination, "--at", &between]).await, then);
    assert_eq!(restored(&[&destination]).await, contents(&cluster.nodes));
}

#[tokio::test]
async fn a_gap_is_reported_and_old_backups_are_pruned() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    kvctl(nodes, &["backup", &folder.path("no/such")]).fails(2, "cannot be used");
    kvctl(nodes, &["backup", &folder.path("copy"), "--standalone"]).success();
    assert_eq!(kvctl(nodes, &["backup", destination, "-o", "json"]).summary()["gap"], false);
    assert_eq!(
        kvctl(nodes, &["admin", "status", "-o", "json"]).json("bookmarks").as_array().unwrap().len(),
        1
    );
    assert_eq!(kvctl(nodes, &["backup", "end", destination]).success(), "bookmarks ended: 1, left: 0\n");
    fill(nodes, "a", "second");
    let after = kvctl(nodes, &["backup", destination, "-o", "json"]);
    assert!(after.summary()["gap"] == true && after.errors.contains("nothing between"), "{after:?}");
    assert_eq!(kvctl(nodes, &["backup", "list", destination]).success().matches("  base ").count(), 2);

    assert_eq!(
        kvctl(nodes, &["backup", "prune", destination, "--keep-for", "1d"]).success(),
        "backups deleted: 0\n"
    );
    assert_eq!(
        with_clock("+2h", nodes, &["backup", "prune", destination, "--keep-for", "1h"]).success(),
        "backups deleted: 1\n"
    );
    assert_eq!(restored(&[destination]).await, contents(nodes));
}

/// Runs kvctl with a clock that is off by so much, such as `+30d`.
pub fn with_clock(error: &str, nodes: &[NodeProcess], arguments: &[&str]) -> Printed {
    end(command(nodes, arguments).envs(faketime()).env("FAKETIME", error).spawn().unwrap())
}

#[tokio::test]
async fn a_machine_with_a_wrong_clock_spoils_no_backup() {
    let (cluster, folder) = (Cluster::start(1, Options::default()).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    let backup = ["backup", destination, "--base", "--keep-for", "7d", "-o", "json"];
    let mut states = Vec::new();
    for error in ["+30d", "-5m"] {
        fill(nodes, "a", error);
        with_clock(error, nodes, &backup).fails(5, WRONG_CLOCK);
        states.push((kvctl(nodes, &backup).json("time"), contents(nodes)));
        with_clock(error, nodes, &["backup", "verify", destination]).success();
        with_clock(error, nodes, &["backup", "prune", destination, "--keep-for", "7d"]).success();
    }
    for (time, keys) in states {
        assert_eq!(restored(&[destination, "--at", time.as_str().unwrap()]).await, keys, "{time}");
    }
    let summary = kvctl(nodes, &["backup", "list", destination, "-o", "json"]).summary();
    assert!(
        summary["verified"].as_str().unwrap() < summary["restorable"][0]["to"].as_str().unwrap(),
        "{summary}"
    );

    // One of the nodes runs on that machine.
    let mut empty = Cluster::empty(3, Options::default()).await;
    empty.nodes[0].restart_with_faketime(&[("FAKETIME", "+30d")]).await;
    for error in ["+30d", "-5m"] {
        with_clock(error, &empty.nodes, &["restore", destination]).fails(5, WRONG_CLOCK);
    }
    kvctl(&empty.nodes, &["restore", destination]).success();
}

/// Gives node 1 a wrong clock, and makes it the leader.
pub async fn lead_with_clock(error: &str, cluster: &mut Cluster) {
    cluster.node_mut(1).restart_with_faketime(&[("FAKETIME", error)]).await;
    wait_until("node 1 leads, and knows that its clock is wrong", async || {
        kvctl(&cluster.nodes, &["admin", "transfer", "1"]);
        Some(cluster.leader().await).filter(|leader| leader.node == 1 && leader.skewed_clocks == [1])
    })
    .await;
}

#[tokio::test]
async fn a_leader_with_a_wrong_clock_stops_no_backup() {
    let (mut cluster, folder) = (Cluster::start(3, Options::default()).await, Folder::new());
    lead_with_clock("+30d", &mut cluster).await;
    kvctl(&cluster.nodes, &["backup", &folder.path("place")]).success();
}
