//! Counts the elections of a cluster whose regions are far apart, and in which nothing fails.

use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::world::{VALUE, World};
use crate::cluster::{Ranges, Setup};
use crate::error::BenchError;
use crate::targets::{Line, Target};
use network::Region::{A, B, C};
use network::{Distances, rule};

const ROUND_TRIP: Duration = Duration::from_millis(150);
const PREFIXES: [&str; 3] = ["a/", "b/", "c/"];
/// Concurrent puts under each prefix. Without them, the ranges would rest and send no heartbeats.
const WRITERS: usize = 8;

pub async fn measure(setup: &Setup, time: Duration) -> Result<Line, BenchError> {
    let orders = [[A, B, C], [B, C, A], [C, A, B]];
    let rules: Vec<_> = PREFIXES.iter().zip(&orders).map(|(prefix, regions)| rule(prefix, regions)).collect();
    let mut world = World::ours(setup, Distances([ROUND_TRIP; 3]), &rules, &[]).await?;
    let (client, ranges) = (world.client_in(A).await?, Ranges::of(&world.cluster)?);
    // A transfer for balance begins a term, too.
    ranges.leaders(ranges.list().await?.len(), Vec::new()).await?;
    let (before, start) = (terms(&world, &ranges).await?, Instant::now());
    let (mut written, mut failed) = (0, 0);
    while start.elapsed() < time {
        let keys =
            PREFIXES.iter().flat_map(|prefix| (0..WRITERS).map(move |writer| format!("{prefix}{writer}")));
        for put in join_all(keys.map(|key| client.put(key, VALUE))).await {
            *(if put.is_ok() { &mut written } else { &mut failed }) += 1_u64;
        }
        world.cluster.alive()?;
    }
    let elections = terms(&world, &ranges).await?.saturating_sub(before);
    say!("  {elections} new terms, {written} puts, {failed} failed");
    let name = format!("elections in {} s at {} ms", time.as_secs(), ROUND_TRIP.as_millis());
    Ok(Line::new(name, elections as f64).target(Target::AtMost(0.0)))
}

/// Returns the sum of the terms of all ranges, including the system range.
async fn terms(world: &World, ranges: &Ranges) -> Result<u64, BenchError> {
    Ok(world.cluster.term().await + ranges.list().await?.iter().map(|range| range.term).sum::<u64>())
}
