//! Measures long runs, in which data outgrow the caches, garbage is collected, and ranges split.

mod plot;
mod run;
mod summary;
mod terms;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Serialize;

use self::run::Run;
use crate::arguments::{Servers, above_zero, listed, positive};
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::link::Protocol;

/// Settings of the `endure` command.
#[derive(Debug, Args)]
pub struct EndureOptions {
    #[command(flatten)]
    pub servers: Servers,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "overwrite,insert", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Systems to measure.
    #[arg(long, value_delimiter = ',', default_value = "ours", value_parser = listed::<System>())]
    systems: Vec<System>,
    /// How to write to KvCluster. Gets use the batch stream, unless this is etcd's API.
    #[arg(long, value_enum, default_value = "batch")]
    protocol: Protocol,
    /// Path of another kv-node to compare with.
    #[arg(long)]
    other: Option<PathBuf>,
    /// Minutes of writes [default: 30 for overwrite, 10 for insert].
    #[arg(long, value_parser = above_zero)]
    minutes: Option<f64>,
    /// Seconds between two lines.
    #[arg(long, default_value_t = 20.0, value_parser = above_zero)]
    interval: f64,
    /// Number of keys that are overwritten. New keys are drawn from fifty times as many.
    #[arg(long, default_value_t = 3_000_000, value_parser = positive)]
    keys: usize,
    /// Plot throughput, disk space and memory over time to this SVG file.
    #[arg(long)]
    plot: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Part {
    /// Write the same keys again and again, with a retention of a minute.
    Overwrite,
    /// Write new keys, in random order.
    Insert,
}

impl EndureOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or a server exits.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        say!("seed {seed}");
        // The keys of etcd's API stay in one range.
        let setup = Setup { splits_by_itself: self.protocol != Protocol::Etcd, ..setup.clone() };
        let (sides, mut runs) = (setup.sides(&self.systems, self.other.clone()), Vec::new());
        for part in &self.only {
            for (side, system, setup) in &sides {
                say!("\n{part:?}, {side}");
                let run = Run::measure(self, *part, side, *system, setup, seed).await?;
                say!("{}", summary::render(&run));
                runs.push(run);
                save(self.servers.common.json.as_deref(), &runs)?;
                self.plot.as_ref().map_or(Ok(()), |path| plot::draw(path, &runs))?;
            }
        }
        Ok(())
    }
}
