//! What a worker needs of a cluster.

use std::time::Duration;

use bytes::Bytes;
use proto::admin::v1::{
    Bookmark, DescribeEtcdResponse, EtcdPage, KeySpan, Layout, Origin, Policy, ReadEtcdChangesResponse,
};
use proto::backup::v1::{Row, SplitKey};

use crate::{Error, Time};

/// The cluster as a whole, according to its leader.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct About {
    /// Its id.
    pub cluster_id: String,
    /// Where it got its first data.
    pub origin: Option<Origin>,
    /// Its layout.
    pub layout: Layout,
    /// Its policy, if it has one.
    pub policy: Option<Policy>,
    /// Its bookmarks.
    pub bookmarks: Vec<Bookmark>,
    /// The time on its clocks. Older versions do not report it.
    pub time: Option<Time>,
}

/// Some versions, and how far they are complete.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Page {
    /// The versions.
    pub rows: Vec<Row>,
    /// The page has all of them up to this timestamp.
    pub closed: u64,
    /// Present if the page leaves out the keys from here on.
    pub resume: Option<Bytes>,
}

/// A cluster. Calls that reach behind its GC threshold fail with [`Error::TooOld`].
#[expect(async_fn_in_trait, reason = "a worker runs on one thread")]
pub trait Cluster {
    /// Returns the time on the clock of the worker.
    fn wall_time(&self) -> Time;
    /// Describes the cluster.
    async fn about(&self) -> Result<About, Error>;
    /// Returns the starts of all ranges but the first, in order.
    async fn split_keys(&self) -> Result<Vec<SplitKey>, Error>;
    /// Returns a timestamp at which every acknowledged write is visible.
    async fn begin(&self) -> Result<u64, Error>;
    /// Replaces the bookmark that has the id of this one, which is 0 for none. Returns the new id, or `None` if the
    /// bookmark has changed.
    async fn set_bookmark(&self, bookmark: Bookmark) -> Result<Option<u64>, Error>;
    /// Ends a bookmark.
    async fn remove_bookmark(&self, id: u64) -> Result<(), Error>;
    /// Destinations a hold, and returns its id.
    async fn hold(&self, timestamp: u64, duration: Duration) -> Result<u64, Error>;
    /// Ends a hold.
    async fn release_hold(&self, id: u64) -> Result<(), Error>;
    /// Returns the first page of some keys at a timestamp.
    async fn scan(&self, keys: &KeySpan, timestamp: u64) -> Result<Page, Error>;
    /// Returns the first page of the changes to some keys above `after` and up to `until`.
    async fn changes(&self, keys: &KeySpan, after: u64, until: u64) -> Result<Page, Error>;
    /// Describes the etcd keyspace at a timestamp.
    async fn describe_etcd(&self, timestamp: u64) -> Result<DescribeEtcdResponse, Error>;
    /// Returns the page of its keys at a revision that begins at `start`.
    async fn scan_etcd(&self, revision: i64, start: Bytes) -> Result<EtcdPage, Error>;
    /// Returns the first page of its changes between two revisions.
    async fn etcd_changes(&self, after: i64, until: i64) -> Result<ReadEtcdChangesResponse, Error>;
}
