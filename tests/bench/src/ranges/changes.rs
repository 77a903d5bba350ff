//! Measures the latency of requests while ranges are split and change their leaders.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

use super::KEYS;
use crate::bed::{Bed, Placement};
use crate::cluster::{Ranges, Setup, System};
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::{Load, run_during};
use crate::measure::{Measured, as_millis};
use crate::workload::key;

/// The pause after each change.
const PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of concurrent operations at half of the peak.
const PACED_CLIENTS: usize = 2_048;
const CONNECTIONS: usize = 12;

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Phase {
    Steady,
    Splits,
    Transfers,
}

#[derive(Debug, Serialize)]
pub struct Figures {
    phase: Phase,
    changes: usize,
    /// Offered operations per second.
    rate: f64,
    measured: Measured,
}

/// Sends half of the peak load to random servers: without changes, during splits, and during transfers.
pub async fn measure(setup: &Setup, protocol: Protocol, load: &Load) -> Result<Vec<Figures>, BenchError> {
    say!("\nchanges");
    let mut bed = Bed::start(System::Ours, setup, KEYS).await?;
    bed.fill(load.value_bytes, load.seed).await?;
    let load = Load { scatter: true, ..*load };
    let rate = (bed.run(protocol, Placement::Random, CONNECTIONS, &load).await?.operations_per_second / 2.0)
        .max(1.0);
    let load = Load { rate: Some(rate), clients: PACED_CLIENTS, ..load };
    let (ranges, mut figures) = (Ranges::of(&bed.cluster)?, Vec::new());
    for phase in [Phase::Steady, Phase::Splits, Phase::Transfers] {
        let leader = bed.cluster.settled().await?;
        let links = bed.links(protocol, Placement::Random, CONNECTIONS, leader)?;
        let work = change(&ranges, phase, &load);
        let (outcome, changes) =
            run_during(work, links, Arc::clone(&bed.keys), &load, &bed.cluster.pids()).await;
        bed.cluster.alive()?;
        let (changes, measured) = (changes?, Measured::of(protocol, &outcome, leader));
        let name = format!("{phase:?} ({changes})");
        say!("  {name:<15} {}  max {} ms", measured.line(), as_millis(measured.max_micros));
        figures.push(Figures { phase, changes, rate, measured });
    }
    bed.cluster.stop().await;
    Ok(figures)
}

/// Changes random ranges for the measured time. Returns the number of changes.
async fn change(ranges: &Ranges, phase: Phase, load: &Load) -> Result<usize, BenchError> {
    let (listed, mut random) = (ranges.list().await?, SmallRng::seed_from_u64(load.seed));
    let (start, mut changes) = (Instant::now(), 0);
    while start.elapsed() < load.measure {
        match (phase, listed.choose(&mut random)) {
            (Phase::Splits, _) => {
                ranges.split(&[key(random.random_range(1..KEYS))]).await?;
                changes += 1;
            }
            (Phase::Transfers, Some(range)) => {
                ranges.transfer(range.id).await?;
                changes += 1;
            }
            (Phase::Steady | Phase::Transfers, _) => {}
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(changes)
}
