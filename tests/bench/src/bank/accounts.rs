//! Opens the accounts, and checks their total.

use std::time::{Duration, Instant};

use bytes::Bytes;
use etcd_proto::etcdserverpb;
use futures_util::{TryStreamExt, stream};
use proto::v1::ScanRequest;
use proto::v1::kv_client::KvClient;
use tonic::Status;
use tonic::transport::Channel;

use super::teller::Teller;
use super::transfer::{decode, encode};
use crate::bed::{Bed, Placement, unary};
use crate::cluster::{POLL, System, too_slow};
use crate::error::BenchError;
use crate::link::{Failure, channel};
use crate::workload::{Operation, key};

/// The money in a new account.
const OPENING: i64 = 1000;
/// Accounts per request; etcd allows 128 in a write.
const TOGETHER: usize = 100;
/// Concurrent writes.
const OPENERS: usize = 8;
/// Time limit for the retries of a request.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Writes all accounts, and waits until the cluster accepts transactions.
pub async fn open(bed: &mut Bed) -> Result<(), BenchError> {
    let leader = bed.cluster.settled().await?;
    let links = bed.links(unary(bed.cluster.system), Placement::Leader, 1, leader)?;
    let teller = Teller { links: &links, number: 0, prefetch: false };
    let numbers: Vec<_> = (0..bed.keys.count()).collect();
    let ranges = numbers.chunk_by(|a, b| bed.keys.range_of(*a) == bed.keys.range_of(*b));
    let write = async |batch: &[usize]| {
        let all = Operation::PutMany(batch.iter().map(|number| (key(*number), encode(OPENING))).collect());
        insist("the accounts were not written", async || teller.call(batch[0], all.clone()).await).await
    };
    let batches = ranges.flat_map(|range| range.chunks(TOGETHER));
    stream::iter(batches.map(Ok)).try_for_each_concurrent(OPENERS, write).await?;
    insist("no transaction succeeded", async || teller.transfer([0, numbers.len() - 1], 1, || ()).await).await
}

async fn insist<T>(what: &str, call: impl AsyncFn() -> Result<T, Failure>) -> Result<(), BenchError> {
    let start = Instant::now();
    while let Err(kind) = call().await {
        if start.elapsed() > TIMEOUT {
            return Err(too_slow(what, TIMEOUT, &format!(": {kind}")));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// Fails unless all accounts exist and hold what they were opened with, in total. No transfers may be running.
pub async fn audit(bed: &mut Bed) -> Result<(), BenchError> {
    let (system, accounts) = (bed.cluster.system, bed.keys.count());
    let failed = |reason| BenchError::Call { what: format!("checking the total of {system:?}"), reason };
    let leader = bed.cluster.settled().await?;
    let channel = channel(&bed.cluster.addresses()[leader], bed.cluster.client_tls())?;
    let mut amounts = Vec::new();
    for first in (0..accounts).step_by(TOGETHER) {
        let read = values(system, channel.clone(), key(first), key(first + TOGETHER)).await;
        // The single puts between the accounts have values of another length.
        amounts.extend(
            read.map_err(|status| failed(status.to_string()))?.iter().filter_map(|value| decode(value)),
        );
    }
    let (found, total, expected) = (amounts.len(), amounts.iter().sum::<i64>(), accounts as i64 * OPENING);
    if (found, total) != (accounts, expected) {
        return Err(failed(format!("{found} accounts hold {total}, but {accounts} should hold {expected}")));
    }
    Ok(())
}

async fn values(system: System, channel: Channel, start: Bytes, end: Bytes) -> Result<Vec<Bytes>, Status> {
    if system == System::Etcd {
        let request = etcdserverpb::RangeRequest { key: start, range_end: end, ..Default::default() };
        let reply = etcdserverpb::kv_client::KvClient::new(channel).range(request).await?.into_inner();
        return Ok(reply.kvs.into_iter().map(|row| row.value).collect());
    }
    let (mut client, mut values, mut next) = (KvClient::new(channel), Vec::new(), Some(start));
    while let Some(start) = next {
        let page =
            client.scan(ScanRequest { start, end: end.clone(), ..Default::default() }).await?.into_inner();
        values.extend(page.rows.into_iter().map(|row| row.value));
        next = page.resume;
    }
    Ok(values)
}
