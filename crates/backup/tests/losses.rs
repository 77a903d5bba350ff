//! Backups whose manifest is there, but not all of their files.

use std::time::Duration;

use backup::retention::prune;
use backup::storage::Storage;
use backup::worker::{Cluster, Wanted};
use backup::{At, Branch, Time};
use object_store::ObjectStoreExt;
use proto::backup::v1::Manifest;

use crate::bucket::Bucket;
use crate::cluster::CLUSTER_ID;
use crate::destinations::{DAY, open, restored, take};
use crate::{Checked, ensure};

async fn lose_file(bucket: &Bucket, backup: &Manifest) {
    for file in backup.spans.iter().flat_map(|span| &span.files).take(1) {
        for path in bucket.paths(&file.name).await {
            bucket.objects.delete(&path).await.unwrap();
        }
    }
}

async fn intervals(storage: &Storage) -> Vec<(Time, Time)> {
    storage.catalog(None).await.unwrap().branches().iter().flat_map(Branch::intervals).collect()
}

pub async fn check() -> Checked {
    let (cluster, bucket, storage) = open(1);
    let old = take(&cluster, &storage, Wanted::Changes).await?;
    cluster.pass(DAY);
    lose_file(&bucket, &take(&cluster, &storage, Wanted::Base).await?).await;
    cluster.pass(DAY);
    let pruned = prune(&storage, CLUSTER_ID, cluster.wall_time(), Some(Duration::from_secs(1))).await;
    let is_kept = pruned.is_ok() && restored(&storage, At::Timestamp(old.timestamp), None).await.is_ok();
    ensure(is_kept, "the last whole base was pruned")?;
    let next = take(&cluster, &storage, Wanted::Changes).await?;
    let keys = restored(&storage, At::Latest, None).await.ok();
    ensure(keys == Some(cluster.keys_at(next.timestamp)), "a run has succeeded, but cannot be restored")
}

#[tokio::test]
async fn exactly_the_times_that_can_be_restored_are_offered() {
    let plan =
        [Wanted::Base, Wanted::Changes, Wanted::Changes, Wanted::Base, Wanted::Changes, Wanted::Changes];
    for lost in 0..plan.len() {
        let ((cluster, bucket, storage), mut backups) = (open(2), Vec::new());
        for wanted in plan {
            cluster.pass(10_000);
            backups.push(take(&cluster, &storage, wanted).await.unwrap());
        }
        assert_eq!(intervals(&storage).await.len(), 1);
        lose_file(&bucket, &backups[lost]).await;
        let offered = intervals(&storage).await;
        for time in backups.iter().map(|backup| Time(backup.wall_millis)) {
            let is_offered = offered.iter().any(|(from, to)| (*from..=*to).contains(&time));
            assert_eq!(is_offered, restored(&storage, At::Time(time), None).await.is_ok(), "{lost}: {time}");
        }
    }
}
