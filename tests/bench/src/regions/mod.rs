//! Measures a cluster over three regions against its targets. Proxies delay what passes between the regions.

mod elections;
mod latency;
mod loss;
mod stale;
mod world;

use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::arguments::{Servers, above_zero, listed, positive};
use crate::cluster::Setup;
use crate::error::BenchError;
use crate::json::save;
use crate::targets;
use network::Distances;

const DISTANCES: Distances =
    Distances([Duration::from_millis(30), Duration::from_millis(70), Duration::from_millis(100)]);

/// Settings of the `regions` command.
#[derive(Debug, Args)]
pub struct RegionsOptions {
    #[command(flatten)]
    pub servers: Servers,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "latency", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Do not measure the latency of etcd.
    #[arg(long)]
    without_etcd: bool,
    /// Numbers of concurrent clients for the latency.
    #[arg(long, value_delimiter = ',', default_value = "1,64", value_parser = positive)]
    clients: Vec<usize>,
    /// Measured seconds for each latency.
    #[arg(long, default_value_t = 2.0, value_parser = above_zero)]
    seconds: f64,
    /// Seconds of stale gets.
    #[arg(long, default_value_t = 20.0, value_parser = above_zero)]
    stale_seconds: f64,
    /// How many times region A is lost.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    tries: usize,
    /// Seconds in which elections are counted.
    #[arg(long, default_value_t = 600.0, value_parser = above_zero)]
    election_seconds: f64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Part {
    /// The medians of puts, gets and commits under five rules, with A-B 30 ms, A-C 70 ms and B-C 100 ms apart.
    Latency,
    /// The share of stale gets that stay in the region of a reader.
    Stale,
    /// The time until writes resume after region A, which has the clock and the leaders, has gone silent.
    Loss,
    /// The elections while all regions are 150 ms apart.
    Elections,
}

impl RegionsOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, does not follow its rules, or serves nothing.
    pub async fn run(&self, setup: &Setup) -> Result<(), BenchError> {
        if setup.tls.is_some() || self.servers.ranges.is_some() {
            return Err(BenchError::Unable("regions supports neither --tls nor --ranges".to_owned()));
        }
        let seconds = Duration::from_secs_f64;
        let mut lines = Vec::new();
        for part in &self.only {
            say!("\n{part:?}");
            match part {
                Part::Latency => {
                    let with_etcd = !self.without_etcd;
                    lines.extend(
                        latency::measure(setup, &self.clients, seconds(self.seconds), with_etcd).await?,
                    );
                }
                Part::Stale => lines.push(stale::measure(setup, seconds(self.stale_seconds)).await?),
                Part::Loss => lines.push(loss::measure(setup, self.tries).await?),
                Part::Elections => {
                    lines.push(elections::measure(setup, seconds(self.election_seconds)).await?)
                }
            }
            save(self.servers.common.json.as_deref(), &lines)?;
        }
        targets::print(&lines);
        Ok(())
    }
}
