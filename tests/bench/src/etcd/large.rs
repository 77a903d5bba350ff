//! Measures what much data does to the memory of nodes and to the rate of puts.

use std::time::Instant;

use super::EtcdOptions;
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::load::Load;
use crate::measure::Spread;
use crate::process::{Usage, until_calm};
use crate::targets::{Line, Target};
use crate::workload::Workload;

const VALUE: usize = 4096;
const MEBIBYTE: f64 = (1 << 20) as f64;
const MEMORY_FLAG: &str = "--memory-bytes";

pub async fn measure(options: &EtcdOptions, setup: &Setup, load: &Load) -> Result<Vec<Line>, BenchError> {
    let mut setup = Setup { servers: options.large_nodes.into(), ..setup.clone() };
    // Otherwise, a node sizes its caches by the memory of the machine.
    if !setup.node_arguments.iter().any(|given| given.starts_with(MEMORY_FLAG)) {
        setup.node_arguments.push(format!("{MEMORY_FLAG}=1GiB"));
    }
    let keys = (options.large_gib * 1024.0 * MEBIBYTE / VALUE as f64).ceil() as usize;
    let mut load = Load { value_bytes: VALUE, ..load.clone() };
    let mut bed = Bed::start_as_etcd(System::Ours, &setup, keys).await?;
    let first = median(options, &mut bed, "puts at first", Workload::Put, &mut load).await?;

    let (start, pids) = (Instant::now(), bed.cluster.pids());
    let filled = bed.fill(VALUE, load.seed).await;
    bed.cluster.alive().and(filled)?;
    say!("  wrote {keys} keys in {:.0} s", start.elapsed().as_secs_f64());
    until_calm(&pids).await;
    // The gets fill the caches.
    let gets = median(options, &mut bed, "gets", Workload::Get, &mut load).await?;
    let last = median(options, &mut bed, "puts at last", Workload::Put, &mut load).await?;
    let peak = pids.into_iter().map(|pid| Usage::of(pid).rss_most_bytes).max().unwrap_or_default();
    bed.cluster.stop().await;

    let data = format!("{} GiB on {} nodes", options.large_gib, setup.servers);
    Ok(vec![
        Line::new(format!("{data}: peak MiB of the largest"), peak as f64 / MEBIBYTE)
            .target(Target::AtMost(1024.0)),
        Line::new(format!("{data}: puts/s relative to the beginning"), last / first)
            .target(Target::AtLeast(0.7)),
        Line::new(format!("{data}: puts/s"), last),
        Line::new(format!("{data}: gets/s"), gets),
    ])
}

async fn median(
    options: &EtcdOptions,
    bed: &mut Bed,
    name: &str,
    workload: Workload,
    load: &mut Load,
) -> Result<f64, BenchError> {
    let mut rates = Vec::new();
    for _ in 0..options.runs {
        // With the same seed, a run would find the keys of the last one in the cache.
        *load = Load { workload, seed: load.seed.wrapping_add(load.clients as u64), ..load.clone() };
        rates.push(options.rate(bed, name, load).await?.operations_per_second);
    }
    Ok(Spread::of(rates).median)
}
