//! Measures etcd's API against its targets. The same client code talks to KvCluster and to etcd.

mod large;
mod list;
mod rates;
mod restart;

use clap::{Args, ValueEnum};
use serde_json::json;

use crate::arguments::{Servers, Times, above_zero, listed, positive};
use crate::bed::{Bed, Placement, SETTLE};
use crate::cluster::{Setup, System};
use crate::error::{BenchError, failed};
use crate::json::save;
use crate::link::Protocol;
use crate::load::Load;
use crate::measure::Measured;
use crate::targets;
use crate::watch::VALUE;
use crate::workload::Workload;

const CLIENTS: usize = 64;
const CONNECTIONS: usize = 4;

/// Settings of the `etcd` command.
#[derive(Debug, Args)]
pub struct EtcdOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "rates,list,restart,large", value_parser = listed::<Row>())]
    only: Vec<Row>,
    /// Runs per figure of rates, list and large.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    runs: usize,
    /// Where rates and large send their operations.
    #[arg(long, value_enum, default_value = "leader")]
    placement: Placement,
    /// Number of keys for rates and restart.
    #[arg(long, default_value_t = 100_000, value_parser = positive)]
    keys: usize,
    /// Number of keys for list.
    #[arg(long, default_value_t = 300_000, value_parser = positive)]
    list_keys: usize,
    /// Puts per second for restart.
    #[arg(long, default_value_t = 2_000.0, value_parser = above_zero)]
    restart_rate: f64,
    /// GiB of live data for large. Each node needs somewhat more than this on the disk.
    #[arg(long, default_value_t = 16.0, value_parser = above_zero)]
    large_gib: f64,
    /// Number of nodes for large.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=3))]
    large_nodes: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Row {
    /// Puts, the transaction with which Kubernetes updates an object, and linearizable gets, with 64 clients.
    Rates,
    /// The time to read --list-keys in pages of 500, and to count them.
    List,
    /// The writes, events and leases that a rolling restart loses. All servers run for --seconds in between.
    Restart,
    /// Memory and puts with --large-gib in values of 4 KiB, which etcd cannot hold. Nodes get --memory-bytes=1GiB,
    /// unless --node-arg sets that.
    Large,
}

impl EtcdOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or if keys or events are missing.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        if setup.ranges > 1 {
            return Err(BenchError::Unable("etcd's keys are in one range: leave out --ranges".to_owned()));
        }
        say!("seed {seed}");
        let load = Load {
            scatter: self.placement == Placement::Random,
            ..self.times.load(Workload::Put, CLIENTS, VALUE, seed)
        };
        let mut lines = Vec::new();
        for row in &self.only {
            say!("\n{row:?}");
            lines.extend(match row {
                Row::Rates => rates::measure(self, setup, &load).await?,
                Row::List => list::measure(self, setup, seed).await?,
                Row::Restart => restart::measure(self, setup, &load).await?,
                Row::Large => large::measure(self, setup, &load).await?,
            });
            save(self.servers.common.json.as_deref(), &json!({ "seed": seed, "lines": lines }))?;
        }
        targets::print(&lines);
        Ok(())
    }

    /// Runs `load`, prints its figures under `name`, and returns them.
    async fn rate(&self, bed: &mut Bed, name: &str, load: &Load) -> Result<Measured, BenchError> {
        tokio::time::sleep(SETTLE).await;
        let measured = bed.run(Protocol::Etcd, self.placement, CONNECTIONS, load).await?;
        say!("  {name:<15} {}", measured.line());
        if measured.missing > 0 {
            return Err(BenchError::Wrong(format!("{} gets did not find their keys", measured.missing)));
        }
        if measured.operations == 0 {
            return Err(failed(name, "no operation succeeded"));
        }
        Ok(measured)
    }
}

/// Starts a cluster, and writes every key once.
async fn filled(system: System, setup: &Setup, keys: usize, seed: u64) -> Result<Bed, BenchError> {
    let mut bed = Bed::start_as_etcd(system, setup, keys).await?;
    bed.fill(VALUE, seed).await?;
    Ok(bed)
}
