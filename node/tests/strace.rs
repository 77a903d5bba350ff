//! Records the system calls of a test.

use std::ffi::OsStr;
use std::process::Command;
use std::{env, fs};

use tempfile::NamedTempFile;

/// Runs the ignored `test` under strace, with these `options` and environment `variables`. Returns the trace.
pub fn trace(test: &str, options: &[&str], variables: &[(&str, &OsStr)]) -> String {
    let trace = NamedTempFile::new().unwrap();
    let traced = Command::new("strace")
        // The filter lets the calls that are not traced run at full speed.
        .args(["-f", "-qq", "--seccomp-bpf"])
        .args(options)
        .arg("-o")
        .args([trace.path(), &env::current_exe().unwrap()])
        .args(["--exact", test, "--ignored"])
        .envs(variables.iter().copied())
        .output()
        .expect("strace is missing: run dev/setup");
    assert!(traced.status.success(), "{traced:?}");
    fs::read_to_string(trace.path()).unwrap()
}
