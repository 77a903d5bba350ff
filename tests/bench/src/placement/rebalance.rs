//! Measures the latency of requests while new nodes take over replicas.

use std::sync::Arc;

use serde::Serialize;

use super::{CONNECTIONS_PER_NODE, MIB, filled, received};
use crate::bed::Placement;
use crate::cluster::{Cluster, Server, Setup};
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::{Load, run_during};
use crate::measure::{Measured, as_millis};
use crate::process::until_calm;
use crate::workload::Workload;

/// The nodes at the beginning. As many are added.
const NODES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Phase {
    Before,
    During,
    After,
}

#[derive(Debug, Serialize)]
pub struct Figures {
    phase: Phase,
    seconds: f64,
    /// The snapshots that the new nodes received.
    received_bytes: u64,
    measured: Measured,
}

/// Sends `rate` reads and writes per second to each of the first nodes: before, while and after the others join.
pub async fn measure(setup: &Setup, keys: usize, load: &Load, rate: f64) -> Result<Vec<Figures>, BenchError> {
    say!("\nrebalance");
    let mut bed = filled(setup, NODES, keys, load.seed).await?;
    let load = Load { workload: Workload::Mix50, rate: Some(rate * NODES as f64), scatter: true, ..*load };
    let (mut added, mut figures) = (Vec::new(), Vec::new());
    for number in 1..=NODES {
        added.push(bed.cluster.start_another(&format!("added-{number}")).await?);
    }
    let pids: Vec<_> = bed.cluster.servers.iter().chain(&added).map(Server::pid).collect();
    for phase in [Phase::Before, Phase::During, Phase::After] {
        until_calm(&pids).await;
        let leader = bed.cluster.settled().await?;
        let links = bed.links(Protocol::Unary, Placement::Random, CONNECTIONS_PER_NODE * NODES, leader)?;
        let (keys, before) = (Arc::clone(&bed.keys), received(&added).await);
        let work = async {
            if phase == Phase::During {
                return join(&mut bed.cluster, &added).await;
            }
            tokio::time::sleep(load.measure).await;
            Ok(())
        };
        let (outcome, joined) = run_during(work, links, keys, &load, &pids).await;
        // The end of a server explains more than the moves that failed because of it.
        added.iter_mut().try_for_each(Server::alive).and(bed.cluster.alive()).and(joined)?;
        figures.push(Figures {
            phase,
            seconds: outcome.elapsed.as_secs_f64(),
            received_bytes: received(&added).await.saturating_sub(before),
            measured: Measured::of(Protocol::Unary, &outcome, leader),
        });
    }
    bed.cluster.servers.extend(added);
    bed.cluster.stop().await;
    print(&figures);
    Ok(figures)
}

/// Adds the servers, and waits until they have their share.
async fn join(cluster: &mut Cluster, added: &[Server]) -> Result<(), BenchError> {
    for server in added {
        cluster.add_learner(server).await?;
    }
    cluster.placed(NODES + added.len()).await.map(drop)
}

fn print(rows: &[Figures]) {
    say!(
        "\n| moves | s | MiB received | op/s | p50 ms | p99 ms | p99.9 ms | p99 / before | p99 / after | errors |\n|---|{}",
        "--:|".repeat(9)
    );
    let at_rest = [rows.first(), rows.last()].map(|row| row.map_or(0, |row| row.measured.p99_micros));
    for Figures { phase, seconds, received_bytes, measured } in rows {
        let [to_before, to_after] = at_rest.map(|micros| measured.p99_micros as f64 / micros as f64);
        say!(
            "| {} | {seconds:.1} | {:.0} | {:.0} | {} | {} | {} | {to_before:.2} | {to_after:.2} | {} |",
            format!("{phase:?}").to_lowercase(),
            *received_bytes as f64 / MIB,
            measured.operations_per_second,
            as_millis(measured.p50_micros),
            as_millis(measured.p99_micros),
            as_millis(measured.p999_micros),
            measured.errors(),
        );
    }
    for Figures { phase, measured, .. } in rows.iter().filter(|row| row.measured.errors() > 0) {
        say!("{phase:?}: {}", measured.breakdown());
    }
}
