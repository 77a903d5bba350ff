//! Watches: every change to some keys, exactly once and in the order of commits.

mod changes;
mod feed;
mod page;

use std::fmt::{self, Debug, Formatter};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, Stream, stream};

use crate::client::Client;
use crate::error::Error;
use crate::query::Scan;
pub use changes::{Changes, Event};
use feed::Feed;
pub use page::ChangesPage;

/// The keys to watch, and from when. By default, a watch begins now.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Watch {
    start: Bytes,
    end: Bytes,
    after: Option<u64>,
    checkpoints: bool,
}

impl Watch {
    /// Selects one key.
    #[must_use]
    pub fn key(key: impl Into<Bytes>) -> Self {
        let key = key.into();
        let end = [&key[..], &[0]].concat();
        Self::range(key, end)
    }

    /// Selects the keys that begin with a prefix. An empty one selects all keys.
    #[must_use]
    pub fn prefix(prefix: impl Into<Bytes>) -> Self {
        let (start, end) = Scan::prefix(prefix).bounds();
        Self::range(start, end)
    }

    /// Selects the keys from `start` (inclusive) to `end` (exclusive). An empty `end` means that the range includes the
    /// last key.
    #[must_use]
    pub fn range(start: impl Into<Bytes>, end: impl Into<Bytes>) -> Self {
        Self { start: start.into(), end: end.into(), after: None, checkpoints: false }
    }

    /// Begins with the changes above a timestamp: that of a scan whose result is to be kept up to date, or a checkpoint.
    #[must_use]
    pub fn after(mut self, timestamp: u64) -> Self {
        self.after = Some(timestamp);
        self
    }

    /// Also yields checkpoints without events: one at the beginning, and one every 10 s while nothing changes. A program
    /// that stores its position needs them, or that position becomes too old.
    #[must_use]
    pub fn with_checkpoints(mut self) -> Self {
        self.checkpoints = true;
        self
    }
}

impl Client {
    /// Opens a watch. Once this has returned, the watch sees every later write.
    ///
    /// ```no_run
    /// # async fn example(client: kvcluster::Client) -> Result<(), kvcluster::Error> {
    /// let mut watcher = client.watch(kvcluster::Watch::prefix("user/")).await?;
    /// loop {
    ///     for event in watcher.next().await?.events {
    ///         println!("{:?} is {:?} since {}", event.key, event.value, event.version);
    ///     }
    /// }
    /// # }
    /// ```
    ///
    /// The deadline of this client only applies to opening. After that, the watch resumes on any node whenever its stream
    /// breaks, however long that takes.
    ///
    /// # Errors
    /// Returns [`Error::TooOld`] if the changes after its timestamp may be gone, and [`Error::Denied`] unless the caller
    /// may read all its keys. See [`Error`] for other errors.
    pub async fn watch(&self, watch: Watch) -> Result<Watcher, Error> {
        let Watch { start, end, after, checkpoints } = watch;
        let (feed, first) = Feed::open(self.clone(), start, end, after).await?;
        let checkpoint =
            first.events.first().map_or(first.checkpoint, |event| event.version.saturating_sub(1));
        Ok(Watcher { next: Ok(async { Ok((feed, first)) }.boxed()), checkpoint, checkpoints })
    }
}

/// An open watch, which ends when it is dropped. Created by [`Client::watch`].
///
/// A watcher that is not read holds up nothing else, and takes a bounded amount of memory. It just falls behind.
pub struct Watcher {
    /// The next changes, or why the watch has ended. The future is kept here so that it outlives a dropped call.
    next: Result<Pending, Error>,
    checkpoint: u64,
    checkpoints: bool,
}

type Pending = BoxFuture<'static, Result<(Feed, Changes), Error>>;

impl Watcher {
    /// Waits for the next changes, which are one or more whole transactions. Nothing is lost if this is dropped before it
    /// returns, for example in a `select!`.
    ///
    /// # Errors
    /// An error ends the watch, and further calls return it again. It is [`Error::TooOld`] if the watch has fallen behind
    /// by more than the retention period (ten minutes by default): scan the keys again, and watch from there. It is
    /// [`Error::Denied`] if the caller has lost the right to read them.
    pub async fn next(&mut self) -> Result<Changes, Error> {
        loop {
            let pending = self.next.as_mut().map_err(|error| error.clone())?;
            let (mut feed, changes) = pending.await.inspect_err(|error| self.next = Err(error.clone()))?;
            self.next = Ok(async move { feed.next().await.map(|changes| (feed, changes)) }.boxed());
            self.checkpoint = changes.checkpoint;
            if self.checkpoints || !changes.events.is_empty() {
                return Ok(changes);
            }
        }
    }

    /// Returns the timestamp up to which all changes have been returned. A watch [after](Watch::after) it goes on from
    /// here.
    #[must_use]
    pub fn checkpoint(&self) -> u64 {
        self.checkpoint
    }

    /// Returns the results of [`Watcher::next`] as a stream, which ends after an error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Changes, Error>> + Send {
        stream::try_unfold(self, |mut watcher| async move { Ok(Some((watcher.next().await?, watcher))) })
    }
}

impl Debug for Watcher {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watcher").field("checkpoint", &self.checkpoint).finish_non_exhaustive()
    }
}
