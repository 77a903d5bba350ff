//! Measures the consensus core alone, in one thread of one process, without disk, network or state machine.
//! Exits with code 1 if idle groups cost more than their limit.
//!
//! Run it with `make bench-core` or `dev/cargo run --profile dist -p raft --example bench`. With the argument `idle`, it
//! measures only the idle groups.

#![allow(
    clippy::disallowed_methods,
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "a benchmark reads the clock, and its figures are small"
)]

mod cluster;
mod figures;
mod idle;
mod proposals;
mod wheel;

use std::error::Error;
use std::process::ExitCode;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    if std::env::args().nth(1).as_deref() != Some("idle") {
        proposals::run()?;
    }
    println!();
    Ok(if idle::run()? { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
