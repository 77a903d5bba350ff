//! Reads snapshots of all accounts from each member. The client library would choose the node by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use kvcluster::{Client, Scan};
use proto::v1::kv_client::KvClient;
use proto::v1::{Consistency, Row, ScanRequest, consistency};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::books::{ACCOUNT_PREFIX, check_total};

/// Pause between two rounds.
const PAUSE: Duration = Duration::from_millis(200);
/// Time limit for a member. Those that are starting or stopping do not answer.
const DEADLINE: Duration = Duration::from_secs(2);

/// The accounts at a timestamp.
#[derive(PartialEq, Debug)]
struct Snapshot {
    timestamp: u64,
    rows: Vec<Row>,
}

/// Returns the number of snapshots of each node, or the first violation. In each round, a node reads a new snapshot,
/// and one of the round before, which followers can serve from their own data.
pub(super) async fn keep_auditing(
    client: &Client,
    stop: &watch::Receiver<bool>,
) -> Result<BTreeMap<u64, u64>, String> {
    let (mut counts, mut earlier) = (BTreeMap::new(), None::<Snapshot>);
    while !*stop.borrow() {
        let members = client.cluster().await.map(|cluster| cluster.members).unwrap_or_default();
        let times = [earlier.as_ref().map(|snapshot| snapshot.timestamp), None];
        let reads = times.iter().flat_map(|at| members.iter().map(move |member| (member, *at)));
        let reads = reads.map(async |(member, at)| {
            Some((member.node, at, timeout(DEADLINE, read(&member.client_address, at)).await.ok()??))
        });
        for (node, at, snapshot) in join_all(reads).await.into_iter().flatten() {
            check_total(&snapshot.rows)
                .map_err(|why| format!("node {node} at {}: {why}", snapshot.timestamp))?;
            *counts.entry(node).or_default() += 1;
            if at.is_none() {
                earlier = Some(snapshot);
            } else if earlier.as_ref() != Some(&snapshot) {
                return Err(format!("node {node} shows {snapshot:?}, but it was {earlier:?}"));
            }
        }
        sleep(PAUSE).await;
    }
    Ok(counts)
}

async fn read(address: &str, mut at: Option<u64>) -> Option<Snapshot> {
    let mut node = KvClient::connect(format!("http://{address}")).await.ok()?;
    let (start, end) = Scan::prefix(ACCOUNT_PREFIX).bounds();
    let (mut rows, mut next) = (Vec::new(), Some(start));
    while let Some(start) = next {
        let consistency = at.map(|at| Consistency { level: Some(consistency::Level::SnapshotTimestamp(at)) });
        let request = ScanRequest { start, end: end.clone(), consistency, ..ScanRequest::default() };
        let page = node.scan(request).await.ok()?.into_inner();
        at.get_or_insert(page.timestamp);
        rows.extend(page.rows);
        next = page.resume;
    }
    Some(Snapshot { timestamp: at?, rows })
}
