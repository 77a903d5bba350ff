//! A staged commit on real nodes, made with the client library, and the backups around it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kvcluster::{Check, Client, Error, Intent, Locks, Owner, Scan, Stage, StagedKey, Test, Watch, Write};
use testing::{Cluster, Options, at_full_length};

use crate::backup::Folder;
use crate::kvctl;

const TABLE: Bytes = Bytes::from_static(b"\xffsql/t");
const TABLE_END: Bytes = Bytes::from_static(b"\xffsql/u");

fn row(number: usize) -> Bytes {
    [&TABLE[..], format!("{number:08}").as_bytes()].concat().into()
}

async fn connect(cluster: &Cluster) -> Client {
    let endpoints = cluster.nodes.iter().map(|node| node.client_address().to_string());
    Client::builder(endpoints).deadline(Duration::from_secs(60)).connect().await.unwrap()
}

fn stage_of(owner: &Owner, keys: impl IntoIterator<Item = Bytes>) -> Stage {
    let put = |key| StagedKey { key, check: Check::Unchanged, intent: Intent::Put("new".into()) };
    let locks = Locks::Keys(keys.into_iter().map(put).collect());
    Stage { owner: owner.clone(), session: None, attempt: 1, since: owner.opened, frees_space: false, locks }
}

/// Returns how many rows have each version.
async fn versions(client: &Client) -> BTreeMap<u64, usize> {
    let (mut pages, mut counts) = (client.pages(Scan::prefix(TABLE)), BTreeMap::new());
    while let Some(page) = pages.next().await.unwrap() {
        page.rows.iter().for_each(|row| *counts.entry(row.version).or_default() += 1);
    }
    counts
}

async fn restored_rows(destination: &str, at: u64) -> usize {
    let new = Cluster::empty(1, Options::default()).await;
    kvctl(&new.nodes, &["restore", destination, "--at", &at.to_string()]).success();
    versions(&connect(&new).await).await.values().sum()
}

#[tokio::test]
async fn a_staged_commit_outlives_its_leader_and_is_watched_and_restored_whole() {
    let rows = if at_full_length() { 400_000 } else { 24_000 };
    let (mut cluster, folder) = (Cluster::start(3, Options::default()).await, Folder::new());
    let (client, destination, began) = (connect(&cluster).await, &folder.path("place"), Instant::now());
    cluster.split(row(rows / 3)).await;
    let old = client.put(row(0), "old").await.unwrap().timestamp;
    let mut watcher = client.watch(Watch::prefix(TABLE)).await.unwrap();
    let record = Bytes::from_static(b"\xffsql/record");
    let opened = client.put_with_ttl(record.clone(), "", Duration::from_secs(3_600)).await.unwrap().timestamp;
    let owner = Owner { record, opened };
    let native = client.stage(stage_of(&owner, ["native".into()])).await;
    assert!(matches!(native, Err(Error::Invalid { .. })), "{native:?}");

    for first in (0..rows).step_by(4_000) {
        if first == rows / 2 {
            let leader = cluster.leader().await.node;
            cluster.node_mut(leader).kill();
            cluster.leader().await;
            cluster.node_mut(leader).start();
        }
        assert!(!client.stage(stage_of(&owner, (first..first + 4_000).map(row))).await.unwrap().has_conflict);
    }
    println!("staged after {:?}", began.elapsed());
    let is_locked =
        |error: Option<Error>| matches!(error, Some(Error::LockedBy { owner: by }) if by == owner);
    assert!(is_locked(client.put(row(1), "other").await.err()));
    assert!(is_locked(client.resolve(&owner, TABLE, TABLE_END).await.err()));
    assert_eq!(versions(&client).await, [(old, 1)].into());
    kvctl(&cluster.nodes, &["backup", destination]).success();

    let decision = Write::new()
        .when(owner.record.clone(), Test::VersionIs(opened))
        .put(owner.record.clone(), 1_u32.to_be_bytes().to_vec());
    let decided = client.write(decision).await.unwrap();
    assert_eq!(decided.failure, None);
    println!("decided after {:?}", began.elapsed());
    assert_eq!(client.value(row(rows - 1)).await.unwrap().unwrap().version, decided.timestamp);
    kvctl(&cluster.nodes, &["backup", destination]).success();
    let mut next = Some(TABLE);
    while let Some(start) = next {
        next = client.resolve(&owner, start, TABLE_END).await.unwrap();
    }
    println!("resolved after {:?}", began.elapsed());
    client.delete(owner.record).await.unwrap();

    assert_eq!(versions(&client).await, [(decided.timestamp, rows)].into());
    let events = watcher.next().await.unwrap().events;
    let expected = (0..rows).map(|number| (row(number), decided.timestamp));
    assert!(events.into_iter().map(|event| (event.key, event.version)).eq(expected));
    assert_eq!(restored_rows(destination, decided.timestamp - 1).await, 1);
    assert_eq!(restored_rows(destination, decided.timestamp).await, rows);
}
