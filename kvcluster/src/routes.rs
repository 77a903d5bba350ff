//! The cache of which node leads which keys. It is only a hint: a node forwards what it does not lead.

use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::v1::cluster_client::ClusterClient;
use proto::v1::{GetRoutesRequest, GetRoutesResponse};
use tonic::{Request, Status};

use crate::error::status_message;
use crate::link::Link;
use crate::query::ReadFrom;
use crate::router::Router;
use crate::target::Target;
use crate::timeout::Timeout;
use crate::token::authorization;

/// A call that finds the routes older than this has them refreshed. It does not wait for that.
const MAX_AGE: Duration = Duration::from_secs(1);
/// The shortest interval between two refreshes, which applies while calls fail.
const MIN_INTERVAL: Duration = Duration::from_millis(200);
/// How long to wait for a node's answer.
const TIMEOUT: Timeout = Timeout::Growing(Duration::from_secs(1));

/// The routes of a cluster that has been split.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    known: GetRoutesResponse,
    /// When the last refresh began.
    asked: Option<Instant>,
}

impl Routes {
    /// Returns the node id of the leader at a place, which is 0 if there is no leader, or `None` if there is no route.
    pub(crate) fn leader(&self, target: Target<'_>) -> Option<u64> {
        let routes = &self.known.routes;
        routes[..routes.partition_point(|route| target.is_from(&route.start))]
            .last()
            .map(|route| route.leader)
    }

    pub(crate) fn is_old(&self, now: Instant) -> bool {
        self.asked.is_none_or(|asked| asked + MAX_AGE <= now)
    }

    fn question(&mut self, now: Instant) -> GetRoutesRequest {
        self.asked = Some(now);
        GetRoutesRequest { known_version: self.known.version }
    }

    fn learn(&mut self, response: GetRoutesResponse) {
        if response.version != self.known.version {
            self.known = response;
        }
    }
}

/// Refreshes the routes whenever a call asks for that, until the task is aborted.
pub(crate) async fn run(router: Arc<Router>) {
    let mut avoid = None;
    loop {
        router.old_routes.notified().await;
        let now = Instant::now();
        let Some(question) = router.with_routes(|routes| routes.question(now)) else { continue };
        let link = router.route(ReadFrom::Leader, avoid.take().as_ref(), now);
        match ask(&router, &link, question).await {
            Ok(response) => {
                router.with_routes(|routes| routes.learn(response));
            }
            Err(status) => {
                let (address, message) = (link.address(), status_message(&status));
                tracing::debug!(address, message, "a node does not return the routes");
                avoid = Some(link);
            }
        }
        tokio::time::sleep(MIN_INTERVAL).await;
    }
}

async fn ask(router: &Router, link: &Link, question: GetRoutesRequest) -> Result<GetRoutesResponse, Status> {
    let mut request = Request::new(question);
    if let Some(file) = router.token_file() {
        let token = authorization(file).map_err(|error| Status::unauthenticated(error.to_string()))?;
        request.metadata_mut().insert("authorization", token);
    }
    let mut cluster = ClusterClient::new(link.channel());
    let response = tokio::time::timeout(router.length(TIMEOUT), cluster.get_routes(request)).await;
    Ok(response.map_err(|_| Status::deadline_exceeded("no response in time"))??.into_inner())
}

#[cfg(test)]
mod tests {
    use proto::v1::Route;

    use super::*;

    #[test]
    fn keys_follow_the_last_route_that_starts_at_or_below_them() {
        let route = |(start, leader): (&'static str, u64)| Route { start: start.into(), leader };
        let mut routes = Routes::default();
        assert_eq!(routes.leader(Target::Below(b"")), None);
        routes.learn(GetRoutesResponse {
            version: 7,
            routes: [("b", 1), ("m", 0), ("t", 3)].map(route).into(),
        });
        // This is the response if nothing has changed.
        routes.learn(GetRoutesResponse { version: 7, routes: Vec::new() });
        let keys = ["", "b", "c", "m", "t", "z"].map(str::as_bytes);
        let at = keys.map(|key| routes.leader(Target::At(key)));
        assert_eq!(at, [None, Some(1), Some(1), Some(0), Some(3), Some(3)]);
        let below = keys.map(|key| routes.leader(Target::Below(key)));
        assert_eq!(below, [Some(3), None, Some(1), Some(1), Some(0), Some(3)]);
    }
}
