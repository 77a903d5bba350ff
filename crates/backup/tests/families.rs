//! Destinations that a cluster shares with those that were restored from it, and with strangers.

use std::sync::Arc;
use std::time::Duration;

use backup::retention::prune;
use backup::storage::{KeyRing, Storage};
use backup::worker::{Cluster, Options, Wanted, Worker};
use backup::{At, Choice, Error, Time};
use object_store::ObjectStoreExt;
use proto::backup::v1::Verification;

use crate::bucket::Bucket;
use crate::cluster::{CLUSTER_ID, Model, NAME};
use crate::destinations::{DAY, open, take};
use crate::{Checked, ensure};

/// Returns the destination in a bucket with a key for each digit.
fn with_keys(bucket: &Arc<Bucket>, digits: &str) -> Storage {
    let lines = Vec::from_iter(digits.chars().map(|digit| digit.to_string().repeat(64)));
    Storage::on(
        bucket.clone(),
        "place".to_owned(),
        KeyRing::parse(lines.join("\n").as_bytes()).unwrap_or_default(),
    )
}

/// Returns the id of the cluster that a restore takes.
async fn chosen(storage: &Storage, at: At, cluster: Option<&str>) -> Result<String, Error> {
    let choice = Choice { at, cluster: cluster.map(str::to_owned), layer: None };
    Ok(storage.catalog(None).await?.choose(storage, &choice).await?.base.cluster_id)
}

async fn count(storage: &Storage, cluster_id: &str) -> usize {
    let catalog = storage.catalog(Some(cluster_id)).await.unwrap();
    catalog.backups.len() + catalog.unreadable.len()
}

/// Takes a base after some days, and keeps so many.
async fn go_on(cluster: &Model, storage: &Storage, days: u64, kept_days: u64) -> Checked {
    cluster.pass(days * DAY);
    take(cluster, storage, Wanted::Base).await?;
    let keep_for = Some(Duration::from_millis(kept_days * DAY));
    prune(storage, &cluster.id, cluster.wall_time(), keep_for)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

pub async fn check() -> Checked {
    check_keys().await?;
    check_drill("staging", false).await?;
    check_drill(NAME, true).await?;
    check_former_ids().await
}

async fn check_keys() -> Checked {
    let (source, bucket, _) = open(1);
    take(&source, &with_keys(&bucket, "a"), Wanted::Changes).await?;
    for cluster in [source.restored('1', NAME), source.stranger('2', "other")] {
        let before = bucket.paths("").await;
        for keys in ["", "b"] {
            let taken = take(&cluster, &with_keys(&bucket, keys), Wanted::Changes).await;
            ensure(taken.is_err() && bucket.paths("").await == before, "a run without the key has written")?;
        }
        take(&cluster, &with_keys(&bucket, "a"), Wanted::Changes).await?;
    }
    Ok(())
}

/// A copy backs up beside its source for weeks. Its name tells it apart, or a later backup of the source does.
async fn check_drill(name: &str, source_goes_on: bool) -> Checked {
    let (source, _, storage) = open(2);
    go_on(&source, &storage, 0, 9).await?;
    go_on(&source, &storage, 2, 9).await?;
    let copy = source.restored('1', name);
    if source_goes_on {
        go_on(&source, &storage, 1, 9).await?;
    }
    let backups = count(&storage, CLUSTER_ID).await;
    for _ in 0..3 {
        go_on(&copy, &storage, 10, 1).await?;
    }
    ensure(count(&storage, CLUSTER_ID).await == backups, "a copy has pruned its source")?;
    for at in [At::Latest, At::Time(Time(copy.wall_time().0 - DAY / 2))] {
        let refused =
            matches!(chosen(&storage, at, None).await, Err(Error::NoChoice(why)) if why.contains(CLUSTER_ID));
        ensure(refused, "a restore takes a copy in place of its source")?;
        ensure(chosen(&storage, at, Some(&copy.id)).await.is_ok(), "a copy cannot be chosen")?;
    }
    Ok(())
}

async fn check_former_ids() -> Checked {
    let (first, _, storage) = open(3);
    go_on(&first, &storage, 0, 9).await?;
    go_on(&first, &storage, 2, 9).await?;
    // It has been silent for long already, as with monthly backups.
    first.pass(10 * DAY);
    let (second, backups) = (first.restored('1', NAME), count(&storage, CLUSTER_ID).await);
    go_on(&second, &storage, 0, 1).await?;
    go_on(&second, &storage, 2, 1).await?;
    ensure(count(&storage, CLUSTER_ID).await == backups, "a source that may live on was pruned")?;
    let (third, moment) = (second.recovered('2'), Time(second.wall_time().0 - DAY / 2));
    go_on(&third, &storage, 8, 9).await?;
    ensure(
        chosen(&storage, At::Latest, None).await.is_ok_and(|id| id == third.id),
        "the heir is not chosen",
    )?;
    ensure(chosen(&storage, At::Time(moment), None).await.is_ok(), "a moment under a former id is lost")?;
    go_on(&third, &storage, 10, 9).await?;
    ensure(
        count(&storage, CLUSTER_ID).await + count(&storage, &second.id).await == 0,
        "former ids are not pruned",
    )
}

#[tokio::test]
async fn only_a_new_destination_needs_the_choice_to_have_no_key() {
    let (source, _, storage) = open(4);
    let run =
        async |of: &Model| Worker::new(of, &storage, Options::default(), &|_| {}).run(Wanted::Changes).await;
    assert!(run(&source).await.unwrap_err().to_string().contains("--unencrypted"));
    take(&source, &storage, Wanted::Changes).await.unwrap();
    run(&source).await.unwrap();
    run(&source.restored('1', NAME)).await.unwrap();
}

#[tokio::test]
async fn a_cluster_begins_beside_an_unrelated_one_with_its_name_only_on_request() {
    let (source, _, storage) = open(5);
    take(&source, &storage, Wanted::Changes).await.unwrap();
    source.pass(1_000);
    let (rebuilt, sibling) = (source.stranger('1', NAME), source.restored('2', NAME));
    assert!(take(&rebuilt, &storage, Wanted::Standalone).await.unwrap_err().contains(CLUSTER_ID));
    take(&source.stranger('3', "other"), &storage, Wanted::Changes).await.unwrap();
    let options = Options { cluster_name: NAME.to_owned(), beside_others: true, ..Options::default() };
    Worker::new(&rebuilt, &storage, options, &|_| {}).run(Wanted::Changes).await.unwrap();
    for cluster in [&source, &rebuilt] {
        rebuilt.pass(1_000);
        take(cluster, &storage, Wanted::Changes).await.unwrap();
    }
    assert!(take(&sibling, &storage, Wanted::Changes).await.unwrap_err().contains("--beside-others"));
    take(&rebuilt.recovered('4'), &storage, Wanted::Changes).await.unwrap();
}

/// Returns a bucket in which a restored cluster has used other keys than its source, as kvctl 0.2.0 allowed.
async fn mixed(keys: &str) -> (Model, Arc<Bucket>) {
    let ((source, bucket, _), (_, apart, _)) = (open(6), open(7));
    take(&source, &with_keys(&bucket, "a"), Wanted::Changes).await.unwrap();
    let heir = source.restored('1', NAME);
    for _ in 0..2 {
        take(&heir, &with_keys(&apart, keys), Wanted::Changes).await.unwrap();
    }
    for path in apart.paths("").await {
        let object = apart.objects.get(&path).await.unwrap().bytes().await.unwrap();
        bucket.objects.put(&path, object.into()).await.unwrap();
    }
    (heir, bucket)
}

#[tokio::test]
async fn a_destination_with_plain_backups_in_between_goes_on_with_its_key() {
    let (heir, bucket) = mixed("").await;
    let (keyed, keyless) = (with_keys(&bucket, "a"), with_keys(&bucket, ""));
    take(&heir, &keyless, Wanted::Changes).await.unwrap_err();
    assert!(matches!(chosen(&keyed, At::Latest, None).await, Err(Error::Unreadable(_))));
    chosen(&keyed, At::Latest, Some(CLUSTER_ID)).await.unwrap();

    go_on(&heir, &keyed, 1, 2).await.unwrap();
    assert_eq!(chosen(&keyed, At::Latest, None).await.unwrap(), heir.id);
    assert_eq!(keyless.catalog(None).await.unwrap().backups.len(), 2);
    go_on(&heir, &keyed, 2, 2).await.unwrap();
    assert_eq!(keyless.catalog(None).await.unwrap().backups, []);
}

#[tokio::test]
async fn a_destination_with_two_keys_goes_on_with_either() {
    for keys in ["a", "b", "ab"] {
        let (heir, bucket) = mixed("b").await;
        take(&heir, &with_keys(&bucket, "c"), Wanted::Changes).await.unwrap_err();
        take(&heir, &with_keys(&bucket, keys), Wanted::Changes).await.unwrap();
        assert_eq!(chosen(&with_keys(&bucket, "ab"), At::Latest, None).await.unwrap(), heir.id);
    }
}

#[tokio::test]
async fn without_names_a_copy_takes_the_place_of_its_source_only_after_five_weeks() {
    let (source, _, storage) = open(8);
    let source = source.stranger('1', "");
    go_on(&source, &storage, 0, 9).await.unwrap();
    let copy = source.restored('2', "");
    for _ in 0..3 {
        go_on(&copy, &storage, 11, 1).await.unwrap();
        assert!(matches!(chosen(&storage, At::Latest, None).await, Err(Error::NoChoice(_))));
    }
    go_on(&copy, &storage, 3, 1).await.unwrap();
    assert_eq!(count(&storage, &source.id).await, 0);
}

#[tokio::test]
async fn a_verified_base_under_a_former_id_stays_until_there_is_a_newer_one() {
    let (source, _, storage) = open(9);
    let heir = async |of: &Model| {
        let base = take(of, &storage, Wanted::Base).await.unwrap();
        storage.store_verification(&base, &Verification::default()).await.unwrap();
        of.restored('1', NAME)
    };
    let second = heir(&source).await;
    for _ in 0..2 {
        go_on(&second, &storage, 8, 1).await.unwrap();
    }
    assert_eq!(count(&storage, CLUSTER_ID).await, 1);
    heir(&second).await;
    go_on(&second, &storage, 0, 1).await.unwrap();
    assert_eq!(count(&storage, CLUSTER_ID).await, 0);
}

#[tokio::test]
async fn a_name_does_not_lead_to_the_source_if_its_successor_cannot_be_read() {
    let storage = with_keys(&mixed("b").await.1, "a");
    assert!(matches!(chosen(&storage, At::Latest, Some(NAME)).await, Err(Error::Unreadable(_))));
    chosen(&storage, At::Latest, Some(CLUSTER_ID)).await.unwrap();
}
