//! Splits the ranges of a KvCluster, and finds and moves their leaders.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{TryStreamExt, stream};
use proto::admin::v1::ranges_client::RangesClient;
use proto::admin::v1::{
    ListRangesRequest, Range, SetLayoutRequest, SetRegionsRequest, SplitRangeRequest, TransferRangeRequest,
};
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::{Cluster, POLL, START, too_slow};
use crate::error::BenchError;
use crate::link::{Route, channel};
use crate::workload::Keys;

/// Concurrent splits.
const SPLITTERS: usize = 32;
/// Leaders count as settled when none of them has changed for this long.
const STEADY: Duration = Duration::from_secs(7);
/// Time limit for that.
const SPREADING: Duration = Duration::from_secs(900);

/// Connections to the ranges service of all servers. The server at index 0 is node 1.
#[derive(Debug)]
pub struct Ranges(Vec<RangesClient<Channel>>);

impl Ranges {
    /// Connects to the servers of a cluster.
    ///
    /// # Errors
    /// Fails if an address is invalid.
    pub fn of(cluster: &Cluster) -> Result<Self, BenchError> {
        let clients = cluster
            .servers
            .iter()
            .map(|server| channel(&server.plan.peer, cluster.administrator()).map(RangesClient::new));
        clients.collect::<Result<_, _>>().map(Ranges)
    }

    /// Splits at sorted keys. Each round halves all ranges, because a range makes one split at a time.
    ///
    /// # Errors
    /// Fails if no server makes a split in time.
    pub async fn split(&self, keys: &[Bytes]) -> Result<(), BenchError> {
        let mut step = keys.len().next_power_of_two();
        while step > 0 {
            let split = async |key: &Bytes| {
                let request = SplitRangeRequest { key: key.clone() };
                self.any("SplitRange", async |mut server| server.split_range(request.clone()).await)
                    .await
                    .map(drop)
            };
            let round = keys.iter().skip(step - 1).step_by(2 * step);
            stream::iter(round.map(Ok)).try_for_each_concurrent(SPLITTERS, split).await?;
            step /= 2;
        }
        Ok(())
    }

    /// Sets how many copies each range should have.
    ///
    /// # Errors
    /// Fails if no server accepts that in time.
    pub async fn set_replication(&self, copies: u32) -> Result<(), BenchError> {
        let request = SetLayoutRequest { replication: Some(copies), ..SetLayoutRequest::default() };
        self.any("SetLayout", async |mut server| server.set_layout(request.clone()).await).await.map(drop)
    }

    /// Sets the regions of members, and rules.
    ///
    /// # Errors
    /// Fails if no server accepts that in time.
    pub async fn set_regions(&self, request: SetRegionsRequest) -> Result<(), BenchError> {
        self.any("SetRegions", async |mut server| server.set_regions(request.clone()).await).await.map(drop)
    }

    /// Starts handing leadership of a range to another server.
    ///
    /// # Errors
    /// Fails if no server accepts that in time.
    pub async fn transfer(&self, range: u64) -> Result<(), BenchError> {
        let request = TransferRangeRequest { range, to: 0 };
        self.any("TransferRange", async |mut server| server.transfer_range(request).await).await.map(drop)
    }

    /// Returns all ranges in the order of their keys.
    ///
    /// # Errors
    /// Fails if no server answers in time.
    pub async fn list(&self) -> Result<Vec<Range>, BenchError> {
        let (mut ranges, mut next) = (Vec::new(), Some(Bytes::new()));
        while let Some(start) = next {
            let request = ListRangesRequest { start, limit: 0 };
            let page =
                self.any("ListRanges", async |mut server| server.list_ranges(request.clone()).await).await?;
            ranges.extend(page.ranges);
            next = page.resume;
        }
        Ok(ranges)
    }

    /// Waits until `count` ranges have leaders that no longer change. Returns the index of each one's leader. `known`
    /// is what an earlier call returned; if that still holds, this does not wait.
    ///
    /// # Errors
    /// Fails if this takes too long.
    pub async fn leaders(&self, count: usize, mut known: Vec<usize>) -> Result<Vec<usize>, BenchError> {
        let start = Instant::now();
        while start.elapsed() < SPREADING {
            let leaders: Vec<_> = self.list().await?.iter().filter_map(|range| self.leader(range)).collect();
            if leaders.len() == count && leaders == known {
                return Ok(leaders);
            }
            known = leaders;
            tokio::time::sleep(STEADY).await;
        }
        Err(too_slow(
            "the leaders did not settle",
            SPREADING,
            &format!("; {} of {count} ranges have one", known.len()),
        ))
    }

    /// Returns the leaders of these keys as they are now. The keys of a range without one go to another server.
    ///
    /// # Errors
    /// Fails if no server answers in time.
    pub async fn routes(&self, keys: &Keys) -> Result<Vec<Route>, BenchError> {
        let route =
            |range: &Range| Some(Route { start: keys.below(&range.start), server: self.leader(range)? });
        Ok(self.list().await?.iter().filter_map(route).collect())
    }

    /// Returns the index of the server that leads a range.
    fn leader(&self, range: &Range) -> Option<usize> {
        (0..self.0.len()).find(|server| *server as u64 + 1 == range.leader)
    }

    /// Asks one server after another until one of them accepts the call.
    async fn any<T>(
        &self,
        name: &str,
        call: impl AsyncFn(RangesClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, BenchError> {
        let start = Instant::now();
        loop {
            let mut refusals = String::new();
            for server in &self.0 {
                match call(server.clone()).await {
                    Ok(answer) => return Ok(answer.into_inner()),
                    Err(status) => refusals += &format!("; {:?}: {}", status.code(), status.message()),
                }
            }
            if start.elapsed() > START {
                return Err(too_slow(&format!("no server accepted {name}"), START, &refusals));
            }
            tokio::time::sleep(POLL).await;
        }
    }
}
