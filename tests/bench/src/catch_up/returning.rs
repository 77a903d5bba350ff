//! A member returns that has missed changes, which are no longer in the log.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::applied::{applied, has_received_snapshot, until_applied};
use super::table::Column;
use super::{Columns, Data, LIMIT};
use crate::bed::{Bed, Placement};
use crate::cluster::{Setup, System, too_slow};
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::{Load, run};
use crate::process::until_calm;
use crate::workload::Workload;

/// One in this many keys gets a new value while the member is away.
const STEP: usize = 100;
/// Makes a leader cut its log as soon as [`outgrow`] has made it flush. The log keeps a quarter of these entries, which
/// is enough for followers that are not away.
const SMALL_LOG: &str = "--log-entries=40000";
const CLIENTS: usize = 256;
const CONNECTIONS: usize = 2;

/// The transfer to a returning member.
#[derive(Debug, Serialize)]
pub struct Returning {
    /// Time from the start of the member's process until it has applied everything.
    seconds: f64,
    /// Snapshot bytes that the member received.
    received_bytes: u64,
    /// These bytes as a share of the size of all values.
    received_share: f64,
}

/// Measures one return with new servers.
///
/// # Errors
/// Fails if a server does not start or the member does not catch up.
pub async fn measure(setup: &Setup, data: Data) -> Result<Returning, BenchError> {
    let mut setup = setup.clone();
    setup.node_arguments.push(SMALL_LOG.to_owned());
    let mut bed = Bed::start(System::Ours, &setup, data.keys).await?;
    bed.fill(data.value_bytes, data.seed).await?;
    let leader = bed.cluster.settled().await?;
    let away = (leader + 1) % bed.cluster.servers.len();
    let all = applied(System::Ours, &bed.cluster.servers[leader]).await?;
    until_applied(System::Ours, &mut bed.cluster.servers[away], all, || ()).await?;
    bed.cluster.servers[away].stop().await;

    let missed = applied(System::Ours, &bed.cluster.servers[leader]).await?;
    bed.write_every(STEP, leader, data.value_bytes, data.seed.wrapping_add(1)).await?;
    outgrow(&bed, leader, missed).await?;
    until_calm(&bed.cluster.pids()).await;

    let all = applied(System::Ours, &bed.cluster.servers[leader]).await?;
    let start = Instant::now();
    let member = &mut bed.cluster.servers[away];
    member.restart()?;
    until_applied(System::Ours, member, all, || ()).await?;
    let seconds = start.elapsed().as_secs_f64();
    let received_bytes =
        if has_received_snapshot(System::Ours, member).await { member.received_bytes().await } else { 0 };
    bed.cluster.stop().await;
    Ok(Returning { seconds, received_bytes, received_share: received_bytes as f64 / data.bytes() as f64 })
}

/// Writes empty values to a single key until the leader's log begins after `index`. A node flushes, and then cuts its
/// log, after 40 MiB or 100,000 entries. This many small entries hardly change the data: they take about 6 MB.
async fn outgrow(bed: &Bed, leader: usize, index: u64) -> Result<(), BenchError> {
    let load = Load::closed(Workload::PutHot, CLIENTS, 0, Duration::from_secs(1), 0);
    let start = Instant::now();
    while bed.cluster.servers[leader]
        .metric("kvcluster_raft_base_index")
        .await
        .is_none_or(|base| base <= index)
    {
        if start.elapsed() > LIMIT {
            return Err(too_slow("the leader did not cut its log", LIMIT, ""));
        }
        let links = bed.links(Protocol::Batch, Placement::Leader, CONNECTIONS, leader)?;
        run(links, Arc::clone(&bed.keys), &load, &[]).await;
    }
    Ok(())
}

impl Columns for Returning {
    fn columns(&self) -> Vec<Column> {
        vec![
            ("s", self.seconds),
            ("MiB received", self.received_bytes as f64 / f64::from(1 << 20)),
            ("% of all data", 100.0 * self.received_share),
        ]
    }
}
