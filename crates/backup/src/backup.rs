//! What a catalog keeps of a backup. A log adds 8,760 backups a year, whose whole manifests would fill a gigabyte.

use std::ops::Range;

use proto::admin::v1::Origin;
use proto::backup::v1::{File, Manifest, Part, Verification};

use crate::etcd::{has_etcd_copy, has_lost_etcd};
use crate::storage::Folder;

/// A complete backup, without its files and its policy. [`Manifest`] explains the fields that it shares.
#[derive(Clone, PartialEq, Debug)]
pub struct Backup {
    /// Its id.
    pub id: String,
    /// The id of its cluster.
    pub cluster_id: String,
    /// Present for an incremental backup: it has all versions above this timestamp.
    pub after: Option<u64>,
    /// The timestamp at which it ends.
    pub timestamp: u64,
    /// When that timestamp was taken, in milliseconds since 1970.
    pub wall_millis: u64,
    /// The revision of the etcd keyspace at its end, if that is in use.
    pub etcd_revision: Option<i64>,
    /// The number of its rows.
    pub rows: u64,
    /// The size of its files, in bytes.
    pub stored_bytes: u64,
    /// Its last verification, if it is a base that has had one.
    pub verification: Option<Verification>,
    /// Names a file that it has lost, or whose size is wrong.
    pub damage: Option<String>,
    pub(crate) cluster_name: String,
    pub(crate) origin: Option<Box<Origin>>,
    pub(crate) parent: String,
    /// If it was folded: the parts at both ends, and the inner ones that the catalog has loaded.
    pub(crate) parts: Vec<Part>,
    /// The earliest and the latest wall time of all parts. A worker with a slow clock may have taken the last one.
    pub(crate) part_millis: Option<(u64, u64)>,
    /// Whether it does not go on from the etcd keyspace of its parent.
    pub(crate) interrupts_etcd: bool,
}

/// Returns all files that a manifest names.
pub(crate) fn files_of(manifest: &Manifest) -> impl Iterator<Item = &File> + Clone {
    let etcd = manifest.etcd.iter().flat_map(|etcd| etcd.keys.iter().chain(&etcd.leases));
    manifest.spans.iter().chain(etcd).flat_map(|span| &span.files)
}

impl Backup {
    /// Returns the backup with this manifest.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        let files = files_of(manifest);
        let ends = [manifest.parts.first(), manifest.parts.last()].map(|part| Some(part?.timestamp));
        let millis = manifest.parts.iter().map(|part| part.wall_millis);
        Self {
            id: manifest.layer.clone(),
            cluster_id: manifest.cluster_id.clone(),
            after: manifest.after,
            timestamp: manifest.timestamp,
            wall_millis: manifest.wall_millis,
            etcd_revision: manifest.etcd.as_ref().map(|etcd| etcd.revision),
            rows: files.clone().map(|file| file.rows).fold(0, u64::saturating_add),
            stored_bytes: files.map(|file| file.stored_bytes).fold(0, u64::saturating_add),
            verification: None,
            damage: None,
            cluster_name: manifest.cluster_name.clone(),
            origin: manifest.origin.clone().map(Box::new),
            parent: manifest.parent.clone(),
            parts: manifest.parts.iter().filter(|of| ends.contains(&Some(of.timestamp))).cloned().collect(),
            part_millis: millis.clone().min().zip(millis.max()),
            interrupts_etcd: has_etcd_copy(manifest) || has_lost_etcd(manifest),
        }
    }

    pub(crate) fn folder(&self) -> Folder {
        Folder { cluster_id: self.cluster_id.clone(), layer: self.id.clone() }
    }

    /// Returns the id under which the backups after this one know it.
    pub(crate) fn end_id(&self) -> &str {
        self.parts.last().map_or(&self.id, |last| &last.layer)
    }

    /// Returns the timestamps of its inner parts, which lie strictly between those of the first and the last one.
    pub(crate) fn inner_timestamps(&self) -> Range<u64> {
        let ends = self.parts.first().zip(self.parts.last());
        ends.map_or(0..0, |(first, last)| first.timestamp.saturating_add(1)..last.timestamp)
    }
}
