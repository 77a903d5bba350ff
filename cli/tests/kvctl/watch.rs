use testing::{Cluster, Options, Signal, signal};

use crate::{begin, end, kvctl, kvctl_with, next_line};

#[tokio::test]
async fn a_watch_prints_changes_until_it_is_stopped_and_can_go_on_from_there() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    let version = |printed: crate::Printed| printed.json("version").as_str().unwrap().to_owned();
    assert_eq!(kvctl(nodes, &["watch", ""]).code, 2);

    let mut watch = begin(nodes, &["watch", "w/"]);
    assert!(next_line(&mut watch.stderr).contains("watching after timestamp"));
    let first = version(kvctl_with(nodes, &["write", "-o", "json"], b"put w/b 2\nput x 3\nput w/a 1"));
    assert_eq!(next_line(&mut watch.stdout), format!("{first}\tput\tw/a\t1"));
    assert_eq!(next_line(&mut watch.stdout), format!("{first}\tput\tw/b\t2"));
    kvctl(nodes, &["del", "w/a"]).success();
    assert!(next_line(&mut watch.stdout).ends_with("\tdelete\tw/a"));
    signal(watch.id(), Signal::INT);
    let stopped = end(watch);
    assert_eq!(stopped.success(), "");

    kvctl(nodes, &["put", "w/ab", "another key"]).success();
    let missed = version(kvctl(nodes, &["put", "w/a", "4", "--ttl", "1h", "-o", "json"]));
    let after = stopped.errors.split_once("--after ").unwrap().1.trim();
    let mut watch = begin(nodes, &["watch", "--key", "w/a", "--after", after, "-o", "json"]);
    let event: serde_json::Value = serde_json::from_str(&next_line(&mut watch.stdout)).unwrap();
    let expected = serde_json::json!({"type": "put", "key": "w/a", "value": "4", "version": missed, "ttl_millis": 3_600_000});
    assert_eq!(event, expected);
    // It ends with its reader, although nothing more changes.
    drop(watch.stdout.take());
    assert_eq!(end(watch).code, 0);
}
