//! How soon a leader is replaced. A busy machine can delay an election, but never hasten one. So the tests of early
//! elections repeat their fault until an election is early.

use std::time::{Duration, Instant};

use kvcluster::Client;
use process_tests::BadSyncs;
use rustix::process::Signal;
use testing::{Cluster, Options, wait_within};

use crate::faults::{alone, is_root, lead};

const TIMEOUT: Duration = Duration::from_secs(4);
/// This is the default only if the election timeout is not set.
const EARLY: &str = "--failover=early";

/// Returns a cluster whose leader has just done a write, and a client whose attempts last an election timeout.
async fn start(splits: &[&str], flag: &str) -> (Cluster, Client, u64) {
    let flags = vec![format!("--election-timeout={}s", TIMEOUT.as_secs()), flag.to_owned()];
    let cluster = Cluster::start(3, Options { flags, ..Options::default() }).await;
    for key in splits {
        cluster.split(key).await;
        cluster.lead_range(key, 1).await;
    }
    lead(&cluster, 1).await;
    let addresses = cluster.nodes.iter().map(|node| node.client_address().to_string());
    let client =
        Client::builder(addresses).attempt_timeout(TIMEOUT).deadline(10 * TIMEOUT).connect().await.unwrap();
    client.put("z", "before").await.unwrap();
    let leader = cluster.leader().await.node;
    (cluster, client, leader)
}

async fn time_of_a_write(client: &Client) -> Duration {
    let begun = Instant::now();
    client.put("z", "after").await.unwrap();
    begun.elapsed()
}

/// Waits until a leader that gets `signal` is replaced within `limit`, with one range and with two.
async fn until_replaced_within(limit: Duration, signal: Signal) {
    for splits in [&[][..], &["m"]] {
        wait_within(30 * TIMEOUT, &format!("an early election with splits at {splits:?}"), async || {
            let (cluster, client, leader) = start(splits, EARLY).await;
            cluster.node(leader).signal(signal);
            (time_of_a_write(&client).await < limit).then_some(())
        })
        .await;
    }
}

#[tokio::test]
async fn a_killed_leader_is_replaced_long_before_the_election_timeout() {
    until_replaced_within(TIMEOUT / 2, Signal::KILL).await;
}

#[tokio::test]
async fn a_silent_leader_is_replaced_before_the_election_timeout() {
    until_replaced_within(TIMEOUT * 9 / 10, Signal::STOP).await;
}

#[tokio::test]
async fn an_election_timeout_that_is_set_is_a_minimum() {
    for (splits, signal) in [(&[][..], Signal::STOP), (&["m"], Signal::KILL)] {
        // The released programs had this promise by default, and printed it with their configuration.
        let (cluster, client, leader) = start(splits, "--promise=1s").await;
        cluster.node(leader).signal(signal);
        // The timeout runs from the last heartbeat.
        let took = time_of_a_write(&client).await;
        assert!(took > TIMEOUT * 8 / 10, "{signal:?}: {took:?}");
    }
}

#[tokio::test]
async fn a_leader_whose_disk_stalls_for_a_moment_stays() {
    let _alone = alone().await;
    if !is_root("a short stall") {
        return;
    }
    let (cluster, client, leader) = start(&[], EARLY).await;
    let term = cluster.leader().await.term;
    let stalled = BadSyncs::that_wait(cluster.node(leader), TIMEOUT * 8 / 10).await;
    assert!(time_of_a_write(&client).await >= TIMEOUT * 7 / 10);
    drop(stalled);
    assert_eq!(cluster.leader().await.term, term);
}
