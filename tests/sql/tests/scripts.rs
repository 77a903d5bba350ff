//! Runs each script in `cases` as a test of its own, in this process, against the recorded responses of PostgreSQL.
//!
//! A second test runs the script with every sort, group, join and write in the scratch space.

#![allow(clippy::unwrap_used, reason = "a test may fail")]

use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;

use libtest_mimic::{Arguments, Failed, Trial};
use sql_spill::Limits;
use sql_tests::{recording, script};

/// The stack of a thread of kv-sql, which deeply nested statements need.
const STACK_BYTES: usize = 64 << 20;

fn main() -> ExitCode {
    let trials = |script: PathBuf| {
        let name = script.file_stem().unwrap().to_string_lossy().into_owned();
        let spilling = Limits { buffer_bytes: 0, block_bytes: 256, fan_in: 4, ..Limits::new(u64::MAX) };
        [(format!("spilling::{name}"), spilling), (name, Limits::new(u64::MAX))].map(|(name, scratch)| {
            let script = script.clone();
            Trial::test(name, move || check(script, scratch))
        })
    };
    libtest_mimic::run(&Arguments::from_args(), script::all().into_iter().flat_map(trials).collect())
        .exit_code()
}

fn check(script: PathBuf, scratch: Limits) -> Result<(), Failed> {
    let thread = thread::Builder::new().stack_size(STACK_BYTES);
    let differences = thread.spawn(move || recording::check_in_process(&script, scratch))?.join();
    let differences = differences.map_err(|_| "the script has panicked")?;
    if differences.is_empty() { Ok(()) } else { Err(differences.join("\n").into()) }
}
