//! Measures clusters that have more nodes than each range has copies.

mod loopback;
mod rebalance;
mod restore;
mod scaling;

use clap::{Args, ValueEnum};
use futures_util::future::join_all;
use serde::Serialize;

use crate::arguments::{Servers, Times, above_zero, listed, positive};
use crate::bed::Bed;
use crate::cluster::{Server, Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::process::until_calm;
use crate::workload::Workload;

const COPIES: u32 = 3;
const RANGES: usize = 48;
/// With fewer ranges, some nodes might get none.
const LEAST_RANGES: usize = 8;
/// Size of the values that a cluster is filled with.
const FILL_VALUE: usize = 4096;
/// Size of the values of a load.
const VALUE: usize = 256;
/// Maximum number of concurrent operations at a fixed rate.
const PACED_CLIENTS: usize = 1_024;
const CONNECTIONS_PER_NODE: usize = 2;
const MIB: f64 = (1 << 20) as f64;

/// Settings of the `placement` command.
#[derive(Debug, Args)]
pub struct PlacementOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "restore,scaling,rebalance", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Size of all values before a restore or a rebalance, in MiB.
    #[arg(long, default_value_t = 400, value_parser = positive)]
    mebibytes: usize,
    /// Operations per second for each node.
    #[arg(long, default_value_t = 300.0, value_parser = above_zero)]
    rate: f64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Part {
    /// The time in which six nodes restore the copies of a seventh.
    Restore,
    /// Throughput and work per request, with the same load per node on three nodes and on six.
    Scaling,
    /// The latency while three new nodes take over half of the replicas.
    Rebalance,
}

#[derive(Debug, Default, Serialize)]
struct Results {
    seed: u64,
    ranges: usize,
    restore: Option<restore::Figures>,
    scaling: Vec<scaling::Figures>,
    rebalance: Vec<rebalance::Figures>,
}

impl PlacementOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or its ranges do not come to rest.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        let ranges = self.servers.ranges.unwrap_or(RANGES);
        let keys = self.mebibytes.saturating_mul(1 << 20) / FILL_VALUE;
        if setup.tls.is_some() {
            return Err(BenchError::Unable("placement does not support TLS: leave out --tls".to_owned()));
        }
        if !(LEAST_RANGES..=keys).contains(&ranges) {
            return Err(BenchError::Unable(format!("--ranges must be from {LEAST_RANGES} to {keys}")));
        }
        say!("seed {seed}");
        let setup = Setup { ranges, replication: Some(COPIES), ..setup.clone() };
        let load = self.times.load(Workload::Put, PACED_CLIENTS, VALUE, seed);
        let mut results = Results { seed, ranges, ..Results::default() };
        for part in &self.only {
            match part {
                Part::Restore => results.restore = Some(restore::measure(&setup, keys, seed).await?),
                Part::Scaling => results.scaling = scaling::measure(&setup, keys, &load, self.rate).await?,
                Part::Rebalance => {
                    results.rebalance = rebalance::measure(&setup, keys, &load, self.rate).await?;
                }
            }
            save(self.servers.common.json.as_deref(), &results)?;
        }
        Ok(())
    }
}

/// Starts a cluster, writes every key, and waits until moves and compactions have ended.
async fn filled(setup: &Setup, servers: usize, keys: usize, seed: u64) -> Result<Bed, BenchError> {
    let mut bed = Bed::start(System::Ours, &Setup { servers, ..setup.clone() }, keys).await?;
    bed.fill(FILL_VALUE, seed).await?;
    until_calm(&bed.cluster.pids()).await;
    bed.cluster.placed(servers).await?;
    Ok(bed)
}

/// Returns the snapshot bytes that these servers have received.
async fn received(servers: &[Server]) -> u64 {
    join_all(servers.iter().map(Server::received_bytes)).await.into_iter().sum()
}
