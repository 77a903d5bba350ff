//! The cluster that is backed up, through both of its ports.

use std::time::Duration;

use admin_client::{Channel, Dialer, Nodes, leader};
use backup::worker::{About, Cluster, Page};
use backup::{Error, Time};
use bytes::Bytes;
use kvcluster::{Client, Consistency, Scan};
use proto::admin::v1::bookmarks_client::BookmarksClient;
use proto::admin::v1::{
    Bookmark, DescribeEtcdResponse, EtcdPage, GetPolicyRequest, KeySpan, ReadEtcdChangesResponse,
    RemoveBookmarkRequest, SetBookmarkRequest,
};
use proto::backup::v1::{Row, SplitKey};
use tonic::{Code, Response};

use crate::connection::{Connection, connect};
use crate::destination::of_cluster;
use crate::etcd_keyspace::Keyspace;
use crate::failure::{Failure, read_failure};
use crate::moment::wall_time;
use crate::output::ids;
use crate::ranges::list::fetch;
use crate::transfer::DEADLINE;

/// Below this cluster version there is no etcd keyspace, and members may not know its calls.
const ETCD_VERSION: u32 = 12;

pub struct Source {
    client: Client,
    endpoints: Vec<String>,
    dialer: Dialer,
    pub cluster_id: String,
}

fn row(key: Bytes, version: u64, value: Option<Bytes>, ttl: Option<Duration>) -> Row {
    Row {
        key,
        version,
        value,
        ttl_millis: ttl.map_or(0, |ttl| ttl.as_millis().try_into().unwrap_or(u64::MAX)),
    }
}

impl Source {
    /// Fails soon if the cluster cannot be reached. Later calls wait for long.
    pub async fn connect(connection: &Connection, endpoints: &[String]) -> Result<Self, Failure> {
        let (dialer, client) = (connection.admin_dialer()?, connect(connection).await?);
        let (cluster_id, other) =
            (leader(endpoints, &dialer).await?.1.cluster_id, client.cluster().await?.cluster_id);
        if cluster_id != other {
            return Err(Failure::Usage(format!(
                "--admin-endpoint leads to cluster {cluster_id}, but --endpoints to {other}: set both to the same one"
            )));
        }
        client.scan(&Scan::all().keys_only().limit(1)).await?;
        let client = client.with_deadline(connection.timeout.max(DEADLINE));
        // A new cluster takes a moment to find out that all its members know bookmarks, but an old one never does.
        let dialer = dialer.with_timeout(connection.timeout.max(Duration::from_secs(30)));
        Ok(Self { client, endpoints: endpoints.to_vec(), dialer, cluster_id })
    }

    /// Fails while bookmarks would end at once. Each attempt to go on would then take a base.
    pub async fn check_space(&self) -> Result<(), Failure> {
        match &leader(&self.endpoints, &self.dialer).await?.1.short_of_space[..] {
            [] => Ok(()),
            nodes => Err(Failure::Unhealthy(format!(
                "no changes are kept while the members {} are short of space",
                ids(nodes)
            ))),
        }
    }

    fn keyspace(&self) -> Keyspace<'_> {
        Keyspace::at(&self.endpoints, &self.dialer)
    }

    fn bookmarks(&self) -> Nodes<'_, BookmarksClient<Channel>> {
        Nodes::of(BookmarksClient::new, self.endpoints.clone(), &self.dialer)
    }
}

impl Cluster for Source {
    fn wall_time(&self) -> Time {
        wall_time()
    }

    async fn about(&self) -> Result<About, Error> {
        let (mut node, status) = leader(&self.endpoints, &self.dialer).await.map_err(of_cluster)?;
        if status.cluster_id != self.cluster_id {
            return Err(of_cluster(Failure::Unhealthy(
                "the endpoints now lead to another cluster".to_owned(),
            )));
        }
        let policy = node.security.get_policy(GetPolicyRequest {}).await;
        let policy = policy.map_err(|status| of_cluster(read_failure(status)))?.into_inner();
        Ok(About {
            cluster_id: status.cluster_id,
            origin: status.origin,
            layout: status.layout.unwrap_or_default(),
            policy: policy.policy.filter(|_| policy.status.is_some_and(|status| status.policy_version > 0)),
            bookmarks: status.bookmarks,
            time: status.clock_millis.map(Time),
        })
    }

    async fn split_keys(&self) -> Result<Vec<SplitKey>, Error> {
        let ranges = fetch(&Nodes::new(self.endpoints.clone(), &self.dialer)).await.map_err(of_cluster)?;
        let later = ranges.into_iter().filter(|range| !range.start.is_empty());
        Ok(later.map(|range| SplitKey { key: range.start, pinned: range.pinned }).collect())
    }

    async fn begin(&self) -> Result<u64, Error> {
        self.client.begin().await.map_err(of_cluster)
    }

    async fn set_bookmark(
        &self,
        Bookmark { name, id, timestamp, content }: Bookmark,
    ) -> Result<Option<u64>, Error> {
        let request = SetBookmarkRequest { name, replaces: id, timestamp, content, covers_etcd: true };
        let set = async |mut node: BookmarksClient<Channel>| match node.set_bookmark(request.clone()).await {
            Ok(set) => Ok(set.map(|set| Ok(Some(set.id)))),
            Err(status) if status.code() == Code::Aborted => Ok(Response::new(Ok(None))),
            Err(status) if status.code() == Code::OutOfRange => Ok(Response::new(Err(Error::TooOld))),
            Err(status) => Err(status),
        };
        // The next run goes on from the bookmark, whether or not it has moved.
        self.bookmarks().read(set).await.map_err(of_cluster)?
    }

    async fn remove_bookmark(&self, id: u64) -> Result<(), Error> {
        let remove = async |mut node: BookmarksClient<Channel>| {
            node.remove_bookmark(RemoveBookmarkRequest { id }).await
        };
        self.bookmarks().read(remove).await.map(drop).map_err(of_cluster)
    }

    async fn hold(&self, timestamp: u64, duration: Duration) -> Result<u64, Error> {
        Ok(self.client.hold(timestamp, duration).await.map_err(of_cluster)?.hold)
    }

    async fn release_hold(&self, id: u64) -> Result<(), Error> {
        self.client.with_deadline(self.dialer.timeout).release_hold(id).await.map_err(of_cluster)
    }

    async fn scan(&self, keys: &KeySpan, timestamp: u64) -> Result<Page, Error> {
        let (client, scan) = (
            self.client.with_consistency(Consistency::Snapshot(timestamp)),
            Scan::range(keys.start.clone(), keys.end.clone()),
        );
        let page = client.scan(&scan).await.map_err(of_cluster)?;
        let rows = page.rows.into_iter().map(|of| row(of.key, of.version, Some(of.value), of.ttl));
        Ok(Page { rows: rows.collect(), closed: timestamp, resume: page.resume })
    }

    async fn changes(&self, keys: &KeySpan, after: u64, until: u64) -> Result<Page, Error> {
        let page = self
            .client
            .changes(keys.start.clone(), keys.end.clone(), after, until)
            .await
            .map_err(of_cluster)?;
        let rows = page.events.into_iter().map(|of| row(of.key, of.version, of.value, of.ttl));
        Ok(Page { rows: rows.collect(), closed: page.closed, resume: page.resume })
    }

    async fn describe_etcd(&self, timestamp: u64) -> Result<DescribeEtcdResponse, Error> {
        let (_, status) = leader(&self.endpoints, &self.dialer).await.map_err(of_cluster)?;
        if status.cluster_version < ETCD_VERSION {
            return Ok(DescribeEtcdResponse::default());
        }
        self.keyspace().describe(timestamp).await
    }

    async fn scan_etcd(&self, revision: i64, start: Bytes) -> Result<EtcdPage, Error> {
        self.keyspace().scan(revision, start).await
    }

    async fn etcd_changes(&self, after: i64, until: i64) -> Result<ReadEtcdChangesResponse, Error> {
        self.keyspace().changes(after, until).await
    }
}
