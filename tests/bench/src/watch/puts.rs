//! Measures the rate of puts: without watches, and beside watches that should cost next to nothing.

use bytes::Bytes;
use tokio::task::JoinSet;

use super::readers::Readers;
use super::streams::{Event, Opening, all_keys, first_events, only};
use super::{KEYS, failed, in_time, put, write};
use crate::bed::Bed;
use crate::cluster::{Setup, System};
use crate::error::BenchError;
use crate::load::Load;
use crate::measure::{Measured, Spread};
use crate::targets::{Line, Target};
use crate::workload::key;

const QUIET: usize = 10_000;
const STUCK: usize = 100;
/// The default window of HTTP/2, which is full long before the warm-up ends.
const STUCK_WINDOW: u32 = 65_535;
const MEBIBYTE: f64 = (1 << 20) as f64;

pub async fn without_watches(setup: &Setup, load: &Load, runs: usize) -> Result<Vec<Line>, BenchError> {
    let (mut bed, mut rates) = (Bed::start(System::Ours, setup, KEYS).await?, Vec::new());
    for _ in 0..runs {
        rates.push(put(&mut bed, "no watches", load).await?.operations_per_second);
    }
    bed.cluster.stop().await;
    let name = "no watches: puts/s (should be at least 0.97 of an older --kv-node's)";
    Ok(vec![Line::new(name, Spread::of(rates).median)])
}

/// Compares two clusters, because rate and memory also change with the data that a cluster has taken.
pub async fn beside_watches(setup: &Setup, load: &Load, runs: usize) -> Result<Vec<Line>, BenchError> {
    let mut plain = Bed::start(System::Ours, setup, KEYS).await?;
    let mut watched = Bed::start(System::Ours, &Setup { name: "watched", ..setup.clone() }, KEYS).await?;
    let (mut ratios, mut without_bytes, mut with_bytes) = (Vec::new(), 0, 0);
    for _ in 0..runs {
        let without = put(&mut plain, "no watches", load).await?;
        let with = run(&mut watched, load).await?;
        ratios.push(with.operations_per_second / without.operations_per_second);
        (without_bytes, with_bytes) = (without_bytes.max(without.rss_bytes), with_bytes.max(with.rss_bytes));
    }
    plain.cluster.stop().await;
    watched.cluster.stop().await;
    let name = format!("{QUIET} quiet watches and {STUCK} stuck readers: puts relative to none");
    Ok(vec![
        Line::new(name, Spread::of(ratios).median).target(Target::AtLeast(0.9)),
        Line::new(
            "largest node with them: MiB (should not grow with --seconds)",
            with_bytes as f64 / MEBIBYTE,
        ),
        Line::new("largest node without them: MiB", without_bytes as f64 / MEBIBYTE),
    ])
}

/// Runs the load beside the watches. Afterwards, all quiet ones and a stuck one have to show that they still work.
async fn run(bed: &mut Bed, load: &Load) -> Result<Measured, BenchError> {
    let between = |number| Bytes::from([&key(number)[..], b"+"].concat());
    let keys: Vec<_> = (0..KEYS).step_by(KEYS / QUIET).map(between).collect();
    let quiet = Opening::default().open(&bed.cluster, &keys.iter().map(only).collect::<Vec<_>>()).await?;
    let mut quiet: JoinSet<_> = quiet.into_iter().map(first_events).collect();
    let opening = Opening { per_connection: 1, window: STUCK_WINDOW, ..Opening::default() };
    let stuck = opening.open(&bed.cluster, &vec![all_keys(); STUCK]).await?;

    bed.keys.journal.open();
    let measured = put(bed, "with watches", load).await?;
    let writes = bed.keys.journal.close();
    Readers::of(stuck.into_iter().take(1), 1).finish(&writes).await?;

    let version = write(&bed.cluster, keys.iter().map(|key| (key.clone(), Bytes::new())).collect()).await?;
    let check = async {
        let mut events = Vec::new();
        while let Some(received) = quiet.join_next().await {
            events.extend(received.map_err(|error| failed("reading a watch", error))??);
        }
        Ok(events)
    };
    let mut events = in_time("some quiet watches got no event", check).await?;
    events.sort_by(|a, b| a.key.cmp(&b.key));
    if !events.into_iter().eq(keys.into_iter().map(|key| Event { key, version, value_bytes: Some(0) })) {
        return Err(BenchError::Wrong(
            "the quiet watches did not get exactly the events of their keys".to_owned(),
        ));
    }
    Ok(measured)
}
