use serde_json::Value;
use testing::{Cluster, Options};

use crate::{kvctl, kvctl_with};

#[tokio::test]
async fn scripts_read_test_and_write_across_splits() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    let txn =
        |flags: &[&str], script: &str| kvctl_with(nodes, &[&["txn"], flags].concat(), script.as_bytes());
    let first = txn(&["-o", "json"], "if a absent\nput a 1\nput z 2").json("version");
    let first = first.as_str().unwrap();
    cluster.split("m").await;

    let done = txn(
        &[],
        &format!(
            "\u{feff}GET a # why\r\n\r\nIf z Version {first}\r\ndel-range a \"\"\r\nput \"n O\" 3\r\nget z\r\nscan a \"\"\r\n"
        ),
    );
    assert_eq!(done.success(), "a\t1\nz\nn O\t3\n");
    assert!(done.errors.contains("committed at version"), "{done:?}");

    let failing = "scan-prefix n 1\nif \"n O\" value 4\nput a 5";
    let stopped = txn(&[], failing);
    assert!(
        stopped.code == 1 && stopped.errors.contains("line 2 does not hold, \"n O\" has value 3"),
        "{stopped:?}"
    );
    let stopped = txn(&["-o", "json"], failing);
    let last: Value = serde_json::from_str(stopped.text().lines().last().unwrap()).unwrap();
    assert!(stopped.json("key") == "n O" && last["done"] == false && last["line"] == 2, "{stopped:?}");
    assert_eq!(txn(&["--hex"], "scan 00 ff").success(), "6e204f\t33\n");

    for (script, named) in [
        ("# nothing", "empty"),
        ("put a 1\n\nput b two words", "line 3: expected `put KEY VALUE`"),
        ("put a 1 # why\rput b", "line 2: expected `put KEY VALUE`"),
        ("put a 1\nif a exists", "line 2: conditions"),
        ("get \"\"", "line 1: a key is empty"),
        ("scan z a", "line 1: the range ends"),
        ("scan a z many", "not a limit"),
        ("put receipt 1", "line 1: this is the key of --once"),
        ("get a", "needs no --once"),
    ] {
        let refused = txn(&["--once", "receipt"], script);
        assert!(refused.code == 2 && refused.errors.contains(named), "{script}: {refused:?}");
    }
}

#[tokio::test]
async fn script_with_a_receipt_takes_effect_once() {
    let cluster = Cluster::start(1, Options::default()).await;
    let nodes = &cluster.nodes;
    let once = |script: &str| kvctl_with(nodes, &["txn", "--once", "done", "-o", "json"], script.as_bytes());
    let runs = std::thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(|| once("put a 1"))).map(|run| run.join().unwrap())
    });
    assert!(
        runs.iter().all(|run| run.code == 0 && run.json("version") == runs[0].json("version")),
        "{runs:?}"
    );
    assert_eq!(runs.iter().filter(|run| run.json("already") == true).count(), 3);

    kvctl(nodes, &["put", "a", "later"]).success();
    assert_eq!(once("PUT \"a\" 1 # again").json("already"), true);
    assert_eq!(once("put a 2").code, 2);
    assert_eq!(kvctl(nodes, &["get", "a"]).success(), "later");
    let receipt = "kvctl txn f9b677dc29ab616137737c35a74c0b916da56a29147436dade9871ea1e6835b6";
    assert_eq!(kvctl(nodes, &["get", "done"]).success(), receipt);
}
