//! Runs workers of all kinds under faults, and compares what can be restored with the history.

use std::time::Duration;

use backup::retention::prune;
use backup::storage::Storage;
use backup::worker::{Cluster, Report, Wanted};
use backup::{At, Choice, Error, Time};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::bucket::{Bucket, Faults};
use crate::cluster::{CLUSTER_ID, Model};
use crate::{Checked, restore};

const ROUNDS: usize = 30;
const MINUTE: u64 = 60_000;
const KEEP_FOR: u64 = 200 * MINUTE;

/// Takes one kind of backup. Returns what it reports, and the timestamp up to which it is complete.
async fn work(cluster: &Model, storage: &Storage, kind: u8) -> Result<(Report, u64), Error> {
    let (worker, mut complete) = (cluster.worker(storage), cluster.clock());
    let report = worker.run(if kind < 3 { Wanted::Base } else { Wanted::Changes }).await?;
    if kind >= 7 {
        let mut backups = 0..2;
        let stored = |backup: &proto::backup::v1::Manifest| {
            complete = backup.timestamp;
            backups.next().is_some()
        };
        worker.follow(Duration::from_millis(2), stored).await?;
        worker.fold(CLUSTER_ID).await?;
    }
    Ok((report, complete))
}

pub async fn check(seed: u64) -> Checked {
    let (mut rng, faults) = (StdRng::seed_from_u64(seed), Faults::new(seed));
    let (cluster, (_, storage)) = (Model::new(seed, &faults), Bucket::open(&faults));
    // The moments that a backup has covered, and from when on there has been a chain without a gap.
    let (mut promised, mut chained_since) = (Vec::<(Time, u64)>::new(), None);
    for round in 0..ROUNDS {
        if round as u64 % 11 == seed % 16 {
            cluster.upset_etcd();
        }
        cluster.pass(rng.random_range(0..40) * MINUTE);
        if rng.random_bool(0.03) {
            cluster.end_bookmarks();
            chained_since = None;
        }
        let (moment, kinds) =
            ((cluster.wall_time(), cluster.clock()), [0, 0].map(|_| rng.random_range(0..10)));
        faults.set_chance([0.0, 0.0, 0.01, 0.03][rng.random_range(0..4)]);
        let has_rival = rng.random_bool(0.2);
        let rival =
            async { if has_rival { work(&cluster, &storage, kinds[1]).await.map(drop) } else { Ok(()) } };
        let (worked, _) = tokio::join!(work(&cluster, &storage, kinds[0]), rival);
        let pruned =
            prune(&storage, CLUSTER_ID, cluster.wall_time(), Some(Duration::from_millis(KEEP_FOR))).await;
        faults.set_chance(0.0);
        if let Err(error @ (Error::Object { .. } | Error::Unreadable(_))) = pruned {
            return Err(format!("round {round}: {error}"));
        }
        if let Ok((report, complete)) = worked {
            if chained_since.is_some() {
                promised.extend([moment, (moment.0, complete)]);
                report.gap.map_or(Ok(()), |gap| Err(format!("round {round} has left the gap {gap:?}")))?;
            }
            chained_since = chained_since.or(Some(complete));
        }
        promised.retain(|(Time(millis), _)| millis + KEEP_FOR > cluster.wall_time().0);
        compare(&cluster, &storage, &promised, &mut rng)
            .await
            .map_err(|wrong| format!("round {round}: {wrong}"))?;
    }
    Ok(())
}

/// Checks that the promised moments are there, and that any state which is offered is right.
async fn compare(cluster: &Model, storage: &Storage, promised: &[(Time, u64)], rng: &mut StdRng) -> Checked {
    let mut catalog = storage.catalog(None).await.unwrap();
    let mut choose = async |at| catalog.choose(storage, &Choice { at, cluster: None, layer: None }).await;
    let mut chains = Vec::new();
    for (time, timestamp) in promised {
        choose(At::Timestamp(*timestamp)).await.map_err(|error| format!("{time} is lost: {error}"))?;
    }
    if let Some((_, newest)) = promised.last() {
        let latest = choose(At::Latest).await.map_err(|error| error.to_string())?;
        if latest.timestamp < *newest {
            return Err("the latest state is older than the last backup".to_owned());
        }
        chains.push(latest);
    }
    for branch in catalog.branches() {
        let Some(base) = branch.bases.get(rng.random_range(0..branch.bases.len().max(1))) else { continue };
        let timestamp = rng.random_range(base.backup.timestamp..=branch.head.timestamp);
        for chain in
            [timestamp, branch.head.timestamp].into_iter().filter_map(|at| branch.chain_from(*base, at))
        {
            chains.push(chain.load(storage).await.map_err(|error| error.to_string())?);
        }
    }
    for chain in chains {
        if restore(storage, &chain).await.map_err(|error| error.to_string())?
            != cluster.keys_at(chain.timestamp)
        {
            return Err(format!("the state at {} differs from the history", chain.timestamp));
        }
        cluster.etcd().compare(storage, &chain).await?;
    }
    Ok(())
}
