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
