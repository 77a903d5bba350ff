//! Compares transactions: clients move money between accounts, whose total must not change.

mod accounts;
mod choice;
mod run;
mod table;
mod teller;
mod transfer;

use std::sync::Arc;

use clap::{Args, ValueEnum};
use serde_json::json;

use choice::{Choice, Chooser};
use table::Side;
pub use transfer::{Balance, Transfer};

use crate::arguments::{Servers, Times, listed, positive};
use crate::bed::{Bed, SETTLE};
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::link::Protocol;
use crate::measure::list_failures;

/// The default of `--ranges`.
const MANY: usize = 16;

/// Settings of the `bank` command.
#[derive(Debug, Args)]
pub struct BankOptions {
    #[command(flatten)]
    pub servers: Servers,
    #[command(flatten)]
    times: Times,
    /// Numbers of accounts.
    #[arg(long, value_delimiter = ',', default_value = "1000,100000", value_parser = at_least_two)]
    accounts: Vec<usize>,
    /// How the accounts of a transfer are chosen.
    #[arg(long, value_delimiter = ',', default_value = "uniform,skewed", value_parser = listed::<Choice>())]
    choices: Vec<Choice>,
    /// Clusters to measure; ratios are only computed if etcd is one of them.
    #[arg(long, value_delimiter = ',', default_value = "etcd,one,many", value_parser = listed::<Kind>())]
    clusters: Vec<Kind>,
    /// Protocols with which KvCluster is measured.
    #[arg(long, value_delimiter = ',', default_value = "unary,batch", value_parser = listed::<Protocol>())]
    protocols: Vec<Protocol>,
    /// Number of concurrent transfers.
    #[arg(long, default_value_t = 64, value_parser = positive)]
    clients: usize,
    /// Runs per side of a row.
    #[arg(long, default_value_t = 1, value_parser = positive)]
    runs: usize,
    /// Let etcd read both accounts in one call, while KvCluster still makes two.
    #[arg(long)]
    etcd_prefetch: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Kind {
    /// etcd.
    Etcd,
    /// KvCluster with one range.
    One,
    /// KvCluster with --ranges.
    Many,
}

fn at_least_two(text: &str) -> Result<usize, String> {
    text.trim()
        .parse()
        .ok()
        .filter(|number| *number > 1)
        .ok_or_else(|| "must be a whole number above 1".to_owned())
}

impl BankOptions {
    /// Runs the measurements and prints the results.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or if a total is wrong.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        if self.protocols.contains(&Protocol::Client) {
            let what = "transfers are not measured with the Rust client: use unary or batch";
            return Err(BenchError::Unable(what.to_owned()));
        }
        say!("seed {seed}");
        let mut rows = Vec::new();
        for &accounts in &self.accounts {
            let mut beds = self.start(setup, accounts).await?;
            for &choice in &self.choices {
                rows.push(self.row(&mut beds, accounts, choice, seed).await?);
                save(self.servers.common.json.as_deref(), &json!({ "seed": seed, "rows": rows }))?;
            }
        }
        table::print(&rows);
        Ok(())
    }

    async fn start(&self, setup: &Setup, accounts: usize) -> Result<Vec<Bed>, BenchError> {
        let mut beds = Vec::new();
        for kind in Kind::value_variants().iter().filter(|kind| self.clusters.contains(kind)) {
            let (system, name, ranges) = match kind {
                Kind::Etcd => (System::Etcd, "etcd", 1),
                Kind::One => (System::Ours, "one", 1),
                Kind::Many => (System::Ours, "many", self.servers.ranges.unwrap_or(MANY)),
            };
            let mut bed = Bed::start(system, &Setup { name, ranges, ..setup.clone() }, accounts).await?;
            let opened = accounts::open(&mut bed).await;
            bed.cluster.alive().and(opened)?;
            beds.push(bed);
        }
        Ok(beds)
    }

    async fn row(
        &self,
        beds: &mut [Bed],
        accounts: usize,
        choice: Choice,
        seed: u64,
    ) -> Result<Vec<Side>, BenchError> {
        let chooser = Arc::new(Chooser::new(choice, accounts, seed));
        let mut sides = Vec::new();
        for (index, bed) in beds.iter().enumerate() {
            for &protocol in Protocol::value_variants() {
                let is_wanted = protocol == Protocol::Etcd || self.protocols.contains(&protocol);
                if is_wanted && protocol.system() == bed.cluster.system {
                    let ranges = bed.keys.ranges();
                    sides.push((index, Side { accounts, choice, protocol, ranges, runs: Vec::new() }));
                }
            }
        }
        for _ in 0..self.runs {
            for (bed, side) in &mut sides {
                tokio::time::sleep(SETTLE).await;
                let run = run::run(&mut beds[*bed], side.protocol, Arc::clone(&chooser), self, seed).await?;
                let failures = list_failures(&run.failures);
                say!("  {:<34} {:7.0} transfers/s{failures}", side.name(), run.transfers_per_second);
                side.runs.push(run);
            }
        }
        for bed in beds {
            accounts::audit(bed).await?;
        }
        say!("  all totals are right");
        Ok(sides.into_iter().map(|(_, side)| side).collect())
    }
}
