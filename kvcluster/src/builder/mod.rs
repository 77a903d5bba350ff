//! Settings of a client.

mod security;

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

use crate::backoff::Backoff;
use crate::budget::Budget;
use crate::call::Core;
use crate::client::Client;
use crate::error::Error;
use crate::lane::Lanes;
use crate::link::Settings;
use crate::router::Router;
use crate::session::Sessions;
use crate::timeout::{Farthest, Timeout};

/// Attempts for keys without a leader get one part in this many of the room on a link.
const LEADERLESS_PART: usize = 4;

/// Configures a client. Every setting has a default.
///
/// ```no_run
/// # async fn example() -> Result<(), kvcluster::Error> {
/// use std::time::Duration;
///
/// let client = kvcluster::Client::builder(["10.0.0.1:7400", "10.0.0.2:7400"])
///     .deadline(Duration::from_secs(2))
///     .connect()
///     .await?;
/// # drop(client);
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Builder {
    endpoints: Vec<String>,
    deadline: Timeout,
    attempt_timeout: Timeout,
    backoff: Backoff,
    election_backoff: Option<Backoff>,
    retry_share: f64,
    under_way: usize,
    keeps_cluster: bool,
    security: security::Security,
}

impl Builder {
    pub(crate) fn new(endpoints: Vec<String>) -> Self {
        Self {
            endpoints,
            deadline: Timeout::Growing(Duration::from_secs(5)),
            attempt_timeout: Timeout::Growing(Duration::from_secs(1)),
            backoff: Backoff { first: Duration::from_millis(10), max: Duration::from_secs(1) },
            election_backoff: Some(Backoff {
                first: Duration::from_millis(10),
                max: Duration::from_millis(60),
            }),
            retry_share: 0.1,
            under_way: 4_096,
            keeps_cluster: false,
            security: security::Security::default(),
        }
    }

    /// Sets the deadline of calls, which covers all attempts. The default is 5 s, plus eight round trips to the
    /// farthest node if that is over 5 ms away. See also [`Client::with_deadline`].
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Timeout::Set(deadline);
        self
    }

    /// Sets the timeout of a single attempt, which is accurate to 20 ms. The default is 1 s. It grows like that of
    /// [`Builder::deadline`], and by the time that large requests need to get to a far node.
    #[must_use]
    pub fn attempt_timeout(mut self, timeout: Duration) -> Self {
        self.attempt_timeout = Timeout::Set(timeout);
        self
    }

    /// Sets the pause between attempts. It is random, and at most `first` after the first attempt. This bound doubles
    /// with each further attempt until it reaches `max`. The defaults are 10 ms and 1 s. Unless this is called, the
    /// bound stays at 60 ms while a call waits for an election, for up to the timeout of an attempt.
    #[must_use]
    pub fn backoff(mut self, first: Duration, max: Duration) -> Self {
        (self.backoff, self.election_backoff) = (Backoff { first, max }, None);
        self
    }

    /// Limits how many attempts are retried because the cluster was busy or slow, as a share of all calls. The default
    /// is 0.1. In addition, ten retries per second are always allowed. Unused retries are saved, up to 1,000. When none
    /// are left, such a call fails at once. If the keys have several leaders, this applies to each of them.
    #[must_use]
    pub fn retry_share(mut self, share: f64) -> Self {
        self.retry_share = share;
        self
    }

    /// Keeps the client from following its endpoints to another cluster, as after a restore or a forced recovery. Its
    /// calls then fail. Use it if you cache what you have read, and connect anew after [`Client::cluster_replaced`].
    #[must_use]
    pub fn keep_cluster(mut self) -> Self {
        self.keeps_cluster = true;
        self
    }

    /// Limits the number of attempts that wait for a response from the same node. The default is 4,096. Further
    /// attempts are queued.
    #[must_use]
    pub fn under_way(mut self, attempts: usize) -> Self {
        self.under_way = attempts;
        self
    }

    /// Connects to the cluster. Returns when a node has answered.
    ///
    /// # Errors
    /// Returns an error if an endpoint is not `host:port`, if a file for TLS is invalid, if the endpoints belong to
    /// different clusters, or if no node answers within the deadline.
    pub async fn connect(self) -> Result<Client, Error> {
        let route = self.security.route()?;
        let Self { endpoints, deadline, attempt_timeout, backoff, retry_share, under_way, .. } = self;
        let farthest = Farthest::default();
        let settings = Settings { under_way: under_way.max(1), attempt_timeout, farthest, backoff, route };
        let router = Arc::new(Router::new(endpoints, settings)?);
        let learned = router.learned.notified();
        tokio::pin!(learned);
        // Registers for the notification before the first node is asked, so that no response is missed.
        learned.as_mut().enable();
        let core = Core {
            discovery: tokio::spawn(crate::discover::run(router.clone(), self.keeps_cluster)),
            routing: tokio::spawn(crate::routes::run(router.clone())),
            router: router.clone(),
            sessions: Sessions::new(),
            budgets: Lanes::new(|| Budget::new(retry_share, Instant::now())),
            leaderless: Semaphore::new((under_way / LEADERLESS_PART).max(1)),
            attempt_timeout,
            backoff,
            election_backoff: self.election_backoff,
        };
        let client = Client::new(Arc::new(core), deadline);
        let until = client.deadline();
        loop {
            let timeout = backoff.max.min(until.saturating_duration_since(Instant::now()));
            if timeout.is_zero() {
                return Err(client.unreachable().await);
            }
            router.doubt.notify_one();
            if tokio::time::timeout(timeout, learned.as_mut()).await.is_ok() {
                crate::endpoints::check(&router, until).await?;
                return Ok(client);
            }
        }
    }
}
