//! Objects that go bad while a worker runs. Rot changes neither the size nor the time of a file.

use std::fs::File;
use std::io::Write;
use std::time::Duration;

use backup::retention::prune;
use backup::storage::{Access, KeyRing, Storage};
use backup::worker::{Cluster, Wanted};
use backup::{Error, Time};
use object_store::ObjectStoreExt;
use proto::backup::v1::Manifest;
use tempfile::TempDir;

use crate::Checked;
use crate::cluster::{CLUSTER_ID, Model};
use crate::destinations::{open, take};

const HOUR: u64 = 3_600_000;

/// A folder with a base, and then four backups in each of three hours. The worker has read them all.
struct Destination {
    cluster: Model,
    folder: TempDir,
    storage: Storage,
    backups: Vec<Manifest>,
}

impl Destination {
    async fn new() -> Self {
        let (cluster, folder, mut backups) = (open(1).0, tempfile::tempdir().unwrap(), Vec::new());
        let storage =
            Storage::open(folder.path().to_str().unwrap(), &Access::default(), KeyRing::default()).unwrap();
        cluster.pass(HOUR - cluster.wall_time().0 % HOUR + 1_000);
        for _ in 0..=12 {
            backups.push(take(&cluster, &storage, Wanted::Changes).await.unwrap());
            cluster.pass(HOUR / 4);
        }
        storage.catalog(Some(CLUSTER_ID)).await.unwrap();
        Self { cluster, folder, storage, backups }
    }

    fn rot(&self, backup: &Manifest, name: &str) {
        let path = self.folder.path().join(CLUSTER_ID).join(&backup.layer).join(name);
        let mut file = File::options().write(true).open(path).unwrap();
        let modified = file.metadata().unwrap().modified().unwrap();
        file.write_all(b"rot").unwrap();
        file.set_modified(modified).unwrap();
    }

    async fn assert_prune_refuses(&self, replacement: &Manifest, keep_for: Option<Duration>) {
        let before = self.storage.catalog(Some(CLUSTER_ID)).await.unwrap().backups.len();
        self.rot(replacement, "manifest");
        let later = Time(self.cluster.wall_time().0 + 4 * HOUR);
        let pruned = prune(&self.storage, CLUSTER_ID, later, keep_for).await;
        assert!(matches!(pruned, Err(Error::Unreadable(_))), "{pruned:?}");
        assert_eq!(self.storage.catalog(Some(CLUSTER_ID)).await.unwrap().backups.len(), before - 1);
    }
}

pub async fn check_replaced_manifest(seed: u64) -> Checked {
    let (cluster, bucket, storage) = open(seed);
    let (worker, base) = (cluster.worker(&storage), take(&cluster, &storage, Wanted::Changes).await?);
    let was_restorable = worker.is_restorable().await.unwrap();
    let manifest = bucket.paths(&format!("{}/manifest", base.layer)).await.remove(0);
    bucket.objects.put(&manifest, "KVBACKUP".into()).await.unwrap();
    match (was_restorable, worker.is_restorable().await.unwrap()) {
        (true, false) => Ok(()),
        _ => Err("a damaged manifest is not noticed".to_owned()),
    }
}

#[tokio::test]
async fn old_states_stay_if_the_newest_base_has_rotted() {
    let destination = Destination::new().await;
    let newest = take(&destination.cluster, &destination.storage, Wanted::Base).await.unwrap();
    destination.assert_prune_refuses(&newest, Some(Duration::from_secs(1))).await;
}

#[tokio::test]
async fn single_backups_stay_if_their_folded_hour_has_rotted() {
    let destination = Destination::new().await;
    let folded = destination.cluster.worker(&destination.storage).fold(CLUSTER_ID).await.unwrap();
    destination.assert_prune_refuses(&folded[1], None).await;
}

#[tokio::test]
async fn the_log_notices_a_rotten_base_within_a_day() {
    let destination = Destination::new().await;
    let Time(now) = destination.cluster.wall_time();
    prune(&destination.storage, CLUSTER_ID, Time(now), None).await.unwrap();
    destination.rot(&destination.backups[0], "manifest");
    prune(&destination.storage, CLUSTER_ID, Time(now + 24 * HOUR), None).await.unwrap_err();
    assert!(!destination.cluster.worker(&destination.storage).is_restorable().await.unwrap());
}

#[tokio::test]
async fn the_log_notices_a_rotten_backup_when_it_folds() {
    let destination = Destination::new().await;
    let worker = destination.cluster.worker(&destination.storage);
    destination.rot(&destination.backups[2], "manifest");
    worker.fold(CLUSTER_ID).await.unwrap_err();
    assert!(!worker.is_restorable().await.unwrap());
}

#[tokio::test]
async fn a_rotten_file_does_not_keep_later_hours_from_being_folded() {
    let destination = Destination::new().await;
    let file = destination.backups[2].spans.iter().flat_map(|span| &span.files).next().unwrap();
    destination.rot(&destination.backups[2], &file.name);
    let error =
        destination.cluster.worker(&destination.storage).fold(CLUSTER_ID).await.unwrap_err().to_string();
    assert!(error.contains(&file.name), "{error}");
    assert_eq!(destination.storage.catalog(None).await.unwrap().backups.len(), destination.backups.len() + 2);
}
