//! A log whose hours were folded, and whose single backups are gone. A catalog keeps little of it.

use std::sync::Arc;

use backup::retention::prune;
use backup::storage::Storage;
use backup::worker::{Cluster, Wanted};
use backup::{At, Choice, Error, Time};
use object_store::ObjectStoreExt;
use proto::backup::v1::Manifest;

use crate::bucket::Bucket;
use crate::cluster::{CLUSTER_ID, Model};
use crate::destinations::{open, take};
use crate::restore;

const HOUR: u64 = 3_600_000;
const HOURS: u64 = 4;

struct Log {
    cluster: Model,
    /// A copy of the cluster from the middle of the second hour.
    clone: Model,
    bucket: Arc<Bucket>,
    storage: Storage,
    /// The backups as they were taken. The middle of the first hour has a second base.
    backups: Vec<Manifest>,
}

impl Log {
    async fn take(seed: u64, per_hour: u64) -> Result<Self, String> {
        let ((cluster, bucket, storage), mut backups, mut clone) = (open(seed), Vec::new(), None);
        cluster.pass(HOUR - cluster.wall_time().0 % HOUR + 1_000);
        for number in 0..=HOURS * per_hour {
            let wanted = if number == per_hour / 2 { Wanted::Base } else { Wanted::Changes };
            backups.push(take(&cluster, &storage, wanted).await?);
            if number == per_hour * 3 / 2 {
                clone = Some(cluster.cloned(seed));
            }
            cluster.pass(HOUR / per_hour);
        }
        let folded = cluster.worker(&storage).fold(CLUSTER_ID).await.map_err(|error| error.to_string())?;
        assert_eq!(folded.len() as u64, HOURS);
        let later = Time(cluster.wall_time().0 + 4 * HOUR);
        prune(&storage, CLUSTER_ID, later, None).await.map_err(|error| error.to_string())?;
        Ok(Self { cluster, clone: clone.unwrap(), bucket, storage, backups })
    }
}

#[tokio::test]
async fn a_catalog_does_not_grow_with_the_backups_that_were_folded() {
    let mut sizes = Vec::new();
    for per_hour in [6, 60] {
        let log = Log::take(1, per_hour).await.unwrap();
        sizes.push(format!("{:?}", log.storage.catalog(None).await.unwrap()).len());
    }
    assert!(sizes[1] < sizes[0] * 11 / 10, "{sizes:?}");
}

#[tokio::test]
async fn upkeep_reads_no_manifest_again() {
    let Log { cluster, bucket, storage, .. } = Log::take(2, 6).await.unwrap();
    let (worker, before) = (cluster.worker(&storage), bucket.gets());
    assert!(worker.is_restorable().await.unwrap());
    assert_eq!(worker.fold(CLUSTER_ID).await.unwrap(), []);
    assert_eq!(prune(&storage, CLUSTER_ID, cluster.wall_time(), None).await.unwrap().deleted, []);
    assert_eq!(bucket.gets(), before);
}

#[tokio::test]
async fn each_folded_backup_can_be_chosen_by_its_id_and_by_its_time() {
    let Log { cluster, storage, backups, .. } = Log::take(3, 6).await.unwrap();
    for backup in backups {
        for (at, id) in [(At::Latest, Some(backup.layer)), (At::Time(Time(backup.wall_millis)), None)] {
            let (mut catalog, choice) =
                (storage.catalog(None).await.unwrap(), Choice { at, cluster: None, layer: id });
            let chain = catalog.choose(&storage, &choice).await.unwrap();
            assert_eq!(chain.timestamp, backup.timestamp, "{choice:?}");
            assert_eq!(restore(&storage, &chain).await.unwrap(), cluster.keys_at(backup.timestamp));
        }
    }
}

#[tokio::test]
async fn a_clone_goes_on_from_within_a_folded_hour() {
    let Log { cluster, clone, storage, .. } = Log::take(4, 6).await.unwrap();
    clone.pass(cluster.wall_time().0 - clone.wall_time().0);
    let head = take(&clone, &storage, Wanted::Changes).await.unwrap();
    assert!(head.after.is_some(), "the clone has begun anew");
    let mut catalog = storage.catalog(None).await.unwrap();
    assert_eq!(Vec::from_iter(catalog.branches().iter().map(|branch| branch.bases.len())), [2, 2]);
    let choice = Choice { at: At::Latest, cluster: None, layer: Some(head.layer) };
    let chain = catalog.choose(&storage, &choice).await.unwrap();
    assert_eq!(restore(&storage, &chain).await.unwrap(), clone.keys_at(head.timestamp));
}

#[tokio::test]
async fn a_backup_that_goes_after_the_catalog_was_read_fails_the_choice() {
    let Log { bucket, storage, backups, .. } = Log::take(5, 6).await.unwrap();
    let [mut first, mut second] =
        [storage.catalog(None).await.unwrap(), storage.catalog(None).await.unwrap()];
    let inner = &backups[15];
    let fold = first.backups.iter().find(|backup| backup.timestamp > inner.timestamp).unwrap().id.clone();
    bucket.objects.delete(&bucket.paths(&format!("{fold}/manifest")).await[0]).await.unwrap();
    let choice = |at| Choice { at, cluster: None, layer: None };
    let latest = first.choose(&storage, &choice(At::Latest)).await.unwrap_err().to_string();
    assert!(latest.ends_with(&format!("{fold}/manifest is missing")), "{latest}");
    let within = second.choose(&storage, &choice(At::Time(Time(inner.wall_millis)))).await;
    assert!(matches!(within, Err(Error::NoChoice(_))), "{within:?}");
}

#[tokio::test]
async fn a_slow_clock_at_the_end_of_an_hour_leads_to_no_later_state() {
    let ((cluster, _, storage), mut backups) = (open(6), Vec::new());
    let hour = cluster.wall_time().0.next_multiple_of(HOUR);
    for minute in [1, 10, 40, 50, 31, 70] {
        cluster.set_wall_time(Time(hour + minute * HOUR / 60));
        backups.push(take(&cluster, &storage, Wanted::Changes).await.unwrap());
    }
    cluster.worker(&storage).fold(CLUSTER_ID).await.unwrap();
    prune(&storage, CLUSTER_ID, Time(hour + 5 * HOUR), None).await.unwrap();
    let choice = Choice { at: At::Time(Time(backups[2].wall_millis)), cluster: None, layer: None };
    let chain = storage.catalog(None).await.unwrap().choose(&storage, &choice).await.unwrap();
    assert_eq!(chain.timestamp, backups[2].timestamp);
}
