//! Compares the throughput of one range with that of many, and with that of another program.

use std::path::PathBuf;

use serde::Serialize;

use super::KEYS;
use crate::bed::{Bed, Placement, SETTLE};
use crate::cluster::cgroup::Quota;
use crate::cluster::{Setup, System};
use crate::compare::Row;
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::Load;
use crate::measure::{Measured, Spread};

/// All runs of one side of a row.
#[derive(Debug, Serialize)]
pub struct Figures {
    row: String,
    side: String,
    runs: Vec<Measured>,
    /// Throughput relative to that of one range in the same round.
    ratio: Spread,
}

/// Returns the name and the setup of each side. The first one has one range.
pub fn sides(setup: &Setup, other: Option<PathBuf>) -> Vec<(String, Setup)> {
    let one = Setup { ranges: 1, ..setup.clone() };
    let mut sides = vec![("1 range".to_owned(), one.clone())];
    if setup.ranges > 1 {
        sides.push((format!("{} ranges", setup.ranges), Setup { name: "many", ..setup.clone() }));
    }
    sides.extend(other.map(|kv_node| ("other".to_owned(), Setup { name: "other", kv_node, ..one })));
    sides
}

/// Starts a cluster for each side, and runs the load on them in turn. Each server may use `share` of a core.
pub async fn measure(
    sides: &[(String, Setup)],
    protocol: Protocol,
    load: &Load,
    rounds: usize,
    share: Option<f64>,
) -> Result<Vec<Figures>, BenchError> {
    let row = Row::of_curve(load.workload, load.clients);
    say!("\n{}", row.name());
    // Dropped after the servers, because only an empty cgroup can be removed.
    let mut quotas = Vec::new();
    let (mut beds, mut figures) = (Vec::new(), Vec::new());
    for (side, setup) in sides {
        let mut bed = Bed::start(System::Ours, setup, KEYS).await?;
        if row.filled() {
            bed.fill(load.value_bytes, load.seed).await?;
        }
        for pid in bed.cluster.pids() {
            quotas.extend(share.map(|share| Quota::hold(pid, share)).transpose()?);
        }
        beds.push(bed);
        figures.push(Figures {
            row: row.name(),
            side: side.clone(),
            runs: Vec::new(),
            ratio: Spread::of([]),
        });
    }
    for _ in 0..rounds {
        for (bed, figures) in beds.iter_mut().zip(&mut figures) {
            let measured = bed.run(protocol, Placement::Leader, row.connections(protocol), load).await?;
            say!("  {:<12} {}", figures.side, measured.line());
            figures.runs.push(measured);
            tokio::time::sleep(SETTLE).await;
        }
    }
    let rates = |side: &Figures| side.runs.iter().map(|run| run.operations_per_second).collect::<Vec<_>>();
    let base = figures.first().map(rates).unwrap_or_default();
    for side in &mut figures {
        side.ratio = Spread::of(rates(side).iter().zip(&base).map(|(rate, base)| rate / base));
        let (Spread { median, least, most }, rate) = (side.ratio, Spread::of(rates(side)).median);
        say!("{}, {}: {rate:.0} op/s, {median:.2} x one range ({least:.2}-{most:.2})", side.row, side.side);
    }
    for bed in beds {
        bed.cluster.stop().await;
    }
    Ok(figures)
}
