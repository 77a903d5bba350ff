//! Replicas move while nodes come and go. A replica that has moved lacks the beginning of its log, so these loads are
//! those of the Kubernetes tests, whose checks need only the answers.

use std::time::Instant;

use e2e::bank::{self, ACCOUNTS, account};
use e2e::load::{self, SCANNED_KEYS, own_prefix, shared_key};
use futures_util::TryStreamExt;
use kvcluster::{Client, Scan};
use process_tests::say;
use testing::{Cluster, Options, Shares, wait_until};
use tokio::sync::watch;

use crate::faults::alone;

const PREFIX: &str = "load/";
const RANGES: u32 = 16;
/// The ranges that are merged into their neighbours.
const UNPINNED: u32 = 4;
/// New keys of one client between two steps.
const BETWEEN: usize = 5;

/// Returns the keys at which the ranges start. The first ones are unpinned later.
fn split_keys() -> Vec<String> {
    let shared = |tenth| shared_key(PREFIX, tenth * SCANNED_KEYS / 10);
    let accounts = |quarter| account(quarter * ACCOUNTS / 4);
    // Two of them are neighbours, so a range is merged twice.
    let unpinned = [accounts(2), shared(2), shared(3), shared(7)];
    let pinned = [1, 3].map(accounts).into_iter().chain([0, 1, 4, 5, 6, 8, 9].map(shared));
    unpinned.into_iter().chain(pinned).chain([0, 4].map(|client| own_prefix(PREFIX, client))).collect()
}

/// Waits until the load has made more writes.
async fn more_writes(client: &Client) {
    let count = async || {
        let rows = client.pages(Scan::prefix(own_prefix(PREFIX, 0)).keys_only()).rows();
        rows.try_collect::<Vec<_>>().await.map(|rows| rows.len()).ok()
    };
    let enough = wait_until("a scan is answered", count).await + BETWEEN;
    wait_until("more writes are made", async || count().await.filter(|count| *count >= enough)).await;
}

async fn grow_merge_drain_and_lose(cluster: &mut Cluster, client: &Client) {
    let begun = Instant::now();
    let reached = async |cluster: &Cluster, step: &str, ranges, wanted: &dyn Fn(&Shares) -> bool| {
        let shares = cluster.wait_placed(step, ranges, wanted).await;
        say(&format!("placement: {step} after {} s, replicas {shares:?}", begun.elapsed().as_secs()));
        more_writes(client).await;
    };

    cluster.set_replication(3).await;
    let keys = split_keys();
    for key in &keys {
        cluster.split(key).await;
    }
    reached(cluster, "split", RANGES, &|shares| shares.len() == 3).await;

    cluster.add_voter().await;
    cluster.add_voter().await;
    // The mean is 9.6.
    let even = |shares: &Shares| shares.len() == 5 && shares.values().all(|count| (6..=13).contains(count));
    reached(cluster, "spread over five nodes", RANGES, &even).await;

    for key in &keys[..UNPINNED as usize] {
        cluster.unpin(key).await;
    }
    let ranges = RANGES - UNPINNED;
    reached(cluster, "merged", ranges, &|shares| shares.len() == 5).await;

    let drained = cluster.leader().await.node % 5 + 1;
    cluster.drain(drained).await;
    reached(cluster, "drained", ranges, &|shares| shares.get(&drained) == Some(&0)).await;

    // It has the clock and makes the plans, unless the drained node has taken over.
    let leader = cluster.leader().await.node;
    let lost = if leader == drained { drained % 5 + 1 } else { leader };
    cluster.node_mut(lost).kill();
    std::fs::remove_dir_all(cluster.node(lost).data()).unwrap();
    cluster.remove_gone(lost).await;
    let restored = |shares: &Shares| shares.len() == 4 && shares.get(&drained) == Some(&0);
    reached(cluster, "copies restored", ranges, &restored).await;

    let mut starts: Vec<_> = keys[UNPINNED as usize..].iter().map(String::as_str).chain([""]).collect();
    starts.sort_unstable();
    for node in (1..=5).filter(|node| *node != lost) {
        let replicas = if node == drained { 0 } else { ranges };
        wait_until(&format!("node {node} has {replicas} replicas and knows all ranges"), async || {
            let counts = cluster.node(node).status().await?.ranges?;
            let listed = cluster.node(node).list_ranges().await?;
            let knows_all = listed.iter().map(|range| &range.start).eq(&starts);
            (knows_all && (counts.replicas, counts.behind) == (replicas, 0)).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn replicas_spread_merge_drain_and_are_restored_under_load() {
    let _alone = alone().await;
    let flags = vec!["--merge-after=2s".to_owned()];
    let mut cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    let endpoints: Vec<_> = cluster.nodes.iter().map(|node| node.client_address().to_string()).collect();
    let client = Client::connect(endpoints.clone()).await.unwrap();
    let options = load::Options {
        endpoints: endpoints.clone(),
        clients: 8,
        rate: 200,
        most: 500_000,
        prefix: PREFIX.to_owned(),
        scan: true,
        tls_ca_file: None,
        token_file: None,
    };
    let (stop, stopped) = watch::channel(false);
    let steps = async {
        more_writes(&client).await;
        grow_merge_drain_and_lose(&mut cluster, &client).await;
        stop.send_replace(true);
    };
    let (keys, bank, ()) =
        tokio::join!(load::run(options, stopped.clone()), bank::run(endpoints, stopped), steps);

    let (keys, bank) = (keys.unwrap(), bank.unwrap());
    assert_eq!((&keys.violation, &bank.violation), (&None, &None));
    assert_eq!((keys.failed, keys.unknown, keys.unread), (0, 0, 0), "{keys:?}");
    assert_eq!((bank.failed, bank.unknown), (0, 0), "{bank:?}");
    assert!(keys.scans > 0 && bank.transfers > 0 && bank.snapshots.len() == 5, "{keys:?} {bank:?}");
    say(&format!(
        "placement: longest time without a successful write {} ms; {} writes, {} answers and {} transfers checked",
        keys.longest_gap_millis, keys.written, keys.checked, bank.transfers
    ));
}
