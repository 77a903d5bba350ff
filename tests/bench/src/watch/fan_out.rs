//! Measures how many events a second reach many watches of one prefix.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::readers::Readers;
use super::streams::Opening;
use super::{CONNECTIONS, KEYS, in_time};
use crate::bed::{Bed, Placement, SETTLE, unary};
use crate::cluster::{POLL, Setup, System};
use crate::error::BenchError;
use crate::load::{Load, run_during};
use crate::measure::{Spread, list_failures};
use crate::process::Usage;
use crate::targets::{Line, Target};

const WATCHES: usize = 1_000;
/// The puts of a run, for each of its nominal seconds. Their number is fixed, because in a fixed time the system with
/// the faster puts would get more to deliver.
const PUTS: f64 = 500.0;

pub async fn measure(setup: &Setup, load: &Load, runs: usize) -> Result<Vec<Line>, BenchError> {
    let mut etcd = Bed::start(System::Etcd, setup, KEYS).await?;
    let mut ours = Bed::start(System::Ours, setup, KEYS).await?;
    let (mut of_etcd, mut of_ours) = (Vec::new(), Vec::new());
    for _ in 0..runs {
        of_etcd.push(run(&mut etcd, load).await?);
        of_ours.push(run(&mut ours, load).await?);
    }
    etcd.cluster.stop().await;
    ours.cluster.stop().await;
    let (etcd, ours) = (Spread::of(of_etcd).median, Spread::of(of_ours).median);
    let line = Line::new(format!("{WATCHES} watches of one prefix: events/s"), ours);
    Ok(vec![line.beside(etcd).target(Target::AtLeast(etcd))])
}

/// Returns the events per second, from the first put until every watch has the last one.
async fn run(bed: &mut Bed, load: &Load) -> Result<f64, BenchError> {
    tokio::time::sleep(SETTLE).await;
    let (system, leader) = (bed.cluster.system, bed.cluster.settled().await?);
    let links = bed.links(unary(system), Placement::Leader, CONNECTIONS, leader)?;
    let readers = Readers::open(&bed.cluster, Opening::default(), WATCHES).await?;
    let (journal, puts) = (&bed.keys.journal, (PUTS * load.measure.as_secs_f64()).ceil() as usize);
    let enough = in_time("the puts did not finish", async {
        while journal.count() < puts {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    });
    let (load, before) = (Load { warm_up: Duration::ZERO, ..*load }, Usage::of(std::process::id()));
    journal.open();
    let (outcome, finished) = run_during(enough, links, Arc::clone(&bed.keys), &load, &[]).await;
    let writes = journal.close();
    bed.cluster.alive().and(finished)?;
    let history = readers.finish(&writes).await?;
    let start = writes.iter().map(|write| write.due).min().unwrap_or_else(Instant::now);
    let seconds = (history.last_delivery - start).as_secs_f64();
    let rate = history.deliveries() as f64 / seconds;
    // Near a whole core, the figure is that of the load generator.
    let cores = Usage::of(std::process::id()).since(before).cpu_micros as f64 / 1e6 / seconds;
    say!(
        "  {system:?} {rate:9.0} events/s: {} puts in {seconds:.1} s, read with {cores:.2} cores{}",
        writes.len(),
        list_failures(&outcome.recorder.failures),
    );
    Ok(rate)
}
