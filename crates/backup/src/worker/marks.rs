//! The bookmarks of one destination. One stands at the end of the last backup, and another one at a base that is being
//! written. Each announces a backup before any of it is read, so that a repeated run goes on with the same one.

use prost::Message;
use proto::admin::v1::Bookmark;
use proto::backup::v1::{Manifest, Part, Position};

use super::{About, Cluster};
use crate::Error;

/// Returns where a stored backup ends.
pub(super) fn end_of(backup: &Manifest) -> Part {
    Part {
        layer: backup.layer.clone(),
        timestamp: backup.timestamp,
        wall_millis: backup.wall_millis,
        etcd_revision: backup.etcd.as_ref().map_or(0, |etcd| etcd.revision),
    }
}

/// A bookmark with its content.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Mark {
    pub(super) name: String,
    /// 0 if the cluster has no such bookmark.
    pub(super) id: u64,
    pub(super) timestamp: u64,
    /// The stored backup that ends at the timestamp. Empty if there is none.
    pub(super) layer: String,
    /// The revision of the etcd keyspace at the end of that backup.
    pub(super) etcd_revision: i64,
    pub(super) next: Option<Part>,
}

impl Mark {
    pub(super) fn find(about: &About, name: String) -> Self {
        let found =
            about.bookmarks.iter().find(|bookmark| bookmark.name == name).cloned().unwrap_or_default();
        let Position { layer: backup, next, etcd_revision, next_with_etcd } =
            Position::decode(found.content).unwrap_or_default();
        let next = next.or(next_with_etcd);
        Self { name, id: found.id, timestamp: found.timestamp, layer: backup, etcd_revision, next }
    }

    /// Returns the same bookmark as it is now.
    pub(super) async fn current(&self, cluster: &impl Cluster) -> Result<Self, Error> {
        Ok(Self::find(&cluster.about().await?, self.name.clone()))
    }

    /// Stores this in the cluster, unless the bookmark has changed since it was read.
    pub(super) async fn store(self, cluster: &impl Cluster) -> Result<Self, Error> {
        let position = Position {
            layer: self.layer.clone(),
            next: self.next.clone().filter(|next| next.etcd_revision == 0),
            next_with_etcd: self.next.clone().filter(|next| next.etcd_revision > 0),
            etcd_revision: self.etcd_revision,
        };
        let content = position.encode_to_vec().into();
        let bookmark = Bookmark { name: self.name.clone(), id: self.id, timestamp: self.timestamp, content };
        match cluster.set_bookmark(bookmark).await? {
            Some(id) => Ok(Self { id, ..self }),
            None if self.current(cluster).await?.id == 0 => Err(Error::BookmarkEnded),
            None => Err(Error::Contended("the bookmark of this destination")),
        }
    }

    /// Returns it at the end of a stored backup, from where changes go on.
    pub(super) fn after(self, backup: &Manifest) -> Self {
        Self { etcd_revision: end_of(backup).etcd_revision, ..self.at(&backup.layer, backup.timestamp) }
    }

    /// Returns it at the end of a backup.
    pub(super) fn at(self, backup: &str, timestamp: u64) -> Self {
        Self { layer: backup.to_owned(), timestamp, next: None, ..self }
    }
}
