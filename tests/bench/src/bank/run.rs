//! One run of the bank's clients on one side.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::BankOptions;
use super::choice::Chooser;
use super::teller::Teller;
use crate::bed::{Bed, Placement};
use crate::compare::Row;
use crate::error::BenchError;
use crate::link::{Failure, Links, Protocol};
use crate::recorder::latencies;
use crate::workload::{Operation, Workload, key};

/// Pause between single puts, and after a failure.
const PAUSE: Duration = Duration::from_millis(5);

/// The figures of a run.
#[derive(Debug, Serialize)]
pub struct Figures {
    pub transfers_per_second: f64,
    pub conflicts_per_transfer: f64,
    /// Latency of whole transfers, including their repeats.
    pub p50_millis: f64,
    pub p99_millis: f64,
    pub max_millis: f64,
    pub commit_p50_millis: f64,
    /// Latency of single puts during the run.
    pub put_p50_millis: f64,
    /// Includes those of the warm-up.
    pub failures: BTreeMap<Failure, u64>,
}

struct Tally {
    transfers: Histogram<u64>,
    commits: Histogram<u64>,
    puts: Histogram<u64>,
    conflicts: u64,
    failures: BTreeMap<Failure, u64>,
}

struct Run {
    links: Links,
    chooser: Arc<Chooser>,
    prefetch: bool,
    seed: u64,
    measured: Range<Instant>,
    tally: Mutex<Tally>,
}

/// Runs the clients against a cluster whose accounts are open.
pub async fn run(
    bed: &mut Bed,
    protocol: Protocol,
    chooser: Arc<Chooser>,
    options: &BankOptions,
    seed: u64,
) -> Result<Figures, BenchError> {
    let leader = bed.cluster.settled().await?;
    bed.find_leaders().await?;
    let connections = Row::of_curve(Workload::Put, options.clients).connections(protocol);
    let start = Instant::now() + Duration::from_secs_f64(options.times.warm_up);
    let (transfers, commits, puts) = (latencies(), latencies(), latencies());
    let run = Arc::new(Run {
        links: bed.links(protocol, Placement::Leader, connections, leader)?,
        chooser,
        prefetch: options.etcd_prefetch,
        seed,
        measured: start..start + Duration::from_secs_f64(options.times.seconds),
        tally: Mutex::new(Tally { transfers, commits, puts, conflicts: 0, failures: BTreeMap::new() }),
    });
    let mut clients: JoinSet<_> =
        (0..options.clients).map(|number| Arc::clone(&run).transfers(number)).collect();
    clients.spawn(Arc::clone(&run).puts(options.clients));
    clients.join_all().await;
    bed.cluster.alive()?;

    let tally = run.tally();
    let millis = |of: &Histogram<u64>, quantile| of.value_at_quantile(quantile) as f64 / 1000.0;
    Ok(Figures {
        transfers_per_second: tally.commits.len() as f64 / options.times.seconds,
        conflicts_per_transfer: tally.conflicts as f64 / tally.commits.len().max(1) as f64,
        p50_millis: millis(&tally.transfers, 0.5),
        p99_millis: millis(&tally.transfers, 0.99),
        max_millis: millis(&tally.transfers, 1.0),
        commit_p50_millis: millis(&tally.commits, 0.5),
        put_p50_millis: millis(&tally.puts, 0.5),
        failures: tally.failures.clone(),
    })
}

impl Run {
    async fn transfers(self: Arc<Self>, number: usize) {
        let (teller, mut random) = self.client(number);
        while Instant::now() < self.measured.end {
            let (accounts, amount) = (self.chooser.two(&mut random), random.random_range(1..=100));
            let on_conflict = || self.tally().conflicts += u64::from(self.is_measuring());
            let start = Instant::now();
            match teller.transfer(accounts, amount, on_conflict).await {
                Ok(_) if Instant::now() < self.measured.start => {}
                Ok(commit) => {
                    // A starved transfer only ends after the run. Its latency counts, but it adds no throughput.
                    record(&mut self.tally().transfers, start.elapsed());
                    if self.is_measuring() {
                        record(&mut self.tally().commits, commit);
                    }
                }
                Err(kind) => self.failed(kind).await,
            }
        }
    }

    /// Writes keys next to the accounts: in the same ranges, but without conflicts.
    async fn puts(self: Arc<Self>, number: usize) {
        let (teller, mut random) = self.client(number);
        while Instant::now() < self.measured.end {
            let account = self.chooser.one(&mut random);
            let put = Operation::Put([&key(account)[..], b"+"].concat().into(), "put".into());
            let start = Instant::now();
            match teller.call(account, put).await {
                Ok(_) if self.is_measuring() => record(&mut self.tally().puts, start.elapsed()),
                Ok(_) => {}
                Err(kind) => self.failed(kind).await,
            }
            sleep(PAUSE).await;
        }
    }

    fn client(&self, number: usize) -> (Teller<'_>, SmallRng) {
        let teller = Teller { links: &self.links, number, prefetch: self.prefetch };
        (teller, SmallRng::seed_from_u64(self.seed.wrapping_add(number as u64)))
    }

    async fn failed(&self, kind: Failure) {
        *self.tally().failures.entry(kind).or_default() += 1;
        sleep(PAUSE).await;
    }

    fn is_measuring(&self) -> bool {
        self.measured.contains(&Instant::now())
    }

    fn tally(&self) -> MutexGuard<'_, Tally> {
        self.tally.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn record(latencies: &mut Histogram<u64>, latency: Duration) {
    latencies.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX));
}
