//! A learner joins a single server that has no load.

use serde::Serialize;

use super::applied::{applied, has_received_snapshot, until_applied};
use super::table::Column;
use super::{Columns, Data};
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::disk;
use crate::error::BenchError;
use crate::process::{Usage, until_calm};

/// Arguments that make etcd send a snapshot. It keeps 5,000 entries by default, and all data may fit into them.
const ETCD: &str = "--snapshot-catchup-entries=10";

/// The transfer of all data to a learner.
#[derive(Debug, Serialize)]
pub struct Idle {
    /// Time from the call that adds the learner until it has applied everything.
    seconds: f64,
    /// Size of all values divided by this time.
    bytes_per_second: f64,
    /// Sequential write speed of the disk, right before.
    disk_bytes_per_second: f64,
    /// Disk space that the leader used before.
    before_bytes: u64,
    /// Highest disk space that the leader used during the transfer.
    most_bytes: u64,
    leader: Memory,
    learner: Memory,
}

/// The highest resident memory during the transfer.
#[derive(Default, Debug, Serialize)]
struct Memory {
    rss_bytes: u64,
    /// Memory that is not backed by files. Both figures may be from different times.
    rss_anon_bytes: u64,
}

impl Memory {
    fn look(&mut self, pid: u32) {
        let usage = Usage::of(pid);
        self.rss_bytes = self.rss_bytes.max(usage.rss_bytes);
        self.rss_anon_bytes = self.rss_anon_bytes.max(usage.rss_anon_bytes);
    }
}

/// Measures one transfer with new servers.
///
/// # Errors
/// Fails if a server does not start, or if the learner does not catch up or receives the log instead of a snapshot.
pub async fn measure(system: System, setup: &Setup, data: Data) -> Result<Idle, BenchError> {
    let disk_bytes_per_second = disk::speed(&setup.folder, 1 << 30).await?;
    let setup = Setup { servers: 1, etcd_arguments: vec![ETCD.to_owned()], ..setup.clone() };
    let mut bed = Bed::start(system, &setup, data.keys).await?;
    bed.fill(data.value_bytes, data.seed).await?;
    until_calm(&bed.cluster.pids()).await;

    let folder = bed.cluster.servers[0].plan.data.clone();
    let before_bytes = disk::used(&folder);
    let (mut learner, start) = bed.cluster.join().await?;
    let index = applied(system, &bed.cluster.servers[0]).await?;
    let (leader_pid, learner_pid) = (bed.cluster.servers[0].pid(), learner.pid());
    let (mut most_bytes, mut leader_memory, mut learner_memory) =
        (before_bytes, Memory::default(), Memory::default());
    let look = || {
        most_bytes = most_bytes.max(disk::used(&folder));
        leader_memory.look(leader_pid);
        learner_memory.look(learner_pid);
    };
    until_applied(system, &mut learner, index, look).await?;
    let seconds = start.elapsed().as_secs_f64();

    if !has_received_snapshot(system, &learner).await {
        let reason = "the learner received the log instead of a snapshot: use more --keys";
        return Err(BenchError::Unable(reason.to_owned()));
    }
    learner.stop().await;
    bed.cluster.stop().await;
    Ok(Idle {
        seconds,
        bytes_per_second: data.bytes() as f64 / seconds,
        disk_bytes_per_second,
        before_bytes,
        most_bytes,
        leader: leader_memory,
        learner: learner_memory,
    })
}

impl Columns for Idle {
    fn columns(&self) -> Vec<Column> {
        let mebibytes = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        let more = (self.most_bytes - self.before_bytes) as f64;
        vec![
            ("s", self.seconds),
            ("MB/s", self.bytes_per_second / 1e6),
            ("% of disk speed", 100.0 * self.bytes_per_second / self.disk_bytes_per_second),
            ("% more disk space", 100.0 * more / self.before_bytes as f64),
            ("leader RSS MiB", mebibytes(self.leader.rss_bytes)),
            ("anon", mebibytes(self.leader.rss_anon_bytes)),
            ("learner RSS MiB", mebibytes(self.learner.rss_bytes)),
            ("anon", mebibytes(self.learner.rss_anon_bytes)),
        ]
    }
}
