//! kvbench: benchmarks KvCluster and etcd side by side.

// Print with `say!`.
#![warn(clippy::print_stdout)]

#[macro_use]
mod output;

mod arguments;
mod backup;
mod bank;
mod bed;
mod catch_up;
mod certificates;
mod cluster;
mod cold;
mod compare;
mod disk;
mod endure;
mod error;
mod etcd;
mod failover;
mod journal;
mod json;
mod link;
mod load;
mod measure;
mod memory;
mod options;
mod overload;
mod placement;
mod process;
mod queues;
mod ranges;
mod recorder;
mod regions;
#[cfg(test)]
mod stand_in;
mod targets;
mod train;
mod watch;
mod workload;

use std::process::ExitCode;

use clap::Parser;

use tokio::signal::unix::{SignalKind, signal};

use error::BenchError;

/// The allocator of `kv-node`. The less the load generator costs, the more CPU time is left for the servers.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let options = options::Options::parse();
    // A single thread costs the same for every system and leaves the other cores to the servers.
    let result = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| BenchError::Unable(format!("cannot start the async runtime: {error}")))
        .and_then(|runtime| runtime.block_on(unless_interrupted(options.run())));
    match output::check().and(result) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("kvbench: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs `work` until it finishes, its output fails, or SIGINT or SIGTERM arrives. Dropping `work` kills the servers that it
/// started.
async fn unless_interrupted(work: impl Future<Output = Result<(), BenchError>>) -> Result<(), BenchError> {
    let no_signals = |error| BenchError::Unable(format!("cannot listen for signals: {error}"));
    let mut interrupt = signal(SignalKind::interrupt()).map_err(no_signals)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(no_signals)?;
    tokio::select! {
        result = work => result,
        error = output::failed() => Err(error),
        _ = interrupt.recv() => Err(BenchError::Unable("interrupted".to_owned())),
        _ = terminate.recv() => Err(BenchError::Unable("terminated".to_owned())),
    }
}
