//! Checks that the endpoints of a client belong to the same cluster. Otherwise every connection could end up in a
//! different cluster, depending on which node answers first.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;

use crate::discover::members;
use crate::error::Error;
use crate::link::Link;
use crate::router::Router;

/// How long to wait for a response. An endpoint may be much farther away than the one that has answered, and its first
/// response takes three round trips with TLS.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait even if the deadline is closer.
const LEAST: Duration = Duration::from_millis(200);

/// Asks all endpoints. Those that do not answer are ignored.
pub(crate) async fn check(router: &Router, deadline: Instant) -> Result<(), Error> {
    let timeout = deadline.saturating_duration_since(Instant::now()).clamp(LEAST, TIMEOUT);
    let links = router.links().into_iter().filter(|link| router.is_endpoint(link));
    let asked = links.map(|link| cluster_at(link, timeout));
    let found: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
    let Some((first, id)) = found.first() else { return Ok(()) };
    match found.iter().find(|(_, other)| other != id) {
        None => Ok(()),
        Some((second, other)) => Err(Error::Invalid {
            message: format!(
                "{first} belongs to cluster {id}, but {second} belongs to cluster {other}: all endpoints must \
                 belong to the same cluster"
            ),
        }),
    }
}

/// Returns the address of a node and the id of its cluster, if the node answers and belongs to one.
async fn cluster_at(link: Arc<Link>, timeout: Duration) -> Option<(String, String)> {
    let id = members(&link, timeout).await.ok()?.cluster_id;
    (!id.is_empty()).then(|| (link.address().to_owned(), id))
}
