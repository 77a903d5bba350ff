//! Measures how long a watch needs for the changes that it has missed in a large span.

use std::time::Instant;

use bytes::Bytes;

use super::readers::Readers;
use super::streams::Opening;
use super::{VALUE, write};
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::journal::{Write, newest};
use crate::process::until_calm;
use crate::targets::{Line, Target};

/// If few keys have changed, it is one in this many.
const FEW: usize = 1_000;
/// A node flushes its data after 40 MiB of writes.
const PADDING_MEBIBYTES: usize = 50;
const TARGET_SECONDS: f64 = 3.0;

pub async fn measure(setup: &Setup, keys: usize, seed: u64) -> Result<Vec<Line>, BenchError> {
    let mut bed = Bed::start(System::Ours, setup, keys).await?;
    // Only yields a version to watch from.
    let first = write_every(&mut bed, keys, seed).await?;
    let all = write_every(&mut bed, 1, seed).await?;
    let few = write_every(&mut bed, FEW, seed).await?;
    // A restart makes the nodes forget their recent changes, so that they have to scan. But they would list again what
    // they replay from the log, so writes outside of the span first force a flush.
    let padding = (Bytes::from_static(b"padding"), Bytes::from(vec![0; 1 << 20]));
    for _ in 0..PADDING_MEBIBYTES {
        write(&bed.cluster, vec![padding.clone()]).await?;
    }
    until_calm(&bed.cluster.pids()).await;
    let follower = (bed.cluster.restart().await? + 1) % bed.cluster.servers.len();
    until_calm(&bed.cluster.pids()).await;
    let mut lines = Vec::new();
    for (after, missed) in [(newest(&all), few.clone()), (newest(&first), [all, few].concat())] {
        let (opening, start) =
            (Opening { server: Some(follower), after: Some(after), ..Opening::default() }, Instant::now());
        let history = Readers::open(&bed.cluster, opening, 1).await?.finish(&missed).await?;
        let seconds = (history.last_delivery - start).as_secs_f64();
        say!("  {} events in {seconds:.2} s", history.deliveries());
        let name = format!("catching up on {} changes in {keys} keys, on a follower: s", missed.len());
        lines.push(Line::new(name, seconds).target(Target::AtMost(TARGET_SECONDS)));
    }
    bed.cluster.stop().await;
    Ok(lines)
}

async fn write_every(bed: &mut Bed, step: usize, seed: u64) -> Result<Vec<Write>, BenchError> {
    let leader = bed.cluster.settled().await?;
    bed.keys.journal.open();
    bed.write_every(step, leader, VALUE, seed).await?;
    Ok(bed.keys.journal.close())
}
