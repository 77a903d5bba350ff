//! Runs a little of every workload, so that an instrumented kv-node records which of its code is hot. The compiler
//! optimises the rest for size, so every common request should be here.

use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::arguments::{Servers, above_zero, positive};
use crate::bed::{Bed, Placement};
use crate::cluster::{Setup, System};
use crate::compare::Row;
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::Load;
use crate::watch::{Opening, Readers, VALUE};
use crate::workload::Workload;

const CLIENTS: usize = 256;
/// The ranges of the split cluster, unless `--ranges` is given.
const RANGES: usize = 16;
/// The watches beside one load of puts.
const WATCHES: usize = 8;

/// Settings of the `train` command.
#[derive(Debug, Args)]
pub struct TrainOptions {
    #[command(flatten)]
    pub servers: Servers,
    /// Seconds of each load.
    #[arg(long, default_value_t = 0.5, value_parser = above_zero)]
    seconds: f64,
    /// Number of keys.
    #[arg(long, default_value_t = 20_000, value_parser = positive)]
    keys: usize,
}

impl TrainOptions {
    /// Runs the loads on one range, on many, and on etcd's API.
    ///
    /// # Errors
    /// Fails if a cluster does not start, or a server exits.
    pub async fn run(&self, setup: &Setup, seed: u64) -> Result<(), BenchError> {
        let protocols = [Protocol::Unary, Protocol::Batch, Protocol::Client];
        for ranges in [1, self.servers.ranges.unwrap_or(RANGES)] {
            say!("ranges: {ranges}");
            let bed = Bed::start(System::Ours, &Setup { ranges, ..setup.clone() }, self.keys).await?;
            self.train(bed, &protocols, seed).await?;
        }
        say!("etcd's API");
        let bed = Bed::start_as_etcd(System::Ours, setup, self.keys).await?;
        self.train(bed, &[Protocol::Etcd], seed).await
    }

    async fn train(&self, mut bed: Bed, protocols: &[Protocol], seed: u64) -> Result<(), BenchError> {
        bed.fill(VALUE, seed).await?;
        let has_tls = bed.cluster.client_tls().is_some();
        for &protocol in protocols.iter().filter(|protocol| !has_tls || protocol.supports_tls()) {
            for &workload in Workload::value_variants().iter().filter(|load| protocol.supports(**load)) {
                self.load(&mut bed, protocol, workload, Placement::Leader, seed).await?;
            }
        }
        // Followers forward these requests.
        self.load(&mut bed, protocols[0], Workload::Mix50, Placement::Random, seed).await?;
        let readers = Readers::open(&bed.cluster, Opening::default(), WATCHES).await?;
        self.load(&mut bed, protocols[0], Workload::Put, Placement::Leader, seed).await?;
        drop(readers);
        bed.cluster.stop().await;
        Ok(())
    }

    async fn load(
        &self,
        bed: &mut Bed,
        protocol: Protocol,
        workload: Workload,
        placement: Placement,
        seed: u64,
    ) -> Result<(), BenchError> {
        let load = Load {
            scatter: placement == Placement::Random,
            ..Load::closed(workload, CLIENTS, VALUE, Duration::from_secs_f64(self.seconds), seed)
        };
        let connections = Row::of_curve(workload, CLIENTS).connections(protocol);
        let measured = bed.run(protocol, placement, connections, &load).await?;
        say!("  {:<20} {}", format!("{protocol:?} {workload:?}"), measured.line());
        Ok(())
    }
}
