use std::fs;

use testing::{Cluster, Options, Signal, signal, wait_until};

use crate::backup::{Folder, contents, files, fill, filled, restored};
use crate::ranges::listed;
use crate::{begin, end, kvctl, kvctl_with};

#[tokio::test]
async fn any_moment_is_restored_into_any_number_of_nodes() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    kvctl(nodes, &["backup", destination]).success();
    kvctl(nodes, &["del", "a007"]).success();
    let (between, then) = (fill(nodes, "b", "second"), contents(nodes));
    kvctl(nodes, &["ranges", "split", "b250"]).success();
    let last = fill(nodes, "b", "third");
    kvctl(nodes, &["del-range", "--prefix", "c"]).success();
    let lasting = contents(nodes);
    kvctl(nodes, &["put", "lease", "holder", "--ttl", "1h"]).success();
    kvctl(nodes, &["backup", destination]).success();
    assert_eq!(restored(&[destination]).await, lasting);
    kvctl(nodes, &["restore", destination]).fails(6, "a restore needs empty nodes");

    let mut new = Cluster::empty(4, Options::default()).await;
    kvctl(&new.nodes, &["restore", destination, "--at", "2020-01-01T00:00Z"])
        .fails(2, "These can be restored");
    let restore = || kvctl(&new.nodes, &["restore", destination, "--at", &between]);
    assert!(restore().success().contains(" was restored from"));
    assert!(restore().success().contains(" was already restored from"));
    kvctl(&new.nodes, &["restore", destination, "--at", &last]).fails(6, "a restore needs empty nodes");
    listed(&new.nodes, 3).await;
    new.nodes[0].kill();
    assert_eq!(contents(&new.nodes), then);
    // Outside systems may have seen any timestamp of the old cluster.
    assert!(fill(&new.nodes, "a", "new").parse::<u64>().unwrap() > last.parse().unwrap());

    // The new cluster goes on in the same destination.
    let id = kvctl(&new.nodes, &["backup", destination, "-o", "json"]).summary()["cluster_id"].clone();
    assert_eq!(restored(&[destination, "--cluster", id.as_str().unwrap()]).await, contents(&new.nodes));
}

#[tokio::test]
async fn only_a_destination_that_certainly_has_no_backup_is_reported_as_such() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (destination, key) = (&folder.path("place"), &folder.path("key"));
    fs::write(key, "a".repeat(64)).unwrap();
    let probe = |destination: &str, name: &str, more: &[&str]| {
        kvctl(
            &cluster.nodes,
            &[&["restore", destination, "--probe", "--name", name, "-o", "json"], more].concat(),
        )
    };
    let keyed = |name, more: &[&str]| probe(destination, name, &[&["--key-file", key], more].concat());
    keyed("shop/kv", &[]).fails(2, "cannot be used");
    fs::create_dir(destination).unwrap();
    assert_eq!(keyed("shop/kv", &[]).summary()["found"], false);
    keyed("shop/kv", &["--cluster", "shop/vk"]).fails(2, "no backup");

    let back_up =
        |more: &[&str]| kvctl(&cluster.nodes, &[&["backup", destination, "--key-file", key], more].concat());
    back_up(&["--name", "shop/kv"]).success();
    assert_eq!(keyed("shop/kv", &[]).summary()["found"], true);
    probe(destination, "shop/kv", &[]).fails(5, "is encrypted");
    probe(&folder.path(""), "shop/kv", &[]).fails(2, &format!("there are backups in {destination}"));
    keyed("renamed/kv", &[]).fails(2, "other clusters use this destination");
    assert_eq!(keyed("renamed/kv", &["--cluster", "shop/kv"]).summary()["found"], true);
    assert_eq!(keyed("new/kv", &["--cluster", "new/kv"]).summary()["found"], false);

    back_up(&[]).success();
    keyed("new/kv", &["--cluster", "new/kv"]).fails(2, "have no name");
    files(destination, &["manifest"]).iter().for_each(|file| fs::remove_file(file).unwrap());
    keyed("shop/kv", &[]).fails(2, "no complete backup");
}

#[tokio::test]
async fn a_moment_that_was_meant_for_an_earlier_restore_needs_a_new_choice() {
    let (first, folder) = (filled(1).await, Folder::new());
    let (destination, key, summary) = (&folder.path("place"), &folder.path("key"), &folder.path("summary"));
    fs::write(key, "a".repeat(64)).unwrap();
    let run = |of: &Cluster, command: &str, more: &[&str]| {
        let common = [command, destination, "--key-file", key, "--name", "shop/kv", "-o", "json"];
        kvctl(&of.nodes, &[&common, more].concat())
    };
    let back_up = |of: &Cluster| run(of, "backup", &[]).summary()["cluster_id"].as_str().unwrap().to_owned();
    back_up(&first);
    let at = fill(&first.nodes, "a", "wanted");
    fill(&first.nodes, "a", "mistake");
    back_up(&first);

    let second = Cluster::empty(1, Options::default()).await;
    run(&second, "restore", &["--at", &at]).success();
    fill(&second.nodes, "b", "newer");
    let second_id = back_up(&second);
    let third = Cluster::empty(1, Options::default()).await;
    let advice = format!("set --discard to {second_id}");
    run(&third, "restore", &["--at", &at, "--summary-file", summary]).fails(6, &advice);
    assert!(fs::read_to_string(summary).unwrap().contains(&advice));
    let confirmed = ["--at", &at, "--discard", &second_id];
    run(&third, "restore", &confirmed).success();

    // The confirmation is left in, too.
    let third_id = run(&third, "backup", &["--beside-others"]).summary()["cluster_id"].clone();
    let fourth = Cluster::empty(1, Options::default()).await;
    run(&fourth, "restore", &confirmed).fails(6, &format!("set --discard to {}", third_id.as_str().unwrap()));
}

#[tokio::test]
async fn a_damaged_backup_never_gives_a_cluster_that_serves() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let destination = &folder.path("place");
    kvctl(&cluster.nodes, &["backup", destination]).success();
    fill(&cluster.nodes, "b", "second");
    let base = kvctl(&cluster.nodes, &["backup", destination, "--base", "-o", "json"]);
    let base: serde_json::Value = serde_json::from_str(base.success().lines().nth(1).unwrap()).unwrap();
    let base = base["layer"].as_str().unwrap();
    let file = files(destination, &[base, ".rows"]).remove(0);
    let (whole, mut new) = (fs::read(&file).unwrap(), Cluster::empty(1, Options::default()).await);
    let (mut flipped, foreign) = (whole.clone(), vec![b'x'; whole.len()]);
    flipped[50] ^= 1;

    fs::remove_file(&file).unwrap();
    kvctl(&new.nodes, &["restore", destination]).fails(5, "is missing");
    for (bytes, code, cause) in
        [(&whole[..99], 5, "cut off"), (&foreign, 4, "not a file of a backup"), (&flipped, 4, "damaged")]
    {
        fs::write(&file, bytes).unwrap();
        kvctl(&new.nodes, &["restore", destination]).fails(code, cause);
        kvctl(&new.nodes, &["backup", "verify", destination]).fails(5, cause);
    }
    new.nodes[0].kill();
    new.nodes[0].start();
    new.nodes[0].wait_live().await;
    assert_eq!(kvctl(&new.nodes, &["get", "a000", "--timeout", "1s"]).code, 3);
    kvctl(&new.nodes, &["admin", "bootstrap", "--timeout", "1s"]).fails(6, "halted");

    // The base before it gives the same state.
    kvctl(&new.nodes, &["restore", destination, "--without", base]).fails(6, "`kvctl recover cancel`");
    for released in [1, 0] {
        assert_eq!(
            kvctl(&new.nodes, &["recover", "cancel"]).success(),
            format!("nodes released: {released}\n")
        );
    }
    kvctl(&new.nodes, &["restore", destination, "--without", base]).success();
    assert_eq!(contents(&new.nodes), contents(&cluster.nodes));
}

#[tokio::test]
async fn a_restore_is_repeated_after_its_command_and_its_nodes_were_killed() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let destination = &folder.path("place");
    kvctl(&cluster.nodes, &["backup", destination]).success();
    let mut new = Cluster::empty(3, Options::default()).await;
    let mut first = begin(&new.nodes, &["restore", destination]);
    let has_begun =
        async || new.nodes[0].status().await.filter(|of| !of.founds.is_empty() || of.origin.is_some());
    wait_until("the restore has begun", has_begun).await;
    signal(first.id(), Signal::KILL);
    first.wait().unwrap();
    for node in &mut new.nodes {
        node.kill();
        node.start();
    }
    // It goes on with the state that was the latest then.
    let then = contents(&cluster.nodes);
    fill(&cluster.nodes, "a", "second");
    kvctl(&cluster.nodes, &["backup", destination]).success();
    let [one, other] = [(); 2].map(|()| begin(&new.nodes, &["restore", destination])).map(end);
    assert!(one.code == 0 || other.code == 0, "{one:?} {other:?}");
    assert_eq!(contents(&new.nodes), then);
}

#[tokio::test]
async fn a_prefix_is_restored_into_a_cluster_that_runs() {
    let (cluster, folder) = (filled(1).await, Folder::new());
    let (nodes, destination) = (&cluster.nodes, &folder.path("place"));
    kvctl(nodes, &["backup", destination]).success();
    kvctl(nodes, &["del", "b007"]).success();
    let then = kvctl(nodes, &["scan", "--prefix", "b"]).success().to_owned();
    kvctl(nodes, &["backup", destination]).success();
    fill(nodes, "b", "mistake");

    kvctl(nodes, &["restore", destination, "--prefix", "b"]).fails(2, "there are keys with that prefix");
    kvctl(nodes, &["restore", destination, "--prefix", "b", "--as", "old/b"]).success();
    assert_eq!(kvctl(nodes, &["scan", "--prefix", "old/"]).success().replace("old/", ""), then);
}

#[tokio::test]
async fn a_closed_cluster_comes_back_closed_unless_the_user_opens_it() {
    let folder = Folder::new();
    let options = || Options { authority: Some(folder.path("").into()), ..Options::default() };
    let (cluster, destination) = (Cluster::start(1, options()).await, &folder.path("place"));
    let made = kvctl(&[], &["-o", "json", "certs", &folder.path(""), "--admin", "ann"]);
    let [certificate, key] =
        ["cert_file", "key_file"].map(|name| made.json(name).as_str().unwrap().to_owned());
    let flags =
        ["--tls-ca-file", &folder.path("ca.crt"), "--tls-cert-file", &certificate, "--tls-key-file", &key];
    let run = |of: &Cluster, arguments: &[&str]| kvctl(&of.nodes, &[&flags, arguments].concat());
    run(&cluster, &["put", "k", "v"]).success();
    let while_open =
        run(&cluster, &["backup", destination, "-o", "json"]).json("layer").as_str().unwrap().to_owned();
    let policy = "{access: enforced, tls: required, grants: [{name: all, subjects: [anonymous], prefixes: [''], verbs: [read]}]}";
    kvctl_with(&cluster.nodes, &[&flags[..], &["access", "apply", "-"]].concat(), policy.as_bytes())
        .success();
    let while_closed =
        run(&cluster, &["backup", destination, "-o", "json"]).json("layer").as_str().unwrap().to_owned();

    let reads = |of: &Cluster, flags: &[&str]| {
        kvctl(&of.nodes, &[flags, &["get", "k", "--timeout", "2s"]].concat()).code == 0
    };
    // Whether callers without a certificate can read: without TLS, and with it.
    for (choice, expected) in [
        (&[][..], [false, false]),
        (&["--layer", &while_open], [false, false]),
        (&["--layer", &while_open, "--with-policy"], [false, false]),
        (&["--without", &while_closed], [false, false]),
        (&["--with-policy"], [false, true]),
        (&["--open"], [true, true]),
    ] {
        let restored = Cluster::empty(1, options()).await;
        run(&restored, &[&["restore", destination], choice].concat()).success();
        assert_eq!(run(&restored, &["get", "k"]).success(), "v");
        assert_eq!([reads(&restored, &[]), reads(&restored, &flags[..2])], expected, "{choice:?}");
    }

    let uncertified = Cluster::empty(1, Options::default()).await;
    kvctl(&uncertified.nodes, &["restore", destination]).fails(6, "--open");
    let opened = kvctl(&uncertified.nodes, &["restore", destination, "--open"]);
    assert!(
        opened.code == 0 && opened.errors.contains("the policy of the backup was not restored"),
        "{opened:?}"
    );

    // Now nothing that can be read shows that the cluster was closed.
    fs::write(&files(destination, &[&while_closed, "manifest"])[0], "damaged").unwrap();
    let uncertified = Cluster::empty(1, Options::default()).await;
    for choice in [["--layer", &while_open], ["--without", &while_closed]] {
        let restore = [&["restore", destination], &choice[..]].concat();
        let restored = Cluster::empty(1, options()).await;
        let printed = run(&restored, &restore);
        assert_eq!(run(&restored, &["get", "k"]).success(), "v");
        assert_eq!([reads(&restored, &[]), reads(&restored, &flags[..2])], [false, false], "{choice:?}");
        assert!(printed.errors.contains("may show that the cluster was closed"), "{printed:?}");
        kvctl(&uncertified.nodes, &restore).fails(6, "--open");
    }
}

/// These were written when format 1 was new. They must never be replaced.
#[tokio::test]
async fn stored_backups_of_format_1_are_restored() {
    let stored = |name: &str| format!("tests/backups/1/{name}");
    let expected = fs::read_to_string(stored("keys.json")).unwrap();
    let expected: Vec<serde_json::Value> =
        expected.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(restored(&[&stored("plain")]).await, expected);
    assert_eq!(restored(&[&stored("encrypted"), "--key-file", &stored("key")]).await, expected);
}
