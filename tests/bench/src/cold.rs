//! Measures requests whose data are on the disk. The servers' tables are dropped from the page cache again and again,
//! as if they were far larger than the machine's memory. etcd maps its file, whose pages cannot be dropped that way.

use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use clap::{Args, ValueEnum};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;
use slow_disk::Calls;

use crate::arguments::{Servers, Times, listed, positive};
use crate::bed::{Bed, Placement, unary};
use crate::cluster::{Setup, System};
use crate::compare::Row;
use crate::disk;
use crate::error::BenchError;
use crate::json::save;
use crate::load::Load;
use crate::measure::{Measured, Spread};
use crate::process::until_idle;
use crate::workload::Workload;

const VALUE: usize = 256;
/// The pause between two evictions.
const EVICTION: Duration = Duration::from_millis(100);

/// Settings of the `cold` command.
#[derive(Debug, Args)]
pub struct ColdOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// The APIs to measure.
    #[arg(long, value_delimiter = ',', default_value = "native,etcd", value_parser = listed::<Api>())]
    only: Vec<Api>,
    /// Number of keys. Their data should be far larger than the cache of a node.
    #[arg(long, default_value_t = 1_500_000, value_parser = positive)]
    keys: usize,
    /// Memory of each node. A quarter of it is cache.
    #[arg(long, default_value = "256MiB")]
    memory_bytes: String,
    /// Maximum number of concurrent operations.
    #[arg(long, default_value_t = 64, value_parser = positive)]
    clients: usize,
    /// Delay every read of a file by this many microseconds, as on a network volume; 0 for the disk as it is.
    #[arg(long, default_value_t = 500)]
    read_delay: u64,
    /// Runs per workload and program.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    runs: usize,
    /// Path of another kv-node to compare with. Runs alternate.
    #[arg(long)]
    other: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Api {
    /// Gets, scans and conditional puts, as unary calls.
    Native,
    /// Gets, puts and Kubernetes' update Txn.
    Etcd,
}

/// The runs of one program with one workload.
#[derive(Debug, Serialize)]
struct Side {
    api: Api,
    workload: Workload,
    program: &'static str,
    runs: Vec<Measured>,
}

impl ColdOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or a server exits.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        if setup.sync_delay.is_some() && self.read_delay > 0 {
            return Err(BenchError::Unable(
                "syncs and reads cannot both be delayed: add --read-delay 0".to_owned(),
            ));
        }
        say!("seed {seed}");
        let mut setup = setup.clone();
        setup.node_arguments.push(format!("--memory-bytes={}", self.memory_bytes));
        let other = self.other.clone().map(|kv_node| Setup { kv_node, name: "other", ..setup.clone() });
        let (mut results, mut seeds) = (Vec::new(), SmallRng::seed_from_u64(seed));
        for &api in &self.only {
            let mut beds = Vec::new();
            for setup in [&setup].into_iter().chain(&other) {
                beds.push((setup.name, self.filled(api, setup, seed).await?));
            }
            let workloads = match api {
                Api::Native => [Workload::Get, Workload::Scan, Workload::Cas],
                Api::Etcd => [Workload::Get, Workload::Put, Workload::Cas],
            };
            for workload in workloads {
                results.extend(self.take_turns(api, workload, &mut beds, &mut seeds).await?);
                save(self.servers.common.json.as_deref(), &results)?;
            }
            for (_, bed) in beds {
                bed.cluster.stop().await;
            }
        }
        Ok(())
    }

    async fn filled(&self, api: Api, setup: &Setup, seed: u64) -> Result<Bed, BenchError> {
        let mut bed = match api {
            Api::Native => Bed::start(System::Ours, setup, self.keys).await?,
            Api::Etcd => Bed::start_as_etcd(System::Ours, setup, self.keys).await?,
        };
        bed.fill(VALUE, seed).await?;
        until_idle(&bed.cluster.pids()).await;
        // Only now, because the compactions of the fill would take minutes.
        if self.read_delay > 0 {
            for server in &mut bed.cluster.servers {
                server.stop().await;
                server.plan.delay = Some((Calls::Reads, Duration::from_micros(self.read_delay)));
                server.restart()?;
            }
            until_idle(&bed.cluster.pids()).await;
        }
        Ok(bed)
    }

    async fn take_turns(
        &self,
        api: Api,
        workload: Workload,
        beds: &mut [(&'static str, Bed)],
        seeds: &mut SmallRng,
    ) -> Result<Vec<Side>, BenchError> {
        say!("\n{api:?}, {workload:?}");
        let side = |&(program, _): &(_, _)| Side { api, workload, program, runs: Vec::new() };
        let mut sides: Vec<_> = beds.iter().map(side).collect();
        for _ in 0..self.runs {
            // With the seed of an earlier run, the keys would be in the cache.
            let load = self.times.load(workload, self.clients, VALUE, seeds.random());
            for ((program, bed), side) in beds.iter_mut().zip(&mut sides) {
                let measured = run_evicted(bed, &load).await?;
                say!("  {program:8} {}", measured.line());
                side.runs.push(measured);
            }
        }
        if let [ours, other] = &sides[..] {
            let ratios = ours.runs.iter().zip(&other.runs);
            let Spread { median, least, most } = Spread::of(
                ratios.map(|(ours, other)| ours.operations_per_second / other.operations_per_second),
            );
            say!("  {median:.2} x the other ({least:.2} to {most:.2})");
        }
        Ok(sides)
    }
}

async fn run_evicted(bed: &mut Bed, load: &Load) -> Result<Measured, BenchError> {
    let folders: Vec<_> = bed.cluster.servers.iter().map(|server| server.plan.data.join("engine")).collect();
    let (_running, ended) = mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || {
        while ended.recv_timeout(EVICTION) == Err(RecvTimeoutError::Timeout) {
            folders.iter().for_each(|folder| disk::evict(folder));
        }
    });
    let protocol = unary(bed.cluster.api);
    let connections = Row::of_curve(load.workload, load.clients).connections(protocol);
    bed.run(protocol, Placement::Leader, connections, load).await
}
