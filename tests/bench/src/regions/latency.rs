//! The medians of each kind of call under each kind of rule.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use kvcluster::{Client, Write};
use proto::admin::v1::Rule;

use super::DISTANCES;
use super::world::{VALUE, World, failed};
use crate::cluster::Setup;
use crate::error::BenchError;
use crate::link::{Failure, Protocol, connect, kind};
use crate::measure::list_failures;
use crate::recorder::latencies;
use crate::targets::{Line, Target};
use crate::workload::Operation;
use network::Region::{self, A, B, C};
use network::rule;

/// What a median may take beyond its round trips.
const ALLOWANCE_MILLIS: u32 = 20;
/// Calls that begin within this time are not measured.
const WARM_UP: Duration = Duration::from_millis(400);
/// The first range of each rule has the keys below its prefix with this appended, and the second one the others.
const MIDDLE: &str = "m";

#[derive(Clone, Copy)]
enum Call {
    Put,
    Get,
    GetTimestamp,
    Commit,
}

const CALLS: [(Call, &str); 4] = [
    (Call::Put, "put"),
    (Call::Get, "get"),
    (Call::GetTimestamp, "get with timestamp"),
    (Call::Commit, "commit over two ranges"),
];

/// A rule, and a client that uses it.
struct Row {
    prefix: &'static str,
    client: Region,
    regions: &'static [Region],
    local: bool,
    /// The round trips of each of the [`CALLS`], in milliseconds.
    trips: [u32; 4],
}

const ROWS: [Row; 5] = [
    Row { prefix: "1/", client: A, regions: &[A], local: false, trips: [0, 0, 0, 0] },
    Row { prefix: "2/", client: A, regions: &[A, B, C], local: false, trips: [30, 0, 0, 2 * 30] },
    Row { prefix: "3/", client: C, regions: &[C], local: false, trips: [70, 0, 70, 3 * 70] },
    Row { prefix: "4/", client: C, regions: &[C], local: true, trips: [0, 0, 70, 3 * 70] },
    Row { prefix: "5/", client: C, regions: &[C, A, B], local: false, trips: [2 * 70, 0, 70, 5 * 70] },
];

impl Row {
    fn name(&self) -> String {
        let regions: Vec<_> = self.regions.iter().map(|region| region.name()).collect();
        let local = if self.local { " local" } else { "" };
        format!("client in {:?}, rule {}{local}", self.client, regions.join(" "))
    }

    /// Returns the two keys of a client, one in each range. No other client uses them.
    fn keys(&self, client: usize) -> [String; 2] {
        ["a", MIDDLE].map(|range| format!("{}{range}{client}", self.prefix))
    }

    async fn call(&self, client: &Client, call: Call, number: usize) -> Result<(), Failure> {
        let mut keys = self.keys(number);
        keys.rotate_left(number % 2);
        let [key, other] = keys;
        let is_done = match call {
            Call::Put => client.put(key, VALUE).await.map(|_| true),
            Call::Get => client.value(key).await.map(|found| found.is_some()),
            Call::GetTimestamp => client.get(key).await.map(|found| found.value.is_some()),
            Call::Commit => client.write(Write::new().put(key, VALUE).put(other, VALUE)).await.map(|_| true),
        };
        is_done.map_err(kind)?.then_some(()).ok_or("missing key")
    }
}

/// etcd's medians by the region of the client, whether it puts, and the number of clients.
type Medians = BTreeMap<(usize, bool, usize), f64>;

pub async fn measure(
    setup: &Setup,
    counts: &[usize],
    time: Duration,
    with_etcd: bool,
) -> Result<Vec<Line>, BenchError> {
    let etcd = if with_etcd { of_etcd(setup, counts, time).await? } else { Medians::new() };
    let rules = ROWS.each_ref().map(|row| Rule { local: row.local, ..rule(row.prefix, row.regions) });
    let splits = ROWS.each_ref().map(|row| Bytes::from(format!("{}{MIDDLE}", row.prefix)));
    let mut world = World::ours(setup, DISTANCES, &rules, &splits).await?;
    let mut lines = Vec::new();
    for row in &ROWS {
        let client = world.client_in(row.client).await?;
        let keys = (0..counts.iter().copied().max().unwrap_or(0)).flat_map(|number| row.keys(number));
        try_join_all(keys.map(|key| client.put(key, VALUE)))
            .await
            .map_err(failed("filling the key space"))?;
        for ((call, name), trips) in CALLS.into_iter().zip(row.trips) {
            for &count in counts {
                let name = format!("{}: {name}, {count} at a time", row.name());
                let median =
                    median(&name, count, time, async |number| row.call(&client, call, number).await).await;
                // The end of a server explains more than the calls that failed because of it.
                let line = Line::new(format!("{name}, ms"), world.cluster.alive().and(median)?)
                    .target(Target::AtMost(f64::from(trips + ALLOWANCE_MILLIS)));
                // etcd has one range, and every get returns a revision.
                let is_put = matches!(call, Call::Put | Call::Commit);
                lines.push(match etcd.get(&(row.client as usize, is_put, count)) {
                    Some(etcd) => line.beside(*etcd),
                    None => line,
                });
            }
        }
        client.close().await;
    }
    Ok(lines)
}

async fn of_etcd(setup: &Setup, counts: &[usize], time: Duration) -> Result<Medians, BenchError> {
    let (world, mut medians) = (World::etcd(setup, DISTANCES).await?, Medians::new());
    for region in [A, C] {
        let link = connect(Protocol::Etcd, &[world.endpoint_in(region)], None, 1)?.remove(0);
        for (is_put, name) in [(true, "put"), (false, "get")] {
            let call = async |number: usize| {
                let key = Bytes::from(number.to_string());
                let operation = if is_put { Operation::Put(key, VALUE) } else { Operation::Get(key) };
                link.clone().call(operation).await.map(drop)
            };
            for &count in counts {
                let name = format!("etcd, client in {region:?}: {name}, {count} at a time");
                medians.insert((region as usize, is_put, count), median(&name, count, time, &call).await?);
            }
        }
    }
    Ok(medians)
}

/// Lets each client make one call after another. Prints the figures, and returns the median in milliseconds.
async fn median(
    name: &str,
    clients: usize,
    time: Duration,
    call: impl AsyncFn(usize) -> Result<(), Failure>,
) -> Result<f64, BenchError> {
    let from = Instant::now() + WARM_UP;
    let seen = RefCell::new((latencies(), BTreeMap::<Failure, u64>::new()));
    let client = async |number| {
        let mut has_counted = false;
        while !has_counted || from.elapsed() < time {
            let begun = Instant::now();
            let result = call(number).await;
            has_counted = begun >= from;
            let (latencies, failures) = &mut *seen.borrow_mut();
            match result {
                Ok(()) if has_counted => latencies.saturating_record(begun.elapsed().as_micros() as u64),
                Ok(()) => {}
                Err(kind) => *failures.entry(kind).or_default() += 1,
            }
        }
    };
    join_all((0..clients).map(client)).await;
    let (latencies, failures) = seen.into_inner();
    let failures = list_failures(&failures);
    if latencies.is_empty() {
        return Err(failed(name)(format!("no call succeeded:{failures}")));
    }
    let [p50, p99] = [0.5, 0.99].map(|quantile| latencies.value_at_quantile(quantile) as f64 / 1000.0);
    say!("  {name:<70} p50 {p50:6.1} p99 {p99:6.1} ms of {:6} calls{failures}", latencies.len());
    Ok(p50)
}
