//! Compares the time to list all keys as Kubernetes does, and to count them.

use std::time::Instant;

use etcd_proto::etcdserverpb::RangeRequest;

use super::{EtcdOptions, filled};
use crate::cluster::{Setup, System};
use crate::error::{BenchError, failed};
use crate::link::{EtcdLink, Wire};
use crate::measure::Spread;
use crate::targets::{Line, Target};
use crate::watch::VALUE;
use crate::workload::{end, key, number};

const PAGE: i64 = 500;

pub async fn measure(options: &EtcdOptions, setup: &Setup, seed: u64) -> Result<Vec<Line>, BenchError> {
    let [our_list, our_count] = millis(System::Ours, options, setup, seed).await?;
    let [list, count] = millis(System::Etcd, options, setup, seed).await?;
    let name = format!("{} keys in pages of {PAGE}: ms", options.list_keys);
    Ok(vec![
        Line::new(name, our_list).beside(list).target(Target::AtMost(list / 2.0)),
        Line::new("counting them: ms", our_count).beside(count).target(Target::AtMost(count * 10.0)),
    ])
}

/// Returns the median times of a list and of a count.
async fn millis(
    system: System,
    options: &EtcdOptions,
    setup: &Setup,
    seed: u64,
) -> Result<[f64; 2], BenchError> {
    let keys = options.list_keys;
    let mut bed = filled(system, setup, keys, seed).await?;
    let leader = bed.cluster.settled().await?;
    let link = EtcdLink::new([Wire::new(&bed.cluster.addresses()[leader], bed.cluster.client_tls())?]);
    let (mut lists, mut counts) = (Vec::new(), Vec::new());
    for _ in 0..options.runs {
        // A node remembers counts by their revision, and a real store seldom stays at one.
        bed.write_every(keys, leader, VALUE, seed).await?;
        let listed = timed(list(&link, keys)).await?;
        bed.write_every(keys, leader, VALUE, seed).await?;
        let counted = timed(count(&link, keys)).await?;
        say!("  {system:?}: listed in {listed:.1} ms, counted in {counted:.1} ms");
        lists.push(listed);
        counts.push(counted);
    }
    bed.cluster.stop().await;
    Ok([lists, counts].map(|times| Spread::of(times).median))
}

async fn timed(work: impl Future<Output = Result<(), BenchError>>) -> Result<f64, BenchError> {
    let start = Instant::now();
    work.await.map(|()| start.elapsed().as_secs_f64() * 1e3)
}

/// Reads every page at the revision of the first, and checks its keys and its count.
async fn list(link: &EtcdLink, keys: usize) -> Result<(), BenchError> {
    let mut request = RangeRequest { key: key(0), range_end: end(), limit: PAGE, ..RangeRequest::default() };
    let mut read = 0;
    while read < keys {
        let page = link.read(&request).await.map_err(|kind| failed("reading a page", kind))?;
        let (left, next) = (keys - read, keys.min(read + PAGE as usize));
        let is_right = page.kvs.iter().map(|pair| number(&pair.key)).eq((read..next).map(Some));
        if !is_right || page.count != left as i64 || page.more != (next < keys) {
            let (found, count, more) = (page.kvs.len(), page.count, page.more);
            let page = format!("{found} keys, count {count} and more {more}");
            return Err(BenchError::Wrong(format!("the page at key {read} of {keys} has {page}")));
        }
        if request.revision == 0 {
            request.revision = page.header.unwrap_or_default().revision;
        }
        (request.key, read) = ([&key(next - 1)[..], b"\0"].concat().into(), next);
    }
    Ok(())
}

async fn count(link: &EtcdLink, keys: usize) -> Result<(), BenchError> {
    let request = RangeRequest { key: key(0), range_end: end(), count_only: true, ..RangeRequest::default() };
    match link.read(&request).await.map_err(|kind| failed("counting", kind))?.count {
        count if count == keys as i64 => Ok(()),
        count => Err(BenchError::Wrong(format!("{keys} keys were counted as {count}"))),
    }
}
