//! A series of backups, of which one runs on a machine with a wrong clock.

use std::time::Duration;

use backup::At;
use backup::retention::prune;
use backup::worker::{Cluster, Wanted};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::Checked;
use crate::cluster::CLUSTER_ID;
use crate::destinations::{open, restored, take};

const RUNS: u32 = 6;
const HOUR: u64 = 3_600_000;
/// A month and 90 minutes, in both directions. The latter is less than the time between two runs.
const ERRORS: [i64; 4] = [2_592_000_000, -2_592_000_000, 5_400_000, -5_400_000];
const KEEP_FOR: Duration = Duration::from_secs(86_400);

/// Checks that each time between the runs still gives the state of that time.
pub async fn check(seed: u64) -> Checked {
    let (mut rng, (cluster, _, storage), mut moments) = (StdRng::seed_from_u64(seed), open(seed), Vec::new());
    let (wrong, error) = (rng.random_range(0..RUNS - 1), ERRORS[seed as usize % ERRORS.len()]);
    let (readings, mut has_begun) = (if seed % 8 < 4 { u32::MAX } else { 1 }, false);
    for run in 0..RUNS {
        cluster.pass(HOUR);
        moments.extend(has_begun.then(|| (cluster.wall_time(), cluster.keys_at(cluster.clock()))));
        cluster.pass(HOUR);
        cluster.set_clock_error(error, if run == wrong { readings } else { 0 });
        let taken = take(&cluster, &storage, if rng.random() { Wanted::Base } else { Wanted::Changes }).await;
        let followed = cluster.worker(&storage).follow(Duration::from_millis(2), |_| false).await;
        assert!(run == wrong || taken.is_ok() && followed.is_ok(), "{taken:?} {followed:?}");
        has_begun |= taken.is_ok();
        prune(&storage, CLUSTER_ID, cluster.wall_time(), Some(KEEP_FOR)).await.unwrap();
        cluster.set_clock_error(0, 0);
    }
    for (time, keys) in moments {
        let found = restored(&storage, At::Time(time), None).await;
        if found.map_err(|error| format!("{time} is lost: {error}"))? != keys {
            return Err(format!("the state at {time} is that of another time"));
        }
    }
    Ok(())
}
