//! Measures the resident memory of servers that hold many keys.

use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::process::Usage;

/// Idle time before the memory is read.
const CALM: Duration = Duration::from_secs(10);
const MEBIBYTE: f64 = (1 << 20) as f64;

/// Settings of the `memory` command.
#[derive(Clone, Debug)]
pub struct Memory {
    /// Paths of programs and data.
    pub setup: Setup,
    /// Systems to measure.
    pub systems: Vec<System>,
    /// Number of keys.
    pub keys: usize,
    /// Size of each value.
    pub value_bytes: usize,
    /// File for the results as JSON.
    pub json: Option<PathBuf>,
    /// Seed for all random choices.
    pub seed: u64,
}

#[derive(Debug, Serialize)]
struct Figures {
    system: System,
    keys: usize,
    value_bytes: usize,
    servers: Vec<Usage>,
}

impl Memory {
    /// Runs the measurement and prints the result.
    ///
    /// # Errors
    /// Fails if a cluster does not start or a write fails.
    pub async fn run(&self) -> Result<(), BenchError> {
        let mut results = Vec::new();
        for system in &self.systems {
            let mut bed = Bed::start(*system, &self.setup, self.keys).await?;
            bed.fill(self.value_bytes, self.seed).await?;
            tokio::time::sleep(CALM).await;
            let servers: Vec<_> = bed.cluster.pids().into_iter().map(Usage::of).collect();
            say!("{system:?}, {} keys of {} B:", self.keys, self.value_bytes);
            for usage in &servers {
                say!(
                    "  VmRSS {:.0} MiB, RssAnon {:.0} MiB, peak RSS {:.0} MiB",
                    usage.rss_bytes as f64 / MEBIBYTE,
                    usage.rss_anon_bytes as f64 / MEBIBYTE,
                    usage.rss_most_bytes as f64 / MEBIBYTE,
                );
            }
            results.push(Figures {
                system: *system,
                keys: self.keys,
                value_bytes: self.value_bytes,
                servers,
            });
            bed.cluster.stop().await;
        }
        save(self.json.as_deref(), &results)
    }
}
