//! Runs kvbench as a program.

use std::process::Command;

#[test]
fn a_closed_output_is_an_error_and_no_panic() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut kvbench = Command::new(env!("CARGO_BIN_EXE_kvbench"));
    kvbench.args(["cold", "--kv-node=missing", "--folder"]).arg(folder.path()).stdout(writer);
    let ended = kvbench.output().unwrap();
    let message = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(
        (ended.status.code(), &*message),
        (Some(1), "kvbench: cannot print the results: broken pipe\n")
    );
}

#[test]
fn a_restore_reports_the_bytes_that_were_copied() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let json = folder.path().join("results.json");
    let mut kvbench = Command::new(env!("CARGO_BIN_EXE_kvbench"));
    kvbench.args(["placement", "--only=restore", "--ranges=8", "--mebibytes=2", "--json"]).arg(&json);
    let ended = kvbench.arg("--folder").arg(folder.path().join("data")).output().unwrap();
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let results: serde_json::Value = serde_json::from_slice(&std::fs::read(json).unwrap()).unwrap();
    let [lost, received] =
        ["lost_bytes", "received_bytes"].map(|name| results["restore"][name].as_u64().unwrap());
    // Random values do not compress, but the metrics may not show the last copies yet.
    assert!(lost > 0 && received >= lost / 2, "lost {lost} bytes, received {received}");
}

#[test]
fn queues_and_locks_are_measured() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let json = folder.path().join("results.json");
    let mut kvbench = Command::new(env!("CARGO_BIN_EXE_kvbench"));
    kvbench.args(["queues", "--minutes=0.01", "--interval=1", "--json"]).arg(&json);
    let ended = kvbench.arg("--folder").arg(folder.path().join("data")).output().unwrap();
    assert!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let runs: Vec<serde_json::Value> = serde_json::from_slice(&std::fs::read(json).unwrap()).unwrap();
    let parts = runs.iter().filter(|run| run["rates"][0].as_f64() > Some(0.0)).map(|run| &run["part"]);
    assert_eq!(parts.collect::<Vec<_>>(), ["jobs", "locks"]);
}

#[test]
fn the_bank_refuses_the_rust_client() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let mut kvbench = Command::new(env!("CARGO_BIN_EXE_kvbench"));
    let ended = kvbench.args(["bank", "--protocols=client", "--folder"]).arg(folder.path()).output().unwrap();
    let message = String::from_utf8(ended.stderr).unwrap();
    assert!(!ended.status.success() && message.contains("use unary or batch"), "{message}");
}
