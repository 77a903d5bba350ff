//! Measures what ranges cost: under full load, while they change, and while they are idle.

mod changes;
mod idle;
mod peak;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::arguments::{Servers, Times, above_zero, listed, positive};
use crate::cluster::Setup;
use crate::error::BenchError;
use crate::json::save;
use crate::link::Protocol;
use crate::load::Load;
use crate::workload::Workload;

const KEYS: usize = 100_000;
const VALUE: usize = 256;

/// Settings of the `ranges` command.
#[derive(Debug, Args)]
pub struct RangesOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "peak,changes,idle", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Path of another kv-node, whose peak with one range is compared, too.
    #[arg(long)]
    other: Option<PathBuf>,
    /// Runs per side of a peak.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    runs: usize,
    /// Workloads whose peaks are measured.
    #[arg(long, value_delimiter = ',', default_value = "put,get", value_parser = listed::<Workload>())]
    workloads: Vec<Workload>,
    /// Numbers of clients with which the peaks are measured.
    #[arg(long, value_delimiter = ',', default_value = "64,1000", value_parser = positive)]
    clients: Vec<usize>,
    /// Limit each server to this share of one core during a peak, as if it had a small machine of its own.
    #[arg(long, value_parser = above_zero)]
    share: Option<f64>,
    /// Use the batch stream instead of unary calls.
    #[arg(long)]
    batch: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Part {
    /// The throughput with --ranges, and that of --other, beside that with one range.
    Peak,
    /// The latency during splits and transfers of leadership, beginning with --ranges.
    Changes,
    /// CPU time and memory of --ranges without load.
    Idle,
}

#[derive(Debug, Default, Serialize)]
struct Results {
    seed: u64,
    ranges: usize,
    peak: Vec<peak::Figures>,
    changes: Vec<changes::Figures>,
    idle: Option<idle::Figures>,
}

impl RangesOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start or cannot be split.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        say!("seed {seed}");
        let mut results = Results { seed, ranges: setup.ranges, ..Results::default() };
        let protocol = if self.batch { Protocol::Batch } else { Protocol::Unary };
        let load = self.times.load(Workload::Mix50, 64, VALUE, seed);
        for part in &self.only {
            match part {
                Part::Peak => {
                    let sides = peak::sides(setup, self.other.clone());
                    for &workload in &self.workloads {
                        for &clients in &self.clients {
                            let load = Load { workload, clients, ..load };
                            results
                                .peak
                                .extend(peak::measure(&sides, protocol, &load, self.runs, self.share).await?);
                        }
                    }
                }
                Part::Changes => results.changes = changes::measure(setup, protocol, &load).await?,
                Part::Idle => results.idle = Some(idle::measure(setup, load.measure, seed).await?),
            }
            save(self.servers.common.json.as_deref(), &results)?;
        }
        Ok(())
    }
}
