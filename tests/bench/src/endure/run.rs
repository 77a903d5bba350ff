//! One long run: writes, and then gets.

use std::time::{Duration, Instant};

use proto::admin::v1::Range;
use serde::Serialize;

use super::terms::Terms;
use super::{EndureOptions, Part};
use crate::bed::{Bed, Placement};
use crate::cluster::{Ranges, Setup, System};
use crate::compare::Row;
use crate::disk;
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::Load;
use crate::measure::{Measured, as_millis, list_failures};
use crate::process::{until_calm, until_idle};
use crate::workload::Workload;

const CLIENTS: usize = 256;
const VALUE: usize = 256;
/// The size of a key and its value.
pub(super) const PUT_BYTES: usize = 16 + VALUE;
/// How long old versions are kept while keys are overwritten.
const RETENTION: Duration = Duration::from_secs(60);
/// How much longer KvCluster keeps the history of etcd's keys, after it has been compacted.
const ETCD_GRACE: Duration = Duration::from_secs(60);
/// New keys are drawn from so many times the overwritten ones, so that few are drawn twice.
const SPARSE: usize = 50;
/// The keys that gets on small data ask for.
const FEW_KEYS: usize = 100_000;
/// The longest measurement of gets.
const GETS: Duration = Duration::from_secs(5);
/// Gets go on for so many intervals before they count as settled. With their warm-ups, that outlasts the retention time
/// by default. Sweeps of the last garbage go on for some minutes more.
const SETTLING: u32 = 3;
/// How often settled gets take turns with those on small data. The speed of a machine varies from minute to minute.
const ROUNDS: usize = 3;
/// How often settled gets are measured at most while leaders move. After a rest, these spread within seconds.
const TRIES: usize = 3;

/// The figures of one interval. Sizes are those of the largest server.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Sample {
    /// When the interval ended.
    pub(super) seconds: f64,
    pub(super) puts: Measured,
    pub(super) disk_bytes: u64,
    /// 0 with etcd's API, and before the first split.
    pub(super) largest_range_bytes: u64,
    /// The new terms of all ranges, including planned transfers. A range only counts after the interval of its split.
    pub(super) elections: u64,
}

/// Gets per second.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Gets {
    /// Right after the writes. The cache is empty, and their last garbage is still being removed.
    pub(super) at_once: LargeGets,
    /// After more gets have filled the cache, and the retention time has passed.
    pub(super) settled: Vec<Round>,
}

/// Gets per second on two clusters, one after the other.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct Round {
    /// In a cluster whose data fit into the cache.
    pub(super) small: f64,
    pub(super) large: LargeGets,
}

/// Gets per second on the data that a run has written.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct LargeGets {
    /// Of the keys that the writes were drawn from.
    pub(super) drawn: f64,
    /// Of keys between those.
    pub(super) absent: f64,
}

/// All figures of a run.
#[derive(Debug, Serialize)]
pub(super) struct Run {
    pub(super) part: Part,
    pub(super) side: String,
    pub(super) servers: usize,
    pub(super) keys: usize,
    /// How long overwritten versions are kept.
    pub(super) retention_seconds: u64,
    pub(super) samples: Vec<Sample>,
    /// What the disk has written during the puts, if it tells.
    pub(super) device_bytes: Option<u64>,
    pub(super) gets: Gets,
}

impl Run {
    pub(super) async fn measure(
        options: &EndureOptions,
        part: Part,
        side: &str,
        system: System,
        setup: &Setup,
        seed: u64,
    ) -> Result<Self, BenchError> {
        let small_setup = Setup { name: "small", ..setup.clone() };
        let (mut setup, interval) = (setup.clone(), Duration::from_secs_f64(options.interval));
        let (keys, minutes) = match part {
            Part::Overwrite => (options.keys, 30.0),
            Part::Insert => (options.keys.saturating_mul(SPARSE), 10.0),
        };
        let is_etcd_api = system == System::Etcd || options.protocol == Protocol::Etcd;
        let (flag, retention) = match (system, is_etcd_api) {
            (System::Ours, true) => ("etcd-retention", RETENTION + ETCD_GRACE),
            _ => ("retention", RETENTION),
        };
        if part == Part::Overwrite {
            setup.node_arguments.push(format!("--{flag}={}s", RETENTION.as_secs()));
        }
        let start_bed = async |setup, keys| match is_etcd_api {
            true => Bed::start_as_etcd(system, setup, keys).await,
            false => Bed::start(system, setup, keys).await,
        };
        // Each client counts on from the seed. With the same one, gets would ask for the keys of the first puts.
        let mut seeds = (0..).step_by(CLIENTS).map(|offset| seed.wrapping_add(offset));
        let mut run = async |bed: &mut Bed, workload, measure| {
            let protocol = match workload {
                _ if is_etcd_api => Protocol::Etcd,
                Workload::Put => options.protocol,
                _ => Protocol::Batch,
            };
            run(bed, protocol, workload, measure, seeds.next().unwrap_or(seed)).await
        };
        let short = interval.min(GETS);
        let mut bed = start_bed(&setup, keys).await?;
        let mut terms = Terms::of(bed.cluster.term().await, &ranges(&bed).await?);
        let (start, mut samples) = (Instant::now(), Vec::new());
        let written_before = disk::written(&setup.folder);
        while start.elapsed().as_secs_f64() < 60.0 * options.minutes.unwrap_or(minutes) {
            let puts = run(&mut bed, Workload::Put, interval).await?;
            let sample = Sample::of(&bed, start.elapsed(), puts, &mut terms).await?;
            say!("{}", sample.line());
            samples.push(sample);
        }
        let device_bytes =
            written_before.and_then(|before| disk::written(&setup.folder)?.checked_sub(before));
        until_calm(&bed.cluster.pids()).await;
        let at_once = LargeGets::measure(async |workload| run(&mut bed, workload, short).await).await?;
        for _ in 0..SETTLING {
            let gets = run(&mut bed, Workload::Get, interval).await?;
            say!("{}", line(start.elapsed().as_secs_f64(), "gets", &gets, ""));
        }

        let mut settled = Vec::new();
        for _ in 0..ROUNDS {
            // What the large cluster still does in the background would slow the small one down, too.
            until_idle(&bed.cluster.pids()).await;
            let undisturbed =
                async |workload| undisturbed(&mut bed, async |bed| run(bed, workload, short).await).await;
            let large = LargeGets::measure(undisturbed).await?;
            // In a new cluster, as in `compare`, the data are still in the memtable. That is the fastest case.
            let mut other = start_bed(&small_setup, FEW_KEYS.min(keys)).await?;
            other.fill(VALUE, seed).await?;
            let small = run(&mut other, Workload::Get, short).await?.operations_per_second;
            other.cluster.stop().await;
            settled.push(Round { small, large });
        }
        bed.cluster.stop().await;
        let gets = Gets { at_once, settled };
        let (side, retention_seconds) = (side.to_owned(), retention.as_secs());
        Ok(Run { part, side, servers: setup.servers, keys, retention_seconds, samples, device_bytes, gets })
    }
}

impl LargeGets {
    async fn measure(
        mut run: impl AsyncFnMut(Workload) -> Result<Measured, BenchError>,
    ) -> Result<Self, BenchError> {
        let drawn = run(Workload::Get).await?.operations_per_second;
        Ok(Self { drawn, absent: run(Workload::GetAbsent).await?.operations_per_second })
    }
}

impl Sample {
    async fn of(bed: &Bed, elapsed: Duration, puts: Measured, terms: &mut Terms) -> Result<Self, BenchError> {
        let ranges = ranges(bed).await?;
        Ok(Sample {
            seconds: elapsed.as_secs_f64(),
            puts,
            disk_bytes: bed.cluster.servers.iter().map(|of| disk::used(&of.plan.data)).max().unwrap_or(0),
            largest_range_bytes: ranges.iter().map(|range| range.approximate_bytes).max().unwrap_or(0),
            elections: terms.advance(Terms::of(bed.cluster.term().await, &ranges)),
        })
    }

    fn line(&self) -> String {
        let sizes = format!(
            "  disk {:5} MiB  memory {:4} MiB  largest range {:4} MiB  elections {}",
            self.disk_bytes >> 20,
            self.puts.rss_bytes >> 20,
            self.largest_range_bytes >> 20,
            self.elections,
        );
        line(self.seconds, "puts", &self.puts, &sizes)
    }
}

/// Measures again if leaders have moved meanwhile, because the load would not follow them as a client does.
async fn undisturbed(
    bed: &mut Bed,
    mut measure: impl AsyncFnMut(&mut Bed) -> Result<Measured, BenchError>,
) -> Result<Measured, BenchError> {
    for _ in 1..TRIES {
        let measured = measure(bed).await?;
        if !bed.have_leaders_moved().await? {
            return Ok(measured);
        }
        say!("  leaders moved during {:.0} gets/s: measuring again", measured.operations_per_second);
    }
    measure(bed).await
}

async fn ranges(bed: &Bed) -> Result<Vec<Range>, BenchError> {
    match bed.cluster.api {
        System::Etcd => Ok(Vec::new()),
        System::Ours => Ranges::of(&bed.cluster)?.list().await,
    }
}

/// Describes the `operations` of an interval that ended after `seconds`, with more `columns` before its failures.
fn line(seconds: f64, operations: &str, measured: &Measured, columns: &str) -> String {
    let (rate, p99) = (measured.operations_per_second, as_millis(measured.p99_micros));
    format!(
        "{seconds:5.0} s {rate:7.0} {operations}/s  p99 {p99:>7} ms{columns}{}",
        list_failures(&measured.failures)
    )
}

async fn run(
    bed: &mut Bed,
    protocol: Protocol,
    workload: Workload,
    measure: Duration,
    seed: u64,
) -> Result<Measured, BenchError> {
    let load = Load {
        // Reads fill the cache first. All writes have to count.
        warm_up: if workload == Workload::Put { Duration::ZERO } else { measure / 2 },
        ..Load::closed(workload, CLIENTS, VALUE, measure, seed)
    };
    bed.run(protocol, Placement::Leader, Row::of_curve(workload, CLIENTS).connections(protocol), &load).await
}
