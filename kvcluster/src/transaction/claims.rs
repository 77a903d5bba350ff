//! Claims give a transaction its turn at keys. They only prevent conflicts: the commit tests what was read anyway.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use proto::v1::{ClaimRequest, Priority};
use tokio::runtime::Handle;

use super::spans::Spans;
use crate::client::Client;
use crate::error::Error;
use crate::lock;
use crate::timeout::Timeout;

/// By default, most claims have expired after this time, so there is little point in trying for longer.
const RELEASE_DEADLINE: Timeout = Timeout::Growing(Duration::from_secs(1));

/// The priority and the claims of a transaction, over all its tries. Dropping it releases the claims.
#[derive(Debug)]
pub(super) struct Claims {
    client: Client,
    pub(super) priority: Option<Priority>,
    /// The first key of each claim that may exist, including those without a response yet.
    held: Mutex<BTreeSet<Bytes>>,
}

impl Claims {
    pub(super) fn new(client: &Client) -> Self {
        Self { client: client.clone(), priority: None, held: Mutex::default() }
    }

    /// Gives the transaction its age, unless it has one.
    pub(super) fn began(&mut self, timestamp: u64) {
        self.priority.get_or_insert_with(|| Priority { age: timestamp.max(1), id: rand::random() });
    }

    /// Notes keys that a commit may claim, and returns the new ones.
    pub(super) fn expect(&self, keys: impl Iterator<Item = Bytes>) -> BTreeSet<Bytes> {
        let mut held = lock(&self.held);
        keys.filter(|key| self.priority.is_some() && held.insert(key.clone())).collect()
    }

    /// Claims a key or a span, range by range. Returns the timestamp to read at.
    pub(super) async fn claim(
        &self,
        (mut key, end): (Bytes, Option<Bytes>),
        shared: bool,
        deadline: Instant,
    ) -> Result<u64, Error> {
        let mut timestamp = 0;
        loop {
            lock(&self.held).insert(key.clone());
            let claim = ClaimRequest {
                priority: self.priority,
                key,
                end: end.clone(),
                shared,
                keyspace: String::new(),
            };
            let response = self.client.claim_until(claim, deadline).await?;
            timestamp = timestamp.max(response.timestamp);
            let Some(resume) = response.resume else { return Ok(timestamp) };
            key = resume;
        }
    }

    /// Claims these keys in place of the earlier ones. Returns the timestamp to read at, if any claim was granted.
    pub(super) async fn replace(&self, read: &Spans, written: &Spans, deadline: Instant) -> Option<u64> {
        // This comes first, because a release ends all claims of the transaction in its range.
        let unused =
            lock(&self.held).extract_if(.., |key| !read.contains(key) && !written.contains(key)).collect();
        release(self.client.clone(), self.priority, unused).await;
        let mut claims = Vec::from_iter(written.parts().map(|part| self.claim(part, false, deadline)));
        for (key, end) in read.parts() {
            if end.is_some() || !written.contains(&key) {
                claims.push(self.claim((key, end), true, deadline));
            }
        }
        // A caller that may only read a key cannot claim it, and takes its chances.
        join_all(claims).await.into_iter().flatten().max()
    }

    /// Forgets claims that need no release.
    pub(super) fn forget(&self, is_gone: impl Fn(&Bytes) -> bool) {
        lock(&self.held).retain(|key| !is_gone(key));
    }
}

impl Drop for Claims {
    fn drop(&mut self) {
        let held = std::mem::take(&mut *lock(&self.held));
        if !held.is_empty()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(release(self.client.clone(), self.priority, held));
        }
    }
}

/// Releases claims. Those for which that fails expire.
async fn release(client: Client, priority: Option<Priority>, keys: BTreeSet<Bytes>) {
    let Some(priority) = priority else { return };
    let client = client.within(RELEASE_DEADLINE);
    join_all(keys.into_iter().map(|key| client.release_claims(priority, key))).await;
}
