//! Arguments shared by several commands.

use std::convert::Infallible;
use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::{Arg, Args, Command, ValueEnum};

use crate::certificates::Certificates;
use crate::cluster::{Setup, on_disk};
use crate::error::BenchError;
use crate::load::Load;
use crate::workload::Workload;

/// The duration of each run.
#[derive(Clone, Copy, Debug, Args)]
pub struct Times {
    /// Measured seconds per run.
    #[arg(long, default_value_t = 10.0, value_parser = above_zero)]
    pub seconds: f64,
    /// Seconds of load before the measurement starts.
    #[arg(long, default_value_t = 2.0, value_parser = above_zero)]
    pub warm_up: f64,
}

impl Times {
    /// Returns a closed loop that warms up and measures for these times.
    #[must_use]
    pub fn load(&self, workload: Workload, clients: usize, value_bytes: usize, seed: u64) -> Load {
        let (warm_up, measure) =
            (Duration::from_secs_f64(self.warm_up), Duration::from_secs_f64(self.seconds));
        Load { warm_up, ..Load::closed(workload, clients, value_bytes, measure, seed) }
    }
}

/// Arguments of every command.
#[derive(Clone, Debug, Args)]
pub struct Common {
    /// Write all results to this file as JSON.
    #[arg(long)]
    pub json: Option<PathBuf>,
    /// Seed for all random choices; random by default.
    #[arg(long)]
    pub seed: Option<u64>,
}

/// The number of servers in a cluster.
const SERVERS: usize = 3;

/// Arguments of the commands that start servers.
#[derive(Clone, Debug, Args)]
pub struct Servers {
    /// Path of the etcd server.
    #[arg(long, env = "KVBENCH_ETCD", default_value = "etcd")]
    etcd: PathBuf,
    /// Path of kv-node; by default the one next to this program.
    #[arg(long, env = "KVBENCH_KV_NODE")]
    kv_node: Option<PathBuf>,
    /// Extra argument for every kv-node, as in --node-arg=--read-mode=read-index; may be repeated.
    #[arg(long, allow_hyphen_values = true)]
    node_arg: Vec<String>,
    /// Split the keys of KvCluster into this many ranges of equal size before a run [default: 1; for bank and train: 16;
    /// for placement: 48].
    #[arg(long, value_parser = positive)]
    pub ranges: Option<usize>,
    /// Folder for the data of all servers, which is deleted afterwards; by default in the temporary folder.
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Delay every sync of every server by this many microseconds.
    #[arg(long)]
    sync_delay: Option<u64>,
    /// Encrypt the connections of clients and between servers, with the same kind of certificates for every system.
    #[arg(long)]
    tls: bool,
    #[command(flatten)]
    pub common: Common,
}

impl Common {
    /// Returns the given seed, or a random one.
    pub fn seed(&self) -> u64 {
        self.seed.unwrap_or_else(rand::random)
    }
}

impl Servers {
    /// Returns the paths of programs and data, and creates the data folder.
    ///
    /// # Errors
    /// Fails if the folder cannot be created or is on an in-memory file system.
    pub fn setup(&self) -> Result<Setup, BenchError> {
        let own = || std::env::temp_dir().join(format!("kvbench-{}", std::process::id()));
        let folder = self.folder.clone().unwrap_or_else(own);
        on_disk(&folder)?;
        let beside = || std::env::current_exe().unwrap_or_default().with_file_name("kv-node");
        Ok(Setup {
            servers: SERVERS,
            ranges: self.ranges.unwrap_or(1),
            splits_by_itself: false,
            replication: None,
            name: "kv-node",
            etcd: self.etcd.clone(),
            etcd_arguments: Vec::new(),
            kv_node: self.kv_node.clone().unwrap_or_else(beside),
            node_arguments: self.node_arg.clone(),
            // One more for a learner.
            tls: self.tls.then(|| Certificates::make(&folder, SERVERS + 1)).transpose()?,
            folder,
            sync_delay: self.sync_delay.map(Duration::from_micros),
        })
    }
}

/// Parses an item of a comma-separated list, ignoring spaces around it.
pub fn trimmed(text: &str) -> Result<String, Infallible> {
    Ok(text.trim().to_owned())
}

/// Parses an item of a comma-separated list of choices, ignoring spaces around it.
pub fn listed<E: ValueEnum + Send + Sync + 'static>() -> impl TypedValueParser<Value = E> {
    Trimming(EnumValueParser::<E>::new())
}

#[derive(Clone)]
struct Trimming<P>(P);

impl<P: TypedValueParser> TypedValueParser for Trimming<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        self.0.parse_ref(command, argument, value.to_str().map_or(value, |text| text.trim().as_ref()))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

/// Parses a whole number greater than 0.
pub fn positive(text: &str) -> Result<usize, String> {
    text.trim()
        .parse()
        .ok()
        .filter(|number| *number > 0)
        .ok_or_else(|| "must be a whole number above 0".to_owned())
}

/// Parses a number greater than 0.
pub fn above_zero(text: &str) -> Result<f64, String> {
    let fits = |number: &f64| *number > 0.0 && *number < 1e9;
    text.parse().ok().filter(fits).ok_or_else(|| "must be a number above 0".to_owned())
}
