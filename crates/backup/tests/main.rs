//! Takes and restores backups of a model of a cluster, which knows its whole history. Calls fail at random, before or after
//! they take effect. The tests of `kvctl` use real nodes and a real S3 server.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod bucket;
mod clocks;
mod cluster;
mod destinations;
mod families;
mod folds;
mod histories;
mod import;
mod keyspace;
mod losses;
mod rot;
mod schedules;

use std::collections::BTreeMap;

use backup::mutant::{Mutant, Planted};
use backup::storage::Storage;
use backup::{Chain, Error};
use bytes::Bytes;
use proto::admin::v1::KeySpan;

/// The version and the value of each key.
type Keys = BTreeMap<Bytes, (u64, Bytes)>;
/// Says what is wrong.
type Checked = Result<(), String>;

fn ensure(holds: bool, otherwise: &str) -> Checked {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

/// Returns the keys that a node would have after a restore.
async fn restore(storage: &Storage, chain: &Chain) -> Result<Keys, Error> {
    let mut rows = Vec::new();
    for piece in chain.pieces(&KeySpan::default()) {
        for block in storage.read(&piece).await?.without_leases() {
            rows.extend(block?);
        }
    }
    rows.sort_by_key(|row| row.version);
    let newest: BTreeMap<_, _> = rows.into_iter().map(|row| (row.key, (row.version, row.value))).collect();
    Ok(newest.into_iter().filter_map(|(key, (version, value))| Some((key, (version, value?)))).collect())
}

async fn check_all(seeds: std::ops::Range<u64>) -> Checked {
    for seed in seeds {
        let checked = async {
            destinations::check_fork(seed).await?;
            destinations::check_swapped_files(seed).await?;
            rot::check_replaced_manifest(seed).await?;
            clocks::check(seed).await?;
            import::check(seed).await?;
            histories::check(seed).await?;
            if seed == 0 {
                families::check().await?;
                losses::check().await?;
                schedules::check().await?;
            }
            Checked::Ok(())
        };
        checked.await.map_err(|wrong| format!("seed {seed}: {wrong}"))?;
    }
    Ok(())
}

#[tokio::test]
async fn every_restore_equals_the_history() {
    check_all(0..16).await.unwrap();
}

#[tokio::test]
async fn every_planted_bug_is_caught() {
    for mutant in Mutant::ALL {
        let _planted = Planted::new(Some(*mutant));
        println!("{mutant:?}: {}", check_all(0..200).await.expect_err(mutant.name()));
    }
}
