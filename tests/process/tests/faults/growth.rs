//! Ranges split by themselves as they grow.

use bytes::Bytes;
use futures_util::TryStreamExt;
use kvcluster::{Client, Scan, Write};
use process_tests::say;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use testing::{Cluster, Options, wait_until};

use crate::faults::alone;

const BATCH_BYTES: usize = 512 << 10;
/// Four times the limit for a range.
const BATCHES: usize = 48;

/// Writes values of one size, in batches with keys from all over the key space.
async fn grow(value_bytes: usize) {
    let flags = vec!["--split-bytes=6MiB".into()];
    let cluster = Cluster::start(1, Options { flags, ..Options::default() }).await;
    let client = Client::connect([cluster.node(1).client_address().to_string()]).await.unwrap();
    let (mut random, mut keys) = (StdRng::seed_from_u64(1), Vec::new());
    let mut noise = vec![0; BATCH_BYTES];
    random.fill_bytes(&mut noise);
    for _ in 0..BATCHES {
        let mut write = Write::new();
        for value in noise.chunks(value_bytes) {
            let key = Bytes::from(format!("key/{:016x}", random.next_u64()));
            write = write.put(key.clone(), value.to_vec());
            keys.push(key);
        }
        client.write(write).await.unwrap();
    }
    let ranges = wait_until("the cluster has split twice", async || {
        client.write(Write::new().put("first", "").put("last", "")).await.unwrap();
        cluster.node(1).list_ranges().await.filter(|ranges| ranges.len() >= 3)
    })
    .await;

    keys.sort();
    let rows = client.pages(Scan::prefix("key/").keys_only()).rows();
    assert_eq!(rows.map_ok(|row| row.key).try_collect::<Vec<_>>().await.unwrap(), keys);
    let starts = ranges.iter().map(|range| keys.partition_point(|key| *key < range.start));
    let starts: Vec<_> = starts.chain([keys.len()]).collect();
    let sizes: Vec<_> = starts.windows(2).map(|pair| ((pair[1] - pair[0]) * value_bytes) >> 10).collect();
    say(&format!("splits by size, values of {value_bytes} bytes: ranges of {sizes:?} KiB"));
    assert!(sizes.iter().all(|size| *size >= 512), "a range is almost empty");
}

#[tokio::test]
async fn a_cluster_splits_by_size_under_writes() {
    let _alone = alone().await;
    // RocksDB keeps values from 4 KiB on outside of its tables, and cannot estimate which keys they belong to.
    tokio::join!(grow(1 << 10), grow(4 << 10), grow(128 << 10));
}
