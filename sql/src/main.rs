//! kv-sql, the gateway that speaks the protocol of PostgreSQL.

mod admin;
mod args;
mod authentication;
mod catalog_guard;
mod connection;
mod databases;
mod failure;
mod file_passwords;
mod handshake;
mod link;
mod metrics;
mod reader;
mod registry;
mod row_locks;
mod scratch;
mod server;
mod socket;
mod store;
mod throttle;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use tokio::runtime::Builder;
use tracing_subscriber::EnvFilter;

use crate::args::Args;
use crate::failure::{CONFIGURATION, Failure};

/// Rows are allocated on one thread and freed on another, which is slow with the allocator of the C library.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The stack of a thread, in bytes. Parsing, binding and running a statement recurse as deeply as it is nested. Only the
/// part that has been used takes memory.
const STACK_BYTES: usize = 64 << 20;
/// The range of the number of threads beyond one for each core. Each long computation takes one, so that it does not hold
/// up other sessions. Once all are taken, sessions wait for each other.
const SPARE_THREADS: (usize, usize) = (4, 64);

fn main() -> ExitCode {
    let args = match Args::try_parse() {
        Ok(args) => args,
        Err(error) => {
            // The help and the version are errors too. Their reader may be gone.
            let _ = error.print();
            return if error.use_stderr() { CONFIGURATION.into() } else { ExitCode::SUCCESS };
        }
    };
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(user_input::log_filter(&args.log_level)))
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .log_internal_errors(false)
        .init();
    match run(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            // Standard error may be closed.
            let _ = writeln!(std::io::stderr(), "kv-sql: {failure}");
            failure.exit_code().into()
        }
    }
}

fn run(args: Args) -> Result<(), Failure> {
    let spare_threads = (args.memory_bytes / STACK_BYTES).clamp(SPARE_THREADS.0, SPARE_THREADS.1);
    let workers = Builder::new_multi_thread()
        .thread_stack_size(STACK_BYTES)
        .max_blocking_threads(spare_threads)
        .enable_all()
        .build()?;
    // Signals and cancel requests have this thread to themselves, since statements may keep all others busy.
    let reception = Builder::new_current_thread().enable_all().build()?;
    let result = reception.block_on(server::run(Arc::new(args), workers.handle()));
    workers.shutdown_background();
    result
}

/// Locks a mutex. What the mutexes of this program guard stays valid if a holder panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
