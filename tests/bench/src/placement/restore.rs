//! Measures how long six nodes need to restore the copies of a seventh.

use std::time::Instant;

use serde::Serialize;

use super::{FILL_VALUE, MIB, filled, loopback, received};
use crate::cluster::{Ranges, Setup};
use crate::disk;
use crate::error::BenchError;

const NODES: usize = 7;

#[derive(Debug, Serialize)]
pub struct Figures {
    /// The replicas that were lost.
    replicas: usize,
    /// The size of their values.
    lost_bytes: usize,
    /// The snapshots that the other nodes received.
    received_bytes: u64,
    /// From the kill until all ranges have their copies.
    seconds: f64,
    /// The time to write and sync `lost_bytes`.
    disk_seconds: f64,
    /// The time to send them over loopback.
    network_seconds: f64,
}

/// Kills a node that does not lead the system range, and removes it as gone.
pub async fn measure(setup: &Setup, keys: usize, seed: u64) -> Result<Figures, BenchError> {
    say!("\nrestore");
    let mut bed = filled(setup, NODES, keys, seed).await?;
    let leader = bed.cluster.settled().await?;
    let lost = (leader + 1) % NODES;
    let ranges = Ranges::of(&bed.cluster)?.list().await?;
    let held = ranges.iter().enumerate().filter(|(_, range)| range.voters.contains(&(lost as u64 + 1)));
    let held: Vec<_> = held.map(|(at, _)| bed.keys.start_of(at + 1) - bed.keys.start_of(at)).collect();
    let lost_bytes = held.iter().sum::<usize>() * FILL_VALUE;
    let before = received(&bed.cluster.servers)
        .await
        .saturating_sub(received(&bed.cluster.servers[lost..=lost]).await);

    let start = Instant::now();
    bed.cluster.lose(lost, leader).await?;
    bed.cluster.repaired(NODES - 1).await?;
    let seconds = start.elapsed().as_secs_f64();
    let received_bytes = received(&bed.cluster.servers).await.saturating_sub(before);
    bed.cluster.stop().await;

    let figures = Figures {
        replicas: held.len(),
        lost_bytes,
        received_bytes,
        seconds,
        disk_seconds: lost_bytes as f64 / disk::speed(&setup.folder, lost_bytes).await?,
        network_seconds: loopback::seconds(lost_bytes).await?,
    };
    figures.print();
    Ok(figures)
}

impl Figures {
    fn print(&self) {
        let Figures { replicas, seconds, disk_seconds, network_seconds, .. } = self;
        let (lost, received) = (self.lost_bytes as f64 / MIB, self.received_bytes as f64 / MIB);
        say!(
            "\n| replicas lost | MiB lost | MiB received | s | MiB/s | disk s | network s | s / bound |\n|{}",
            "--:|".repeat(8)
        );
        say!(
            "| {replicas} | {lost:.0} | {received:.0} | {seconds:.2} | {:.0} | {disk_seconds:.2} \
             | {network_seconds:.2} | {:.1} |",
            lost / seconds,
            seconds / disk_seconds.max(*network_seconds),
        );
    }
}
