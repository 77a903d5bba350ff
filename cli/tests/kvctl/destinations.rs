//! What a backup may do to a destination, and who else can read it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use testing::{Cluster, NodeProcess, Options, Signal, signal, wait_until};

use crate::backup::{Folder, contents, files, fill, filled, restored};
use crate::{Printed, begin, command, end, kvctl};

/// Runs kvctl without the choice to have no key.
fn cautious(nodes: &[NodeProcess], arguments: &[&str]) -> Printed {
    end(command(nodes, arguments).env_remove("KVCTL_UNENCRYPTED").spawn().unwrap())
}

#[tokio::test]
async fn a_restored_cluster_needs_the_key_of_its_destination_and_begins_with_a_base() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let [destination, plain, key, wrong] = &["place", "plain", "key", "wrong"].map(|name| folder.path(name));
    fs::write(key, "a".repeat(64)).and_then(|()| fs::write(wrong, "b".repeat(64))).unwrap();
    cautious(&cluster.nodes, &["backup", plain]).fails(2, "a new destination needs a key");
    cautious(&cluster.nodes, &["backup", plain, "--unencrypted"]).success();
    // A folder that cannot be listed, even by root.
    fs::create_dir(format!("{plain}/lost+found")).unwrap();
    std::os::unix::fs::symlink(".", format!("{plain}/lost+found/loop")).unwrap();
    cautious(&cluster.nodes, &["backup", plain, "--name", "kv"]).success();
    kvctl(&cluster.nodes, &["backup", destination, "--key-file", key]).success();

    let new = Cluster::empty(1, Options::default()).await;
    kvctl(&new.nodes, &["restore", destination, "--key-file", key]).success();
    kvctl(&new.nodes, &["backup", destination]).fails(2, "is encrypted: set --key-file");
    kvctl(&new.nodes, &["backup", destination, "--key-file", wrong]).fails(2, "not in the key file");
    assert_eq!(
        kvctl(&new.nodes, &["backup", destination, "--key-file", key, "-o", "json"]).json("kind"),
        "base"
    );
    assert_eq!(cautious(&new.nodes, &["backup", plain, "--name", "kv", "-o", "json"]).json("kind"), "base");
    kvctl(&new.nodes, &["backup", "prune", plain, "--keep-for", "1d"]).success();
    let restore = kvctl(&new.nodes, &["restore", plain, "--prefix", "a", "--as", "old/"]);
    assert!(restore.code == 0 && restore.errors.contains("If it was only a copy"), "{restore:?}");
}

#[tokio::test]
async fn neither_a_drill_nor_a_rebuilt_cluster_hides_the_real_data() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let destination = &folder.path("place");
    kvctl(&cluster.nodes, &["backup", destination, "--name", "production"]).success();
    let copy = Cluster::empty(1, Options::default()).await;
    kvctl(&copy.nodes, &["restore", destination]).success();
    fill(&copy.nodes, "a", "drill");
    kvctl(&copy.nodes, &["backup", destination, "--name", "staging"]).success();
    kvctl(&copy.nodes, &["restore", destination, "--prefix", "a", "--as", "old/"]).fails(2, "(production)");
    assert_eq!(restored(&[destination, "--cluster", "production"]).await, contents(&cluster.nodes));

    let rebuilt = Cluster::start(1, Options::default()).await;
    kvctl(&rebuilt.nodes, &["backup", destination, "--name", "production"]).fails(6, "--beside-others");
    kvctl(&rebuilt.nodes, &["backup", destination, "--name", "production", "--beside-others"]).success();
}

#[tokio::test]
async fn a_base_that_has_lost_a_file_is_not_offered_and_is_replaced() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    kvctl(nodes, &["backup", destination]).success();
    fs::remove_file(&files(destination, &[".rows"])[0]).unwrap();
    assert!(
        kvctl(nodes, &["backup", "list", destination])
            .success()
            .contains("the latest state cannot be restored")
    );
    assert_eq!(
        kvctl(nodes, &["backup", "list", destination, "-o", "json"]).summary()["restorable"],
        serde_json::json!([])
    );
    kvctl(nodes, &["backup", destination]).success();
    assert_eq!(restored(&[destination]).await, contents(nodes));
}

#[tokio::test]
async fn the_longest_retention_counts_and_a_failed_prune_fails_no_backup() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    kvctl(nodes, &["backup", destination, "--keep-for", "1m"]).fails(2, "months");
    let first = kvctl(nodes, &["backup", destination, "--keep-for", "30d", "-o", "json"]);
    assert!(first.summary()["prune_error"].is_null());
    assert!(kvctl(nodes, &["backup", destination, "--keep-for", "7d"]).errors.contains("kept for 30d"));
    let pruned =
        kvctl(nodes, &["backup", "prune", destination, "--keep-for", "7d", "--forget-schedule", "30d"]);
    assert_eq!((pruned.code, pruned.errors.as_str()), (0, ""));

    fs::write(&files(destination, &[first.json("layer").as_str().unwrap(), "manifest"])[0], "KVBACKUP")
        .unwrap();
    let taken = kvctl(nodes, &["backup", destination, "--base", "--keep-for", "7d", "-o", "json"]);
    assert!(taken.summary()["prune_error"].as_str().unwrap().contains("nothing was pruned"));
    assert!(taken.errors.contains("the backup is complete, but"), "{taken:?}");
    kvctl(nodes, &["backup", "prune", destination, "--keep-for", "7d"]).fails(5, "nothing was pruned");
}

#[tokio::test]
async fn the_same_path_on_two_machines_has_two_bookmarks() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    let on = |machine: &str, arguments: &[&str]| {
        let own = folder.path(machine);
        fs::create_dir_all(&own).and_then(|()| fs::rename(&own, destination)).unwrap();
        let printed = kvctl(nodes, arguments);
        fs::rename(destination, own).unwrap();
        printed
    };
    for (machine, kind) in [("one", "base"), ("two", "base"), ("one", "changes"), ("two", "changes")] {
        assert_eq!(on(machine, &["backup", destination, "-o", "json"]).json("kind"), kind);
    }
    kvctl(nodes, &["backup", "end", destination]).fails(2, "--others");
    kvctl(nodes, &["backup", "end", destination, "--others"]).fails(2, "cannot be used");
    on("three", &["backup", "end", destination, "--others"]).fails(2, "--all");
    for ended in [1, 0] {
        assert_eq!(
            on("two", &["backup", "end", destination]).success(),
            format!("bookmarks ended: {ended}, left: 1\n")
        );
    }
    assert_eq!(on("one", &["backup", destination, "-o", "json"]).json("kind"), "changes");
    assert_eq!(
        on("two", &["backup", "end", destination, "--others"]).success(),
        "bookmarks ended: 1, left: 0\n"
    );
}

#[track_caller]
fn assert_private(path: &Path) {
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o077, 0, "{}", path.display());
    for entry in fs::read_dir(path).into_iter().flatten() {
        assert_private(&entry.unwrap().path());
    }
}

#[tokio::test]
async fn backups_and_exports_are_private() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let [destination, export] = &["place", "export"].map(|name| folder.path(name));
    kvctl(&cluster.nodes, &["backup", destination]).success();
    let own = fs::read_dir(destination).unwrap().next().unwrap().unwrap().path();
    fs::set_permissions(own, fs::Permissions::from_mode(0o755)).unwrap();
    kvctl(&cluster.nodes, &["backup", destination, "--keep-for", "1d"]).success();
    kvctl(&cluster.nodes, &["export", export]).success();
    [destination, export].into_iter().for_each(|path| assert_private(path.as_ref()));
}

#[tokio::test]
async fn the_scratch_node_of_a_verification_serves_nobody_else() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let [destination, scratch] = &["place", "scratch"].map(|name| folder.path(name));
    kvctl(&cluster.nodes, &["backup", destination]).success();
    fs::create_dir(scratch).unwrap();
    let verifying = begin(&cluster.nodes, &["backup", "verify", destination, "--scratch", scratch]);
    let children = format!("/proc/{0}/task/{0}/children", verifying.id());
    let arguments = wait_until("the scratch node runs", async || {
        let line =
            fs::read_to_string(format!("/proc/{}/cmdline", fs::read_to_string(&children).ok()?.trim()));
        line.ok().filter(|line| line.contains("--client-listen"))
    })
    .await;
    signal(verifying.id(), Signal::STOP);
    let value = |flag| arguments.split('\0').skip_while(|word| *word != flag).nth(1).unwrap_or_default();
    let (peer, authority) = (value("--peer-listen"), format!("{}/ca.crt", value("--tls-dir")));
    let status = |flags: &[&str]| {
        let arguments = [&["admin", "status", "--admin-endpoint", peer, "--timeout", "1s"], flags].concat();
        kvctl(&cluster.nodes, &arguments)
    };
    let is_up = async || testing::get(value("--http-listen").parse().ok()?, "/livez").ok();
    wait_until("the scratch node answers", is_up).await;
    let strangers = [status(&[]), status(&["--tls-ca-file", &authority])];
    let mode = Path::new(value("--data-dir")).parent().unwrap().metadata().unwrap().permissions().mode();
    signal(verifying.id(), Signal::CONT);
    end(verifying).success();
    assert!(mode & 0o077 == 0 && strangers.iter().all(|printed| printed.code != 0), "{mode:o} {strangers:?}");
}
