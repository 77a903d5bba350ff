//! Locks and elections. A lock is a key with a TTL, and its version is the fencing token.

mod acquire;
mod lease;
mod observer;

use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::task::JoinHandle;

use crate::error::Error;
use crate::query::Write;
use crate::response::WriteResponse;
use crate::transaction::{Committed, Transaction};
use lease::{Lease, Trust};
pub use observer::Observer;

/// A lock that was acquired by [`Client::lock`](crate::Client::lock). It is renewed in the background.
///
/// A process can be paused at any moment, and go on after its lock has passed to another. So only the writes through this
/// handle are protected, and those to other systems that compare the [token](Lock::token).
///
/// Dropping the handle stops the renewal, so that the lock expires. [`Lock::release`] frees it at once.
#[derive(Debug)]
#[must_use = "a lock that is dropped is not renewed"]
pub struct Lock {
    lease: Lease,
    trust: Trust,
    renewal: JoinHandle<()>,
}

impl Lock {
    /// Takes over a lease whose last successful request was sent at this time.
    fn new(lease: Lease, sent: Instant) -> Self {
        let trust = lease.trust(sent);
        Self { renewal: tokio::spawn(lease.clone().keep(sent, trust.clone())), lease, trust }
    }

    /// Returns the key of the lock.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        &self.lease.key
    }

    /// Returns the fencing token, which is the version of the key. It rises from holder to holder.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.lease.version
    }

    /// Returns false from the moment at which [`Lock::lost`] returns.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.trust.holds()
    }

    /// Returns the time after which [`Lock::lost`] returns, unless the lock is renewed by then.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.trust.remaining()
    }

    /// Waits until the lock is lost or may soon be. If it cannot be renewed, this returns at least a tenth of the TTL
    /// before it expires. If somebody deletes or overwrites its key, the next renewal finds out.
    pub async fn lost(&self) {
        self.trust.ended().await;
    }

    /// Like [`Client::write`](crate::Client::write), on the further condition that the lock is still held.
    ///
    /// # Errors
    /// Returns [`Error::LockLost`] if it is not. See [`Error`] for other errors.
    pub async fn write(&self, write: Write) -> Result<WriteResponse, Error> {
        self.lease.write(write).await.inspect_err(|error| {
            if matches!(error, Error::LockLost { .. }) {
                self.trust.end();
            }
        })
    }

    /// Like [`Client::transaction`](crate::Client::transaction), but takes effect only while the lock is held.
    ///
    /// # Errors
    /// Returns [`Error::LockLost`] if it is not, and otherwise the errors of any transaction.
    pub async fn transaction<T>(
        &self,
        body: impl AsyncFnOnce(&mut Transaction) -> Result<T, Error> + Clone,
    ) -> Result<Committed<T>, Error> {
        self.try_transaction(body).await
    }

    /// Like [`Lock::transaction`], for a closure with an error type of its own.
    ///
    /// # Errors
    /// Returns the error of the closure, or one of those of [`Lock::transaction`].
    pub async fn try_transaction<T, E: From<Error>>(
        &self,
        body: impl AsyncFnOnce(&mut Transaction) -> Result<T, E> + Clone,
    ) -> Result<Committed<T>, E> {
        let fenced = async move |t: &mut Transaction| {
            let value = body(t).await?;
            // This comes last, so that the closure can begin with a read for update.
            self.fence(t).await?;
            Ok(value)
        };
        self.lease.client.try_transaction(fenced).await
    }

    /// Frees the lock, unless somebody else holds it by now.
    ///
    /// # Errors
    /// Returns [`Error::LockLost`] if it was no longer held. After any other error, the lock expires by itself.
    pub async fn release(self) -> Result<(), Error> {
        self.lease.release().await
    }

    /// Checks the version of the lock in the snapshot. As with any read, the commit depends on it being unchanged.
    async fn fence(&self, transaction: &mut Transaction) -> Result<(), Error> {
        if transaction
            .get_stored(self.key().clone())
            .await?
            .is_some_and(|found| found.version == self.token())
        {
            return Ok(());
        }
        self.trust.end();
        Err(self.lease.lost())
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}
