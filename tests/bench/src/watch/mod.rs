//! Measures watches and leases against their targets. Every row also checks what it receives.

mod catch_up;
mod fan_out;
mod history;
mod latency;
mod leases;
mod puts;
mod readers;
mod streams;

use std::time::Duration;

use bytes::Bytes;
use clap::{Args, ValueEnum};
use serde_json::json;

pub use readers::Readers;
pub use streams::{Opening, resuming};

use crate::arguments::{Servers, Times, listed, positive};
use crate::bed::{Bed, Placement, SETTLE, unary};
use crate::cluster::{Cluster, Setup, too_slow};
use crate::error::{BenchError, failed};
use crate::json::save;
use crate::link::{Protocol, connect};
use crate::load::Load;
use crate::measure::Measured;
use crate::targets;
use crate::workload::{Answer, Operation, Workload};

const KEYS: usize = 100_000;
/// The size of the values that [`Readers`] expect.
pub const VALUE: usize = 256;
const CLIENTS: usize = 64;
/// The connections that carry the puts.
const CONNECTIONS: usize = 4;
/// Time limit for anything that a row waits for.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Settings of the `watch` command.
#[derive(Debug, Args)]
pub struct WatchOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// What to measure.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "puts,latency,fan-out,quiet,catch-up,leases,abandoned",
        value_parser = listed::<Row>()
    )]
    only: Vec<Row>,
    /// Runs per side of puts, latency, fan-out and quiet.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    runs: usize,
    /// Number of keys for catch-up.
    #[arg(long, default_value_t = 1_000_000, value_parser = positive)]
    keys: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Row {
    /// The rate of puts without watches, to compare with that of another --kv-node.
    Puts,
    /// The time from a put to its event, at half of etcd's peak.
    Latency,
    /// The events per second of 1,000 watches of one prefix, with 500 puts for each of --seconds.
    FanOut,
    /// What 10,000 watches of quiet keys and 100 stuck readers cost.
    Quiet,
    /// The time to catch up over --keys after a restart, if few of them have changed, and if all have.
    CatchUp,
    /// How many of 30,000 leases are lost when the leader is killed.
    Leases,
    /// When an abandoned lease ends, with a new leader every 5 s.
    Abandoned,
}

impl WatchOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, a watch breaks or gets wrong events, or a lease ends early.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        say!("seed {seed}");
        let load = self.times.load(Workload::Put, CLIENTS, VALUE, seed);
        let mut lines = Vec::new();
        for row in &self.only {
            say!("\n{row:?}");
            lines.extend(match row {
                Row::Puts => puts::without_watches(setup, &load, self.runs).await?,
                Row::Latency => latency::measure(setup, &load, self.runs).await?,
                Row::FanOut => fan_out::measure(setup, &load, self.runs).await?,
                Row::Quiet => puts::beside_watches(setup, &load, self.runs).await?,
                Row::CatchUp => catch_up::measure(setup, self.keys, seed).await?,
                Row::Leases => leases::through_failover(setup).await?,
                Row::Abandoned => leases::abandoned(setup).await?,
            });
            save(self.servers.common.json.as_deref(), &json!({ "seed": seed, "lines": lines }))?;
        }
        targets::print(&lines);
        Ok(())
    }
}

/// Sends `load` to the leader, prints its figures under `name`, and returns them.
async fn put(bed: &mut Bed, name: &str, load: &Load) -> Result<Measured, BenchError> {
    tokio::time::sleep(SETTLE).await;
    let measured = bed.run(unary(bed.cluster.system), Placement::Leader, CONNECTIONS, load).await?;
    say!("  {name:<15} {}", measured.line());
    Ok(measured)
}

/// Sets keys of a KvCluster in one write. Returns their version.
async fn write(cluster: &Cluster, pairs: Vec<(Bytes, Bytes)>) -> Result<u64, BenchError> {
    let mut link = connect(Protocol::Unary, &cluster.addresses(), cluster.client_tls(), 1)?.remove(0);
    match link.call(Operation::PutMany(pairs)).await {
        Ok(Answer::Written(version)) => Ok(version),
        other => Err(failed("writing", format!("{other:?}"))),
    }
}

/// Gives `work` a time limit. `what` is a clause such as "the lease did not end".
async fn in_time<T>(what: &str, work: impl Future<Output = Result<T, BenchError>>) -> Result<T, BenchError> {
    tokio::time::timeout(TIMEOUT, work).await.map_err(|_| too_slow(what, TIMEOUT, ""))?
}
