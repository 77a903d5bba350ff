//! Asks the nodes for the members and the leader, periodically and whenever something fails.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use proto::v1::cluster_client::ClusterClient;
use proto::v1::{GetClusterRequest, GetClusterResponse, GetProgressRequest};
use tonic::Code;

use crate::error::status_message;
use crate::link::{Link, Reach};
use crate::router::Router;

/// The interval between two rounds when nothing fails.
const INTERVAL: Duration = Duration::from_secs(5);
/// The shortest interval between two rounds.
const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for a node's answer.
const TIMEOUT: Duration = Duration::from_millis(500);

/// Asks all nodes again and again, until the task is aborted.
pub(crate) async fn run(router: Arc<Router>) {
    loop {
        let is_split = router.with_routes(|_| ()).is_some();
        let mut asked: FuturesUnordered<_> =
            router.links().into_iter().map(|link| ask(link, is_split)).collect();
        // Whether an endpoint still belongs to the known cluster, and an answer of an endpoint that does not.
        let (mut confirmed, mut other) = (false, None);
        while let Some(answer) = asked.next().await {
            let Some((link, answer, is_split)) = answer else { continue };
            let learned = router.learn(&answer);
            if learned && is_split {
                router.split();
            }
            if router.is_endpoint(&link) {
                confirmed |= learned && !answer.cluster_id.is_empty();
                other = (!learned).then_some(answer).or(other);
            }
        }
        if let Some(answer) = other.filter(|_| !confirmed) {
            tracing::warn!(cluster = answer.cluster_id, "the endpoints now lead to another cluster");
            router.replaced(&answer);
        }
        tokio::time::sleep(MIN_INTERVAL).await;
        tokio::time::timeout(INTERVAL, router.doubt.notified()).await.ok();
    }
}

/// Returns the answer of a node, and whether it knows of a split. It is not asked for a split that `is_known`.
async fn ask(link: Arc<Link>, is_known: bool) -> Option<(Arc<Link>, GetClusterResponse, bool)> {
    let began = Instant::now();
    let answer = members(&link, TIMEOUT).await;
    link.measured(match &answer {
        Ok(_) => Reach::Answers(began.elapsed()),
        // After a while the connection itself fails. A node that was silent before still counts as silent then.
        Err(status) if status.code() == Code::DeadlineExceeded || link.is_silent() => Reach::Silent,
        Err(_) => Reach::Unknown,
    });
    match answer {
        Ok(answer) => {
            let is_split = !is_known && is_split(&link).await;
            Some((link, answer, is_split))
        }
        Err(status) => {
            tracing::debug!(
                address = link.address(),
                message = status_message(&status),
                "a node does not answer"
            );
            None
        }
    }
}

async fn is_split(link: &Link) -> bool {
    let mut cluster = ClusterClient::new(link.channel());
    let answer = tokio::time::timeout(TIMEOUT, cluster.get_progress(GetProgressRequest {})).await;
    matches!(answer, Ok(Ok(progress)) if progress.get_ref().split)
}

/// Asks a node for the members that it knows.
pub(crate) async fn members(link: &Link, timeout: Duration) -> Result<GetClusterResponse, tonic::Status> {
    let mut cluster = ClusterClient::new(link.channel());
    let answer = tokio::time::timeout(timeout, cluster.get_cluster(GetClusterRequest {})).await;
    let late = |_| tonic::Status::deadline_exceeded("no answer in time");
    Ok(answer.map_err(late)??.into_inner())
}
