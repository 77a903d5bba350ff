//! kv-load: runs a load in a pod and checks the answers. Ends with a report, first as text and then as one line of
//! JSON.

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use e2e::load::{Options, fill, run};
use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

/// Write and read until stopped, then check that the history is linearizable and that no write was lost.
#[derive(Parser)]
#[command(version)]
enum Command {
    /// Write and read until SIGTERM
    Run {
        /// Addresses of nodes or of a Service (host:port), separated by commas
        #[arg(long, value_delimiter = ',')]
        endpoints: Vec<String>,
        /// Number of concurrent clients
        #[arg(long, default_value_t = 8)]
        clients: u32,
        /// Maximum number of requests per second, over all clients
        #[arg(long, default_value_t = 200)]
        rate: u32,
        /// Stop after this many requests
        #[arg(long, default_value_t = 500_000)]
        most: u64,
        /// Prefix of all keys; no such keys may exist yet
        #[arg(long, default_value = "load/")]
        prefix: String,
        /// Also scan the keys that all clients write to, twice a second
        #[arg(long)]
        scan: bool,
        /// Use TLS, and trust the authorities in this file
        #[arg(long)]
        tls_ca_file: Option<PathBuf>,
        /// Send the token in this file
        #[arg(long)]
        token_file: Option<PathBuf>,
    },
    /// Move money between accounts until SIGTERM, and check their total on every node; no keys may begin with bank/
    Bank {
        /// Addresses of nodes or of a Service (host:port), separated by commas
        #[arg(long, value_delimiter = ',')]
        endpoints: Vec<String>,
    },
    /// Write values and leave them in the cluster
    Fill {
        /// Addresses of nodes or of a Service (host:port), separated by commas
        #[arg(long, value_delimiter = ',')]
        endpoints: Vec<String>,
        /// Number of values
        #[arg(long)]
        values: u64,
        /// Size of each value
        #[arg(long)]
        bytes: usize,
        /// Prefix of all keys
        #[arg(long, default_value = "fill/")]
        prefix: String,
    },
    /// Stop the kv-load that runs as process 1 of this container
    Stop,
}

#[tokio::main]
async fn main() -> ExitCode {
    match Command::parse() {
        Command::Run { endpoints, clients, rate, most, prefix, scan, tls_ca_file, token_file } => {
            let options = Options { endpoints, clients, rate, most, prefix, scan, tls_ca_file, token_file };
            until_stopped(async |stopped| {
                let report = run(options, stopped).await?;
                println!("{report}\n{}", serde_json::to_string(&report)?);
                Ok(report.violation.is_none())
            })
            .await
        }
        Command::Bank { endpoints } => {
            until_stopped(async |stopped| {
                let report = e2e::bank::run(endpoints, stopped).await?;
                println!("{report:#?}\n{}", serde_json::to_string(&report)?);
                Ok(report.violation.is_none())
            })
            .await
        }
        Command::Fill { endpoints, values, bytes, prefix } => {
            match fill(endpoints, &prefix, values, bytes).await {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => failed(&error.to_string()),
            }
        }
        Command::Stop => match kill_process(Pid::INIT, Signal::TERM) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => failed(&format!("cannot stop process 1: {error}")),
        },
    }
}

/// Runs a load, which returns whether its checks have passed.
async fn until_stopped(
    load: impl AsyncFnOnce(watch::Receiver<bool>) -> Result<bool, Box<dyn Error>>,
) -> ExitCode {
    let (stop, stopped) = watch::channel(false);
    let mut terminate = match signal(SignalKind::terminate()) {
        Ok(terminate) => terminate,
        Err(error) => return failed(&format!("cannot listen for SIGTERM: {error}")),
    };
    tokio::spawn(async move {
        terminate.recv().await;
        stop.send_replace(true);
    });
    match load(stopped).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => failed(&error.to_string()),
    }
}

fn failed(why: &str) -> ExitCode {
    eprintln!("kv-load: {why}");
    ExitCode::FAILURE
}
