//! Several schedules of one cluster: with one destination, and with two destinations that have the same name.

use std::time::Duration;

use backup::retention::{forget_schedule, prune, record_schedule};
use backup::storage::{Access, KeyRing, Storage};
use backup::worker::{Cluster, Wanted, bookmarks_of};
use backup::{At, Time};

use crate::cluster::{CLUSTER_ID, Model, NAME};
use crate::destinations::{DAY, open, restored, take};
use crate::{Checked, ensure};

fn days(count: u64) -> Option<Duration> {
    Some(Duration::from_millis(count * DAY))
}

/// Runs a schedule on each of so many days. Returns the time of its first base.
async fn run(
    cluster: &Model,
    storage: &Storage,
    name: &str,
    keep_for: Option<Duration>,
    runs: u64,
) -> Result<At, String> {
    let mut times = Vec::new();
    for _ in 0..runs {
        cluster.pass(DAY);
        times.push(At::Time(Time(take(cluster, storage, Wanted::Base).await?.wall_millis)));
        let retain = async {
            record_schedule(storage, &cluster.id, name, keep_for, cluster.wall_time()).await?;
            prune(storage, &cluster.id, cluster.wall_time(), keep_for).await
        };
        retain.await.map_err(|error| error.to_string())?;
    }
    Ok(times[0])
}

pub async fn check() -> Checked {
    let (cluster, _, storage) = open(1);
    let first = run(&cluster, &storage, "long", days(9), 1).await?;
    run(&cluster, &storage, "short", days(1), 8).await?;
    ensure(restored(&storage, first, None).await.is_ok(), "one schedule has pruned for another")?;

    let ((cluster, _, one), (_, _, other)) = (open(2), open(3));
    for round in 0..3 {
        for storage in [&one, &other] {
            cluster.pass(DAY);
            let backup = take(&cluster, storage, Wanted::Changes).await?;
            ensure(
                backup.after.is_some() == (round > 0),
                "a destination has lost its bookmark to another one",
            )?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn a_retention_ends_when_it_is_lowered_or_forgotten_or_has_passed() {
    for (keep_for, next, runs) in [(days(9), "long", 4), (None, "short", 4), (days(3), "short", 7)] {
        let (cluster, bucket, storage) = open(4);
        run(&cluster, &storage, "long", keep_for, 1).await.unwrap();
        run(&cluster, &storage, next, days(1), runs).await.unwrap();
        if keep_for.is_none() {
            assert_eq!(bucket.paths("schedules").await.len() as u64, 1 + runs);
            let forget = async |name| forget_schedule(&storage, CLUSTER_ID, name, cluster.wall_time()).await;
            assert!(forget("typo").await.unwrap_err().to_string().contains("\"long\""));
            forget("long").await.unwrap();
        }
        run(&cluster, &storage, next, days(1), 1).await.unwrap();
        assert_eq!(storage.catalog(None).await.unwrap().branches()[0].bases.len(), 2, "{keep_for:?}");
        assert!(bucket.paths("schedules").await.len() <= 4);
    }
}

#[tokio::test]
async fn a_schedule_counts_under_a_former_id_until_it_runs_again() {
    let (source, _, storage) = open(5);
    let first = run(&source, &storage, "long", days(30), 1).await.unwrap();
    let heir = source.restored('1', NAME);
    let first_of_heir = run(&heir, &storage, "short", days(1), 10).await.unwrap();
    restored(&storage, first_of_heir, None).await.unwrap();
    restored(&storage, first, None).await.unwrap();
    run(&heir, &storage, "long", days(2), 1).await.unwrap();
    restored(&storage, first, None).await.unwrap_err();
}

#[tokio::test]
async fn destinations_that_keep_losing_their_backups_hold_only_a_few_bookmarks() {
    let (cluster, _, lasting) = open(6);
    for seed in 0..20 {
        assert_eq!(take(&cluster, &lasting, Wanted::Changes).await.unwrap().after.is_some(), seed > 0);
        take(&cluster, &open(seed).2, Wanted::Changes).await.unwrap();
    }
    let about = cluster.about().await.unwrap();
    assert_eq!(
        (about.bookmarks.len(), about.bookmarks.iter().filter(|of| of.name == "place").count()),
        (8, 1)
    );
    assert_eq!(bookmarks_of(&about, &lasting).await.unwrap().unwrap().len(), 1);
}

/// This was written when such records were new. It must never be replaced.
#[tokio::test]
async fn a_stored_record_of_a_schedule_is_obeyed() {
    let (cluster, destination) = (open(7).0, tempfile::tempdir().unwrap());
    let records = destination.path().join(CLUSTER_ID).join("schedules");
    std::fs::create_dir_all(&records).unwrap();
    std::fs::copy("tests/samples/schedule", records.join("a".repeat(32))).unwrap();
    let storage =
        Storage::open(destination.path().to_str().unwrap(), &Access::default(), KeyRing::default()).unwrap();
    let kept_for = prune(&storage, CLUSTER_ID, cluster.wall_time(), days(1)).await.unwrap().kept_for.unwrap();
    assert_eq!((kept_for.name.as_str(), kept_for.keep_for_millis), ("30d", Some(30 * DAY)));
}
