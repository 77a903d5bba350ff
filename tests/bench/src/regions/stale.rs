//! The share of stale gets that stay in the region of a reader.

use std::time::{Duration, Instant};

use kvcluster::{Client, Consistency, ReadFrom};
use proto::admin::v1::Rule;
use tokio::task::JoinSet;
use tokio::time::interval;

use super::DISTANCES;
use super::world::{VALUE, World, failed};
use crate::cluster::Setup;
use crate::error::BenchError;
use crate::targets::{Line, Target};
use network::Region::{A, C};
use network::rule;

const KEY: &str = "read/key";
/// How old a read may be.
const BOUND: Duration = Duration::from_secs(1);
/// Gets begin at a fixed rate. If each waited for the one before, the slow ones would count too little.
const INTERVAL: Duration = Duration::from_millis(5);
/// The key changes once for this many gets.
const GETS_PER_PUT: u32 = 20;
const SHOWN_RUNS: usize = 10;
const TARGET_PERCENT: f64 = 99.0;

pub async fn measure(setup: &Setup, time: Duration) -> Result<Line, BenchError> {
    let rules = [Rule { readers: vec![C.name()], ..rule("read/", &[A]) }];
    let mut world = World::ours(setup, DISTANCES, &rules, &[]).await?;
    let client = world.client_in(C).await?;
    client.put(KEY, VALUE).await.map_err(failed("a put"))?;
    let stale = client.with_consistency(Consistency::Stale(BOUND)).with_reads_from(ReadFrom::Nearest);
    // The first read of an idle copy has to ask the leader, and so do all that arrive meanwhile.
    stale.value(KEY).await.map_err(failed("a get"))?;
    let (mut gets, mut puts, mut ticks) = (JoinSet::new(), JoinSet::new(), interval(INTERVAL));
    let count = time.div_duration_f64(INTERVAL).ceil().max(1.0);
    for number in 0..count as u32 {
        ticks.tick().await;
        let get = time_of_get(stale.clone());
        gets.spawn(async move { (number, get.await) });
        if number % GETS_PER_PUT == 0 {
            let client = client.clone();
            puts.spawn(async move { client.put(KEY, VALUE).await });
        }
    }
    let mut times = gets.join_all().await;
    times.sort_unstable();
    print_runs(&times);
    let stayed = times.iter().filter(|(_, took)| has_stayed(*took)).count();
    world.cluster.alive()?;
    puts.join_all().await.into_iter().try_for_each(|put| put.map(drop)).map_err(failed("a put"))?;
    say!("  {stayed} of {count} gets were answered faster than a trip to another region");
    let percent = 100.0 * stayed as f64 / count;
    Ok(Line::new("stale gets that stay in the reader's region, %", percent)
        .target(Target::AtLeast(TARGET_PERCENT)))
}

/// Returns how long a get takes, if it succeeds.
async fn time_of_get(client: Client) -> Option<Duration> {
    let begun = Instant::now();
    client.value(KEY).await.ok().map(|_| begun.elapsed())
}

/// Returns true if a get was answered sooner than the nearest other region could.
fn has_stayed(took: Option<Duration>) -> bool {
    took.is_some_and(|took| took < DISTANCES.between(A, C))
}

/// Prints the first runs of gets that have not stayed. A pause of this machine shows as times that fall to the limit.
fn print_runs(times: &[(u32, Option<Duration>)]) {
    let runs = times.chunk_by(|one, next| has_stayed(one.1) == has_stayed(next.1));
    for run in runs.filter(|run| !has_stayed(run[0].1)).take(SHOWN_RUNS) {
        let ((number, first), (_, last)) = (run[0], run[run.len() - 1]);
        say!("  at {:.2?}: {} gets, from {first:.0?} to {last:.0?}", INTERVAL * number, run.len());
    }
}
