//! Measures the time from a put to its event, with one watch at half of etcd's peak.

use std::time::Instant;

use hdrhistogram::Histogram;

use super::readers::Readers;
use super::streams::Opening;
use super::{KEYS, put};
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::load::Load;
use crate::measure::{Spread, as_millis};
use crate::recorder::latencies;
use crate::targets::{Line, Target};

/// Maximum number of concurrent puts at half of the peak.
const PACED_CLIENTS: usize = 512;
/// Where the watch is, and how many servers after the leader that is.
const PLACES: [(&str, usize); 2] = [("leader", 0), ("follower", 1)];

pub async fn measure(setup: &Setup, load: &Load, runs: usize) -> Result<Vec<Line>, BenchError> {
    let mut etcd = Bed::start(System::Etcd, setup, KEYS).await?;
    let mut ours = Bed::start(System::Ours, setup, KEYS).await?;
    let rate = (put(&mut etcd, "Etcd peak", load).await?.operations_per_second / 2.0).max(1.0);
    let load = Load { rate: Some(rate), clients: PACED_CLIENTS, ..*load };
    let mut lines = Vec::new();
    for place in PLACES {
        let (mut of_etcd, mut of_ours) = (Vec::new(), Vec::new());
        for _ in 0..runs {
            of_etcd.push(run(&mut etcd, place, &load).await?);
            of_ours.push(run(&mut ours, place, &load).await?);
        }
        let millis = |runs: &[Histogram<u64>], quantile| {
            Spread::of(runs.iter().map(|run| run.value_at_quantile(quantile) as f64 / 1000.0)).median
        };
        let line = |name, quantile| {
            let name = format!("put to event at {rate:.0} puts/s, watch on the {}: {name} in ms", place.0);
            Line::new(name, millis(&of_ours, quantile)).beside(millis(&of_etcd, quantile))
        };
        lines.extend([line("p50", 0.5), line("p99", 0.99).target(Target::AtMost(millis(&of_etcd, 0.99)))]);
    }
    etcd.cluster.stop().await;
    ours.cluster.stop().await;
    Ok(lines)
}

/// Returns the times in microseconds. They count from when a put was due, so that a stall shows in all that it delays.
async fn run(
    bed: &mut Bed,
    (place, offset): (&str, usize),
    load: &Load,
) -> Result<Histogram<u64>, BenchError> {
    let server = (bed.cluster.settled().await? + offset) % bed.cluster.servers.len();
    let readers =
        Readers::open(&bed.cluster, Opening { server: Some(server), ..Opening::default() }, 1).await?;
    bed.keys.journal.open();
    put(bed, &format!("{:?} {place}", bed.cluster.system), load).await?;
    let writes = bed.keys.journal.close();
    let history = readers.finish(&writes).await?;
    let warm = writes.iter().map(|write| write.due).min().unwrap_or_else(Instant::now) + load.warm_up;
    let mut times = latencies();
    for write in writes.iter().filter(|write| write.due >= warm) {
        if let Some(delivery) = history.delivery(write) {
            times.saturating_record((delivery - write.due).as_micros() as u64);
        }
    }
    let [p50, p99] = [0.5, 0.99].map(|quantile| as_millis(times.value_at_quantile(quantile)));
    say!("  {:<15} {:9} events p50 {p50:>6} p99 {p99:>7} ms", "", times.len());
    Ok(times)
}
