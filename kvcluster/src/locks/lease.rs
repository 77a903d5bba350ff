//! The lease behind a lock: its renewal, and how long the holder may rely on it.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep_until, timeout_at};

use crate::client::Client;
use crate::error::Error;
use crate::query::{Test, Write};
use crate::response::WriteResponse;
use crate::timeout::Timeout;

/// The share of the TTL for which a lease is relied on. A tenth is left for clocks that run at different speeds, and a
/// little more for timers that fire late.
const TRUSTED: f64 = 0.88;
/// The deadline of each keep-alive.
const DEADLINE: Timeout = Timeout::Growing(Duration::from_secs(5));
/// The bounds of the interval between keep-alives while none succeeds.
const RETRY: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(1));

#[derive(Clone, Debug)]
pub(super) struct Lease {
    pub client: Client,
    pub key: Bytes,
    pub version: u64,
    pub ttl: Duration,
}

impl Lease {
    /// Returns the trust that a successful request gives. It counts from when the request was first sent, because the
    /// response may be that of a retry, long after the lease has ended.
    pub(super) fn trust(&self, sent: Instant) -> Trust {
        Trust(watch::Sender::new(self.trusted_until(sent)))
    }

    /// Renews the lease after each third of its TTL, until the trust in it ends.
    pub(super) async fn keep(self, mut sent: Instant, trust: Trust) {
        let renewing = async {
            loop {
                sleep_until((sent + self.ttl / 3).into()).await;
                let Some(renewed) = self.renew().await else { return trust.end() };
                sent = renewed;
                trust.extend(self.trusted_until(sent));
            }
        };
        tokio::select! {
            biased;
            () = trust.ended() => {}
            () = renewing => {}
        }
    }

    /// Sends keep-alives until one is answered. Returns when that one was sent, or `None` if the lease has ended.
    pub(super) async fn renew(&self) -> Option<Instant> {
        let client = &self.client.within(DEADLINE);
        let mut turn = interval((self.ttl / 10).clamp(RETRY.0, RETRY.1));
        turn.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // They overlap, because there is no time to wait for one that is stuck, and a slow one may still succeed.
        let mut unanswered = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some((sent, response)) = unanswered.next() => match response {
                    Ok(Some(_)) => return Some(sent),
                    Ok(None) => return None,
                    Err(error) => tracing::debug!(%error, "a lock was not renewed"),
                },
                _ = turn.tick() => unanswered.push(async move {
                    (Instant::now(), client.keep_alive(self.key.clone(), self.version).await)
                }),
            }
        }
    }

    /// Makes a write on the condition that the lease is alive.
    pub(super) async fn write(&self, mut write: Write) -> Result<WriteResponse, Error> {
        // Only the first condition that fails is reported.
        write.conditions.insert(0, Test::VersionIs(self.version).on(self.key.clone()));
        let mut response = self.client.write(write).await?;
        if let Some(failure) = &mut response.failure {
            failure.index = failure.index.checked_sub(1).ok_or_else(|| self.lost())?;
        }
        Ok(response)
    }

    pub(super) async fn release(&self) -> Result<(), Error> {
        self.write(Write::new().delete(self.key.clone())).await.map(drop)
    }

    pub(super) fn lost(&self) -> Error {
        Error::LockLost { key: self.key.clone(), token: self.version }
    }

    fn trusted_until(&self, sent: Instant) -> Instant {
        sent + self.ttl.mul_f64(TRUSTED)
    }
}

/// The time until which a lease is relied on. It is compared with the clock, so that a holder that was paused need not
/// wait for any task to tell it. Once it has passed, it is not extended.
#[derive(Clone, Debug)]
pub(super) struct Trust(watch::Sender<Instant>);

impl Trust {
    pub(super) fn holds(&self) -> bool {
        !self.remaining().is_zero()
    }

    pub(super) fn remaining(&self) -> Duration {
        self.0.borrow().saturating_duration_since(Instant::now())
    }

    pub(super) async fn ended(&self) {
        let mut changes = self.0.subscribe();
        while self.holds() {
            let until = *changes.borrow_and_update();
            timeout_at(until.into(), changes.changed()).await.ok();
        }
    }

    pub(super) fn end(&self) {
        self.0.send_replace(Instant::now());
    }

    fn extend(&self, to: Instant) {
        self.0.send_modify(|until| {
            if Instant::now() < *until {
                *until = to;
            }
        });
    }
}
