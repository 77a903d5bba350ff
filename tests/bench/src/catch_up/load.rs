//! A learner joins three servers that have load.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::table::Column;
use super::{Columns, Data, LIMIT};
use crate::bed::{Bed, Placement};
use crate::cluster::{Cluster, POLL, Server, Setup, System, too_slow};
use crate::error::BenchError;
use crate::link::Protocol;
use crate::load::{Load, run_during};
use crate::measure::Measured;
use crate::workload::Workload;

/// Length of the run that measures the peak.
const PEAK: Duration = Duration::from_secs(2);
/// Length of the run without a transfer.
const BASE: Duration = Duration::from_secs(20);
const WARM_UP: Duration = Duration::from_secs(1);
const CLIENTS: usize = 64;
const CONNECTIONS: usize = 4;
/// Offered load as a share of the peak.
const SHARE: f64 = 0.25;

/// The transfer to a learner under load.
#[derive(Debug, Serialize)]
pub struct Loaded {
    /// Offered writes per second.
    rate: f64,
    /// Writes without a transfer.
    without: Measured,
    /// Writes from the call that adds the learner until it is caught up.
    during: Measured,
    /// Time until the leader reported the learner as caught up, which takes at least an election timeout.
    seconds: f64,
    /// Snapshot bytes that the learner had received when it was killed, if it was.
    received_before_bytes: Option<u64>,
    /// Snapshot bytes received since the learner's last start: only the rest, if the transfer resumed.
    received_bytes: u64,
}

/// Measures one transfer with new servers. If `killed`, kills the learner halfway and restarts it.
///
/// # Errors
/// Fails if a server does not start or the learner does not catch up in time.
pub async fn measure(setup: &Setup, data: Data, killed: bool) -> Result<Loaded, BenchError> {
    let mut bed = Bed::start(System::Ours, setup, data.keys).await?;
    bed.fill(data.value_bytes, data.seed).await?;
    let peak = bed.run(Protocol::Unary, Placement::Leader, CONNECTIONS, &load(data, None, PEAK)).await?;
    let rate = peak.operations_per_second * SHARE;
    let load = load(data, Some(rate), BASE);
    let without = bed.run(Protocol::Unary, Placement::Leader, CONNECTIONS, &load).await?;

    let mut learner = bed.cluster.start_another("learner").await?;
    let leader = bed.cluster.settled().await?;
    let links = bed.links(Protocol::Unary, Placement::Leader, CONNECTIONS, leader)?;
    let (keys, pids) = (Arc::clone(&bed.keys), bed.cluster.pids());
    let transfer = async {
        let node = bed.cluster.add_learner(&learner).await?;
        // Random values do not compress, so the snapshot is at least as large as all values together.
        let half = data.bytes() / 2;
        let received = if killed { Some(interrupt(&mut learner, half).await?) } else { None };
        until_caught_up(&mut bed.cluster, &mut learner, node).await?;
        Ok(received)
    };
    let (outcome, received) = run_during(transfer, links, keys, &load, &pids).await;
    let loaded = Loaded {
        rate,
        without,
        during: Measured::of(Protocol::Unary, &outcome, leader),
        seconds: outcome.elapsed.as_secs_f64(),
        received_before_bytes: received?,
        received_bytes: learner.received_bytes().await,
    };
    learner.stop().await;
    bed.cluster.stop().await;
    Ok(loaded)
}

fn load(data: Data, rate: Option<f64>, measure: Duration) -> Load {
    Load {
        rate,
        warm_up: WARM_UP,
        ..Load::closed(Workload::Put, CLIENTS, data.value_bytes, measure, data.seed)
    }
}

async fn until_caught_up(cluster: &mut Cluster, learner: &mut Server, node: u64) -> Result<(), BenchError> {
    let start = Instant::now();
    while !cluster.caught_up(node).await {
        cluster.alive()?;
        learner.alive()?;
        if start.elapsed() > LIMIT {
            return Err(too_slow("the learner did not catch up", LIMIT, ""));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Kills and restarts `learner` once it has received `bytes`. Returns the number of bytes it had received.
async fn interrupt(learner: &mut Server, bytes: u64) -> Result<u64, BenchError> {
    let start = Instant::now();
    loop {
        let received = learner.received_bytes().await;
        if received >= bytes {
            learner.kill().await;
            learner.restart()?;
            return Ok(received);
        }
        learner.alive()?;
        if start.elapsed() > LIMIT {
            return Err(too_slow("half of the snapshot did not arrive", LIMIT, ""));
        }
        tokio::time::sleep(POLL).await;
    }
}

impl Columns for Loaded {
    fn columns(&self) -> Vec<Column> {
        let millis = |micros: u64| micros as f64 / 1000.0;
        let mebibytes = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        let mut columns = vec![
            ("writes/s", self.rate),
            ("p99 ms", millis(self.without.p99_micros)),
            ("p99.9 ms", millis(self.without.p999_micros)),
            ("p99 during", millis(self.during.p99_micros)),
            ("p99.9 during", millis(self.during.p999_micros)),
            ("errors", (self.without.errors() + self.during.errors()) as f64),
            ("s", self.seconds),
        ];
        columns.extend(self.received_before_bytes.map(|bytes| ("MiB before kill", mebibytes(bytes))));
        columns.push(("MiB received", mebibytes(self.received_bytes)));
        columns
    }
}
