//! Keeps a watch going: opens its stream, and resumes it from the last checkpoint whenever it breaks.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::v1::{WatchRequest, WatchResponse};
use tokio::time::{sleep, timeout};

use super::changes::{Changes, Held};
use crate::client::Client;
use crate::error::Error;
use crate::link::{Link, Responses};
use crate::target::Target;

/// A stream counts as broken after this time without a response. A node sends one every 10 s, and gives up after 30 s.
const SILENCE: Duration = Duration::from_secs(35);

/// A watch with its current stream.
pub(super) struct Feed {
    opener: Opener,
    responses: Responses,
    held: Held,
}

/// Opens the streams of a watch, one after another.
struct Opener {
    client: Client,
    /// Its `after` is the last checkpoint.
    request: WatchRequest,
    /// The cluster that the checkpoint comes from.
    cluster: Option<String>,
    /// The node of the last attempt, which the next one avoids.
    last: Option<Arc<Link>>,
    /// The number of failures since a stream last got beyond its first response.
    failures: u32,
}

impl Feed {
    /// Opens a watch within the deadline of the client. Also returns the changes in its first response.
    pub(super) async fn open(
        client: Client,
        start: Bytes,
        end: Bytes,
        after: Option<u64>,
    ) -> Result<(Self, Changes), Error> {
        let (deadline, request) =
            (client.deadline(), WatchRequest { start, end, after, keyspace: String::new() });
        let mut opener = Opener { client, request, cluster: None, last: None, failures: 0 };
        let (responses, first) = opener.open(Some(deadline)).await?;
        let mut feed = Self { opener, responses, held: Held::default() };
        let changes = feed.release(first)?;
        Ok((feed, changes))
    }

    /// Waits for a response with a new checkpoint.
    pub(super) async fn next(&mut self) -> Result<Changes, Error> {
        loop {
            let (before, response) = (self.opener.request.after, self.response().await?);
            let changes = self.release(response)?;
            if Some(changes.checkpoint) > before {
                return Ok(changes);
            }
        }
    }

    async fn response(&mut self) -> Result<WatchResponse, Error> {
        let error = match timeout(SILENCE, self.responses.next()).await {
            Ok(Ok(response)) => {
                self.opener.failures = 0;
                return Ok(response);
            }
            Ok(Err(error)) if !error.unavailable() => return Err(error),
            Ok(Err(error)) => error,
            Err(_) => Error::DeadlineExceeded,
        };
        // The next stream sends these events again.
        self.held = Held::default();
        sleep(self.opener.failed(&error, Duration::MAX).unwrap_or_default()).await;
        let first;
        (self.responses, first) = self.opener.open(None).await?;
        Ok(first)
    }

    fn release(&mut self, response: WatchResponse) -> Result<Changes, Error> {
        let changes = self.held.release(response)?;
        self.opener.request.after = self.opener.request.after.max(Some(changes.checkpoint));
        Ok(changes)
    }
}

impl Opener {
    /// Tries one node after another until one sends a first response, or until the deadline if there is one.
    async fn open(&mut self, deadline: Option<Instant>) -> Result<(Responses, WatchResponse), Error> {
        let left = || deadline.map_or(Duration::MAX, |end| end.saturating_duration_since(Instant::now()));
        let mut allowed = self.client.core.attempt_timeout();
        let (mut reason, mut upgrade_deadline) = (Error::DeadlineExceeded, None);
        loop {
            match timeout(allowed.min(left()), self.attempt()).await {
                Ok(Ok(opened)) => return Ok(opened),
                // A new cluster takes a moment to learn that all its members know watches.
                Ok(Err(error @ Error::NeedsUpgrade { .. }))
                    if Instant::now() < *upgrade_deadline.get_or_insert(self.client.deadline()) =>
                {
                    reason = error;
                }
                Ok(Err(error)) if error.unavailable() => reason = error,
                Ok(Err(error)) => return Err(error),
                // The response may just take longer, if the watch has much to catch up on.
                Err(_) => allowed = allowed.max((allowed * 2).min(SILENCE)),
            }
            let Some(pause) = self.failed(&reason, left()) else { return Err(reason) };
            sleep(pause).await;
        }
    }

    async fn attempt(&mut self) -> Result<(Responses, WatchResponse), Error> {
        let (router, now) = (&self.client.core.router, Instant::now());
        let lane = router.lane(Some(Target::At(&self.request.start)), now);
        let link = router.route_in(lane, self.client.read_from, self.last.as_ref(), now);
        self.last = Some(link.clone());
        if let Some(cluster) = link.watches.cluster()
            && self.cluster.get_or_insert_with(|| cluster.clone()) != cluster
        {
            let message =
                "the endpoints now lead to another cluster: read the keys again, and begin a new watch";
            return Err(Error::Invalid { message: message.to_owned() });
        }
        let mut responses = link.watches.open(self.request.clone()).await?;
        let first = responses.next().await?;
        Ok((responses, first))
    }

    /// Notes a failure. Returns the pause before the next attempt, or `None` if too little time is left for one.
    fn failed(&mut self, error: &Error, left: Duration) -> Option<Duration> {
        tracing::debug!(%error, "a watch has no stream");
        self.failures = self.failures.saturating_add(1);
        let pause = self.client.core.backoff.pause_within(self.failures, left)?;
        if let Error::Busy { retry_after } = error {
            return Some(pause.max(*retry_after)).filter(|pause| *pause < left);
        }
        self.client.core.router.doubt.notify_one();
        Some(pause)
    }
}
