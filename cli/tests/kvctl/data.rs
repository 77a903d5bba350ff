use std::io::{BufRead, BufReader};

use proto::v1::{Attempt, OpenSessionRequest, PutRequest};
use testing::{Cluster, Options, wait_until};

use crate::{begin, end, kvctl, kvctl_with};

#[tokio::test]
async fn keys_are_written_and_read() {
    let cluster = &Cluster::start(3, Options::default()).await;
    let missing = kvctl(&cluster.nodes, &["get", "k"]);
    assert_eq!((missing.code, missing.text()), (1, ""));
    assert!(missing.errors.contains("k has no value"));

    assert!(kvctl(&cluster.nodes, &["put", "k", "one"]).success().starts_with("version "));
    assert_eq!(kvctl(&cluster.nodes, &["get", "k"]).success(), "one");
    let found = kvctl(&cluster.nodes, &["get", "k", "-o", "json"]);
    assert_eq!((found.json("value"), found.json("found")), ("one".into(), true.into()));

    let version = found.json("version").as_str().unwrap().to_owned();
    assert_eq!(kvctl(&cluster.nodes, &["cas", "k", "two", "--if-version", &version]).code, 0);
    let failed = kvctl(&cluster.nodes, &["cas", "k", "three", "--if-absent"]);
    assert_eq!(failed.code, 1);
    assert!(failed.errors.contains("value two"), "{failed:?}");
    let failed = kvctl(&cluster.nodes, &["cas", "k", "three", "--if-value", "one", "-o", "json"]);
    assert_eq!((failed.code, failed.json("value"), failed.json("done")), (1, "two".into(), false.into()));
    assert_eq!(kvctl(&cluster.nodes, &["get", "k", "--at", &version]).success(), "one");
    assert_eq!(kvctl(&cluster.nodes, &["get", "k", "--stale", "20s"]).success(), "two");

    assert_eq!(kvctl(&cluster.nodes, &["del", "k"]).code, 0);
    assert_eq!(kvctl(&cluster.nodes, &["del", "k"]).code, 1);

    let refused = kvctl(&cluster.nodes, &["put", "", "v"]);
    assert_eq!(refused.code, 2);
    assert!(refused.errors.contains("empty"), "{refused:?}");
}

#[tokio::test]
async fn keys_and_values_can_be_any_bytes() {
    let cluster = &Cluster::start(1, Options::default()).await;
    let folder = tempfile::tempdir().unwrap();
    let bytes: Vec<u8> = (0..=255).cycle().take(300_000).collect();
    let (from, to) = (folder.path().join("from"), folder.path().join("to"));
    std::fs::write(&from, &bytes).unwrap();

    kvctl(&cluster.nodes, &["put", "a", "--file", from.to_str().unwrap()]).success();
    assert_eq!(kvctl(&cluster.nodes, &["get", "a", "--file", to.to_str().unwrap()]).success(), "");
    assert!(std::fs::read(&to).unwrap() == bytes);
    kvctl_with(&cluster.nodes, &["put", "b", "--file", "-"], &bytes).success();
    assert!(kvctl(&cluster.nodes, &["get", "b"]).out == bytes);

    kvctl(&cluster.nodes, &["--hex", "put", "00ff", "c3a90a"]).success();
    assert_eq!(kvctl(&cluster.nodes, &["--hex", "get", "00ff"]).success(), "c3a90a\n");
    assert_eq!(kvctl(&cluster.nodes, &["--hex", "scan", "00", "01"]).success(), "00ff\tc3a90a\n");
    let row = kvctl(&cluster.nodes, &["scan", "--all", "--limit", "1", "-o", "json"]);
    assert_eq!((row.json("key_hex"), row.json("value")), ("00ff".into(), "é\n".into()));
    let line = kvctl(&cluster.nodes, &["scan", "--all", "--limit", "1"]);
    assert_eq!(line.success(), "\\x00\\xff\té\\n\n");
}

#[tokio::test]
async fn ranges_and_batches() {
    let cluster = &Cluster::start(1, Options::default()).await;
    let batch = "if a absent\nput a 1\nput \"b b\" 2\nput c 3\n";
    assert!(kvctl_with(&cluster.nodes, &["write"], batch.as_bytes()).success().starts_with("version "));
    let again = kvctl_with(&cluster.nodes, &["write", "-"], batch.as_bytes());
    assert_eq!(again.code, 1);
    assert!(again.errors.contains("condition 0 does not hold"), "{again:?}");
    let wrong = kvctl_with(&cluster.nodes, &["write"], b"put a 1\nset b 2\n");
    assert_eq!(wrong.code, 2);
    assert!(wrong.errors.contains("line 2"), "{wrong:?}");

    assert_eq!(kvctl(&cluster.nodes, &["scan", "--all"]).success(), "a\t1\nb b\t2\nc\t3\n");
    assert_eq!(kvctl(&cluster.nodes, &["scan", "b", "--reverse", "--keys-only"]).success(), "c\nb b\n");
    assert_eq!(kvctl(&cluster.nodes, &["scan", "--prefix", "b"]).success(), "b b\t2\n");
    assert_eq!(kvctl(&cluster.nodes, &["del-range", "a", "c"]).success(), "2 keys removed\n");
    assert_eq!(kvctl(&cluster.nodes, &["scan", "--all"]).success(), "c\t3\n");
    // This is what a shell passes for variables that are not set.
    for unset in
        [&["--prefix", ""][..], &[""], &["", ""], &["a", ""], &["--paged", "--prefix", ""], &["--paged", ""]]
    {
        let refused = kvctl(&cluster.nodes, &[&["del-range"], unset].concat());
        assert_eq!(refused.code, 2, "{unset:?}: {refused:?}");
        assert!(refused.errors.contains("--all"), "{refused:?}");
    }
    assert_eq!(kvctl(&cluster.nodes, &["del-range", "", "b"]).success(), "0 keys removed\n");
    assert_eq!(kvctl(&cluster.nodes, &["scan", "--all"]).success(), "c\t3\n");
    assert_eq!(kvctl(&cluster.nodes, &["del-range", "--all", "--paged", "-o", "json"]).json("deleted"), 1);
}

#[tokio::test]
async fn operations_are_read_in_the_encodings_of_windows() {
    let cluster = &Cluster::start(1, Options::default()).await;
    let words = "put name Zoë\r\nput \"ein Schlüssel\" \"schöne Grüße\"\r\n";
    let json = r#"{"operations": [{"put": {"key": "name", "value": "Zoë"}},
                                  {"put": {"key": "ein Schlüssel", "value": "schöne Grüße"}}]}"#;
    for text in [words, json] {
        let marked = format!("\u{feff}{text}");
        let utf_16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for contents in [text.as_bytes(), marked.as_bytes(), &utf_16] {
            kvctl_with(&cluster.nodes, &["write"], contents).success();
            assert_eq!(
                kvctl(&cluster.nodes, &["scan", "--all"]).success(),
                "ein Schlüssel\tschöne Grüße\nname\tZoë\n"
            );
            kvctl(&cluster.nodes, &["del-range", "--all"]).success();
        }
    }
    let latin: Vec<u8> = words.chars().map(|letter| letter as u8).collect();
    let refused = kvctl_with(&cluster.nodes, &["write"], &latin);
    assert_eq!(refused.code, 2);
    assert!(refused.errors.contains("save the file as UTF-8"), "{refused:?}");
}

#[tokio::test]
async fn closed_output_is_not_an_error() {
    let cluster = &Cluster::start(1, Options::default()).await;
    // This is more than a pipe can buffer.
    let lines: Vec<_> = (0..1_000).map(|row| format!("put {row:03} {}", "v".repeat(300))).collect();
    kvctl_with(&cluster.nodes, &["write"], lines.join("\n").as_bytes()).success();
    for arguments in [&["scan", "--all"][..], &["scan", "--all", "-o", "json"], &["completions", "bash"]] {
        let mut child = begin(&cluster.nodes, arguments);
        // Reads one line and closes the pipe, as `head` does.
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let printed = end(child);
        assert!(!line.is_empty());
        assert_eq!((printed.code, printed.errors.as_str()), (0, ""), "{arguments:?}");
    }
    // Messages without a reader are not an error either, as with `2>&1`.
    let mut child = begin(&cluster.nodes, &["get", "no such key"]);
    drop((child.stdout.take(), child.stderr.take()));
    assert_eq!(end(child).code, 1);
}

#[tokio::test]
async fn paged_deletion_respects_the_limit_of_a_single_deletion() {
    let flags = vec!["--delete-range-keys".into(), "3".into()];
    let cluster = &Cluster::start(1, Options { flags, ..Options::default() }).await;
    let lines: Vec<_> = (0..50).map(|row| format!("put {row} v")).collect();
    kvctl_with(&cluster.nodes, &["write"], lines.join("\n").as_bytes()).success();
    assert_eq!(kvctl(&cluster.nodes, &["del-range", "--all"]).code, 2);
    assert_eq!(kvctl(&cluster.nodes, &["del-range", "--all", "--paged"]).success(), "50 keys removed\n");
    assert_eq!(kvctl(&cluster.nodes, &["scan", "--all"]).success(), "");
}

#[tokio::test]
async fn writes_can_be_settled_by_name() {
    let cluster = &Cluster::start(1, Options::default()).await;
    let mut kv = cluster.nodes[0].kv();
    let session = kv.open_session(OpenSessionRequest::default()).await.unwrap().into_inner().session;
    let attempt = Some(Attempt { session, number: 1, acknowledged_below: 1, retry: false });
    let put = PutRequest { key: "lock".into(), value: "me".into(), attempt, ..PutRequest::default() };
    let version = kv.put(put).await.unwrap().into_inner().timestamp;

    let settle = |write: String| kvctl(&cluster.nodes, &["settle", &write]);
    assert_eq!(settle(format!("{session}-1")).success(), format!("version {version}\n"));
    // A new cluster takes a moment to find out that all its members support Settle.
    let never = async || Some(settle(format!("{session}-2"))).filter(|printed| printed.code != 2);
    let never = wait_until("a write can be given up", never).await;
    assert_eq!(never.code, 1, "{never:?}");
    assert!(never.errors.contains("never will be"), "{never:?}");
    let gone = settle("1-1".to_owned());
    assert_eq!(gone.code, 4, "{gone:?}");
    assert!(gone.errors.contains("read the keys"), "{gone:?}");
    assert_eq!(settle("lock".to_owned()).code, 2);
}

#[test]
fn completion_scripts_are_printed() {
    let script = kvctl(&[], &["completions", "bash"]);
    assert!(script.success().contains("complete -F _kvctl") && script.text().contains("del-range"));
}

#[test]
fn connection_error_comes_with_advice() {
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_kvctl"))
        // Nothing listens on the discard port.
        .args(["get", "k", "--endpoints", "127.0.0.1:9", "--timeout", "200ms"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(3));
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(errors.contains("127.0.0.1:9") && errors.contains("--endpoints"), "{errors}");
}
