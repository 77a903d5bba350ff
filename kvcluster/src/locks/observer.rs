//! Follows who holds a lock, which in an election is the leader.

use bytes::Bytes;
use proto::v1::VersionedValue;

use crate::client::Client;
use crate::error::Error;
use crate::query::Consistency;
use crate::watch::{Event, Watch, Watcher};

/// Follows the holder of a lock. Created by [`Client::observe`].
#[derive(Debug)]
pub struct Observer {
    client: Client,
    key: Bytes,
    holder: Option<VersionedValue>,
    watcher: Watcher,
}

impl Client {
    /// Reads who holds a [lock](Client::lock), and watches for changes.
    ///
    /// # Errors
    /// See [`Client::watch`].
    pub async fn observe(&self, key: impl Into<Bytes>) -> Result<Observer, Error> {
        let key = key.into();
        let found = self.with_consistency(Consistency::Linearizable).get(key.clone()).await?;
        let watcher = self.watch(Watch::key(key.clone()).after(found.timestamp)).await?;
        Ok(Observer { client: self.clone(), key, holder: found.value, watcher })
    }
}

impl Observer {
    /// Returns the value and the fencing token of the holder, as of the last [`Observer::changed`]. `None` means that the
    /// lock was free.
    #[must_use]
    pub fn holder(&self) -> Option<&VersionedValue> {
        self.holder.as_ref()
    }

    /// Waits until the holder changes, and returns the new one. Changes in quick succession may be reported as one.
    /// Nothing is lost if this is dropped before it returns.
    ///
    /// # Errors
    /// Returns [`Error::Denied`] if the caller has lost the right to read the key. See [`Error`] for other errors.
    pub async fn changed(&mut self) -> Result<Option<VersionedValue>, Error> {
        let before = self.holder.clone();
        while self.holder == before {
            match self.watcher.next().await {
                Ok(mut changes) => {
                    if let Some(Event { value, version, .. }) = changes.events.pop() {
                        self.holder = value.map(|value| VersionedValue { value, version });
                    }
                }
                Err(Error::TooOld { .. }) => *self = self.client.observe(self.key.clone()).await?,
                Err(error) => return Err(error),
            }
        }
        Ok(self.holder.clone())
    }
}
