//! A cluster over three regions loses each of them in turn.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt;
use futures_util::future::join_all;
use kvcluster::{Client, Scan, Write};
use process_tests::say;
use proto::admin::v1::Rule;
use testing::network::Region::{A, B, C};
use testing::network::{Distances, rule};
use testing::{Regions, Signal, wait_until};

use crate::faults::alone;

/// The keys of each write begin with these. Each region leads one of the ranges, and the last writer spans all three.
const WRITERS: [&[&str]; 4] = [&["a/one/"], &["b/one/"], &["c/one/"], &["a/all/", "b/all/", "c/all/"]];

fn key(prefix: &str, number: usize) -> String {
    format!("{prefix}{number:08}")
}

/// Writes new keys until `stop`, and then checks that all of them are there.
async fn write(client: &Client, prefixes: &[&str], written: &Cell<usize>, stop: &Cell<bool>) {
    let mut versions = Vec::new();
    while !stop.get() {
        let write =
            prefixes.iter().fold(Write::new(), |write, prefix| write.put(key(prefix, versions.len()), "v"));
        versions.push(client.write(write).await.unwrap().timestamp);
        written.set(versions.len());
    }
    for prefix in prefixes {
        let rows: Vec<_> = client.pages(Scan::prefix(prefix.to_string())).rows().try_collect().await.unwrap();
        let found: Vec<_> = rows.into_iter().map(|row| (row.key, row.version)).collect();
        let acknowledged = versions.iter().enumerate().map(|(number, at)| (key(prefix, number).into(), *at));
        assert_eq!(found, acknowledged.collect::<Vec<(bytes::Bytes, u64)>>());
    }
}

#[tokio::test]
async fn no_acknowledged_write_is_lost_with_a_region() {
    let _alone = alone().await;
    let rules =
        [rule("a/", &[A, B, C]), rule("b/", &[B, C, A]), Rule { local: true, ..rule("c/", &[C, A, B]) }];
    let distances = Distances([30, 70, 100].map(Duration::from_millis));
    let mut regions = Regions::start(3, distances, 3, &rules).await;
    let client =
        Client::connect(regions.endpoints_in(B)).await.unwrap().with_deadline(Duration::from_secs(60));
    let (written, stop) = (WRITERS.map(|_| Cell::new(0)), Cell::new(false));
    let more = async |count| {
        let enough = written.each_ref().map(|written| written.get() + count);
        let has_enough = || written.iter().zip(enough).all(|(written, enough)| written.get() >= enough);
        wait_until("all writers go on", async || has_enough().then_some(())).await;
    };
    let faults = async {
        // In this order, each region still leads its range when it is lost, and A has the clock.
        for (region, node) in [(C, 3), (B, 2), (A, 1)] {
            more(3).await;
            let (node, begun) = (regions.cluster.node_mut(node), Instant::now());
            // A region that is lost closes no connections.
            node.signal(Signal::STOP);
            // The answer to one write may have been on its way.
            more(2).await;
            say(&format!(
                "region {region:?} lost: all writers go on after {:.2} s",
                begun.elapsed().as_secs_f64()
            ));
            node.kill();
            if region != A {
                node.start();
                wait_until("the node is ready", async || node.status().await.filter(|status| status.ready))
                    .await;
            }
        }
        stop.set(true);
    };
    let writers =
        WRITERS.iter().zip(&written).map(|(prefixes, written)| write(&client, prefixes, written, &stop));
    tokio::join!(faults, join_all(writers));
}
