//! Measures the CPU time and the memory of servers whose ranges have no load.

use std::time::{Duration, Instant};

use serde::Serialize;

use super::{KEYS, VALUE};
use crate::bed::Bed;
use crate::cluster::{Ranges, Setup, System};
use crate::error::BenchError;
use crate::process::{Usage, until_calm};

#[derive(Debug, Serialize)]
pub struct Figures {
    seconds: f64,
    /// The ranges that sent no heartbeats at the end.
    resting: usize,
    servers: Vec<Usage>,
}

/// Writes keys to all ranges, and then watches the servers for `time`.
pub async fn measure(setup: &Setup, time: Duration, seed: u64) -> Result<Figures, BenchError> {
    say!("\nidle");
    let mut bed = Bed::start(System::Ours, setup, KEYS).await?;
    bed.fill(VALUE, seed).await?;
    let pids = bed.cluster.pids();
    until_calm(&pids).await;
    let before: Vec<_> = pids.iter().map(|pid| Usage::of(*pid)).collect();
    let start = Instant::now();
    tokio::time::sleep(time).await;
    let servers: Vec<_> =
        pids.iter().zip(before).map(|(pid, before)| Usage::of(*pid).since(before)).collect();
    let seconds = start.elapsed().as_secs_f64();
    bed.cluster.alive()?;
    let resting = Ranges::of(&bed.cluster)?.list().await?.iter().filter(|range| range.resting).count();
    say!("  {resting} of {} ranges rest", setup.ranges);
    for usage in &servers {
        say!(
            "  {:.1} % of a core, VmRSS {} MiB, RssAnon {} MiB, peak RSS {} MiB, {:.0} B/s written",
            100.0 * Duration::from_micros(usage.cpu_micros).as_secs_f64() / seconds,
            usage.rss_bytes >> 20,
            usage.rss_anon_bytes >> 20,
            usage.rss_most_bytes >> 20,
            usage.written_bytes as f64 / seconds,
        );
    }
    bed.cluster.stop().await;
    Ok(Figures { seconds, resting, servers })
}
