//! Runs the closure of a transaction until it commits.
//!
//! The closures are `AsyncFnOnce + Clone`. With `AsyncFn` or `AsyncFnMut`, the compiler cannot prove that the future of
//! a closure which borrows is `Send`, so it could not be used in `tokio::spawn`.

use std::time::Instant;

use super::{Snapshot, Transaction};
use crate::client::Client;
use crate::error::Error;

/// Claims cost a round trip and make others wait, so a transaction first tries this often without them.
const OPTIMISTIC_TRIES: u32 = 2;

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Committed<T> {
    /// What the closure returned in its last run.
    pub value: T,
    /// The version of every value that was set. If nothing was written, the timestamp of the snapshot.
    pub timestamp: u64,
    /// How often the closure ran.
    pub tries: u32,
}

impl Client {
    /// Runs a closure as a strictly serializable transaction: all its writes take effect at one moment, at which all its
    /// reads still hold. If the closure returns an error, nothing is written.
    ///
    /// ```no_run
    /// # async fn example(client: kvcluster::Client) -> Result<(), kvcluster::Error> {
    /// let moved = client.transaction(async |t| {
    ///     let Some(value) = t.get("from").await? else { return Ok(false) };
    ///     t.delete("from");
    ///     t.put("to", value);
    ///     Ok(true)
    /// }).await?;
    /// println!("{} at {}", moved.value, moved.timestamp);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// After a conflict, or if the snapshot has become too old, a fresh clone of the closure runs. So it should return
    /// its results, and have no other effects. No repeat begins once the deadline of this client has passed. Each read
    /// and the commit have a full deadline of their own. Reads go to the leaders and are never stale, whatever the
    /// options of this client.
    ///
    /// # Errors
    /// Returns [`Error::Conflict`] if the conflicts last until the deadline. Returns [`Error::TooLarge`] if a
    /// transaction that writes has more than 10,000 reads, 10,000 writes or 4 MiB (by default). Nothing was changed,
    /// unless [`Error::outcome_unknown`] is true: [settle](Client::settle) an [`Error::CommitUnknown`] before you
    /// repeat the transaction.
    pub async fn transaction<T>(
        &self,
        body: impl AsyncFnOnce(&mut Transaction) -> Result<T, Error> + Clone,
    ) -> Result<Committed<T>, Error> {
        self.try_transaction(body).await
    }

    /// Like [`Client::transaction`], for a closure with an error type of its own.
    ///
    /// # Errors
    /// Returns the error of the closure, or one of those of [`Client::transaction`].
    pub async fn try_transaction<T, E: From<Error>>(
        &self,
        body: impl AsyncFnOnce(&mut Transaction) -> Result<T, E> + Clone,
    ) -> Result<Committed<T>, E> {
        let deadline = self.deadline();
        let mut transaction = Transaction::new(self);
        let mut tries = 0_u32;
        loop {
            tries = tries.saturating_add(1);
            let setback = 'this_try: {
                let value = match (body.clone()(&mut transaction).await, transaction.snapshot.too_old.take())
                {
                    (_, Some(too_old)) => break 'this_try too_old,
                    (result, None) => result?,
                };
                match transaction.commit().await {
                    Ok(timestamp) => return Ok(Committed { value, timestamp, tries }),
                    Err(error @ (Error::Conflict { .. } | Error::TooOld { .. })) => error,
                    Err(error) => return Err(error.into()),
                }
            };
            if Instant::now() < deadline {
                // The box keeps this rare case from making the future of every transaction larger.
                Box::pin(transaction.start_over(tries >= OPTIMISTIC_TRIES, deadline)).await;
            }
            if Instant::now() >= deadline {
                return Err(setback.into());
            }
        }
    }

    /// Runs a closure whose reads all see one snapshot, which includes every write that was acknowledged before. It has
    /// no conflicts, makes nobody wait, and may read any number of keys. It is only repeated if the snapshot becomes too
    /// old before the deadline.
    ///
    /// # Errors
    /// Returns the error of the closure, or [`Error::TooOld`].
    pub async fn read_transaction<T>(
        &self,
        body: impl AsyncFnOnce(&mut Snapshot) -> Result<T, Error> + Clone,
    ) -> Result<Committed<T>, Error> {
        self.transaction(async move |t| body(&mut t.snapshot).await).await
    }
}
