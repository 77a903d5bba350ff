//! Asks the nodes for the members and the leader, periodically and whenever something fails.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::{GetClusterRequest, GetClusterResponse, GetProgressRequest, RequestLimits};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tonic::Code;
use tonic::transport::Channel;

use crate::error::status_message;
use crate::link::{Link, Reach};
use crate::router::Router;

/// The interval between two rounds when nothing fails.
const INTERVAL: Duration = Duration::from_secs(5);
/// The shortest interval between two rounds.
const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for the response of a node that is near.
const TIMEOUT: Duration = Duration::from_millis(500);
/// A far node gets this many round trips more, which is enough to connect again.
const ROUND_TRIPS: u32 = 4;
/// How long a node may take to answer for the first time. No round waits for that.
const FIRST_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks all nodes again and again, until the task is aborted.
pub(crate) async fn run(router: Arc<Router>, keeps_cluster: bool) {
    let mut probes = JoinSet::new();
    loop {
        round(&router, keeps_cluster).await;
        while probes.try_join_next().is_some() {}
        let links = router.links();
        if probes.is_empty() {
            let unmeasured =
                links.iter().filter(|link| link.is_silent() && link.distance().at_most().is_none());
            for link in unmeasured {
                probes.spawn(probe(link.clone(), router.doubt.clone()));
            }
        }
        let is_vague = links.into_iter().any(|link| link.latency().is_some() && link.distance().is_vague());
        tokio::time::sleep(MIN_INTERVAL).await;
        if !is_vague {
            tokio::time::timeout(INTERVAL, router.doubt.notified()).await.ok();
        }
    }
}

/// Asks all nodes once.
async fn round(router: &Router, keeps_cluster: bool) {
    let is_split = router.with_routes(|_| ()).is_some();
    let mut asked: FuturesUnordered<_> = router.links().into_iter().map(|link| ask(link, is_split)).collect();
    // Whether an endpoint still belongs to the known cluster, and a response of an endpoint that does not.
    let (mut confirmed, mut other) = (false, None);
    while let Some(response) = asked.next().await {
        router.update_farthest();
        let Some((link, response, is_split)) = response else { continue };
        let learned = router.learn(&response);
        link.set_knows_leader(learned && response.leader != 0);
        if learned && is_split {
            router.split();
        }
        if router.is_endpoint(&link) {
            confirmed |= learned && !response.cluster_id.is_empty();
            other = (!learned).then_some(response).or(other);
        }
    }
    if let Some(response) = other.filter(|_| !confirmed) {
        if router.other_cluster.set(()).is_ok() || !keeps_cluster {
            tracing::warn!(cluster = response.cluster_id, "the endpoints now lead to another cluster");
        }
        if !keeps_cluster {
            router.replaced(&response);
        }
    }
}

/// Finds out whether a node that has never answered in time is just far away. If so, the next round waits longer for it.
async fn probe(link: Arc<Link>, doubt: Arc<Notify>) {
    let began = Instant::now();
    if let Ok(response) = members(&link, FIRST_TIMEOUT).await {
        link.answered(response.node, began.elapsed());
        doubt.notify_one();
    }
}

/// Returns the response of a node, and whether it knows of a split. It is not asked for a split that `is_known`.
async fn ask(link: Arc<Link>, is_known: bool) -> Option<(Arc<Link>, GetClusterResponse, bool)> {
    let began = Instant::now();
    match members(&link, timeout_for(&link)).await {
        Ok(response) => {
            link.answered(response.node, began.elapsed());
            let is_split = !is_known && is_split(&link).await;
            Some((link, response, is_split))
        }
        Err(status) => {
            let is_late = status.code() == Code::DeadlineExceeded;
            // After a while the connection itself fails. A node that was silent before still counts as silent then.
            link.measured(if is_late || link.is_silent() { Reach::Silent } else { Reach::Unknown });
            if !is_late {
                link.disconnected();
            }
            tracing::debug!(
                address = link.address(),
                message = status_message(&status),
                "a node does not answer"
            );
            None
        }
    }
}

fn timeout_for(link: &Link) -> Duration {
    TIMEOUT + ROUND_TRIPS * link.distance().likely().unwrap_or_default()
}

async fn is_split(link: &Link) -> bool {
    let mut cluster = ClusterClient::new(link.channel());
    let response = tokio::time::timeout(timeout_for(link), cluster.get_progress(GetProgressRequest {})).await;
    matches!(response, Ok(Ok(progress)) if progress.get_ref().split)
}

/// Asks a node for its limits. Returns `None` if it does not respond in time, or is older than version 0.3.0.
pub(crate) async fn limits(channel: Channel, timeout: Duration) -> Option<RequestLimits> {
    let mut cluster = ClusterClient::new(channel);
    tokio::time::timeout(timeout, cluster.get_progress(GetProgressRequest {}))
        .await
        .ok()?
        .ok()?
        .get_ref()
        .limits
}

/// Asks a node for the members that it knows.
pub(crate) async fn members(link: &Link, timeout: Duration) -> Result<GetClusterResponse, tonic::Status> {
    let mut cluster = ClusterClient::new(link.channel());
    let response = tokio::time::timeout(timeout, cluster.get_cluster(GetClusterRequest {})).await;
    let late = |_| tonic::Status::deadline_exceeded("no response in time");
    Ok(response.map_err(late)??.into_inner())
}
