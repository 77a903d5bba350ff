//! A cluster under test, together with its key space.

use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::cluster::{Cluster, Ranges, Setup, System};
use crate::error::BenchError;
use crate::journal::Write;
use crate::link::{Link, Links, Protocol, Route, connect};
use crate::load::{Load, Outcome, run};
use crate::measure::Measured;
use crate::workload::{Answer, Keys, Source, Values, Workload, key};

/// Keys per request when filling the key space; etcd allows 128.
const FILL_KEYS: usize = 100;
/// Bytes per request when filling the key space; etcd allows 1.5 MiB.
const FILL_BYTES: usize = 1 << 20;
/// Concurrent requests when filling the key space.
const FILLERS: usize = 8;
/// Attempts per request when filling the key space.
const FILL_TRIES: usize = 100;
/// Pause after filling and between runs, in which the servers finish flushes and compactions.
pub const SETTLE: Duration = Duration::from_secs(1);

/// Where clients send their operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Placement {
    /// The leader of the key.
    Leader,
    /// A random server for each operation.
    Random,
}

/// A cluster and its key space.
#[derive(Debug)]
pub struct Bed {
    /// The servers.
    pub cluster: Cluster,
    /// The key space.
    pub keys: Arc<Keys>,
    /// The leaders of the ranges. Empty if there is only one range.
    routes: Vec<Route>,
}

impl Bed {
    /// Starts a new cluster with an empty key space of `keys` keys, and splits it as the setup says.
    ///
    /// # Errors
    /// Fails if the cluster does not start.
    pub async fn start(system: System, setup: &Setup, keys: usize) -> Result<Self, BenchError> {
        let keys = Keys::new(keys).in_ranges(if system == System::Ours { setup.ranges } else { 1 });
        let mut bed =
            Bed { cluster: Cluster::start(system, setup).await?, keys: Arc::new(keys), routes: Vec::new() };
        if bed.keys.ranges() > 1 {
            let split = bed.split(setup.replication).await;
            // The end of a server explains more than the calls that failed because of it.
            bed.cluster.alive().and(split)?;
        }
        Ok(bed)
    }

    /// Starts a new cluster that serves etcd's API, with an empty key space of `keys` keys.
    ///
    /// # Errors
    /// Fails if the cluster does not start.
    pub async fn start_as_etcd(system: System, setup: &Setup, keys: usize) -> Result<Self, BenchError> {
        let cluster = Cluster::start_as_etcd(system, setup).await?;
        Ok(Bed { cluster, keys: Arc::new(Keys::new(keys)), routes: Vec::new() })
    }

    async fn split(&mut self, replication: Option<u32>) -> Result<(), BenchError> {
        let (count, start) = (self.keys.ranges(), Instant::now());
        let starts: Vec<_> = (1..count).map(|range| key(self.keys.start_of(range))).collect();
        let ranges = Ranges::of(&self.cluster)?;
        ranges.split(&starts).await?;
        let seconds = start.elapsed().as_secs_f64();
        if let Some(copies) = replication {
            ranges.set_replication(copies).await?;
            self.cluster.placed(self.cluster.servers.len()).await?;
        }
        self.find_leaders().await?;
        say!("  split into {count} ranges in {seconds:.1} s; the servers lead {:?}", self.led());
        Ok(())
    }

    /// Returns how many ranges each server leads.
    fn led(&self) -> Vec<usize> {
        let led = |server| self.routes.iter().filter(|route| route.server == server).count();
        (0..self.cluster.servers.len()).map(led).collect()
    }

    /// Looks up the leaders of the ranges for [`Bed::links`].
    ///
    /// # Errors
    /// Fails if they keep moving.
    pub async fn find_leaders(&mut self) -> Result<(), BenchError> {
        if self.cluster.splits_by_itself() {
            self.routes = Ranges::of(&self.cluster)?.routes(&self.keys).await?;
        } else if self.keys.ranges() > 1 {
            let known = self.routes.iter().map(|route| route.server).collect();
            let leaders = Ranges::of(&self.cluster)?.leaders(self.keys.ranges(), known).await?;
            let route = |(range, server)| Route { start: self.keys.start_of(range), server };
            self.routes = leaders.into_iter().enumerate().map(route).collect();
        }
        Ok(())
    }

    /// Returns whether some keys have another leader than when the last load began. Its operations on them were
    /// forwarded from then on.
    ///
    /// # Errors
    /// See [`Bed::find_leaders`].
    pub async fn have_leaders_moved(&mut self) -> Result<bool, BenchError> {
        let before = joined(&self.routes);
        self.find_leaders().await?;
        Ok(joined(&self.routes) != before)
    }

    /// Writes every key once.
    ///
    /// # Errors
    /// Fails if a write fails repeatedly.
    pub async fn fill(&mut self, value_bytes: usize, seed: u64) -> Result<(), BenchError> {
        let leader = self.cluster.settled().await?;
        self.write_every(1, leader, value_bytes, seed).await?;
        tokio::time::sleep(SETTLE).await;
        Ok(())
    }

    /// Writes every key whose number is a multiple of `step`. `leader` is the index of the leading server.
    ///
    /// # Errors
    /// Fails if a write fails repeatedly.
    pub async fn write_every(
        &self,
        step: usize,
        leader: usize,
        value_bytes: usize,
        seed: u64,
    ) -> Result<(), BenchError> {
        let address = self.cluster.addresses().swap_remove(leader);
        let protocol = unary(self.cluster.api);
        let together = (FILL_BYTES / value_bytes.max(1)).clamp(1, FILL_KEYS);
        let values = Values::new(value_bytes, seed);
        let numbers: Vec<_> = (0..self.keys.count()).step_by(step).collect();
        let mut fillers = JoinSet::new();
        for (filler, link) in
            connect(protocol, &[address], self.cluster.client_tls(), FILLERS)?.into_iter().enumerate()
        {
            let keys = Arc::clone(&self.keys);
            let source = Source::new(Workload::Put, values.clone(), seed);
            let ranges = numbers.chunk_by(|a, b| keys.range_of(*a) == keys.range_of(*b));
            let batches = ranges.flat_map(|range| range.chunks(together));
            let batches = batches.skip(filler).step_by(FILLERS).map(<[_]>::to_vec).collect();
            fillers.spawn(fill(link, keys, source, batches));
        }
        while let Some(filled) = fillers.join_next().await {
            filled.map_err(|error| failed_fill(&error.to_string()))??;
        }
        Ok(())
    }

    /// Runs `load` against the cluster over `connections` connections and returns a summary.
    ///
    /// # Errors
    /// Fails if a server exits or there is no leader.
    pub async fn run(
        &mut self,
        protocol: Protocol,
        placement: Placement,
        connections: usize,
        load: &Load,
    ) -> Result<Measured, BenchError> {
        let leader = self.cluster.settled().await?;
        let outcome = self.outcome(protocol, placement, connections, load).await?;
        Ok(Measured::of(protocol, &outcome, leader))
    }

    /// Like [`Bed::run`], but returns everything that was measured.
    ///
    /// # Errors
    /// Fails if a server exits or there is no leader.
    pub async fn outcome(
        &mut self,
        protocol: Protocol,
        placement: Placement,
        connections: usize,
        load: &Load,
    ) -> Result<Outcome, BenchError> {
        let leader = self.cluster.settled().await?;
        self.find_leaders().await?;
        let links = self.links(protocol, placement, connections, leader)?;
        let outcome = run(links, Arc::clone(&self.keys), load, &self.cluster.pids()).await;
        self.cluster.alive()?;
        Ok(outcome)
    }

    /// Opens connections to the cluster; `leader` is the index of the leading server.
    ///
    /// # Errors
    /// See [`connect`].
    pub fn links(
        &self,
        protocol: Protocol,
        placement: Placement,
        connections: usize,
        leader: usize,
    ) -> Result<Links, BenchError> {
        let (addresses, tls) = (self.cluster.addresses(), self.cluster.client_tls());
        Ok(match placement {
            Placement::Random => {
                connect(protocol, &addresses, tls, connections.next_multiple_of(addresses.len()))?.into()
            }
            Placement::Leader if self.routes.is_empty() => {
                connect(protocol, &addresses[leader..=leader], tls, connections)?.into()
            }
            Placement::Leader => {
                let each = connections.div_ceil(self.led().into_iter().filter(|ranges| *ranges > 0).count());
                let groups = addresses.chunks(1).map(|address| connect(protocol, address, tls, each));
                Links { groups: groups.collect::<Result<_, _>>()?, routes: self.routes.clone() }
            }
        })
    }
}

/// Returns the protocol that makes one unary call per operation.
#[must_use]
pub fn unary(system: System) -> Protocol {
    match system {
        System::Etcd => Protocol::Etcd,
        System::Ours => Protocol::Unary,
    }
}

/// Joins neighbouring ranges with the same leader.
fn joined(routes: &[Route]) -> Vec<Route> {
    routes.chunk_by(|a, b| a.server == b.server).map(|same| same[0]).collect()
}

/// Writes the keys of each batch in one request.
async fn fill(
    mut link: Link,
    keys: Arc<Keys>,
    mut source: Source,
    batches: Vec<Vec<usize>>,
) -> Result<(), BenchError> {
    for batch in batches {
        let operation = source.many(batch.iter().copied());
        let (due, mut tries) = (Instant::now(), 0);
        let version = loop {
            tries += 1;
            match link.call(operation.clone()).await {
                Ok(Answer::Written(version)) => break version,
                Ok(other) => return Err(failed_fill(&format!("{other:?}"))),
                Err(kind) if tries == FILL_TRIES => return Err(failed_fill(kind)),
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        };
        for key in batch {
            keys.saw(key, version);
            keys.journal.note(Write { version, key, due });
        }
    }
    Ok(())
}

fn failed_fill(reason: &str) -> BenchError {
    BenchError::Call { what: "filling the key space".to_owned(), reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_split_alone_moves_no_leader() {
        let of = |routes: &[_]| {
            joined(&routes.iter().map(|&(start, server)| Route { start, server }).collect::<Vec<_>>())
        };
        let before = of(&[(0, 1), (10, 2)]);
        assert_eq!(of(&[(0, 1), (5, 1), (10, 2), (15, 2)]), before);
        assert_ne!(of(&[(0, 1), (5, 2), (10, 2)]), before);
        assert_ne!(of(&[(0, 1), (10, 1)]), before);
    }
}
