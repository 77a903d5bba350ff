//! The command line.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};

use crate::arguments::{Common, Servers, Times, above_zero, listed, positive, trimmed};
use crate::backup::BackupOptions;
use crate::bank::BankOptions;
use crate::catch_up::{CatchUp, Data, Part};
use crate::certificates::trusting;
use crate::cluster::{Setup, System};
use crate::cold::ColdOptions;
use crate::compare::Comparison;
use crate::endure::EndureOptions;
use crate::error::BenchError;
use crate::etcd::EtcdOptions;
use crate::failover::Failover;
use crate::json;
use crate::link::{Protocol, connect};
use crate::load::{Load, run};
use crate::measure::Measured;
use crate::memory::Memory;
use crate::overload::Overload;
use crate::placement::PlacementOptions;
use crate::queues::QueuesOptions;
use crate::ranges::RangesOptions;
use crate::regions::RegionsOptions;
use crate::train::TrainOptions;
use crate::watch::WatchOptions;
use crate::workload::{Keys, Workload};

/// Benchmark KvCluster and etcd with the same load generator.
#[derive(Debug, Parser)]
#[command(version)]
pub struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a load against servers that are already running.
    Load(LoadOptions),
    /// Compare three KvCluster nodes with three etcd members on this machine.
    Compare(CompareOptions),
    /// Write for many minutes, and measure what becomes of throughput, disk space, memory and gets.
    Endure(EndureOptions),
    /// Measure whether job queues and locks slow down while their deleted keys pile up.
    Queues(QueuesOptions),
    /// Measure requests whose data are on the disk, and not in memory.
    Cold(ColdOptions),
    /// Measure how long writes are unavailable after the leader is killed, frozen or stopped.
    Failover(FailoverOptions),
    /// Offer ten times the peak load to servers that are limited to a fraction of a core (needs root).
    Overload(OverloadOptions),
    /// Measure how long members need to get their data, and what this costs.
    CatchUp(CatchUpOptions),
    /// Measure the resident memory of servers that hold many keys.
    Memory(MemoryOptions),
    /// Measure what ranges cost: throughput, latency during splits and transfers, and idle CPU time and memory.
    Ranges(RangesOptions),
    /// Measure more nodes than copies: the repair after a loss, the work per request, and latency while ranges move.
    Placement(PlacementOptions),
    /// Compare transactions that move money between accounts: etcd, one range, and many ranges.
    Bank(BankOptions),
    /// Measure watches and leases against their targets, some of them beside etcd.
    Watch(WatchOptions),
    /// Measure etcd's API against its targets, with the same client for KvCluster and etcd.
    Etcd(EtcdOptions),
    /// Measure a base, a restore, what backups cost clients, and a forced recovery.
    Backup(BackupOptions),
    /// Measure nine nodes in three regions against their targets, beside etcd at the same distances.
    Regions(RegionsOptions),
    /// Run a little of every workload, to collect a profile for dev/pgo.
    Train(TrainOptions),
}

#[derive(Debug, Args)]
struct LoadOptions {
    /// Protocol of the servers.
    #[arg(long, value_enum)]
    protocol: Protocol,
    /// Addresses of the servers (host:port), separated by commas; the load is spread over all of them.
    #[arg(long, value_delimiter = ',', value_parser = trimmed, required = true)]
    endpoints: Vec<String>,
    /// Use TLS, and trust the authority with this certificate (PEM).
    #[arg(long)]
    tls_ca_file: Option<PathBuf>,
    /// Show this certificate (PEM).
    #[arg(long, requires_all = ["tls_ca_file", "tls_key_file"])]
    tls_cert_file: Option<PathBuf>,
    /// The key of that certificate (PEM).
    #[arg(long, requires = "tls_cert_file")]
    tls_key_file: Option<PathBuf>,
    /// Mix of operations.
    #[arg(long, value_enum, default_value = "put")]
    workload: Workload,
    /// Maximum number of concurrent operations.
    #[arg(long, default_value_t = 64, value_parser = positive)]
    clients: usize,
    /// Number of connections, distributed over the endpoints.
    #[arg(long, default_value_t = 4, value_parser = positive)]
    connections: usize,
    /// Size of written values.
    #[arg(long, default_value_t = 256)]
    value_bytes: usize,
    /// Number of keys; reads expect all of them to exist.
    #[arg(long, default_value_t = 100_000, value_parser = positive)]
    keys: usize,
    /// Operations per second, with latencies measured from the scheduled start; without it, as many as possible.
    #[arg(long, value_parser = above_zero)]
    rate: Option<f64>,
    #[command(flatten)]
    times: Times,
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Args)]
struct CompareOptions {
    #[command(flatten)]
    servers: Servers,
    #[command(flatten)]
    times: Times,
    /// Runs per side of a row.
    #[arg(long, default_value_t = 3, value_parser = positive)]
    runs: usize,
    /// Run all rows instead of the short list.
    #[arg(long)]
    full: bool,
    /// Run only the row of this name or, if there is none, all rows whose names contain it; may be repeated.
    #[arg(long)]
    only: Vec<String>,
    /// Sides to run; ratios are only computed if etcd is one of them.
    #[arg(long, value_delimiter = ',', default_value = "etcd,unary,batch,client", value_parser = listed::<Protocol>())]
    sides: Vec<Protocol>,
    /// Also measure 1 to 1,000 clients, and plot throughput against latency to this SVG file.
    #[arg(long)]
    plot: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct FailoverOptions {
    #[command(flatten)]
    servers: Servers,
    /// Systems to measure.
    #[arg(long, value_delimiter = ',', default_value = "etcd,ours", value_parser = listed::<System>())]
    systems: Vec<System>,
    /// How many times to take the leader down in each way.
    #[arg(long, default_value_t = 10, value_parser = positive)]
    tries: usize,
}

#[derive(Debug, Args)]
struct OverloadOptions {
    #[command(flatten)]
    servers: Servers,
    /// Systems to measure.
    #[arg(long, value_delimiter = ',', default_value = "ours", value_parser = listed::<System>())]
    systems: Vec<System>,
    /// Share of one core that each server may use.
    #[arg(long, default_value_t = 0.2, value_parser = above_zero)]
    share: f64,
    /// Duration of the overload in seconds.
    #[arg(long, default_value_t = 60.0, value_parser = above_zero)]
    seconds: f64,
}

#[derive(Debug, Args)]
struct CatchUpOptions {
    #[command(flatten)]
    servers: Servers,
    /// Number of keys.
    #[arg(long, default_value_t = 262_144, value_parser = positive)]
    keys: usize,
    /// Size of each value.
    #[arg(long, default_value_t = 4096, value_parser = positive)]
    value_bytes: usize,
    /// What to measure.
    #[arg(long, value_delimiter = ',', default_value = "idle,returning,load,killed", value_parser = listed::<Part>())]
    only: Vec<Part>,
    /// Runs per program.
    #[arg(long, default_value_t = 1, value_parser = positive)]
    runs: usize,
    /// Path of another kv-node to compare with. Runs alternate.
    #[arg(long)]
    other: Option<PathBuf>,
    /// Also measure etcd, but only without load.
    #[arg(long)]
    with_etcd: bool,
}

#[derive(Debug, Args)]
struct MemoryOptions {
    #[command(flatten)]
    servers: Servers,
    /// Systems to measure.
    #[arg(long, value_delimiter = ',', default_value = "etcd,ours", value_parser = listed::<System>())]
    systems: Vec<System>,
    /// Number of keys.
    #[arg(long, default_value_t = 1_000_000, value_parser = positive)]
    keys: usize,
    /// Size of each value.
    #[arg(long, default_value_t = 256)]
    value_bytes: usize,
}

impl Options {
    /// Runs the command.
    ///
    /// # Errors
    /// Returns the error of the command.
    pub async fn run(self) -> Result<(), BenchError> {
        let servers = match &self.command {
            Command::Load(options) => return options.run().await,
            Command::Compare(options) => &options.servers,
            Command::Endure(options) => &options.servers,
            Command::Queues(options) => &options.servers,
            Command::Cold(options) => &options.servers,
            Command::Failover(options) => &options.servers,
            Command::Overload(options) => &options.servers,
            Command::CatchUp(options) => &options.servers,
            Command::Ranges(options) => &options.servers,
            Command::Placement(options) => &options.servers,
            Command::Bank(options) => &options.servers,
            Command::Watch(options) => &options.servers,
            Command::Etcd(options) => &options.servers,
            Command::Backup(options) => &options.servers,
            Command::Regions(options) => &options.servers,
            Command::Train(options) => &options.servers,
            Command::Memory(options) => &options.servers,
        };
        let (setup, seed, json) = (servers.setup()?, servers.common.seed(), servers.common.json.clone());
        let (folder, certificates) = (setup.folder.clone(), setup.tls.clone());
        let result = match self.command {
            Command::Load(_) => Ok(()),
            Command::Compare(options) => options.comparison(setup, seed, json).run().await,
            Command::Failover(FailoverOptions { systems, tries, .. }) => {
                Failover { setup, systems, tries, json, seed }.run().await
            }
            Command::Overload(OverloadOptions { systems, share, seconds, .. }) => {
                let measure = Duration::from_secs_f64(seconds);
                Overload { setup, systems, share, measure, json, seed }.run().await
            }
            Command::Endure(options) => options.run(&setup, seed).await,
            Command::Queues(options) => options.run(&setup).await,
            Command::Cold(options) => options.run(&setup, seed).await,
            Command::Ranges(options) => options.run(&setup, seed).await,
            Command::Placement(options) => options.run(&setup, seed).await,
            Command::Bank(options) => options.run(&setup, seed).await,
            Command::Watch(options) => options.run(&setup, seed).await,
            Command::Etcd(options) => options.run(&setup, seed).await,
            Command::Backup(options) => options.run(&setup, seed).await,
            Command::Regions(options) => options.run(&setup).await,
            Command::Train(options) => options.run(&setup, seed).await,
            Command::CatchUp(_) if setup.ranges > 1 => {
                Err(BenchError::Unable("catch-up measures a single range: leave out --ranges".to_owned()))
            }
            Command::CatchUp(options) => options.catch_up(setup, seed, json).run().await,
            Command::Memory(MemoryOptions { systems, keys, value_bytes, .. }) => {
                Memory { setup, systems, keys, value_bytes, json, seed }.run().await
            }
        };
        if let Some(certificates) = certificates {
            certificates.delete();
        }
        // Only succeeds if the folder is empty, so other files in it are safe.
        let _ = std::fs::remove_dir(folder);
        result
    }
}

impl CompareOptions {
    fn comparison(self, setup: Setup, seed: u64, json: Option<PathBuf>) -> Comparison {
        let has_tls = setup.tls.is_some();
        Comparison {
            setup,
            full: self.full,
            only: self.only,
            protocols: self.sides.into_iter().filter(|side| !has_tls || side.supports_tls()).collect(),
            runs: self.runs,
            warm_up: Duration::from_secs_f64(self.times.warm_up),
            measure: Duration::from_secs_f64(self.times.seconds),
            json,
            plot: self.plot,
            seed,
        }
    }
}

impl CatchUpOptions {
    fn catch_up(self, setup: Setup, seed: u64, json: Option<PathBuf>) -> CatchUp {
        CatchUp {
            setup,
            parts: self.only,
            other: self.other,
            with_etcd: self.with_etcd,
            runs: self.runs,
            data: Data { keys: self.keys, value_bytes: self.value_bytes, seed },
            json,
        }
    }
}

impl LoadOptions {
    async fn run(&self) -> Result<(), BenchError> {
        let seed = self.common.seed();
        let load = Load {
            rate: self.rate,
            scatter: self.endpoints.len() > 1,
            ..self.times.load(self.workload, self.clients, self.value_bytes, seed)
        };
        let identity = self.tls_cert_file.as_deref().zip(self.tls_key_file.as_deref());
        let tls = self.tls_ca_file.as_deref().map(|authority| trusting(authority, identity)).transpose()?;
        let links = connect(self.protocol, &self.endpoints, tls.as_ref(), self.connections)?;
        let outcome = run(links, Arc::new(Keys::new(self.keys)), &load, &[]).await;
        let measured = Measured::of(self.protocol, &outcome, 0);
        say!("seed {seed}\n{}", measured.line());
        json::save(self.common.json.as_deref(), &measured)
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn command_line_definition_is_valid() {
        Options::command().debug_assert();
    }

    #[test]
    fn every_list_may_have_spaces_after_its_commas() {
        for command in Options::command().get_subcommands() {
            for list in command.get_arguments().filter(|argument| argument.get_value_delimiter().is_some()) {
                let Some(default) = list.get_default_values().first() else { continue };
                let typed = format!(
                    "--{}= {}",
                    list.get_long().unwrap(),
                    default.to_str().unwrap().replace(',', ", ")
                );
                let parsed = Options::try_parse_from(["kvbench", command.get_name(), &typed]);
                assert!(parsed.is_ok(), "{typed}: {}", parsed.err().unwrap());
            }
        }
    }

    /// The tests cannot run that script, which takes too long.
    #[test]
    fn the_commands_of_dev_pgo_are_valid() {
        let commands: Vec<_> =
            include_str!("../../../dev/pgo").lines().filter(|line| line.starts_with("train ")).collect();
        assert!(!commands.is_empty());
        for command in commands {
            let parsed = Options::try_parse_from(command.split_whitespace());
            assert!(parsed.is_ok(), "{command}: {}", parsed.err().unwrap());
        }
    }

    #[test]
    fn compare_runs_all_sides_by_default() {
        let options = Options::try_parse_from(["kvbench", "compare"]).unwrap();
        let Command::Compare(options) = options.command else { panic!("not the compare command") };
        assert_eq!(options.sides, [Protocol::Etcd, Protocol::Unary, Protocol::Batch, Protocol::Client]);
        assert!(
            Options::try_parse_from(["kvbench", "load", "--protocol=etcd", "--endpoints=a:1", "--rate=0"])
                .is_err()
        );
    }
}
