//! Acquires a lock: a put on the condition that the key is absent, and a watch while it is not.

use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::time::{sleep, timeout_at};

use super::Lock;
use super::lease::Lease;
use crate::client::Client;
use crate::error::Error;
use crate::query::{Test, Write};
use crate::response::WriteResponse;
use crate::settle::Unsettled;
use crate::timeout::LONGEST;
use crate::watch::Watch;

impl Client {
    /// Waits until a lock is free, and acquires it. The lock is a key with a TTL, whose value should name the holder. To
    /// elect a leader, all candidates call this, and others [observe](Client::observe) the key.
    ///
    /// ```no_run
    /// # async fn example(client: kvcluster::Client) -> Result<(), kvcluster::Error> {
    /// use std::time::Duration;
    ///
    /// let lock = client.lock("locks/report", "worker 1", Duration::from_secs(10)).await?;
    /// lock.write(kvcluster::Write::new().put("report", "done")).await?;
    /// lock.release().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// The TTL is how long others wait if the holder dies, and about the longest outage that the lock survives. Those who
    /// wait are served in no particular order. A holder that asks again waits for itself. If this call is dropped just as
    /// it succeeds, the lock stays taken until it expires: [`Client::lock_within`] avoids that.
    ///
    /// # Errors
    /// Returns the errors of [`Client::put_with_ttl`]. Once it has found the lock taken, it also waits through outages.
    /// After an error the caller does not hold the lock, and may try again at once, even if the outcome is unknown.
    pub async fn lock(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Duration,
    ) -> Result<Lock, Error> {
        let (key, value) = (key.into(), value.into());
        loop {
            if let Some(lock) = self.lock_within(key.clone(), value.clone(), ttl, LONGEST).await? {
                return Ok(lock);
            }
        }
    }

    /// Like [`Client::lock`], but returns `None` at once if the lock is taken.
    ///
    /// # Errors
    /// See [`Client::lock`].
    pub async fn try_lock(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Duration,
    ) -> Result<Option<Lock>, Error> {
        self.lock_within(key, value, ttl, Duration::ZERO).await
    }

    /// Like [`Client::lock`], but returns `None` if the lock is still taken after `wait`. A put that is in progress then
    /// is finished first.
    ///
    /// # Errors
    /// See [`Client::lock`].
    pub async fn lock_within(
        &self,
        key: impl Into<Bytes>,
        value: impl Into<Bytes>,
        ttl: Duration,
        wait: Duration,
    ) -> Result<Option<Lock>, Error> {
        let candidate = Candidate { client: self.clone(), key: key.into(), value: value.into(), ttl };
        candidate.acquire(Instant::now() + wait.min(LONGEST)).await
    }
}

#[derive(Clone)]
struct Candidate {
    client: Client,
    key: Bytes,
    value: Bytes,
    ttl: Duration,
}

enum Tried {
    Acquired(Lock),
    /// The key had a value at this timestamp.
    Taken(u64),
}

impl Candidate {
    async fn acquire(&self, until: Instant) -> Result<Option<Lock>, Error> {
        let (mut is_waiting, mut failures) = (false, 0_u32);
        loop {
            let error = match self.try_once().await {
                Ok(Tried::Acquired(lock)) => return Ok(Some(lock)),
                Ok(Tried::Taken(_)) if Instant::now() >= until => return Ok(None),
                Ok(Tried::Taken(timestamp)) => {
                    (is_waiting, failures) = (true, 0);
                    match timeout_at(until.into(), self.freed(timestamp)).await {
                        Ok(Ok(()) | Err(Error::TooOld { .. })) => continue,
                        Ok(Err(error)) => error,
                        Err(_) => return Ok(None),
                    }
                }
                Err(error) => error,
            };
            let may_pass = error.unavailable() || error.outcome_unknown();
            if !is_waiting || !may_pass || Instant::now() >= until {
                return Err(error);
            }
            failures = failures.saturating_add(1);
            sleep(self.client.core.backoff.pause(failures)).await;
        }
    }

    async fn try_once(&self) -> Result<Tried, Error> {
        let put = Write::new().when(self.key.clone(), Test::Absent);
        let put = put.put_with_ttl(self.key.clone(), self.value.clone(), self.ttl);
        let mut sent = Instant::now();
        let response = self.client.commit(None, put).await.inspect_err(|error| {
            if let Error::CommitUnknown { write, .. } = error {
                tokio::spawn(self.clone().withdraw(write.clone()));
            }
        })?;
        if response.failure.is_some() {
            return Ok(Tried::Taken(response.timestamp));
        }
        let (lease, deadline) = (self.lease(response.timestamp), self.client.deadline());
        // So late a response leaves too little of the TTL, and the lock may even have passed to another.
        while sent.elapsed() > lease.ttl / 2 {
            match timeout_at(deadline.into(), lease.renew()).await {
                Ok(Some(renewed)) => sent = renewed,
                // A watch from the put on finds the end of the lease at once.
                Ok(None) => return Ok(Tried::Taken(lease.version)),
                Err(_) => {
                    tokio::spawn(async move { lease.release().await });
                    return Err(Error::DeadlineExceeded);
                }
            }
        }
        Ok(Tried::Acquired(Lock::new(lease, sent)))
    }

    /// Waits until the key has been deleted after a timestamp.
    async fn freed(&self, after: u64) -> Result<(), Error> {
        let mut watcher = self.client.watch(Watch::key(self.key.clone()).after(after)).await?;
        while watcher.next().await?.events.last().is_none_or(|event| event.value.is_some()) {}
        Ok(())
    }

    /// Frees the lock if a put with an unknown outcome has acquired it, so that nobody has to wait until it expires.
    async fn withdraw(self, put: Unsettled) -> Result<(), Error> {
        match self.client.with_deadline(self.ttl).settle(put).await? {
            Some(WriteResponse { failure: None, timestamp, .. }) => self.lease(timestamp).release().await,
            _ => Ok(()),
        }
    }

    fn lease(&self, version: u64) -> Lease {
        Lease { client: self.client.clone(), key: self.key.clone(), version, ttl: self.ttl.min(LONGEST) }
    }
}
