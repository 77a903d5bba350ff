//! Transactions: reads at one timestamp, and one write on the condition that nothing which was read has changed.

mod changes;
mod claims;
mod run;
mod snapshot;
mod spans;

use std::mem::take;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::try_join_all;
use proto::v1::VersionedValue;

use crate::client::Client;
use crate::error::Error;
use crate::query::Scan;
use changes::Changes;
use claims::Claims;
pub use run::Committed;
pub use snapshot::Snapshot;
use spans::{Spans, after};

/// The reads and writes of [`Client::transaction`]. Reads see one snapshot, with the transaction's own writes on top.
/// Writes stay in the client until the commit, which also reports those that are invalid or too large.
#[derive(Debug)]
pub struct Transaction {
    snapshot: Snapshot,
    read: Spans,
    changes: Changes,
    /// The keys that this try has read for update.
    for_update: Vec<Bytes>,
    claims: Claims,
}

impl Transaction {
    fn new(client: &Client) -> Self {
        Self {
            snapshot: Snapshot::new(client),
            read: Spans::default(),
            changes: Changes::default(),
            for_update: Vec::new(),
            claims: Claims::new(client),
        }
    }

    /// Returns the value of a key, if it has one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&mut self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        let key = key.into();
        match self.changes.get(&key) {
            Some(own) => Ok(own),
            None => Ok(self.get_stored(key).await?.map(|found| found.value)),
        }
    }

    /// Returns the value and the version of a key in the snapshot. This ignores the transaction's own writes, which
    /// have no version yet.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_stored(&mut self, key: impl Into<Bytes>) -> Result<Option<VersionedValue>, Error> {
        let key = key.into();
        let found = self.snapshot.versioned(key.clone()).await?;
        self.read.add_key(&key);
        Ok(found)
    }

    /// Reads several keys concurrently, and returns their values in the same order.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn get_many(
        &mut self,
        keys: impl IntoIterator<Item: Into<Bytes>>,
    ) -> impl Future<Output = Result<Vec<Option<Bytes>>, Error>> + Send {
        self.values(keys.into_iter().map(Into::into).collect())
    }

    /// Waits for this transaction's turn at a key, and reads it. Younger transactions and other writes of the key then
    /// wait until this one ends, or until its claim expires. That makes conflicts rare, not impossible.
    ///
    /// Make this the first read: a later one has to stay in the snapshot, even if the key has changed since.
    ///
    /// # Errors
    /// Returns [`Error::Denied`] if the caller may not write the key. See [`Error`] for other errors.
    pub async fn get_for_update(&mut self, key: impl Into<Bytes>) -> Result<Option<Bytes>, Error> {
        Ok(self.values_for_update(vec![key.into()]).await?.pop().flatten())
    }

    /// Like [`Transaction::get_for_update`], for several keys at once.
    ///
    /// # Errors
    /// Returns [`Error::Denied`] if the caller may not write a key. See [`Error`] for other errors.
    pub fn get_many_for_update(
        &mut self,
        keys: impl IntoIterator<Item: Into<Bytes>>,
    ) -> impl Future<Output = Result<Vec<Option<Bytes>>, Error>> + Send {
        self.values_for_update(keys.into_iter().map(Into::into).collect())
    }

    /// Returns the keys and values of a range, from all its pages. Any change in the range is a conflict, including a
    /// new key. If the scan reaches its limit, the rest of the range does not count.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn scan(&mut self, scan: &Scan) -> Result<Vec<(Bytes, Bytes)>, Error> {
        let rows = self.snapshot.scan_under(&self.changes, scan).await?;
        let (start, end) = scan.bounds();
        match rows.last().filter(|_| rows.len() as u64 == scan.limit) {
            Some((last, _)) if scan.reverse => self.read.add(last.clone(), end),
            Some((last, _)) => self.read.add(start, after(last)),
            None => self.read.add(start, end),
        }
        Ok(rows)
    }

    /// Sets a key.
    pub fn put(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.changes.set(key.into(), Some(value.into()));
    }

    /// Sets a key that expires, like [`Client::put_with_ttl`]. Its version is the timestamp of the commit.
    pub fn put_with_ttl(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>, ttl: Duration) {
        self.changes.set_with_ttl(key.into(), value.into(), ttl);
    }

    /// Deletes a key, if it has a value.
    pub fn delete(&mut self, key: impl Into<Bytes>) {
        self.changes.set(key.into(), None);
    }

    /// Deletes the keys from `start` (inclusive) to `end` (exclusive). An empty `end` means that the range includes the
    /// last key. It leaves out the keys of SQL, like [`Client::delete_range`].
    pub fn delete_range(&mut self, start: impl Into<Bytes>, end: impl Into<Bytes>) {
        self.changes.clear(start.into(), end.into());
    }

    async fn values(&mut self, keys: Vec<Bytes>) -> Result<Vec<Option<Bytes>>, Error> {
        let unwritten = keys.iter().filter(|key| self.changes.get(key).is_none()).cloned().collect();
        let mut stored = self.snapshot.values(unwritten).await?.into_iter();
        let value = |key| {
            self.changes.get(key).unwrap_or_else(|| {
                self.read.add_key(key);
                stored.next().flatten()
            })
        };
        Ok(keys.iter().map(value).collect())
    }

    async fn values_for_update(&mut self, keys: Vec<Bytes>) -> Result<Vec<Option<Bytes>>, Error> {
        if self.claims.priority.is_none() {
            self.claims.began(self.snapshot.timestamp_or_now().await?);
        }
        let deadline = self.snapshot.client.deadline();
        let claims =
            Vec::from_iter(keys.iter().map(|key| self.claims.claim((key.clone(), None), false, deadline)));
        let claimed = try_join_all(claims).await?.into_iter().max();
        if self.read.is_empty()
            && let Some(timestamp) = claimed.max(self.snapshot.timestamp)
        {
            self.snapshot.set_timestamp(timestamp);
        }
        self.for_update.extend_from_slice(&keys);
        self.values(keys).await
    }

    /// Returns the timestamp at which the transaction took effect.
    async fn commit(&mut self) -> Result<u64, Error> {
        let mut write = self.changes.to_write()?;
        if write.operations.is_empty() {
            return self.snapshot.timestamp_or_now().await;
        }
        if let Some(since) = self.snapshot.timestamp {
            self.claims.began(since);
            write = self.read.parts().fold(write, |write, (key, end)| write.unchanged(key, end, since));
        }
        // A conflict claims these keys, even if this call is dropped before it hears of that.
        let noted = self
            .claims
            .expect(write.operations.iter().flat_map(|of| &of.kind).map(|kind| kind.key().clone()));
        let (conditions, operations) = (write.conditions.len(), write.operations.len());
        let response = self.snapshot.client.commit(self.claims.priority, write).await;
        if !matches!(response, Err(Error::Conflict { .. })) {
            self.claims.forget(|key| noted.contains(key));
        }
        let response = response.map_err(|error| reworded(error, conditions, operations))?;
        if response.failure.is_some() {
            let message = "a condition of the transaction failed without a conflict".to_owned();
            return Err(Error::Unexpected { address: "the leader".to_owned(), message });
        }
        // The commit has released the claims in its ranges.
        self.claims.forget(|key| self.read.contains(key) || self.changes.get(key).is_some());
        Ok(response.timestamp)
    }

    /// Prepares the next try. If the transaction is `contended` or has read for update, that begins with claims on
    /// everything that the last try used.
    async fn start_over(&mut self, contended: bool, deadline: Instant) {
        if let Some(timestamp) = self.snapshot.timestamp {
            self.claims.began(timestamp);
        }
        self.snapshot = Snapshot::new(&self.snapshot.client);
        let (read, changes) = (take(&mut self.read), take(&mut self.changes));
        if contended || !self.for_update.is_empty() {
            let mut written = changes.spans();
            self.for_update.drain(..).for_each(|key| written.add_key(&key));
            if let Some(timestamp) = self.claims.replace(&read, &written, deadline).await {
                self.snapshot.set_timestamp(timestamp);
            }
        }
    }
}

/// Names a limit in terms of the transaction, whose author never saw its conditions and operations.
///
/// A node reports the size that it has refused, which shows whether it has counted the conditions or the operations.
fn reworded(error: Error, conditions: usize, operations: usize) -> Error {
    let Error::TooLarge { size, limit, .. } = error else { return error };
    let what = if size == conditions as u64 {
        "the number of keys and spans that the transaction reads"
    } else if size == operations as u64 {
        "the number of keys and spans that the transaction writes"
    } else {
        return error;
    };
    Error::TooLarge { what: what.to_owned(), size, limit }
}
