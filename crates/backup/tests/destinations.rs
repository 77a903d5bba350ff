//! Destinations that two copies of a cluster write to, that lose objects, or that nobody writes to any more.

use std::fs::{self, File};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use backup::retention::prune;
use backup::storage::{Access, KeyRing, Storage};
use backup::worker::{Cluster, Wanted};
use backup::{At, Choice, Error, Time};
use object_store::ObjectStoreExt;
use prost::Message;
use proto::backup::v1::{Manifest, Position, Verification};

use crate::bucket::{Bucket, Faults};
use crate::cluster::{CLUSTER_ID, Model};
use crate::{Checked, Keys, restore};

pub const DAY: u64 = 86_400_000;

pub fn open(seed: u64) -> (Model, Arc<Bucket>, Storage) {
    let faults = Faults::new(seed);
    let (bucket, storage) = Bucket::open(&faults);
    (Model::new(seed, &faults), bucket, storage)
}

pub async fn take(cluster: &Model, storage: &Storage, wanted: Wanted) -> Result<Manifest, String> {
    let mut report = cluster.worker(storage).run(wanted).await.map_err(|error| error.to_string())?;
    Ok(report.backups.pop().unwrap())
}

pub async fn restored(storage: &Storage, at: At, backup: Option<&Manifest>) -> Result<Keys, Error> {
    let (mut catalog, backup) = (storage.catalog(None).await?, backup.map(|backup| backup.layer.clone()));
    restore(storage, &catalog.choose(storage, &Choice { at, cluster: None, layer: backup }).await?).await
}

/// A clone goes on in the same destination. The two histories must stay apart.
pub async fn check_fork(seed: u64) -> Checked {
    let (original, _, storage) = open(seed);
    take(&original, &storage, Wanted::Changes).await?;
    let clone = original.cloned(seed);
    for cluster in [&original, &clone, &original, &clone] {
        cluster.pass(original.wall_time().0.saturating_sub(cluster.wall_time().0) + 1_000);
        let head = take(cluster, &storage, Wanted::Changes).await?;
        if restored(&storage, At::Latest, Some(&head)).await.ok() != Some(cluster.keys_at(head.timestamp)) {
            return Err("a branch differs from the history of its cluster".to_owned());
        }
    }
    let latest = restored(&storage, At::Latest, None).await;
    assert!(
        matches!(&latest, Err(Error::NoChoice(why)) if why.matches("\n  --layer").count() == 2),
        "{latest:?}"
    );
    Ok(())
}

/// A file is replaced by another one, which is whole.
pub async fn check_swapped_files(seed: u64) -> Checked {
    let (cluster, bucket, storage) = open(seed);
    let older = take(&cluster, &storage, Wanted::Standalone).await?;
    let newer = take(&cluster, &storage, Wanted::Standalone).await?;
    let files = |base: Manifest| base.spans.into_iter().flat_map(|span| span.files);
    let replaced = files(newer).next().unwrap();
    // Files with the same rows are equal, and may well stand in for each other.
    let foreign = files(older).find(|file| file.hash != replaced.hash).unwrap();
    let (from, to) = (bucket.paths(&foreign.name).await, bucket.paths(&replaced.name).await);
    bucket.objects.copy(&from[0], &to[0]).await.unwrap();
    match restored(&storage, At::Latest, None).await {
        Err(error) if error.to_string().ends_with("belongs to another backup or cluster") => Ok(()),
        _ => Err("a foreign file is not noticed".to_owned()),
    }
}

#[tokio::test]
async fn a_missing_backup_is_never_skipped() {
    let (cluster, bucket, storage) = open(1);
    let mut backups = Vec::new();
    for _ in 0..4 {
        backups.push(take(&cluster, &storage, Wanted::Changes).await.unwrap());
    }
    bucket.objects.delete(&bucket.paths(&format!("{}/manifest", backups[2].layer)).await[0]).await.unwrap();
    for at in [At::Latest, At::Timestamp(backups[3].timestamp)] {
        let error = restored(&storage, at, None).await.unwrap_err().to_string();
        assert!(error.contains(&format!("backup {} is missing", backups[2].layer)), "{error}");
    }
    let before = backups[1].timestamp;
    assert_eq!(restored(&storage, At::Timestamp(before), None).await.unwrap(), cluster.keys_at(before));

    // The next run notices it, and begins anew.
    let report = cluster.worker(&storage).run(Wanted::Changes).await.unwrap();
    assert!(report.gap.is_some() && report.backups[0].after.is_none(), "{report:?}");
    assert_eq!(
        restored(&storage, At::Latest, None).await.unwrap(),
        cluster.keys_at(report.backups[0].timestamp)
    );
}

#[tokio::test]
async fn a_time_gives_the_last_state_before_it() {
    let (cluster, _, storage) = open(2);
    let base = take(&cluster, &storage, Wanted::Changes).await.unwrap();
    cluster.pass(1_000);
    let (time, keys) = (cluster.wall_time(), cluster.keys_at(cluster.clock()));
    cluster.pass(1_000);
    let head = take(&cluster, &storage, Wanted::Changes).await.unwrap();
    assert_eq!(restored(&storage, At::Time(time), None).await.unwrap(), keys);
    for outside in [base.wall_millis - 1, head.wall_millis + 1] {
        let error = restored(&storage, At::Time(Time(outside)), None).await.unwrap_err().to_string();
        assert!(
            error.contains(&format!("from {} to {}", Time(base.wall_millis), Time(head.wall_millis))),
            "{error}"
        );
    }
}

#[tokio::test]
async fn the_newest_base_and_the_newest_verified_one_outlast_any_retention() {
    let (cluster, bucket, storage) = open(3);
    let mut bases = Vec::new();
    for _ in 0..4 {
        bases.push(take(&cluster, &storage, Wanted::Base).await.unwrap());
        cluster.pass(DAY);
    }
    storage.store_verification(&bases[1], &Verification::default()).await.unwrap();
    let foreign = format!("{}/{}/manifest", "f".repeat(32), bases[0].layer);
    for path in [foreign.clone(), format!("{CLUSTER_ID}/notes.txt")] {
        bucket.objects.put(&path.into(), "mine".into()).await.unwrap();
    }
    let later = Time(cluster.wall_time().0 + 365 * DAY);
    prune(&storage, CLUSTER_ID, later, Some(Duration::from_secs(60))).await.unwrap();
    let left = storage.catalog(Some(CLUSTER_ID)).await.unwrap().backups;
    assert_eq!(Vec::from_iter(left.iter().map(|backup| &backup.id)), [&bases[1].layer, &bases[3].layer]);
    assert_eq!((bucket.paths(&foreign).await.len(), bucket.paths("notes.txt").await.len()), (1, 1));
}

#[tokio::test]
async fn what_a_killed_writer_leaves_in_a_folder_is_pruned_after_a_week() {
    let (cluster, destination) = (open(5).0, tempfile::tempdir().unwrap());
    let storage =
        Storage::open(destination.path().to_str().unwrap(), &Access::default(), KeyRing::default()).unwrap();
    let base = take(&cluster, &storage, Wanted::Base).await.unwrap();
    let (now, root) = (cluster.wall_time().0, destination.path().join(CLUSTER_ID));
    let leave = |backup: &str, name: &str, days: u64| {
        fs::create_dir_all(root.join(backup)).unwrap();
        let path = root.join(backup).join(name);
        File::create(&path)
            .unwrap()
            .set_modified(UNIX_EPOCH + Duration::from_millis(now - days * DAY))
            .unwrap();
        path
    };
    let (killed, running) = ("a".repeat(32), "b".repeat(32));
    let gone = [leave(&base.layer, "1.rows#1", 8), leave(&killed, "2.rows#12", 8), root.join(&killed)];
    let kept =
        [leave(&running, "3.rows#1", 6), leave(&base.layer, "mine#1.txt", 8), leave("mine", "notes#1", 8)];
    for clock_error in [0, 30 * DAY] {
        assert_eq!(prune(&storage, CLUSTER_ID, Time(now + clock_error), None).await.unwrap().deleted, []);
        assert!(!gone.iter().any(|path| path.exists()) && kept.iter().all(|path| path.exists()));
    }
    assert_eq!(restored(&storage, At::Latest, None).await.unwrap(), cluster.keys_at(base.timestamp));
}

#[tokio::test]
async fn nothing_is_pruned_while_a_manifest_cannot_be_read() {
    let (cluster, bucket, storage) = open(4);
    take(&cluster, &storage, Wanted::Base).await.unwrap();
    let newest = take(&cluster, &storage, Wanted::Base).await.unwrap();
    let manifest = bucket.paths(&format!("{}/manifest", newest.layer)).await.remove(0);
    bucket.objects.put(&manifest, "KVBACKUP".into()).await.unwrap();
    let (before, later) = (bucket.paths("").await, Time(cluster.wall_time().0 + 365 * DAY));
    let pruned = prune(&storage, CLUSTER_ID, later, Some(Duration::from_secs(1))).await;
    assert!(matches!(pruned, Err(Error::Unreadable(_))), "{pruned:?}");
    assert!(matches!(restored(&storage, At::Latest, None).await, Err(Error::Unreadable(_))));
    assert_eq!(bucket.paths("").await, before);
}

#[tokio::test]
async fn the_log_notices_that_its_bookmark_or_its_base_is_gone() {
    let (cluster, bucket, storage) = open(5);
    let (worker, base) = (cluster.worker(&storage), take(&cluster, &storage, Wanted::Changes).await.unwrap());
    let ending = |_: &Manifest| {
        cluster.end_bookmarks();
        true
    };
    assert!(worker.is_restorable().await.unwrap());
    bucket.objects.delete(&bucket.paths(&format!("{}/manifest", base.layer)).await[0]).await.unwrap();
    assert!(!worker.is_restorable().await.unwrap());
    assert!(matches!(worker.follow(Duration::from_millis(2), ending).await, Err(Error::BookmarkEnded)));
}

/// An older program would complete an announced backup without the keyspace.
#[tokio::test]
async fn a_backup_with_the_etcd_keyspace_is_announced_only_to_programs_that_copy_it() {
    let mut announced = 0;
    for seed in 0..20 {
        let faults = Faults::new(seed);
        let (cluster, (_, storage)) = (Model::new(seed, &faults), Bucket::open(&faults));
        cluster.upset_etcd();
        cluster.pass(1_000);
        faults.set_chance(0.05);
        let _ = cluster.worker(&storage).run(Wanted::Changes).await;
        faults.set_chance(0.0);
        for bookmark in cluster.about().await.unwrap().bookmarks {
            let position = Position::decode(bookmark.content).unwrap();
            assert_eq!(position.next, None);
            let Some(next) = position.next_with_etcd else { continue };
            announced += 1;
            take(&cluster, &storage, Wanted::Changes).await.unwrap();
            let catalog = storage.catalog(None).await.unwrap();
            assert!(catalog.backups.iter().any(|of| of.id == next.layer && of.etcd_revision.is_some()));
        }
    }
    assert!(announced > 0, "no run was interrupted");
}

/// One worker reads the keyspace before the import, and the other goes on with the same backup after it.
#[tokio::test]
async fn an_import_between_two_workers_leaves_one_history() {
    for delay in 0..60 {
        let (cluster, _, storage) = open(delay);
        cluster.upset_etcd();
        take(&cluster, &storage, Wanted::Changes).await.unwrap();
        cluster.pass(1_000);
        let late = async {
            for _ in 0..delay {
                tokio::task::yield_now().await;
            }
            cluster.upset_etcd();
            take(&cluster, &storage, Wanted::Changes).await
        };
        let (first, second) = tokio::join!(take(&cluster, &storage, Wanted::Changes), late);
        let (mut catalog, backups) =
            (storage.catalog(None).await.unwrap(), [first.unwrap(), second.unwrap()]);
        assert_eq!(catalog.branches().len(), 1, "after {delay} steps");
        let mut choose =
            async |at| catalog.choose(&storage, &Choice { at, cluster: None, layer: None }).await.unwrap();
        let latest = choose(At::Latest).await;
        assert_eq!(latest.etcd_timestamp(), latest.timestamp);
        for backup in backups {
            assert!(backup.etcd.unwrap().keys.is_some(), "a run has ended without the keyspace");
            // If both store the manifest at once, either may win. So this may give an earlier state, and say so.
            let chain = choose(At::Timestamp(backup.timestamp)).await;
            cluster.etcd().compare(&storage, &chain).await.unwrap();
        }
    }
}
