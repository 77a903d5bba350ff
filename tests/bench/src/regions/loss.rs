//! The time until writes resume after the region with the clock and the leaders is lost.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use kvcluster::Client;

use super::DISTANCES;
use super::world::{VALUE, World, failed};
use crate::cluster::Setup;
use crate::error::BenchError;
use crate::targets::{Line, Target};
use network::{Region, rule};

const WRITERS: usize = 8;
/// How long they write before the loss. By then the client knows its distances.
const BEFORE: Duration = Duration::from_secs(3);
const DEADLINE: Duration = Duration::from_secs(60);
const TARGET_SECONDS: f64 = 6.0;

pub async fn measure(setup: &Setup, tries: usize) -> Result<Line, BenchError> {
    let mut world = World::ours(setup, DISTANCES, &[rule("all/", &Region::ALL)], &[]).await?;
    let mut longest = Duration::ZERO;
    for number in 1..=tries {
        let client = world.client_in(Region::C).await?.with_deadline(DEADLINE);
        let start = Instant::now();
        while start.elapsed() < BEFORE {
            write(&client).await?;
        }
        let servers = world.cluster.servers.iter_mut().enumerate();
        let lost: Vec<_> = servers.filter(|(index, _)| Region::at(*index) == Region::A).collect();
        lost.iter().for_each(|(_, server)| server.freeze());
        let start = Instant::now();
        write(&client).await?;
        let took = start.elapsed();
        say!("  try {number}: a client in C writes again after {:.2} s", took.as_secs_f64());
        longest = longest.max(took);
        if number < tries {
            for (_, server) in lost {
                server.kill().await;
                server.restart()?;
            }
            world.cluster.settled().await?;
            world.cluster.follows_rules().await?;
        }
    }
    let name = format!("writes resume after the loss of A, longest of {tries}, s");
    Ok(Line::new(name, longest.as_secs_f64()).target(Target::AtMost(TARGET_SECONDS)))
}

async fn write(client: &Client) -> Result<(), BenchError> {
    let puts = (0..WRITERS).map(|writer| client.put(format!("all/{writer}"), VALUE));
    try_join_all(puts).await.map(drop).map_err(failed("a put"))
}
