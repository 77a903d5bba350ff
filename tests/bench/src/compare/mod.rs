//! Compares KvCluster with etcd: runs the same load on each in turn, for several rounds.

mod plot;
mod rows;
mod table;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use crate::bed::{Bed, Placement, SETTLE};
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::json::save;
use crate::link::Protocol;
use crate::load::Load;
use crate::measure::{Measured, Spread};
use crate::workload::Workload;

pub use rows::Row;

/// Settings of the `compare` command.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// Paths of programs and data.
    pub setup: Setup,
    /// Whether to run all rows instead of the short list.
    pub full: bool,
    /// Rows to run: an item selects the row of that name or, if there is none, all rows whose names contain it. Empty
    /// for all rows.
    pub only: Vec<String>,
    /// Sides to run. Ratios are only computed if etcd is one of them.
    pub protocols: Vec<Protocol>,
    /// Runs per side of a row.
    pub runs: usize,
    /// Time before the measured part of each run.
    pub warm_up: Duration,
    /// Length of the measured part of each run.
    pub measure: Duration,
    /// File for the results as JSON.
    pub json: Option<PathBuf>,
    /// File for a plot of throughput against latency, as SVG.
    pub plot: Option<PathBuf>,
    /// Seed for all random choices.
    pub seed: u64,
}

/// All results of a comparison.
#[derive(Debug, Serialize)]
struct Results {
    seed: u64,
    cores: usize,
    kernel: String,
    runs: usize,
    measured_seconds: f64,
    sync_delay_micros: Option<u64>,
    rows: Vec<RowResult>,
    curves: Vec<Curve>,
}

/// All runs of one row.
#[derive(Debug, Serialize)]
struct RowResult {
    name: String,
    row: Row,
    sides: Vec<Side>,
}

/// All runs of one side of a row.
#[derive(Debug, Serialize)]
struct Side {
    protocol: Protocol,
    runs: Vec<Measured>,
    /// Throughput relative to etcd's in the same round.
    ratio: Spread,
}

/// Throughput and latency as the number of clients grows.
#[derive(Debug, Serialize)]
struct Curve {
    protocol: Protocol,
    workload: Workload,
    points: Vec<(usize, Measured)>,
}

impl Comparison {
    /// Runs the comparison and prints the table.
    ///
    /// # Errors
    /// Fails if a cluster does not start or a result cannot be written.
    pub async fn run(&self) -> Result<(), BenchError> {
        let rows = rows::select(if self.full { rows::full() } else { rows::short() }, &self.only)?;
        let mut results = Results {
            seed: self.seed,
            cores: std::thread::available_parallelism().map_or(0, usize::from),
            kernel: rustix::system::uname().release().to_string_lossy().into_owned(),
            runs: self.runs,
            measured_seconds: self.measure.as_secs_f64(),
            sync_delay_micros: self
                .setup
                .sync_delay
                .map(|delay| u64::try_from(delay.as_micros()).unwrap_or(u64::MAX)),
            rows: Vec::new(),
            curves: Vec::new(),
        };
        say!("{} cores, Linux {}, seed {}", results.cores, results.kernel, results.seed);
        let mut peaks = BTreeMap::new();
        for row in &rows {
            let result = self.row(row, &mut peaks).await?;
            results.rows.push(result);
            save(self.json.as_deref(), &results)?;
        }
        say!("\n{}", table::render(&results));
        if let Some(path) = &self.plot {
            for workload in [Workload::Put, Workload::Get] {
                results.curves.extend(self.curves(workload).await?);
            }
            plot::draw(path, &results.curves)?;
            save(self.json.as_deref(), &results)?;
            say!("plot: {}", path.display());
        }
        Ok(())
    }

    async fn row(&self, row: &Row, peaks: &mut BTreeMap<String, f64>) -> Result<RowResult, BenchError> {
        say!("\n{}", row.name());
        let mut beds = self.beds(row).await?;
        let rate = match row.share_of_peak {
            None => None,
            Some(share) => Some(share * self.peak(row, &mut beds, peaks).await?),
        };
        let mut sides: Vec<Side> = row
            .protocols()
            .into_iter()
            .filter(|protocol| self.protocols.contains(protocol))
            .map(|protocol| Side { protocol, runs: Vec::new(), ratio: Spread::of([]) })
            .collect();
        for round in 0..self.runs {
            for side in &mut sides {
                let load = self.load(row, rate, round);
                let measured = beds.run(side.protocol, row, &load).await?;
                say!("  {:<6} {}", table::label(side.protocol), measured.line());
                side.runs.push(measured);
                tokio::time::sleep(SETTLE).await;
            }
        }
        let rates = |side: &Side| side.runs.iter().map(|run| run.operations_per_second).collect::<Vec<_>>();
        let base = sides.iter().find(|side| side.protocol == Protocol::Etcd).map(rates);
        if let Some(base) = base {
            for side in &mut sides {
                side.ratio = Spread::of(rates(side).iter().zip(&base).map(|(ours, theirs)| ours / theirs));
            }
            peaks.insert(row.name(), Spread::of(base).median);
        }
        beds.stop().await;
        Ok(RowResult { name: row.name(), row: row.clone(), sides })
    }

    /// Returns etcd's peak for a paced row. Runs the peak row now if it was not part of this comparison.
    async fn peak(
        &self,
        row: &Row,
        beds: &mut Beds,
        peaks: &BTreeMap<String, f64>,
    ) -> Result<f64, BenchError> {
        let row = row.peak();
        if let Some(peak) = peaks.get(&row.name()) {
            return Ok(*peak);
        }
        let measured = beds.run(Protocol::Etcd, &row, &self.load(&row, None, 0)).await?;
        say!("  peak   {}", measured.line());
        Ok(measured.operations_per_second)
    }

    /// Measures the throughput and latency of every protocol with an increasing number of clients.
    async fn curves(&self, workload: Workload) -> Result<Vec<Curve>, BenchError> {
        let curve = |protocol: &Protocol| Curve { protocol: *protocol, workload, points: Vec::new() };
        let mut curves: Vec<Curve> = self.protocols.iter().map(curve).collect();
        for clients in [1, 4, 16, 64, 256, 1000] {
            let row = Row::of_curve(workload, clients);
            say!("\ncurve {}", row.name());
            let mut beds = self.beds(&row).await?;
            for curve in &mut curves {
                let measured = beds.run(curve.protocol, &row, &self.load(&row, None, 0)).await?;
                say!("  {:<6} {}", table::label(curve.protocol), measured.line());
                curve.points.push((clients, measured));
                tokio::time::sleep(SETTLE).await;
            }
            beds.stop().await;
        }
        Ok(curves)
    }

    /// Starts a new cluster of each system, with the keys that the row needs.
    async fn beds(&self, row: &Row) -> Result<Beds, BenchError> {
        let mut beds = Beds(Vec::new());
        for system in [System::Etcd, System::Ours] {
            if !self.protocols.iter().any(|protocol| protocol.system() == system) {
                continue;
            }
            let mut bed = Bed::start(system, &self.setup, row.keys()).await?;
            if row.filled() {
                bed.fill(row.value_bytes, self.seed).await?;
            }
            beds.0.push(bed);
        }
        Ok(beds)
    }

    fn load(&self, row: &Row, rate: Option<f64>, round: usize) -> Load {
        // All sides of a round use the same seed.
        let seed = self.seed.wrapping_add(round as u64 * 1_000_003);
        Load {
            rate,
            scatter: row.placement == Placement::Random,
            warm_up: self.warm_up,
            ..Load::closed(row.workload, row.clients, row.value_bytes, self.measure, seed)
        }
    }
}

/// The clusters of a row.
struct Beds(Vec<Bed>);

impl Beds {
    async fn run(&mut self, protocol: Protocol, row: &Row, load: &Load) -> Result<Measured, BenchError> {
        let bed =
            self.0.iter_mut().find(|bed| bed.cluster.system == protocol.system()).ok_or_else(|| {
                BenchError::Unable(format!("row {} needs etcd: add it to --sides", row.name()))
            })?;
        bed.run(protocol, row.placement, row.connections(protocol), load).await
    }

    async fn stop(self) {
        for bed in self.0 {
            bed.cluster.stop().await;
        }
    }
}
