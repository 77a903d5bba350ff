//! Records the system calls of a test.

use std::ffi::OsStr;
use std::process::{Command, Output};
use std::{env, fs};

use tempfile::NamedTempFile;

/// Runs the ignored `test` under strace, with these `options` and environment `variables`. Returns the trace.
pub fn trace(test: &str, options: &[&str], variables: &[(&str, &OsStr)]) -> String {
    // The filter lets the calls that are not traced run at full speed.
    let (output, trace) = run(test, &[&["--seccomp-bpf"], options].concat(), variables);
    assert!(output.status.success(), "{output:?}");
    trace
}

/// Like [`trace`], for a test that may fail or be killed.
pub fn run(test: &str, options: &[&str], variables: &[(&str, &OsStr)]) -> (Output, String) {
    let trace = NamedTempFile::new().unwrap();
    let traced = Command::new("strace")
        .args(["-f", "-qq"])
        .args(options)
        .arg("-o")
        .args([trace.path(), &env::current_exe().unwrap()])
        .args(["--exact", test, "--ignored"])
        .envs(variables.iter().copied())
        .output()
        .expect("strace is missing: run dev/setup");
    (traced, fs::read_to_string(trace.path()).unwrap())
}
